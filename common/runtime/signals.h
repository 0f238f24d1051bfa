/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* signals - handles the signals that request a graceful shutdown: SIGTERM, SIGINT and SIGQUIT. A process that
 * runs as PID 1 receives these signals only if it installs handlers. */
#include <uv.h>

#include "common/base/base.h"

struct signals {
        uv_signal_t handles[3];
        void (*on_stop)(void *ctx, int signum);
        void *ctx;
};

/* Installs the handlers. Returns 0 or a libuv error code. In both cases the caller must call signals_close()
 * and then run the loop once more. */
int signals_start(
        struct signals *s, uv_loop_t *loop, void (*on_stop)(void *ctx, int signum), void *ctx) MUST_CHECK;
void signals_close(struct signals *s);
