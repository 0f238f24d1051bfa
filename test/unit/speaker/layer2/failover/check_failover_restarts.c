/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a VIP stays on a node that still serves it: while the node's speaker restarts, and during short
 * faults of the network. */
#include "test/lib/speaker/failover_dual_stack.h"
#include "test/lib/unit.h"

TEST(rolling_restart_moves_nothing, .rows = 3)
{
        static const char *const lists[] = { A "=n0,n1 " V6 "=n1,n0", A "=n0,n1,n2 " V6 "=n2,n0,n1",
                A "=n0,n1,n2,n3,n4,n5,n6,n7 " V6 "=n5,n4,n3,n2,n1,n0,n7,n6" };
        static const size_t sizes[] = { 2, 3, 8 };

        failover_fixture_init(&w, sizes[_i], lists[_i]);
        start();
        for (size_t i = 0; i < w.n; i++) {
                failover_fixture_terminate(&w, i);
                failover_fixture_run(&w, 3000);
                failover_fixture_start(&w, i);
                failover_fixture_run(&w, 1000);
        }
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(49);
}

TEST(killed_speaker_moves_nothing, .rows = 4)
{
        static const uint64_t away_ms[] = { 10, 600, 3000, 50000 };

        start_three();
        failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, away_ms[_i]);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(999);
}

/* Switches often allow only 15 ARP frames a second on a port. */
TEST(standby_probes_a_killed_speaker_ten_times_a_second, .rows = 2)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.nodes[0].no_pings = _i;
        start();
        failover_fixture_crash(&w, 0);
        w.n_probes = 0;
        failover_fixture_run(&w, 10000);
        ck_assert_uint_gt(w.n_probes, 50);
        ck_assert_uint_le(w.n_probes, 100);
}

TEST(standby_sends_no_probes_during_an_announced_restart)
{
        start_three();
        w.n_probes = 0;
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 10000);
        ck_assert_uint_eq(w.n_probes, 0);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 1000);
        expect_no_move(49);
}

TEST(speaker_paused_for_less_than_m_moves_nothing, .rows = 2)
{
        start_three();
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, _i ? FAILOVER_METALLB_MS - 100 : 600);
        failover_fixture_stop(&w, 0, false);
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(999);
}

/* The owner's firewall drops pings, so only a SYN for the VIP shows that its node is alive. */
TEST(killed_speaker_behind_a_firewall_moves_nothing)
{
        failover_fixture_init(&w, 3, BOTH);
        w.nodes[0].no_pings = true;
        start();
        failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, 20000);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 1000);
        expect_no_move(999);
}

TEST(half_a_second_of_loss_moves_nothing, .rows = 20)
{
        start_three();
        failover_fixture_run(&w, 67 * (uint64_t)_i);
        w.nodes[0].dropping = true;
        failover_fixture_run(&w, 500);
        w.nodes[0].dropping = false;
        failover_fixture_run(&w, 10000);
        expect_no_move(500);
}

TEST(isolated_standby_never_announces, .rows = 12)
{
        start_three();
        for (int i = 0; i < 10; i++) {
                w.nodes[1].dropping = true;
                failover_fixture_run(&w, 400 + 100 * (uint64_t)_i);
                w.nodes[1].dropping = false;
                failover_fixture_run(&w, 300 + 170 * (uint64_t)i);
        }
        expect_no_move(0);
        ck_assert_int_eq(w.nodes[1].announced + w.nodes[2].announced, 0);
}

TEST(slow_link_moves_nothing, .rows = 20)
{
        start_three();
        failover_fixture_run(&w, 131 * (uint64_t)(_i / 2));
        w.nodes[0].delay_ms = _i % 2 ? 300 : 150;
        failover_fixture_run(&w, 30000);
        expect_no_move(0);
}

TEST(restart_grace_expires, .rows = 2)
{
        start_three();
        if (_i)
                failover_fixture_terminate(&w, 0);
        else
                failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, 59000);
        ck_assert_int_eq(w.moves[0], 0);
        ck_assert_int_eq(failover_fixture_count(&w, 1, FAILOVER_PROXYING), 2);
        failover_fixture_run(&w, 2000);
        expect_one_move(1, FAILOVER_MOVE_SPEAKER_DOWN, 0);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
}

TEST(no_restart_grace_hands_over, .rows = 2)
{
        failover_fixture_init(&w, 3, BOTH);
        w.conf.restart_grace_ms = 0;
        start();
        if (_i)
                failover_fixture_terminate(&w, 0);
        else
                failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, _i ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_SPEAKER_DOWN, 0);
        ck_assert_uint_lt(w.silent_ms[0], _i ? 1 : 1000);
}

TEST(shutdown_moves_once, .rows = 4)
{
        bool draining = _i % 2;

        start_three();
        w.nodes[0].draining = draining;
        failover_fixture_set_candidates(&w, 0, BOTH);
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, _i / 2 ? 10000 : 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, draining ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_NODE_DOWN, draining ? 0 : 999);
}

TEST(standby_restarts_while_proxying, .rows = 2)
{
        start_three();
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_count(&w, 1, FAILOVER_PROXYING), 2);
        if (_i)
                failover_fixture_terminate(&w, 1);
        else
                failover_fixture_crash(&w, 1);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_count(&w, 2, FAILOVER_PROXYING), 2);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 10000);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(999);
}

TEST(label_change_moves_a_vip_whose_speaker_is_away)
{
        start_three();
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 10000);
        failover_fixture_set_all(&w, A "=n1,n2 " V6 "=n1,n2");
        failover_fixture_run(&w, 1500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 2 * DELAY_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        expect_one_move(1, FAILOVER_MOVE_INELIGIBLE, 0);
        ck_assert_int_eq(w.silent_ms[0] + w.double_ms[0], 0);
}

/* The restarted speaker has only its state file at first, which lacks a VIP. */
TEST(incomplete_set_releases_nothing)
{
        start_three();
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 1000);
        w.nodes[0].incomplete = true;
        w.candidates = V6 "=n0,n1,n2";
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 10000);
        w.nodes[0].incomplete = false;
        failover_fixture_set_candidates(&w, 0, BOTH);
        failover_fixture_run(&w, 1000);
        expect_no_move(49);
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
