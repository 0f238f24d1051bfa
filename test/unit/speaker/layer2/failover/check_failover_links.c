/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the failover state machine when links have recently failed, and when nodes learn of API
 * changes at different times. */
#include "common/base/buf.h"
#include "common/base/rng.h"
#include "speaker/layer2/failover/failover.h"
#include "test/lib/speaker/failover_test.h"
#include "test/lib/unit.h"

#define B           "10.0.0.2"
#define CANDIDATES  A "=n0,n1,n2"
#define N0_EXCLUDED A "=n1,n2"
constexpr int DELAY_MS = 30000;

/* Starts three nodes with a failback delay, and lets the first delay pass. */
static void start_with_delay(const char *candidates)
{
        failover_fixture_init(&w, 3, candidates);
        w.conf.failback_ms = DELAY_MS;
        failover_fixture_start_all(&w, DELAY_MS + 1000);
}

/* The link of node @i fails for longer than T, which starts the node's failback delay. */
static void flap(size_t i)
{
        failover_fixture_set_link(&w, i, false);
        failover_fixture_run(&w, FAILOVER_TIME_MS + 20);
        failover_fixture_set_link(&w, i, true);
        failover_fixture_run(&w, 20);
}

/* A switch restarts, so all links fail and return together. */
static void flap_all(void)
{
        for (int up = 0; up < 2; up++) {
                for (size_t i = 0; i < 3; i++)
                        failover_fixture_set_link(&w, i, up);
                failover_fixture_run(&w, 100);
        }
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_measure(&w);
}

static void set_view(size_t i, bool excluded, const char *candidates)
{
        w.nodes[i].ineligible = excluded;
        failover_fixture_set_candidates(&w, i, candidates);
}

static void expect_owner_without_outage(int node)
{
        EXPECT_HANDOVER(node, 10);
}

/* A switch has restarted, so all nodes are in their failback delay, and one of its ports stays down. Gossip uses a
 * separate network. The other nodes wait for M, because that port might be the last one to come up. */
TEST(recovered_link_beats_no_link)
{
        start_with_delay(CANDIDATES);
        for (size_t i = 0; i < 3; i++)
                failover_fixture_set_link(&w, i, false);
        failover_fixture_run(&w, 100);
        for (size_t i = 1; i < 3; i++)
                failover_fixture_set_link(&w, i, true);
        failover_fixture_run(&w, FAILOVER_METALLB_MS - 100);
        ck_assert_int_eq(w.nodes[1].announced, 0);
        failover_fixture_run(&w, 200);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

TEST(recovered_link_replaces_a_link_that_fails_later_after_t)
{
        start_with_delay(CANDIDATES);
        flap_all();
        failover_fixture_set_link(&w, 0, false);
        failover_fixture_run(&w, FAILOVER_TIME_MS + 20);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

TEST(stable_link_beats_recovered_link)
{
        start_with_delay(CANDIDATES);
        flap(1);
        flap(0);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, DELAY_MS - 1000);
        expect_owner_without_outage(2);
        failover_fixture_run(&w, 2000);
        expect_owner_without_outage(0);
}

/* Clients can hear the node on the VIP's subnet, and may not hear the other nodes. */
TEST(recovered_link_on_subnet_beats_link_on_other_subnet)
{
        start_with_delay(CANDIDATES);
        for (size_t i = 1; i < 3; i++) {
                w.nodes[i].other_subnet = true;
                failover_fixture_set_link(&w, i, true);
        }
        flap(0);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 10000);
        expect_owner_without_outage(0);
}

/* n0 must hand the VIP over, because it is no longer the first candidate (case 0) or no longer a candidate
 * at all. In their own views the other nodes rank lower or are no candidates, so n0 keeps answering. */
TEST(handover_waits_on_recovered_links_too, .rows = 2)
{
        start_with_delay(CANDIDATES);
        flap_all();
        for (size_t i = 1; i < 3; i++)
                failover_fixture_set_candidates(&w, i, _i == 0 ? CANDIDATES : A "=n0");
        failover_fixture_set_candidates(&w, 0, _i == 0 ? A "=n1,n0,n2" : N0_EXCLUDED);
        failover_fixture_run(&w, 60000);
        expect_owner_without_outage(0);
        ck_assert_uint_eq(w.nodes[0].handovers_delayed, 1);
}

TEST(ineligible_node_is_skipped, .rows = 2)
{
        failover_fixture_start_three(&w, CANDIDATES);
        w.partial = _i;
        set_view(0, true, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        expect_owner_without_outage(1);
        set_view(0, false, CANDIDATES);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_eq(
                w.nodes[0].acquired[FAILOVER_CAUSE_HANDOVER] + w.nodes[1].acquired[FAILOVER_CAUSE_HANDOVER],
                2);
        ck_assert_uint_eq(w.nodes[1].blocked, 0);
}

/* n0 was excluded and has not learned that the exclusion has ended. The other nodes have, so n0 is their
 * first candidate. When the owner n1 dies, n2 must not wait for n0. */
TEST(takeover_skips_node_with_outdated_exclusion)
{
        failover_fixture_start_three(&w, CANDIDATES);
        for (size_t i = 0; i < 3; i++)
                set_view(i, i == 0, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 1, CANDIDATES);
        failover_fixture_set_candidates(&w, 2, CANDIDATES);
        failover_fixture_run(&w, 10000);
        expect_owner_without_outage(1);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
}

TEST(owner_keeps_vip_if_all_nodes_are_ineligible)
{
        failover_fixture_start_three(&w, CANDIDATES);
        set_view(2, true, A "=n0,n1");
        set_view(1, true, A "=n0,n2");
        set_view(0, true, N0_EXCLUDED);
        failover_fixture_run(&w, 60000);
        expect_owner_without_outage(0);
}

/* n2 is excluded, or its link has flapped. n2 would hand B over to n0, which does not know B.
 * That must not delay n1 when n0 dies. */
TEST(yielding_node_does_not_delay_takeover, .rows = 8)
{
        start_with_delay(CANDIDATES " " B "=n2,n0,n1");
        failover_fixture_set_candidates(&w, 0, CANDIDATES);
        if (_i % 2 == 0)
                set_view(2, true, A "=n0,n1 " B "=n0,n1");
        else
                flap(2);
        failover_fixture_run(&w, 2000 + 100 * (uint64_t)(_i / 2));
        failover_fixture_measure(&w);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
        ck_assert_uint_eq(w.silent_ms[1], 0);
}

/* The probes of a yielding node also must not delay a successor that has just started and probes before
 * first use. */
TEST(yielding_node_does_not_delay_new_successor)
{
        failover_fixture_start_three(&w, A "=n0,n1");
        failover_fixture_kill(&w, 1);
        failover_fixture_set_all(&w, A "=n1,n0");
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 2000);
        expect_owner_without_outage(1);
}

/* After a partition, n0 answers on the LAN again before it has answered a ping, and then dies. */
TEST(briefly_recovered_owner_is_replaced_quickly)
{
        failover_fixture_start_three(&w, CANDIDATES);
        w.nodes[0].gossip_partition = w.nodes[0].lan = 2;
        failover_fixture_run(&w, 700);
        w.nodes[0].lan = 1;
        failover_fixture_run(&w, 1200);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
}

/* The takeover has been blocked by a gossip partition for a while, and then the owner stalls. */
TEST(established_block_ends_after_one_second)
{
        failover_fixture_start_three(&w, CANDIDATES);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 3000);
        failover_fixture_freeze(&w, 0, true);
        failover_fixture_run(&w, 750);
        ck_assert(!failover_fixture_answers(&w, 1, A));
        failover_fixture_run(&w, 300);
        ck_assert(failover_fixture_answers(&w, 1, A));
}

/* n1 and n2 each believe that the other is excluded, so both take the VIP from n0. */
TEST(two_successors_agree_within_a_second, .rows = 4)
{
        failover_fixture_start_three(&w, CANDIDATES);
        failover_fixture_set_candidates(&w, 1, A "=n1");
        failover_fixture_run(&w, 100 * (uint64_t)_i);
        failover_fixture_set_candidates(&w, 2, A "=n2");
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_run(&w, 10000);
        ck_assert_int_gt(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_lt(w.double_ms[0], 1000);
}

static const char *const orders[] = { "012", "021", "102", "120", "201", "210" };

/* Gives node @i a random view of the cluster: which node is excluded, and which additional VIPs exist. */
static void set_random_view(size_t i, struct rng *rng)
{
        CLEANUP(buf_fini) struct buf candidates = {};
        uint64_t excluded = rng_below(rng, 6);

        for (size_t k = 0; k < ARRAY_LEN(orders); k++) {
                const char *before = "=";

                if (k > 0 && rng_below(rng, 3) == 0)
                        continue;
                buf_addf(&candidates, "%s10.0.0.%zu", k > 0 ? " " : "", k + 1);
                for (const char *node = orders[k]; *node; node++)
                        if ((uint64_t)(*node - '0') != excluded) {
                                buf_addf(&candidates, "%sn%c", before, *node);
                                before = ",";
                        }
        }
        set_view(i, excluded == i, buf_str(&candidates));
}

/* An unreliable API server leaves each node with a view from a different time. Then the owner of A dies. */
TEST(takeover_works_with_random_views, .rows = 100)
{
        struct rng rng = { (uint64_t)_i };
        int owner;

        start_with_delay(CANDIDATES);
        for (unsigned n = 0; n < 8; n++) {
                size_t i = rng_below(&rng, 3);

                if (rng_below(&rng, 4) == 0)
                        flap(i);
                else
                        set_random_view(i, &rng);
                failover_fixture_run(&w, rng_below(&rng, 3000));
        }
        failover_fixture_run(&w, 2000);
        owner = failover_fixture_owner(&w, A, 1);
        ck_assert_int_ge(owner, 0);
        failover_fixture_kill(&w, (size_t)owner);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 8000);
        if (w.nodes[(owner + 1) % 3].ineligible && w.nodes[(owner + 2) % 3].ineligible)
                ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
        else
                ck_assert_uint_lt(w.silent_ms[0], 1300);
}

UNIT_MAIN(.teardown = teardown);
