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

bool claim_has_usable(const struct endpointslice *slice)
{
        for (size_t i = 0; i < slice->n_nodes; i++)
                if (slice->nodes[i].usable > 0)
                        return true;
        return false;
}

void claim_local(const struct cluster *c, const struct endpointslice *slice, uint64_t *map)
{
        for (size_t i = 0; i < slice->n_nodes; i++) {
                const struct endpointslice_node *n = &slice->nodes[i];
                size_t at = n->usable > 0 && n->node[0] != '\0' ? cluster_node_index(c, n->node) : SIZE_MAX;

                if (at != SIZE_MAX)
                        elect_set_bit(map, at);
        }
}

void claim_fill(struct elect_claim *ret, const struct service *s, bool any_endpoint,
        const struct cluster_pool *pool, const struct elect_ad **ads, const uint64_t *local)
{
        *ret = (struct elect_claim){
                .shares = service_annotation(&s->meta, "allow-shared-ip") != NULL,
                .any_endpoint = any_endpoint,
                .local_policy = s->local_policy,
                .local = local,
                .ads = ads,
        };
        for (size_t i = 0; i < pool->n_ads; i++) {
                const struct l2adv *ad = l2adv_of(*pool->ads[i]->object);

                if (selector_list_matches(&ad->service_selectors, &s->meta.labels))
                        ads[ret->n_ads++] = &pool->ads[i]->elect;
        }
}

const struct cluster_pool *claim_pool(
        const struct cluster *c, const struct ip *ip, const struct service *(*next)(void *ctx), void *ctx)
{
        const struct cluster_pool *covers = cluster_pool_of(c, ip), *broken = NULL;
        bool is_node = cluster_is_node(c, ip), is_given = false;
        const struct service *s;

        if (covers && !is_node)
                return covers;
        while ((s = next(ctx)) != NULL) {
                const char *name = service_annotation(&s->meta, "ip-allocated-from-pool");
                const struct cluster_pool *named = name ? cluster_broken_pool(c, name) : NULL;

                is_given |= name != NULL;
                if (named && (!broken || named < broken))
                        broken = named; /* Pick the oldest pool, so that all speakers agree. */
        }
        if (is_node && !is_given)
                return NULL;
        return covers ? covers : broken;
}
