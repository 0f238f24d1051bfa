/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* strictarp - does this node's kernel answer ARP for addresses that other nodes announce? Pure.
 *
 * A kernel answers on every interface for what any of its interfaces has, unless net.ipv4.conf.*.arp_ignore forbids it. kube-proxy
 * in mode ipvs puts the addresses of all Services on kube-ipvs0 of each node, and forbids it only with strictARP. */
#include "common/base/ip.h"

#define STRICTARP_MAX 64 /* addresses that are looked at: kube-ipvs0 has all or none */

struct strictarp { /* what was found in one look; zero-initialised */
        struct {
                struct ip ip;
                char link[16];
        } v[STRICTARP_MAX];
        size_t n;
};

/* With these values of arp_ignore, of `all` and of the interface that hears the question, it answers for other interfaces, too. */
bool strictarp_is_off(unsigned all, unsigned own);
/* @link of this node has an address that it does not announce. */
void strictarp_add(struct strictarp *s, const char *link, const struct ip *ip);
bool strictarp_equal(const struct strictarp *a, const struct strictarp *b);
