/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* timer - "in the next turn of the loop", after a look at the sockets. libuv 1.44 runs a timer that is started with 0 from a
 * timer's callback in the same turn: one that starts itself so keeps the loop from everything else. */
#include <uv.h>

#include "common/base/base.h"

/* Starting fails only for a handle that is being closed. */
static inline void timer_soon(uv_timer_t *t, uv_timer_cb cb)
{
        (void)uv_timer_start(t, cb, 1, 0);
}

/* @due_ms: by uv_now(); soon if it has passed. */
static inline void timer_at(uv_timer_t *t, uv_timer_cb cb, uint64_t due_ms)
{
        uint64_t now = uv_now(t->loop);

        (void)uv_timer_start(t, cb, due_ms > now ? due_ms - now : 1, 0);
}
