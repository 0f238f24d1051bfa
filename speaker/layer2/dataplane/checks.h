/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* checks - talks to other hosts on the LAN for the failover state machine: sends its checks and its encrypted
 * messages (net/reach.h), and finds out which MAC addresses belong to Nodes without a speaker (net/node_macs.h). */
#include "speaker/layer2/dataplane/announcer.h"
#include "speaker/layer2/net/node_macs.h"
#include "speaker/layer2/net/reach.h"

struct dataplane_checks {
        /* These two report what arrives on the sockets; see reach_conf. They run from the event loop, never within a
 * call. */
        void (*on_reply)(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset);
        void (*on_message)(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n);
        void *ctx;
        uv_loop_t *loop;
        struct dataplane_events *events;
        const struct dataplane_vips *vips;
        const struct dataplane_ifaces *ifaces;
        struct dataplane_announcer *announcer;
        uint32_t witness_query_ms;
        struct reach *reach; /* nullptr while there are no VIPs. */
        struct node_macs *node_macs;
        uv_timer_t sweep_timer; /* Runs while node_macs is sweeping. */
        /* The earliest time at which a sweep reads the kernel's neighbor table again. */
        uint64_t next_neigh_ms;
};

/* ---- checks.c ---- */

void checks_init(struct dataplane_checks *c);
void checks_close(struct dataplane_checks *c, struct closer *closer);
void checks_fini(struct dataplane_checks *c);
/* Keeps the sockets open only while there are VIPs, because their filters see every packet of the node. */
void checks_sync_sockets(struct dataplane_checks *c, struct closer *closer);
/* Returns nullptr if nothing can be sent on the interface. */
const struct linktab_link *checks_get_link(const struct dataplane_checks *c, unsigned ifindex);
/* For these two, see the callbacks `check` and `is_gateway` of failover_conf. */
bool checks_send(struct dataplane_checks *c, const struct failover_check *check);
bool checks_is_gateway(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6]);
bool checks_lacks_default_route(struct dataplane_checks *c, unsigned ifindex);
/* Sends a message on the LAN, where it may be lost. */
void checks_send_message(
        struct dataplane_checks *c, const struct failover_route *to, const uint8_t *bytes, size_t n);
/* Records that @mac answers for @ip. @checks is a struct dataplane_checks. */
void checks_on_neighbor(void *checks, const struct ip *ip, const uint8_t mac[static 6]);

/* ---- node_lookup.c; both lookups ask on the interface on which the VIP was last claimed ---- */

/* Takes ownership of @table. */
void checks_set_nodes(struct dataplane_checks *c, struct node_macs_table *table);
/* See the callback `find_node` of failover_conf. */
const char *checks_find_node(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6]);
/* True if @mac belongs to a Node without a speaker, or if its first lookup has only just started. */
bool checks_may_be_node(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6]);
