/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* stop - the signals by which somebody ends a program in order: SIGTERM, SIGINT and SIGQUIT, which as PID 1 would not
 * reach it by themselves. */
#include <uv.h>

#include "common/base/base.h"

struct stop {
        uv_signal_t v[3];
        void (*on_stop)(void *ctx, int number);
        void *ctx;
};

/* 0 or libuv's code; stop_close() is needed after both, and the loop must then run once more. */
int stop_start(struct stop *s, uv_loop_t *loop, void (*on_stop)(void *ctx, int number), void *ctx) MUST_CHECK;
void stop_close(struct stop *s);
