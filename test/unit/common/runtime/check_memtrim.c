/* SPDX-License-Identifier: Apache-2.0 */
/* Tests memory trimming: when a trim is due, what a trim releases, and the timer. */
#include "common/runtime/memtrim.h"

#include "common/runtime/procstat.h"
#include "test/lib/unit.h"

constexpr unsigned MIB = 1 << 20;

TEST(trim_is_due_after_growth_stops)
{
        static const struct {
                uint64_t resident;
                bool due;
        } samples[] = { { 10 * MIB, false },
                { 11 * MIB, false }, /* Memory is still growing during startup. */
                { 11 * MIB + MIB / 16, true }, /* The first quiet check always trims. */
                { 7 * MIB, false }, /* The size after the trim becomes the baseline. */
                /* Too little growth above the baseline. */
                { 7 * MIB + MIB / 2, false }, { 7 * MIB + MIB / 2, false }, { 0, false }, { 8 * MIB, false },
                { 8 * MIB, true }, { 8 * MIB, false },
                { 8 * MIB, false }, /* All trimmed memory was needed again. */
                { 100 * MIB, false }, { 90 * MIB, true }, { 20 * MIB, false }, { 5 * MIB, false } };
        struct memtrim t = {};

        for (size_t i = 0; i < ARRAY_LEN(samples); i++)
                ck_assert_msg(memtrim_is_due(&t, samples[i].resident) == samples[i].due, "look %zu", i);
}

/* Read-only data that is much larger than the code that is faulted back in right after a trim. */
static const unsigned char readonly_data[8 * MIB] = { [0] = 7, [sizeof(readonly_data) - 1] = 9 };

static unsigned touch_readonly_data(void)
{
        const volatile unsigned char *p = readonly_data;
        unsigned sum = 0;

        for (size_t i = 0; i < sizeof(readonly_data); i += 1024)
                sum += p[i];
        return sum + p[sizeof(readonly_data) - 1];
}

TEST(trim_releases_readonly_pages)
{
        uint64_t before;

        ck_assert_uint_eq(touch_readonly_data(), 16);
        before = procstat_resident();
        ck_assert_uint_gt(before, sizeof(readonly_data));
        memtrim_now();
        ck_assert_uint_lt(procstat_resident(), before - sizeof(readonly_data) / 2);
        ck_assert_uint_eq(touch_readonly_data(), 16);
}

static void count_calls(void *ctx)
{
        ++*(unsigned *)ctx;
}

static void on_timer_noop(uv_timer_t *)
{
}

/* The callback runs on every tick while the loop has other work, even if memory has not grown. */
TEST(timer_runs_periodically)
{
        unsigned n = 0;
        uv_timer_t work;
        struct memtrim t;
        uv_loop_t loop;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        memtrim_start(&t, &loop, count_calls, &n);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_NOWAIT), 0); /* The timer does not keep the loop alive. */
        ck_assert_int_eq(uv_timer_init(&loop, &work), 0);
        ck_assert_int_eq(
                uv_timer_start(&work, on_timer_noop, 5 * MEMTRIM_INTERVAL_MS + MEMTRIM_INTERVAL_MS / 2, 0),
                0);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_uint_eq(n, 5);
        uv_close((uv_handle_t *)&work, nullptr);
        memtrim_close(&t);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

UNIT_MAIN(.virtual_clock = true);
