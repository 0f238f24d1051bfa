/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* voice - can anybody hear this node announce an address? Judged by what the wire thread tells of its interfaces. Pure.
 *
 * That something is wrong with an interface is believed after VOICE_HOLD_MS: a flap is no news. Where interfaces are on the
 * subnet of an address, they alone count: a container network that works carries no client's question. One that is gone counts
 * for VOICE_GONE_MS more: it may come again, or has been replaced. One with a new name takes its subnets along. */
#include "common/base/ip.h"
#include "speaker/failover/link_state.h"

#define VOICE_HOLD_MS 3000
#define VOICE_GONE_MS 300000

struct voices { /* zero-initialised: nothing is told yet, and everything counts as heard */
        struct voices_link *links; /* behind those that are there some that are gone, the last to go first */
        size_t n;
        uint64_t now_ms, due_ms;
};

/* All interfaces there are now. 0, or -ENOMEM: as if nothing had been told. */
int voices_set(struct voices *t, const struct wire_link *links, size_t n, uint64_t now_ms) MUST_CHECK;
void voices_fini(struct voices *t);
bool voices_tick(struct voices *t, uint64_t now_ms); /* true: voices_of() may give something else */
uint64_t voices_deadline(const struct voices *t); /* of the next such tick; UINT64_MAX: never */
/* The best of those that may announce it: @names, or with @n 0 all but those of a VRF. */
enum voice voices_of(const struct voices *t, const struct ip *ip, const char *const *names, size_t n);

/* Packet sockets are refused, and not one is open. */
bool voice_is_refused(const struct wire_link *links, size_t n);
