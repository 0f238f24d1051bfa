/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* walk - makes the random changes that a user and a cluster might make: it creates, edits, breaks, renames and deletes
 * objects. The cluster has the nodes n1 and n2, and two routers. */
#include "common/base/rng.h"
#include "test/lib/metallb/objects.h"

#define WALK_N2_ADDRESS   "10.9.0.12" /* A pool contains it, and a Service may have it. */
#define WALK_ROUTER_LABEL "router" /* Some peers take their address from this label, which a node may lack. */

struct walk { /* Set all but `store`, and zero that. */
        struct rng rng;
        struct reference_store store;
        /* Follows each change. @is_mistake says that the object was meant to be invalid. */
        void (*on_change)(struct reference_change change, bool is_mistake);
};

void walk_populate(struct walk *w); /* Creates a cluster without intended mistakes. */
void walk_step(struct walk *w); /* Makes one change, or two for a rename. */
