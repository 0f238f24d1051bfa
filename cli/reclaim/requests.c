/* SPDX-License-Identifier: Apache-2.0 */
/* Implements requests.h. */
#include "cli/reclaim/requests.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/input/fetch.h"
#include "cli/reclaim/batch.h"
#include "common/base/json.h"

constexpr int POLL_FIRST_MS = 10;
constexpr int POLL_MAX_MS = 1000;
/* The controller replaces an occupied IP within CONFLICT_NEW_MS. The rest allows for its write. */
constexpr unsigned PROBE_WAIT_S = 6;

/* ---- permissions ---- */

struct reclaim_review {
        const struct reclaim_task *tasks; /* nullptr asks about all Services at once. */
        size_t first_denied; /* SIZE_MAX if all are allowed. */
};

static void build_review(void *ctx, size_t i, struct buf *path, struct buf *body)
{
        const struct reclaim_review *review = ctx;
        const struct object *o = review->tasks ? &review->tasks[i].move->service->meta : nullptr;

        buf_adds(path, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews");
        buf_adds(body,
                "{\"apiVersion\":\"authorization.k8s.io/v1\",\"kind\":\"SelfSubjectAccessReview\",\"spec\":{"
                "\"resourceAttributes\":{\"verb\":\"patch\",\"resource\":\"services\",\"subresource\":\"status\",\"namespace\":");
        buf_add_json(body, o ? o->ns : "");
        buf_adds(body, ",\"name\":");
        buf_add_json(body, o ? o->name : "");
        buf_adds(body, "}}}");
}

static void on_review(void *ctx, size_t i, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct reclaim_review *review = ctx;
        const bool is_allowed =
                json_parse(&json, res->body, res->len) == 0 && cJSON_IsTrue(json_at(json, "status.allowed"));

        if (!is_allowed)
                review->first_denied = MIN(review->first_denied, i);
}

static int send_reviews(
        struct reclaim_review *review, size_t n, const struct reclaim_cluster *cluster, struct err *e)
{
        review->first_denied = SIZE_MAX;
        return batch_run(&(struct batch){ cluster->kube, cluster->timeout_s, "POST", nullptr, n, build_review,
                                 on_review, review },
                e);
}

int reclaim_check_permissions(
        const struct reclaim_job *job, const struct reclaim_cluster *cluster, struct err *e)
{
        struct reclaim_review review = {};
        int r = send_reviews(&review, 1, cluster, e);

        if (r < 0 || review.first_denied == SIZE_MAX)
                return r;
        review.tasks = job->tasks;
        r = send_reviews(&review, job->n_tasks, cluster, e);
        if (r < 0 || review.first_denied == SIZE_MAX)
                return r;
        return err_set(e, ERR_DENIED,
                "permission denied: you may not patch services/status of %s, so nothing was changed. Ask an administrator for "
                "that permission, or to run this command",
                job->tasks[review.first_denied].move->key);
}

/* ---- writes ---- */

struct reclaim_writes {
        struct arena *arena;
        struct reclaim_task **v;
        size_t n;
        int64_t at_s;
};

/* The UID keeps the patch from a Service that was created again. */
static void begin_patch(const struct reclaim_task *task, struct buf *path, struct buf *body)
{
        const struct object *o = &task->move->service->meta;

        kube_path(path, "", "v1", o->ns, "services", o->name, "status");
        buf_adds(body, "{\"metadata\":{\"uid\":");
        buf_add_json(body, o->uid);
        buf_adds(body, "},\"status\":{\"conditions\":[{\"type\":\"" RECLAIM_REQUEST_TYPE "\",");
}

static void build_request(void *ctx, size_t i, struct buf *path, struct buf *body)
{
        const struct reclaim_writes *w = ctx;
        struct ip ips[2];
        const size_t n = reclaim_task_ips(w->v[i], ips);
        char now[32];

        begin_patch(w->v[i], path, body);
        buf_addf(body,
                "\"status\":\"True\",\"reason\":\"" RECLAIM_REQUEST_REASON
                "\",\"lastTransitionTime\":\"%s\",\"message\":",
                json_time_format(w->at_s, now));
        buf_add_json(body, reclaim_request_format(w->arena, ips, n));
        buf_adds(body, "}]}}");
}

static void on_request(void *ctx, size_t i, const struct kube_response *res)
{
        const struct reclaim_writes *w = ctx;

        w->v[i]->is_open = kube_response_code(res) == 0;
        if (!w->v[i]->is_open)
                w->v[i]->error =
                        bounded_printf(w->arena, "the API server has rejected the request: %s", res->error);
}

static void build_withdrawal(void *ctx, size_t i, struct buf *path, struct buf *body)
{
        begin_patch(((const struct reclaim_writes *)ctx)->v[i], path, body);
        buf_adds(body, "\"$patch\":\"delete\"}]}}");
}

static void on_withdrawal(void *ctx, size_t i, const struct kube_response *res)
{
        const struct reclaim_writes *w = ctx;

        w->v[i]->is_open = false;
        w->v[i]->error = bounded_printf(w->arena,
                "the controller has not confirmed it in time, %s. Check that a controller of version 1.7.0 or later is ready, "
                "and run this again",
                kube_response_code(res) == 0 ? "so the request was withdrawn"
                                             : "and the request could not be withdrawn");
}

static int write_requests(struct reclaim_job *job, struct reclaim_writes *w,
        const struct reclaim_cluster *cluster, struct err *e)
{
        for (w->n = 0; w->n < job->n_tasks; w->n++)
                w->v[w->n] = &job->tasks[w->n];
        return batch_run(&(struct batch){ cluster->kube, cluster->timeout_s, "PATCH", KUBE_STRATEGIC_PATCH,
                                 w->n, build_request, on_request, w },
                e);
}

static int withdraw_requests(struct reclaim_job *job, struct reclaim_writes *w,
        const struct reclaim_cluster *cluster, struct err *e)
{
        w->n = 0;
        for (size_t i = 0; i < job->n_tasks; i++)
                if (job->tasks[i].is_open)
                        w->v[w->n++] = &job->tasks[i];
        return batch_run(&(struct batch){ cluster->kube, cluster->timeout_s, "PATCH", KUBE_STRATEGIC_PATCH,
                                 w->n, build_withdrawal, on_withdrawal, w },
                e);
}

/* ---- waiting for the outcome ---- */

/* Returns the namespace of all tasks, or nullptr if they have several. */
static const char *common_namespace(const struct reclaim_job *job)
{
        const char *first = job->tasks[0].move->service->meta.ns;

        return strcmp(first, job->tasks[job->n_tasks - 1].move->service->meta.ns) == 0 ? first : nullptr;
}

/* Each of these two stores a number that changes with every progress, and is 0 if there is nothing left to wait for. */
static int poll_controller(
        struct reclaim_job *job, const struct reclaim_cluster *cluster, uint64_t *ret_state, struct err *e)
{
        CLEANUP(snapshot_fini) struct snapshot now = SNAPSHOT_INIT;
        const struct fetch_conf conf = { .kube = cluster->kube,
                .kinds = 1u << SNAP_SERVICE,
                .service_ns = common_namespace(job),
                .timeout_s = cluster->timeout_s };
        const int r = fetch_from_cluster(&now, &conf, e);

        if (r == 0)
                *ret_state = reclaim_job_read_services(job, &now);
        return r;
}

static int poll_speakers(
        struct reclaim_job *job, const struct reclaim_cluster *cluster, uint64_t *ret_state, struct err *e)
{
        CLEANUP(snapshot_fini) struct snapshot now = SNAPSHOT_INIT;
        const struct fetch_conf conf = { .kube = cluster->kube,
                .install_ns = job->model->snap->ns,
                .kinds = 1u << SNAP_CONFSTATE,
                .timeout_s = cluster->timeout_s };
        int r = poll_controller(job, cluster, ret_state, e);

        if (r == 0)
                r = fetch_from_cluster(&now, &conf, e);
        if (r < 0)
                return r;
        reclaim_job_read_reports(job, &now);
        *ret_state = reclaim_job_count_probing(job);
        return 0;
}

/* Waits until nothing is left, or until there has been no progress for @patience_s. */
static int wait_for(typeof(poll_controller) *poll, unsigned patience_s, struct reclaim_job *job,
        const struct reclaim_cluster *cluster, struct err *e)
{
        uint64_t last_state = 0, state = 0, due_ns = 0;

        for (unsigned delay_ms = POLL_FIRST_MS;; delay_ms = MIN(2 * delay_ms, (unsigned)POLL_MAX_MS)) {
                int r;

                uv_sleep(delay_ms);
                r = poll(job, cluster, &state, e);
                if (r < 0 || state == 0)
                        return r;
                if (state != last_state)
                        due_ns = uv_hrtime() + patience_s * UINT64_C(1000000000);
                else if (uv_hrtime() >= due_ns)
                        return 0;
                last_state = state;
        }
}

int reclaim_carry_out(struct reclaim_job *job, const struct reclaim_cluster *cluster, struct err *e)
{
        CLEANUP(freep) struct reclaim_task **v = xcalloc(job->n_tasks, sizeof(struct reclaim_task *));

        reclaim_job_set_time(job, (int64_t)time(nullptr));
        struct reclaim_writes w = { .arena = job->model->arena, .v = v, .at_s = job->at_s };
        int r = write_requests(job, &w, cluster, e);

        if (r == 0)
                r = wait_for(poll_controller, cluster->timeout_s, job, cluster, e);
        if (r == 0)
                r = withdraw_requests(job, &w, cluster, e);
        if (r < 0)
                return r;
        return reclaim_job_count_probing(job) > 0 ? wait_for(poll_speakers, PROBE_WAIT_S, job, cluster, e)
                                                  : 0;
}
