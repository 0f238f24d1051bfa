/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what an owner does when a Node that is no peer claims its VIP, as other speakers do without memberlist. */
#include "test/lib/speaker/failover_script.h"

constexpr int QUIET_MS = 2 * FAILOVER_REPLY_MS; /* The pause before a probe, and the wait for a reply. */

static void start_without_memberlist(void)
{
        t.conf.use_memberlist = false;
        start_as_owner(NO_LIST);
}

/* In case 1, the lookup of the Node's MAC address ends after the claim. */
TEST(owner_announces_again_after_a_node_that_has_stopped, .rows = 2)
{
        start_without_memberlist();
        t.foreign_node = _i ? nullptr : "n7";
        claim(FOREIGN);
        t.foreign_node = "n7";
        run(QUIET_MS + _i * FAILOVER_VERIFY_GAP_MS - 5);
        EXPECT_EQ(t.seen.announcements, 0);
        run(10);
        EXPECT_EQ(t.seen.announcements, 1);
        set_lists(NO_LIST);
        run(60000);
        EXPECT_EQ(t.seen.announcements, 1);
        EXPECT_EQ(t.seen.probes, 1);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], 0);
}

TEST(owner_waits_while_the_node_answers_and_probes_less_and_less)
{
        start_without_memberlist();
        t.foreign_node = "n7";
        t.hosts[FOREIGN].claims = true;
        claim(FOREIGN);
        run(16000);
        EXPECT_EQ(t.seen.announcements, 0);
        EXPECT_NEAR(t.seen.probes, 35, 2);
        t.hosts[FOREIGN].claims = false;
        run(1000 + FAILOVER_REPLY_MS);
        EXPECT_EQ(t.seen.announcements, 1);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
}

TEST(node_that_keeps_answering_hides_no_foreign_host)
{
        start_without_memberlist();
        t.foreign_node = "n7";
        t.hosts[FOREIGN].claims = t.hosts[NEIGHBOR].claims = true;
        claim(FOREIGN);
        run(M_MS);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], 1);
}

TEST(node_does_not_disturb_the_probes_of_first_use)
{
        t.conf.use_memberlist = false;
        t.foreign_node = "n7";
        t.hosts[FOREIGN].claims = true;
        start(NO_LIST);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), FAILOVER_CONFLICT_PROBES * FAILOVER_PROBE_GAP_MS, 5);
        run(M_MS);
        EXPECT_EQ(t.seen.probes, FAILOVER_CONFLICT_PROBES);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
