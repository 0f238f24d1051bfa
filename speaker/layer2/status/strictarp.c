/* SPDX-License-Identifier: Apache-2.0 */
/* Implements strictarp.h. The kernel uses the larger of the "all" and the per-interface arp_ignore values. */
#include "speaker/layer2/status/strictarp.h"

#include <stdio.h>
#include <string.h>

#include "common/report/nodereport.h"

bool strictarp_is_off(unsigned all, unsigned per_iface)
{
        switch (MAX(all, per_iface)) {
        /* 1 replies only for addresses of the receiving interface, and 2 also requires a sender in the same
         * subnet. 8 never replies. */
        case 1:
        case 2:
        case 8: return false;
        /* 0 replies for every address, and 3 for all except those with host scope. 4 to 7 are reserved. */
        default: return true;
        }
}

void strictarp_add(struct strictarp *s, const char *iface, const struct ip *ip)
{
        if (strcmp(iface, "lo") == 0 || s->n == STRICTARP_MAX)
                return;
        s->v[s->n].ip = *ip;
        /* Never truncates: the buffer has IFNAMSIZ (16) bytes, the kernel's limit for an interface name. */
        (void)snprintf(s->v[s->n++].iface, sizeof(s->v[0].iface), "%s", iface);
}

struct strictarp strictarp_only_ipvs(const struct strictarp *all)
{
        struct strictarp kept = {};

        for (size_t i = 0; i < all->n; i++)
                if (strcmp(all->v[i].iface, NODEREPORT_IPVS_IFACE) == 0)
                        kept.v[kept.n++] = all->v[i];
        return kept;
}

bool strictarp_equal(const struct strictarp *a, const struct strictarp *b)
{
        return a->n == b->n && memcmp(a->v, b->v, a->n * sizeof(a->v[0])) == 0;
}
