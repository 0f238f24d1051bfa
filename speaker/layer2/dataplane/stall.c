/* SPDX-License-Identifier: Apache-2.0 */
/* Implements stall.h. */
#include "speaker/layer2/dataplane/stall.h"

#include <time.h>

static uint64_t boottime_ms(void)
{
        struct timespec t = {};

        (void)clock_gettime(CLOCK_BOOTTIME, &t); /* Supported by every Linux kernel. */
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static bool is_overdue(const struct dataplane_stall *s)
{
        return s->alive_ms != 0 && boottime_ms() - s->alive_ms >= s->limit_ms;
}

void stall_on_sleep(struct dataplane_stall *s)
{
        s->alive_ms = boottime_ms();
}

bool stall_detect(struct dataplane_stall *s)
{
        if (!is_overdue(s))
                return false;
        s->alive_ms = boottime_ms();
        s->detected_ms = uv_now(s->loop);
        return true;
}

bool stall_is_recent(const struct dataplane_stall *s)
{
        return s->detected_ms == uv_now(s->loop) || is_overdue(s);
}
