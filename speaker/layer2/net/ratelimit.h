/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ratelimit - limits how many requests from one sender are answered, with a token bucket per MAC address in a
 * fixed-size table. Pure: no I/O, clock or logging.
 *
 * A sender may use one second's worth of tokens at once, so it gets at most rate * (t + 1) replies in any t
 * seconds. If the table row for a new sender is full, the least recently seen sender is evicted. A flood from
 * ever-changing addresses is therefore not limited. It cannot harm other senders either, because an evicted
 * sender restarts with a full bucket. */
#include "common/base/base.h"

struct ratelimit;

/* @salt is a random number that keeps an attacker from choosing addresses that share a row. Returns 0, or
 * -EINVAL if @rate_s is 0. */
int ratelimit_new(struct ratelimit **ret, uint32_t rate_s, uint64_t salt) MUST_CHECK;
struct ratelimit *ratelimit_free(struct ratelimit *l);
DEFINE_CLEANUP(struct ratelimit, ratelimit_free);

/* Takes one token from the bucket of @mac. Returns false if the bucket is empty. @now_ms is monotonic. */
bool ratelimit_allow(struct ratelimit *l, const uint8_t mac[static 6], uint64_t now_ms);
