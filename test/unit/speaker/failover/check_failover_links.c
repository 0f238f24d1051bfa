/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the failover state machine when links are dampened after flapping, and when nodes learn of API
 * changes at different times. */
#include "common/base/buf.h"
#include "common/base/rng.h"
#include "speaker/failover/failover.h"
#include "test/lib/speaker/failover_fixture.h"
#include "test/lib/unit.h"

#define A           "10.0.0.1"
#define B           "10.0.0.2"
#define LINES       A "=n0,n1,n2"
#define N0_EXCLUDED A "=n1,n2"

static struct failover_fixture w;

static void end(void)
{
        failover_fixture_fini(&w);
}

static void shake(size_t i, bool shaky)
{
        w.nodes[i].dampened = shaky;
        failover_fixture_set_link(&w, i, true);
}

static void shake_all(void)
{
        for (size_t i = 0; i < 3; i++)
                shake(i, true);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_measure(&w);
}

static void exclude(size_t i, bool out, const char *lines)
{
        w.nodes[i].ineligible = out;
        failover_fixture_set_candidates(&w, i, lines);
}

static void expect_smoothly_at(int node)
{
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), node);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}

/* A switch has restarted, so all links are dampened, and one of its ports stays down. Gossip uses a
 * separate network. */
START_TEST(a_shaky_link_is_better_than_none)
{
        failover_fixture_start_three(&w, LINES);
        shake_all();
        failover_fixture_set_link(&w, 0, false);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 300);
}
END_TEST

START_TEST(a_trusted_link_is_better_than_a_shaky_one)
{
        failover_fixture_start_three(&w, LINES);
        shake_all();
        shake(2, false);
        failover_fixture_run(&w, 1000);
        expect_smoothly_at(2);
        shake(0, false);
        failover_fixture_run(&w, 1000);
        expect_smoothly_at(0);
}
END_TEST

/* Clients can hear the node on the VIP's subnet, and may not hear the other nodes. */
START_TEST(a_shaky_link_on_the_subnet_is_better_than_one_elsewhere)
{
        failover_fixture_start_three(&w, LINES);
        for (size_t i = 1; i < 3; i++) {
                w.nodes[i].other_subnet = true;
                failover_fixture_set_link(&w, i, true);
        }
        shake(0, true);
        failover_fixture_run(&w, 10000);
        expect_smoothly_at(0);
}
END_TEST

/* n0 must hand the VIP over, because it is no longer the first candidate (case 0) or no longer a candidate
 * at all. No other node learns of the change, so n0 keeps answering. */
START_TEST(on_shaky_links_it_is_kept_too)
{
        failover_fixture_start_three(&w, LINES);
        shake_all();
        failover_fixture_set_candidates(&w, 0, _i == 0 ? A "=n1,n0,n2" : N0_EXCLUDED);
        failover_fixture_run(&w, 60000);
        expect_smoothly_at(0);
        ck_assert_uint_eq(w.nodes[0].handovers_delayed, 1);
}
END_TEST

START_TEST(who_is_out_is_passed_over)
{
        failover_fixture_start_three(&w, LINES);
        w.partial = _i;
        exclude(0, true, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        expect_smoothly_at(1);
        exclude(0, false, LINES);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.silent_ms[0], 0);
        ck_assert_uint_eq(
                w.nodes[0].acquired[FAILOVER_CAUSE_HANDOVER] + w.nodes[1].acquired[FAILOVER_CAUSE_HANDOVER],
                2);
        ck_assert_uint_eq(w.nodes[1].blocked, 0);
}
END_TEST

/* n0 was excluded and has not learned that the exclusion has ended. The other nodes have, so n0 is their
 * first candidate. When the owner n1 dies, n2 must not wait for n0. */
START_TEST(who_thinks_it_is_out_is_not_waited_for)
{
        failover_fixture_start_three(&w, LINES);
        for (size_t i = 0; i < 3; i++)
                exclude(i, i == 0, N0_EXCLUDED);
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 1, LINES);
        failover_fixture_set_candidates(&w, 2, LINES);
        failover_fixture_run(&w, 10000);
        expect_smoothly_at(1);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
}
END_TEST

START_TEST(where_all_think_so_it_is_kept)
{
        failover_fixture_start_three(&w, LINES);
        exclude(2, true, A "=n0,n1");
        exclude(1, true, A "=n0,n2");
        exclude(0, true, N0_EXCLUDED);
        failover_fixture_run(&w, 60000);
        expect_smoothly_at(0);
}
END_TEST

/* n2 is excluded, or its link is dampened. n2 hands B over to n0, which does not know B, so n2 keeps
 * probing for B. These probes must not delay n1, although n2 ranks higher for B. n0 dies at various times
 * between two probes. */
START_TEST(who_gives_away_holds_up_nobody)
{
        failover_fixture_start_three(&w, LINES " " B "=n2,n0,n1");
        failover_fixture_set_candidates(&w, 0, LINES);
        if (_i % 2 == 0)
                exclude(2, true, A "=n0,n1 " B "=n0,n1");
        else
                shake(2, true);
        failover_fixture_run(&w, 2000 + 100 * (uint64_t)(_i / 2));
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(failover_fixture_owner(&w, B, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 400);
        ck_assert_uint_eq(w.silent_ms[1], 0);
}
END_TEST

/* The probes of a yielding node also must not delay a successor that has just started and probes before
 * first use. */
START_TEST(nor_its_own_heir)
{
        failover_fixture_start_three(&w, A "=n0,n1");
        failover_fixture_kill(&w, 1);
        shake(0, true);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 2000);
        expect_smoothly_at(1);
}
END_TEST

/* After a partition, n0 answers on the LAN again before it has answered a ping, and then dies. */
START_TEST(who_returns_for_a_moment_is_not_waited_for_long)
{
        failover_fixture_start_three(&w, LINES);
        w.nodes[0].gossip_partition = w.nodes[0].lan = 2;
        failover_fixture_run(&w, 700);
        w.nodes[0].lan = 1;
        failover_fixture_run(&w, 1200);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 600);
}
END_TEST

/* The takeover has been blocked by a gossip partition for a while, and then the owner stalls. */
START_TEST(an_old_hold_lasts_a_second)
{
        failover_fixture_start_three(&w, LINES);
        w.nodes[0].gossip_partition = 2;
        failover_fixture_run(&w, 3000);
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, 750);
        ck_assert(!failover_fixture_answers(&w, 1, A));
        failover_fixture_run(&w, 300);
        ck_assert(failover_fixture_answers(&w, 1, A));
}
END_TEST

/* n1 and n2 each believe that the other is excluded, so both take the VIP from n0. */
START_TEST(two_heirs_agree_within_a_second)
{
        failover_fixture_start_three(&w, LINES);
        failover_fixture_set_candidates(&w, 1, A "=n1");
        failover_fixture_run(&w, 100 * (uint64_t)_i);
        failover_fixture_set_candidates(&w, 2, A "=n2");
        failover_fixture_set_candidates(&w, 0, N0_EXCLUDED);
        failover_fixture_run(&w, 10000);
        ck_assert_int_gt(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_lt(w.double_ms[0], 1000);
}
END_TEST

static const char *const orders[] = { "012", "021", "102", "120", "201", "210" };

/* Gives node @i a random view of the cluster: which node is excluded, and which additional VIPs exist. */
static void hears_anything(size_t i, struct rng *rng)
{
        CLEANUP(buf_fini) struct buf lines = BUF_INIT;
        uint64_t out = rng_below(rng, 6);

        for (size_t k = 0; k < ARRAY_LEN(orders); k++) {
                const char *before = "=";

                if (k > 0 && rng_below(rng, 3) == 0)
                        continue;
                buf_addf(&lines, "%s10.0.0.%zu", k > 0 ? " " : "", k + 1);
                for (const char *node = orders[k]; *node; node++)
                        if ((uint64_t)(*node - '0') != out) {
                                buf_addf(&lines, "%sn%c", before, *node);
                                before = ",";
                        }
        }
        exclude(i, out == i, buf_str(&lines));
}

/* An unreliable API server leaves each node with a view from a different time. Then the owner of A dies. */
START_TEST(whatever_each_has_heard)
{
        struct rng rng = { (uint64_t)_i };
        int owner;

        failover_fixture_start_three(&w, LINES);
        for (unsigned n = 0; n < 8; n++) {
                size_t i = rng_below(&rng, 3);

                if (rng_below(&rng, 4) == 0)
                        shake(i, !w.nodes[i].dampened);
                else
                        hears_anything(i, &rng);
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
                ck_assert_uint_lt(w.silent_ms[0], 800);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("duty_links");
        TCase *t = tcase_create("duty_links");

        tcase_add_checked_fixture(t, NULL, end);
        tcase_add_test(t, a_shaky_link_is_better_than_none);
        tcase_add_test(t, a_trusted_link_is_better_than_a_shaky_one);
        tcase_add_test(t, a_shaky_link_on_the_subnet_is_better_than_one_elsewhere);
        tcase_add_loop_test(t, on_shaky_links_it_is_kept_too, 0, 2);
        tcase_add_loop_test(t, who_is_out_is_passed_over, 0, 2);
        tcase_add_test(t, who_thinks_it_is_out_is_not_waited_for);
        tcase_add_test(t, where_all_think_so_it_is_kept);
        tcase_add_loop_test(t, who_gives_away_holds_up_nobody, 0, 8);
        tcase_add_test(t, nor_its_own_heir);
        tcase_add_test(t, who_returns_for_a_moment_is_not_waited_for_long);
        tcase_add_test(t, an_old_hold_lasts_a_second);
        tcase_add_loop_test(t, two_heirs_agree_within_a_second, 0, 4);
        tcase_add_loop_test(t, whatever_each_has_heard, 0, 100);
        suite_add_tcase(s, t);
        return unit_main(s);
}
