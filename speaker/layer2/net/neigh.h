/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* neigh - reads IP-to-MAC mappings from the kernel's neighbor table. They are needed because MetalLB's Go
 * speakers do not publish their MACs through memberlist. */
#include "speaker/net/rtnl_parse.h"

struct neigh_entry {
        struct ip ip;
        const uint8_t *mac; /* Points into the message. */
        unsigned ifindex;
        uint32_t age; /* Clock ticks since the kernel last confirmed that the neighbor is reachable. */
};

/* Returns false unless @m is a resolved entry. */
bool neigh_parse_entry(struct neigh_entry *ret, const struct rtnl_message *m) MUST_CHECK;

typedef void (*neigh_cb)(void *ctx, const struct ip *ip, const uint8_t mac[static 6]);

/* Parses one datagram of a neighbor dump (RTM_NEWNEIGH) with bounds checks, calling @on_entry for each
 * resolved entry. Returns 1 if the dump ends in this datagram, 0 if it continues, or the kernel's negative
 * error code. */
int neigh_parse(const void *bytes, size_t len, neigh_cb on_entry, void *ctx) MUST_CHECK;
/* Reads the whole table synchronously. This does not block, because the kernel responds immediately. Returns
 * 0 or -errno. */
int neigh_read(neigh_cb on_entry, void *ctx) MUST_CHECK;
