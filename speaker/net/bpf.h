/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bpf - builds the classic BPF filter for a packet socket, so that only frames about VIPs wake the speaker.
 * Pure: it generates instructions and does not attach them.
 *
 * The filter accepts:
 * - claims of any VIP: ARP frames with that sender protocol address, and neighbor advertisements for it;
 * - ARP and duplicate address detection probes for any VIP, because the sender is about to claim it;
 * - other requests and solicitations only for VIPs that this node answers for, so that they wake only the
 *   owner.
 *
 * IPv6 frames must have hop limit 255. Addresses are matched by binary search over ranges of their last 32
 * bits. The match is exact for few VIPs. With more, the closest ranges are merged to keep the program within
 * BPF_FILTER_INSNS_MAX instructions. The filter may accept too much, but never too little.
 *
 * Frames that the kernel marks as addressed to another host (PACKET_OTHERHOST) are always dropped. This
 * includes frames tagged for a VLAN that has no interface on this node. Their tag is already stripped, and
 * they must not be answered on the parent interface. */
#include <linux/filter.h>

#include "common/base/ip.h"

/* The kernel charges a program against net.core.optmem_max. That is 20 KB on older kernels, or about 600
 * instructions. */
#define FILTER_MAX 560

struct filter {
        unsigned n;
        struct sock_filter v[FILTER_MAX];
};

#define FILTER_RANGES 54 /* A program has two searches, each with at most 5 instructions per range. */

struct filter_range {
        uint32_t first, last;
};

/* A set of addresses of one family, as ranges of their last 32 bits. Empty if n is 0. */
struct filter_ranges {
        struct filter_range v[FILTER_RANGES + 1];
        size_t n;
};

/* Adds @ip, which must be of the set's family. Adding in ascending order is fastest. */
void filter_add(struct filter_ranges *r, const struct ip *ip);

/* Builds the filter. @active is the subset of @vips that this node answers for. With empty sets the filter
 * accepts nothing. */
void filter_build(struct filter *ret, enum ip_family family, const struct filter_ranges *ours,
        const struct filter_ranges *asked);
/* Builds a short filter for a kernel that rejects the full one. It accepts all ARP frames, or all neighbor
 * solicitations and advertisements. */
void filter_all(struct filter *ret, enum ip_family family);
