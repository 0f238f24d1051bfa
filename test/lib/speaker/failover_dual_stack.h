/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_dual_stack - the start and the expectations of failover tests in which n0 owns an IPv4 and an IPv6
 * VIP, and the nodes have the speaker's default failback delay. */
#include "test/lib/speaker/failover_test.h"

#define V6   "fd00::1"
#define BOTH A "=n0,n1,n2 " V6 "=n0,n1,n2"
constexpr int DELAY_MS = 30000;

/* Starts the nodes with the default failback delay, and lets the first delay pass. */
static inline void start(void)
{
        w.conf.failback_ms = w.conf.failback_ms ? w.conf.failback_ms : DELAY_MS;
        w.follow_members = true;
        failover_fixture_start_all(&w, DELAY_MS + 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

static inline void start_three(void)
{
        failover_fixture_init(&w, 3, BOTH);
        start();
}

static inline void expect_no_move(uint64_t max_silent_ms)
{
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 0);
        for (size_t v = 0; v < w.measured->n; v++) {
                ck_assert_int_eq(w.moves[v] + w.double_ms[v], 0);
                ck_assert_uint_le(w.silent_ms[v], max_silent_ms);
        }
}

/* Each VIP has moved once, from n0 to node @to, with one event. */
static inline void expect_one_move(int to, enum failover_move why, uint64_t max_outage_ms)
{
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), to);
        for (size_t v = 0; v < w.measured->n; v++) {
                ck_assert_int_eq(w.moves[v], 1);
                ck_assert_uint_le(w.outage_ms[v], max_outage_ms);
        }
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), w.measured->n);
        ck_assert_int_eq(w.nodes[to].moved[why], w.measured->n);
        ck_assert_int_eq(w.nodes[to].moved_from, 0);
}
