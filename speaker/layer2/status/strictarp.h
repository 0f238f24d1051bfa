/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* strictarp - helps detect that this node's kernel replies to ARP for addresses that other nodes announce.
 * Pure: no I/O, clock or logging.
 *
 * Linux replies on every interface for the addresses of all its interfaces, unless the arp_ignore sysctl
 * (net.ipv4.conf.NAME.arp_ignore) prevents it. In IPVS mode, kube-proxy adds the addresses of all Services to
 * kube-ipvs0 on every node, and sets arp_ignore only if strictARP is enabled. */
#include "common/base/ip.h"

/* Maximum number of addresses checked. A sample is enough, because kube-ipvs0 has either all Service
 * addresses or none. */
constexpr int STRICTARP_MAX = 64;

/* The addresses found by one check, each with the interface that has it. Must be zero-initialized. */
struct strictarp {
        struct {
                struct ip ip;
                char iface[16];
        } v[STRICTARP_MAX];
        size_t n;
};

/* True if the kernel also replies for the addresses of other interfaces. @all is the arp_ignore value of
 * "all", and @per_iface is that of the interface that receives the request. */
bool strictarp_is_off(unsigned all, unsigned per_iface);
/* Records that the local interface @iface has @ip, although this node does not announce @ip. Addresses on
 * "lo" are ignored. */
void strictarp_add(struct strictarp *s, const char *iface, const struct ip *ip);
/* Returns the addresses of @all that are on kube-ipvs0. */
struct strictarp strictarp_only_ipvs(const struct strictarp *all);
bool strictarp_equal(const struct strictarp *a, const struct strictarp *b);
