/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* frame_limit - a strict limit on the frames sent in any one second (--announce-rate). Pure: no I/O, clock or
 * logging.
 *
 * The limit is a sliding window, so a full second's worth of frames can be sent at once after a pause. A token
 * bucket that allows this would exceed the limit of a switch that counts frames per second. */
#include "common/base/base.h"

constexpr int FRAME_LIMIT_MIN = 5;
constexpr int FRAME_LIMIT_MAX = 1000;
/* Longer than a second, because the delay between the caller's clock and the switch varies. */
constexpr int FRAME_LIMIT_WINDOW_MS = 1100;

struct frame_limit { /* Initialise it to zero, and set `frames`. */
        unsigned frames; /* frames per window, at most FRAME_LIMIT_MAX; 0: no limit */
        unsigned oldest; /* index into expires_ms */
        uint64_t expires_ms[FRAME_LIMIT_MAX]; /* circular buffer: when each recent frame leaves the window */
};

/* Returns the time from which @n more frames fit, or from which the window is empty if they never fit. Unless
 * the frames are @urgent, a third of the window must stay free. */
uint64_t frame_limit_ready_ms(const struct frame_limit *l, unsigned n, bool urgent);
/* Counts @n frames, which must fit. */
void frame_limit_add(struct frame_limit *l, unsigned n, uint64_t now_ms);
/* Undoes the last frame_limit_add() of @n frames. */
void frame_limit_undo(struct frame_limit *l, unsigned n);
