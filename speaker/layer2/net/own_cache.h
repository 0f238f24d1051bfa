/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* own_cache - tells this node's own kernel that an IPv6 VIP is now at one of its interfaces.
 *
 * A standby's kernel resolves a VIP in order to reset the connections of the forwarding check, and so caches the
 * owner's MAC address. It does not receive the advertisements that its speaker sends through a packet socket, so the
 * entry would outlast a takeover. The kernel routes a packet for the VIP that matches no NAT state, such as the FIN of
 * a connection that has moved, and sends the client a Redirect with the cached address (RFC 4861 section 8.2).
 *
 * Changing the neighbor table directly would need NET_ADMIN. Instead, an unsolicited advertisement goes to ff01::1,
 * the interface-local all-nodes group, which the kernel loops back and never transmits (RFC 4291 section 2.7). It
 * updates an existing entry and creates none. IPv4 needs nothing like this, because an ICMP Redirect has no MAC address. */
#include "common/base/ip.h"

struct own_cache {
        int fd; /* An ICMPv6 socket; -1 until it is needed. */
};

#define OWN_CACHE_INIT ((struct own_cache){ .fd = -1 })

/* Maps @ip to @mac on the interface. Never blocks. Returns 0, also if the interface has no IPv6 and therefore no
 * entry, or else -errno. */
int own_cache_update(
        struct own_cache *c, unsigned ifindex, const struct ip *ip, const uint8_t mac[static 6]) MUST_CHECK;
void own_cache_fini(struct own_cache *c);
