/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that SIGTERM, SIGINT and SIGQUIT reach the shutdown callback. */
#include "common/runtime/signals.h"

#include <signal.h>

#include "test/lib/unit.h"

static void on_signal(void *ctx, int number)
{
        *(int *)ctx = number;
}

TEST(each_shutdown_signal_calls_the_callback)
{
        static const int numbers[] = { SIGTERM, SIGINT, SIGQUIT };
        struct signals s;
        uv_loop_t loop;
        int got = 0;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(signals_start(&s, &loop, on_signal, &got), 0);
        for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
                ck_assert_int_eq(raise(numbers[i]), 0);
                while (got != numbers[i])
                        (void)uv_run(&loop, UV_RUN_ONCE);
        }
        signals_close(&s);
        ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

UNIT_MAIN();
