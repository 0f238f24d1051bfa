/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when the first standby runs the self-test for an owner that has never answered a ping. */
#include "test/lib/speaker/failover_script.h"

#define FIRST "n0,n1,n2"

static bool runs_selftest(void)
{
        const char *name = nullptr;

        return failover_should_selftest(t.fo, 0, &name);
}

static void set_deaf(int i, bool is_deaf)
{
        t.hosts[i].no_pings = t.hosts[i].no_forwarding = is_deaf;
}

/* Only the gateway and a neighbor answer. Pings of the forwarding check would confuse the counts. */
static void start_on_isolated_ports(const char *lists)
{
        t.conf.forwarding = FAILOVER_FORWARDING_OFF;
        for (int i = 0; i < NODES; i++)
                set_deaf(i, true);
        start_as_standby(lists);
}

/* n2 is a candidate, and n3 is not. */
TEST(selftest_begins_once_any_other_node_answers_on_the_lan, .rows = 2)
{
        start_on_isolated_ports(FIRST);
        run(4 * FAILOVER_IDLE_PING_MS);
        ck_assert(!runs_selftest());
        set_deaf(2 + _i, false);
        run(2 * FAILOVER_IDLE_PING_MS + 10);
        ck_assert(runs_selftest());
        forget();
        run(4 * FAILOVER_IDLE_PING_MS);
        EXPECT_EQ(t.seen.pings[2] + t.seen.pings[3], 0);
}

TEST(only_candidates_are_pinged_for_a_vip_outside_the_subnets)
{
        t.vips[0].ip.b[0] = 192;
        start_on_isolated_ports(FIRST);
        run(4 * FAILOVER_IDLE_PING_MS);
        EXPECT_EQ(t.seen.pings[2], 4 * PING_VIP);
        EXPECT_EQ(t.seen.pings[3], 0);
}

TEST(other_nodes_are_not_pinged_if_the_owner_answers)
{
        t.conf.forwarding = FAILOVER_FORWARDING_OFF;
        t.hosts[GATEWAY].no_pings = true; /* The standby then goes on exploring the LAN. */
        t.hosts[0].says.role = OWNERSHIP_OWNER;
        t.hosts[0].says.epoch = 3;
        start("n0,n1");
        run(4 * FAILOVER_IDLE_PING_MS);
        ck_assert(runs_selftest());
        /* A ping that the owner misses later changes nothing. */
        power_off(0);
        run(T_MS / 2);
        t.hosts[0].silent = false;
        (void)tell(0);
        run(4 * FAILOVER_IDLE_PING_MS);
        ck_assert(runs_selftest());
        EXPECT_EQ(t.seen.pings[2] + t.seen.pings[3], 0);
}

/* n3 runs a legacy speaker, and n4 has no metadata. */
TEST(nodes_with_unknown_interfaces_are_not_pinged)
{
        const struct failover_route address = address_of(4);

        t.hosts[3].speaker = SPEAKER_LEGACY;
        start_on_isolated_ports(FIRST);
        EXPECT_EQ(failover_update_peer(t.fo, "n4", FAILOVER_PEER_ALIVE, &address, nullptr, t.now_ms), 0);
        run(4 * FAILOVER_IDLE_PING_MS);
        EXPECT_EQ(t.seen.pings[2], 4 * PING_VIP);
        EXPECT_EQ(t.seen.pings[3] + t.seen.pings[4], 0);
}

TEST(dead_nodes_are_not_pinged)
{
        start_on_isolated_ports("n0,n1");
        set_status(2, FAILOVER_PEER_DEAD);
        set_status(3, FAILOVER_PEER_DEAD);
        run(4 * FAILOVER_IDLE_PING_MS);
        EXPECT_EQ(t.seen.pings[2] + t.seen.pings[3], 0);
        ck_assert(!runs_selftest());
}

TEST(only_the_reply_of_a_node_to_such_a_ping_counts)
{
        uint32_t token;

        start_on_isolated_ports(FIRST);
        token = t.fo->lans[0].node_token;
        reply(GATEWAY, token);
        reply(2, token + 1);
        ck_assert(!runs_selftest());
        reply(2, token);
        ck_assert(runs_selftest());
        ck_assert(!failover_lan_has_node(t.fo, LAN + 1));
}

/* The owner may be behind a bridge that translates MAC addresses. */
TEST(unknown_mac_address_may_be_that_of_an_owner_that_answers_no_ping, .rows = 2)
{
        set_deaf(0, _i);
        start_as_standby(FIRST);
        EXPECT_EQ(failover_is_owner_mac(t.fo, 0, t.hosts[FOREIGN].mac), _i);
        ck_assert(!failover_is_owner_mac(t.fo, 0, t.hosts[2].mac));
}

TEST(unknown_mac_address_is_not_that_of_this_node_or_of_no_owner)
{
        start("n1,n0");
        ck_assert(!failover_is_owner_mac(t.fo, 0, t.hosts[FOREIGN].mac));
        run(1000);
        EXPECT_EQ(owner(), SELF);
        ck_assert(!failover_is_owner_mac(t.fo, 0, t.hosts[FOREIGN].mac));
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
