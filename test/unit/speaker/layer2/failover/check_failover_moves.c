/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a VIP leaves a node that no longer serves it, that it moves once, and that it ends with one
 * owner. Also tests the failback delay. */
#include "test/lib/speaker/failover_dual_stack.h"
#include "test/lib/unit.h"

TEST(power_loss_moves_once, .rows = 40)
{
        bool fast = _i % 2;

        failover_fixture_init(&w, 3, BOTH);
        w.conf.failover_ms = fast ? 100 : FAILOVER_TIME_MS;
        start();
        failover_fixture_run(&w, 7 * (uint64_t)_i);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, fast ? 149 : 999);
}

TEST(several_candidates_die_together, .rows = 8)
{
        size_t dead = _i % 2 ? 6 : 2;

        failover_fixture_init(&w, _i % 2 ? 12 : 5,
                _i % 2 ? A "=n0,n1,n2,n3,n4,n5,n6,n7,n8,n9,n10,n11" : A "=n0,n1,n2,n3,n4");
        start();
        failover_fixture_run(&w, 53 * (uint64_t)_i);
        for (size_t i = 0; i < dead; i++)
                failover_fixture_kill(&w, i);
        failover_fixture_run(&w, 10000);
        expect_one_move((int)dead, FAILOVER_MOVE_NODE_DOWN, 1999);
}

TEST(fabric_answers_for_the_dead_owner)
{
        start_three();
        w.proxy = true;
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 20000);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, 1999);
}

/* The restarted speaker has only its state file. */
TEST(takeover_works_without_the_api_server)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        start();
        w.nodes[0].no_api = w.nodes[1].no_api = w.nodes[1].incomplete = true;
        failover_fixture_crash(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 40000);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, 999);
}

TEST(takeover_without_a_witness_waits)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.gateway_lan = 0;
        start();
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, FAILOVER_METALLB_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 0);
        ck_assert_int_eq(failover_fixture_request(&w, 1, true), 1);
        failover_fixture_run(&w, 10);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, 6000);
}

TEST(owner_without_its_cluster_network_hands_over)
{
        start_three();
        w.nodes[0].gossip_partition = 2;
        w.nodes[0].no_api = true;
        failover_fixture_run(&w, FAILOVER_METALLB_MS - 200);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_run(&w, 60000);
        expect_one_move(1, FAILOVER_MOVE_CUT_OFF, 0);
}

/* The metadata has no room for the link, so only the owner's statement tells of its loss. */
TEST(carrier_loss_moves_once)
{
        const struct node_meta m = { .native = true, .ownership = true, .truncated = true };
        uint8_t bytes[NODE_META_MAX];

        start_three();
        for (size_t i = 1; i < 3; i++)
                failover_fixture_tell(
                        &w, i, 0, FAILOVER_PEER_ALIVE, node_meta_decode(bytes, node_meta_encode(bytes, &m)));
        failover_fixture_set_link(&w, 0, false);
        w.nodes[0].flags_ms = 0;
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_LINK_DOWN, FAILOVER_TIME_MS + 10);
}

TEST(new_vip_skips_a_node_without_the_api_server)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.candidates = "";
        failover_fixture_start_all(&w, 1000);
        w.nodes[0].no_api = true;
        for (size_t i = 1; i < 3; i++)
                failover_fixture_set_candidates(&w, i, A "=n0,n1,n2");
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 5000);
        ck_assert_int_eq(w.moves[0] + failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 0);
}

TEST(deleted_vip_is_not_taken_by_a_standby_without_the_api_server)
{
        start_three();
        w.nodes[1].no_api = true;
        failover_fixture_set_candidates(&w, 0, "");
        failover_fixture_set_candidates(&w, 2, "");
        failover_fixture_run(&w, 120000);
        ck_assert_int_eq(w.nodes[1].announced, 0);
}

TEST(flapping_uplink_moves_once, .rows = 2)
{
        start_three();
        for (int i = 0; i < 60; i++) {
                if (_i)
                        failover_fixture_set_link(&w, 0, i % 2);
                else
                        w.nodes[0].dropping = i % 2 == 0;
                failover_fixture_run(&w, 2000);
        }
        expect_one_move(1, _i ? FAILOVER_MOVE_LINK_DOWN : FAILOVER_MOVE_NODE_DOWN, 999);
}

TEST(api_change_moves_once, .rows = 2)
{
        start_three();
        failover_fixture_set_all(&w, _i ? A "=n1,n2 " V6 "=n1,n2" : A "=n1+1,n0,n2 " V6 "=n1+1,n0,n2");
        failover_fixture_run(&w, 10000);
        expect_one_move(1, _i ? FAILOVER_MOVE_INELIGIBLE : FAILOVER_MOVE_PREFERRED, 0);
}

TEST(handover_works_between_isolated_ports, .rows = 2)
{
        failover_fixture_init(&w, 3, BOTH);
        w.isolated_ports = true;
        start();
        failover_fixture_set_all(&w, _i ? A "=n1,n2 " V6 "=n1,n2" : A "=n1+1,n0,n2 " V6 "=n1+1,n0,n2");
        failover_fixture_run(&w, 1000);
        ck_assert_int_ge(failover_fixture_owner(&w, A, 1), _i);
        failover_fixture_run(&w, 20000);
        expect_one_move(1, _i ? FAILOVER_MOVE_INELIGIBLE : FAILOVER_MOVE_PREFERRED, 0);
        ck_assert_uint_lt(w.double_ms[0], 10);
}

/* The gossip port is closed. In the second half of the cases the switch also drops probes, and in every
 * other case the speakers have never gossiped. */
TEST(one_owner_without_gossip, .rows = 4)
{
        failover_fixture_init(&w, 3, failover_fixture_many(16, "n0,n1,n2"));
        w.follow_members = true;
        w.drop_probes = _i / 2;
        if (_i % 2 == 0)
                failover_fixture_start_all(&w, 1000);
        for (size_t i = 0; i < 3; i++) {
                w.nodes[i].gossip_partition = (int)i + 1;
                w.nodes[i].delay_ms = 1;
                if (_i % 2)
                        failover_fixture_start(&w, i);
                failover_fixture_run(&w, 2000);
        }
        failover_fixture_run(&w, 20000);
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 5000);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 30000);
        for (size_t v = 0; v < 16; v++)
                ck_assert_int_eq(w.silent_ms[v] + w.double_ms[v] + w.moves[v], 0);
}

static void hang_speaker(struct failover_fixture *fixture, size_t i)
{
        failover_fixture_stop(fixture, i, true);
}

constexpr uint64_t RESTART_GRACE_MS = 60000;

static const struct {
        void (*inject)(struct failover_fixture *w, size_t i);
        uint64_t stay_ms;
        enum failover_move move;
} OWNER_FAULTS[] = {
        { failover_fixture_kill, FAILOVER_TIME_MS, FAILOVER_MOVE_NODE_DOWN },
        { hang_speaker, FAILOVER_METALLB_MS, FAILOVER_MOVE_SPEAKER_DOWN },
        { failover_fixture_crash, RESTART_GRACE_MS, FAILOVER_MOVE_SPEAKER_DOWN },
        { failover_fixture_terminate, RESTART_GRACE_MS, FAILOVER_MOVE_SPEAKER_DOWN },
};

/* The gossip port has always been closed, so the standby has never known the owner as a member. */
TEST(owner_that_has_never_gossiped_loses_its_vip_at_the_usual_time, .rows = ARRAY_LEN(OWNER_FAULTS))
{
        constexpr uint64_t margin_ms = 200;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.restart_grace_ms = RESTART_GRACE_MS;
        w.follow_members = true;
        w.nodes[1].gossip_partition = 2;
        for (size_t i = 0; i < 2; i++) {
                failover_fixture_start(&w, i);
                failover_fixture_run(&w, 10000);
        }
        failover_fixture_measure(&w);
        OWNER_FAULTS[_i].inject(&w, 0);
        failover_fixture_run(&w, OWNER_FAULTS[_i].stay_ms - margin_ms);
        ck_assert_int_eq(w.moves[0], 0);
        failover_fixture_run(&w, 2 * margin_ms);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, OWNER_FAULTS[_i].move, 999);
}

static void fail_link_and_expect_delay(uint64_t delay_ms)
{
        failover_fixture_set_link(&w, 0, false);
        failover_fixture_run(&w, 2000);
        failover_fixture_set_link(&w, 0, true);
        failover_fixture_run(&w, delay_ms - 100);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_run(&w, 200);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

TEST(failback_delay_doubles_up_to_a_limit_and_resets)
{
        static const uint64_t delays_ms[] = { 30000, 60000, 120000, 240000, 300000, 300000 };

        start_three();
        for (size_t i = 0; i < ARRAY_LEN(delays_ms); i++)
                fail_link_and_expect_delay(delays_ms[i]);
        failover_fixture_run(&w, 600000);
        fail_link_and_expect_delay(DELAY_MS);
}

static void lose_n0_without_failback(void)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.conf.failback_ms = FAILOVER_NO_FAILBACK;
        start();
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 400000);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, 999);
}

/* A label or the endpoints exclude the owner; a preference favors n0 or n2; the endpoints move to n2. */
TEST(api_changes_move_vips_without_failback, .rows = 4)
{
        static const char *const lists[] = { A "=n0,n2", A "=n0+1,n1,n2", A "=n2+1,n0,n1", A "=n2" };

        lose_n0_without_failback();
        failover_fixture_set_all(&w, lists[_i]);
        failover_fixture_run(&w, 5000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), _i < 2 ? 0 : 2);
        ck_assert_int_eq(w.moves[0], 2);
}

TEST(takeover_works_without_failback)
{
        lose_n0_without_failback();
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 1000);
        ck_assert_int_ge(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(w.moves[0], 2);
}

TEST(many_vips_move_together, .rows = 2)
{
        failover_fixture_init(&w, 3, failover_fixture_many(3000, "n0,n1,n2"));
        failover_fixture_start_all(&w, 5000);
        ck_assert_int_eq(failover_fixture_count(&w, 0, FAILOVER_ACTIVE), 3000);
        w.nodes[0].draining = true;
        failover_fixture_set_candidates(&w, 0, w.candidates);
        if (_i)
                failover_fixture_leave(&w, 0);
        else
                failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 999);
        ck_assert_int_eq(failover_fixture_count(&w, 1, FAILOVER_ACTIVE), 3000);
        ck_assert(!_i || failover_is_idle(w.nodes[0].failover));
        failover_fixture_run(&w, 2000);
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 3000);
        ck_assert_int_eq(w.nodes[1].moved[_i ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_NODE_DOWN], 3000);
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
