/* SPDX-License-Identifier: Apache-2.0 */
/* Tests memory trimming: when a trim is due, what a trim releases, and the timer. */
#include "common/runtime/memtrim.h"

#include "common/runtime/procstat.h"
#include "test/lib/unit.h"

#define M (1u << 20)

START_TEST(what_grew_is_given_back)
{
        static const struct {
                uint64_t resident;
                bool due;
        } looks[] = { { 10 * M, false }, { 11 * M, false }, /* Memory is still growing during startup. */
                { 11 * M + M / 16, true }, /* The first quiet check always trims. */
                { 7 * M, false }, /* The size after the trim becomes the baseline. */
                /* Too little growth above the baseline. */
                { 7 * M + M / 2, false }, { 7 * M + M / 2, false }, { 0, false }, { 8 * M, false },
                { 8 * M, true }, { 8 * M, false },
                { 8 * M, false }, /* All trimmed memory was needed again. */
                { 100 * M, false }, { 90 * M, true }, { 20 * M, false }, { 5 * M, false } };
        struct memtrim t = { .just_trimmed = false };

        for (size_t i = 0; i < ARRAY_LEN(looks); i++)
                ck_assert_msg(memtrim_is_due(&t, looks[i].resident) == looks[i].due, "look %zu", i);
}
END_TEST

/* Read-only data that is much larger than the code that is faulted back in right after a trim. */
static const unsigned char many[8 * M] = { [0] = 7, [sizeof(many) - 1] = 9 };

static unsigned read_many(void)
{
        const volatile unsigned char *p = many;
        unsigned sum = 0;

        for (size_t i = 0; i < sizeof(many); i += 1024)
                sum += p[i];
        return sum + p[sizeof(many) - 1];
}

START_TEST(what_a_file_has_need_not_be_held)
{
        uint64_t before;

        ck_assert_uint_eq(read_many(), 16);
        before = procstat_resident();
        ck_assert_uint_gt(before, sizeof(many));
        memtrim_now();
        ck_assert_uint_lt(procstat_resident(), before - sizeof(many) / 2);
        ck_assert_uint_eq(read_many(), 16);
}
END_TEST

static void count(void *ctx)
{
        ++*(unsigned *)ctx;
}

static void nothing(uv_timer_t *t UNUSED)
{
}

/* The callback runs on every tick while the loop has other work, even if memory has not grown. */
START_TEST(by_the_loop)
{
        unsigned n = 0;
        uv_timer_t work;
        struct memtrim t;
        uv_loop_t loop;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        memtrim_start(&t, &loop, count, &n);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_NOWAIT), 0); /* The timer does not keep the loop alive. */
        ck_assert_int_eq(uv_timer_init(&loop, &work), 0);
        ck_assert_int_eq(uv_timer_start(&work, nothing, 5 * MEMTRIM_INTERVAL_MS + MEMTRIM_INTERVAL_MS / 2, 0), 0);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_uint_eq(n, 5);
        uv_close((uv_handle_t *)&work, NULL);
        memtrim_close(&t);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("trim");
        TCase *t = tcase_create("trim");

        tcase_add_test(t, what_grew_is_given_back);
        tcase_add_test(t, what_a_file_has_need_not_be_held);
        tcase_add_test(t, by_the_loop);
        suite_add_tcase(s, t);
        return unit_main_virtual(s);
}
