/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the elector and of the memberlist Secret task against a fake API server: the requests they send,
 * how they handle denials, and how they close. The rules and timing of the lease itself are tested in
 * check_lease.c. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/api/misc.h"
#include "common/base/json.h"
#include "common/kube/informer.h"
#include "common/runtime/log.h"
#include "controller/leader/elector.h"
#include "controller/leader/lock.h"
#include "controller/tasks/memberlist_secret.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        struct elector *a, *b;
        struct memberlist_secret *secret;
        bool a_leads, b_leads, released;
        unsigned changes, n_open;
        int fault, faults_left;
        const char *fault_method, *fault_resource;
        uv_timer_t slow;
        unsigned slow_ms;
};

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *s = ctx;

        if (s->faults_left == 0 || (s->fault_method && strcmp(q->method, s->fault_method) != 0) ||
                (s->fault_resource && strcmp(q->resource, s->fault_resource) != 0))
                return FAKE_CLUSTER_NONE;
        s->faults_left--;
        return s->fault;
}

static void fixture_init_with(struct fixture *s, const struct kube_limits *limits)
{
        ck_assert_int_eq(log_set_level("none"), 0);
        *s = (struct fixture){};
        ck_assert_int_eq(uv_loop_init(&s->loop), 0);
        s->api = fake_cluster_new(&s->loop);
        fake_cluster_set_fault(s->api, inject_fault, s);
        s->k = connect_kube(&s->loop, fake_cluster_url(s->api), limits, nullptr);
}

static void fixture_init(struct fixture *s)
{
        fixture_init_with(s, nullptr);
}

static void on_a(void *ctx, bool leading)
{
        struct fixture *s = ctx;

        ck_assert(s->a_leads != leading);
        s->a_leads = leading;
        s->changes++;
}

static void on_b(void *ctx, bool leading)
{
        struct fixture *s = ctx;

        ck_assert(s->b_leads != leading);
        s->b_leads = leading;
        s->changes++;
}

static struct elector *start_elector(struct fixture *s, const char *identity, void (*on_change)(void *, bool))
{
        const struct elector_conf conf = {
                .kube = s->k, .ns = "lb", .identity = identity, .on_change = on_change, .ctx = s
        };
        struct elector *l = nullptr;

        ck_assert_int_eq(elector_new(&l, &conf), 0);
        s->n_open++;
        return l;
}

static void on_kube_closed(void *ctx)
{
        struct fixture *s = ctx;

        fake_cluster_close(s->api);
}

static void on_child_closed(void *ctx)
{
        struct fixture *s = ctx;

        if (--s->n_open == 0)
                kube_close(s->k, on_kube_closed, s);
}

static void fixture_fini(struct fixture *s)
{
        if (s->a)
                elector_close(s->a, on_child_closed, s);
        if (s->b)
                elector_close(s->b, on_child_closed, s);
        if (s->secret)
                memberlist_secret_close(s->secret, on_child_closed, s);
        s->a = s->b = nullptr;
        s->secret = nullptr;
        fake_finish_loop(&s->loop);
        ck_assert_uint_eq(s->n_open, 0);
}

static bool a_leads(void *ctx)
{
        return ((struct fixture *)ctx)->a_leads;
}

static bool b_leads(void *ctx)
{
        return ((struct fixture *)ctx)->b_leads;
}

static bool b_is_standby(void *ctx)
{
        return strcmp(elector_status_text(((struct fixture *)ctx)->b), "standby, the leader is pod-a") == 0;
}

static bool is_released(void *ctx)
{
        return ((struct fixture *)ctx)->released;
}

static void on_released(void *ctx)
{
        struct fixture *s = ctx;

        ck_assert(!s->released);
        s->released = true;
}

static void count_call(void *ctx)
{
        ++*(unsigned *)ctx;
}

TEST(older_lease_makes_informers_relist)
{
        unsigned n_restores = 0, n_closed = 0;
        const struct informer_conf conf = { .type = &resource_namespaces,
                .decode = metadata_decode,
                .on_restore = count_call,
                .ctx = &n_restores };
        struct informer *inf;
        struct fixture s;
        cJSON *metadata;

        fixture_init(&s);
        ck_assert_int_eq(informer_new(&inf, s.k, &conf), 0);
        s.a = start_elector(&s, "pod-a", on_a);
        fake_run_for(&s.loop, 20000);
        ck_assert_uint_eq(n_restores, 0);
        metadata = cJSON_GetObjectItem(
                fake_cluster_get(s.api, "leases", "lb", LEADER_LOCK_LEASE_NAME), "metadata");
        ck_assert(cJSON_ReplaceItemInObject(metadata, "resourceVersion", cJSON_CreateString("1")));
        fake_run_for(&s.loop, 20000);
        ck_assert_uint_eq(n_restores, 1);
        ck_assert(s.a_leads);
        informer_close(inf, count_call, &n_closed);
        fixture_fini(&s);
}

TEST(leads_then_hands_over)
{
        struct fixture s;
        uint64_t began;

        fixture_init(&s);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(!elector_is_leading(s.a));
        ck_assert_str_eq(elector_status_text(s.a), "waiting for leader election");
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_str_eq(elector_status_text(s.a), "leader");
        ck_assert(elector_may_write(s.a, 5000) && !elector_may_write(s.a, 12000));
        ck_assert_str_eq(json_str_at(fake_cluster_get(s.api, "leases", "lb", LEADER_LOCK_LEASE_NAME),
                                 "spec.holderIdentity", ""),
                "pod-a");
        s.b = start_elector(&s, "pod-b", on_b);
        ck_assert(fake_run_until(&s.loop, b_is_standby, &s));
        ck_assert(!elector_may_write(s.b, 0) && elector_is_healthy(s.b));
        elector_release(s.a, on_released, &s);
        ck_assert(!s.released && !elector_may_write(s.a, 0));
        ck_assert(fake_run_until(&s.loop, is_released, &s));
        began = uv_now(&s.loop);
        ck_assert(fake_run_until(&s.loop, b_leads, &s));
        ck_assert_uint_le(uv_now(&s.loop) - began, 2000);
        ck_assert_uint_eq(s.changes, 2);
        fixture_fini(&s);
}

static void count_response(void *ctx, const struct kube_response *)
{
        count_call(ctx);
}

TEST(lease_requests_wait_for_no_other_request)
{
        unsigned n_responses = 0;
        const struct kube_call slow = {
                .method = "GET", .path = "/api/v1/services", .on_done = count_response, .ctx = &n_responses
        };
        struct fixture s;

        fixture_init_with(&s, &(struct kube_limits){ .max_in_flight = 1 });
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.fault_resource = "services";
        s.faults_left = 1;
        ck_assert_int_eq(kube_send(s.k, nullptr, &slow), 0);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_uint_eq(n_responses, 0);
        fixture_fini(&s);
}

#define LEASE_OF_A \
        "{\"metadata\":{\"name\":\"metallb-controller\",\"namespace\":\"lb\"},\"spec\":{\"holderIdentity\":\"pod-a\"," \
        "\"leaseDurationSeconds\":12}}"

static bool no_faults_left(void *ctx)
{
        return ((struct fixture *)ctx)->faults_left == 0;
}

static void reply_not_found(void *, struct fake_conn *c, const struct fake_request *)
{
        fake_reply(c, 404, "", "{}");
}

static void ignore_response(void *, const struct kube_response *)
{
}

/* An idle connection is there to be shared. */
TEST(lease_has_its_own_connection)
{
        const struct kube_call other = { .method = "GET", .path = "/other", .on_done = ignore_response };
        struct fixture s = {};
        struct elector_conf conf = { .ns = "lb", .identity = "a", .on_change = on_a, .ctx = &s };
        struct fake_http *server;

        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&s.loop), 0);
        server = fake_http_new(&s.loop, reply_not_found, nullptr);
        conf.kube = connect_kube(&s.loop, fake_http_url(server), nullptr, nullptr);
        ck_assert_int_eq(kube_send(conf.kube, nullptr, &other), 0);
        fake_run_for(&s.loop, 1000);
        ck_assert_int_eq(elector_new(&s.a, &conf), 0);
        fake_run_for(&s.loop, 3000);
        ck_assert_uint_ge(fake_http_requests(server), 3);
        ck_assert_uint_eq(fake_http_connections(server), 2);
        elector_close(s.a, nullptr, nullptr);
        kube_close(conf.kube, nullptr, nullptr);
        fake_http_close(server);
        fake_finish_loop(&s.loop);
}

TEST(standby_release_does_not_write_lease)
{
        struct fixture s;

        fixture_init(&s);
        fake_cluster_put(s.api, "leases", LEASE_OF_A);
        s.b = start_elector(&s, "pod-b", on_b);
        ck_assert(fake_run_until(&s.loop, b_is_standby, &s));
        s.fault = FAKE_CLUSTER_DELAY_RESPONSE;
        s.faults_left = 1;
        ck_assert(fake_run_until(&s.loop, no_faults_left, &s));
        elector_release(s.b, on_released, &s); /* Release while a read of the Lease is in flight. */
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, is_released, &s));
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 0);
        fixture_fini(&s);
}

TEST(same_identity_leads_at_once)
{
        struct fixture s;
        uint64_t began;

        fixture_init(&s);
        fake_cluster_put(s.api, "leases", LEASE_OF_A);
        began = uv_now(&s.loop);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_uint_le(uv_now(&s.loop) - began, 5000);
        fixture_fini(&s);
}

static const struct role {
        /* `method` selects the Lease requests that are denied; nullptr denies all. */
        const char *name, *method;
        int states; /* HTTP status for all ConfigurationState requests; 0 serves them normally. */
} roles[] = {
        { "MetalLB's", nullptr, 0 },
        { "may only read Leases", "POST", 0 },
        { "of 0.14", nullptr, 403 },
        { "MetalLB's, with kinds of 0.14", nullptr, 404 },
};

static int role_fault(void *ctx, const struct fake_cluster_request *q)
{
        const struct role *r = ctx;

        if (strcmp(q->resource, "configurationstates") == 0)
                return r->states;
        return strcmp(q->resource, "leases") == 0 && (!r->method || strcmp(q->method, r->method) == 0)
                ? 403
                : FAKE_CLUSTER_NONE;
}

static const char *annotation_value(const struct fixture *s)
{
        const cJSON *all = json_at(
                fake_cluster_get(s->api, "configurationstates", "lb", "controller"), "metadata.annotations");
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(all, LEADER_LOCK_ANNOTATION));

        return text ? text : "";
}

TEST(leads_without_lease_permission, .rows = ARRAY_LEN(roles))
{
        struct role role = roles[_i];
        bool uses_annotation = role.states == 0;
        struct fixture s;

        fixture_init(&s);
        fake_cluster_set_fault(s.api, role_fault, &role);
        s.a = start_elector(&s, "pod-a", on_a);
        fake_run_for(&s.loop, uses_annotation ? 4000 : 11000);
        ck_assert(!s.a_leads);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_str_eq(elector_status_text(s.a), uses_annotation ? "leader" : "leader without a Lease");
        ck_assert(!elector_has_lease(s.a) && elector_may_write(s.a, 5000));
        ck_assert(elector_may_write(s.a, 1000000) == !uses_annotation);
        if (uses_annotation) {
                s.b = start_elector(&s, "pod-b", on_b);
                ck_assert(fake_run_until(&s.loop, b_is_standby, &s));
                ck_assert_ptr_nonnull(strstr(annotation_value(&s), "\"holderIdentity\":\"pod-a\""));
                fake_run_for(&s.loop, 60000);
                ck_assert_uint_eq(s.changes, 1);
        }
        elector_release(s.a, on_released, &s);
        ck_assert(fake_run_until(&s.loop, is_released, &s));
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 0);
        if (uses_annotation) {
                fake_run_for(&s.loop, 2000);
                ck_assert(s.b_leads);
                role.method = "none"; /* Grant the Lease permission. */
                fake_run_for(&s.loop, 70000);
                ck_assert_uint_eq(s.changes, 2);
                ck_assert(elector_has_lease(s.b));
                ck_assert_str_eq(annotation_value(&s), LEADER_LOCK_LEASE_MARKER);
        }
        fixture_fini(&s);
}

static const struct {
        int fault;
        const char *logged, *not_logged;
} denial_cases[] = {
        { 403, "no RBAC permission to use Leases", "denied request" },
        { FAKE_CLUSTER_POLICY_403, "denied request", "no RBAC permission to use Leases" },
        /* As from an admission policy that sets no reason. */
        { 422, "rejects the Lease", "no RBAC permission to use Leases" },
};

/* The annotation lock is also used if an admission policy rejects the Lease, but the log must not blame the
 * role in that case. */
TEST(lease_denial_reason_is_logged, .rows = ARRAY_LEN(denial_cases))
{
        FILE *log = tmpfile();
        struct fixture s;

        fixture_init(&s);
        ck_assert_ptr_nonnull(log);
        log_set_fd(fileno(log));
        ck_assert_int_eq(log_set_level("warn"), 0);
        s.fault = denial_cases[_i].fault;
        s.faults_left = 1000;
        s.fault_method = "POST";
        s.fault_resource = "leases";
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        fake_run_for(&s.loop, 1000);
        ck_assert_uint_ge(unit_count_log_lines(log, denial_cases[_i].logged), 1);
        ck_assert_uint_eq(unit_count_log_lines(log, denial_cases[_i].not_logged), 0);
        ck_assert_uint_eq(unit_count_log_lines(log, "\"error\":\"\""), 0);
        ck_assert_int_eq(log_set_level("none"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
        fixture_fini(&s);
}

static const char *const denied_methods[] = { "GET", "PUT" };

TEST(transient_denial_causes_no_lockless_leader, .rows = ARRAY_LEN(denied_methods))
{
        struct fixture s;

        fixture_init(&s);
        fake_cluster_put(s.api, "leases", LEASE_OF_A);
        s.fault = 403;
        s.fault_method = denied_methods[_i];
        s.b = start_elector(&s, "pod-b", on_b);
        for (int i = 0; i < 2; i++) {
                s.faults_left = 1;
                ck_assert(fake_run_until(&s.loop, no_faults_left, &s));
                fake_cluster_put(s.api, "leases", LEASE_OF_A); /* The holder renews the Lease. */
                fake_run_for(&s.loop, 7000);
                ck_assert(!s.b_leads);
        }
        ck_assert(fake_run_until(&s.loop, b_leads, &s));
        ck_assert_str_eq(elector_status_text(s.b), "leader");
        fixture_fini(&s);
}

/* The Lease is denied for longer than a lease duration, as by a newly started API server. The current leader
 * has set the Lease marker in the annotation. */
TEST(long_denial_causes_no_second_leader, .rows = ARRAY_LEN(denied_methods))
{
        struct fixture s;

        fixture_init(&s);
        fake_cluster_put(s.api, "leases", LEASE_OF_A);
        fake_cluster_put(s.api, "configurationstates",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"controller\","
                "\"annotations\":{\"" LEADER_LOCK_ANNOTATION "\":\"" LEADER_LOCK_LEASE_MARKER "\"}}}");
        s.fault = 403;
        s.fault_method = denied_methods[_i];
        s.fault_resource = "leases";
        s.faults_left = 1000;
        s.b = start_elector(&s, "pod-b", on_b);
        fake_run_for(&s.loop, _i == 0 ? 25000 : 35000);
        ck_assert(!s.b_leads);
        fake_cluster_put(s.api, "leases", LEASE_OF_A); /* The holder renews the Lease. */
        s.faults_left = 0;
        fake_run_for(&s.loop, 10000);
        ck_assert(!s.b_leads);
        ck_assert_str_eq(elector_status_text(s.b), "standby, the leader is pod-a");
        fixture_fini(&s);
}

static bool a_stopped_leading(void *ctx)
{
        return !((struct fixture *)ctx)->a_leads;
}

static bool b_is_denied(void *ctx)
{
        return strstr(elector_status_text(((struct fixture *)ctx)->b), "rejects the Lease") != nullptr;
}

static const int denial_statuses[] = { 401, 403 };

TEST(denied_leader_is_not_shown_as_standby, .rows = ARRAY_LEN(denial_statuses))
{
        struct fixture s;

        fixture_init(&s);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        s.fault = denial_statuses[_i];
        s.faults_left = 1000;
        ck_assert(fake_run_until(&s.loop, a_stopped_leading, &s));
        fake_run_for(&s.loop, 1500);
        ck_assert_msg(strncmp(elector_status_text(s.a), "the API server rejects the Lease", 32) == 0, "%s",
                elector_status_text(s.a));
        s.fault_method = "PUT"; /* Reads work again, and the Lease shows this process's own identity. */
        fake_run_for(&s.loop, 1500);
        ck_assert_msg(strncmp(elector_status_text(s.a), "standby", 7) != 0, "%s", elector_status_text(s.a));
        s.faults_left = 0;
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_str_eq(elector_status_text(s.a), "leader");
        fixture_fini(&s);
}

TEST(denied_standby_logs_once, .rows = ARRAY_LEN(denial_statuses))
{
        FILE *log = tmpfile();
        char line[4096];
        unsigned n = 0;
        struct fixture s;

        fixture_init(&s);
        ck_assert_ptr_nonnull(log);
        fake_cluster_put(s.api, "leases", LEASE_OF_A);
        s.b = start_elector(&s, "pod-b", on_b);
        ck_assert(fake_run_until(&s.loop, b_is_standby, &s));
        ck_assert_int_eq(log_set_level("warn"), 0);
        log_set_fd(fileno(log));
        s.fault = denial_statuses[_i];
        s.faults_left = 1000;
        ck_assert(fake_run_until(&s.loop, b_is_denied, &s));
        fake_run_for(&s.loop, 30000);
        ck_assert(b_is_denied(&s));
        log_set_fd(STDOUT_FILENO);
        rewind(log);
        while (fgets(line, sizeof(line), log))
                n += strstr(line, "cannot read or update the leader-election Lease") != nullptr;
        (void)fclose(log);
        ck_assert_uint_eq(n, 1);
        s.faults_left = 0;
        ck_assert(fake_run_until(&s.loop, b_leads, &s));
        fixture_fini(&s);
}

static const struct {
        const char *method;
        int fault;
        bool is_standby, points_to_webhooks;
} lease_faults[] = {
        { "PUT", FAKE_CLUSTER_DELAY_REQUEST, false, true },
        { nullptr, FAKE_CLUSTER_DELAY_REQUEST, false, false }, /* Reads time out too. */
        /* A read times out after one that has succeeded. */
        { nullptr, FAKE_CLUSTER_DELAY_REQUEST, true, false },
        { "PUT", 500, false, false },
};

TEST(warning_points_to_webhooks_if_only_writes_time_out, .rows = ARRAY_LEN(lease_faults))
{
        FILE *log = tmpfile();
        struct fixture s;

        fixture_init(&s);
        if (lease_faults[_i].is_standby)
                fake_cluster_put(s.api, "leases", LEASE_OF_A);
        s.b = start_elector(&s, "pod-b", on_b);
        ck_assert(fake_run_until(&s.loop, lease_faults[_i].is_standby ? b_is_standby : b_leads, &s));
        fake_run_for(&s.loop, 500);
        ck_assert_int_eq(log_set_level("warn"), 0);
        log_set_fd(fileno(log));
        s.fault = lease_faults[_i].fault;
        s.fault_method = lease_faults[_i].method;
        s.faults_left = 1000;
        fake_run_for(&s.loop, 40000);
        log_set_fd(STDOUT_FILENO);
        ck_assert(!s.b_leads);
        ck_assert_uint_eq(
                unit_count_log_lines(log, "check the admission webhooks, and whether etcd's disk is slow"),
                lease_faults[_i].points_to_webhooks);
        ck_assert_uint_eq(unit_count_log_lines(log, "cannot read or update the leader-election Lease"), 1);
        (void)fclose(log);
        fixture_fini(&s);
}

static bool has_failed_three_times(void *ctx)
{
        const struct fixture *s = ctx;

        return s->faults_left <= 997;
}

TEST(no_leader_while_server_fails, .rows = 2)
{
        struct fixture s;

        fixture_init(&s);
        s.fault = _i == 0 ? 503 : FAKE_CLUSTER_RESET;
        s.faults_left = 1000;
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, has_failed_three_times, &s));
        ck_assert(!s.a_leads && !elector_is_healthy(s.a));
        s.faults_left = 0;
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert(elector_is_healthy(s.a));
        fixture_fini(&s);
}

static const unsigned slow_ms[] = { 3500, 4400, 5000 }; /* Delay of each write. */

static void on_slow(uv_timer_t *t)
{
        fake_cluster_release(((struct fixture *)t->data)->api);
}

static int slow_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *s = ctx;

        if (strcmp(q->method, "GET") == 0)
                return FAKE_CLUSTER_NONE;
        uv_timer_start(&s->slow, on_slow, s->slow_ms, 0);
        return FAKE_CLUSTER_DELAY_REQUEST;
}

TEST(leadership_is_stable_on_slow_server, .rows = ARRAY_LEN(slow_ms))
{
        struct fixture s;

        fixture_init(&s);
        s.slow_ms = slow_ms[_i];
        s.slow.data = &s;
        ck_assert_int_eq(uv_timer_init(&s.loop, &s.slow), 0);
        fake_cluster_set_fault(s.api, slow_fault, &s);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        fake_run_for(&s.loop, 300000);
        ck_assert_uint_eq(s.changes, 1);
        uv_close((uv_handle_t *)&s.slow, nullptr);
        fixture_fini(&s);
}

TEST(a_deleted_lease_is_noticed)
{
        struct fixture s;

        fixture_init(&s);
        s.a = start_elector(&s, "pod-a", on_a);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        fake_cluster_delete(s.api, "leases", "lb", LEADER_LOCK_LEASE_NAME);
        while (s.a_leads)
                (void)uv_run(&s.loop, UV_RUN_ONCE);
        ck_assert(fake_run_until(&s.loop, a_leads, &s));
        ck_assert_uint_eq(s.changes, 3);
        fixture_fini(&s);
}

TEST(leader_closes_at_every_step, .rows = 4)
{
        static const int faults[] = { FAKE_CLUSTER_NONE, FAKE_CLUSTER_DELAY_RESPONSE,
                FAKE_CLUSTER_LOSE_RESPONSE, 403 };

        for (int steps = 0; steps < 25; steps++) {
                struct fixture s;

                fixture_init(&s);
                s.fault = faults[_i];
                s.faults_left = steps % 3;
                s.a = start_elector(&s, "pod-a", on_a);
                for (int i = 0; i < steps; i++)
                        (void)uv_run(&s.loop, UV_RUN_NOWAIT);
                if (steps % 2)
                        elector_release(s.a, on_released, &s);
                if (steps % 5 == 0)
                        (void)uv_run(&s.loop, UV_RUN_NOWAIT);
                fixture_fini(&s);
        }
}

/* ---- memberlist Secret ---- */

static bool secret_done(void *ctx)
{
        return memberlist_secret_exists(((struct fixture *)ctx)->secret);
}

static void make_secret(struct fixture *s, const char *deployment)
{
        const struct memberlist_secret_conf conf = {
                .kube = s->k, .ns = "lb", .name = "memberlist", .deployment = deployment
        };

        s->secret = memberlist_secret_new(&conf);
        s->n_open++;
}

static const char *owner_uid(const cJSON *o)
{
        const cJSON *owners = json_at(o, "metadata.ownerReferences");

        return json_str_at(cJSON_GetArrayItem(owners, 0), "uid", "");
}

static const struct {
        const char *name;
        const char *deployment;
        int fault, n_faults;
        const char *method, *resource;
        const char *owner;
} secret_cases[] = {
        { "owned", "controller", 0, 0, nullptr, nullptr, "dep-uid" },
        { "no deployment named", "", 0, 0, nullptr, nullptr, "" },
        { "deployment unknown", "other", 0, 0, nullptr, nullptr, "" },
        { "deployment not to be read", "controller", 403, 1000, "GET", "deployments", "" },
        { "deployment refused for a moment", "controller", 403, 4, "GET", "deployments", "dep-uid" },
        { "a bad start", "controller", 503, 2, nullptr, nullptr, "dep-uid" },
        { "cut while creating", "controller", FAKE_CLUSTER_RESET, 1, "POST", "secrets", "dep-uid" },
        { "made, but the answer was lost", "controller", FAKE_CLUSTER_LOSE_RESPONSE, 1, "POST", "secrets",
                "dep-uid" },
};

TEST(creates_secret, .rows = ARRAY_LEN(secret_cases))
{
        struct fixture s;
        const cJSON *o;
        const char *value;

        fixture_init(&s);
        fake_cluster_put(s.api, "deployments",
                "{\"metadata\":{\"name\":\"controller\",\"namespace\":\"lb\",\"uid\":\"dep-uid\"}}");
        s.fault = secret_cases[_i].fault;
        s.faults_left = secret_cases[_i].n_faults;
        s.fault_method = secret_cases[_i].method;
        s.fault_resource = secret_cases[_i].resource;
        make_secret(&s, secret_cases[_i].deployment);
        if (s.faults_left == 1000)
                fake_run_for(&s.loop, 30000);
        ck_assert_msg(fake_run_until(&s.loop, secret_done, &s), "%s", secret_cases[_i].name);
        o = fake_cluster_get(s.api, "secrets", "lb", "memberlist");
        ck_assert_ptr_nonnull(o);
        ck_assert_str_eq(owner_uid(o), secret_cases[_i].owner);
        value = json_str_at(o, "data.secretkey", "");
        ck_assert_uint_eq(strlen(value), 32); /* The base64 encoding of 22 characters. */
        ck_assert_str_eq(value + 30, "==");
        ck_assert_uint_eq(fake_cluster_count(s.api, "secrets"), 1);
        fixture_fini(&s);
}

TEST(keeps_existing_secret)
{
        struct fixture s;

        fixture_init(&s);
        fake_cluster_put(s.api, "secrets",
                "{\"metadata\":{\"name\":\"memberlist\",\"namespace\":\"lb\"},\"data\":{\"secretkey\":\"b2xk\"}}");
        make_secret(&s, "controller");
        ck_assert(fake_run_until(&s.loop, secret_done, &s));
        ck_assert_str_eq(
                json_str_at(fake_cluster_get(s.api, "secrets", "lb", "memberlist"), "data.secretkey", ""),
                "b2xk");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "POST", nullptr), 0);
        fixture_fini(&s);
}

TEST(secrets_differ)
{
        char first[64] = "";

        for (int i = 0; i < 2; i++) {
                struct fixture s;
                const char *value;

                fixture_init(&s);
                make_secret(&s, "");
                ck_assert(fake_run_until(&s.loop, secret_done, &s));
                value = json_str_at(
                        fake_cluster_get(s.api, "secrets", "lb", "memberlist"), "data.secretkey", "");
                ck_assert_str_ne(value, first);
                (void)snprintf(first, sizeof(first), "%s", value);
                fixture_fini(&s);
        }
}

TEST(secret_closes_at_every_step)
{
        for (int steps = 0; steps < 25; steps++) {
                struct fixture s;

                fixture_init(&s);
                s.fault = FAKE_CLUSTER_DELAY_RESPONSE;
                s.faults_left = steps % 4 == 3 ? 1 : 0;
                make_secret(&s, "controller");
                for (int i = 0; i < steps; i++)
                        (void)uv_run(&s.loop, UV_RUN_NOWAIT);
                fixture_fini(&s);
        }
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
