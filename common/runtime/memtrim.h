/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* memtrim - returns memory to the kernel after a busy period. Use only from the event loop's thread.
 *
 * Two kinds of memory are released:
 * - Free heap, with malloc_trim(3).
 * - Read-only pages of the program and its libraries, with madvise(2) and MADV_DONTNEED. Startup, a list of
 *   thousands of objects or a TLS handshake touches many such pages that are then not needed for hours. Pages
 *   that are still in use are faulted back in at once from the page cache.
 *
 * A "full trim" releases both kinds. */
#include <stdint.h>
#include <uv.h>

#include "common/base/base.h"

constexpr int MEMTRIM_INTERVAL_MS = 10000;
/* A full trim requires the resident size to be at least this many bytes above memtrim.baseline, the resident
 * size after the last full trim. */
constexpr unsigned MEMTRIM_MIN_GROWTH = 1 << 20;
/* A full trim also requires the resident size to have grown by fewer bytes than this since the previous check
 * (the previous call of memtrim_is_due()). */
constexpr unsigned MEMTRIM_QUIET_GROWTH = 128 << 10;

struct memtrim {
        uv_timer_t timer;
        uint64_t baseline; /* Resident bytes at the first check after the last full trim. */
        uint64_t last_resident; /* Resident bytes at the previous check. */
        void (*before_trim)(void *ctx);
        void *ctx;
        bool just_trimmed; /* The previous check triggered a full trim; the new baseline is not known yet. */
};

/* Starts a timer that releases free heap every MEMTRIM_INTERVAL_MS, and also releases read-only pages when
 * memtrim_is_due() is true. The timer does not keep the loop alive. @before_trim (optional) is called on
 * every tick, so that the program can free memory that it keeps for busy periods. After memtrim_close() the
 * loop must run once more. */
void memtrim_start(struct memtrim *t, uv_loop_t *loop, void (*before_trim)(void *ctx), void *ctx);
void memtrim_close(struct memtrim *t);

/* True if a full trim is due. Call on every tick, because the function updates @t. A @resident size of 0
 * means unknown and always gives false. */
bool memtrim_is_due(struct memtrim *t, uint64_t resident);
void memtrim_now(void); /* Performs a full trim. */
