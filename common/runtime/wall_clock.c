/* SPDX-License-Identifier: Apache-2.0 */
/* Implements wall_clock.h. */
#include "common/runtime/wall_clock.h"

#include <stdlib.h>
#include <uv.h>

/* A smaller difference can be a delay between the readings of the two clocks. */
constexpr int STEP_MIN_MS = 500;

static int64_t read_offset_ms(void)
{
        uv_timeval64_t wall = {};

        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        return wall.tv_sec * 1000 + wall.tv_usec / 1000 - (int64_t)(uv_hrtime() / 1000000);
}

int64_t wall_clock_unix_s(uint64_t monotonic_ms)
{
        static int64_t offset_ms;
        const int64_t current_ms = read_offset_ms();

        if (llabs(current_ms - offset_ms) >= STEP_MIN_MS)
                offset_ms = current_ms;
        return monotonic_ms == 0 ? 0 : (offset_ms + (int64_t)monotonic_ms) / 1000;
}
