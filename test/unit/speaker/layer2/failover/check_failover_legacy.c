/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the failover state machine in a cluster that includes legacy speakers (MetalLB's Go speaker). A
 * legacy speaker ignores link state, failback delays and probes: it answers for every VIP for which it is
 * the first alive candidate. A metallb-c speaker is called native here. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/failover/failover.h"
#include "test/lib/speaker/failover_fixture.h"
#include "test/lib/unit.h"

#define A "10.0.0.1"
#define B "10.0.0.2"
#define C "10.0.0.3"
#define D "10.0.0.4"

static struct failover_fixture w;
static int iteration; /* iteration of a loop test, for failure messages */
static bool two_networks; /* VIPs are announced on a different network than the node addresses */

static void teardown(void)
{
        two_networks = false;
        failover_fixture_fini(&w);
}

/* Gives each node the MAC addresses of the legacy speakers, as the kernel's neighbor table would: the MAC
 * address of the interface that has the node's own IP address. */
static void learn_legacy_macs(void)
{
        for (size_t i = 0; i < w.n; i++)
                for (size_t k = 0; k < w.n; k++)
                        if (w.nodes[i].failover && w.nodes[k].legacy) {
                                const char name[] = { 'n', (char)('0' + k), '\0' };
                                uint8_t mac[1][6];

                                memcpy(mac[0], w.nodes[k].mac, 6);
                                mac[0][1] = two_networks;
                                failover_add_peer_macs(w.nodes[i].failover, name, mac, 1);
                        }
}

static void start_node(size_t i, bool legacy)
{
        w.nodes[i].legacy = legacy;
        failover_fixture_start(&w, i);
        failover_fixture_run(&w, 200);
        learn_legacy_macs();
}

static void expect_owner(const char *step, const char *ip, int owner)
{
        ck_assert_msg(failover_fixture_owner(&w, ip, 1) == owner, "round %d, %s: %s is node %d's, not %d's",
                iteration, step, ip, failover_fixture_owner(&w, ip, 1), owner);
}

#define CANDIDATES A "=n0,n1,n2 " B "=n1,n2,n0 " C "=n2,n0,n1 " D "=n0,n2,n1"

/* Checks that each VIP is owned by its first candidate, and that no move involving a native speaker caused
 * a noticeable outage or time with two owners. */
static void expect_settled(const char *step)
{
        failover_fixture_run(&w, 3000);
        expect_owner(step, A, 0);
        expect_owner(step, B, 1);
        expect_owner(step, C, 2);
        expect_owner(step, D, 0);
        for (size_t v = 0; v < 4; v++)
                ck_assert_msg(w.double_ms[v] < 20 && w.silent_ms[v] < 50,
                        "round %d, %s: address %zu: %d ms of two, %d ms of none", iteration, step, v + 1,
                        (int)w.double_ms[v], (int)w.silent_ms[v]);
        for (size_t i = 0; i < 3; i++)
                ck_assert_uint_eq(
                        w.nodes[i].blocked + w.nodes[i].conflicts + w.nodes[i].handovers_delayed, 0);
        failover_fixture_measure(&w);
}

/* A rolling upgrade from legacy to native speakers, and a rollback. A legacy speaker exits some time after
 * its leave message, and reacts to changes with a delay. Nodes are replaced in ascending and in descending
 * order. */
TEST(rolling_upgrade_and_rollback, .rows = 40)
{
        static const uint64_t slow_ms[] = { 1, 10, 35, 100, 300 };
        bool down = _i >= 20;

        iteration = _i;
        failover_fixture_init(&w, 3, CANDIDATES);
        w.conf.failback_ms = 2000;
        w.conf.probes = _i % 4 == 3 ? 0 : FAILOVER_CONFLICT_PROBES;
        w.legacy_delay_ms = slow_ms[_i % 5];
        for (size_t i = 0; i < 3; i++)
                start_node(i, true);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        for (size_t k = 0; k < 3; k++) {
                size_t i = down ? 2 - k : k;

                failover_fixture_send_leave(&w, i);
                failover_fixture_run(&w, w.legacy_delay_ms + 100 + 17 * (uint64_t)_i);
                failover_fixture_kill(&w, i);
                failover_fixture_run(&w, 1000);
                start_node(i, false);
                expect_settled("ours has come");
        }
        for (size_t k = 0; k < 3; k++) {
                size_t i = down ? 2 - k : k;

                failover_fixture_leave(&w, i);
                failover_fixture_run(&w, 150);
                failover_fixture_send_leave(&w, i);
                failover_fixture_run(&w, 1000);
                failover_fixture_kill(&w, i);
                start_node(i, true);
                expect_settled("theirs is back");
        }
}

/* Native speakers choose among themselves by link state. Legacy speakers know only the candidate order, so
 * that order decides between a native and a legacy speaker. */
static const struct {
        const char *what, *candidates;
        int legacy, linkless, other_subnet, leaves; /* node indexes; -1: none */
        int owner;
} link_cases[] = {
        { "the order", "n0,n1,n2", 2, -1, -1, -1, 0 },
        { "the second has the link", "n0,n1,n2", 2, 0, -1, -1, 1 },
        { "the second has the subnet", "n0,n1,n2", 2, -1, 0, -1, 1 },
        { "only the last native speaker has the link", "n0,n2,n1", 2, 0, -1, -1, 1 },
        { "a legacy speaker is first", "n2,n0,n1", 2, -1, -1, -1, 2 },
        { "a legacy speaker is first, and has no link", "n2,n0,n1", 2, 2, -1, -1, -1 },
        { "a legacy speaker follows a leaving speaker", "n0,n2,n1", 2, -1, -1, 0, 2 },
        { "a native speaker follows a leaving speaker", "n0,n1,n2", 2, -1, -1, 0, 1 },
};

TEST(link_state_counts_only_among_native_speakers, .rows = ARRAY_LEN(link_cases))
{
        char candidates[64];

        (void)snprintf(candidates, sizeof(candidates), A "=%s", link_cases[_i].candidates);
        failover_fixture_init(&w, 3, candidates);
        if (link_cases[_i].linkless >= 0)
                w.nodes[link_cases[_i].linkless].no_carrier = true;
        if (link_cases[_i].other_subnet >= 0)
                w.nodes[link_cases[_i].other_subnet].other_subnet = true;
        for (int i = 0; i < 3; i++)
                start_node((size_t)i, i == link_cases[_i].legacy);
        failover_fixture_run(&w, 6000);
        if (link_cases[_i].leaves >= 0) {
                failover_fixture_leave(&w, (size_t)link_cases[_i].leaves);
                failover_fixture_run(&w, 150);
                failover_fixture_send_leave(&w, (size_t)link_cases[_i].leaves);
                failover_fixture_run(&w, 1000);
        }
        expect_owner(link_cases[_i].what, A, link_cases[_i].owner);
}

/* During its failback delay, a native speaker leaves a VIP with another native speaker, but takes a VIP
 * from a legacy speaker at once. */
TEST(failback_delay_applies_only_among_native_speakers)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2 " B "=n0,n2,n1");
        w.conf.failback_ms = 2000;
        start_node(2, true);
        start_node(1, false);
        failover_fixture_run(&w, 3000);
        expect_owner("before", A, 1);
        expect_owner("before", B, 2);
        failover_fixture_measure(&w);
        start_node(0, false);
        failover_fixture_run(&w, 1000);
        expect_owner("at once", B, 0);
        expect_owner("not yet", A, 1);
        failover_fixture_run(&w, 2000);
        expect_owner("then", A, 0);
        for (size_t v = 0; v < 2; v++)
                ck_assert_msg(w.double_ms[v] < 20 && w.silent_ms[v] < 50, "%zu: %d ms of two, %d ms of none",
                        v, (int)w.double_ms[v], (int)w.silent_ms[v]);
}

/* A VIP moves to a legacy speaker and back, and one of the two nodes learns of each move later than the
 * other. The legacy speaker announces from an unknown MAC address, which must not be reported as a
 * conflict. */
TEST(legacy_speaker_on_second_network_is_no_conflict, .rows = 6)
{
        static const struct {
                size_t first;
                uint64_t later_ms;
        } moves[] = { { 0, 0 }, { 0, 300 }, { 0, 1500 }, { 1, 20 }, { 1, 300 }, { 1, 1500 } };
        static const char *const candidates[] = { A "=n1,n0", A "=n0,n1" };
        size_t first = moves[_i].first;

        two_networks = true;
        failover_fixture_init(&w, 2, candidates[1]);
        w.legacy_delay_ms = 100;
        start_node(1, true);
        start_node(0, false);
        failover_fixture_run(&w, 5000);
        for (int to = 1; to >= 0; to--) {
                failover_fixture_set_candidates(&w, first, candidates[!to]);
                failover_fixture_run(&w, moves[_i].later_ms);
                failover_fixture_set_candidates(&w, !first, candidates[!to]);
                failover_fixture_run(&w, 5000);
                expect_owner("then", A, to);
        }
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[0].foreign_claims, 0);
}

/* A foreign host is reported even if the cluster has a legacy speaker, whether or not that speaker's MAC
 * address is known. */
TEST(foreign_host_is_reported_despite_legacy_speaker, .rows = 6)
{
        static const uint8_t mac[6] = { 0xde, 0xad, 0, 0, 0, 1 };
        const bool owning = _i % 3 == 0, defends = _i % 3 != 1;
        struct failover_blocked_vip blocked;

        two_networks = _i >= 3;
        /* In case 2, the legacy speaker could be the previous owner, so the VIP counts as used. */
        failover_fixture_init(&w, 3, _i % 3 == 2 ? A "=n0,n2,n1" : A "=n0,n1,n2");
        w.conf.policy = defends ? FAILOVER_POLICY_DEFEND : FAILOVER_POLICY_YIELD;
        start_node(2, true);
        start_node(1, false);
        failover_fixture_run(&w, 4000);
        w.foreign_ip = owning ? nullptr : A;
        if (!owning)
                failover_fixture_kill(&w, 1);
        start_node(0, false);
        failover_fixture_run(&w, 6000);
        if (owning) {
                w.foreign_ip = A;
                failover_fixture_claim(&w, 0, mac);
                failover_fixture_run(&w, 2100);
                ck_assert_uint_eq(w.nodes[0].foreign_claims, 1);
        }
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert_uint_eq(w.nodes[0].blocked, 0);
        expect_owner("then", A, defends ? 0 : -1);
        ck_assert(
                defends || (failover_get_blocked(w.nodes[0].failover, &blocked, 1) == 1 && blocked.foreign));
}

/* The legacy speaker has an outdated view of the cluster, or none, and keeps answering. The elected node
 * reports that once, and waits. */
TEST(legacy_owner_that_keeps_answering_blocks_takeover)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.legacy_delay_ms = 10000;
        start_node(1, true);
        failover_fixture_run(&w, 11000);
        failover_fixture_measure(&w);
        start_node(0, false);
        failover_fixture_run(&w, 1500);
        ck_assert_uint_eq(w.nodes[0].blocked, 0);
        failover_fixture_run(&w, 4000);
        ck_assert_uint_eq(w.nodes[0].blocked, 1);
        failover_fixture_run(&w, 6000);
        expect_owner("then", A, 0);
        ck_assert_uint_eq(w.nodes[0].blocked, 1);
        ck_assert_uint_eq(w.nodes[0].conflicts, 0);
        ck_assert_uint_eq(w.double_ms[0], 0);
        ck_assert_uint_lt(w.silent_ms[0], 1500);
}

/* The successor also waits if a legacy speaker keeps answering after its leave message, because its
 * process does not exit or because the message was replayed. */
TEST(legacy_owner_that_answers_after_leaving_blocks_takeover)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        start_node(0, true);
        start_node(1, false);
        start_node(2, false);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        failover_fixture_send_leave(&w, 0);
        failover_fixture_run(&w, 20000);
        expect_owner("it goes on", A, 0);
        ck_assert_uint_eq(w.nodes[1].blocked, 1);
        ck_assert_uint_eq(w.silent_ms[0] + w.double_ms[0], 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 1500);
        expect_owner("it has ended", A, 1);
}

/* More VIPs move than the probe rate limit allows for. Two nodes then answer for some VIPs until the
 * legacy speaker learns of the move. */
TEST(many_vips_move_at_once)
{
        const char *candidates = failover_fixture_many(1000, "n0,n1");
        unsigned answers = 0;

        failover_fixture_init(&w, 2, candidates);
        w.legacy_delay_ms = 100;
        start_node(1, true);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        start_node(0, false);
        failover_fixture_run(&w, 100);
        for (size_t i = 0; i < 1000; i++)
                answers += failover_state_answers(failover_get_state(w.nodes[0].failover, i));
        ck_assert_uint_eq(answers, 1000);
        for (size_t v = 0; v < FAILOVER_FIXTURE_VIPS; v++)
                ck_assert_msg(w.silent_ms[v] < 50 && w.double_ms[v] <= 110, "%zu: %d, %d", v,
                        (int)w.silent_ms[v], (int)w.double_ms[v]);
}

/* After any sequence of faults, each VIP ends up with the owner that both native and legacy speakers
 * expect. */
TEST(random_faults_converge, .rows = 60)
{
        unsigned seed = (unsigned)_i * 7919u + 1;

        iteration = _i;
        failover_fixture_init(&w, 4, A "=n0,n1,n2,n3 " B "=n2,n3,n1,n0 " C "=n3,n0,n2,n1");
        w.conf.failback_ms = _i % 2 ? 2000 : 0;
        w.legacy_delay_ms = (uint64_t)rand_r(&seed) % 300;
        for (size_t i = 0; i < 4; i++)
                start_node(i, i == 3 || (i == 1 && _i % 3 == 0));
        for (unsigned step = 0; step < 20; step++) {
                size_t i = (size_t)rand_r(&seed) % 4;
                struct failover_fixture_node *n = &w.nodes[i];
                unsigned what = (unsigned)rand_r(&seed) % 6;

                if (!n->failover)
                        start_node(i, n->legacy);
                else if (what == 0)
                        failover_fixture_kill(&w, i);
                else if (what == 1)
                        n->gossip_partition = 1 + rand_r(&seed) % 2;
                else if (what == 2)
                        n->lan = 1 + rand_r(&seed) % 2;
                else if (what == 3 && n->left_ms == 0)
                        failover_fixture_send_leave(&w, i);
                else if (what > 3 && !n->legacy)
                        failover_fixture_stop(&w, i, !n->stopped);
                failover_fixture_run(&w, (uint64_t)rand_r(&seed) % 3000);
        }
        for (size_t i = 0; i < 4; i++) {
                w.nodes[i].gossip_partition = w.nodes[i].lan = 1;
                if (w.nodes[i].left_ms != 0)
                        failover_fixture_kill(&w, i);
                if (!w.nodes[i].failover)
                        start_node(i, w.nodes[i].legacy);
                if (w.nodes[i].stopped)
                        failover_fixture_stop(&w, i, false);
        }
        learn_legacy_macs();
        failover_fixture_run(&w, 15000);
        while (failover_failback_deadline(w.nodes[0].failover) != 0) /* Each fault has doubled the delay. */
                failover_fixture_run(&w, 2000);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 5000);
        expect_owner("in the end", A, 0);
        expect_owner("in the end", B, 2);
        expect_owner("in the end", C, 3);
        for (size_t v = 0; v < 3; v++)
                ck_assert_uint_eq(w.silent_ms[v] + w.double_ms[v], 0);
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
