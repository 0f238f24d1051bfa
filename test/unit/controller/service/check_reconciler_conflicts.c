/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, when a speaker's report of a conflict changes the IP of a Service. The
 * Service has no endpoints. */
#include <string.h>
#include <time.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static void put_report(struct controller_fixture *s, bool has_conflict)
{
        CLEANUP(buf_fini) struct buf report = {}, b = {};

        buf_adds(&report, "{\"v\":1,\"held\":[");
        if (has_conflict)
                buf_addf(&report,
                        "{\"ip\":\"10.0.0.10\",\"s\":\"conflict\",\"mac\":\"02:00:00:00:00:01\",\"since\":%lld,\"first\":true}",
                        (long long)time(nullptr));
        buf_adds(&report, "]}");
        buf_adds(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-n1\",\"annotations\":{\"metallb.io/node-report\":");
        buf_add_json(&b, buf_str(&report));
        buf_adds(&b, "}}}");
        fake_cluster_put(s->api, "configurationstates", buf_str(&b));
}

static void count_events(void *ctx, const char *, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(json_str_at(object, "reason", ""), "AddressInUse") != 0)
                return;
        ck_assert_ptr_nonnull(strstr(json_str_at(object, "message", ""), s->want_name));
        s->want++;
}

static const struct {
        unsigned report_after_ms;
        bool restarts;
        int fault, n_faults; /* For the write of the replacement. */
        const char *ip;
} cases[] = {
        { 1000, false, 0, 0, "10.0.0.11" },
        { 3500, false, 0, 0, "10.0.0.11" },
        { 1000, true, 0, 0, "10.0.0.11" },
        { 1000, false, 409, 1, "10.0.0.11" },
        { 1000, false, FAKE_CLUSTER_LOSE_RESPONSE, 1, "10.0.0.11" },
        { 4500, false, 0, 0, "10.0.0.10" },
        { 20000, false, 0, 0, "10.0.0.10" },
        { 5000, true, 0, 0, "10.0.0.10" },
        { 1000, false, 409, 3, "10.0.0.10" },
        { 1000, false, 422, 3, "10.0.0.10" },
        { 1000, false, 503, 12, "10.0.0.10" },
        { 1000, false, 500, 5, "10.0.0.10" },
};

TEST(ip_is_replaced_only_in_its_first_seconds, .rows = ARRAY_LEN(cases))
{
        bool is_kept = strcmp(cases[_i].ip, "10.0.0.10") == 0;
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.12");
        s.skip_conflicts = true;
        s.want_name = is_kept ? "10.0.0.10 was not replaced" : "10.0.0.10 was skipped";
        fake_cluster_set_mutator(s.api, count_events, &s);
        put_report(&s, false);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, cases[_i].report_after_ms);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        if (cases[_i].restarts)
                controller_fixture_restart(&s);
        s.fault = cases[_i].fault;
        s.faults_left = cases[_i].n_faults;
        s.contains = "/s0/status";
        put_report(&s, true);
        fake_run_for(&s.loop, 60000);
        ck_assert_str_eq(service_ip(&s, "s0"), cases[_i].ip);
        ck_assert_uint_eq(s.want, 1);
        controller_fixture_put_service(&s, "s1", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 500);
        ck_assert_str_eq(service_ip(&s, "s1"), is_kept ? "10.0.0.11" : "10.0.0.12");
        controller_fixture_fini(&s);
}

/* The condition shows that a node has announced the IP, although it is False. */
TEST(ip_that_reached_no_pod_is_not_replaced)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.12");
        s.skip_conflicts = true;
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"a\"},\"spec\":{}}");
        put_report(&s, false);
        controller_fixture_put_service(&s, "s0", "LoadBalancer",
                "{\"conditions\":[{\"type\":\"metallb.io/Announced\",\"status\":\"False\",\"reason\":\"NoLocalEndpoints\"}]}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 500);
        put_report(&s, true);
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.10");
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true);
