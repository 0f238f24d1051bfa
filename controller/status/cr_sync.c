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

#define SETTLE_MS 200 /* Delay that merges several changes into one write. */
#define EVERY_MS  1000 /* Minimum time between two writes of one object. */
#define LATER_MS  2000 /* Replaces WRITE_INTERVAL_MS during continuous changes. */
#define GO_ON     4 /* Consecutive writes after which BUSY_INTERVAL_MS applies. */
#define JOBS_MAX  4
/* Default wait after a rejected write, and between two writes that revert drift. */
#define AGAIN_MS      60000
#define REST_MS       600000 /* Wait before retrying a write that the CRD or RBAC does not allow. */
#define REST_FIRST_MS 5000 /* Retry interval after a 403, until the permission is confirmed to be missing. */
#define SAY_MS        3600000 /* The API server keeps events for an hour. */

struct record {
        struct tree_node node;
        struct keeper *k;
        uint64_t due_ms; /* When to reconcile; UINT64_MAX if not scheduled. */
        char uid[40]; /* UID of the object last seen under this name. */
        uint64_t last_ms; /* When the last write was sent; 0 if never. */
        unsigned in_a_row; /* Number of writes in a row that closely followed each other. */
        uint64_t mended_ms; /* When the last write was sent that only reverted drift; 0 if never. */
        bool wanted; /* The desired status may have changed since the last write. */
        bool extended; /* The last write included the extended fields. */
        struct log_limit said; /* Rate limit for reporting rejected writes. */
        struct writer_job *job;
        /* The resourceVersion that the last write was based on, or NULL. While the cache still has this
         * version, the write has not been observed. */
        char *rv;
        char *body; /* The patch of the job in flight. */
        char name[];
};

struct keeper {
        struct keeper_conf conf;
        uv_timer_t timer;
        struct tree all; /* Work items, ordered by name. */
        unsigned n_jobs;
        uint64_t armed_ms; /* When the timer fires; valid while the timer is active. */
        /* Until these times the extended fields are omitted, and writes count as denied by RBAC,
         * respectively. 0 if no such limit is known. */
        uint64_t reduced_ms, denied_ms;
        /* Permission to write the status. Other requests can be assumed to succeed meanwhile, because the
         * leader-election lock is being renewed. */
        struct permission_state right;
        bool told_reduced, told_denied;
        bool stopped, closing;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static struct record *record_of(struct tree_node *n)
{
        return container_of(n, struct record, node);
}

static int by_name(const void *name, struct tree_node *n)
{
        return strcmp(name, record_of(n)->name);
}

static int by_record(struct tree_node *a, struct tree_node *b)
{
        return by_name(record_of(a)->name, b);
}

static uint64_t now(const struct keeper *k)
{
        return uv_now(kube_loop(k->conf.kube));
}

static void record_free(struct record *r)
{
        free(r->rv);
        free(r->body);
        free(r);
}

static void on_timer(uv_timer_t *t);

/* Makes the timer fire no later than @due_ms. This must not scan all items, because every item may be
 * enqueued at once and the cost would be quadratic. */
static void arm_at(struct keeper *k, uint64_t due_ms)
{
        bool runs = uv_is_active((uv_handle_t *)&k->timer);

        if (k->stopped || due_ms == UINT64_MAX || k->n_jobs >= JOBS_MAX || (runs && k->armed_ms <= due_ms))
                return;
        k->armed_ms = due_ms;
        timer_at(&k->timer, on_timer, due_ms);
}

static void arm(struct keeper *k)
{
        uint64_t due_ms = UINT64_MAX;

        TREE_FOREACH (n, &k->all) {
                struct record *r = record_of(n);

                due_ms = MIN(due_ms, r->job ? UINT64_MAX : r->due_ms);
        }
        arm_at(k, due_ms);
}

static uint64_t pause_ms(const struct record *r)
{
        return r->in_a_row >= GO_ON ? LATER_MS : EVERY_MS;
}

static void mark(struct record *r)
{
        uint64_t at_ms = now(r->k) + SETTLE_MS;

        if (r->last_ms > 0)
                at_ms = MAX(at_ms, r->last_ms + pause_ms(r));
        if (r->due_ms == UINT64_MAX || (r->wanted && r->due_ms == r->mended_ms + r->k->conf.again_ms))
                /* A new desired status does not wait for the drift interval. */
                r->due_ms = MIN(r->due_ms, at_ms);
}

/* ---- write results ---- */

static void reduce(struct keeper *k, const char *words)
{
        k->reduced_ms = now(k) + REST_MS;
        if (k->told_reduced)
                return;
        k->told_reduced = true;
        log_warn("the installed definition of this resource lacks conditions or counters; they are left out",
                F_STR("resource", k->conf.resource), F_STR("error", words),
                F_STR("mend", kube_error_hint(ERR_REJECTED)));
}

static void deny(struct keeper *k, const char *words)
{
        bool is_missing;

        /* No write was attempted for a while after the last denial, so this denial is unrelated to that
         * one. */
        if (now(k) > k->denied_ms + AGAIN_MS)
                permission_note_inconclusive(&k->right);
        is_missing = permission_note_denied(&k->right, now(k));
        k->denied_ms = now(k) + (is_missing ? REST_MS : REST_FIRST_MS);
        if (!is_missing || k->told_denied)
                return;
        k->told_denied = true;
        log_warn("this role may not write the status of this resource; it is left as it is",
                F_STR("resource", k->conf.resource), F_STR("error", words),
                F_STR("mend", kube_error_hint(ERR_DENIED)));
}

/* Inspects the object that a successful write returned. Detects whether the API server pruned fields of the
 * patch, and whether a watch event will follow. */
static void check_answer(struct record *r, const struct writer_answer *a)
{
        CLEANUP(json_deletep) cJSON *object = NULL, *again = NULL, *patch = NULL;

        if (json_parse(&object, a->text, a->len) < 0 || json_parse(&patch, r->body, strlen(r->body)) < 0)
                return; /* Out of memory or truncated response. The next reconcile shows the result. */
        if (strcmp(json_str_at(object, "metadata.resourceVersion", ""), r->rv) == 0) {
                free(r->rv);
                r->rv = NULL; /* The write changed nothing, so no watch event will follow. */
        }
        again = cJSON_Duplicate(object, true);
        cJSON_DeleteItemFromObjectCaseSensitive(patch, "metadata");
        if (!again || patch_apply(again, patch, false) < 0 || cJSON_Compare(object, again, true))
                return;
        if (r->extended)
                reduce(r->k, "dropped by the API server");
}

/* Logs, and records an event for, a rejection that appears to concern only this object. */
static void say_refused(struct record *r, const struct writer_answer *a)
{
        const struct keeper_conf *c = &r->k->conf;
        const struct event_object on = { "metallb.io/v1beta1", c->kind, c->ns, r->name, r->uid };

        if (!log_limit_ok(&r->said, now(r->k), SAY_MS, NULL))
                return;
        log_warn("the API server refuses the status of an object, trying every minute",
                F_STR("resource", c->resource), F_STR("name", r->name), F_INT("code", a->status),
                F_STR("error", a->text));
        events_record(c->events, &on, EVENT_WARNING, "StatusRefused",
                "the status is out of date, since the API server refuses a new one: %s", a->text);
}

/* True if the error @message blames this object rather than the status schema. The HTTP code cannot show
 * this, because admission webhooks and policies choose their own code. Also, a schema that has become
 * stricter may reject fields that the user wrote: "NAME is invalid: spec.addresses: ...". */
static bool is_of_object(const char *words)
{
        static const char invalid[] = " is invalid: ";
        const char *field = strstr(words, invalid);

        if (field)
                field += strlen(invalid);
        if (field && *field == '[') /* Several errors are given as a bracketed list. */
                field++;
        return strstr(words, " denied ") || (field && strncmp(field, "status", strlen("status")) != 0);
}

static void on_refused(struct record *r, const struct writer_answer *a)
{
        if (r->extended && (a->status == 422 || a->status == 400) && !is_of_object(a->text)) {
                reduce(r->k, a->text);
                mark(r);
        } else if (a->status == 403 && permission_is_rbac_denial(a->text)) {
                deny(r->k, a->text);
                r->due_ms = r->k->denied_ms;
        } else {
                say_refused(r, a);
                r->due_ms = now(r->k) + r->k->conf.again_ms;
        }
}

static void on_written(void *ctx, const struct writer_answer *a)
{
        struct record *r = ctx;
        struct keeper *k = r->k;

        r->job = NULL;
        k->n_jobs--;
        if (a->result == WRITER_DONE) {
                k->denied_ms = 0;
                permission_note_granted(&k->right);
                r->said = (struct log_limit){ 0 };
                check_answer(r, a);
        } else { /* The write failed, so no watch event will follow. */
                free(r->rv);
                r->rv = NULL;
                r->wanted = true;
        }
        if (a->result == WRITER_REFUSED)
                on_refused(r, a);
        else if (a->result == WRITER_CONFLICT)
                mark(r);
        free(r->body);
        r->body = NULL;
        arm(k);
}

/* ---- reconciling ---- */

static int send_status(struct record *r, const struct object *o, struct buf *body)
{
        CLEANUP(freep) char *rv = strdup(o->resource_version);
        struct keeper *k = r->k;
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

static void pace(struct record *r)
{
        uint64_t now_ms = now(r->k);
        bool goes_on = r->last_ms > 0 && now_ms - r->last_ms < 2 * pause_ms(r);

        r->in_a_row = goes_on ? MIN(r->in_a_row + 1, (unsigned)GO_ON) : 1;
        r->last_ms = now_ms;
        if (!r->wanted)
                r->mended_ms = now_ms;
        r->wanted = false;
}

static void settle(struct record *r, const struct object *o)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        struct keeper *k = r->k;
        uint64_t now_ms = now(k);

        r->due_ms = UINT64_MAX;
        if (r->rv && strcmp(r->rv, o->resource_version) == 0)
                return; /* Wait for the watch event of the last write, which enqueues the object again. */
        r->extended = now_ms >= k->reduced_ms;
        if (!k->conf.differs(k->conf.ctx, o, r->extended, &body))
                return;
        if (now_ms < k->denied_ms) {
                r->due_ms = k->denied_ms;
        } else if (!r->wanted && r->mended_ms > 0 && now_ms < r->mended_ms + k->conf.again_ms) {
                r->due_ms = r->mended_ms + k->conf.again_ms; /* Another client keeps changing the status. */
        } else if (send_status(r, o, &body) < 0) {
                r->due_ms = now_ms + SETTLE_MS;
        } else {
                /* This write bypasses the writer_has_capacity() limit that Services obey, because pool
                 * counters change exactly when Service writes keep the writer full. */
                pace(r);
        }
}

static void on_timer(uv_timer_t *t)
{
        struct keeper *k = container_of(t, struct keeper, timer);
        struct tree_node *n, *next;

        if (k->stopped)
                return;
        for (n = tree_first(&k->all); n && k->n_jobs < JOBS_MAX; n = next) {
                struct record *r = record_of(n);
                const struct object *o;

                next = tree_next(n);
                if (r->job || r->due_ms > now(k))
                        continue;
                o = k->conf.find(k->conf.ctx, r->name);
                if (o) {
                        settle(r, o);
                } else {
                        tree_remove(&k->all, n);
                        record_free(r);
                }
        }
        if (k->conf.on_round)
                k->conf.on_round(k->conf.ctx);
        arm(k);
}

static struct record *record_get(struct keeper *k, const char *name)
{
        struct tree_node *n = tree_find(&k->all, name, by_name);
        size_t len = strlen(name) + 1;
        struct record *r;

        if (n)
                return record_of(n);
        r = calloc(1, sizeof(*r) + len);
        if (!r)
                return NULL;
        memcpy(r->name, name, len);
        r->k = k;
        r->due_ms = UINT64_MAX;
        (void)tree_insert(&k->all, &r->node, by_record); /* Cannot fail: the name is not in the tree. */
        return r;
}

void keeper_touch(struct keeper *k, const char *name, bool wanted)
{
        struct record *r = k->closing ? NULL : record_get(k, name);
        const struct object *o = r ? k->conf.find(k->conf.ctx, name) : NULL;

        if (!r)
                return; /* Out of memory. The next change of the object tries again. */
        if (o && strncmp(r->uid, o->uid, sizeof(r->uid) - 1) != 0) {
                /* The name now belongs to a different object, so the rate limits of the old object do not
                 * apply. */
                (void)snprintf(r->uid, sizeof(r->uid), "%s", o->uid);
                r->last_ms = r->mended_ms = 0;
                r->said = (struct log_limit){ 0 };
                r->in_a_row = 0;
                r->due_ms = UINT64_MAX;
        }
        r->wanted |= wanted;
        mark(r);
        if (!r->job)
                arm_at(k, r->due_ms);
}

int keeper_new(struct keeper **ret, const struct keeper_conf *conf)
{
        struct keeper *k = calloc(1, sizeof(*k));
        int r;

        if (!k)
                return -ENOMEM;
        r = uv_timer_init(kube_loop(conf->kube), &k->timer);
        if (r < 0) {
                free(k);
                return r;
        }
        k->conf = *conf;
        k->conf.again_ms = conf->again_ms ? conf->again_ms : AGAIN_MS;
        *ret = k;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct keeper *k = container_of(h, struct keeper, timer);
        void (*closed)(void *ctx) = k->closed;
        void *ctx = k->closed_ctx;
        struct tree_node *n;

        while ((n = tree_pop_any(&k->all)))
                record_free(record_of(n));
        free(k);
        closed(ctx);
}

void keeper_stop(struct keeper *k)
{
        k->stopped = true;
}

void keeper_close(struct keeper *k, void (*closed)(void *ctx), void *ctx)
{
        if (k->closing)
                return;
        k->stopped = k->closing = true;
        k->closed = closed;
        k->closed_ctx = ctx;
        uv_close((uv_handle_t *)&k->timer, on_timer_closed);
}
