/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* membership - connects memberlist (speaker/layer2/memberlist) to the failover state machine. Member liveness is
 * passed to the state machine. In the other direction, the list of peers to send fast pings to and this
 * node's metadata are passed to memberlist. All functions run on the dataplane thread's loop. */
#include <uv.h>

#include "speaker/layer2/dataplane/events.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/memberlist/transport.h"

struct membership;

struct membership_conf { /* Copied by membership_new(), which fills in the callbacks of `gossip`. */
        struct memberlist_conf gossip;
        struct failover *failover; /* Borrowed. */
        /* Borrowed. Receives warnings, and DATAPLANE_MEMBERS when the result of membership_get_members() has changed. */
        struct dataplane_events *events;
        bool spread_groups; /* --spread-groups */
        /* Called after input was passed to the failover state machine. Both callbacks run from the event loop, never
 * within a call. */
        void (*on_failover_input)(void *ctx);
        /* Called for each ownership message that arrives by UDP. */
        void (*on_message)(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n);
        void *ctx;
};

int membership_new(struct membership **ret, uv_loop_t *loop, const struct membership_conf *conf,
        struct err *e) MUST_CHECK;
void membership_close(struct membership *ms, void (*closed)(void *ctx), void *ctx);

struct memberlist *membership_transport(struct membership *ms); /* For sending ownership messages. */
/* Starts joining the cluster. Until this call, no member learns of this node. MetalLB's speakers give up this
 * node's VIPs as soon as they see it join, so call this only when the node is about to know its VIPs. Further
 * calls do nothing. */
void membership_join(struct membership *ms);
/* See dataplane_set_peers(). */
void membership_set_peers(struct membership *ms, const struct ip *peers, size_t n, size_t n_starting);
void membership_set_keys(struct membership *ms, const struct keyring *keys);
/* Sets this node's links. Call after every change. */
void membership_set_links(struct membership *ms, const struct link_state_iface *links, size_t n);
/* Call after failover_tick(). Updates the fast ping targets, the awaited members and this node's metadata. */
void membership_after_tick(struct membership *ms);
/* Leaves the cluster; call after failover_leave(). Broadcasts the leave message once no VIP depends on this
 * speaker, or after a short timeout. Calls @done when the leave message has gone out, or after one second. The
 * failover state machine keeps running. */
void membership_leave(struct membership *ms, void (*done)(void *ctx), void *ctx);

/* True once the cluster's membership is known; see memberlist_initial_join_done(). */
bool membership_is_joined(const struct membership *ms);
/* Returns the members in a single allocation, which the caller frees with free(). *ret_n is 0 until the
 * cluster has been joined. Changes of the awaited members are reported relative to the last call, so there
 * must be only one caller. */
struct dataplane_member *membership_get_members(struct membership *ms, size_t *ret_n) MUST_CHECK;
