/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_peer - makes the copy of a BGPPeer for one node, with the settings that the peer takes from that node. Pure: no
 * I/O, clock or logging. */
#include "common/bgp/config.h"

constexpr int BGPCONF_INTERFACE_SIZE = 16; /* IFNAMSIZ */

struct bgpconf_gateway {
        struct ip ip; /* IP_NONE if the node has no default route of the family. */
        /* Set for a link-local gateway, which is an unnumbered router whose address is known. Otherwise "". */
        char interface[BGPCONF_INTERFACE_SIZE];
};

struct bgpconf_gateways {
        struct bgpconf_gateway v4, v6;
};

/* Returns @peer if it takes nothing from the node, and otherwise a copy that lives as long as @conf. If the
 * node lacks a value, the copy is not active and has an error. Only a speaker knows its @gateways; with
 * nullptr, such an address stays absent. */
const struct bgpconf_entry *bgpconf_peer_on_node(const struct bgpconf *conf, const struct bgpconf_entry *peer,
        const struct inventory_node *node, const struct bgpconf_gateways *gateways);
