/* SPDX-License-Identifier: Apache-2.0 */
/* Implements claim.h: derives the election input of a Service from its status, annotations and
 * EndpointSlices. */
#include "common/election/claim.h"

enum elect_reason claim_addresses(
        const struct service *s, const char *lb_class, struct ip *ips, size_t *ret_n)
{
        enum elect_reason r = !s                      ? ELECT_SERVICE_DELETED
                : !s->is_load_balancer                ? ELECT_NOT_LOAD_BALANCER
                : !service_class_matches(s, lb_class) ? ELECT_OTHER_CLASS
                : s->n_ingress == 0                   ? ELECT_NO_IP
                                                      : ELECT_ANNOUNCED;
        size_t n = 0;

        *ret_n = 0;
        if (r != ELECT_ANNOUNCED)
                return r;
        for (size_t i = 0; i < s->n_ingress; i++) {
                bool seen = false;

                if (!*s->ingress[i].ip) /* An entry with only a hostname belongs to another load balancer. */
                        continue;
                if (ip_parse(&ips[n], s->ingress[i].ip) < 0)
                        return ELECT_INVALID_IP;
                for (size_t k = 0; k < n; k++)
                        seen |= ip_equal(&ips[k], &ips[n]);
                n += !seen;
        }
        *ret_n = n;
        return n > 0 ? ELECT_ANNOUNCED : ELECT_NO_IP;
}

bool claim_has_usable_endpoint(const struct endpointslice *eps)
{
        for (size_t i = 0; i < eps->n_nodes; i++)
                if (eps->nodes[i].usable > 0)
                        return true;
        return false;
}

void claim_mark_local_endpoints(const struct cluster *c, const struct endpointslice *eps, uint64_t *map)
{
        for (size_t i = 0; i < eps->n_nodes; i++) {
                const struct endpointslice_node *n = &eps->nodes[i];
                size_t index =
                        n->usable > 0 && n->node[0] != '\0' ? cluster_node_index(c, n->node) : SIZE_MAX;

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
        const struct cluster_pool *containing = cluster_pool_of(c, ip), *invalid = NULL;
        bool is_node = cluster_is_node_ip(c, ip), is_allocated = false;
        const struct service *s;

        if (containing && !is_node)
                return containing;
        while ((s = next(ctx)) != NULL) {
                const char *name = service_annotation(&s->meta, "ip-allocated-from-pool");
                const struct cluster_pool *named = name ? cluster_invalid_pool(c, name) : NULL;

                is_allocated |= name != NULL;
                if (named && (!invalid || named < invalid))
                        invalid = named; /* Pick the oldest pool, so that all speakers agree. */
        }
        if (is_node && !is_allocated)
                return NULL;
        return containing ? containing : invalid;
}
