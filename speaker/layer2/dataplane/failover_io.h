/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_io - drives the failover state machine (failover/failover.h): runs its timer, carries its messages, and has
 * the filters, the groups, the announcer and the checks carry out its decisions. */
#include "speaker/layer2/dataplane/checks.h"
#include "speaker/layer2/dataplane/groups.h"
#include "speaker/layer2/dataplane/membership.h"
#include "speaker/layer2/dataplane/node_status.h"

struct failover_io {
        struct dataplane_stall *stall;
        uv_loop_t *loop;
        struct failover *failover; /* Owned. */
        const struct dataplane_events *events;
        struct dataplane_metrics *metrics;
        const struct dataplane_vips *vips;
        const struct dataplane_ifaces *ifaces;
        struct dataplane_filters *filters;
        struct dataplane_groups *groups;
        struct dataplane_announcer *announcer;
        struct dataplane_checks *checks;
        struct membership *membership; /* nullptr if memberlist is disabled. */
        struct node_status *node_status;
        bool require_subnet;
        bool owned_changed; /* The VIPs for which this node replies have changed since the last tick. */
        size_t n_owned; /* Number of VIPs for which this node answers. */
        bool leaving; /* The speaker is shutting down. */
        bool cluster_left; /* This node has left memberlist, and DATAPLANE_LEFT has not been emitted yet. */
        uint64_t leaving_ms;
        uv_timer_t timer; /* Fires at the state machine's next deadline. */
};

/* Creates the state machine. @seed holds random bits. */
void failover_io_init(
        struct failover_io *io, const struct dataplane_conf *conf, const uint64_t seed[static 3]);
void failover_io_close(struct failover_io *io, struct closer *closer);
void failover_io_fini(struct failover_io *io);

/* Whoever passes an input to the state machine calls one of the next four functions afterwards. */
void failover_io_tick_soon(struct failover_io *io);
void failover_io_on_input(struct failover_io *io); /* For frequent inputs that usually leave nothing to do. */
void failover_io_on_desired(struct failover_io *io); /* For desired sets. */
/* Reports that the interfaces have changed, and pauses the announcer until the next tick. */
void failover_io_on_links(struct failover_io *io);

/* Checks whether the loop was stalled for so long that other nodes may have taken over. If so, the VIPs are probed
 * before this node answers again. */
void failover_io_check_stall(struct failover_io *io);
/* See dataplane_leave(). Emits DATAPLANE_LEFT once this node has left the cluster and handed over all VIPs. If no
 * node takes some VIP, the event follows shortly after the one second allowed for a handover. */
void failover_io_leave(struct failover_io *io, bool has_successor);

/* The callbacks for membership_conf and dataplane_checks. @ctx is a struct failover_io. */
void failover_io_on_members(void *ctx);
void failover_io_on_datagram(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n);
void failover_io_on_lan_message(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n);
void failover_io_on_check_reply(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset);
