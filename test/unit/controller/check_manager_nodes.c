/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a controller whose list or watch requests are denied, temporarily or permanently, especially those
 * for Nodes. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

/* 10.0.0.1 belongs to a node, and a temporary denial (case 0) must not cause it to be allocated. If the
 * permission is missing permanently, everything except that protection works (case 1), even if the API server
 * failed at first (case 2). */
TEST(denied_node_list_delays_startup, .rows = 3)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.1-10.0.0.2");
        controller_fixture_put_service(&s, "a", "LoadBalancer", "{}");
        s.fault = _i == 2 ? 500 : 403;
        s.method = "GET";
        s.resource = "nodes";
        s.faults_left = 10000;
        s.want_name = "a";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1000);
        s.fault = 403;
        fake_run_for(&s.loop, 24000);
        ck_assert(!controller_fixture_has_ip(&s));
        if (_i == 0)
                s.faults_left = 0;
        ck_assert(fake_run_until(&s.loop, controller_fixture_has_ip, &s));
        ck_assert_str_eq(service_ip(&s, "a"), _i == 0 ? "10.0.0.2" : "10.0.0.1");
        if (_i == 0) {
                controller_fixture_wait_idle(&s);
                s.faults_left = 10000; /* Once listed, node addresses stay known even if the watch fails. */
                fake_cluster_close_watches(s.api, false);
                fake_run_for(&s.loop, 120000);
                controller_fixture_put_service(&s, "b", "LoadBalancer", "{}");
                fake_run_for(&s.loop, 1000);
                ck_assert_str_eq(service_ip(&s, "b"), "");
        }
        controller_fixture_fini(&s);
}

/* The RBAC roles are created so late that the denials were already considered permanent. Then everything is
 * granted (case 0), or everything except Nodes (case 1). */
TEST(recovers_when_rbac_is_granted_late, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.1-10.0.0.2");
        controller_fixture_put_service(&s, "a", "LoadBalancer", "{}");
        s.fault = 403;
        s.faults_left = 1000000;
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 15 * 60000);
        if (_i == 0)
                s.faults_left = 0;
        s.method = "GET";
        s.resource = "nodes";
        fake_run_for(&s.loop, 45000);
        ck_assert_str_eq(service_ip(&s, "a"), _i == 0 ? "10.0.0.2" : "10.0.0.1");
        controller_fixture_fini(&s);
}

static const struct {
        const char *resource;
        bool is_later; /* The denial follows a period of success and then an outage of the API server. */
        int times;
        unsigned n_log_lines;
} denial_cases[] = {
        { "ipaddresspools", false, 5, 0 },
        { "ipaddresspools", false, 100000, 1 },
        { "ipaddresspools", true, 5, 0 },
        { "ipaddresspools", true, 100000, 1 },
        { "pods", false, 5, 0 },
        { "pods", false, 100000, 1 },
};

TEST(only_permanent_denial_is_logged, .rows = ARRAY_LEN(denial_cases))
{
        FILE *log = tmpfile();
        char line[1024];
        struct controller_fixture s;
        unsigned n = 0;

        controller_fixture_init(&s);
        log_set_fd(fileno(log));
        ck_assert_int_eq(log_set_level("warn"), 0);
        controller_fixture_put_pool(&s, "p", "10.0.0.1-10.0.0.2");
        controller_fixture_put_service(&s, "a", "LoadBalancer", "{}");
        s.method = "GET";
        s.resource = denial_cases[_i].resource;
        s.fault = denial_cases[_i].is_later ? 500 : 403;
        s.faults_left = denial_cases[_i].is_later ? 0 : denial_cases[_i].times;
        controller_fixture_start(&s);
        if (denial_cases[_i].is_later) {
                controller_fixture_wait_idle(&s);
                s.faults_left = 100000;
                fake_cluster_close_watches(s.api, false);
                fake_run_for(&s.loop, 1000);
                s.fault = 403;
                s.faults_left = denial_cases[_i].times;
        }
        fake_run_for(&s.loop, 15 * 60000);
        ck_assert(s.faults_left < denial_cases[_i].times);
        rewind(log);
        while (fgets(line, sizeof(line), log))
                n += strstr(line, "lacks an RBAC permission") && strstr(line, denial_cases[_i].resource);
        ck_assert_uint_eq(n, denial_cases[_i].n_log_lines);
        ck_assert_int_eq(log_set_level("none"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
        controller_fixture_fini(&s);
}

/* The watch is denied temporarily (case 0), permanently (case 1), or permanently after an outage of the API
 * server (case 2). */
TEST(denied_node_watch_falls_back_to_listing, .rows = 3)
{
        FILE *log = tmpfile();
        struct controller_fixture s;

        controller_fixture_init(&s);
        log_set_fd(fileno(log));
        ck_assert_int_eq(log_set_level("warn"), 0);
        s.fault = _i == 2 ? 500 : 403;
        s.method = "GET";
        s.resource = "nodes";
        s.contains = "watch=";
        s.faults_left = _i == 0 ? 4 : 100000;
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1000);
        s.fault = 403;
        fake_run_for(&s.loop, 25000);
        ck_assert_uint_eq(unit_count_log_lines(log, "no RBAC permission to watch Nodes"), 0);
        fake_run_for(&s.loop, 10 * 60000);
        ck_assert_uint_eq(unit_count_log_lines(log, "no RBAC permission to watch Nodes"), _i > 0);
        fake_cluster_put(s.api, "nodes",
                "{\"metadata\":{\"name\":\"n2\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"10.0.0.2\"}]}}");
        fake_run_for(&s.loop, _i == 0 ? 100 : 61000);
        controller_fixture_put_pool(&s, "p", "10.0.0.1-10.0.0.3");
        controller_fixture_put_service(&s, "a", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "a"), "10.0.0.3");
        ck_assert_int_eq(log_set_level("none"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
        controller_fixture_fini(&s);
}

static void put_ipv6_service(struct controller_fixture *s, const char *name)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\","
                "\"clusterIPs\":[\"fd96::1\"],\"ports\":[{\"port\":80}]}}",
                name);
        fake_cluster_put(s->api, "services", buf_str(&b));
        fake_run_for(&s->loop, 2000);
}

static void put_report_with_subnet(struct controller_fixture *s, const char *subnet)
{
        CLEANUP(buf_fini) struct buf b = {}, report = {};

        buf_addf(&report,
                "{\"v\":1,\"links\":[{\"n\":\"e\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[\"%s\"]}]}",
                subnet);
        buf_adds(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-n1\",\"annotations\":{\"metallb.io/node-report\":");
        buf_add_json(&b, buf_str(&report));
        buf_adds(&b, "}}}");
        fake_cluster_put(s->api, "configurationstates", buf_str(&b));
        fake_run_for(&s->loop, 2000);
}

/* The subnet is known from the Node's address (case 0), or from its speaker's report. That report exists at the start
 * (case 1), or gains the subnet later (case 2). */
TEST(anycast_address_of_a_node_subnet_is_skipped, .rows = 3)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "2001:db8::/64");
        put_report_with_subnet(&s, _i == 1 ? "2001:db8::/64" : "10.0.0.0/24");
        if (_i == 0)
                fake_cluster_put(s.api, "nodes",
                        "{\"metadata\":{\"name\":\"n1\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"2001:db8::9\"}]}}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 2000);
        if (_i == 2)
                put_report_with_subnet(&s, "2001:db8::/64");
        put_ipv6_service(&s, "a");
        ck_assert_str_eq(service_ip(&s, "a"), "2001:db8::1");
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
