/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cr_sync.h with one work item per object name and a single timer for the earliest due item. */
#include "controller/status/cr_sync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/base/tree.h"
#include "common/kube/event.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/status/patch.h"

constexpr int DEBOUNCE_MS = 200; /* Delay that merges several changes into one write. */
constexpr int WRITE_INTERVAL_MS = 1000; /* Minimum time between two writes of one object. */
constexpr int BUSY_INTERVAL_MS = 2000; /* Replaces WRITE_INTERVAL_MS during continuous changes. */
constexpr int BUSY_WRITES = 4; /* Consecutive writes after which BUSY_INTERVAL_MS applies. */
constexpr int JOBS_MAX = 4; /* Maximum number of writes (writer.h) at a time. */
/* Default wait after a rejected write, and between two writes that revert drift (another client's change to
 * the status). */
constexpr int RETRY_MS = 60000;
/* Wait before retrying a write that the CRD does not allow. */
constexpr int UNSUPPORTED_RETRY_MS = 600000;
/* A rejected write is reported again after this time, because its Kubernetes event expires after an hour. */
constexpr int EVENT_INTERVAL_MS = 3600000;

struct cr_sync_item {
        struct tree_node node;
        struct cr_sync *sync;
        uint64_t due_ms; /* When to reconcile; UINT64_MAX if not scheduled. */
        char uid[40]; /* UID of the object last seen under this name. */
        uint64_t last_write_ms; /* When the last write was sent; 0 if never. */
        unsigned consecutive_writes; /* Number of writes in a row that closely followed each other. */
        uint64_t drift_reverted_ms; /* When the last write was sent that only reverted drift; 0 if never. */
        bool desired_changed; /* The desired status may have changed since the last write. */
        bool extended; /* The last write included the extended fields, which upstream MetalLB's CRD lacks. */
        struct log_limit rejection_limit; /* Rate limit for reporting rejected writes. */
        struct writer_failures failures; /* The failures of @job. */
        struct writer_job *job; /* The write in progress; nullptr if none. */
        /* The resourceVersion that the last write was based on, or nullptr. While the cache still has this
         * version, the write has not been observed. */
        char *rv;
        char *body; /* The patch of the job in flight. */
        char name[];
};

struct cr_sync {
        struct cr_sync_conf conf;
        uv_timer_t timer;
        struct tree items; /* Work items, ordered by name. */
        unsigned n_jobs;
        uint64_t armed_ms; /* When the timer fires; valid while the timer is active. */
        uint64_t basic_until_ms; /* Until this time, only the fields of upstream MetalLB's CRD are written. */
        /* Permission to write the status. Repeated 403s count as evidence that it is missing, because the
         * leader's lock renewals show that the API server authorizes this client's other requests. */
        struct permission_state permission;
        bool logged_basic, logged_denied;
        bool stopped;
        struct closer closer;
};

static struct cr_sync_item *item_of(struct tree_node *n)
{
        return container_of(n, struct cr_sync_item, node);
}

static int compare_name(const void *name, struct tree_node *n)
{
        return strcmp(name, item_of(n)->name);
}

static int compare_items(struct tree_node *a, struct tree_node *b)
{
        return compare_name(item_of(a)->name, b);
}

static uint64_t now(const struct cr_sync *sync)
{
        return uv_now(kube_loop(sync->conf.kube));
}

static void item_free(struct cr_sync_item *item)
{
        free(item->rv);
        free(item->body);
        free(item);
}

static void on_timer(uv_timer_t *t);

/* Makes the timer fire no later than @due_ms. This must not scan all items, because every item may be
 * enqueued at once and the cost would be quadratic. */
static void arm_timer_at(struct cr_sync *sync, uint64_t due_ms)
{
        bool is_active = uv_is_active((uv_handle_t *)&sync->timer);

        if (sync->stopped || due_ms == UINT64_MAX || sync->n_jobs >= JOBS_MAX ||
                (is_active && sync->armed_ms <= due_ms))
                return;
        sync->armed_ms = due_ms;
        timer_at(&sync->timer, on_timer, due_ms);
}

static void arm_timer(struct cr_sync *sync)
{
        uint64_t due_ms = UINT64_MAX;

        TREE_FOREACH (n, &sync->items) {
                struct cr_sync_item *item = item_of(n);

                due_ms = MIN(due_ms, item->job ? UINT64_MAX : item->due_ms);
        }
        arm_timer_at(sync, due_ms);
}

static uint64_t write_interval_ms(const struct cr_sync_item *item)
{
        return item->consecutive_writes >= BUSY_WRITES ? BUSY_INTERVAL_MS : WRITE_INTERVAL_MS;
}

/* Schedules a reconcile after the debounce delay and the minimum write interval. An item that is already
 * scheduled keeps its time, unless it waits to revert drift and its desired status has changed. */
static void schedule_item(struct cr_sync_item *item)
{
        uint64_t at_ms = now(item->sync) + DEBOUNCE_MS;

        if (item->last_write_ms > 0)
                at_ms = MAX(at_ms, item->last_write_ms + write_interval_ms(item));
        if (item->due_ms == UINT64_MAX ||
                (item->desired_changed &&
                        item->due_ms == item->drift_reverted_ms + item->sync->conf.retry_ms))
                item->due_ms = MIN(item->due_ms, at_ms);
}

/* ---- write results ---- */

static void disable_extended_fields(struct cr_sync *sync, const char *message)
{
        sync->basic_until_ms = now(sync) + UNSUPPORTED_RETRY_MS;
        if (sync->logged_basic)
                return;
        sync->logged_basic = true;
        log_warn("the installed CRD lacks conditions or counters; omitting them from the status",
                F_STR("resource", sync->conf.resource), F_STR("error", message),
                F_STR("mend", kube_error_hint(ERR_REJECTED)));
}

static void handle_denied(struct cr_sync *sync, const char *message)
{
        bool is_missing;

        /* If the wait after the last denial ended more than RETRY_MS ago, this denial is unrelated to that
         * one. */
        if (now(sync) > sync->permission.retry_ms + RETRY_MS)
                permission_note_inconclusive(&sync->permission);
        is_missing = permission_defer(&sync->permission, now(sync));
        if (!is_missing || sync->logged_denied)
                return;
        sync->logged_denied = true;
        log_warn("no RBAC permission to write the status of this resource; leaving it unchanged",
                F_STR("resource", sync->conf.resource), F_STR("error", message),
                F_STR("mend", kube_error_hint(ERR_DENIED)));
}

/* Inspects the object that a successful write returned. Detects whether the API server pruned fields of the
 * patch, and whether a watch event will follow. */
static void check_response(struct cr_sync_item *item, const struct writer_response *response)
{
        CLEANUP(json_deletep) cJSON *object = nullptr, *patched = nullptr, *patch = nullptr;

        if (json_parse(&object, response->text, response->len) < 0 ||
                json_parse(&patch, item->body, strlen(item->body)) < 0)
                return; /* The response is truncated. The next reconcile shows the result. */
        if (strcmp(json_str_at(object, "metadata.resourceVersion", ""), item->rv) == 0) {
                free(item->rv);
                item->rv = nullptr; /* The write changed nothing, so no watch event will follow. */
        }
        patched = cJSON_Duplicate(object, true);
        cJSON_DeleteItemFromObjectCaseSensitive(patch, "metadata");
        if (patch_apply(patched, patch, false) < 0 || cJSON_Compare(object, patched, true))
                return;
        if (item->extended)
                disable_extended_fields(item->sync, "dropped by the API server");
}

/* Logs, and records an event for, a rejection that appears to concern only this object. */
static void report_rejection(struct cr_sync_item *item, const struct writer_response *response)
{
        const struct cr_sync_conf *c = &item->sync->conf;
        const struct event_object involved = { "metallb.io/v1beta1", c->kind, c->ns, item->name, item->uid };

        if (!log_limit_ok(&item->rejection_limit, now(item->sync), EVENT_INTERVAL_MS, nullptr))
                return;
        log_warn("the API server rejects the status update of an object, retrying every minute",
                F_STR("resource", c->resource), F_STR("name", item->name), F_INT("code", response->status),
                F_STR("error", response->text));
        events_record(c->events, &involved, EVENT_WARNING, "StatusRefused",
                "the status is out of date because the API server rejects updates; exempt the controller "
                "from the webhook or policy, or correct the field: %s",
                response->text);
}

static void on_failing(void *ctx, int status, const char *message)
{
        const struct cr_sync_item *item = ctx;
        const struct cr_sync_conf *c = &item->sync->conf;
        const struct event_object involved = { "metallb.io/v1beta1", c->kind, c->ns, item->name, item->uid };

        log_warn("the status update of an object keeps failing, retrying; check the admission webhooks",
                F_STR("resource", c->resource), F_STR("name", item->name), F_INT("code", status),
                F_STR("error", message));
        events_record(
                c->events, &involved, EVENT_WARNING, "StatusRefused", WRITER_FAILING_MESSAGE ": %s", message);
}

/* True if the error @message blames this object rather than the status schema. The HTTP code cannot show
 * this, because admission webhooks and policies choose their own code. Also, a schema that has become
 * stricter may reject fields that the user wrote: "NAME is invalid: spec.addresses: ...". */
static bool is_object_specific(const char *message)
{
        static const char invalid[] = " is invalid: ";
        const char *field = strstr(message, invalid);

        if (field)
                field += strlen(invalid);
        if (field && *field == '[') /* Several errors are given as a bracketed list. */
                field++;
        return strstr(message, " denied ") || (field && strncmp(field, "status", strlen("status")) != 0);
}

static void handle_rejected(struct cr_sync_item *item, const struct writer_response *response)
{
        if (item->extended && (response->status == 422 || response->status == 400) &&
                !is_object_specific(response->text)) {
                disable_extended_fields(item->sync, response->text);
                schedule_item(item);
        } else if (response->status == 403 && permission_is_rbac_denial(response->text)) {
                handle_denied(item->sync, response->text);
                item->due_ms = item->sync->permission.retry_ms;
        } else {
                report_rejection(item, response);
                item->due_ms = now(item->sync) + item->sync->conf.retry_ms;
        }
}

static void on_written(void *ctx, const struct writer_response *response)
{
        struct cr_sync_item *item = ctx;
        struct cr_sync *sync = item->sync;

        assert(item->job && item->rv);
        assert(sync->n_jobs > 0);
        item->job = nullptr;
        sync->n_jobs--;
        if (response->result == WRITER_DONE) {
                permission_note_granted(&sync->permission);
                item->rejection_limit = (struct log_limit){};
                check_response(item, response);
        } else { /* The write failed, so no watch event will follow. */
                free(item->rv);
                item->rv = nullptr;
                item->desired_changed = true;
        }
        if (response->result == WRITER_REJECTED)
                handle_rejected(item, response);
        else if (response->result == WRITER_CONFLICT)
                schedule_item(item);
        free(item->body);
        item->body = nullptr;
        arm_timer(sync);
}

/* ---- reconciling ---- */

static int send_status(struct cr_sync_item *item, const struct object *o, struct buf *body)
{
        CLEANUP(freep) char *rv = xstrdup(o->resource_version);
        struct cr_sync *sync = item->sync;
        struct writer_call call = { .group = "metallb.io",
                .version = "v1beta1",
                .resource = sync->conf.resource,
                .ns = sync->conf.ns,
                .name = item->name,
                .rv = rv,
                .on_done = on_written,
                .failures = &item->failures,
                .on_failing = on_failing,
                .ctx = item };
        int code;

        assert(!item->job && !item->body);
        assert(sync->n_jobs < JOBS_MAX);
        call.body = body->p;
        call.body_len = body->len;
        item->failures.n = 0;
        code = writer_send(sync->conf.writer, &item->job, &call);
        if (code < 0)
                return code;
        sync->n_jobs++;
        item->body = buf_take(body);
        free(item->rv);
        item->rv = TAKE(rv);
        return 0;
}

static void note_write(struct cr_sync_item *item)
{
        uint64_t now_ms = now(item->sync);
        bool is_consecutive =
                item->last_write_ms > 0 && now_ms - item->last_write_ms < 2 * write_interval_ms(item);

        item->consecutive_writes =
                is_consecutive ? MIN(item->consecutive_writes + 1, (unsigned)BUSY_WRITES) : 1;
        item->last_write_ms = now_ms;
        if (!item->desired_changed)
                item->drift_reverted_ms = now_ms;
        item->desired_changed = false;
}

static void reconcile_item(struct cr_sync_item *item, const struct object *o)
{
        CLEANUP(buf_fini) struct buf body = {};
        struct cr_sync *sync = item->sync;
        uint64_t now_ms = now(sync);

        item->due_ms = UINT64_MAX;
        if (item->rv && strcmp(item->rv, o->resource_version) == 0)
                return; /* Wait for the watch event of the last write, which enqueues the object again. */
        item->extended = now_ms >= sync->basic_until_ms;
        if (!sync->conf.build_patch(sync->conf.ctx, o, item->extended, &body))
                return;
        if (now_ms < sync->permission.retry_ms) {
                item->due_ms = sync->permission.retry_ms;
        } else if (!item->desired_changed && item->drift_reverted_ms > 0 &&
                now_ms < item->drift_reverted_ms + sync->conf.retry_ms) {
                /* Another client keeps changing the status. */
                item->due_ms = item->drift_reverted_ms + sync->conf.retry_ms;
        } else if (send_status(item, o, &body) < 0) {
                item->due_ms = now_ms + DEBOUNCE_MS;
        } else {
                /* This write bypasses the writer_has_capacity() limit that Services obey, because pool
                 * counters change exactly when Service writes keep the writer full. */
                note_write(item);
        }
}

static void on_timer(uv_timer_t *t)
{
        struct cr_sync *sync = container_of(t, struct cr_sync, timer);
        struct tree_node *n, *next;

        if (sync->stopped)
                return;
        for (n = tree_first(&sync->items); n && sync->n_jobs < JOBS_MAX; n = next) {
                struct cr_sync_item *item = item_of(n);
                const struct object *o;

                next = tree_next(n);
                if (item->job || item->due_ms > now(sync))
                        continue;
                o = sync->conf.find(sync->conf.ctx, item->name);
                if (o) {
                        reconcile_item(item, o);
                } else {
                        tree_remove(&sync->items, n);
                        item_free(item);
                }
        }
        if (sync->conf.on_batch_done)
                sync->conf.on_batch_done(sync->conf.ctx);
        arm_timer(sync);
}

static struct cr_sync_item *item_get_or_create(struct cr_sync *sync, const char *name)
{
        struct tree_node *n = tree_find(&sync->items, name, compare_name);
        size_t len = strlen(name) + 1;
        struct cr_sync_item *item;

        if (n)
                return item_of(n);
        item = xcalloc(1, sizeof(*item) + len);
        memcpy(item->name, name, len);
        item->sync = sync;
        item->due_ms = UINT64_MAX;
        /* Cannot fail: the name is not in the tree. */
        (void)tree_insert(&sync->items, &item->node, compare_items);
        return item;
}

void cr_sync_enqueue(struct cr_sync *sync, const char *name, bool desired_changed)
{
        struct cr_sync_item *item;
        const struct object *o;

        if (sync->closer.closing)
                return;
        item = item_get_or_create(sync, name);
        o = sync->conf.find(sync->conf.ctx, name);
        if (o && strncmp(item->uid, o->uid, sizeof(item->uid) - 1) != 0) {
                /* The name now belongs to a different object, so the rate limits of the old object do not
                 * apply. */
                (void)snprintf(item->uid, sizeof(item->uid), "%s", o->uid);
                item->last_write_ms = item->drift_reverted_ms = 0;
                item->rejection_limit = (struct log_limit){};
                item->consecutive_writes = 0;
                item->due_ms = UINT64_MAX;
        }
        item->desired_changed |= desired_changed;
        schedule_item(item);
        if (!item->job)
                arm_timer_at(sync, item->due_ms);
}

static void destroy(void *object)
{
        struct cr_sync *sync = object;
        struct tree_node *n;

        while ((n = tree_pop_any(&sync->items)))
                item_free(item_of(n));
        free(sync);
}

struct cr_sync *cr_sync_new(const struct cr_sync_conf *conf)
{
        struct cr_sync *sync = xcalloc(1, sizeof(*sync));

        (void)uv_timer_init(kube_loop(conf->kube), &sync->timer); /* Cannot fail. */
        closer_init(&sync->closer, destroy, sync);
        sync->conf = *conf;
        sync->conf.retry_ms = conf->retry_ms ? conf->retry_ms : RETRY_MS;
        return sync;
}

void cr_sync_stop(struct cr_sync *sync)
{
        sync->stopped = true;
}

void cr_sync_close(struct cr_sync *sync, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&sync->closer, closed, ctx))
                return;
        sync->stopped = true;
        closer_close_last(&sync->closer, &sync->timer);
}
