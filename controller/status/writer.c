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

#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/status/patch.h"
#include "controller/status/watch_cache.h"

constexpr int SEND_POLL_MS = 250; /* Poll interval while may_send() returns false. */
/* Failures are reported after this time and this many attempts, so that a restart of the API server stays quiet. */
constexpr int FAILING_DELAY_MS = 10000;
constexpr int FAILING_ATTEMPTS = 3;
constexpr int FAILING_REPEAT_MS = 3600000; /* The API server keeps events for an hour. */
/* Of a written object only the resourceVersion is always needed, and it comes first. */
constexpr size_t RESPONSE_HEAD_BYTES = 128 << 10;
/* Size of writer.resources: one element for each resource that the controller writes, such as "services", and
 * one that always stays empty. */
constexpr int RESOURCE_MAX = 4;

struct writer_job {
        TAILQ_ENTRY(writer_job) next;
        TAILQ_HEAD(writer_job_list, writer_job) * list; /* The list that currently holds this job. */
        struct writer *w;
        struct kube_request *request; /* Set while the job is in flight. */
        const char *resource;
        bool strategic, use_put;
        bool patch_denied; /* RBAC denied this job's PATCH, so the job uses PUT. */
        uint64_t due_ms; /* When a delayed job is retried. */
        uint64_t send_by_ms;
        struct backoff backoff;
        void (*on_done)(void *ctx, const struct writer_response *response);
        struct writer_failures *failures;
        void (*on_failing)(void *ctx, int status, const char *message);
        void *ctx;
        char *path; /* Path of the object, without the "/status" suffix. */
        char *rv, *body;
        size_t body_len;
};

struct writer_resource { /* Tracks whether one resource is written with PATCH or with the PUT fallback. */
        const char *resource;
        /* Until its retry_ms, jobs use PUT without trying PATCH first. */
        struct permission_state patch_permission;
        bool logged_fallback;
        struct watch_cache cache; /* Recent watch events; filled only while the PUT fallback is active. */
};

struct writer {
        struct kube *k;
        uv_timer_t timer;
        struct writer_job_list ready, in_flight, delayed, canceled;
        unsigned n_ready, n_in_flight;
        unsigned max_in_flight, timeout_ms;
        bool (*may_send)(void *ctx, unsigned for_ms);
        void (*on_capacity)(void *ctx);
        void *conf_ctx;
        struct rng rng;
        struct backoff pause; /* Backoff of the pause that stops all jobs after a server-wide failure. */
        uint64_t pause_until_ms;
        struct writer_resource resources[RESOURCE_MAX];
        struct metrics_family *results;
        bool stopped;
        struct closer closer;
};

static const char *const result_names[] = { "done", "conflict", "gone", "refused", "canceled", "canceled" };

static void process_queue(struct writer *w);
static int job_send(struct writer_job *j);

static uint64_t now(const struct writer *w)
{
        return uv_now(kube_loop(w->k));
}

static void job_move(struct writer_job *j, struct writer_job_list *to)
{
        struct writer *w = j->w;

        if (j->list) {
                TAILQ_REMOVE(j->list, j, next);
                w->n_ready -= j->list == &w->ready;
                w->n_in_flight -= j->list == &w->in_flight;
        }
        j->list = to;
        if (to) {
                TAILQ_INSERT_TAIL(to, j, next);
                w->n_ready += to == &w->ready;
                w->n_in_flight += to == &w->in_flight;
        }
        assert((w->n_ready == 0) == TAILQ_EMPTY(&w->ready));
        assert((w->n_in_flight == 0) == TAILQ_EMPTY(&w->in_flight));
        assert(w->n_in_flight <= w->max_in_flight);
}

static void job_free(struct writer_job *j)
{
        free(j->path);
        free(j->rv);
        free(j->body);
        free(j);
}

static void job_finish(struct writer_job *j, enum writer_result result, int status, const char *text)
{
        const struct writer_response response = { result, status, text, strlen(text) };
        struct writer *w = j->w;

        assert(!j->request); /* The request's callback would get a freed job. */
        job_move(j, nullptr);
        series_add(metrics_with(w->results, j->resource, result_names[result]), 1);
        /* The callback may send or drop jobs, and may stop or close the writer. */
        j->on_done(j->ctx, &response);
        job_free(j);
        if (w->on_capacity && writer_has_capacity(w))
                w->on_capacity(w->conf_ctx);
}

static bool may_send(const struct writer *w)
{
        return !w->may_send || w->may_send(w->conf_ctx, w->timeout_ms);
}

static bool is_expired(const struct writer_job *j)
{
        return j->send_by_ms != 0 && now(j->w) >= j->send_by_ms;
}

/* ---- sending one job ---- */

static struct writer_resource *resource_state(struct writer *w, const char *resource)
{
        struct writer_resource *state = w->resources;

        while (state->resource && strcmp(state->resource, resource) != 0)
                state++;
        assert(state < w->resources + RESOURCE_MAX - 1);
        state->resource = resource;
        return state;
}

/* Updates the patch permission after a successful write. If a PUT succeeds after the PATCH was denied, the
 * denial concerned the verb and not this object. */
static void update_patch_permission(const struct writer_job *j)
{
        struct writer_resource *state = resource_state(j->w, j->resource);

        if (!j->use_put)
                permission_note_granted(&state->patch_permission);
        if (!j->patch_denied)
                return;
        (void)permission_defer(&state->patch_permission, now(j->w));
        if (!state->logged_fallback)
                log_warn("no RBAC permission to patch a status; reading and updating whole objects instead",
                        F_STR("resource", j->resource));
        state->logged_fallback = true;
}

static void note_failure(const struct writer_job *j, const struct kube_response *res)
{
        struct writer_failures *failures = j->failures;

        if (failures->n == 0)
                failures->report_ms = now(j->w) + FAILING_DELAY_MS;
        failures->n++;
        if (failures->n < FAILING_ATTEMPTS)
                return;
        if (now(j->w) < failures->report_ms)
                return;
        failures->report_ms = now(j->w) + FAILING_REPEAT_MS;
        j->on_failing(j->ctx, res->status, res->error);
}

/* Requeues a job that got no definitive response. A timeout or a 5xx other than 503 delays only this job; any
 * other failure pauses all jobs. */
static void retry_later(struct writer_job *j, const struct kube_response *res)
{
        struct writer *w = j->w;
        int code = kube_response_code(res);

        if (w->stopped) {
                job_finish(j, WRITER_CANCELED, res->status, "");
                return;
        }
        if (res->code == -ETIMEDOUT || (res->status >= 500 && res->status != 503)) {
                j->due_ms = now(w) + backoff_next_after(&j->backoff, &w->rng, res->retry_after_s);
                job_move(j, &w->delayed);
                note_failure(j, res);
                return;
        }
        /* The API server itself is unavailable, which may explain the earlier failures. */
        j->failures->n = 0;
        w->pause_until_ms = now(w) + backoff_next_after(&w->pause, &w->rng, res->retry_after_s);
        log_debug("write failed, retrying", F_STR("resource", j->resource), F_STR("error", res->error),
                F_ERR(code));
        job_move(j, &w->ready);
}

/* Returns to PATCH after the fallback's GET or PUT was denied as well. Either the API server has not loaded
 * the RBAC roles yet, or the denial concerns only this object. */
static void cancel_put_fallback(struct writer *w, const char *resource)
{
        permission_cancel_deferral(&resource_state(w, resource)->patch_permission);
}

/* Repeats the job with PUT, after RBAC has denied its PATCH. A stopped writer starts no fallback. */
static void start_put_fallback(struct writer_job *j, int status)
{
        if (j->w->stopped) {
                job_finish(j, WRITER_CANCELED, status, "");
                return;
        }
        j->use_put = j->patch_denied = true;
        job_move(j, &j->w->ready);
}

/* Handles the response to a PATCH or to any request of the PUT fallback. */
static void handle_response(struct writer_job *j, const struct kube_response *res)
{
        struct writer *w = j->w;
        int code = kube_response_code(res);
        bool is_server_available = code == ERR_TOO_BIG || (res->status > 0 && code != ERR_BUSY);
        bool is_rbac_denial = res->status == 403 && permission_is_rbac_denial(res->error);

        if (is_server_available)
                backoff_reset(&w->pause);
        if (code == -ECANCELED) {
                job_finish(j, WRITER_CANCELED, 0, "");
        } else if (code >= 0) {
                update_patch_permission(j);
                job_finish(j, WRITER_DONE, res->status, res->body);
        } else if (code == ERR_CONFLICT) {
                job_finish(j, WRITER_CONFLICT, res->status, "");
        } else if (code == ERR_MISSING || code == ERR_GONE) {
                job_finish(j, WRITER_NOT_FOUND, res->status, "");
        } else if (is_rbac_denial && !j->use_put) {
                start_put_fallback(j, res->status);
        } else if (is_server_available && res->status != 401) {
                if (is_rbac_denial)
                        cancel_put_fallback(w, j->resource);
                job_finish(j, WRITER_REJECTED, res->status, res->error);
        } else {
                retry_later(j, res);
        }
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct writer_job *j = ctx;
        struct writer *w = j->w;

        assert(j->list == &w->in_flight);
        j->request = nullptr;
        handle_response(j, res);
        if (closer_finish_job(&w->closer))
                process_queue(w);
}

static int send_request(struct writer_job *j, const char *method, const char *verb, const char *type,
        const char *body, size_t len, void (*on_done)(void *, const struct kube_response *))
{
        CLEANUP(buf_fini) struct buf path = {};
        struct kube_call call = { .method = method,
                .content_type = type,
                .body = body,
                .body_len = len,
                .timeout_ms = j->w->timeout_ms,
                .head_bytes = body ? RESPONSE_HEAD_BYTES : 0,
                .on_done = on_done,
                .ctx = j,
                .verb = verb,
                .resource = j->resource };
        int r;

        assert(!j->request);
        buf_adds(&path, j->path);
        if (method[0] == 'P')
                buf_adds(&path, "/status");
        call.path = buf_str(&path);
        r = kube_send(j->w->k, &j->request, &call);
        if (r == 0)
                closer_ref(&j->w->closer);
        return r;
}

/* Applies the job's patch to @object and sends the result with PUT. */
static int send_put(struct writer_job *j, cJSON *object)
{
        CLEANUP(json_deletep) cJSON *patch = nullptr;
        CLEANUP(freep) char *body = nullptr;
        int r;

        if (strcmp(json_str_at(object, "metadata.resourceVersion", ""), j->rv) != 0)
                return ERR_CONFLICT;
        r = json_parse(&patch, j->body, j->body_len);
        if (r == 0)
                r = patch_apply(object, patch, j->strategic);
        if (r < 0)
                return r;
        body = cJSON_PrintUnformatted(object);
        return send_request(j, "PUT", "update", nullptr, body, strlen(body), on_written);
}

/* Handles the response to the GET of the PUT fallback. */
static void on_read(void *ctx, const struct kube_response *res)
{
        struct writer_job *j = ctx;
        struct writer *w = j->w;
        CLEANUP(json_deletep) cJSON *object = nullptr;
        int r;

        assert(j->list == &w->in_flight);
        j->request = nullptr;
        if (kube_response_code(res) < 0) {
                handle_response(j, res);
        } else if (w->stopped) {
                job_finish(j, WRITER_CANCELED, 0, "");
        } else if (is_expired(j)) {
                job_finish(j, WRITER_EXPIRED, 0, "");
        } else if (!may_send(w)) {
                job_move(j, &w->ready);
        } else {
                r = json_parse(&object, res->body, res->len);
                if (r == 0)
                        r = send_put(j, object);
                if (r == 0) {
                        closer_unref(&w->closer); /* The PUT has taken a reference of its own. */
                        return;
                }
                job_finish(j, r == ERR_CONFLICT ? WRITER_CONFLICT : WRITER_REJECTED, 0,
                        r == ERR_CONFLICT ? "" : err_name(r));
        }
        if (closer_finish_job(&w->closer))
                process_queue(w);
}

static int job_send(struct writer_job *j)
{
        const struct writer_resource *state = resource_state(j->w, j->resource);

        if (now(j->w) < state->patch_permission.retry_ms)
                j->use_put = true;
        if (j->use_put) {
                CLEANUP(json_deletep)
                cJSON *object = watch_cache_get(&state->cache, strrchr(j->path, '/') + 1, j->rv);

                return object && send_put(j, object) == 0
                        ? 0
                        : send_request(j, "GET", "get", nullptr, nullptr, 0, on_read);
        }
        return send_request(j, "PATCH", "patch", j->strategic ? KUBE_STRATEGIC_PATCH : KUBE_MERGE_PATCH,
                j->body, j->body_len, on_written);
}

/* ---- queue and lifecycle ---- */

static void on_timer(uv_timer_t *t)
{
        struct writer *w = container_of(t, struct writer, timer);

        if (!w->closer.closing)
                process_queue(w);
}

static void arm_timer(struct writer *w, uint64_t at_ms)
{
        timer_at(&w->timer, on_timer, at_ms);
}

/* Moves the delayed jobs that are due to the ready list. Returns when the next one is due, or UINT64_MAX. */
static uint64_t requeue_due_jobs(struct writer *w)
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

static void process_queue(struct writer *w)
{
        uint64_t due_ms = requeue_due_jobs(w);
        struct writer_job *j;

        while (!w->closer.closing && (j = TAILQ_FIRST(&w->canceled)))
                job_finish(j, WRITER_CANCELED, 0, "");
        while (!w->closer.closing && w->n_in_flight < w->max_in_flight && (j = TAILQ_FIRST(&w->ready))) {
                if (now(w) < w->pause_until_ms) {
                        due_ms = MIN(due_ms, w->pause_until_ms);
                        break;
                }
                if (!may_send(w)) {
                        due_ms = MIN(due_ms, now(w) + SEND_POLL_MS);
                        break;
                }
                if (is_expired(j)) {
                        job_finish(j, WRITER_EXPIRED, 0, "");
                        continue;
                }
                if (job_send(j) < 0) { /* The client's queue is full. Retry shortly. */
                        due_ms = MIN(due_ms, now(w) + SEND_POLL_MS);
                        break;
                }
                job_move(j, &w->in_flight);
        }
        if (!w->closer.closing && due_ms != UINT64_MAX)
                arm_timer(w, due_ms);
}

static void destroy(void *object)
{
        struct writer *w = object;

        assert(TAILQ_EMPTY(&w->in_flight) && TAILQ_EMPTY(&w->canceled));
        for (size_t i = 0; i < RESOURCE_MAX; i++)
                watch_cache_fini(&w->resources[i].cache);
        free(w);
}

static void register_metrics(struct writer *w, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_controller_status_writes_total",
                        "Status writes by resource and result.", .labels = { "resource", "result" },
                        .family = &w->results },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

struct writer *writer_new(struct kube *k, const struct writer_conf *conf)
{
        struct writer *w = xcalloc(1, sizeof(*w));

        (void)uv_timer_init(kube_loop(k), &w->timer); /* Cannot fail. */
        closer_init(&w->closer, destroy, w);
        w->k = k;
        TAILQ_INIT(&w->ready);
        TAILQ_INIT(&w->in_flight);
        TAILQ_INIT(&w->delayed);
        TAILQ_INIT(&w->canceled);
        w->max_in_flight = conf->max_in_flight ? conf->max_in_flight : WRITER_IN_FLIGHT;
        w->timeout_ms = conf->timeout_ms ? conf->timeout_ms : 5000;
        w->may_send = conf->may_send;
        w->on_capacity = conf->on_capacity;
        w->conf_ctx = conf->ctx;
        w->rng.state = conf->seed;
        w->pause = (struct backoff){ .base_ms = 200, .cap_ms = 5000 };
        register_metrics(w, kube_metrics(k));
        return w;
}

void writer_cache_event(struct writer *w, const char *resource, const char *rv, const char *event, size_t len)
{
        struct writer_resource *state = resource_state(w, resource);

        if (now(w) < state->patch_permission.retry_ms)
                watch_cache_put(&state->cache, rv, event, len);
}

bool writer_has_capacity(const struct writer *w)
{
        return !w->stopped && w->n_ready + w->n_in_flight < w->max_in_flight;
}

int writer_send(struct writer *w, struct writer_job **ret, const struct writer_call *call)
{
        CLEANUP(buf_fini) struct buf path = {};
        struct writer_job *j;

        if (w->stopped)
                return -ECANCELED;
        kube_path(&path, call->group, call->version, call->ns, call->resource, call->name, nullptr);
        j = xcalloc(1, sizeof(*j));
        *j = (struct writer_job){ .w = w,
                .resource = call->resource,
                .strategic = call->strategic,
                .send_by_ms = call->send_by_ms,
                .backoff = { .base_ms = 500, .cap_ms = 60000 },
                .on_done = call->on_done,
                .failures = call->failures,
                .on_failing = call->on_failing,
                .ctx = call->ctx,
                .path = buf_take(&path),
                .rv = xstrdup(call->rv),
                .body = xstrndup(call->body, call->body_len),
                .body_len = call->body_len };
        job_move(j, &w->ready);
        arm_timer(w, 0); /* Send from the event loop, so that no callback runs inside writer_send(). */
        if (ret)
                *ret = j;
        return 0;
}

bool writer_drop(struct writer *w, struct writer_job *job)
{
        if (job->list != &w->ready && job->list != &w->delayed)
                return false;
        job_move(job, nullptr);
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
                job_move(j, &w->canceled);
        if (!w->closer.closing)
                arm_timer(w, 0);
}

bool writer_is_idle(const struct writer *w)
{
        return TAILQ_EMPTY(&w->in_flight) && TAILQ_EMPTY(&w->canceled);
}

static void on_timer_closed(uv_handle_t *h)
{
        struct writer *w = h->data;
        struct writer_job *j;

        while ((j = TAILQ_FIRST(&w->canceled)))
                job_finish(j, WRITER_CANCELED, 0, "");
        closer_unref(&w->closer);
}

void writer_close(struct writer *w, void (*closed)(void *ctx), void *ctx)
{
        struct writer_job *j;

        if (!closer_begin(&w->closer, closed, ctx))
                return;
        writer_stop(w);
        TAILQ_FOREACH (j, &w->in_flight, next) {
                if (j->request)
                        kube_cancel(j->request);
        }
        w->timer.data = w;
        uv_close((uv_handle_t *)&w->timer, on_timer_closed);
}
