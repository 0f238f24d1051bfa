/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fitness - how well a candidate can serve a VIP right now, and the failover order that follows from it. The
 * election (elect.h) ranks nodes by what the API server says; fitness adds what only a node knows about
 * itself. The speaker and the CLI both order candidates with this code. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

enum fitness : uint8_t { /* Ordered from best to worst. The values are part of the ownership protocol. */
        FITNESS_FIT,
        FITNESS_OFF_SUBNET, /* No usable interface is on the VIP's subnet. */
        FITNESS_CUT_OFF, /* The node cannot reach the API server, and a peer is better informed. */
        FITNESS_NOT_FORWARDING, /* The node fails the forwarding check. */
        /* A node with one of the remaining values never starts to announce the VIP. */
        FITNESS_NO_LINK, /* No interface that may announce the VIP is usable. */
        FITNESS_LEAVING, /* The speaker is shutting down. */
        FITNESS_INELIGIBLE, /* The node is not a candidate according to its own view of the API. */
        FITNESS_UNKNOWN_VIP, /* The speaker does not know the VIP. */
        FITNESS_N
};
const char *fitness_name(enum fitness f); /* Returns a static name for reports, such as "noLink". */
const char *fitness_message(enum fitness f); /* Returns a static clause, such as "has no usable interface". */

static inline bool fitness_can_announce(enum fitness f)
{
        return f < FITNESS_NO_LINK;
}

/* True if the interface leads to Pods or through a tunnel of the Pod network. It keeps its carrier when the node's
 * network fails, so it counts for a node's fitness only if an L2Advertisement names it. The speaker still answers on
 * it, as MetalLB does. */
bool fitness_is_pod_device(const char *name);

/* Rates a node by those of its interfaces that may announce the VIP. @any_up: one of them is usable.
 * @on_subnet: a usable one is on the VIP's subnet. @require_subnet is false for --require-subnet=off. */
enum fitness fitness_of_links(bool any_up, bool on_subnet, bool require_subnet);

struct fitness_candidate {
        enum fitness fitness;
        bool held; /* The node is in its failback delay. Set it to false if the VIP has no owner. */
        bool member; /* Memberlist considers the node's speaker alive. */
        bool reachable; /* The node's speaker answers, as far as the caller knows. */
        bool legacy; /* The node runs MetalLB's Go speaker. */
};

/* Computes the failover order of the @n candidates, which are given in election order. @owner is the index of
 * the current owner, or SIZE_MAX. Stores the indexes of the candidates that can announce the VIP in
 * @ret_order, best first, and returns their number. @ret_order must have room for @n entries. */
size_t fitness_order(const struct fitness_candidate *candidates, size_t n, size_t owner, size_t *ret_order);
