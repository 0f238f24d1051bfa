/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the forwarding check of a node that runs most of a Service's Pods, whose policy may reject the other nodes. */
#include "test/lib/speaker/failover_script.h"

#define FOLLOWED "n0,n1,n2"
enum { FIRST, SECOND, THIRD }; /* The candidates in desired_vip.local_pods. */

static size_t count_unproven(void)
{
        struct ip ips[2];

        return failover_get_unproven(t.fo, ips, ARRAY_LEN(ips));
}

static void fail_with_pods_on(size_t candidate)
{
        t.vips[0].local_pods.percent[candidate] = DESIRED_ALL_LOCAL;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_forwarding = true;
        run(NOT_FORWARDING_MS);
}

TEST(only_the_node_of_the_pods_is_spared, .rows = 2)
{
        fail_with_pods_on(_i ? FIRST : THIRD);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_UNPROVEN_FAILURE], _i);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NOT_FORWARDING], !_i);
        EXPECT_EQ(tell(0).flags & OWNERSHIP_FAILED, _i ? 0 : OWNERSHIP_FAILED);
        EXPECT_EQ(count_unproven(), _i);
        EXPECT_EQ(failover_get_unproven(t.fo, nullptr, 0), 0);
}

TEST(lasting_failure_is_reported_once_and_checked_rarely)
{
        fail_with_pods_on(FIRST);
        ck_assert(failover_status_changed(t.fo));
        forget();
        run(400 * FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(t.seen.n_events, 0);
        ck_assert(!failover_status_changed(t.fo));
        EXPECT_NEAR(t.seen.syns[0], 400 + 100 * 24, 25);
        EXPECT_EQ(count_unproven(), 1);
}

TEST(node_that_then_leaves_the_lan_fails_at_once)
{
        fail_with_pods_on(FIRST);
        run(peer(0)->scopes[0].next_ms - t.now_ms - 1);
        peer(0)->scopes[0].n_checks = 0;
        t.hosts[0].no_pings = true;
        run(FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(peer(0)->scopes[0].verdict, VERDICT_NO_PINGS);
}

TEST(report_ends_a_minute_after_the_last_failure)
{
        fail_with_pods_on(FIRST);
        t.hosts[0].no_forwarding = false;
        run(peer(0)->scopes[0].unproven_ms + FAILOVER_UNPROVEN_MS - 1 - t.now_ms);
        forget();
        EXPECT_EQ(count_unproven(), 1);
        run(1);
        EXPECT_EQ(count_unproven(), 0);
        ck_assert(failover_status_changed(t.fo));
        run(M_MS);
        ck_assert(!failover_status_changed(t.fo));
}

TEST(failure_that_returns_is_reported_again)
{
        fail_with_pods_on(FIRST);
        t.hosts[0].no_forwarding = false;
        run(2 * FAILOVER_UNPROVEN_MS);
        forget();
        t.hosts[0].no_forwarding = true;
        run(3000);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_UNPROVEN_FAILURE], 1);
        ck_assert(failover_status_changed(t.fo));
}

TEST(report_names_another_vip_when_its_own_is_gone)
{
        struct ip reported;

        fail_with_pods_on(FIRST);
        t.vips[0].ip = t.vips[1].ip;
        set_lists(FOLLOWED);
        run(3 * M_MS);
        EXPECT_EQ(failover_get_unproven(t.fo, &reported, 1), 1);
        ck_assert(ip_equal(&reported, &t.vips[1].ip));
}

TEST(another_service_still_fails_the_node, .rows = 2)
{
        t.n_vips = 2;
        t.vips[_i].local_pods.percent[FIRST] = DESIRED_ALL_LOCAL;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_forwarding = true;
        run(NOT_FORWARDING_MS);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NOT_FORWARDING], 1);
        run(10 * M_MS);
        EXPECT_EQ(t.seen.n_events, 1);
}

static void ask_for_syns(unsigned n, uint64_t gap_ms)
{
        for (unsigned i = 0; i < n; i++) {
                (void)say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
                t.hosts[0].says.flags = 0;
                run(gap_ms);
        }
}

/* n0 asks for the SYNs of a whole burst, and they pass through it. */
TEST(tested_node_does_not_distrust_itself_for_its_local_pods, .rows = 2)
{
        t.vips[0].local_pods.percent[_i ? FIRST : SECOND] = DESIRED_ALL_LOCAL;
        start_as_owner("n1,n0");
        ask_for_syns(17, 35);
        EXPECT_EQ(failover_peer_has_failed(t.fo->self, t.now_ms), !_i);
}

/* Heartbeats repeat the request, so a few SYNs that a policy has dropped in a row can bring as many as a whole burst.
 * In the second row, a few requests last as long as one. */
TEST(tested_node_does_not_distrust_itself_for_a_short_burst, .rows = 2)
{
        t.vips[0].local_pods.percent[FIRST] = 50;
        start_as_owner("n1,n0");
        ask_for_syns(_i ? 5 : 17, _i ? 150 : 9);
        EXPECT_EQ(failover_peer_has_failed(t.fo->self, t.now_ms), false);
        EXPECT_EQ(t.fo->self->burst_failed_ms, 0);
}

/* n0 ranks higher, and only the SYNs through this node pass. A Service that is not comparable gives no warning. */
TEST(local_pods_do_not_hold_up_a_failback, .rows = 2)
{
        t.vips[0].local_pods.percent[_i ? FIRST : SECOND] = DESIRED_ALL_LOCAL;
        t.vips[0].comparable = false;
        start_as_owner("n1,n0");
        t.hosts[0].no_forwarding = true;
        t.hosts[0].says.flags = OWNERSHIP_PASSED;
        set_lists("n0,n1");
        (void)run_until(FAILOVER_YIELDING, 2 * M_MS);
        EXPECT_EQ(state(), _i ? FAILOVER_YIELDING : FAILOVER_ACTIVE);
        run(1000);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_UNPROVEN_FAILURE], 0);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
