/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rng - a small seeded pseudo-random generator (splitmix64), which makes runs of pure code reproducible. Do
 * not use the generator for secrets. */
#include "common/base/base.h"

struct rng {
        uint64_t state;
};

static inline uint64_t rng_next(struct rng *r)
{
        uint64_t z = (r->state += 0x9e3779b97f4a7c15u);

        z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
        z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
        return z ^ (z >> 31);
}

/* Returns a value in 0 .. @bound - 1, or 0 if @bound is 0. For bounds under 2^32 the modulo bias is below
 * 2^-32. */
static inline uint64_t rng_below(struct rng *r, uint64_t bound)
{
        return bound ? rng_next(r) % bound : 0;
}

/* Returns @ms (which must be below 2^57) randomly decreased or increased by at most @percent. @percent is
 * capped at 100. */
static inline uint64_t rng_jitter(struct rng *r, uint64_t ms, unsigned percent)
{
        uint64_t span = ms * MIN(percent, 100u) / 100;

        return ms - span + rng_below(r, 2 * span + 1);
}
