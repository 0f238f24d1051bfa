/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the complete manager against a fake API server with injected failures: which writes happen, how
 * often, and which must never happen. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/runtime/log.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static unsigned n_assigned(const struct controller_fixture *s)
{
        unsigned n = 0;
        char name[32];

        for (int i = 0; i < 500; i++) {
                (void)snprintf(name, sizeof(name), "s%d", i);
                n += service_ip(s, name)[0] != '\0';
        }
        return n;
}

static bool are_assigned(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return fake_cluster_requests(s->api, nullptr, "services/status") + s->n_before >= s->want &&
                n_assigned(s) >= s->want;
}

static bool has_no_ip(void *ctx)
{
        return !controller_fixture_has_ip(ctx);
}

static void wait_for_assigned(struct controller_fixture *s, unsigned n)
{
        s->want = n;
        ck_assert_msg(fake_run_until(&s->loop, are_assigned, s), "%u of %u assigned", n_assigned(s), n);
}

static void assert_ips_unique(const struct controller_fixture *s)
{
        char ips[200][64], name[32];

        for (int i = 0; i < 200; i++) {
                (void)snprintf(name, sizeof(name), "s%d", i);
                (void)snprintf(ips[i], sizeof(ips[i]), "%s", service_ip(s, name));
                for (int j = 0; j < i && ips[i][0] != '\0'; j++)
                        ck_assert_msg(strcmp(ips[i], ips[j]) != 0, "%s twice", ips[i]);
        }
}

/* ---- normal operation ---- */

static void assert_metric(const struct controller_fixture *s, const char *line)
{
        CLEANUP(buf_fini) struct buf text = {};

        metrics_print(s->m, &text);
        ck_assert_msg(strstr(buf_str(&text), line) != nullptr, "no %s", line);
}

static void settle(struct controller_fixture *s)
{
        fake_run_for(&s->loop, 1500);
        controller_fixture_wait_idle(s);
}

TEST(gauge_shows_the_pool_that_a_service_waits_for)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.1.0.0/32");
        controller_fixture_put_pool(&s, "v6", "fd00::/64");
        controller_fixture_put_services(&s, 2);
        controller_fixture_start(&s);
        settle(&s);
        assert_metric(&s, "\nmetallb_allocator_services_waiting_bool{pool=\"p\"} 1\n");
        assert_metric(&s, "\nmetallb_allocator_services_waiting_bool{pool=\"v6\"} 0\n");
        controller_fixture_put_service(&s, "s1", "ClusterIP", "{}");
        settle(&s);
        assert_metric(&s, "\nmetallb_allocator_services_waiting_bool{pool=\"p\"} 0\n");
        controller_fixture_fini(&s);
}

TEST(invalid_pool_has_no_usable_addresses)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.1.0.0/28");
        controller_fixture_put_services(&s, 1);
        controller_fixture_start(&s);
        settle(&s);
        controller_fixture_put_pool(&s, "p", "10.1.0.15-10.1.0.0");
        settle(&s);
        assert_metric(&s, "\nmetallb_allocator_addresses_total{pool=\"p\"} 0\n");
        assert_metric(&s, "\nmetallb_allocator_ipv4_addresses_total{pool=\"p\"} 0\n");
        assert_metric(&s, "\nmetallb_allocator_addresses_in_use_total{pool=\"p\"} 1\n");
        controller_fixture_put_pool(&s, "p", "10.1.0.0/28");
        settle(&s);
        assert_metric(&s, "\nmetallb_allocator_addresses_total{pool=\"p\"} 16\n");
        controller_fixture_fini(&s);
}

TEST(gauge_shows_whether_speakers_are_enabled, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        s.speakers_disabled = _i == 0;
        controller_fixture_start(&s);
        settle(&s);
        assert_metric(&s,
                _i == 0 ? "\nmetallb_controller_speakers_enabled_bool 0\n"
                        : "\nmetallb_controller_speakers_enabled_bool 1\n");
        controller_fixture_fini(&s);
}

TEST(writes_each_service_once)
{
        struct controller_fixture s;
        unsigned pool_writes;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_services(&s, 200);
        controller_fixture_put_service(&s, "other", "ClusterIP", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 200);
        controller_fixture_wait_idle(&s);
        assert_ips_unique(&s);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), 200);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PUT", nullptr), 0);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.0");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.2"); /* 10.0.0.1 belongs to a node. */
        ck_assert_str_eq(condition_field(fake_cluster_get(s.api, "services", "d", "s0"),
                                 "metallb.io/IPAllocated", "status"),
                "True");
        fake_run_for(&s.loop, 1500);
        pool_writes = fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status");
        ck_assert_msg(pool_writes >= 1 && pool_writes < 10, "%u pool writes", pool_writes);
        ck_assert_int_eq(json_at(fake_cluster_get(s.api, "ipaddresspools", "lb", "p"), "status.assignedIPv4")
                                 ->valueint,
                200);
        ck_assert_int_eq(json_at(fake_cluster_get(s.api, "ipaddresspools", "lb", "p"), "status.availableIPv4")
                                 ->valueint,
                55);
        ck_assert_str_eq(condition_field(fake_cluster_get(s.api, "ipaddresspools", "lb", "p"),
                                 "metallb.io/Valid", "status"),
                "True");
        assert_metric(&s, "\nmetallb_allocator_services_allocated_total{pool=\"p\"} 200\n");
        assert_metric(&s, "\nmetallb_allocator_addresses_total{pool=\"p\"} 255\n");
        assert_metric(&s, "\nmetallb_allocator_ipv4_addresses_in_use_total{pool=\"p\"} 200\n");
        assert_metric(&s, "\nmetallb_allocator_addresses_withheld{pool=\"p\"} 1\n");
        assert_metric(&s, "\nmetallb_k8s_client_config_loaded_bool 1\n");
        assert_metric(&s, "\nmetallb_k8s_client_config_stale_bool 0\n");
        assert_metric(&s, "\nmetallb_controller_queue_depth 0\n");
        assert_metric(&s, "\nmetallb_controller_reconcile_seconds_count ");

        controller_fixture_restart(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 1500);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), 200);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status"), pool_writes);
        controller_fixture_fini(&s);
}

TEST(no_writes_before_caches_sync, .rows = 4)
{
        static const char *const resources[] = { "services", "ipaddresspools", "namespaces", "nodes" };
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = FAKE_CLUSTER_DELAY_RESPONSE;
        s.faults_left = 1;
        s.resource = resources[_i];
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 300);
        ck_assert(!controller_fixture_is_idle(&s));
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", nullptr), 0);
        fake_cluster_release(s.api);
        wait_for_assigned(&s, 1);
        controller_fixture_fini(&s);
}

TEST(claims_existing_ips_before_allocating)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.12");
        /* The oldest Service; it has no address yet. */
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_put_service(
                &s, "s1", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.10\"}]}}");
        controller_fixture_put_service(&s, "s2", "LoadBalancer", "{}");
        controller_fixture_put_service(
                &s, "s3", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.12\"}]}}");
        s.n_before = 2;
        controller_fixture_start(&s);
        wait_for_assigned(&s, 3);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.11");
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        ck_assert_str_eq(service_ip(&s, "s2"), "");
        ck_assert_str_eq(service_ip(&s, "s3"), "10.0.0.12");
        ck_assert_str_eq(condition_field(fake_cluster_get(s.api, "services", "d", "s2"),
                                 "metallb.io/IPAllocated", "status"),
                "False");
        /* A released address goes to the waiting Service. */
        fake_cluster_delete(s.api, "services", "d", "s1");
        s.want_name = "s2";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        ck_assert_str_eq(service_ip(&s, "s2"), "10.0.0.10");
        controller_fixture_fini(&s);
}

TEST(follows_type_and_pool_changes)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 1);
        controller_fixture_wait_idle(&s);
        controller_fixture_put_service(&s, "s0", "ClusterIP",
                "{\"conditions\":[{\"type\":\"metallb.io/IPAllocated\",\"status\":\"True\"}],\"loadBalancer\":{\"ingress\":"
                "[{\"ip\":\"10.0.0.10\"}]}}");
        s.want_name = "s0";
        ck_assert(fake_run_until(&s.loop, has_no_ip, &s));
        ck_assert_str_eq(condition_field(fake_cluster_get(s.api, "services", "d", "s0"),
                                 "metallb.io/IPAllocated", "status"),
                "");
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        s.want_name = "s1";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        fake_cluster_put(s.api, "ipaddresspools",
                "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"generation\":2},\"spec\":{\"addresses\":"
                "[\"10.0.9.0/30\"]}}");
        ck_assert(fake_run_until(&s.loop, controller_fixture_is_idle, &s));
        while (strcmp(service_ip(&s, "s1"), "10.0.9.0") != 0)
                (void)uv_run(&s.loop, UV_RUN_ONCE);
        controller_fixture_fini(&s);
}

static void put_requesting_ip(
        struct controller_fixture *s, const char *name, const char *requested_ip, const char *status_ip)
{
        char text[640];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\",\"annotations\":{\"metallb.io/loadBalancerIPs\":"
                "\"%s\",\"metallb.io/ip-allocated-from-pool\":\"p\"}},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIP\":"
                "\"10.96.0.1\",\"clusterIPs\":[\"10.96.0.1\"],\"ports\":[{\"port\":80,\"protocol\":\"TCP\"}]},\"status\":"
                "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}}}",
                name, requested_ip, status_ip);
        fake_cluster_put(s->api, "services", text);
}

static bool has_moved(void *ctx)
{
        struct controller_fixture *s = ctx;
        const char *here = service_ip(s, "s0"), *there = service_ip(s, "s1");

        ck_assert_msg(here[0] == '\0' || strcmp(here, there) != 0, "%s is in both statuses", here);
        return strcmp(here, "10.0.0.11") == 0 && strcmp(there, "10.0.0.10") == 0;
}

/* s0 moves to another address, and s1 requests the old one. s1 must not be written before s0, however long
 * that takes. */
TEST(released_ip_is_reused_only_after_status_update, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.11");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_put_service(&s, "s2", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 2);
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        controller_fixture_wait_idle(&s);
        fake_cluster_delete(s.api, "services", "d", "s2");
        s.want_name = "s1";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        fake_cluster_delete(s.api, "services", "d", "s1");
        controller_fixture_wait_idle(&s);
        s.fault = _i == 0 ? 500 : FAKE_CLUSTER_RESET;
        s.faults_left = 2;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s0/";
        put_requesting_ip(&s, "s0", "10.0.0.11", "10.0.0.10");
        put_requesting_ip(&s, "s1", "10.0.0.10", "");
        ck_assert(fake_run_until(&s.loop, has_moved, &s));
        ck_assert_int_eq(s.faults_left, 0);
        controller_fixture_fini(&s);
}

static void put_sharer(
        struct controller_fixture *s, const char *name, const char *key, int port, const char *status_ip)
{
        char text[640];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\",\"annotations\":{\"metallb.io/allow-shared-ip\":\"%s\"}},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIP\":\"10.96.0.1\",\"clusterIPs\":[\"10.96.0.1\"],\"ports\":"
                "[{\"port\":%d,\"protocol\":\"TCP\"}]},\"status\":{\"loadBalancer\":{\"ingress\":[%s]}}}",
                name, key, port, status_ip);
        fake_cluster_put(s->api, "services", text);
}

static bool has_joined(void *ctx)
{
        struct controller_fixture *s = ctx;
        const char *joined = service_ip(s, "s1");

        ck_assert_msg(joined[0] == '\0' || strcmp(service_ip(s, "s2"), joined) != 0, "%s is in both statuses",
                joined);
        return strcmp(joined, "10.0.0.10") == 0;
}

/* s2 shared the address of s0 until its sharing key was changed while no controller was running. s1, which is
 * older, has the key to share the address. */
TEST(ip_lost_before_startup_is_reused_only_after_status_update, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        put_sharer(&s, "s0", "one", 80, "{\"ip\":\"10.0.0.10\"}");
        put_sharer(&s, "s1", "one", 81, "");
        put_sharer(&s, "s2", "two", 81, "{\"ip\":\"10.0.0.10\"}");
        s.fault = _i == 0 ? 500 : FAKE_CLUSTER_RESET;
        s.faults_left = 2;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s2/";
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, has_joined, &s));
        ck_assert_int_eq(s.faults_left, 0);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        controller_fixture_fini(&s);
}

static bool all_faults_injected(void *ctx)
{
        return ((struct controller_fixture *)ctx)->faults_left == 0;
}

static bool allocation_failed(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return strcmp(condition_field(fake_cluster_get(s->api, "services", "d", s->want_name),
                              "metallb.io/IPAllocated", "status"),
                       "False") == 0;
}

TEST(service_with_write_in_flight_keeps_queue_position)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 1);
        s.fault = FAKE_CLUSTER_DELAY_RESPONSE;
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s1/";
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        ck_assert(fake_run_until(&s.loop, all_faults_injected, &s));
        s.want_name = "s2";
        controller_fixture_put_service(&s, "s2", "LoadBalancer", "{}");
        ck_assert(fake_run_until(&s.loop, allocation_failed, &s));
        fake_cluster_delete(s.api, "services", "d", "s0");
        fake_run_for(&s.loop, 300);
        fake_cluster_release(s.api);
        s.want_name = "s1";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        ck_assert_str_eq(service_ip(&s, "s2"), "");
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "s2"), "");
        controller_fixture_fini(&s);
}

#define Q_FOR_S1 \
        "{\"metadata\":{\"name\":\"q\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{\"addresses\":[\"10.0.0.10/32\"]," \
        "\"serviceAllocation\":{\"serviceSelectors\":[{\"matchLabels\":{\"who\":\"s1\"}}]}}}"
#define S1_WAITS \
        "{\"metadata\":{\"name\":\"s1\",\"namespace\":\"d\",\"labels\":{\"who\":\"s1\"}},\"spec\":{\"type\":" \
        "\"LoadBalancer\",\"clusterIP\":\"10.96.0.1\",\"clusterIPs\":[\"10.96.0.1\"],\"ports\":[{\"port\":80," \
        "\"protocol\":\"TCP\"}]},\"status\":{\"loadBalancer\":{}}}"

static bool ip_moved_to_s1(void *ctx)
{
        struct controller_fixture *s = ctx;
        const char *here = service_ip(s, "s0"), *there = service_ip(s, "s1");

        ck_assert_msg(here[0] == '\0' || strcmp(here, there) != 0, "%s is in both statuses", here);
        return here[0] == '\0' && strcmp(there, "10.0.0.10") == 0;
}

/* While the address is being written to the status of s0, its pool is deleted and recreated for s1 only. */
TEST(ip_lost_during_write_is_reused_only_after_status_update, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = _i == 0 ? FAKE_CLUSTER_DELAY_RESPONSE : FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s0/";
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, all_faults_injected, &s));
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "p");
        fake_cluster_put(s.api, "ipaddresspools", Q_FOR_S1);
        fake_cluster_put(s.api, "services", S1_WAITS);
        fake_run_for(&s.loop, 300);
        ck_assert_str_eq(service_ip(&s, "s1"), "");
        fake_cluster_release(s.api);
        ck_assert(fake_run_until(&s.loop, ip_moved_to_s1, &s));
        controller_fixture_fini(&s);
}

/* ---- changes that unblock a pending Service ---- */

#define NODE(ip) \
        "{\"metadata\":{\"name\":\"n1\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"" ip \
        "\"}]}}"
#define POOL(meta, spec) \
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"generation\":1" meta "},\"spec\":{" spec "}}"

static const struct {
        const char *name, *pool, *resource, *then;
} unblock_cases[] = {
        { "a node gives an address up",
                POOL(",\"annotations\":{\"metallb.io/reserved-addresses\":\"10.0.0.0\"}",
                        "\"addresses\":[\"10.0.0.0/31\"]"),
                "nodes", NODE("10.0.0.9") },
        { "it is not reserved any more",
                POOL(",\"annotations\":{\"metallb.io/reserved-addresses\":\"10.0.5.0\"}",
                        "\"addresses\":[\"10.0.5.0/32\"]"),
                "ipaddresspools", POOL("", "\"addresses\":[\"10.0.5.0/32\"]") },
        { "labels of its namespace",
                POOL("",
                        "\"addresses\":[\"10.0.5.0/32\"],\"serviceAllocation\":{\"namespaceSelectors\":[{\"matchLabels\":"
                        "{\"team\":\"y\"}}]}"),
                "namespaces", "{\"metadata\":{\"name\":\"d\",\"labels\":{\"team\":\"y\"}}}" },
};

TEST(config_change_unblocks_pending_service, .rows = ARRAY_LEN(unblock_cases))
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        fake_cluster_put(s.api, "ipaddresspools", unblock_cases[_i].pool);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "s0"), "");
        fake_cluster_put(s.api, unblock_cases[_i].resource, unblock_cases[_i].then);
        s.want_name = "s0";
        ck_assert_msg(fake_run_until(&s.loop, controller_fixture_has_ip, &s), "%s", unblock_cases[_i].name);
        controller_fixture_fini(&s);
}

TEST(released_ip_waits_for_reuse_delay)
{
        struct controller_fixture s;
        uint64_t freed_ms;

        controller_fixture_init(&s);
        s.reuse_delay_ms = 700;
        controller_fixture_put_pool(&s, "p", "10.0.5.0/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 1);
        controller_fixture_wait_idle(&s);
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        fake_cluster_delete(s.api, "services", "d", "s0");
        freed_ms = uv_now(&s.loop);
        s.want_name = "s1";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        ck_assert_uint_ge(uv_now(&s.loop) - freed_ms, 700);
        controller_fixture_fini(&s);
}

/* ---- API failures; those for Nodes are in check_manager_nodes.c ---- */

static const struct {
        const char *name;
        int fault, n;
        const char *method, *resource, *contains;
} api_failure_cases[] = {
        { "nothing", 0, 0, nullptr, nullptr, nullptr },
        { "first answers cut", FAKE_CLUSTER_RESET, 6, nullptr, nullptr, nullptr },
        { "writes cut", FAKE_CLUSTER_RESET, 4, "PATCH", "services", nullptr },
        { "answers to writes lost", FAKE_CLUSTER_LOSE_RESPONSE, 4, "PATCH", "services", nullptr },
        { "overloaded", 429, 3, "PATCH", nullptr, nullptr },
        { "unavailable", 503, 6, nullptr, nullptr, nullptr },
        { "internal errors", 500, 20, "PATCH", "services", nullptr },
        { "made-up conflicts", 409, 4, "PATCH", "services", nullptr },
        { "may not patch", 403, 10000, "PATCH", nullptr, nullptr },
        { "may not watch nodes", 403, 10000, "GET", "nodes", "watch=" },
        { "watches fail", 500, 6, "GET", nullptr, "watch=" },
        { "history is gone", 410, 6, "GET", nullptr, "watch=" },
        { "lists fail", 503, 3, "GET", "services", nullptr },
};

static bool do_pools_count_40(void *ctx)
{
        const struct controller_fixture *s = ctx;
        int n = 0;

        for (int i = 0; i < 2; i++) {
                const cJSON *v = json_at(fake_cluster_get(s->api, "ipaddresspools", "lb", i ? "q" : "p"),
                        "status.assignedIPv4");

                n += v ? v->valueint : 0;
        }
        return n == 40;
}

TEST(converges_despite_api_failures, .rows = ARRAY_LEN(api_failure_cases))
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init_with_pool(&s, "10.0.0.0/25");
        controller_fixture_put_pool(&s, "q", "10.0.1.0/25");
        controller_fixture_put_services(&s, 40);
        s.fault = api_failure_cases[_i].fault;
        s.faults_left = api_failure_cases[_i].n;
        s.method = api_failure_cases[_i].method;
        s.resource = api_failure_cases[_i].resource;
        s.contains = api_failure_cases[_i].contains;
        controller_fixture_start(&s);
        wait_for_assigned(&s, 40);
        controller_fixture_wait_idle(&s);
        assert_ips_unique(&s);
        /* Once everything is up to date, there must be no further writes. */
        ck_assert(fake_run_until(&s.loop, do_pools_count_40, &s));
        fake_run_for(&s.loop, 1300);
        writes =
                fake_cluster_requests(s.api, "PATCH", nullptr) + fake_cluster_requests(s.api, "PUT", nullptr);
        fake_run_for(&s.loop, 200);
        ck_assert_uint_eq(
                fake_cluster_requests(s.api, "PATCH", nullptr) + fake_cluster_requests(s.api, "PUT", nullptr),
                writes);
        controller_fixture_fini(&s);
}

TEST(converges_despite_interrupted_watches)
{
        struct controller_fixture s;
        char name[32];

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        for (int i = 0; i < 60; i++) {
                (void)snprintf(name, sizeof(name), "s%d", i);
                controller_fixture_put_service(&s, name, "LoadBalancer", "{}");
                if (i % 10 == 9)
                        fake_cluster_close_watches(s.api, i % 20 == 19);
                fake_run_for(&s.loop, 5);
        }
        wait_for_assigned(&s, 60);
        controller_fixture_wait_idle(&s);
        assert_ips_unique(&s);
        ck_assert_uint_le(fake_cluster_requests(s.api, "PATCH", "services/status"), 120);
        controller_fixture_fini(&s);
}

/* Simulates a client that clears the status after every write. */
static void wipe(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(resource, "services") != 0)
                return;
        s->reverts++;
        cJSON_DeleteItemFromObject(cJSON_GetObjectItem(object, "status"), "loadBalancer");
        cJSON_DeleteItemFromObject(cJSON_GetObjectItem(object, "metadata"), "labels");
        cJSON_AddItemToObject(
                cJSON_GetObjectItem(object, "metadata"), "generation", cJSON_CreateNumber(s->reverts));
}

static bool was_reverted_often(void *ctx)
{
        return ((struct controller_fixture *)ctx)->reverts >= 4;
}

TEST(backs_off_when_status_is_reverted)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(s.api, wipe, &s);
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, was_reverted_often, &s));
        fake_run_for(&s.loop, 2500);
        ck_assert_msg(s.reverts <= 6, "%u writes", s.reverts);
        ck_assert_uint_ge(fake_cluster_count(s.api, "events"), 1);
        fake_cluster_set_mutator(s.api, nullptr, nullptr); /* The other client stops. */
        s.want_name = "s0";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        controller_fixture_fini(&s);
}

static bool has_two_events(void *ctx)
{
        return fake_cluster_count(((struct controller_fixture *)ctx)->api, "events") == 2;
}

/* The write that replaces the address hits a conflict. The event about the disallowed old address must still
 * be recorded. */
TEST(clear_assignment_event_survives_conflict)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(
                &s, "s0", "LoadBalancer", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.0.2.1\"}]}}");
        s.fault = 409;
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "services";
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert(fake_run_until(&s.loop, has_two_events, &s));
        ck_assert_int_eq(s.faults_left, 0);
        controller_fixture_fini(&s);
}

/* Simulates a client that updates the Service just before each of the controller's writes. */
static int write_concurrently(void *ctx, const struct fake_cluster_request *q)
{
        struct controller_fixture *s = ctx;
        char text[64];

        if (strcmp(q->method, "PATCH") != 0 || strcmp(q->resource, "services") != 0 || s->faults_left == 0)
                return FAKE_CLUSTER_NONE;
        s->faults_left--;
        (void)snprintf(text, sizeof(text), "{\"n\":%d}", s->faults_left);
        controller_fixture_put_service(s, "s0", "LoadBalancer", text);
        return FAKE_CLUSTER_NONE;
}

TEST(conflicts_back_off_then_succeed)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.faults_left = 5;
        fake_cluster_set_fault(s.api, write_concurrently, &s);
        controller_fixture_start(&s);
        s.want_name = "s0";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        controller_fixture_wait_idle(&s);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), 6);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.0");
        controller_fixture_fini(&s);
}

/* ---- pools ---- */

static bool pool_is_reported_invalid(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return strcmp(condition_field(fake_cluster_get(s->api, "ipaddresspools", "lb", "bad"),
                              "metallb.io/Valid", "status"),
                       "False") == 0;
}

static struct series *gauge(const struct controller_fixture *s, const char *name)
{
        return metrics_series(metrics_family(s->m, METRIC_GAUGE, name, "", nullptr, nullptr, 0), nullptr);
}

static const int bad_service_faults[] = { 422, 409, 500 };

static bool is_stale(void *ctx)
{
        return series_value(gauge(ctx, "metallb_k8s_client_config_stale_bool")) == 1;
}

static bool is_fresh(void *ctx)
{
        return !is_stale(ctx);
}

TEST(invalid_pool_does_not_affect_others)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        controller_fixture_put_pool(&s, "bad", "10.0.0.9-10.0.0.1");
        controller_fixture_put_pool(&s, "good", "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        wait_for_assigned(&s, 1);
        ck_assert(fake_run_until(&s.loop, pool_is_reported_invalid, &s));
        ck_assert_str_eq(condition_field(fake_cluster_get(s.api, "ipaddresspools", "lb", "bad"),
                                 "metallb.io/Valid", "reason"),
                "InvalidSpec");
        ck_assert(is_stale(&s));
        fake_run_for(&s.loop, 1500);
        ck_assert_uint_le(fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status"), 4);

        /* The gauge is 1 while any pool is invalid. Fix the pool, break it again, and finally delete it. */
        controller_fixture_put_pool(&s, "bad", "10.0.1.1-10.0.1.9");
        ck_assert(fake_run_until(&s.loop, is_fresh, &s));
        controller_fixture_put_pool(&s, "bad", "10.0.0.9-10.0.0.1");
        ck_assert(fake_run_until(&s.loop, is_stale, &s));
        controller_fixture_restart(&s);
        ck_assert(is_fresh(&s)); /* A controller that is not leading does not report a stale configuration. */
        ck_assert(fake_run_until(&s.loop, is_stale, &s));
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "bad");
        ck_assert(fake_run_until(&s.loop, is_fresh, &s));
        controller_fixture_fini(&s);
}

/* The API server rejects every write to one Service. The other Services still get addresses, and the retries
 * are limited. */
TEST(rejected_service_does_not_affect_others, .rows = ARRAY_LEN(bad_service_faults))
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_services(&s, 20);
        controller_fixture_put_service(&s, "bad", "LoadBalancer", "{}");
        s.fault = bad_service_faults[_i];
        s.faults_left = 1000;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/bad/status";
        controller_fixture_start(&s);
        wait_for_assigned(&s, 20);
        fake_run_for(&s.loop, 1500);
        ck_assert_uint_le(fake_cluster_requests(s.api, "PATCH", "services/status"), 20 + 12);
        ck_assert(manager_is_ready(s.r, nullptr));
        s.faults_left = 0;
        s.want_name = "bad";
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        controller_fixture_fini(&s);
}

/* Simulates MetalLB's own CRD, for which the API server prunes the unknown status fields. */
static void prune(void *, const char *resource, cJSON *object)
{
        cJSON *status = cJSON_GetObjectItem(object, "status");

        if (strcmp(resource, "ipaddresspools") != 0)
                return;
        cJSON_DeleteItemFromObject(status, "conditions");
        cJSON_DeleteItemFromObject(status, "withheldIPv4");
        cJSON_DeleteItemFromObject(status, "withheldIPv6");
}

static const int old_crd_faults[] = { FAKE_CLUSTER_NONE, 422 };

static bool has_counters(void *ctx)
{
        const struct controller_fixture *s = ctx;
        const cJSON *n =
                json_at(fake_cluster_get(s->api, "ipaddresspools", "lb", "p"), "status.assignedIPv4");

        return n && n->valueint == 1;
}

TEST(legacy_crd_causes_no_write_loop, .rows = ARRAY_LEN(old_crd_faults))
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(s.api, prune, &s);
        s.fault = old_crd_faults[_i];
        s.faults_left = 1;
        s.method = "PATCH";
        s.resource = "ipaddresspools";
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, has_counters, &s));
        fake_run_for(&s.loop, 2500);
        writes = fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status");
        ck_assert_msg(writes <= 2, "%u writes", writes);
        controller_fixture_fini(&s);
}

/* ---- closing ---- */

TEST(closes_at_every_step, .rows = 4)
{
        static const int faults[] = { FAKE_CLUSTER_NONE, FAKE_CLUSTER_DELAY_RESPONSE,
                FAKE_CLUSTER_LOSE_RESPONSE, 403 };

        for (int steps = 0; steps < 40; steps++) {
                struct controller_fixture s;

                controller_fixture_init(&s);
                controller_fixture_put_pool(&s, "p", "10.0.0.0/24");
                controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
                controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
                s.fault = faults[_i];
                s.faults_left = 2;
                s.method = "PATCH";
                controller_fixture_start(&s);
                for (int i = 0; i < steps; i++)
                        (void)uv_run(&s.loop, UV_RUN_NOWAIT);
                if (steps % 3 == 0)
                        manager_stop(s.r);
                controller_fixture_fini(&s);
        }
}

static bool is_idle(void *ctx)
{
        return manager_is_idle(((struct controller_fixture *)ctx)->r);
}

TEST(stop_completes_writes_in_flight)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.0/24");
        controller_fixture_put_services(&s, 100);
        controller_fixture_start(&s);
        wait_for_assigned(&s, 20);
        manager_stop(s.r);
        ck_assert(fake_run_until(&s.loop, is_idle, &s));
        ck_assert_uint_eq(n_assigned(&s), fake_cluster_requests(s.api, "PATCH", "services/status"));
        ck_assert_uint_lt(n_assigned(&s), 100);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
