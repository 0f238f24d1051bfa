/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reach_hosts - reads the default gateways and the neighbors of one interface from the kernel. */
#include "common/base/ip.h"

constexpr int REACH_GATEWAYS_MAX = 8;
constexpr int REACH_NEIGHBORS_MAX = 64;

struct reach_host {
        struct ip ip;
        uint8_t mac[6]; /* all zero: unknown */
        uint32_t age; /* clock ticks since the kernel last confirmed that the neighbor is reachable */
};

struct reach_hosts {
        unsigned ifindex;
        size_t n_gateways, n_neighbors;
        struct reach_host gateways[REACH_GATEWAYS_MAX]; /* from the default routes of all routing tables */
        /* The most recently confirmed neighbors, in that order. Gateways are not included. */
        struct reach_host neighbors[REACH_NEIGHBORS_MAX];
};

/* Adds the entries for h->ifindex in one datagram of a route or neighbor dump, with bounds checks. Parse routes
 * first, because neighbor entries supply the gateways' MACs. Returns true if the dump ends in this datagram. */
bool reach_hosts_parse(struct reach_hosts *h, const void *bytes, size_t len);
/* Reads the tables synchronously; the kernel responds immediately. Returns 0, or -errno without changing *ret. */
int reach_hosts_read(struct reach_hosts *ret, unsigned ifindex) MUST_CHECK;
/* Returns the gateway with the address @ip, or nullptr. */
struct reach_host *reach_hosts_gateway(struct reach_hosts *h, const struct ip *ip);
