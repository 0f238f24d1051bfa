/* SPDX-License-Identifier: Apache-2.0 */
/* Implements eligibility.h. Pure: no I/O, clock or logging. */
#include "common/eligibility/eligibility.h"

#include <string.h>

static enum announce_reason service_reason(const struct service *s, const char *lb_class)
{
        if (!s)
                return REASON_SERVICE_DELETED;
        if (!s->is_load_balancer)
                return REASON_NOT_LOAD_BALANCER;
        return service_class_matches(s, lb_class) ? REASON_ANNOUNCED : REASON_OTHER_CLASS;
}

enum announce_reason eligibility_addresses(
        const struct service *s, const char *lb_class, struct ip *ips, size_t *ret_n)
{
        enum announce_reason r = service_reason(s, lb_class);
        size_t n = 0;

        *ret_n = 0;
        if (r != REASON_ANNOUNCED)
                return r;
        for (size_t i = 0; i < s->n_ingress; i++) {
                bool seen = false;

                if (!*s->ingress[i].ip) /* An entry with only a hostname belongs to another load balancer. */
                        continue;
                if (ip_parse(&ips[n], s->ingress[i].ip) < 0)
                        return REASON_INVALID_IP;
                for (size_t k = 0; k < n; k++)
                        seen |= ip_equal(&ips[k], &ips[n]);
                n += !seen;
        }
        *ret_n = n;
        return n > 0 ? REASON_ANNOUNCED : REASON_NO_IP;
}

size_t eligibility_count_endpoints(const struct endpointslice *eps, const char *node)
{
        size_t n = 0;

        for (size_t i = 0; i < eps->n_nodes; i++)
                if (!node || strcmp(eps->nodes[i].node, node) == 0)
                        n += eps->nodes[i].usable;
        return n;
}

enum eligibility_status eligibility_of_node(bool network_unavailable, bool excluded)
{
        if (network_unavailable)
                return NODE_NETWORK_UNAVAILABLE;
        return excluded ? NODE_EXCLUDED : NODE_ELIGIBLE;
}

const char *eligibility_avoided_taint(const struct inventory_node *node, const struct str_list *avoided)
{
        for (size_t i = 0; i < avoided->n; i++)
                if (str_list_has(&node->taints, avoided->v[i]))
                        return avoided->v[i];
        return nullptr;
}

size_t eligibility_pool_of(const struct inventory *inv, const bool *advertised, const struct ip *ip,
        const struct service *(*next)(void *ctx), void *ctx)
{
        size_t containing = inventory_pool_of(inv, advertised, ip), invalid = SIZE_MAX;
        bool is_node = inventory_is_node_ip(inv, ip), is_allocated = false;
        const struct service *s;

        if (containing != SIZE_MAX && !is_node)
                return containing;
        while ((s = next(ctx)) != nullptr) {
                const char *name = annotation_get(&s->meta, "ip-allocated-from-pool");
                size_t named = name ? inventory_invalid_pool(inv, name) : SIZE_MAX;

                is_allocated |= name != nullptr;
                invalid = MIN(invalid, named); /* Pick the oldest pool, so that all speakers agree. */
        }
        if (is_node && !is_allocated)
                return SIZE_MAX;
        return containing != SIZE_MAX ? containing : invalid;
}
