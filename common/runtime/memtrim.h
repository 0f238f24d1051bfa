/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* trim - what a busy time needed and the next hours do not is given back: heap that is free (malloc_trim(3)), and those pages
 * of the program and its libraries that can be read again from their files, of which a start, a list of thousands of objects or
 * a TLS handshake used many (MADV_DONTNEED of what is mapped read-only; madvise(2)). What is in use comes back at once, from
 * the page cache. One thread: the loop's. */
#include <stdint.h>
#include <uv.h>

#include "common/base/base.h"

#define TRIM_EVERY_MS 10000
#define TRIM_GROWN    (1u << 20) /* bytes above what was needed after the last time ... */
#define TRIM_QUIET    (128u << 10) /* ... when it grows by less than that any more */

struct trim {
        uv_timer_t timer;
        uint64_t needed; /* bytes that were resident a while after the last time */
        uint64_t seen; /* at the last look */
        void (*before)(void *ctx);
        void *ctx;
        bool given; /* nothing is known yet of what came back */
};

/* Gives back the free heap every TRIM_EVERY_MS, all else when trim_is_due(), and keeps no loop alive. @before is called each time,
 * and frees what the program keeps for busy times; NULL: nothing. After trim_close() the loop must run once more. */
void trim_start(struct trim *t, uv_loop_t *loop, void (*before)(void *ctx), void *ctx);
void trim_close(struct trim *t);

bool trim_is_due(
        struct trim *t, uint64_t resident); /* to be asked each time; 0 bytes: unknown, and so never */
void trim_now(void);
