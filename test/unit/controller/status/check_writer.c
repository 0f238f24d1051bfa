/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the status writer against an unreliable API server. Every job must complete exactly once, with a
 * result that is consistent with the server's state. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/runtime/log.h"
#include "controller/status/writer.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

constexpr int JOBS = 40;

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        struct writer *w;
        struct metrics *m;
        bool closed;
        unsigned n_responses, n[WRITER_CANCELED + 1]; /* n counts the responses by enum writer_result. */
        unsigned n_capacity_calls;
        bool may_send;
        int fault, faults_left;
        const char *fault_method;
        unsigned in_flight, in_flight_max;
        struct writer_failures failures;
        unsigned n_failing;
};

static bool may_send(void *ctx, unsigned for_ms)
{
        const struct fixture *s = ctx;

        ck_assert_uint_eq(for_ms, 5000);
        return s->may_send;
}

static void on_capacity(void *ctx)
{
        struct fixture *s = ctx;

        s->n_capacity_calls++;
}

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *s = ctx;

        if (s->faults_left == 0 || (s->fault_method && strcmp(q->method, s->fault_method) != 0))
                return FAKE_CLUSTER_NONE;
        s->faults_left--;
        return s->fault;
}

static void fixture_init(struct fixture *s)
{
        struct kube_limits limits = { .max_in_flight = 64 };
        struct writer_conf wconf = { .may_send = may_send, .on_capacity = on_capacity, .ctx = s, .seed = 1 };

        log_set_fd(2);
        ck_assert_int_eq(log_set_level("none"), 0);
        *s = (struct fixture){ .may_send = true };
        ck_assert_int_eq(uv_loop_init(&s->loop), 0);
        s->api = fake_cluster_new(&s->loop);
        fake_cluster_set_fault(s->api, inject_fault, s);
        s->m = metrics_new();
        s->k = connect_kube(&s->loop, fake_cluster_url(s->api), &limits, s->m);
        s->w = writer_new(s->k, &wconf);
}

static void on_kube_closed(void *ctx)
{
        struct fixture *s = ctx;

        s->closed = true;
        fake_cluster_close(s->api);
}

static void on_writer_closed(void *ctx)
{
        struct fixture *s = ctx;

        kube_close(s->k, on_kube_closed, s);
}

static void fixture_fini(struct fixture *s)
{
        writer_close(s->w, on_writer_closed, s);
        fake_finish_loop(&s->loop);
        ck_assert(s->closed);
        metrics_free(s->m);
}

static void on_done(void *ctx, const struct writer_response *a)
{
        struct fixture *s = ctx;

        s->n_responses++;
        s->n[a->result]++;
        ck_assert_uint_eq(strlen(a->text), a->len);
}

static void on_failing(void *ctx, int status, const char *message)
{
        ck_assert_int_eq(status, 500);
        ck_assert_str_eq(message, "made-up 500");
        ((struct fixture *)ctx)->n_failing++;
}

static void put_service(struct fixture *s, const char *name)
{
        char text[256];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\"},\"status\":{}}",
                name);
        fake_cluster_put(s->api, "services", text);
}

static struct writer_job *send_rv(struct fixture *s, const char *name, const char *rv)
{
        struct writer_job *job = nullptr;
        char body[256];
        struct writer_call call = { .group = "",
                .version = "v1",
                .resource = "services",
                .ns = "d",
                .name = name,
                .rv = rv,
                .body = body,
                .strategic = true,
                .on_done = on_done,
                .failures = &s->failures,
                .on_failing = on_failing,
                .ctx = s };

        (void)snprintf(body, sizeof(body),
                "{\"metadata\":{\"resourceVersion\":\"%s\",\"annotations\":{\"a\":\"b\"}},\"status\":{\"loadBalancer\":"
                "{\"ingress\":[{\"ip\":\"10.0.0.1\"}]}}}",
                rv);
        call.body_len = strlen(body);
        ck_assert_int_eq(writer_send(s->w, &job, &call), 0);
        return job;
}

static struct writer_job *send_job(struct fixture *s, const char *name)
{
        const cJSON *o = fake_cluster_get(s->api, "services", "d", name);
        char rv[32];

        (void)snprintf(rv, sizeof(rv), "%s", o ? json_str_at(o, "metadata.resourceVersion", "") : "1");
        return send_rv(s, name, rv);
}

static bool any_job_done(void *ctx)
{
        const struct fixture *s = ctx;

        return s->n_responses > 0;
}

static bool all_jobs_done(void *ctx)
{
        const struct fixture *s = ctx;

        return s->n_responses == JOBS;
}

static bool is_written(const struct fixture *s, const char *name)
{
        const cJSON *o = fake_cluster_get(s->api, "services", "d", name);
        const cJSON *ingress = json_at(o, "status.loadBalancer.ingress");

        return strcmp(json_str_at(cJSON_GetArrayItem(ingress, 0), "ip", ""), "10.0.0.1") == 0 &&
                strcmp(json_str_at(o, "metadata.annotations.a", ""), "b") == 0;
}

static const struct {
        const char *name;
        const char *object; /* Name of the Service that exists. The job always targets "a". */
        const char *rv; /* The job's resourceVersion; nullptr for the current one. */
        int fault, n_faults;
        const char *fault_method;
        enum writer_result want;
        bool written;
        unsigned patches, puts;
} result_cases[] = {
        { "plain", "a", nullptr, 0, 0, nullptr, WRITER_DONE, true, 1, 0 },
        { "stale", "a", "1", 0, 0, nullptr, WRITER_CONFLICT, false, 1, 0 },
        { "not there", "b", "1", 0, 0, nullptr, WRITER_NOT_FOUND, false, 1, 0 },
        { "refused", "a", nullptr, 422, 9, nullptr, WRITER_REJECTED, false, 1, 0 },
        { "busy twice", "a", nullptr, 503, 2, nullptr, WRITER_DONE, true, 3, 0 },
        { "too many requests", "a", nullptr, 429, 1, nullptr, WRITER_DONE, true, 2, 0 },
        { "an admission webhook is down", "a", nullptr, 500, 1, nullptr, WRITER_DONE, true, 2, 0 },
        { "token ran out", "a", nullptr, 401, 1, nullptr, WRITER_DONE, true, 2, 0 },
        { "cut", "a", nullptr, FAKE_CLUSTER_RESET, 2, nullptr, WRITER_DONE, true, 3, 0 },
        { "carried out, but the answer was lost", "a", nullptr, FAKE_CLUSTER_LOSE_RESPONSE, 1, "PATCH",
                WRITER_CONFLICT, true, 2, 0 },
        { "no right to patch", "a", nullptr, 403, 1, "PATCH", WRITER_DONE, true, 1, 1 },
        { "no right at all", "a", nullptr, 403, 9, nullptr, WRITER_REJECTED, false, 1, 0 },
        { "a webhook denies it", "a", nullptr, FAKE_CLUSTER_WEBHOOK_403, 1, nullptr, WRITER_REJECTED, false,
                1, 0 },
        { "a policy denies it", "a", nullptr, FAKE_CLUSTER_POLICY_403, 1, nullptr, WRITER_REJECTED, false, 1,
                0 },
        { "no right to patch, stale", "a", "1", 403, 1, "PATCH", WRITER_CONFLICT, false, 1, 0 },
        { "no right to patch, and gone", "b", "1", 403, 1, "PATCH", WRITER_NOT_FOUND, false, 1, 0 },
};

TEST(result_matches_server_state, .rows = ARRAY_LEN(result_cases))
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, result_cases[_i].object);
        s.fault = result_cases[_i].fault;
        s.faults_left = result_cases[_i].n_faults;
        s.fault_method = result_cases[_i].fault_method;
        if (result_cases[_i].rv)
                (void)send_rv(&s, "a", result_cases[_i].rv);
        else
                (void)send_job(&s, "a");
        ck_assert_msg(fake_run_until(&s.loop, any_job_done, &s), "%s: no answer", result_cases[_i].name);
        ck_assert_msg(s.n[result_cases[_i].want] == 1 && s.n_responses == 1, "%s: other answer",
                result_cases[_i].name);
        ck_assert_msg(is_written(&s, "a") == result_cases[_i].written, "%s", result_cases[_i].name);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), result_cases[_i].patches);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", "services/status"), result_cases[_i].puts);
        ck_assert(writer_is_idle(s.w) && writer_has_capacity(s.w));
        ck_assert_uint_ge(s.n_capacity_calls, 1);
        fixture_fini(&s);
}

TEST(put_fallback_preserves_other_fields)
{
        struct fixture s;
        const cJSON *o;

        fixture_init(&s);
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"a\",\"namespace\":\"d\",\"annotations\":{\"x\":\"y\"}},\"spec\":{\"type\":"
                "\"LoadBalancer\"},\"status\":{\"conditions\":[{\"type\":\"o\",\"status\":\"True\"}]}}");
        s.fault = 403;
        s.faults_left = 1;
        (void)send_job(&s, "a");
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 1);
        ck_assert(is_written(&s, "a"));
        o = fake_cluster_get(s.api, "services", "d", "a");
        ck_assert_str_eq(json_str_at(o, "metadata.annotations.x", ""), "y");
        ck_assert_int_eq(cJSON_GetArraySize(json_at(o, "status.conditions")), 1);
        s.n_responses = 0;
        (void)send_job(&s, "a"); /* This job uses PUT without trying PATCH first. */
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 1);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 2);
        fixture_fini(&s);
}

/* An API server that has just started denies every request for a moment. The writer must not switch to PUT
 * because of that: metallb-c's own role allows only PATCH. */
TEST(denial_of_all_verbs_does_not_enable_put)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "a");
        s.fault = 403;
        s.faults_left = 2; /* Deny the PATCH and the GET of the PUT fallback. */
        (void)send_job(&s, "a");
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_REJECTED], 1);
        s.n_responses = 0;
        (void)send_job(&s, "a");
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 1);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 2);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 0);
        fixture_fini(&s);
}

static void write_again(struct fixture *s, const char *name)
{
        put_service(s, name);
        s->n_responses = s->n[WRITER_DONE] = 0;
        (void)send_job(s, name);
        ck_assert(fake_run_until(&s->loop, any_job_done, s));
        ck_assert_uint_eq(s->n[WRITER_DONE], 1);
}

TEST(patch_resumes_after_transient_denial)
{
        struct fixture s;

        fixture_init(&s);
        s.fault = 403;
        s.fault_method = "PATCH";
        s.faults_left = 1;
        write_again(&s, "a");
        fake_run_for(&s.loop, 6000);
        write_again(&s, "b");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 2);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 1);
        fixture_fini(&s);
}

TEST(denied_patch_is_retried_rarely)
{
        struct fixture s;
        unsigned patches;

        fixture_init(&s);
        s.fault = 403;
        s.fault_method = "PATCH";
        s.faults_left = 1000;
        for (int i = 0; i < 40; i++) {
                write_again(&s, "a");
                fake_run_for(&s.loop, 1000);
        }
        patches = fake_cluster_requests(s.api, "PATCH", nullptr);
        ck_assert_uint_le(patches, 8);
        for (int i = 0; i < 50; i++) {
                write_again(&s, "a");
                fake_run_for(&s.loop, 10000);
        }
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), patches);
        fixture_fini(&s);
}

static int deny_bad(void *, const struct fake_cluster_request *q)
{
        return strcmp(q->name, "bad") == 0 && strcmp(q->method, "GET") != 0 ? 403 : FAKE_CLUSTER_NONE;
}

TEST(denial_of_one_object_does_not_affect_others)
{
        struct fixture s;

        fixture_init(&s);
        fake_cluster_set_fault(s.api, deny_bad, nullptr);
        put_service(&s, "bad");
        (void)send_job(&s, "bad");
        for (int i = 1; i < JOBS; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "s%d", i);
                put_service(&s, name);
                (void)send_job(&s, name);
        }
        ck_assert(fake_run_until(&s.loop, all_jobs_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], JOBS - 1);
        ck_assert_uint_eq(s.n[WRITER_REJECTED], 1);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), JOBS);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 1);
        fixture_fini(&s);
}

/* Completes one write. The client sends requests in parallel only after a first response has shown the
 * server's HTTP version. */
static void warm_up(struct fixture *s)
{
        put_service(s, "warm");
        (void)send_job(s, "warm");
        ck_assert(fake_run_until(&s->loop, any_job_done, s));
        s->n_responses = s->n[WRITER_DONE] = 0;
}

static void start_fallback(struct fixture *s)
{
        s->fault = 403;
        s->fault_method = "PATCH";
        s->faults_left = 1;
        write_again(s, "a");
        ck_assert_uint_eq(fake_cluster_requests(s->api, "PUT", nullptr), 1);
}

static bool fault_was_injected(void *ctx)
{
        return ((const struct fixture *)ctx)->faults_left == 0;
}

TEST(successful_patch_ends_the_put_fallback)
{
        struct fixture s;

        fixture_init(&s);
        warm_up(&s);
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = 1;
        put_service(&s, "slow");
        (void)send_job(&s, "slow");
        ck_assert(fake_run_until(&s.loop, fault_was_injected, &s));
        start_fallback(&s);
        s.n_responses = 0;
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        write_again(&s, "b");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 1);
        fixture_fini(&s);
}

TEST(denied_put_ends_the_put_fallback)
{
        struct fixture s;

        fixture_init(&s);
        start_fallback(&s);
        s.fault_method = "PUT";
        s.faults_left = 1;
        s.n_responses = 0;
        (void)send_job(&s, "a");
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_REJECTED], 1);
        write_again(&s, "b");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 2);
        fixture_fini(&s);
}

static bool sixteen_in_flight(void *ctx)
{
        const struct fixture *s = ctx;

        return fake_cluster_requests(s->api, "PATCH", nullptr) >= 17;
}

static void init_with_delayed_responses(struct fixture *s)
{
        fixture_init(s);
        warm_up(s);
        s->fault = FAKE_CLUSTER_DELAY_RESPONSE;
        s->faults_left = JOBS;
}

TEST(limits_requests_in_flight)
{
        struct fixture s;

        init_with_delayed_responses(&s);
        for (int i = 0; i < JOBS; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "s%d", i);
                put_service(&s, name);
                ck_assert(writer_has_capacity(s.w) == (i < 16));
                (void)send_job(&s, name);
        }
        ck_assert_uint_eq(s.n_responses, 0); /* No callback runs inside writer_send(). */
        ck_assert(fake_run_until(&s.loop, sixteen_in_flight, &s));
        fake_run_for(&s.loop, 100);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 17);
        s.faults_left = 0;
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, all_jobs_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], JOBS);
        fixture_fini(&s);
}

TEST(failing_job_does_not_block_others)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "bad");
        s.fault = 500;
        s.faults_left = 1;
        (void)send_job(&s, "bad");
        for (int i = 1; i < JOBS; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "s%d", i);
                put_service(&s, name);
                (void)send_job(&s, name);
        }
        ck_assert(fake_run_until(&s.loop, all_jobs_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], JOBS);
        ck_assert(is_written(&s, "bad"));
        fixture_fini(&s);
}

/* A controller that cannot renew its Lease sends nothing, so time alone does not show that a failure persists. */
TEST(failure_is_reported_from_the_third_attempt, .first_row = 2, .rows = 4)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "a");
        s.fault = 500;
        s.faults_left = _i;
        (void)send_job(&s, "a");
        fake_run_for(&s.loop, 200);
        s.may_send = false;
        fake_run_for(&s.loop, 15000);
        s.may_send = true;
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 1);
        ck_assert_uint_eq(s.n_failing, _i == 3);
        fixture_fini(&s);
}

/* The API server keeps an event for an hour. */
TEST(persistent_failure_is_reported_once_an_hour)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "a");
        s.fault = 500;
        s.faults_left = 100000;
        (void)send_job(&s, "a");
        fake_run_for(&s.loop, 59 * 60000);
        ck_assert_uint_eq(s.n_failing, 1);
        fake_run_for(&s.loop, 16 * 60000); /* libcheck cannot report a duration of 36 to 72 minutes. */
        ck_assert_uint_eq(s.n_failing, 2);
        fixture_fini(&s);
}

TEST(nothing_is_sent_while_may_send_is_false)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "a");
        s.may_send = false;
        (void)send_job(&s, "a");
        fake_run_for(&s.loop, 300);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 0);
        s.may_send = true;
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 1);
        fixture_fini(&s);
}

TEST(in_flight_job_cannot_be_dropped)
{
        struct fixture s;
        struct writer_job *job;

        fixture_init(&s);
        put_service(&s, "a");
        job = send_job(&s, "a");
        ck_assert(writer_drop(s.w, job));
        fake_run_for(&s.loop, 50);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 0);
        s.fault = FAKE_CLUSTER_DELAY_RESPONSE;
        s.faults_left = 1;
        job = send_job(&s, "a");
        fake_run_for(&s.loop, 100);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 1);
        ck_assert(!writer_drop(s.w, job));
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, any_job_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 1);
        fixture_fini(&s);
}

TEST(stop_lets_in_flight_jobs_finish)
{
        struct fixture s;

        init_with_delayed_responses(&s);
        for (int i = 0; i < JOBS; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "s%d", i);
                put_service(&s, name);
                (void)send_job(&s, name);
        }
        ck_assert(fake_run_until(&s.loop, sixteen_in_flight, &s));
        writer_stop(s.w);
        ck_assert(!writer_is_idle(s.w) && !writer_has_capacity(s.w));
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, all_jobs_done, &s));
        ck_assert_uint_eq(s.n[WRITER_DONE], 16);
        ck_assert_uint_eq(s.n[WRITER_CANCELED], JOBS - 16);
        ck_assert(writer_is_idle(s.w));
        fixture_fini(&s);
}

static int stop_and_deny(void *ctx, const struct fake_cluster_request *)
{
        writer_stop(((struct fixture *)ctx)->w);
        return 403;
}

/* A stopped writer may belong to a former leader, so a denied PATCH must not start the PUT fallback. */
TEST(stop_prevents_the_put_fallback)
{
        struct fixture s;

        fixture_init(&s);
        put_service(&s, "s0");
        fake_cluster_set_fault(s.api, stop_and_deny, &s);
        (void)send_job(&s, "s0");
        fake_run_for(&s.loop, 1000);
        ck_assert_uint_eq(fake_cluster_requests(s.api, nullptr, nullptr), 1);
        ck_assert_uint_eq(s.n[WRITER_CANCELED], 1);
        fixture_fini(&s);
}

static const int close_faults[] = { FAKE_CLUSTER_NONE, FAKE_CLUSTER_DELAY_RESPONSE,
        FAKE_CLUSTER_LOSE_RESPONSE, 403, 500, 503 };

/* Closes the writer after 0 to 29 loop iterations, to cover every state that the jobs can be in. */
TEST(closes_at_every_step, .rows = ARRAY_LEN(close_faults))
{
        for (int steps = 0; steps < 30; steps++) {
                struct fixture s;

                fixture_init(&s);
                s.fault = close_faults[_i];
                s.faults_left = 3;
                for (int i = 0; i < 3; i++) {
                        char name[16];

                        (void)snprintf(name, sizeof(name), "s%d", i);
                        put_service(&s, name);
                        (void)send_job(&s, name);
                }
                for (int i = 0; i < steps; i++)
                        (void)uv_run(&s.loop, UV_RUN_NOWAIT);
                fixture_fini(&s);
                ck_assert_uint_eq(s.n_responses, 3);
        }
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
