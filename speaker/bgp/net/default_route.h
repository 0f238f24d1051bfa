/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* default_route - reads the next hops of the best default route in the main routing table. The call reads the whole table,
 * because the kernel lists IPv6's default routes last. */
#include "common/bgp/node_peer.h"

constexpr int DEFAULT_ROUTE_HOPS_MAX = 64; /* Further next hops are left out. */

/* The gateways with the lowest metric among those whose link works, in the kernel's order. */
struct default_route {
        struct bgpconf_gateway hops[DEFAULT_ROUTE_HOPS_MAX];
        size_t n;
};

/* Returns 0, or -errno if the table could not be read completely. */
int default_route_read(struct default_route *ret, enum ip_family family) MUST_CHECK;
