/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_macs - finds out whether a MAC address belongs to a Node that runs no speaker. Such a Node publishes no MAC
 * addresses, but its kernel may answer for VIPs. Pure: no I/O, clock or logging.
 *
 * A lookup of an unknown MAC address starts a sweep: one ARP request or neighbor solicitation for each address of
 * those Nodes. A kernel that answers for VIPs also answers for the addresses of its other interfaces, so one sweep
 * identifies all such Nodes on a LAN. A proxy may answer as well. The sweep therefore begins with a few addresses
 * of Nodes that have a speaker, and a MAC address that answers for two Nodes belongs to neither. */
#include "speaker/layer2/net/linktab.h"

constexpr int NODE_MACS_ADDRESSES_MAX = 16384; /* Further addresses are ignored. */
constexpr int NODE_MACS_REPLY_MS = 60; /* How long the first lookup of a MAC address waits for replies. */
constexpr int NODE_MACS_KEEP_MS = 600000; /* How long a reply counts. */
/* The sweeps send at most this many requests at once, and then this many per second. */
constexpr int NODE_MACS_BURST = 256;
constexpr int NODE_MACS_PER_S = 50;
constexpr int NODE_MACS_SWEEPS = 4; /* Maximum number of interfaces with a sweep at the same time. */
/* Room for MAC addresses in the cache, in addition to two for each address. */
constexpr int NODE_MACS_OTHERS = 1024;

struct node_macs_address {
        struct ip ip; /* Must be the first member. */
        const char *node;
        bool has_speaker;
};

struct node_macs_table;
/* Copies @v into a single allocation, which the caller frees with free(). An address that several Nodes have, such
 * as that of a NAT gateway, is left out. */
struct node_macs_table *node_macs_table_new(const struct node_macs_address *v, size_t n) MUST_CHECK;

struct node_macs;

struct node_macs *node_macs_new(void) MUST_CHECK;
struct node_macs *node_macs_free(struct node_macs *m);
DEFINE_CLEANUP(struct node_macs, node_macs_free);
void node_macs_set_table(struct node_macs *m, struct node_macs_table *table); /* Takes ownership of @table. */

struct node_macs_result {
        /* The address for which the MAC address answered; nullptr if it belongs to no Node without a speaker.
         * Valid until the next node_macs_set_table(). */
        const struct node_macs_address *address;
        bool pending; /* The MAC address is new, and its reply may still arrive. */
};

/* Looks up @mac, which was heard on the interface @ifindex. May start a sweep there. */
struct node_macs_result node_macs_find(
        struct node_macs *m, const uint8_t mac[static 6], unsigned ifindex, uint64_t now_ms);
bool node_macs_has_address(const struct node_macs *m, const char *node, const struct ip *ip);
/* Records that @mac answers for @ip. Has an effect only during a sweep and shortly after it. */
void node_macs_on_reply(
        struct node_macs *m, const struct ip *ip, const uint8_t mac[static 6], uint64_t now_ms);

struct node_macs_io {
        /* Returns nullptr if the interface cannot be used, which ends its sweep. */
        const struct linktab_link *(*get_link)(void *ctx, unsigned ifindex);
        /* Asks all hosts on @l for @ip. Returns false if the request must be tried again later. */
        bool (*ask)(void *ctx, const struct linktab_link *l, const struct ip *ip);
        void *ctx;
};

/* Sends some of the requests that are due. Call this every few milliseconds while node_macs_is_sweeping(). */
void node_macs_send(struct node_macs *m, const struct node_macs_io *io, uint64_t now_ms);
bool node_macs_is_sweeping(const struct node_macs *m);
