/* SPDX-License-Identifier: Apache-2.0 */
/* Tests exponential backoff: doubling, jitter, reset and Retry-After. */
#include "common/base/backoff.h"
#include "test/lib/unit.h"

static const struct {
        unsigned tries;
        uint64_t max_delay;
} delay_cases[] = { { 0, 100 }, { 1, 200 }, { 2, 400 }, { 6, 6400 }, { 7, 10000 }, { 8, 10000 },
        { 1000000, 10000 } };

TEST(doubles_up_to_the_cap_with_jitter, .rows = ARRAY_LEN(delay_cases))
{
        uint64_t low = UINT64_MAX, high = 0;

        for (uint64_t seed = 0; seed < 500; seed++) {
                struct backoff b = { .base_ms = 100, .cap_ms = 10000, .tries = delay_cases[_i].tries };
                struct rng rng = { seed };
                uint64_t ms = backoff_next(&b, &rng);

                ck_assert_uint_ge(ms, delay_cases[_i].max_delay / 2);
                ck_assert_uint_le(ms, delay_cases[_i].max_delay);
                low = MIN(low, ms);
                high = MAX(high, ms);
        }
        /* The jitter must cover most of its range. */
        ck_assert_uint_lt(low, delay_cases[_i].max_delay * 6 / 10);
        ck_assert_uint_gt(high, delay_cases[_i].max_delay * 9 / 10);
}

TEST(counts_failures_and_resets)
{
        struct backoff b = { .base_ms = 100, .cap_ms = 10000 };
        struct rng rng = { 1 };

        for (unsigned i = 0; i < 100000; i++)
                (void)backoff_next(&b, &rng);
        ck_assert_uint_ge(backoff_next(&b, &rng), 5000);
        backoff_reset(&b);
        ck_assert_uint_le(backoff_next(&b, &rng), 100);
        ck_assert_uint_ge(backoff_next(&b, &rng), 100);
}

static const struct {
        unsigned tries, after_s;
        uint64_t min_ms, max_ms;
} retry_after_cases[] = {
        { 0, 0, 50, 100 },
        { 0, 1, 1000, 1100 },
        { 0, 30, 30000, 33000 },
        { 9, 1, 5000, 10000 }, /* The backoff delay is longer than Retry-After. */
        { 0, 300, 300000, 330000 },
        { 0, 301, 300000, 330000 }, /* Retry-After is capped at 300 s. */
        { 0, UINT32_MAX, 300000, 330000 },
};

TEST(honours_retry_after, .rows = ARRAY_LEN(retry_after_cases))
{
        for (uint64_t seed = 0; seed < 200; seed++) {
                struct backoff b = { .base_ms = 100, .cap_ms = 10000, .tries = retry_after_cases[_i].tries };
                struct rng rng = { seed };
                uint64_t ms = backoff_next_after(&b, &rng, retry_after_cases[_i].after_s);

                ck_assert_uint_ge(ms, retry_after_cases[_i].min_ms);
                ck_assert_uint_le(ms, retry_after_cases[_i].max_ms);
        }
}

TEST(extreme_settings_are_safe)
{
        struct rng rng = { 1 };
        struct backoff none = { .base_ms = 0, .cap_ms = 0 },
                       huge = { .base_ms = UINT32_MAX, .cap_ms = UINT32_MAX };

        for (unsigned i = 0; i < 100; i++) {
                ck_assert_uint_le(backoff_next(&none, &rng), 1);
                ck_assert_uint_ge(backoff_next(&huge, &rng), UINT32_MAX / 2);
        }
}

UNIT_MAIN();
