/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the complete manager with Services that request each other's addresses. All of them must get the
 * requested address, and no address may ever appear in two statuses. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/base/json.h"
#include "common/ipam/plan.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

enum { N_MAX = 6 };

struct swap_test {
        struct controller_fixture s;
        int n;
        const int *to; /* Service i requests the address that Service to[i] had initially. */
        bool is_dual_stack;
};

static const char *ip_at(const struct controller_fixture *s, int svc, int i)
{
        char name[16];

        (void)snprintf(name, sizeof(name), "s%d", svc);
        return json_str_at(cJSON_GetArrayItem(json_at(fake_cluster_get(s->api, "services", "d", name),
                                                      "status.loadBalancer.ingress"),
                                   i),
                "ip", "");
}

static void put(struct swap_test *r, int svc, int requested, int current)
{
        char text[900];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"s%d\",\"namespace\":\"d\",\"creationTimestamp\":\"2024-01-01T00:00:0%dZ\","
                "\"annotations\":{\"metallb.io/loadBalancerIPs\":\"10.0.0.%d%s%.0d\",\"metallb.io/ip-allocated-from-pool\":"
                "\"p\"}},\"spec\":{\"type\":\"LoadBalancer\",\"ipFamilyPolicy\":\"%s\",\"clusterIP\":\"10.96.0.1\","
                "\"clusterIPs\":[\"10.96.0.1\"%s],\"ports\":[{\"port\":80,\"protocol\":\"TCP\"}]},\"status\":{\"loadBalancer\":"
                "{\"ingress\":[{\"ip\":\"10.0.0.%d\"}%s%.0d%s]}}}",
                svc, svc, 10 + requested, r->is_dual_stack ? ",fd00::" : "",
                r->is_dual_stack ? 10 + requested : 0, r->is_dual_stack ? "RequireDualStack" : "SingleStack",
                r->is_dual_stack ? ",\"fd01::1\"" : "", 10 + current,
                r->is_dual_stack ? ",{\"ip\":\"fd00::" : "", r->is_dual_stack ? 10 + current : 0,
                r->is_dual_stack ? "\"}" : "");
        fake_cluster_put(r->s.api, "services", text);
}

static bool has_ip(const struct swap_test *r, int svc, int which)
{
        char want[2][24];

        (void)snprintf(want[0], sizeof(want[0]), "10.0.0.%d", 10 + which);
        (void)snprintf(want[1], sizeof(want[1]), "fd00::%d", 10 + which);
        return strcmp(ip_at(&r->s, svc, 0), want[0]) == 0 &&
                (!r->is_dual_stack || strcmp(ip_at(&r->s, svc, 1), want[1]) == 0);
}

static bool is_swapped(void *ctx)
{
        const struct swap_test *r = ctx;
        bool all = true;

        for (int i = 0; i < r->n; i++) {
                for (int j = 0; j < i; j++)
                        for (int k = 0; k < 2; k++)
                                ck_assert_msg(!*ip_at(&r->s, i, k) ||
                                                strcmp(ip_at(&r->s, i, k), ip_at(&r->s, j, k)) != 0,
                                        "s%d and s%d both show %s", i, j, ip_at(&r->s, i, k));
                all &= has_ip(r, i, r->to[i]);
        }
        return all;
}

static const struct {
        int n, to[N_MAX];
        bool is_dual_stack;
        int fault;
        const char *contains; /* Substring of the URL of the writes that fail. */
} cases[] = {
        { 2, { 1, 0 }, false, 0, "" },
        { 2, { 1, 0 }, false, 500, "/s0/" },
        { 2, { 1, 0 }, false, FAKE_CLUSTER_RESET, "/s1/" },
        { 2, { 1, 0 }, false, 409, "/s1/" },
        { 3, { 1, 2, 0 }, false, 0, "" },
        { 3, { 2, 0, 1 }, false, 500, "/s2/" },
        { 6, { 3, 0, 5, 4, 1, 2 }, false, 0, "" },
        { 2, { 1, 0 }, true, 0, "" },
        { 6, { 3, 0, 5, 4, 1, 2 }, true, 500, "/s1/" },
};

/* Each case runs twice: with all requests changed at once, and changed one after another, as if by different
 * users. */
TEST(swap_never_duplicates_an_ip, .rows = 2 * ARRAY_LEN(cases))
{
        const bool slowly = _i >= (int)ARRAY_LEN(cases);
        const size_t c = (size_t)_i % ARRAY_LEN(cases);
        struct swap_test r = { .n = cases[c].n, .to = cases[c].to, .is_dual_stack = cases[c].is_dual_stack };
        uint64_t start_ms;
        static const int stay[N_MAX] = { 0, 1, 2, 3, 4, 5 };

        controller_fixture_init(&r.s);
        fake_cluster_put(r.s.api, "ipaddresspools",
                "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{\"addresses\":"
                "[\"10.0.0.10-10.0.0.15\",\"fd00::10-fd00::15\"]}}");
        for (int i = 0; i < r.n; i++)
                put(&r, i, i, i);
        controller_fixture_start(&r.s);
        controller_fixture_wait_idle(&r.s);
        r.to = stay;
        ck_assert(is_swapped(&r));
        r.to = cases[c].to;
        r.s.fault = cases[c].fault;
        r.s.faults_left = cases[c].fault ? 2 : 0;
        r.s.method = "PATCH";
        r.s.resource = "services";
        r.s.contains = cases[c].contains;
        for (int i = 0; i < r.n; i++) {
                put(&r, i, r.to[i], i);
                if (slowly && i < r.n - 1)
                        fake_run_for(&r.s.loop, 1000);
        }
        start_ms = uv_now(&r.s.loop);
        ck_assert_msg(fake_run_until(&r.s.loop, is_swapped, &r), "s0 has %s, s1 has %s", ip_at(&r.s, 0, 0),
                ip_at(&r.s, 1, 0));
        ck_assert_int_eq(r.s.faults_left, 0);
        ck_assert_uint_lt(uv_now(&r.s.loop) - start_ms, cases[c].fault ? 8000 : 1000);
        controller_fixture_fini(&r.s);
}

static bool has_no_reclaim(void *ctx)
{
        CLEANUP(freep)
        char *text = cJSON_PrintUnformatted(
                fake_cluster_get(((struct controller_fixture *)ctx)->api, "services", "d", "s0"));

        return !strstr(text, RECLAIM_REQUEST_TYPE);
}

TEST(a_reclaim_ends_by_itself_if_the_holder_stays)
{
        CLEANUP(buf_fini) struct buf service = {};
        struct swap_test r = { .n = 2 };
        char now[32];

        controller_fixture_init(&r.s);
        fake_cluster_put(r.s.api, "ipaddresspools",
                "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\"},\"spec\":{\"addresses\":[\"10.0.0.10/31\"]}}");
        buf_addf(&service,
                "{\"metadata\":{\"name\":\"s0\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\","
                "\"clusterIPs\":[\"10.96.0.1\"]},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.10\"}]},"
                "\"conditions\":[{\"type\":\"" FORMER_IPS_TYPE "\",\"message\":\"10.0.0.11\"},"
                "{\"type\":\"" PLAN_CONDITION "\",\"status\":\"True\",\"reason\":\"IPAllocated\"},"
                "{\"type\":\"" RECLAIM_REQUEST_TYPE
                "\",\"lastTransitionTime\":\"%s\",\"message\":\"[\\\"10.0.0.11\\\"]\"}]}}",
                json_time_format(time(nullptr), now));
        fake_cluster_put(r.s.api, "services", buf_str(&service));
        put(&r, 1, 1, 1);
        controller_fixture_start(&r.s);
        fake_run_for(&r.s.loop, PLAN_RECLAIM_WAIT_MS - 2000);
        ck_assert(!has_no_reclaim(&r.s));
        fake_run_for(&r.s.loop, 10000);
        ck_assert(has_no_reclaim(&r.s));
        ck_assert(has_ip(&r, 0, 0));
        controller_fixture_fini(&r.s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
