/* SPDX-License-Identifier: Apache-2.0 */
/* Implements exponential backoff with equal jitter and support for Retry-After. */
#include "common/base/backoff.h"

constexpr int RETRY_AFTER_MAX_S = 300; /* Limits how long a server can delay a retry. */

uint64_t backoff_next(struct backoff *b, struct rng *rng)
{
        uint64_t max_delay = b->base_ms;

        for (unsigned i = 0; i < b->tries && max_delay < b->cap_ms; i++)
                max_delay *= 2;
        max_delay = MAX(MIN(max_delay, (uint64_t)b->cap_ms), (uint64_t)1);
        if (b->tries < UINT16_MAX)
                b->tries++;
        return max_delay - rng_below(rng, max_delay / 2 + 1);
}

uint64_t backoff_next_after(struct backoff *b, struct rng *rng, unsigned retry_after_s)
{
        uint64_t backoff_ms = backoff_next(b, rng);
        uint64_t retry_after_ms = (uint64_t)MIN(retry_after_s, (unsigned)RETRY_AFTER_MAX_S) * 1000;

        retry_after_ms += rng_below(rng, retry_after_ms / 10 + 1);
        return MAX(backoff_ms, retry_after_ms);
}

void backoff_reset(struct backoff *b)
{
        b->tries = 0;
}
