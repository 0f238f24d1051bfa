/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bpf - builds the classic BPF filter for a packet socket, so that only frames about VIPs wake the speaker.
 * Pure: it generates instructions and does not attach them.
 *
 * The filter accepts:
 * - claims of any VIP: ARP frames with the VIP as sender protocol address, and neighbor advertisements for
 *   it;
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
constexpr int BPF_FILTER_INSNS_MAX = 560;

struct bpf_socket_filter {
        unsigned n;
        struct sock_filter v[BPF_FILTER_INSNS_MAX];
};

/* A program has two searches, each with at most 5 instructions per range. */
constexpr int BPF_RANGES_MAX = 54;

struct bpf_range {
        uint32_t first, last;
};

/* A set of addresses of one family, as ranges of their last 32 bits. Empty if n is 0. */
struct bpf_ranges {
        struct bpf_range v[BPF_RANGES_MAX + 1];
        size_t n;
};

/* Adds @ip, which must be of the set's family. Adding in ascending order is fastest. */
void bpf_ranges_add(struct bpf_ranges *r, const struct ip *ip);

/* Builds the filter. @active is the subset of @vips that this node answers for. With empty sets the filter
 * accepts nothing. */
void bpf_build_filter(struct bpf_socket_filter *ret, enum ip_family family, const struct bpf_ranges *vips,
        const struct bpf_ranges *active);
/* Copies @f, preceded by a test that drops frames unless interface @ifindex has received them. The kernel also
 * passes the frames of an upper device, such as a VLAN or macvlan interface, to the sockets of its parent. */
void bpf_restrict_to_iface(
        struct bpf_socket_filter *ret, const struct bpf_socket_filter *f, unsigned ifindex);
/* Builds a short filter for a kernel that rejects the result of bpf_build_filter(). It accepts all ARP
 * frames, or all neighbor solicitations and advertisements. */
void bpf_build_fallback(struct bpf_socket_filter *ret, enum ip_family family);
