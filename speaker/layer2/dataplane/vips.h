/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* vips - the desired set as the dataplane thread holds it. A VIP is named by its index in that set. Pure: no I/O,
 * clock or logging.
 *
 * Only the failover state machine stores who answers for a VIP. The functions here ask it. */
#include "common/runtime/metrics.h"
#include "speaker/layer2/failover/failover.h"

enum { FAMILY_V4, FAMILY_V6, N_FAMILIES }; /* Indexes for arrays that have one element per address family. */

static inline unsigned family_index(const struct ip *ip)
{
        return ip->family == IP_V6 ? FAMILY_V6 : FAMILY_V4;
}

static inline enum ip_family family_at(unsigned index)
{
        return index == FAMILY_V6 ? IP_V6 : IP_V4;
}

struct dataplane_vip { /* What the sockets need to know about one VIP. */
        struct series *counters; /* See dataplane_metrics_vip(). */
        unsigned claim_ifindex; /* The interface on which another host last claimed the VIP; 0 if none. */
        bool requests_pass; /* The packet filters pass every request for the VIP. */
};

struct dataplane_vips {
        struct desired *desired; /* Never nullptr. */
        struct dataplane_vip *v; /* One element for each VIP of `desired`. */
        const struct failover *failover;
        const char *node; /* This node's name. */
        size_t n_of_family[N_FAMILIES];
};

void vips_init(struct dataplane_vips *t); /* Starts with an empty set. */
void vips_fini(struct dataplane_vips *t);

/* @v must be an entry of the desired set. */
static inline size_t vips_index(const struct dataplane_vips *t, const struct desired_vip *v)
{
        return (size_t)(v - t->desired->vips);
}

/* True if this node answers for the VIP with its own MAC address. */
bool vips_is_answering(const struct dataplane_vips *t, size_t vip);
/* True if this node answers for the VIP, with its own MAC address or with the owner's. */
bool vips_is_replying(const struct dataplane_vips *t, size_t vip);
/* True if this node is among the first @n candidates, and so may have to answer at any moment. Also true if the
 * VIP has no candidate list. */
bool vips_is_in_top(const struct dataplane_vips *t, size_t vip, size_t n);
