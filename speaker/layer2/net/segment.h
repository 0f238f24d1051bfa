/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* segment - tracks which of the node's interfaces are on the same LAN, so that only one of them answers for a
 * VIP. Pure: no I/O, clock or logging.
 *
 * Two interfaces on one LAN would both answer a broadcast request, with different MACs (ARP flux). The kernel
 * does not know which interfaces share a LAN, so this is learned from the only reliable evidence: a frame
 * sent from one interface arrives on the other. Until then both answer, so that a VIP is never silenced by a
 * guess.
 *
 * Two interfaces known to share a LAN are stored as a pair. A learned pair is removed when either interface
 * changes. It is also removed when SEGMENT_MISSES consecutive announcements, spanning at least
 * SEGMENT_GRACE_MS, were not received, for example after a cable or switch VLAN was changed. An interface
 * stacked on another (macvlan) always shares its LAN. Sharing is transitive. */
#include "common/base/base.h"

constexpr int SEGMENT_MISSES = 3;
constexpr int SEGMENT_GRACE_MS = 2000;
constexpr int SEGMENT_PAIRS = 256; /* maximum interface pairs stored; further pairs are ignored */

struct segment;

struct segment *segment_new(void) MUST_CHECK;
struct segment *segment_free(struct segment *s);
DEFINE_CLEANUP(struct segment, segment_free);

/* Records that interface @on received a frame sent from interface @from. Returns true if the pair is new. */
bool segment_record_received(struct segment *s, unsigned from, unsigned on);
/* Records that @upper is stacked on @lower. Returns true if the pair is new. */
bool segment_record_stacked(struct segment *s, unsigned upper, unsigned lower);
/* Records an announcement sent from @from. It is expected only on interfaces for which @listens returns true
 * (on all if @listens is nullptr). Returns true if a pair was removed for missing too many announcements. */
bool segment_record_sent(struct segment *s, unsigned from, uint64_t now_ms,
        bool (*listens)(const void *ctx, unsigned index), const void *ctx);
void segment_clear_stacked(struct segment *s); /* Removes all pairs added by segment_record_stacked(). */
/* Removes the learned pairs that include interface @index. Returns true if there were any. */
bool segment_reset(struct segment *s, unsigned index);
/* A quick check of whether interface @index shares its LAN with any other interface. */
bool segment_is_shared(const struct segment *s, unsigned index);
bool segment_same(const struct segment *s, unsigned a, unsigned b);
