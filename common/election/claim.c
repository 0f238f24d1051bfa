/* SPDX-License-Identifier: Apache-2.0 */
/* Implements claim.h: derives the election input of a Service from its status, annotations and
 * EndpointSlices. */
#include "common/election/claim.h"

void claim_mark_local_endpoints(const struct cluster *c, const struct endpointslice *eps, uint64_t *map)
{
        for (size_t i = 0; i < eps->n_nodes; i++) {
                const struct endpointslice_node *n = &eps->nodes[i];
                size_t index = n->usable > 0 && n->node[0] != '\0'
                        ? inventory_node_index(cluster_inventory(c), n->node)
                        : SIZE_MAX;

                if (index != SIZE_MAX)
                        elect_set_bit(map, index);
        }
}

void claim_fill(struct elect_claim *ret, const struct service *s, bool any_endpoint,
        const struct cluster_pool *pool, const struct elect_l2adv **l2advs, const uint64_t *local)
{
        *ret = (struct elect_claim){
                .any_endpoint = any_endpoint,
                .local_policy = s->local_policy,
                .local_endpoints = local,
                .l2advs = l2advs,
        };
        for (size_t i = 0; i < pool->n_l2advs; i++) {
                const struct l2adv *l2adv = l2adv_of(*pool->l2advs[i]->object);

                if (selector_list_matches(&l2adv->service_selectors, &s->meta.labels))
                        l2advs[ret->n_l2advs++] = &pool->l2advs[i]->elect;
        }
}

const struct cluster_pool *claim_find_pool(
        const struct cluster *c, const struct ip *ip, const struct service *(*next)(void *ctx), void *ctx)
{
        const struct cluster_tables *t = cluster_tables(c);
        size_t index = eligibility_pool_of(cluster_inventory(c), t->advertised, ip, next, ctx);

        return index == SIZE_MAX ? nullptr : &t->pools[index];
}
