/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* outcome - what this node does with one IP of a Service. */
#include "common/bgp/decide.h"
#include "speaker/view/view.h"

struct bgp_outcome {
        enum view_routing routing;
        /* With VIEW_ROUTED_HERE: */
        uint64_t peers; /* Bit i stands for bgpconf_node.peers[i]. */
        bool is_carried; /* One of @peers has an established session for the IP's family. */
        const char *pool;
        /* Otherwise: one word for the log, and a clause for users. */
        const char *reason, *message;
};
static_assert(BGPCONF_NODE_PEERS_MAX <= 64, "each peer needs a bit in bgp_outcome.peers");
