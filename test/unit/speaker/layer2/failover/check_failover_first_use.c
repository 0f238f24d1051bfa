/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which replies to a probe keep a node from announcing a new VIP. */
#include "test/lib/speaker/failover_test.h"
#include "test/lib/unit.h"

static void start_with(enum failover_fixture_foreign foreign)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.foreign = foreign;
        w.foreign_ip = A;
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 60000);
}

static const struct {
        enum failover_fixture_foreign foreign;
        uint64_t max_ms;
        unsigned warnings;
} harmless[] = {
        { FAILOVER_FIXTURE_STALE_ENTRY, 2000, 1 },
        { FAILOVER_FIXTURE_PROXY_GATEWAY, 2000, 1 },
        { FAILOVER_FIXTURE_PROXY_ROUTER, 2000, 1 },
        { FAILOVER_FIXTURE_PROBING_SWITCH, 1000, 0 },
};

TEST(reply_without_a_host_does_not_block, .rows = ARRAY_LEN(harmless))
{
        start_with(harmless[_i].foreign);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_lt(w.silent_ms[0], harmless[_i].max_ms);
        ck_assert_int_eq(w.nodes[0].proxy_warnings, harmless[_i].warnings);
        ck_assert_int_eq(w.nodes[0].conflicts + w.nodes[0].blocked + w.moves[0], 0);
        failover_fixture_kill(&w, 0);
        failover_fixture_measure(&w);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 1000);
        ck_assert_int_eq(w.nodes[1].conflicts, 0);
}

TEST(real_host_blocks, .rows = 2)
{
        start_with(_i ? FAILOVER_FIXTURE_FIREWALLED_HOST : FAILOVER_FIXTURE_REAL_HOST);
        ck_assert_int_eq(w.nodes[0].announced + w.nodes[1].announced + w.nodes[2].announced, 0);
        ck_assert_int_eq(w.nodes[0].conflicts, 1);
        ck_assert_int_eq(w.nodes[0].proxy_warnings + w.nodes[1].conflicts + w.nodes[2].conflicts, 0);
        w.foreign_ip = nullptr;
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

static const struct {
        enum failover_policy policy;
        bool was_used, announces;
} policies[] = {
        { FAILOVER_POLICY_DEFEND, true, true },
        { FAILOVER_POLICY_DEFEND, false, false },
        { FAILOVER_POLICY_YIELD, true, false },
        { FAILOVER_POLICY_WARN, false, true },
};

TEST(used_vip_is_defended_against_a_real_host, .rows = ARRAY_LEN(policies))
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.conf.policy = policies[_i].policy;
        w.was_used = policies[_i].was_used;
        w.foreign_ip = A;
        failover_fixture_start_all(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), policies[_i].announces ? 0 : -1);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert_uint_eq(w.nodes[0].conflicts_while_active, policies[_i].announces);
}

/* The state file is read only after the first elections. */
TEST(blocked_vip_is_defended_once_it_is_known_as_used)
{
        start_with(FAILOVER_FIXTURE_REAL_HOST);
        w.was_used = w.partial = true;
        failover_fixture_set_all(&w, A "=n0,n1,n2");
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

TEST(yielded_vip_stays_yielded_without_probes)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.conf.probes = 0;
        w.conf.policy = FAILOVER_POLICY_YIELD;
        failover_fixture_start_all(&w, 1000);
        w.foreign_ip = A;
        failover_fixture_claim(&w, 0, (const uint8_t[6]){ 0xde, 0xad, 0, 0, 0, 1 });
        for (int i = 0; i < 20; i++) {
                failover_fixture_run(&w, 700);
                ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
                failover_fixture_set_all(&w, i % 2 ? A "=n0,n1,n2" : A "=n0,n2,n1 10.0.0.2=n0");
                failover_fixture_set_link(&w, 0, true);
        }
        ck_assert_int_eq(w.moves[0], 0);
}

TEST(first_use_waits_for_the_packet_sockets)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.nodes[0].no_socket = true;
        failover_fixture_start_all(&w, 500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
        w.nodes[0].no_socket = false;
        failover_fixture_set_link(&w, 0, true);
        failover_fixture_run(&w, 300);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
