/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, when a Service is planned, when its status is written, and which
 * events are recorded. */
#include "controller/service/reconciler.h"

#include <stdio.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/runtime/log.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

#define FOR_TEAM_Y \
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{\"addresses\":[\"10.0.5.0/32\"]," \
        "\"serviceAllocation\":{\"namespaceSelectors\":[{\"matchLabels\":{\"team\":\"y\"}}]}}}"

/* Services and namespaces have separate watches, so objects that are created together can arrive in any
 * order. In the last case, the namespace never arrives. */
TEST(service_waits_for_its_namespace, .rows = 3)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        fake_cluster_delete(s.api, "namespaces", "", "d");
        fake_cluster_put(s.api, "ipaddresspools", FOR_TEAM_Y);
        controller_fixture_put_pool(&s, "q", "10.0.6.0/32");
        if (_i == 0)
                controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        if (_i > 0)
                controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 500);
        ck_assert_str_eq(service_ip(&s, "s0"), "");
        if (_i < 2)
                fake_cluster_put(
                        s.api, "namespaces", "{\"metadata\":{\"name\":\"d\",\"labels\":{\"team\":\"y\"}}}");
        fake_run_for(&s.loop, _i < 2 ? 200 : 5000);
        ck_assert_str_eq(service_ip(&s, "s0"), _i < 2 ? "10.0.5.0" : "10.0.6.0");
        controller_fixture_fini(&s);
}

TEST(ip_stays_until_the_selectors_match_another_namespace)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        fake_cluster_put(s.api, "ipaddresspools", FOR_TEAM_Y);
        controller_fixture_put_service(
                &s, "s0", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.5.0\"}]}}");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.5.0");
        fake_cluster_put(s.api, "namespaces", "{\"metadata\":{\"name\":\"e\",\"labels\":{\"team\":\"y\"}}}");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "");
        controller_fixture_fini(&s);
}

/* The write of an address is rejected. The Service is then deleted, or changed to another type. */
TEST(no_event_for_unwritten_address, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = 422;
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "services";
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_int_eq(s.faults_left, 0);
        if (_i == 0)
                fake_cluster_delete(s.api, "services", "d", "s0");
        else
                controller_fixture_put_service(&s, "s0", "ClusterIP", "{}");
        fake_run_for(&s.loop, 3000);
        ck_assert_uint_eq(fake_cluster_count(s.api, "events"), 0);
        controller_fixture_fini(&s);
}

struct rejection_case {
        int fault;
        const char *message;
};

static const struct rejection_case rejection_cases[] = {
        { FAKE_CLUSTER_POLICY_403, "ValidatingAdmissionPolicy 'p'" }, { 403, "cannot" }
};

static void count_rejection_events(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(resource, "events") == 0 &&
                strcmp(json_str_at(object, "reason", ""), "StatusRefused") == 0 &&
                strcmp(json_str_at(object, "involvedObject.name", ""), "s0") == 0 &&
                strstr(json_str_at(object, "message", ""), s->want_name))
                s->reverts++;
}

/* A temporary rejection causes no event. A persistent rejection causes one event per hour, which is how long
 * the API server keeps events. */
TEST(persistent_rejection_records_event, .rows = ARRAY_LEN(rejection_cases))
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = rejection_cases[_i].fault;
        s.want_name = rejection_cases[_i].message;
        s.faults_left = 100000;
        s.contains = "/services/s0/status";
        fake_cluster_set_mutator(s.api, count_rejection_events, &s);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 25000);
        ck_assert_uint_eq(s.reverts, 0);
        fake_run_for(&s.loop, 50 * 60000);
        ck_assert_uint_eq(s.reverts, 1);
        fake_run_for(&s.loop, 20 * 60000);
        ck_assert_uint_eq(s.reverts, 2);
        s.faults_left = 0;
        fake_run_for(&s.loop, 400000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.0");
        ck_assert_uint_eq(s.reverts, 2);
        controller_fixture_fini(&s);
}

struct failing_writes {
        struct controller_fixture s;
        FILE *log;
};

/* Starts a controller whose next @n writes of the Service s0 get @fault. s.reverts counts the events that quote @message. */
static void failing_writes_init(struct failing_writes *f, int fault, int n, const char *message)
{
        controller_fixture_init_with_pool(&f->s, "10.0.0.0/24");
        controller_fixture_put_service(&f->s, "s0", "LoadBalancer", "{}");
        f->s.fault = fault;
        f->s.faults_left = n;
        f->s.want_name = message;
        f->s.contains = "/services/s0/status";
        fake_cluster_set_mutator(f->s.api, count_rejection_events, &f->s);
        f->log = tmpfile();
        ck_assert_int_eq(log_set_level("warn"), 0);
        log_set_fd(fileno(f->log));
        controller_fixture_start(&f->s);
}

static void expect_failure_reports(struct failing_writes *f, unsigned n)
{
        ck_assert_uint_eq(f->s.reverts, n);
        ck_assert_uint_eq(unit_count_log_lines(f->log, "keeps failing"), n);
}

static void failing_writes_fini(struct failing_writes *f)
{
        controller_fixture_fini(&f->s);
        log_set_fd(2);
        ck_assert_int_eq(fclose(f->log), 0);
}

/* The API server answers 500 if an admission webhook refuses connections, and too late if it drops them. */
static const struct rejection_case failure_cases[] = { { 500, "made-up 500" },
        { FAKE_CLUSTER_DELAY_REQUEST, "timed out" } };

TEST(persistent_failure_is_reported_and_retried, .rows = ARRAY_LEN(failure_cases))
{
        struct failing_writes f;

        failing_writes_init(&f, failure_cases[_i].fault, 100000, failure_cases[_i].message);
        fake_run_for(&f.s.loop, 9000);
        expect_failure_reports(&f, 0);
        fake_run_for(&f.s.loop, 26000);
        expect_failure_reports(&f, 1);
        ck_assert_uint_eq(unit_count_log_lines(f.log, failure_cases[_i].message), 1);
        f.s.faults_left = 0;
        fake_run_for(&f.s.loop, 65000);
        ck_assert_str_eq(service_ip(&f.s, "s0"), "10.0.0.0");
        expect_failure_reports(&f, 1);
        failing_writes_fini(&f);
}

/* Each edit replaces the write with a new one. */
TEST(failure_is_reported_for_a_service_that_keeps_changing)
{
        struct failing_writes f;

        failing_writes_init(&f, 500, 100000, "made-up 500");
        for (int i = 0; i < 10; i++) {
                fake_run_for(&f.s.loop, 2000);
                controller_fixture_put_service(&f.s, "s0", "LoadBalancer", "{}");
        }
        expect_failure_reports(&f, 1);
        failing_writes_fini(&f);
}

static const int outage_faults[] = { FAKE_CLUSTER_RESET, 503, 429 };

/* The API server answers 500 while it stops and while it starts, and is unavailable in between. */
TEST(api_server_restart_is_not_reported, .rows = ARRAY_LEN(outage_faults))
{
        struct failing_writes f;

        failing_writes_init(&f, 500, 100000, "");
        fake_run_for(&f.s.loop, 3000);
        f.s.fault = outage_faults[_i];
        fake_run_for(&f.s.loop, 20000);
        f.s.fault = 500;
        f.s.faults_left = 1;
        fake_run_for(&f.s.loop, 40000);
        ck_assert_str_eq(service_ip(&f.s, "s0"), "10.0.0.0");
        expect_failure_reports(&f, 0);
        failing_writes_fini(&f);
}

TEST(success_ends_a_series_of_failures)
{
        struct failing_writes f;

        failing_writes_init(&f, 500, 3, "");
        fake_run_for(&f.s.loop, 20000);
        ck_assert_str_eq(service_ip(&f.s, "s0"), "10.0.0.0");
        f.s.faults_left = 3;
        controller_fixture_put_service(&f.s, "s0", "LoadBalancer", "{}");
        fake_run_for(&f.s.loop, 20000);
        ck_assert_int_eq(f.s.faults_left, 0);
        expect_failure_reports(&f, 0);
        failing_writes_fini(&f);
}

static int delete_and_fail(void *ctx, const struct fake_cluster_request *q)
{
        struct failing_writes *f = ctx;

        if (strcmp(q->sub, "status") != 0 || strcmp(q->name, "s0") != 0)
                return FAKE_CLUSTER_NONE;
        if (++f->s.want == 3)
                fake_cluster_delete(f->s.api, "services", "d", "s0");
        return f->s.want <= 3 ? FAKE_CLUSTER_DELAY_REQUEST : FAKE_CLUSTER_NONE;
}

/* The Service is deleted during the request whose timeout would be reported. */
TEST(failure_of_a_deleted_service_is_not_reported)
{
        struct failing_writes f;

        failing_writes_init(&f, 0, 0, "");
        fake_cluster_set_fault(f.s.api, delete_and_fail, &f);
        fake_run_for(&f.s.loop, 35000);
        ck_assert_uint_ge(f.s.want, 3);
        expect_failure_reports(&f, 0);
        failing_writes_fini(&f);
}

/* Deletes the Service just before the controller's write, and delays the response to that write. */
static int delete_before_write(void *ctx, const struct fake_cluster_request *q)
{
        struct controller_fixture *s = ctx;

        if (strcmp(q->method, "PATCH") != 0 || strcmp(q->resource, "services") != 0 || s->faults_left == 0)
                return FAKE_CLUSTER_NONE;
        s->faults_left--;
        fake_cluster_delete(s->api, "services", "d", "s0");
        return FAKE_CLUSTER_DELAY_RESPONSE;
}

TEST(service_recreated_during_write_gets_ip_immediately)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.faults_left = 1;
        fake_cluster_set_fault(s.api, delete_before_write, &s);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 500);
        ck_assert_int_eq(s.faults_left, 0);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 500);
        fake_cluster_release(s.api);
        fake_run_for(&s.loop, 500);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.0");
        controller_fixture_fini(&s);
}

/* Simulates a client that clears the status after every write. */
static void wipe(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(resource, "services") != 0)
                return;
        cJSON_DeleteItemFromObject(cJSON_GetObjectItem(object, "status"), "loadBalancer");
        cJSON_AddItemToObject(
                cJSON_GetObjectItem(object, "status"), "others", cJSON_CreateNumber(++s->reverts));
}

TEST(write_conflict_does_not_delay_user_edit)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(s.api, wipe, &s);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 80000);
        fake_cluster_set_mutator(s.api, nullptr, nullptr);
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), ""); /* The next write is at least half a minute away. */
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"s0\",\"namespace\":\"d\",\"annotations\":{\"metallb.io/loadBalancerIPs\":"
                "\"10.0.0.9\"}},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.1\"]},\"status\":{}}");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.9");
        controller_fixture_fini(&s);
}

/* Simulates ServiceLB of k3s, which writes the node's address after every write by the controller. */
static void write_node(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(resource, "services") == 0) {
                wipe(s, resource, object);
                cJSON_AddItemToObject(cJSON_GetObjectItem(object, "status"), "loadBalancer",
                        cJSON_Parse("{\"ingress\":[{\"ip\":\"10.0.0.1\"}]}"));
        } else if (strcmp(json_str_at(object, "reason", ""), "StatusConflict") == 0) {
                s->want +=
                        strstr(json_str_at(object, "message", ""),
                                "10.0.0.1 was written by another client, probably k3s ServiceLB") != nullptr;
        }
}

TEST(write_conflict_event_names_foreign_ip)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.8/29");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(s.api, write_node, &s);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 20000);
        ck_assert_uint_eq(s.want, 1);
        controller_fixture_fini(&s);
}

static const char *pool_of_s0(const struct controller_fixture *s)
{
        const cJSON *annotations =
                json_at(fake_cluster_get(s->api, "services", "d", "s0"), "metadata.annotations");

        return cJSON_GetStringValue(
                cJSON_GetObjectItemCaseSensitive(annotations, "metallb.io/ip-allocated-from-pool"));
}

TEST(repeated_pool_rename_is_not_a_conflict)
{
        CLEANUP(buf_fini) struct buf text = {};
        static const char *const names[] = { "p", "q" };
        struct controller_fixture s;

        controller_fixture_init(&s);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_put_pool(&s, "q", "10.0.0.8/32");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        for (int i = 0; i < 12; i++) {
                fake_cluster_delete(s.api, "ipaddresspools", "lb", names[(i + 1) % 2]);
                controller_fixture_put_pool(&s, names[i % 2], "10.0.0.8/32");
                fake_run_for(&s.loop, 1000);
                ck_assert_str_eq(pool_of_s0(&s), names[i % 2]);
        }
        metrics_print(s.m, &text);
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "\nmetallb_controller_writes_held_total 0\n"));
        controller_fixture_fini(&s);
}

static void assert_ip_unchanged(void *, const char *resource, cJSON *object)
{
        const cJSON *list = json_at(object, "status.loadBalancer.ingress");

        if (strcmp(resource, "services") == 0)
                ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(list, 0), "ip", ""), "10.0.0.8");
}

static const char *validity_of(const struct controller_fixture *s, const char *pool, const char *field)
{
        return condition_field(
                fake_cluster_get(s->api, "ipaddresspools", "lb", pool), "metallb.io/Valid", field);
}

/* Renames a pool as `helm upgrade` does: the new pool is created before the old one is deleted. */
TEST(pool_rename_by_create_then_delete_keeps_ip, .rows = 2)
{
        const char *old = _i == 0 ? "a" : "z";
        struct controller_fixture s;

        controller_fixture_init(&s);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_put_pool(&s, old, "10.0.0.8/31");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_cluster_set_mutator(s.api, assert_ip_unchanged, nullptr);
        controller_fixture_put_pool(&s, "new", "10.0.0.8/31");
        fake_run_for(&s.loop, 10000);
        controller_fixture_restart(&s);
        fake_run_for(&s.loop, 10000);
        ck_assert_str_eq(pool_of_s0(&s), old);
        ck_assert_str_eq(validity_of(&s, old, "status"), "True");
        ck_assert_str_eq(validity_of(&s, "new", "reason"), "Overlap");
        ck_assert_ptr_nonnull(strstr(validity_of(&s, "new", "message"), "of the older pool"));
        fake_cluster_delete(s.api, "ipaddresspools", "lb", old);
        fake_run_for(&s.loop, 10000);
        ck_assert_str_eq(pool_of_s0(&s), "new");
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.8");
        ck_assert_str_eq(validity_of(&s, "new", "status"), "True");
        controller_fixture_fini(&s);
}

static void put_one(struct controller_fixture *s, const char *name, const char *type,
        const char *requested_ip, const char *status_ip)
{
        char text[640];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\",\"annotations\":{\"metallb.io/loadBalancerIPs\":"
                "\"%s\"}},\"spec\":{\"type\":\"%s\",\"clusterIPs\":[\"10.96.0.1\"],\"ports\":[{\"port\":80}]},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}}}",
                name, requested_ip, type, status_ip);
        fake_cluster_put(s->api, "services", text);
}

/* s0 must give up its address, but all updates to its status are rejected, for example by an admission
 * policy. s1 waits for that address, either explicitly or as the only address of the pool. In the end the
 * updates succeed, or s0 is deleted (cases 2 and 3). */
TEST(ip_stuck_in_status_is_not_reused, .rows = 4)
{
        bool moves = _i % 2 == 0, is_deleted = _i > 1;
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, moves ? "10.0.0.10-10.0.0.11" : "10.0.0.10/32");
        put_one(&s, "s0", "LoadBalancer", "10.0.0.10", "10.0.0.10");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        put_one(&s, "s1", "LoadBalancer", moves ? "10.0.0.10" : "", "");
        controller_fixture_wait_idle(&s);
        s.fault = 422;
        s.faults_left = 1000;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s0/";
        put_one(&s, "s0", moves ? "LoadBalancer" : "ClusterIP", "10.0.0.11", "10.0.0.10");
        fake_run_for(&s.loop, 60000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        ck_assert_str_eq(service_ip(&s, "s1"), "");
        ck_assert_msg(strstr(controller_fixture_allocation_message(&s, "s1"),
                              "10.0.0.10 is still in the status of Service d/s0") != nullptr,
                "s1: %s", controller_fixture_allocation_message(&s, "s1"));
        s.faults_left = 0;
        if (is_deleted)
                fake_cluster_delete(s.api, "services", "d", "s0");
        fake_run_for(&s.loop, is_deleted ? 500 : 400000);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        if (!is_deleted)
                ck_assert_str_eq(service_ip(&s, "s0"), moves ? "10.0.0.11" : "");
        controller_fixture_fini(&s);
}

/* The Service is planned three times: the first write is rejected, the second succeeds, and the watch event
 * for it causes a third plan. */
TEST(exports_controller_runtime_metrics)
{
        static const char *const lines[] = {
                "controller_runtime_reconcile_total{controller=\"service\",result=\"error\"} 1\n",
                "controller_runtime_reconcile_total{controller=\"service\",result=\"success\"} 2\n",
                "controller_runtime_reconcile_errors_total{controller=\"service\"} 1\n",
                "controller_runtime_reconcile_time_seconds_count{controller=\"service\"} 2\n",
                "controller_runtime_active_workers{controller=\"service\"} 0\n",
                "workqueue_adds_total{controller=\"service\",name=\"service\"} 3\n",
                "workqueue_queue_duration_seconds_count{controller=\"service\",name=\"service\"} 3\n",
                "workqueue_retries_total{controller=\"service\",name=\"service\"} 1\n",
                "rest_client_requests_total{code=\"422\",host=\"127.0.0.1:",
        };
        CLEANUP(buf_fini) struct buf text = {};
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = 422;
        s.faults_left = 1;
        s.contains = "/s0/status";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1500);
        metrics_print(s.m, &text);
        for (size_t i = 0; i < ARRAY_LEN(lines); i++)
                ck_assert_msg(strstr(buf_str(&text), lines[i]) != nullptr, "%s", lines[i]);
        controller_fixture_fini(&s);
}

/* One Service gets the only IP, and the other stays pending. */
TEST(failed_allocation_counts_as_one_update_error)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/32");
        controller_fixture_put_services(&s, 2);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1500);
        metrics_print(s.m, &text);
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "\nmetallb_k8s_client_update_errors_total 1\n"));
        ck_assert_ptr_nonnull(strstr(buf_str(&text), "reconcile_errors_total{controller=\"service\"} 0\n"));
        controller_fixture_fini(&s);
}

static void undo_status_of_s0(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;
        const cJSON *old = fake_cluster_get(s->api, "services", "d", "s0");

        count_rejection_events(ctx, resource, object);
        if (strcmp(resource, "services") == 0 && strcmp(json_str_at(object, "metadata.name", ""), "s0") == 0)
                cJSON_ReplaceItemInObject(object, "status", cJSON_Duplicate(json_at(old, "status"), true));
}

/* Starts the manager with a pool of @range, and with 10.0.0.11 assigned to s0. */
static void start_with_assigned_s0(struct controller_fixture *s, const char *range)
{
        controller_fixture_init_with_pool(s, range);
        put_one(s, "s0", "LoadBalancer", "", "10.0.0.11");
        controller_fixture_start(s);
        fake_run_for(&s->loop, 1000);
}

/* The API server responds with 200 but stores nothing. */
TEST(write_undone_by_policy_releases_nothing)
{
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.10/31");
        s.want_name = "accepted but not stored";
        fake_cluster_set_mutator(s.api, undo_status_of_s0, &s);
        put_one(&s, "s0", "LoadBalancer", "10.0.0.10", "10.0.0.11");
        fake_run_for(&s.loop, 1000);
        put_one(&s, "s1", "LoadBalancer", "10.0.0.11", "");
        fake_run_for(&s.loop, 90000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        ck_assert_str_eq(service_ip(&s, "s1"), "");
        ck_assert_uint_eq(s.reverts, 1);
        fake_cluster_set_mutator(s.api, nullptr, nullptr);
        fake_run_for(&s.loop, 400000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.11");
        controller_fixture_fini(&s);
}

/* The annotation with the new pool is stored, but the new address is not. */
TEST(partly_undone_write_releases_nothing)
{
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.11/32");
        controller_fixture_put_pool(&s, "q", "10.0.0.20/32");
        put_one(&s, "s1", "LoadBalancer", "10.0.0.11", "");
        fake_run_for(&s.loop, 1000);
        s.want_name = "";
        fake_cluster_set_mutator(s.api, undo_status_of_s0, &s);
        put_one(&s, "s0", "LoadBalancer", "10.0.0.20", "10.0.0.11");
        fake_run_for(&s.loop, 20000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        ck_assert_str_eq(service_ip(&s, "s1"), "");
        controller_fixture_fini(&s);
}

TEST(status_changed_twice_is_restored)
{
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.8/29");
        s.fault = 409;
        s.faults_left = 1;
        s.contains = "/s0/status";
        put_one(&s, "s0", "LoadBalancer", "", "");
        fake_run_for(&s.loop, 100);
        put_one(&s, "s0", "LoadBalancer", "", "10.0.0.13");
        fake_run_for(&s.loop, 5000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        controller_fixture_fini(&s);
}

/* After the controller's writes were rejected for a long time, another client corrects the status. */
TEST(backoff_resets_once_status_is_correct)
{
        CLEANUP(freep) char *correct = nullptr;
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.8/29");
        /* Wait until the condition reports that no node announces the address. */
        fake_run_for(&s.loop, 10000);
        correct = cJSON_PrintUnformatted(fake_cluster_get(s.api, "services", "d", "s0"));
        s.fault = 422;
        s.faults_left = 1000;
        s.contains = "/s0/status";
        put_one(&s, "s0", "LoadBalancer", "", "");
        fake_run_for(&s.loop, 60000);
        fake_cluster_put(s.api, "services", correct);
        fake_run_for(&s.loop, 2000);
        s.faults_left = 1;
        put_one(&s, "s0", "LoadBalancer", "", "");
        fake_run_for(&s.loop, 2000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        controller_fixture_fini(&s);
}

/* s0 has been written, but the watch has not delivered that write yet, and its pool stops allowing s0. */
TEST(unobserved_write_is_tracked_as_pending_release)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.5.0/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_cluster_put(s.api, "namespaces", "{\"metadata\":{\"name\":\"e\",\"labels\":{\"team\":\"y\"}}}");
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"s1\",\"namespace\":\"e\"},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.2\"]},\"status\":{}}");
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = 1;
        s.contains = "/s0/status";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 500);
        s.fault = 503;
        s.faults_left = 1000;
        s.contains = "/services?watch";
        fake_cluster_close_watches(s.api, false);
        fake_cluster_release(s.api);
        fake_run_for(&s.loop, 1000);
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "p");
        fake_cluster_put(s.api, "ipaddresspools", FOR_TEAM_Y);
        fake_run_for(&s.loop, 8000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.5.0");
        ck_assert_ptr_null(
                json_at(fake_cluster_get(s.api, "services", "e", "s1"), "status.loadBalancer.ingress"));
        s.faults_left = 0;
        fake_run_for(&s.loop, 10000);
        ck_assert_str_eq(service_ip(&s, "s0"), "");
        ck_assert_ptr_nonnull(
                json_at(fake_cluster_get(s.api, "services", "e", "s1"), "status.loadBalancer.ingress"));
        controller_fixture_fini(&s);
}

TEST(long_write_conflict_stays_at_max_backoff)
{
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.8/29");
        fake_cluster_set_mutator(s.api, wipe, &s);
        put_one(&s, "s0", "LoadBalancer", "", "");
        fake_run_for(&s.loop, 120000);
        s.reverts = 0;
        fake_run_for(&s.loop, 10 * 60000);
        ck_assert_msg(s.reverts >= 8 && s.reverts <= 13, "%u writes in ten minutes", s.reverts);
        controller_fixture_fini(&s);
}

static void count_matching_events(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        s->want +=
                strcmp(resource, "events") == 0 && strstr(json_str_at(object, "message", ""), s->want_name);
}

/* The pool is renamed so often that the writes are throttled. */
TEST(own_changes_record_no_conflict_event)
{
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.11/32");
        s.want_name = "keeps reverting";
        fake_cluster_set_mutator(s.api, count_matching_events, &s);
        for (int i = 0; i < 40; i++) {
                fake_cluster_delete(s.api, "ipaddresspools", "lb", i % 2 ? "q" : "p");
                controller_fixture_put_pool(&s, i % 2 ? "p" : "q", "10.0.0.11/32");
                fake_run_for(&s.loop, 500);
        }
        ck_assert_uint_eq(s.want, 0);
        controller_fixture_fini(&s);
}

/* Two clients keep changing the requested IP, and a third renames the pool in between. The cases differ in
 * which of the two changes exceeds the limit of writes. */
TEST(competing_requests_record_one_conflict_event, .rows = 2)
{
        const char *pool = "p", *ip = "10.0.0.11";
        struct controller_fixture s;

        start_with_assigned_s0(&s, "10.0.0.8/29");
        s.want_name = "keeps reverting";
        fake_cluster_set_mutator(s.api, count_matching_events, &s);
        for (int i = _i; i < 40; i++) {
                if (i % 2) {
                        const char *requested = strcmp(ip, "10.0.0.11") == 0 ? "10.0.0.12" : "10.0.0.11";

                        put_one(&s, "s0", "LoadBalancer", requested, ip);
                        ip = requested;
                } else {
                        fake_cluster_delete(s.api, "ipaddresspools", "lb", pool);
                        pool = strcmp(pool, "p") == 0 ? "q" : "p";
                        controller_fixture_put_pool(&s, pool, "10.0.0.8/29");
                }
                fake_run_for(&s.loop, 500);
        }
        ck_assert_uint_eq(s.want, 1);
        controller_fixture_fini(&s);
}

/* The pool is created while the controller is idle (case 0), or while it is removing its condition from the
 * Service (case 1). */
TEST(event_names_writer_of_foreign_ip, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"s0\",\"namespace\":\"d\",\"managedFields\":["
                "{\"manager\":\"helm\",\"fieldsV1\":{\"f:spec\":{}}},"
                "{\"manager\":\"cilium-lb-ipam\",\"fieldsV1\":{\"f:status\":{\"f:loadBalancer\":{\"f:ingress\":{}}}}},"
                "{\"manager\":\"controller\",\"fieldsV1\":{\"f:status\":{\"f:conditions\":{}}}}]},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.1\"]},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.0.2.1\"}]},"
                "\"conditions\":[{\"type\":\"metallb.io/IPAllocated\",\"status\":\"False\"}]}}");
        s.want_name = "192.0.2.1 was written by cilium-lb-ipam. ";
        fake_cluster_set_mutator(s.api, count_matching_events, &s);
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = _i;
        s.contains = "/s0/status";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 500);
        controller_fixture_put_pool(&s, "p", "10.0.0.10/32");
        fake_run_for(&s.loop, 500);
        fake_cluster_release(s.api);
        fake_run_for(&s.loop, 2000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        ck_assert_uint_eq(s.want, 1);
        controller_fixture_fini(&s);
}

/* Two Services request each other's addresses, but the status of s1 cannot be updated. s0 keeps its old
 * address in its status and gets an event. */
TEST(swap_waits_for_unwritable_member)
{
        struct controller_fixture s;
        size_t n_events;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.11");
        put_one(&s, "s0", "LoadBalancer", "10.0.0.10", "10.0.0.10");
        put_one(&s, "s1", "LoadBalancer", "10.0.0.11", "10.0.0.11");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        s.fault = 422;
        s.faults_left = 1000;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s1/";
        put_one(&s, "s0", "LoadBalancer", "10.0.0.11", "10.0.0.10");
        fake_run_for(&s.loop, 1000);
        n_events = fake_cluster_count(s.api, "events");
        put_one(&s, "s1", "LoadBalancer", "10.0.0.10", "10.0.0.11");
        fake_run_for(&s.loop, 300000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.11");
        /* One event for s0 and one for s1. */
        ck_assert_uint_eq(fake_cluster_count(s.api, "events"), n_events + 2);
        s.faults_left = 0;
        fake_run_for(&s.loop, 400000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        controller_fixture_fini(&s);
}

static bool ips_are_restored(void *ctx)
{
        struct controller_fixture *s = ctx;
        const char *here = service_ip(s, "s0"), *there = service_ip(s, "s1");

        ck_assert_msg(here[0] == '\0' || strcmp(here, there) != 0, "%s is in both statuses", here);
        return strcmp(here, "10.0.0.10") == 0 && strcmp(there, "10.0.0.11") == 0;
}

/* The first write fails with a conflict, so each Service waits for the other's status update. */
TEST(externally_swapped_statuses_are_restored)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.11");
        put_one(&s, "s0", "LoadBalancer", "", "10.0.0.10");
        put_one(&s, "s1", "LoadBalancer", "", "10.0.0.11");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert(ips_are_restored(&s));
        s.fault = 409;
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s0/";
        put_one(&s, "s0", "LoadBalancer", "", "10.0.0.11");
        put_one(&s, "s1", "LoadBalancer", "", "10.0.0.10");
        ck_assert(fake_run_until(&s.loop, ips_are_restored, &s));
        ck_assert_int_eq(s.faults_left, 0);
        controller_fixture_wait_idle(&s);
        ck_assert(ips_are_restored(&s));
        controller_fixture_fini(&s);
}

#define EXTERNAL(name, ip) \
        "{\"metadata\":{\"name\":\"" name \
        "\",\"namespace\":\"d\"},\"spec\":{\"type\":\"ClusterIP\",\"clusterIPs\":" \
        "[\"10.96.0.1\"],\"externalIPs\":[\"" ip "\"],\"ports\":[{\"port\":80}]}}"

/* e0 exists before the controller starts. e1 lists an address that s0 already has, and gets a warning
 * event. */
TEST(external_ip_is_not_allocated_to_others)
{
        struct controller_fixture s;
        size_t n_events;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.11");
        fake_cluster_put(s.api, "services", EXTERNAL("e0", "10.0.0.10"));
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        n_events = fake_cluster_count(s.api, "events");
        fake_cluster_put(s.api, "services", EXTERNAL("e1", "10.0.0.11"));
        fake_run_for(&s.loop, 1000);
        ck_assert_uint_eq(fake_cluster_count(s.api, "events"), n_events + 1);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s1"), "");
        fake_cluster_delete(s.api, "services", "d", "e0");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        controller_fixture_fini(&s);
}

TEST(recreated_pool_restores_previous_ip)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.11");
        put_one(&s, "s0", "LoadBalancer", "", "10.0.0.11");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "p");
        fake_run_for(&s.loop, 60000);
        ck_assert_str_eq(service_ip(&s, "s0"), "");
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        controller_fixture_put_pool(&s, "p", "10.0.0.10-10.0.0.11");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        controller_fixture_fini(&s);
}

#define POOL_WITH_AUTO_ASSIGN(generation, auto_assign) \
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"generation\":" generation \
        "},\"spec\":{\"addresses\":" \
        "[\"10.0.0.10/32\"],\"autoAssign\":" auto_assign "}}"

TEST(foreign_status_is_kept_until_a_pool_can_serve)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        fake_cluster_put(s.api, "ipaddresspools", POOL_WITH_AUTO_ASSIGN("1", "false"));
        controller_fixture_put_service(
                &s, "s0", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.0.2.1\"}]}}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 60000);
        ck_assert_str_eq(service_ip(&s, "s0"), "192.0.2.1");
        ck_assert_str_eq(controller_fixture_allocation_message(&s, "s0"), "");
        ck_assert_uint_eq(fake_cluster_count(s.api, "events"), 0);
        fake_cluster_put(s.api, "ipaddresspools", POOL_WITH_AUTO_ASSIGN("2", "true"));
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        ck_assert_uint_eq(fake_cluster_count(s.api, "events"), 2);
        controller_fixture_fini(&s);
}

TEST(pending_service_precedes_service_with_foreign_ip)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        controller_fixture_put_service(
                &s, "s0", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.0.2.1\"}]}}");
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "192.0.2.1");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        controller_fixture_fini(&s);
}

#define OF_ANOTHER_CLASS(ip) \
        "{\"metadata\":{\"name\":\"s0\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\"," \
        "\"loadBalancerClass\":\"example.com/other\",\"clusterIPs\":[\"10.96.0.1\"]}," \
        "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"" ip "\"}]}}}"

/* The Service of the other class exists before the controller starts. After a restart, too, its address is
 * reserved before the pending Service is planned. */
TEST(ip_of_other_class_is_not_allocated)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        fake_cluster_put(s.api, "services", OF_ANOTHER_CLASS("10.0.0.10"));
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        for (int i = 0; i < 2; i++) {
                fake_run_for(&s.loop, 60000);
                ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
                ck_assert_str_eq(service_ip(&s, "s1"), "");
                ck_assert_ptr_nonnull(strstr(controller_fixture_allocation_message(&s, "s1"),
                        "10.0.0.10 is still in the status of Service d/s0"));
                controller_fixture_restart(&s);
        }
        fake_run_for(&s.loop, 1000);
        fake_cluster_put(s.api, "services", OF_ANOTHER_CLASS("192.0.2.1"));
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
