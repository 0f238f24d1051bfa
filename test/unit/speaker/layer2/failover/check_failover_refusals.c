/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the first comparison of the forwarding check fails a node only once it has done so for M. */
#include "test/lib/speaker/failover_script.h"

#define FOLLOWED "n0,n1,n2"
constexpr int BRIEF_MS = 3 * FAILOVER_CHECK_PERIOD_MS - 100; /* Three bursts end in this time. */
constexpr int MINUTE_MS = 60000;

static struct failover_scope *scope(void)
{
        return peer(0)->scopes;
}

static unsigned warnings(void)
{
        return t.seen.events[FAILOVER_EVENT_NOT_FORWARDING];
}

/* No SYN passes through n0 from the start of its next check on. */
static void refuse(void)
{
        run(scope()->next_ms - t.now_ms - 1);
        t.hosts[0].no_forwarding = true;
}

TEST(refusal_fails_a_node_only_if_it_lasts_for_m, .rows = 6)
{
        static const struct {
                uint32_t failover_ms;
                uint64_t refusal_ms;
                bool fails;
        } rows[] = {
                { T_MS, M_MS - 1, false },
                { T_MS, M_MS + 200, true },
                { 4000, M_MS - 1, false }, /* One burst sends for 4.5 s, and then waits for 1.2 s. */
                { 4000, 2 * M_MS + 200, true },
                { 7000, 7000 - 1, false },
                { 7000, 8000, true },
        };

        t.conf.failover_ms = rows[_i].failover_ms;
        start_as_standby(FOLLOWED);
        run(MINUTE_MS);
        refuse();
        run(rows[_i].refusal_ms);
        t.hosts[0].no_forwarding = false;
        run(MINUTE_MS);
        EXPECT_EQ(warnings(), rows[_i].fails);
        EXPECT_EQ(failover_peer_has_failed(peer(0), t.now_ms), rows[_i].fails);
}

TEST(syn_ack_starts_the_time_again)
{
        start_as_standby(FOLLOWED);
        refuse();
        run(BRIEF_MS);
        reply(0, t.seen.syn[0].token);
        run(BRIEF_MS);
        EXPECT_EQ(warnings(), 0);
        run(FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(warnings(), 1);
}

static void drop_all_syns(bool on)
{
        t.no_pods[0] = on;
}

static void make_incomparable(bool on)
{
        t.vips[0].comparable = !on;
        set_lists(FOLLOWED);
}

static void become_second_standby(bool on)
{
        set_lists(on ? "n0,n2,n1" : FOLLOWED);
}

/* No SYN-ACK tells n1 that the first refusal has ended. */
TEST(refusals_do_not_add_up_across_checks_that_prove_nothing_or_do_not_run, .rows = 3)
{
        static void (*const interruptions[])(
                bool on) = { drop_all_syns, make_incomparable, become_second_standby };

        start_as_standby(FOLLOWED);
        refuse();
        run(BRIEF_MS);
        interruptions[_i](true);
        run(2 * MINUTE_MS);
        interruptions[_i](false);
        while (scope()->burst.round < 2)
                run(1);
        run(BRIEF_MS - 200);
        EXPECT_EQ(warnings(), 0);
        run(2 * M_MS);
        EXPECT_EQ(warnings(), 1);
}

/* With a NetworkPolicy, only some bursts are a proof. Here the third node is no reference after the first one. */
TEST(failure_lasts_while_syns_pass_only_elsewhere)
{
        start_as_standby(FOLLOWED);
        refuse();
        run(FAILOVER_CHECK_PERIOD_MS);
        peer(2)->check_failed_ms = t.now_ms;
        run(BRIEF_MS);
        EXPECT_EQ(warnings(), 1);
        run(MINUTE_MS);
        EXPECT_EQ(scope()->verdict, VERDICT_NO_FORWARDING);
}

/* Only n2 forwards. If the other nodes had their turns, each would start the time again. */
TEST(failure_is_followed_up_with_the_third_node_that_proved_it, .rows = 4)
{
        t.hosts[3].no_forwarding = true;
        start_as_standby("n0,n1,n2,n3 n0,n1,n3,n2");
        scope()->n_checks = _i;
        refuse();
        run(2 * NOT_FORWARDING_MS);
        ck_assert(failover_peer_has_failed(peer(0), t.now_ms));
}

/* A failure would also move the VIPs for which the owner is the best node. */
TEST(brief_refusal_decides_a_failback_but_is_no_failure)
{
        start_as_standby("n1,n0,n2");
        refuse();
        run(BRIEF_MS);
        EXPECT_EQ(failover_forwarding_compare(t.fo, vip(), peer(0), t.now_ms), VERDICT_WORSE);
        EXPECT_EQ(warnings(), 0);
}

/* n0 ranks higher. After the first burst, SYNs pass only through n2, which counts only at the end of a burst. */
TEST(failback_waits_for_the_end_of_each_burst_while_a_refusal_lasts)
{
        start_as_owner("n1,n0,n2");
        run(M_MS);
        t.hosts[0].no_forwarding = true;
        t.hosts[0].says.flags = OWNERSHIP_PASSED;
        set_lists(FOLLOWED);
        run(FAILOVER_CHECK_PERIOD_MS - 100);
        ck_assert(scope()->failing_ms != 0);
        t.hosts[0].says.flags = 0;
        EXPECT_EQ(run_until(FAILOVER_YIELDING, 2 * M_MS), 2 * M_MS);
        EXPECT_EQ(scope()->verdict, VERDICT_NO_FORWARDING);
}

TEST(node_that_has_left_the_lan_fails_at_once)
{
        start_as_standby(FOLLOWED);
        refuse();
        t.hosts[0].no_pings = true;
        run(FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(scope()->verdict, VERDICT_NO_PINGS);
}

/* A closed firewall drops the pings too. The SYNs that n0 sends through n1 show that n0 is still on the LAN. */
TEST(node_that_also_refuses_pings_fails_only_after_m, .rows = 2)
{
        const bool states_witness = _i;

        start_as_standby(FOLLOWED);
        refuse();
        t.hosts[0].no_pings = true;
        t.hosts[0].says.flags = OWNERSHIP_PASSED | (states_witness ? OWNERSHIP_HEARS_GATEWAY : 0);
        run(BRIEF_MS);
        EXPECT_EQ(warnings(), 0);
        run(2 * FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(scope()->verdict, VERDICT_NO_FORWARDING);
}

/* ---- After M, an owner that has lost the cluster's network too may have taken the best standby for dead ---- */

TEST(best_standby_asks_a_failed_owner_that_is_no_member, .rows = 2)
{
        start_as_standby(FOLLOWED);
        set_status(0, FAILOVER_PEER_DEAD);
        set_lists("n1,n2");
        set_fitness(0, _i ? FITNESS_NOT_FORWARDING : FITNESS_FIT);
        run(2 * FAILOVER_REPLY_MS);
        EXPECT_EQ(tell(0).flags & OWNERSHIP_WANTED, _i ? OWNERSHIP_WANTED : 0);
}

TEST(other_standby_gives_the_best_one_time_to_ask, .rows = 4)
{
        static const struct {
                const char *list;
                enum fitness owner;
                uint8_t flags_of_n2;
                uint64_t wait_ms;
        } rows[] = {
                { "n0,n2,n1", FITNESS_NOT_FORWARDING, 0, FAILOVER_RETRY_MS },
                { "n0,n2,n1", FITNESS_NOT_FORWARDING, OWNERSHIP_HAS_FAILED, 0 },
                { "n0,n2,n1", FITNESS_LEAVING, 0, 0 },
                { FOLLOWED, FITNESS_NOT_FORWARDING, 0, 0 },
        };

        start_as_standby(rows[_i].list);
        t.hosts[2].flags = rows[_i].flags_of_n2;
        (void)tell(2);
        t.hosts[0].says.fitness = rows[_i].owner;
        (void)say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_OFFER);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), rows[_i].wait_ms, 5);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
