/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* readiness - how long a new speaker waits for its sessions before it is Ready. A rolling update stops the next
 * speaker as soon as this one is Ready, so the routers should have this node's routes by then. The wait is bounded,
 * because a router that is down must not block the update. rollout.h says when the speaker stays unready after it. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

constexpr int BGP_READINESS_WAIT_MS = 20000;
/* Applies once some router has the routes, because a router that is down delays the update on every node. */
constexpr int BGP_READINESS_SHORT_WAIT_MS = 10000;

struct bgp_readiness {
        bool is_refused; /* RBAC denies a BGP resource, or its CRD is missing. */
        bool knows_peers;
        size_t n_peers; /* The BGPPeers that select this node, including ignored ones. */
        size_t n_served; /* Those that have been sent all their routes. */
};

/* Returns the time from the completion of the speaker's other caches to its readiness. */
static inline uint32_t bgp_readiness_wait_ms(const struct bgp_readiness *r)
{
        if (r->is_refused)
                return 0;
        if (!r->knows_peers)
                return BGP_READINESS_WAIT_MS;
        if (r->n_served == r->n_peers)
                return 0;
        return r->n_served > 0 ? BGP_READINESS_SHORT_WAIT_MS : BGP_READINESS_WAIT_MS;
}
