/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that what a speaker remembers about a peer, an interface or a route ends with it. */
#include "test/lib/speaker/failover_script.h"

#define OWNED "n1,n0,n2"
#define FIRST "n0,n1,n2"
constexpr int CARD = 7; /* A second interface, which has no address. */

/* ---- Peers ---- */

TEST(node_that_has_gone_is_forgotten_after_an_hour_without_a_new_set, .rows = 3)
{
        t.hosts[3].speaker = _i == 2 ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        t.hosts[3].silent = true;
        start("");
        run(1);
        set_status(3, _i ? FAILOVER_PEER_DEAD : FAILOVER_PEER_LEFT);
        run(FAILOVER_FORGET_MS - 10);
        ck_assert(peer(3));
        run(20);
        ck_assert(!peer(3) && peer(2) && peer(SELF));
        ck_assert(failover_deadline(t.fo) == NEVER);
}

/* The node itself may be the one that is cut off. A node that has left has said so. */
TEST(dead_peers_are_kept_while_no_peer_is_alive)
{
        start("");
        run(1);
        set_status(0, FAILOVER_PEER_DEAD);
        set_status(2, FAILOVER_PEER_DEAD);
        set_status(3, FAILOVER_PEER_LEFT);
        run(2 * FAILOVER_FORGET_MS);
        ck_assert(failover_peer_by_mac(t.fo, t.hosts[0].mac) && peer(2) && !peer(3));
        ck_assert(failover_deadline(t.fo) == NEVER);
        set_status(0, FAILOVER_PEER_ALIVE);
        run(1);
        ck_assert(peer(0) && !peer(2));
}

TEST(former_owner_that_has_died_is_forgotten_after_an_hour)
{
        start_as_standby("n0,n1");
        set_status(0, FAILOVER_PEER_LEFT);
        run(1);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = t.hosts[0].silent = true;
        set_lists("n1");
        (void)run_until(FAILOVER_ACTIVE, 2 * M_MS);
        run(FAILOVER_FORGET_MS - 2 * M_MS);
        ck_assert(slot(0));
        run(3 * M_MS);
        ck_assert(!peer(0));
}

TEST(speaker_that_is_no_member_is_remembered_for_an_hour_after_its_last_message)
{
        start("");
        tell(7);
        run(M_MS);
        tell(7);
        run(FAILOVER_FORGET_MS - 10);
        ck_assert(peer(7));
        run(20);
        ck_assert(!peer(7));
}

TEST(better_candidate_that_was_lost_long_ago_is_waited_for)
{
        t.conf.probes = 0;
        start("");
        run(1);
        set_status(3, FAILOVER_PEER_LEFT);
        lose(3);
        t.hosts[3].silent = false;
        set_status(3, FAILOVER_PEER_ALIVE);
        run(FAILOVER_STABLE_MS);
        set_lists("n3,n1");
        run(100);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_ACQUIRED], 0);
}

TEST(failed_comparison_that_a_peer_has_stated_counts_for_ten_minutes)
{
        start_as_standby(FIRST);
        t.hosts[2].flags = OWNERSHIP_HAS_FAILED;
        tell(2);
        ck_assert(failover_peer_has_failed(peer(2), t.now_ms + FAILOVER_STABLE_MS - 1));
        ck_assert(!failover_peer_has_failed(peer(2), t.now_ms + FAILOVER_STABLE_MS));
}

/* The metadata has no room for all links of such a node, so it does not show which ones are gone. */
TEST(new_mac_address_is_learned_from_a_peer_on_which_many_interfaces_have_come_and_gone)
{
        struct node_meta_link links[40];

        start("");
        t.hosts[2].meta.links = links;
        t.hosts[2].meta.n_links = ARRAY_LEN(links);
        for (uint8_t round = 0; round < 20; round++) {
                for (size_t i = 0; i < ARRAY_LEN(links); i++)
                        links[i] = (struct node_meta_link){
                                .name = "a-long-name", .mac = { 6, round, (uint8_t)i }, .up = true
                        };
                set_status(2, FAILOVER_PEER_ALIVE);
                ck_assert(failover_peer_by_mac(t.fo, links[0].mac) == peer(2));
        }
}

/* ---- Routes ---- */

TEST(silent_gateway_is_awaited_only_while_it_is_in_the_routing_table, .rows = 2)
{
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        t.no_default_route = _i;
        run(FAILOVER_STABLE_MS);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), T_MS, 5);
        EXPECT_EQ(vip()->tenure.provisional, !_i);
        EXPECT_EQ(ask_for_vip(LAN, true, NEIGHBOR) != nullptr, _i);
}

TEST(silent_gateway_is_awaited_again_when_its_route_returns)
{
        start_as_standby(FIRST);
        t.no_default_route = t.hosts[GATEWAY].no_pings = true;
        failover_ask_witnesses(t.fo, vip(), 0, t.now_ms);
        run(M_MS);
        t.no_default_route = false;
        power_off(0);
        (void)run_until(FAILOVER_ACTIVE, M_MS);
        ck_assert(vip()->tenure.provisional);
}

static void interrupt_link(void)
{
        set_link(0, FITNESS_NO_LINK);
        run(2000);
        set_link(LAN, FITNESS_FIT);
        run(M_MS);
}

/* A route that is learned from the router goes with the carrier, and returns only with the router. */
TEST(route_that_is_missing_after_a_recovery_does_not_count_for_ten_minutes, .rows = 4)
{
        t.conf.failback_ms = _i / 2 ? 30000 : 0;
        start_as_standby(FIRST);
        t.no_default_route = t.hosts[GATEWAY].no_pings = true;
        interrupt_link();
        run(_i % 2 ? FAILOVER_STABLE_MS : FAILOVER_STABLE_MS - 3 * M_MS);
        power_off(0);
        (void)run_until(FAILOVER_ACTIVE, M_MS);
        EXPECT_EQ(vip()->tenure.provisional, _i % 2 == 0);
}

TEST(route_that_was_missing_before_a_recovery_counts_until_it_returns, .rows = 2)
{
        start_as_standby(FIRST);
        t.no_default_route = t.hosts[GATEWAY].no_pings = true;
        failover_ask_witnesses(t.fo, vip(), 0, t.now_ms);
        interrupt_link();
        t.no_default_route = !_i;
        power_off(0);
        ck_assert(run_until(FAILOVER_ACTIVE, M_MS) < M_MS);
        EXPECT_EQ(vip()->tenure.provisional, _i);
}

/* ---- Interfaces ---- */

TEST(client_on_a_card_without_an_address_counts_only_while_that_card_exists, .rows = 2)
{
        t.links[0].ambiguous = true;
        start_as_owner(OWNED);
        (void)ask_for_vip(LAN, true, NEIGHBOR);
        (void)ask_for_vip(CARD, false, NEIGHBOR);
        run(1);
        t.vanished_lan = _i ? CARD : CARD + 1;
        failover_on_links(t.fo);
        run(1);
        EXPECT_EQ(tell(0).flags & OWNERSHIP_NO_PROXY, _i ? 0 : OWNERSHIP_NO_PROXY);
}

TEST(client_on_a_former_interface_does_not_show_where_the_clients_are, .rows = 2)
{
        t.links[0].ambiguous = true;
        start_as_owner(OWNED);
        (void)ask_for_vip(LAN, true, NEIGHBOR);
        run(1);
        set_link(LAN + (unsigned)_i, FITNESS_FIT);
        run(1);
        EXPECT_EQ(tell(0).flags & OWNERSHIP_NO_PROXY, _i ? OWNERSHIP_NO_PROXY : 0);
        (void)ask_for_vip(LAN + (unsigned)_i, true, NEIGHBOR);
        run(1);
        EXPECT_EQ(tell(0).flags & OWNERSHIP_NO_PROXY, 0);
}

TEST(both_families_are_checked_however_often_the_interface_was_created_anew)
{
        t.vips[1].ip = (struct ip){ IP_V6, { 0xfd, [15] = 1 } };
        t.n_vips = 2;
        start_as_standby(FIRST);
        for (unsigned lan = LAN + 1; lan < LAN + 3 * SCOPES_MAX; lan++) {
                t.links[1].lan = lan;
                set_link(lan, FITNESS_FIT);
                forget();
                run(2 * FAILOVER_CHECK_PERIOD_MS);
                ck_assert_msg(t.seen.vip_syns[0] > 0 && t.seen.vip_syns[1] > 0, "index %u", lan);
        }
}

TEST(new_interface_takes_the_scope_of_one_that_has_gone_and_not_of_another_lan)
{
        t.links[0].lan = 0; /* The second VIP gets the first scope. */
        t.links[1].lan = 100;
        t.n_vips = 2;
        start_as_standby(FIRST);
        for (unsigned lan = LAN + 1; lan < LAN + 3 * SCOPES_MAX; lan++) {
                set_link(lan, FITNESS_FIT);
                run(2 * FAILOVER_CHECK_PERIOD_MS);
                EXPECT_EQ(peer(0)->scopes[0].lan, 100);
        }
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
