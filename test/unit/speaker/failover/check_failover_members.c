/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the failover state machine when its knowledge of the other nodes is incomplete or outdated. */
#include <errno.h>
#include <string.h>

#include "speaker/failover/failover.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/speaker/failover_fixture.h"
#include "test/lib/unit.h"

#define A     "10.0.0.1"
#define B     "10.0.0.2"
#define LINES A "=n0,n1,n2 " B "=n1,n2,n0"

static struct failover_fixture w;

static void end(void)
{
        failover_fixture_fini(&w);
}

/* Gossip is partitioned, but the LAN is not. Each side declares the other dead, and the control loops
 * remove the dead nodes from the candidate lists. Then the owner stalls long enough for a takeover.
 * Neither side may treat the other as a foreign host. */
START_TEST(the_dead_are_no_strangers)
{
        failover_fixture_start_three(&w, LINES);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 8000);
        failover_fixture_set_candidates(&w, 0, A "=n0 " B "=n0");
        failover_fixture_set_candidates(&w, 1, A "=n1,n2 " B "=n1,n2");
        failover_fixture_set_candidates(&w, 2, A "=n1,n2 " B "=n1,n2");
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        /* A new desired set must not make n1 forget the dead peer. */
        failover_fixture_set_candidates(&w, 1, A "=n1,n2 " B "=n1,n2 10.0.0.3=n1,n2");
        failover_fixture_measure(&w);
        failover_fixture_stop(&w, 0, false);
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_eq(w.double_ms[0] + w.silent_ms[0], 0);
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[1].conflicts, 0);
        ck_assert_uint_eq(w.nodes[0].lost[FAILOVER_CAUSE_PEER_CONFLICT], 1);
        w.nodes[0].gossip_partition = 1;
        for (size_t i = 0; i < 3; i++)
                failover_fixture_set_candidates(&w, i, LINES);
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}
END_TEST

/* memberlist declares the owner n0 dead, so n2 expects n1 to take over. Then n2 loses gossip contact with
 * n1 too. n0 answers throughout and must keep the VIP. */
START_TEST(who_answers_is_the_holder)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 8000);
        w.nodes[1].gossip_partition = 3;
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.double_ms[0] + w.silent_ms[0], 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 3000);
        ck_assert_int_ge(failover_fixture_owner(&w, A, 1), 1);
        w.nodes[1].gossip_partition = w.nodes[2].gossip_partition = 1;
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_measure(&w);
        failover_fixture_kill(&w, 1); /* n2 knows that n1 is the owner now */
        failover_fixture_run(&w, 600);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
}
END_TEST

/* When the LAN heals, the candidate lists on each side no longer contain the nodes of the other side. The
 * original order must still decide the conflict. */
START_TEST(a_healed_lan_knows_who_was_first)
{
        failover_fixture_start_three(&w, LINES);
        w.nodes[0].gossip_partition = w.nodes[0].lan = 2;
        failover_fixture_run(&w, 8000);
        failover_fixture_set_candidates(&w, 0, A "=n0 " B "=n0");
        failover_fixture_set_candidates(&w, 1, A "=n1,n2 " B "=n1,n2");
        failover_fixture_set_candidates(&w, 2, A "=n1,n2 " B "=n1,n2");
        failover_fixture_run(&w, 1000 + 100 * (uint64_t)_i);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 2), 0);
        failover_fixture_measure(&w);
        w.nodes[0].lan = 1;
        w.nodes[0].gossip_partition = 1 + _i % 2;
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 1);
        ck_assert_uint_lt(w.double_ms[0], 1200);
        ck_assert_uint_lt(w.double_ms[1], 1200);
        for (size_t i = 0; i < 3; i++)
                failover_fixture_set_candidates(&w, i, LINES);
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 1);
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[1].conflicts + w.nodes[2].conflicts, 0);
}
END_TEST

/* Gossip is partitioned permanently. The owner stays visible on the LAN at first, and then the LAN is
 * partitioned for a while. After the LAN heals, all VIPs that were taken over go back, although only one
 * VIP is probed per second. */
START_TEST(a_healed_lan_gives_all_back)
{
        static const char *const with = "10.0.0.1=n0,n1 10.0.0.2=n0,n1 10.0.0.3=n0,n1 10.0.0.4=n0,n1";
        static const char *const own = "10.0.0.1=n0 10.0.0.2=n0 10.0.0.3=n0 10.0.0.4=n0";
        static const char *const without = "10.0.0.1=n1 10.0.0.2=n1 10.0.0.3=n1 10.0.0.4=n1";

        failover_fixture_init(&w, 2, with);
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 8000);
        failover_fixture_set_candidates(&w, 0, own);
        failover_fixture_set_candidates(&w, 1, without);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.4", 1), 0);
        w.nodes[0].lan = 2;
        failover_fixture_run(&w, 3000);
        for (unsigned i = 1; i <= 4; i++)
                ck_assert(failover_fixture_answers(
                        &w, 1, (const char[][9]){ "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4" }[i - 1]));
        ck_assert_uint_le(failover_deadline(w.nodes[1].failover), w.now_ms + 1000);
        failover_fixture_measure(&w);
        w.nodes[0].lan = 1;
        failover_fixture_run(&w, 6000);
        for (size_t i = 0; i < 4; i++)
                ck_assert_uint_lt(w.double_ms[i], 1200);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.4", 1), 0);
}
END_TEST

/* More higher-ranked candidates have died than a node remembers. The original first candidate must not be
 * the one that is forgotten. */
START_TEST(the_first_in_line_is_forgotten_last)
{
        static const char *const lines[] = { A "=n0,n2,n3,n4,n5", A "=n0,n3,n4,n5", A "=n0,n4,n5",
                A "=n0,n5" };

        failover_fixture_init(&w, 6, A "=n0,n1,n2,n3,n4,n5");
        for (size_t i = 0; i < 6; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        for (size_t dead = 1; dead <= 4; dead++) {
                failover_fixture_kill(&w, dead);
                failover_fixture_run(&w, 7000);
                failover_fixture_set_candidates(&w, 0, lines[dead - 1]);
                failover_fixture_set_candidates(&w, 5, lines[dead - 1]);
        }
        w.nodes[5].gossip_partition = w.nodes[5].lan = 2;
        failover_fixture_run(&w, 8000);
        failover_fixture_set_candidates(&w, 5, A "=n5");
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 2), 5);
        w.nodes[5].lan = 1;
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}
END_TEST

/* A recovery is not reported if the fast ping targets changed after the miss, so a miss must expire by
 * itself. */
START_TEST(an_old_miss_is_forgotten)
{
        const char *owner;
        unsigned asked;

        failover_fixture_start_three(&w, LINES);
        failover_on_ping_missed(w.nodes[1].failover, "n0", 1, w.now_ms);
        failover_fixture_run(&w, 3000);
        asked = w.n_probes;
        failover_fixture_run(&w, 5000);
        ck_assert_uint_eq(w.n_probes, asked);
        ck_assert(failover_should_selftest(w.nodes[1].failover, 0, &owner));
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}
END_TEST

/* Adds a member whose MAC addresses are unknown: it has no metadata yet, or metadata that lists no links. */
static void joins_without_macs(size_t at, const char *node, bool ours)
{
        const struct node_meta none = { .native = ours };
        uint8_t bytes[NODE_META_MAX];
        size_t n = ours ? node_meta_encode(bytes, &none) : 0;
        struct failover *d = w.nodes[at].failover;

        if (!ours)
                ck_assert_int_eq(failover_update_peer(d, node, FAILOVER_PEER_DEAD, NULL, w.now_ms), 0);
        ck_assert_int_eq(
                failover_update_peer(d, node, FAILOVER_PEER_ALIVE, node_meta_decode(bytes, n), w.now_ms), 0);
}

START_TEST(who_has_just_come_is_no_stranger)
{
        static const uint8_t mac[6] = { 2, 0, 0, 0, 0, 9 };
        bool ours = _i & 1, again = _i & 2;

        failover_fixture_start_three(&w, LINES);
        joins_without_macs(0, again ? "n2" : "n3", ours);
        failover_on_announcement(w.nodes[0].failover, 0, again ? w.nodes[2].mac : mac, w.now_ms);
        if (ours)
                failover_tick(w.nodes[0].failover, w.now_ms);
        failover_on_announcement(w.nodes[0].failover, 0, again ? w.nodes[2].mac : mac, w.now_ms);
        ck_assert_uint_eq(w.nodes[0].conflicts, 0);
        failover_fixture_run(&w, 4000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        if (!ours)
                return;
        ck_assert(again !=
                failover_is_foreign_host(w.nodes[0].failover, 0, again ? w.nodes[2].mac : mac, w.now_ms));
        /* By now, a new peer would have advertised its MAC addresses. */
        failover_on_announcement(w.nodes[0].failover, 0, mac, w.now_ms);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
}
END_TEST

/* n0 restarts during a gossip partition and knows no peers. It treats the owner of its VIP as a foreign
 * host until memberlist identifies that node. */
START_TEST(a_stranger_turns_out_to_be_a_member)
{
        struct failover_blocked_vip held;

        failover_fixture_init(&w, 3, LINES);
        for (size_t i = 1; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_start(&w, 0);
        /* End at various times between two probes for the foreign host. */
        failover_fixture_run(&w, 6000 + 500 * (uint64_t)_i);
        ck_assert_uint_eq(failover_get_blocked(w.nodes[0].failover, &held, 1), 2);
        ck_assert(held.foreign);
        failover_fixture_measure(&w);
        w.nodes[0].gossip_partition = 1;
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 1);
        failover_fixture_run(&w, 8000);
        ck_assert_uint_eq(w.silent_ms[0] + w.silent_ms[1], 0);
        ck_assert_uint_lt(w.double_ms[0] + w.double_ms[1], 10);
}
END_TEST

/* While n2 hands over to n1, a late announcement from n0 arrives. n2 must still fast-ping n1 as the owner. */
START_TEST(who_announces_late_is_not_the_owner)
{
        failover_fixture_init(&w, 3, A "=n1,n2,n0");
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 2);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        failover_fixture_start(&w, 1);
        failover_tick(w.nodes[2].failover, w.now_ms);
        ck_assert_int_eq(failover_get_state(w.nodes[2].failover, 0), FAILOVER_YIELDING);
        failover_on_announcement(w.nodes[2].failover, 0, w.nodes[0].mac, w.now_ms);
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
}
END_TEST

#define N0_EXCLUDED A "=n1,n2 " B "=n1,n2"

/* n0 learns that it is no longer a candidate, and the API server fails before any other node learns of
 * that. */
START_TEST(who_is_told_first_goes_on)
{
        failover_fixture_start_three(&w, LINES);
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_run(&w, 4000);
        ck_assert_uint_eq(w.nodes[0].handovers_delayed, 0);
        failover_fixture_run(&w, 60000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.nodes[0].handovers_delayed, 1);
        failover_fixture_set_candidates(&w, 1, N0_EXCLUDED);
        failover_fixture_set_candidates(&w, 2, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}
END_TEST

/* Only n0 knows that it is no longer a candidate. Its successor n1 dies, and n2 still considers n0 the
 * elected node. */
START_TEST(whom_it_is_kept_for_dies)
{
        failover_fixture_start_three(&w, LINES);
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_run(&w, 10000);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        failover_fixture_kill(&w, 2); /* no eligible candidate is left */
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
}
END_TEST

/* n1 would announce on a different LAN, so n0 cannot hear whether n1 has taken over. n0 stops after a
 * timeout. */
START_TEST(nothing_is_kept_for_who_is_not_heard)
{
        failover_fixture_init(&w, 3, LINES);
        w.nodes[1].other_subnet = w.nodes[2].other_subnet = true;
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_run(&w, 4000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
        ck_assert_uint_eq(w.nodes[0].handovers_delayed, 0);
        ck_assert_uint_eq(w.nodes[0].handover_ms, UINT32_MAX);
}
END_TEST

/* The LAN is partitioned, but gossip is not. When the LAN heals, each of the two nodes is yielding the VIP
 * to the other. */
START_TEST(two_who_keep_it_for_each_other)
{
        failover_fixture_start_three(&w, LINES);
        w.nodes[0].lan = 2;
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_set_candidates(&w, 1, N0_EXCLUDED);
        failover_fixture_run(&w, 3000);
        failover_fixture_set_candidates(&w, 1, A "=n0,n2 " B "=n1,n2");
        failover_fixture_run(&w, 2000 + 470 * (uint64_t)_i);
        ck_assert_int_eq(failover_get_state(w.nodes[0].failover, 0), FAILOVER_YIELDING);
        ck_assert_int_eq(failover_get_state(w.nodes[1].failover, 0), FAILOVER_YIELDING);
        w.nodes[0].lan = 1;
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_lt(w.double_ms[0], 9000);
        failover_fixture_set_candidates(&w, 1, N0_EXCLUDED);
        failover_fixture_set_candidates(&w, 2, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_eq(w.silent_ms[0], 0);
}
END_TEST

/* An update of n0's metadata was lost, so n1 wrongly believes that n0 is leaving. A push/pull resolves the
 * disagreement. */
START_TEST(two_who_differ_compare)
{
        const struct node_meta m = { .native = true, .leaving = true };
        struct failover_blocked_vip held;
        uint8_t bytes[NODE_META_MAX];

        failover_fixture_start_three(&w, LINES);
        ck_assert_int_eq(failover_update_peer(w.nodes[1].failover, "n0", FAILOVER_PEER_ALIVE,
                                 node_meta_decode(bytes, node_meta_encode(bytes, &m)), w.now_ms),
                0);
        failover_fixture_run(&w, 500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(failover_get_blocked(w.nodes[1].failover, &held, 1), 1);
        ck_assert_str_eq(held.node, "n0");
        failover_fixture_run(&w, 4000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(failover_get_blocked(w.nodes[1].failover, &held, 1), 0);
}
END_TEST

/* Two owners meet that cannot rank each other, as happens when both were beyond the end of the truncated
 * candidate list and all other candidates died. */
START_TEST(two_without_a_place_meet)
{
        failover_fixture_init(&w, 2, LINES);
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        for (size_t i = 0; i < 2; i++)
                w.nodes[i].gossip_partition = w.nodes[i].lan = (int)i + 1;
        failover_fixture_run(&w, 100000); /* long enough to forget the earlier ranking */
        failover_fixture_set_candidates(&w, 0, "10.0.0.9=n0");
        failover_fixture_set_candidates(&w, 1, "10.0.0.9=n1");
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 0, A "=n0 " B "=n0");
        failover_fixture_set_candidates(&w, 1, A "=n1 " B "=n1");
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 2), 1);
        w.nodes[1].lan = 1;
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 4000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0] + w.silent_ms[1], 0);
        ck_assert_uint_lt(w.double_ms[0], 3000);
        ck_assert_uint_lt(w.double_ms[1], 3000);
}
END_TEST

/* The machine of n0 is reinstalled, and returns as n2 with the same MAC address. */
START_TEST(a_machine_gets_another_name)
{
        const char *owner;

        failover_fixture_init(&w, 3, A "=n0,n2,n1");
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 7000);
        memcpy(w.nodes[2].mac, w.nodes[0].mac, sizeof(w.nodes[2].mac));
        failover_fixture_start(&w, 2);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        for (int i = 0; i < 2; i++) {
                ck_assert(failover_should_selftest(w.nodes[1].failover, 0, &owner));
                ck_assert_str_eq(owner, "n2");
                ck_assert(failover_is_owner_mac(w.nodes[1].failover, 0, w.nodes[2].mac));
                w.now_ms += 3600000;
                failover_fixture_set_candidates(&w, 1, A "=n2,n1"); /* n0 is forgotten */
                failover_fixture_run(&w, 1000);
        }
        /* If two nodes advertise the same MAC address, it stays with the node that was already alive. */
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 1000);
        ck_assert(failover_is_owner_mac(w.nodes[1].failover, 0, w.nodes[2].mac));
}
END_TEST

/* n1 is on a different LAN, so its unanswered probes prove nothing about n0. n1 takes over only when
 * memberlist declares n0 dead. */
START_TEST(who_cannot_hear_does_not_judge)
{
        const char *owner;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.nodes[1].other_subnet = true;
        w.nodes[1].lan = 2;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert(!failover_should_selftest(w.nodes[1].failover, 0, &owner));
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 2000);
        ck_assert(!failover_fixture_answers(&w, 1, A));
        w.nodes[0].gossip_partition = 1;
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 6000);
        ck_assert(failover_fixture_answers(&w, 1, A));
}
END_TEST

/* If two nodes share any subnet, the successor can probe for the owner, even if it is not on the VIP's
 * subnet. */
START_TEST(a_common_lan_is_enough)
{
        static const struct ip_prefix subnets[] = { { { IP_V4, { 10 } }, 8 }, { { IP_V4, { 172 } }, 8 } };
        struct node_meta_link link = { "eth0", { 2, 0, 0, 0, 0, 1 }, true, false, subnets, 2 };
        const struct node_meta m = { .native = true, .links = &link, .n_links = 1 };
        uint8_t bytes[NODE_META_MAX];
        const char *owner;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.nodes[1].other_subnet = true;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_update_peer(w.nodes[1].failover, "n0", FAILOVER_PEER_ALIVE,
                                 node_meta_decode(bytes, node_meta_encode(bytes, &m)), w.now_ms),
                0);
        failover_fixture_run(&w, 1000);
        ck_assert(failover_should_selftest(w.nodes[1].failover, 0, &owner));
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 600);
        ck_assert(failover_fixture_answers(&w, 1, A));
}
END_TEST

/* n0 has flapped and has a failback delay of one minute. n1 owns n0's VIP, dies and restarts, and n2 has
 * taken the VIP over in the meantime. */
START_TEST(who_has_come_hears_who_has_it)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.conf.failback_ms = 2000;
        failover_fixture_start(&w, 1);
        failover_fixture_start(&w, 2);
        failover_fixture_run(&w, 3000);
        w.conf.initial_failback_ms = 60000;
        failover_fixture_start(&w, 0);
        w.conf.initial_failback_ms = 0;
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        failover_fixture_measure(&w);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        /* The owner repeats its announcement periodically. */
        failover_on_announcement(w.nodes[1].failover, 0, w.nodes[2].mac, w.now_ms);
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_kill(&w, 2);
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_eq(w.silent_ms[0], 0);
}
END_TEST

static void knows_mac(size_t at, const char *node)
{
        const uint8_t(*macs)[6] = (const uint8_t(*)[6])w.nodes[0].mac;

        ck_assert_int_eq(failover_set_peer_macs(w.nodes[at].failover, node, macs, 1), 0);
}

/* A legacy speaker that owns VIPs is cut off from gossip. The other nodes declare it dead and get new
 * candidate lists and VIPs, but know its MAC address from the kernel's neighbor table. */
START_TEST(a_foreign_owner_is_held_for)
{
        struct failover_blocked_vip held;

        failover_fixture_init(&w, 3, LINES);
        w.nodes[0].legacy = true;
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_measure(&w);
        knows_mac(1, "n0");
        knows_mac(2, "n0");
        knows_mac(1, "n2"); /* ignored, because n2 advertises its own MAC addresses */
        ck_assert(failover_is_owner_mac(w.nodes[1].failover, 0, w.nodes[0].mac));
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 8000);
        failover_fixture_set_candidates(&w, 0, LINES " 10.0.0.3=n0");
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 1, A "=n1,n2 " B "=n1,n2 10.0.0.3=n1,n2");
        failover_fixture_set_candidates(&w, 2, A "=n1,n2 " B "=n1,n2 10.0.0.3=n1,n2");
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.3", 1), 0);
        ck_assert_uint_eq(w.double_ms[0] + w.silent_ms[0], 0);
        ck_assert_uint_eq(w.nodes[1].conflicts + w.nodes[2].conflicts, 0);
        ck_assert_uint_ge(w.nodes[1].blocked, 1);
        ck_assert_uint_ge(failover_get_blocked(w.nodes[1].failover, &held, 1), 1);
        ck_assert(!held.foreign);
        ck_assert_str_eq(held.node, "n0");
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 1600);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.3", 1), 1);
}
END_TEST

START_TEST(macs_without_memory)
{
        const uint8_t(*macs)[6] = (const uint8_t(*)[6])w.nodes[0].mac;
        struct failover *d;

        failover_fixture_init(&w, 2, LINES);
        w.nodes[0].legacy = true;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        d = w.nodes[1].failover;
        ck_assert(!failover_is_owner_mac(d, 0, w.nodes[0].mac));
        alloc_fault_arm(0);
        ck_assert_int_eq(failover_set_peer_macs(d, "n0", macs, 1), -ENOMEM);
        ck_assert(alloc_fault_disarm());
        ck_assert_int_eq(failover_set_peer_macs(d, "n0", macs, 1), 0);
        /* An empty list keeps the known addresses. */
        ck_assert_int_eq(failover_set_peer_macs(d, "n0", macs, 0), 0);
        ck_assert_int_eq(failover_set_peer_macs(d, "n9", macs, 1), 0);
        failover_fixture_run(&w, 1000);
        ck_assert(failover_is_owner_mac(d, 0, w.nodes[0].mac));
}
END_TEST

/* n0 is a member, but has no desired set because it cannot reach the API server. */
START_TEST(who_knows_no_lines_is_given_nothing)
{
        failover_fixture_start_three(&w, LINES);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        w.start_without_set = true;
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        for (size_t i = 1; i < 3; i++)
                failover_fixture_set_candidates(&w, i, LINES " 10.0.0.3=n0,n1,n2");
        failover_fixture_run(&w, 500);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.3", 1), 1);
        failover_fixture_set_candidates(&w, 0, LINES " 10.0.0.3=n0,n1,n2");
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_owner(&w, "10.0.0.3", 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}
END_TEST

/* A desired set restored from before a restart counts as a desired set, so the node may resume announcing
 * its VIPs. */
START_TEST(a_kept_set_is_a_set)
{
        CLEANUP(desired_freep) struct desired *set = NULL;
        struct failover_flags flags;
        struct ip ip;

        failover_fixture_init(&w, 1, A "=n0");
        w.start_without_set = true;
        failover_fixture_start(&w, 0);
        ck_assert(w.nodes[0].advertised_flags.leaving);
        ck_assert_int_eq(ip_parse(&ip, A), 0);
        ck_assert_int_eq(desired_new(&set, 1), 0);
        ck_assert_int_eq(desired_add(set, &ip, NULL, 0), 0);
        set->vips[0].probe_first = true;
        desired_seal(set);
        ck_assert_int_eq(failover_set_desired(w.nodes[0].failover, set, w.now_ms), 0);
        ck_assert(failover_get_flags(w.nodes[0].failover, &flags) && !flags.leaving);
        failover_fixture_kill(&w, 0);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("duty_members");
        TCase *t = tcase_create("duty_members");

        tcase_add_checked_fixture(t, NULL, end);
        tcase_add_test(t, the_dead_are_no_strangers);
        tcase_add_test(t, who_answers_is_the_holder);
        tcase_add_loop_test(t, a_healed_lan_knows_who_was_first, 0, 10);
        tcase_add_test(t, a_healed_lan_gives_all_back);
        tcase_add_test(t, the_first_in_line_is_forgotten_last);
        tcase_add_test(t, an_old_miss_is_forgotten);
        tcase_add_loop_test(t, who_has_just_come_is_no_stranger, 0, 4);
        tcase_add_test(t, who_announces_late_is_not_the_owner);
        tcase_add_test(t, who_is_told_first_goes_on);
        tcase_add_test(t, whom_it_is_kept_for_dies);
        tcase_add_test(t, nothing_is_kept_for_who_is_not_heard);
        tcase_add_loop_test(t, two_who_keep_it_for_each_other, 0, 20);
        tcase_add_test(t, two_who_differ_compare);
        tcase_add_test(t, two_without_a_place_meet);
        tcase_add_loop_test(t, a_stranger_turns_out_to_be_a_member, 0, 10);
        tcase_add_test(t, a_machine_gets_another_name);
        tcase_add_test(t, who_cannot_hear_does_not_judge);
        tcase_add_test(t, a_common_lan_is_enough);
        tcase_add_test(t, who_has_come_hears_who_has_it);
        tcase_add_test(t, a_foreign_owner_is_held_for);
        tcase_add_test(t, macs_without_memory);
        tcase_add_test(t, who_knows_no_lines_is_given_nothing);
        tcase_add_test(t, a_kept_set_is_a_set);
        suite_add_tcase(s, t);
        return s;
}

int main(void)
{
        return unit_main(suite());
}
