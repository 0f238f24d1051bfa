/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_test - the fixture of a failover test file, and its teardown. A test initializes `w` itself, and the
 * file passes teardown() to UNIT_MAIN(). */
#include "test/lib/speaker/failover_fixture.h"
#include "test/lib/unit.h"

#define A "10.0.0.1" /* The first VIP of most tests. */
/* A node that stops forwarding loses its VIPs within this time. */
constexpr int NOT_FORWARDING_MS = 7000;

static struct failover_fixture w;

static inline void teardown(void)
{
        failover_fixture_fini(&w);
}

/* Node @to owns VIP A, the first measured VIP. Some node answered at all times, and two nodes answered for less
 * than @max_double_ms. This is a macro so that a failure names the line of the test. */
#define EXPECT_HANDOVER(to, max_double_ms) \
        do { \
                ck_assert_int_eq(failover_fixture_owner(&w, A, 1), to); \
                ck_assert_uint_eq(w.silent_ms[0], 0); \
                ck_assert_uint_lt(w.double_ms[0], max_double_ms); \
        } while (0)
