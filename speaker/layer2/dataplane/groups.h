/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* groups - determines which IPv6 solicited-node multicast groups each interface must join, and reports failed joins.
 * net/mcast.h joins and leaves the groups. */
#include "speaker/layer2/dataplane/ifaces.h"
#include "speaker/layer2/net/mcast.h"

struct dataplane_groups {
        uv_loop_t *loop;
        struct dataplane_events *events;
        const struct dataplane_vips *vips;
        struct dataplane_ifaces *ifaces;
        struct mcast *mcast;
        bool dirty; /* The VIPs whose groups are wanted have changed, or some joins have failed. */
        size_t n_failed;
        uint64_t failed_ms; /* Time since which joins have been failing. */
};

void groups_init(struct dataplane_groups *g);
void groups_close(struct dataplane_groups *g, struct closer *closer);
/* These two only record a change, for groups_sync(). */
void groups_on_vips_changed(struct dataplane_groups *g);
void groups_on_replying_changed(struct dataplane_groups *g, size_t vip);
/* Updates the memberships if the VIPs or the interfaces have changed. */
void groups_sync(struct dataplane_groups *g);
void groups_retry_failed(struct dataplane_groups *g);
