/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* addresses - chooses next hops and router IDs from a snapshot of the node's addresses, which
 * address_dump.h reads. Pure: no I/O, clock or logging.
 *
 * A function that finds no address returns one of the family IP_NONE. */
#include "common/base/ip.h"

struct host_address {
        struct ip ip;
        struct ip_prefix subnet; /* On a point-to-point link, the prefix of the other end. */
        unsigned ifindex;
        bool is_transient; /* Secondary, temporary, deprecated or tentative. */
};

struct host_addresses {
        struct host_address *v; /* In the kernel's order. */
        size_t n, cap;
};

void host_addresses_fini(struct host_addresses *a);

/* Returns the interface that has @ip, or 0. Several interfaces can have the same link-local address, so use
 * the scope of the socket address for those. */
unsigned host_addresses_ifindex(const struct host_addresses *a, const struct ip *ip);
/* Returns whether @peer is link-local, or on a subnet of the interface. @ifindex 0 means any interface. */
bool host_addresses_is_connected(const struct host_addresses *a, unsigned ifindex, const struct ip *peer);

/* Returns the next hop for the family that the connection does not have: an address of the connection's
 * interface, but no IPv6 link-local one. Addresses that are likely to stay on the node come first. */
struct ip host_addresses_next_hop(const struct host_addresses *a, unsigned ifindex, enum ip_family family);
struct ip host_addresses_link_local(const struct host_addresses *a, unsigned ifindex); /* IPv6 */

/* Returns the other host of the interface's first IPv4 /30 or /31. */
struct ip host_addresses_other_end(const struct host_addresses *a, unsigned ifindex);

struct router_id_query {
        bool like_frr;
        struct ip local; /* The connection's local address. */
        unsigned ifindex; /* The interface of that address. */
        unsigned vrf_ifindex; /* 0 outside a VRF. */
        const char *node_name;
};

/* Returns the default router ID in host byte order, which is never 0.
 * - MetalLB's native mode: the local IPv4 address, or else an IPv4 address of its interface, or else a
 *   checksum of the node's name.
 * - FRR: the highest IPv4 address of the loopback or VRF device, or else (outside a VRF) of any interface. If
 *   there is none, the native rule applies. */
uint32_t host_addresses_router_id(const struct host_addresses *a, const struct router_id_query *q);
