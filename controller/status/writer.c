/* SPDX-License-Identifier: Apache-2.0 */
/* Implements writer.h. Each job is in exactly one of four lists:
 * - ready: waiting to be sent, in order.
 * - in_flight: has an open request and occupies one of the max_in_flight slots.
 * - delayed: backing off after its own failure.
 * - canceled: to be completed with WRITER_CANCELED from the event loop.
 *
 * One timer serves the global pause, the per-job delays, the polling of may_send() and the completion of
 * canceled jobs. Jobs are completed only in job_finish(). */
#include "controller/status/writer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/kube/permission.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/status/patch.h"
#include "controller/status/watch_cache.h"

#define GATE_MS     250 /* Poll interval while may_send() returns false. */
#define PATCH_AGAIN (10 * 60 * 1000)
/* How long PUT replaces PATCH while the permission is not yet confirmed to be missing. */
#define PATCH_SOON   5000
#define RESOURCE_MAX 4 /* Slots for the resources that the controller writes; one slot always stays empty. */

struct writer_job {
        TAILQ_ENTRY(writer_job) next;
        TAILQ_HEAD(jobs, writer_job) * list; /* The list that currently holds this job. */
        struct writer *w;
        struct kube_request *request; /* Set while the job is in flight. */
        const char *resource;
        bool strategic, as_put;
        bool was_refused; /* RBAC denied this job's PATCH, so the job uses PUT. */
        uint64_t due_ms; /* When a delayed job is retried. */
        struct backoff backoff;
        void (*on_done)(void *ctx, const struct writer_answer *answer);
        void *ctx;
        char *path; /* Path of the object, without the "/status" suffix. */
        char *rv, *body;
        size_t body_len;
};

struct patching { /* Tracks whether one resource is written with PATCH or with the PUT fallback. */
        const char *resource;
        struct permission_state right;
        uint64_t again_ms; /* Until this time, jobs use PUT without trying PATCH first. */
        bool told;
        struct recent recent; /* Recent watch events; filled only while the PUT fallback is active. */
};

struct writer {
        struct kube *k;
        uv_timer_t timer;
        struct jobs ready, flying, delayed, over;
        unsigned n_ready, n_flying;
        unsigned max_in_flight, timeout_ms;
        bool (*may_send)(void *ctx, unsigned for_ms);
        void (*on_room)(void *ctx);
        void *conf_ctx;
        struct rng rng;
        struct backoff pause;
        uint64_t pause_until_ms;
        struct patching patching[RESOURCE_MAX];
        struct metrics_family *results;
        bool stopped, closing, timer_closed;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const char *const result_labels[] = { "resource", "result", NULL };
static const char *const result_names[] = { "done", "conflict", "gone", "refused", "canceled" };

static void pump(struct writer *w);
static int job_send(struct writer_job *j);

static uint64_t now(const struct writer *w)
{
        return uv_now(kube_loop(w->k));
}

static void job_move(struct writer_job *j, struct jobs *to)
{
        struct writer *w = j->w;

        if (j->list) {
                TAILQ_REMOVE(j->list, j, next);
                w->n_ready -= j->list == &w->ready;
                w->n_flying -= j->list == &w->flying;
        }
        j->list = to;
        if (to) {
                TAILQ_INSERT_TAIL(to, j, next);
                w->n_ready += to == &w->ready;
                w->n_flying += to == &w->flying;
        }
}

static void job_free(struct writer_job *j)
{
        free(j->path);
        free(j->rv);
        free(j->body);
        free(j);
}

static void finish(struct writer_job *j, enum writer_result result, int status, const char *text)
{
        const struct writer_answer answer = { result, status, text, strlen(text) };
        struct writer *w = j->w;

        job_move(j, NULL);
        series_add(metrics_with(w->results, j->resource, result_names[result]), 1);
        /* The callback may send or drop jobs, and may stop or close the writer. */
        j->on_done(j->ctx, &answer);
        job_free(j);
        if (w->on_room && writer_has_room(w))
                w->on_room(w->conf_ctx);
}

static void maybe_closed(struct writer *w)
{
        void (*closed)(void *ctx) = w->closed;
        void *ctx = w->closed_ctx;

        if (!w->closing || !w->timer_closed || !TAILQ_EMPTY(&w->flying))
                return;
        for (size_t i = 0; i < RESOURCE_MAX; i++)
                recent_fini(&w->patching[i].recent);
        free(w);
        closed(ctx);
}

static bool may_send(const struct writer *w)
{
        return !w->may_send || w->may_send(w->conf_ctx, w->timeout_ms);
}

/* ---- sending one job ---- */

static struct patching *patching_of(struct writer *w, const char *resource)
{
        struct patching *p = w->patching;

        while (p->resource && strcmp(p->resource, resource) != 0)
                p++;
        assert(p < w->patching + RESOURCE_MAX - 1);
        p->resource = resource;
        return p;
}

/* Updates the patch permission after a successful write. If a PUT succeeds after the PATCH was denied, the
 * denial concerned the verb and not this object. */
static void learn_from(const struct writer_job *j)
{
        struct patching *p = patching_of(j->w, j->resource);
        uint64_t now_ms = now(j->w);

        if (!j->as_put)
                permission_note_granted(&p->right);
        if (!j->was_refused)
                return;
        p->again_ms = now_ms + (permission_note_denied(&p->right, now_ms) ? PATCH_AGAIN : PATCH_SOON);
        if (!p->told)
                log_warn("this role may not patch a status; reading and updating whole objects instead",
                        F_STR("resource", j->resource));
        p->told = true;
}

static void retry_later(struct writer_job *j, const struct kube_response *res)
{
        struct writer *w = j->w;
        int code = kube_response_code(res);

        if (w->stopped) {
                finish(j, WRITER_CANCELED, res->status, "");
                return;
        }
        if (res->code == -ETIMEDOUT || (res->status >= 500 && res->status != 503)) {
                j->due_ms = now(w) + backoff_next_after(&j->backoff, &w->rng, res->retry_after_s);
                job_move(j, &w->delayed);
                return;
        }
        w->pause_until_ms = now(w) + backoff_next_after(&w->pause, &w->rng, res->retry_after_s);
        log_debug("write failed, retrying", F_STR("resource", j->resource), F_STR("error", res->error),
                F_ERR(code));
        job_move(j, &w->ready);
}

/* Returns to PATCH after the fallback's GET or PUT was denied as well. Either the API server has not loaded
 * the RBAC roles yet, or the denial concerns only this object. */
static void put_denied(struct writer *w, const char *resource)
{
        struct patching *p = patching_of(w, resource);

        permission_note_inconclusive(&p->right);
        p->again_ms = 0;
}

/* Handles the response to a PATCH or to any request of the PUT fallback. */
static void settle(struct writer_job *j, const struct kube_response *res)
{
        bool is_no_right = res->status == 403 && permission_is_rbac_denial(res->error);
        struct writer *w = j->w;
        int code = kube_response_code(res);

        if (code != ERR_BUSY && res->status > 0)
                backoff_reset(&w->pause);
        if (code == -ECANCELED)
                finish(j, WRITER_CANCELED, 0, "");
        else if (code >= 0) {
                learn_from(j);
                finish(j, WRITER_DONE, res->status, res->body);
        } else if (code == ERR_CONFLICT)
                finish(j, WRITER_CONFLICT, res->status, "");
        else if (code == ERR_MISSING || code == ERR_GONE)
                finish(j, WRITER_GONE, res->status, "");
        else if (is_no_right && !j->as_put) {
                j->as_put = j->was_refused = true;
                job_move(j, &w->ready);
        } else if (res->status > 0 && code != ERR_BUSY && res->status != 401) {
                if (is_no_right)
                        put_denied(w, j->resource);
                finish(j, WRITER_REFUSED, res->status, res->error);
        } else
                retry_later(j, res);
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct writer_job *j = ctx;
        struct writer *w = j->w;

        j->request = NULL;
        settle(j, res);
        if (w->closing)
                maybe_closed(w);
        else
                pump(w);
}

static int request(struct writer_job *j, const char *method, const char *type, const char *body, size_t len,
        void (*on_done)(void *, const struct kube_response *))
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct kube_call call = { .method = method,
                .content_type = type,
                .body = body,
                .body_len = len,
                .timeout_ms = j->w->timeout_ms,
                .on_done = on_done,
                .ctx = j,
                .verb = method[1] == 'A'   ? "patch"
                        : method[0] == 'P' ? "update"
                                           : "get",
                .resource = j->resource };

        buf_adds(&path, j->path);
        if (method[0] == 'P')
                buf_adds(&path, "/status");
        if (!buf_ok(&path))
                return -ENOMEM;
        call.path = buf_str(&path);
        return kube_send(j->w->k, &j->request, &call);
}

/* Applies the job's patch to @object and sends the result with PUT. */
static int put(struct writer_job *j, cJSON *object)
{
        CLEANUP(json_deletep) cJSON *patch = NULL;
        CLEANUP(freep) char *body = NULL;
        int r;

        if (strcmp(json_str_at(object, "metadata.resourceVersion", ""), j->rv) != 0)
                return ERR_CONFLICT;
        r = json_parse(&patch, j->body, j->body_len);
        if (r == 0)
                r = patch_apply(object, patch, j->strategic);
        if (r < 0)
                return r;
        body = cJSON_PrintUnformatted(object);
        return body ? request(j, "PUT", NULL, body, strlen(body), on_written) : -ENOMEM;
}

static void on_read(void *ctx, const struct kube_response *res)
{
        struct writer_job *j = ctx;
        struct writer *w = j->w;
        CLEANUP(json_deletep) cJSON *object = NULL;
        int r;

        j->request = NULL;
        if (kube_response_code(res) < 0) {
                settle(j, res);
        } else if (w->stopped) {
                finish(j, WRITER_CANCELED, 0, "");
        } else if (!may_send(w)) {
                job_move(j, &w->ready);
        } else {
                r = json_parse(&object, res->body, res->len);
                if (r == 0)
                        r = put(j, object);
                if (r == 0)
                        return;
                finish(j, r == ERR_CONFLICT ? WRITER_CONFLICT : WRITER_REFUSED, 0,
                        r == ERR_CONFLICT ? "" : err_name(r));
        }
        if (w->closing)
                maybe_closed(w);
        else
                pump(w);
}

static int job_send(struct writer_job *j)
{
        const struct patching *p = patching_of(j->w, j->resource);

        if (now(j->w) < p->again_ms)
                j->as_put = true;
        if (j->as_put) {
                CLEANUP(json_deletep)
                cJSON *object = recent_get(&p->recent, strrchr(j->path, '/') + 1, j->rv);

                return object && put(j, object) == 0 ? 0 : request(j, "GET", NULL, NULL, 0, on_read);
        }
        return request(j, "PATCH", j->strategic ? KUBE_STRATEGIC_PATCH : KUBE_MERGE_PATCH, j->body,
                j->body_len, on_written);
}

/* ---- queue and lifecycle ---- */

static void on_timer(uv_timer_t *t)
{
        struct writer *w = container_of(t, struct writer, timer);

        if (!w->closing)
                pump(w);
}

static void arm(struct writer *w, uint64_t at_ms)
{
        timer_at(&w->timer, on_timer, at_ms);
}

static uint64_t wake_delayed(struct writer *w)
{
        struct writer_job *j = TAILQ_FIRST(&w->delayed), *next;
        uint64_t due_ms = UINT64_MAX;

        for (; j; j = next) {
                next = TAILQ_NEXT(j, next);
                if (j->due_ms <= now(w))
                        job_move(j, &w->ready);
                else
                        due_ms = MIN(due_ms, j->due_ms);
        }
        return due_ms;
}

static void pump(struct writer *w)
{
        uint64_t due_ms = wake_delayed(w);
        struct writer_job *j;

        while (!w->closing && (j = TAILQ_FIRST(&w->over)))
                finish(j, WRITER_CANCELED, 0, "");
        while (!w->closing && w->n_flying < w->max_in_flight && (j = TAILQ_FIRST(&w->ready))) {
                if (now(w) < w->pause_until_ms) {
                        due_ms = MIN(due_ms, w->pause_until_ms);
                        break;
                }
                if (!may_send(w)) {
                        due_ms = MIN(due_ms, now(w) + GATE_MS);
                        break;
                }
                if (job_send(j) < 0) { /* Out of memory, or the client's queue is full. Retry shortly. */
                        due_ms = MIN(due_ms, now(w) + GATE_MS);
                        break;
                }
                job_move(j, &w->flying);
        }
        if (!w->closing && due_ms != UINT64_MAX)
                arm(w, due_ms);
}

int writer_new(struct writer **ret, struct kube *k, const struct writer_conf *conf)
{
        struct writer *w = calloc(1, sizeof(*w));
        int r;

        if (!w)
                return -ENOMEM;
        r = uv_timer_init(kube_loop(k), &w->timer);
        if (r < 0) {
                free(w);
                return r;
        }
        w->k = k;
        TAILQ_INIT(&w->ready);
        TAILQ_INIT(&w->flying);
        TAILQ_INIT(&w->delayed);
        TAILQ_INIT(&w->over);
        w->max_in_flight = conf->max_in_flight ? conf->max_in_flight : WRITER_IN_FLIGHT;
        w->timeout_ms = conf->timeout_ms ? conf->timeout_ms : 5000;
        w->may_send = conf->may_send;
        w->on_room = conf->on_room;
        w->conf_ctx = conf->ctx;
        w->rng.state = conf->seed;
        w->pause = (struct backoff){ .base_ms = 200, .cap_ms = 5000 };
        if (kube_metrics(k))
                w->results = metrics_family(kube_metrics(k), METRIC_COUNTER,
                        "metallb_controller_status_writes_total", "Status writes by resource and result.",
                        result_labels, NULL, 0);
        *ret = w;
        return 0;
}

void writer_saw(struct writer *w, const char *resource, const char *rv, const char *event, size_t len)
{
        struct patching *p = patching_of(w, resource);

        if (now(w) < p->again_ms)
                recent_put(&p->recent, rv, event, len);
}

bool writer_has_room(const struct writer *w)
{
        return !w->stopped && w->n_ready + w->n_flying < w->max_in_flight;
}

int writer_send(struct writer *w, struct writer_job **ret, const struct writer_call *call)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct writer_job *j;

        if (w->stopped)
                return -ECANCELED;
        kube_path(&path, call->group, call->version, call->ns, call->resource, call->name, NULL);
        j = calloc(1, sizeof(*j));
        if (!j)
                return -ENOMEM;
        *j = (struct writer_job){ .w = w,
                .resource = call->resource,
                .strategic = call->strategic,
                .backoff = { .base_ms = 500, .cap_ms = 60000 },
                .on_done = call->on_done,
                .ctx = call->ctx,
                .path = buf_ok(&path) ? buf_take(&path) : NULL,
                .rv = strdup(call->rv),
                .body = strndup(call->body, call->body_len),
                .body_len = call->body_len };
        if (!j->path || !j->rv || !j->body) {
                job_free(j);
                return -ENOMEM;
        }
        job_move(j, &w->ready);
        arm(w, 0); /* Send from the event loop, so that no callback runs inside writer_send(). */
        if (ret)
                *ret = j;
        return 0;
}

bool writer_drop(struct writer *w, struct writer_job *job)
{
        if (job->list != &w->ready && job->list != &w->delayed)
                return false;
        job_move(job, NULL);
        job_free(job);
        return true;
}

void writer_stop(struct writer *w)
{
        struct writer_job *j;

        if (w->stopped)
                return;
        w->stopped = true;
        while ((j = TAILQ_FIRST(&w->ready)) || (j = TAILQ_FIRST(&w->delayed)))
                job_move(j, &w->over);
        if (!w->closing)
                arm(w, 0);
}

bool writer_is_idle(const struct writer *w)
{
        return TAILQ_EMPTY(&w->flying) && TAILQ_EMPTY(&w->over);
}

static void on_timer_closed(uv_handle_t *h)
{
        struct writer *w = h->data;
        struct writer_job *j;

        w->timer_closed = true;
        while ((j = TAILQ_FIRST(&w->over)))
                finish(j, WRITER_CANCELED, 0, "");
        maybe_closed(w);
}

void writer_close(struct writer *w, void (*closed)(void *ctx), void *ctx)
{
        struct writer_job *j;

        if (w->closing)
                return;
        writer_stop(w);
        w->closing = true;
        w->closed = closed;
        w->closed_ctx = ctx;
        TAILQ_FOREACH(j, &w->flying, next)
        {
                if (j->request)
                        kube_cancel(j->request);
        }
        w->timer.data = w;
        uv_close((uv_handle_t *)&w->timer, on_timer_closed);
}
