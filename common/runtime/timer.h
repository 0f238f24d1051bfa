/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* timer - starts a libuv timer so that the timer fires in a later loop iteration, after the sockets have been
 * polled.
 *
 * libuv 1.44 runs a timer in the same iteration if a timer callback starts it with a timeout of 0. A timer
 * that keeps restarting itself that way would starve all other events. */
#include <uv.h>

#include "common/base/base.h"

/* Runs @cb after 1 ms, and therefore not before the next loop iteration. The result of uv_timer_start() is
 * ignored, because the call fails only for a closing handle. */
static inline void timer_soon(uv_timer_t *t, uv_timer_cb cb)
{
        (void)uv_timer_start(t, cb, 1, 0);
}

/* Runs @cb at @due_ms on the uv_now() clock, or like timer_soon() if that time has passed. */
static inline void timer_at(uv_timer_t *t, uv_timer_cb cb, uint64_t due_ms)
{
        uint64_t now = uv_now(t->loop);

        (void)uv_timer_start(t, cb, due_ms > now ? due_ms - now : 1, 0);
}
