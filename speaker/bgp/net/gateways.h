/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gateways - finds the node's default gateways in the main routing table. Of several, the first with the lowest metric
 * counts. */
#include "common/bgp/node_peer.h"

int gateways_read(struct bgpconf_gateways *ret) MUST_CHECK; /* Returns 0, or -errno without changing *@ret. */
bool gateways_equal(const struct bgpconf_gateways *a, const struct bgpconf_gateways *b);
