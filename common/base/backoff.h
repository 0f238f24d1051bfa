/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* backoff - exponential backoff between retries. Pure: no I/O, clock or logging.
 *
 * The delay doubles from @base_ms up to @cap_ms. The actual delay is drawn at random from the upper half of
 * that value ("equal jitter"). This keeps the clients of a failed server from retrying in lockstep, and keeps
 * any client from retrying immediately. */
#include "common/base/rng.h"

struct backoff {
        uint32_t base_ms; /* Upper limit of the first delay. */
        uint32_t cap_ms; /* Upper limit of every delay. */
        unsigned tries; /* Number of consecutive failures so far. */
};

/* Counts one failure and returns the delay before the next attempt, in ms. The delay is between 50% and 100%
 * of min(base_ms << tries, cap_ms). */
uint64_t backoff_next(struct backoff *b, struct rng *rng);
/* Like backoff_next(), but the delay is at least the server's Retry-After value (@retry_after_s; 0 if absent;
 * capped at 300 s). Up to 10% of jitter is added to Retry-After, because the server sends the same value to
 * many clients. */
uint64_t backoff_next_after(struct backoff *b, struct rng *rng, unsigned retry_after_s);
void backoff_reset(struct backoff *b);
