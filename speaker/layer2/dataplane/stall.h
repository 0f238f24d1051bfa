/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* stall - detects stalls of the event loop, such as a stopped process or a suspended machine, during which other
 * nodes may have taken over this node's VIPs. failover_io_check_stall() acts on them. */
#include <uv.h>

#include "common/base/base.h"

struct dataplane_stall {
        uv_loop_t *loop;
        /* The loop counts as stalled if it does not run for this long. An idle loop wakes up twice within this time, so
 * that idling is not mistaken for a stall. */
        uint64_t limit_ms;
        uint64_t alive_ms; /* When the loop last went to sleep, on a clock that runs during a suspend. */
        uint64_t detected_ms; /* When a stall was last detected, from uv_now(). */
};

void stall_on_sleep(struct dataplane_stall *s); /* Call before the loop sleeps. */
bool stall_detect(struct dataplane_stall *s); /* Returns true once for each stall. */
/* True from the end of a stall until the loop has polled its sockets. Nothing may be announced meanwhile, because
 * changes of the links have not been read yet. */
bool stall_is_recent(const struct dataplane_stall *s);
