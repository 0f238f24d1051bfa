/* SPDX-License-Identifier: Apache-2.0 */
/* Detects stalls of the event loop, such as a stopped process or a suspended machine, during which other
 * nodes may have taken over this node's VIPs. */
#include <time.h>

#include "speaker/layer2/dataplane/internal.h"

uint64_t engine_boottime_ms(void)
{
        struct timespec t = { .tv_sec = 0 };

        (void)clock_gettime(CLOCK_BOOTTIME, &t); /* Supported by every Linux kernel. */
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

bool engine_check_stall(struct engine *e)
{
        uint64_t now = engine_boottime_ms();

        if (e->alive_ms == 0 || now - e->alive_ms < e->stall_ms)
                return e->last_stall_ms == uv_now(e->loop);
        e->alive_ms = now;
        e->last_stall_ms = uv_now(e->loop);
        failover_on_stall(e->failover, e->last_stall_ms);
        for (size_t i = 0; i < e->desired->n; i++)
                /* A VIP that this node still answers for after failover_on_stall() can have no other owner.
                 * Announce it again, because a resumed machine may be attached elsewhere in the network. */
                if (engine_is_answering(e, i))
                        announce_restart(e->announce, &e->desired->vips[i].ip);
        engine_failover_tick_soon(e);
        engine_send_announcements_soon(e);
        return true;
}
