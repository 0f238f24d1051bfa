/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* filter - the program (classic BPF) that each packet socket runs in the kernel, so that only frames about our
 * addresses wake us. Pure: builds instructions, installs nothing.
 *
 * Let through: ARP frames whose sender protocol address is ours and neighbour advertisements for ours (somebody claims it),
 * probes of both families for ours (somebody is about to claim it), other requests and solicitations only for those that we
 * answer for; of IPv6 only hop limit 255. So of all nodes that hear a question the owner is woken. "Ours" is looked up by binary
 * search over ranges of the last 32 bits: exact while there are few, then neighbouring addresses share a range, widest gaps
 * kept, so that a program never has more than FILTER_MAX instructions. It may let through too much, never too little.
 *
 * Dropped always: frames that the kernel marks as meant for somebody else. That is also how a frame with the tag of a
 * VLAN that has no interface here looks (its tag is gone by then), which must not be answered on the parent. */
#include <linux/filter.h>

#include "common/base/ip.h"

/* The kernel charges a program against net.core.optmem_max, 20 KB on older ones: about 600 instructions. */
#define FILTER_MAX 560

struct filter {
        unsigned n;
        struct sock_filter v[FILTER_MAX];
};

#define FILTER_RANGES 54 /* two searches, 5 instructions a range at the most */

struct filter_range {
        uint32_t first, last;
};

struct filter_ranges { /* of addresses of one family; n 0: none */
        struct filter_range v[FILTER_RANGES + 1];
        size_t n;
};

void filter_add(struct filter_ranges *r, const struct ip *ip); /* of its family; quickest in their order */

/* @asked: those of @ours that we answer for. None: nothing is let through. */
void filter_build(struct filter *ret, enum ip_family family, const struct filter_ranges *ours,
        const struct filter_ranges *asked);
/* For a kernel that refuses the program above: every ARP frame, or every solicitation and advertisement. */
void filter_all(struct filter *ret, enum ip_family family);
