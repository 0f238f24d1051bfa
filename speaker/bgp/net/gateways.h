/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gateways - follows the node's default gateways while a BGPPeer uses them. A gateway stays until another has replaced it
 * for GATEWAYS_REPLACE_MS, because netplan and DHCP clients remove a route and add it again. */
#include "speaker/bgp/net/default_route.h"

constexpr int GATEWAYS_INTERVAL_MS = 2000;
constexpr int GATEWAYS_REPLACE_MS = 3000;

struct gateways_family {
        bool is_used, has_failed;
        /* While each read finds other gateways only, when one of them is chosen. Otherwise 0. */
        uint64_t replace_ms;
        struct default_route route; /* The last that had the chosen gateway. */
        uint64_t due_ms;
};

struct gateways { /* Initialize to zero. */
        struct bgpconf_gateways chosen;
        struct gateways_family v4, v6;
};

/* Reads what is due of the families that @conf uses. Returns true if a gateway or its route has changed. */
bool gateways_poll(struct gateways *g, const struct bgpconf *conf, uint64_t now_ms);
uint64_t gateways_deadline(const struct gateways *g); /* When to poll again, or UINT64_MAX. */
/* Sets @warning to "", unless @peer takes its address from a route that has a next hop for which none of @peers is. */
void gateways_check_hops(const struct gateways *g, const struct bgppeer *peer,
        const struct bgpconf_entry *const *peers, size_t n_peers, struct err *warning);
