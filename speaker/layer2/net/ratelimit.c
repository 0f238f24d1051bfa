/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the per-sender rate limit as a set-associative table of token buckets. Pure: no I/O, clock or
 * logging. */
#include "speaker/layer2/net/ratelimit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr int ROWS = 256; /* must be a power of two */
constexpr int WAYS = 4;

struct ratelimit_bucket {
        uint64_t mac; /* 0: the bucket is unused */
        uint64_t last_seen_ms;
        uint64_t tokens; /* in thousandths of a request */
};

struct ratelimit {
        uint32_t rate_s;
        uint64_t salt;
        struct ratelimit_bucket v[ROWS][WAYS];
};

int ratelimit_new(struct ratelimit **ret, uint32_t rate_s, uint64_t salt)
{
        struct ratelimit *l;

        if (rate_s == 0)
                return -EINVAL;
        l = xcalloc(1, sizeof(*l));
        l->rate_s = rate_s;
        l->salt = salt;
        *ret = l;
        return 0;
}

struct ratelimit *ratelimit_free(struct ratelimit *l)
{
        free(l);
        return nullptr;
}

static struct ratelimit_bucket *bucket_of(struct ratelimit *l, uint64_t mac, uint64_t now_ms)
{
        uint64_t mixed = (mac ^ l->salt) * 0x9e3779b97f4a7c15u;
        struct ratelimit_bucket *row = l->v[(mixed ^ mixed >> 32) >> 8 & (ROWS - 1)], *oldest = row;

        for (unsigned i = 0; i < WAYS; i++) {
                if (row[i].mac == mac)
                        return &row[i];
                if (row[i].last_seen_ms < oldest->last_seen_ms)
                        oldest = &row[i];
        }
        *oldest = (struct ratelimit_bucket){
                .mac = mac, .last_seen_ms = now_ms, .tokens = (uint64_t)l->rate_s * 1000
        };
        return oldest;
}

bool ratelimit_allow(struct ratelimit *l, const uint8_t mac[static 6], uint64_t now_ms)
{
        /* The leading 1 keeps the key from being 0, which marks an unused bucket. */
        uint64_t full = (uint64_t)l->rate_s * 1000, key = 1;
        struct ratelimit_bucket *b;

        for (unsigned i = 0; i < 6; i++)
                key = key << 8 | mac[i];
        b = bucket_of(l, key, now_ms);
        if (now_ms - b->last_seen_ms >= 1000)
                b->tokens = full;
        else
                b->tokens = MIN(full, b->tokens + (now_ms - b->last_seen_ms) * l->rate_s);
        b->last_seen_ms = now_ms;
        if (b->tokens < 1000)
                return false;
        b->tokens -= 1000;
        return true;
}
