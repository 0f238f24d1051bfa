/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cr_sync.h with one work item per object name and a single timer for the earliest due item. */
#include "controller/status/cr_sync.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/base/tree.h"
#include "common/kube/event.h"
#include "common/kube/permission.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/status/patch.h"

#define DEBOUNCE_MS       200 /* Delay that merges several changes into one write. */
#define WRITE_INTERVAL_MS 1000 /* Minimum time between two writes of one object. */
#define BUSY_INTERVAL_MS  2000 /* Replaces WRITE_INTERVAL_MS during continuous changes. */
#define BUSY_WRITES       4 /* Consecutive writes after which BUSY_INTERVAL_MS applies. */
#define JOBS_MAX          4
/* Default wait after a rejected write, and between two writes that revert drift. */
#define RETRY_MS             60000
#define UNSUPPORTED_RETRY_MS 600000 /* Wait before retrying a write that the CRD or RBAC does not allow. */
#define UNCONFIRMED_RETRY_MS \
        5000 /* Retry interval after a 403, until the permission is confirmed to be missing. */
#define EVENT_INTERVAL_MS 3600000 /* The API server keeps events for an hour. */

struct cr_sync_item {
        struct tree_node node;
        struct cr_sync *sync;
        uint64_t due_ms; /* When to reconcile; UINT64_MAX if not scheduled. */
        char uid[40]; /* UID of the object last seen under this name. */
        uint64_t last_write_ms; /* When the last write was sent; 0 if never. */
        unsigned consecutive_writes; /* Number of writes in a row that closely followed each other. */
        uint64_t drift_reverted_ms; /* When the last write was sent that only reverted drift; 0 if never. */
        bool desired_changed; /* The desired status may have changed since the last write. */
        bool extended; /* The last write included the extended fields. */
        struct log_limit rejection_limit; /* Rate limit for reporting rejected writes. */
        struct writer_job *job;
        /* The resourceVersion that the last write was based on, or NULL. While the cache still has this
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
        /* Until these times the extended fields are omitted, and writes count as denied by RBAC,
         * respectively. 0 if no such limit is known. */
        uint64_t basic_until_ms, denied_until_ms;
        /* Permission to write the status. Other requests can be assumed to succeed meanwhile, because the
         * leader-election lock is being renewed. */
        struct permission_state permission;
        bool logged_basic, logged_denied;
        bool stopped, closing;
        void (*closed)(void *ctx);
        void *closed_ctx;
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

static uint64_t now(const struct cr_sync *k)
{
        return uv_now(kube_loop(k->conf.kube));
}

static void item_free(struct cr_sync_item *r)
{
        free(r->rv);
        free(r->body);
        free(r);
}

static void on_timer(uv_timer_t *t);

/* Makes the timer fire no later than @due_ms. This must not scan all items, because every item may be
 * enqueued at once and the cost would be quadratic. */
static void arm_timer_at(struct cr_sync *k, uint64_t due_ms)
{
        bool is_active = uv_is_active((uv_handle_t *)&k->timer);

        if (k->stopped || due_ms == UINT64_MAX || k->n_jobs >= JOBS_MAX ||
                (is_active && k->armed_ms <= due_ms))
                return;
        k->armed_ms = due_ms;
        timer_at(&k->timer, on_timer, due_ms);
}

static void arm_timer(struct cr_sync *k)
{
        uint64_t due_ms = UINT64_MAX;

        TREE_FOREACH (n, &k->items) {
                struct cr_sync_item *r = item_of(n);

                due_ms = MIN(due_ms, r->job ? UINT64_MAX : r->due_ms);
        }
        arm_timer_at(k, due_ms);
}

static uint64_t write_interval_ms(const struct cr_sync_item *r)
{
        return r->consecutive_writes >= BUSY_WRITES ? BUSY_INTERVAL_MS : WRITE_INTERVAL_MS;
}

static void schedule_item(struct cr_sync_item *r)
{
        uint64_t at_ms = now(r->sync) + DEBOUNCE_MS;

        if (r->last_write_ms > 0)
                at_ms = MAX(at_ms, r->last_write_ms + write_interval_ms(r));
        if (r->due_ms == UINT64_MAX ||
                (r->desired_changed && r->due_ms == r->drift_reverted_ms + r->sync->conf.retry_ms))
                /* A new desired status does not wait for the drift interval. */
                r->due_ms = MIN(r->due_ms, at_ms);
}

/* ---- write results ---- */

static void disable_extended_fields(struct cr_sync *k, const char *message)
{
        k->basic_until_ms = now(k) + UNSUPPORTED_RETRY_MS;
        if (k->logged_basic)
                return;
        k->logged_basic = true;
        log_warn("the installed definition of this resource lacks conditions or counters; they are left out",
                F_STR("resource", k->conf.resource), F_STR("error", message),
                F_STR("mend", kube_error_hint(ERR_REJECTED)));
}

static void handle_denied(struct cr_sync *k, const char *message)
{
        bool is_missing;

        /* No write was attempted for a while after the last denial, so this denial is unrelated to that
         * one. */
        if (now(k) > k->denied_until_ms + RETRY_MS)
                permission_note_inconclusive(&k->permission);
        is_missing = permission_note_denied(&k->permission, now(k));
        k->denied_until_ms = now(k) + (is_missing ? UNSUPPORTED_RETRY_MS : UNCONFIRMED_RETRY_MS);
        if (!is_missing || k->logged_denied)
                return;
        k->logged_denied = true;
        log_warn("this role may not write the status of this resource; it is left as it is",
                F_STR("resource", k->conf.resource), F_STR("error", message),
                F_STR("mend", kube_error_hint(ERR_DENIED)));
}

/* Inspects the object that a successful write returned. Detects whether the API server pruned fields of the
 * patch, and whether a watch event will follow. */
static void check_response(struct cr_sync_item *r, const struct writer_response *a)
{
        CLEANUP(json_deletep) cJSON *object = NULL, *patched = NULL, *patch = NULL;

        if (json_parse(&object, a->text, a->len) < 0 || json_parse(&patch, r->body, strlen(r->body)) < 0)
                return; /* Out of memory or truncated response. The next reconcile shows the result. */
        if (strcmp(json_str_at(object, "metadata.resourceVersion", ""), r->rv) == 0) {
                free(r->rv);
                r->rv = NULL; /* The write changed nothing, so no watch event will follow. */
        }
        patched = cJSON_Duplicate(object, true);
        cJSON_DeleteItemFromObjectCaseSensitive(patch, "metadata");
        if (!patched || patch_apply(patched, patch, false) < 0 || cJSON_Compare(object, patched, true))
                return;
        if (r->extended)
                disable_extended_fields(r->sync, "dropped by the API server");
}

/* Logs, and records an event for, a rejection that appears to concern only this object. */
static void report_rejection(struct cr_sync_item *r, const struct writer_response *a)
{
        const struct cr_sync_conf *c = &r->sync->conf;
        const struct event_object involved = { "metallb.io/v1beta1", c->kind, c->ns, r->name, r->uid };

        if (!log_limit_ok(&r->rejection_limit, now(r->sync), EVENT_INTERVAL_MS, NULL))
                return;
        log_warn("the API server refuses the status of an object, trying every minute",
                F_STR("resource", c->resource), F_STR("name", r->name), F_INT("code", a->status),
                F_STR("error", a->text));
        events_record(c->events, &involved, EVENT_WARNING, "StatusRefused",
                "the status is out of date, since the API server refuses a new one: %s", a->text);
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

static void handle_rejected(struct cr_sync_item *r, const struct writer_response *a)
{
        if (r->extended && (a->status == 422 || a->status == 400) && !is_object_specific(a->text)) {
                disable_extended_fields(r->sync, a->text);
                schedule_item(r);
        } else if (a->status == 403 && permission_is_rbac_denial(a->text)) {
                handle_denied(r->sync, a->text);
                r->due_ms = r->sync->denied_until_ms;
        } else {
                report_rejection(r, a);
                r->due_ms = now(r->sync) + r->sync->conf.retry_ms;
        }
}

static void on_written(void *ctx, const struct writer_response *a)
{
        struct cr_sync_item *r = ctx;
        struct cr_sync *k = r->sync;

        r->job = NULL;
        k->n_jobs--;
        if (a->result == WRITER_DONE) {
                k->denied_until_ms = 0;
                permission_note_granted(&k->permission);
                r->rejection_limit = (struct log_limit){ 0 };
                check_response(r, a);
        } else { /* The write failed, so no watch event will follow. */
                free(r->rv);
                r->rv = NULL;
                r->desired_changed = true;
        }
        if (a->result == WRITER_REJECTED)
                handle_rejected(r, a);
        else if (a->result == WRITER_CONFLICT)
                schedule_item(r);
        free(r->body);
        r->body = NULL;
        arm_timer(k);
}

/* ---- reconciling ---- */

static int send_status(struct cr_sync_item *r, const struct object *o, struct buf *body)
{
        CLEANUP(freep) char *rv = strdup(o->resource_version);
        struct cr_sync *k = r->sync;
        struct writer_call call = { .group = "metallb.io",
                .version = "v1beta1",
                .resource = k->conf.resource,
                .ns = k->conf.ns,
                .name = r->name,
                .rv = rv,
                .on_done = on_written,
                .ctx = r };
        int code;

        if (!rv || !buf_ok(body))
                return -ENOMEM;
        call.body = body->p;
        call.body_len = body->len;
        code = writer_send(k->conf.writer, &r->job, &call);
        if (code < 0)
                return code;
        k->n_jobs++;
        r->body = buf_take(body);
        free(r->rv);
        r->rv = TAKE(rv);
        return 0;
}

static void note_write(struct cr_sync_item *r)
{
        uint64_t now_ms = now(r->sync);
        bool is_consecutive = r->last_write_ms > 0 && now_ms - r->last_write_ms < 2 * write_interval_ms(r);

        r->consecutive_writes = is_consecutive ? MIN(r->consecutive_writes + 1, (unsigned)BUSY_WRITES) : 1;
        r->last_write_ms = now_ms;
        if (!r->desired_changed)
                r->drift_reverted_ms = now_ms;
        r->desired_changed = false;
}

static void reconcile_item(struct cr_sync_item *r, const struct object *o)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        struct cr_sync *k = r->sync;
        uint64_t now_ms = now(k);

        r->due_ms = UINT64_MAX;
        if (r->rv && strcmp(r->rv, o->resource_version) == 0)
                return; /* Wait for the watch event of the last write, which enqueues the object again. */
        r->extended = now_ms >= k->basic_until_ms;
        if (!k->conf.build_patch(k->conf.ctx, o, r->extended, &body))
                return;
        if (now_ms < k->denied_until_ms) {
                r->due_ms = k->denied_until_ms;
        } else if (!r->desired_changed && r->drift_reverted_ms > 0 &&
                now_ms < r->drift_reverted_ms + k->conf.retry_ms) {
                r->due_ms = r->drift_reverted_ms +
                        k->conf.retry_ms; /* Another client keeps changing the status. */
        } else if (send_status(r, o, &body) < 0) {
                r->due_ms = now_ms + DEBOUNCE_MS;
        } else {
                /* This write bypasses the writer_has_capacity() limit that Services obey, because pool
                 * counters change exactly when Service writes keep the writer full. */
                note_write(r);
        }
}

static void on_timer(uv_timer_t *t)
{
        struct cr_sync *k = container_of(t, struct cr_sync, timer);
        struct tree_node *n, *next;

        if (k->stopped)
                return;
        for (n = tree_first(&k->items); n && k->n_jobs < JOBS_MAX; n = next) {
                struct cr_sync_item *r = item_of(n);
                const struct object *o;

                next = tree_next(n);
                if (r->job || r->due_ms > now(k))
                        continue;
                o = k->conf.find(k->conf.ctx, r->name);
                if (o) {
                        reconcile_item(r, o);
                } else {
                        tree_remove(&k->items, n);
                        item_free(r);
                }
        }
        if (k->conf.on_batch_done)
                k->conf.on_batch_done(k->conf.ctx);
        arm_timer(k);
}

static struct cr_sync_item *item_get_or_create(struct cr_sync *k, const char *name)
{
        struct tree_node *n = tree_find(&k->items, name, compare_name);
        size_t len = strlen(name) + 1;
        struct cr_sync_item *r;

        if (n)
                return item_of(n);
        r = calloc(1, sizeof(*r) + len);
        if (!r)
                return NULL;
        memcpy(r->name, name, len);
        r->sync = k;
        r->due_ms = UINT64_MAX;
        (void)tree_insert(&k->items, &r->node, compare_items); /* Cannot fail: the name is not in the tree. */
        return r;
}

void cr_sync_enqueue(struct cr_sync *k, const char *name, bool desired_changed)
{
        struct cr_sync_item *r = k->closing ? NULL : item_get_or_create(k, name);
        const struct object *o = r ? k->conf.find(k->conf.ctx, name) : NULL;

        if (!r)
                return; /* Out of memory. The next change of the object tries again. */
        if (o && strncmp(r->uid, o->uid, sizeof(r->uid) - 1) != 0) {
                /* The name now belongs to a different object, so the rate limits of the old object do not
                 * apply. */
                (void)snprintf(r->uid, sizeof(r->uid), "%s", o->uid);
                r->last_write_ms = r->drift_reverted_ms = 0;
                r->rejection_limit = (struct log_limit){ 0 };
                r->consecutive_writes = 0;
                r->due_ms = UINT64_MAX;
        }
        r->desired_changed |= desired_changed;
        schedule_item(r);
        if (!r->job)
                arm_timer_at(k, r->due_ms);
}

int cr_sync_new(struct cr_sync **ret, const struct cr_sync_conf *conf)
{
        struct cr_sync *k = calloc(1, sizeof(*k));
        int r;

        if (!k)
                return -ENOMEM;
        r = uv_timer_init(kube_loop(conf->kube), &k->timer);
        if (r < 0) {
                free(k);
                return r;
        }
        k->conf = *conf;
        k->conf.retry_ms = conf->retry_ms ? conf->retry_ms : RETRY_MS;
        *ret = k;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct cr_sync *k = container_of(h, struct cr_sync, timer);
        void (*closed)(void *ctx) = k->closed;
        void *ctx = k->closed_ctx;
        struct tree_node *n;

        while ((n = tree_pop_any(&k->items)))
                item_free(item_of(n));
        free(k);
        closed(ctx);
}

void cr_sync_stop(struct cr_sync *k)
{
        k->stopped = true;
}

void cr_sync_close(struct cr_sync *k, void (*closed)(void *ctx), void *ctx)
{
        if (k->closing)
                return;
        k->stopped = k->closing = true;
        k->closed = closed;
        k->closed_ctx = ctx;
        uv_close((uv_handle_t *)&k->timer, on_timer_closed);
}
