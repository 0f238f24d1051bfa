/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the addresses that a plan has released, for the log. Pure: no I/O, clock or logging. */
#include "common/ipam/plan.h"

/* Adds @ip if the Service has lost it and @released has no address of that family yet. */
static void add_if_lost(struct ipam_assignment *released, const struct ipam *m, const char *key,
        const struct ip *ip, const char *pool)
{
        for (size_t i = 0; i < released->n; i++)
                if (released->ips[i].family == ip->family)
                        return;
        if (ipam_is_assigned(m, key, ip))
                return;
        released->ips[released->n] = *ip;
        released->pools[released->n++] = pool;
}

void plan_find_released(struct ipam_assignment *ret, const struct ipam *m, const struct request *q,
        const struct ipam_assignment *before)
{
        *ret = (struct ipam_assignment){};
        for (size_t i = 0; i < before->n; i++)
                add_if_lost(ret, m, q->key, &before->ips[i], before->pools[i]);
        /* A pool change or a swap takes an address away before the plan. The annotation names the pool of the first. */
        for (size_t i = 0; i < q->n_current; i++)
                add_if_lost(ret, m, q->key, &q->current[i], i == 0 ? q->current_pool : "");
}
