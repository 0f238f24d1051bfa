/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool lookups: which pool contains an address, which Services may use a pool, and how full a pool
 * is. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/internal.h"

static int range_key_cmp(const void *key, struct tree_node *node)
{
        return u128_cmp(*(const struct u128 *)key, container_of(node, struct ipam_range, by_addr)->first);
}

struct ipam_range *pool_range_at(const struct ipam *m, const struct ip *ip)
{
        struct u128 at = ip_u128(ip);
        struct tree_node *n = tree_at_most(&m->ranges[fam_index(ip->family)], &at, range_key_cmp);
        struct ipam_range *r = n ? container_of(n, struct ipam_range, by_addr) : NULL;

        return r && u128_cmp(at, r->last) <= 0 ? r : NULL;
}

const char *pool_nearest(const struct ipam *m, const struct ip *ip)
{
        const struct tree *t = &m->ranges[fam_index(ip->family)];
        struct u128 at = ip_u128(ip);
        struct tree_node *low = tree_at_most(t, &at, range_key_cmp),
                         *high = tree_at_least(t, &at, range_key_cmp);
        const struct ipam_range *below = low ? container_of(low, struct ipam_range, by_addr) : NULL;
        const struct ipam_range *above = high ? container_of(high, struct ipam_range, by_addr) : NULL;

        if (below && above && u128_cmp(u128_sub(above->first, at), u128_sub(at, below->last)) < 0)
                below = NULL;
        if (!below)
                below = above;
        return below ? below->pool->def->name : "";
}

static int name_cmp(const void *key, const void *p)
{
        return strcmp(key, (*(struct ipam_pool *const *)p)->def->name);
}

struct ipam_pool *pool_find(const struct ipam *m, const char *name)
{
        struct ipam_pool **p =
                m->n_pools ? bsearch(name, m->by_name, m->n_pools, sizeof(*m->by_name), name_cmp) : NULL;

        return p ? *p : NULL;
}

enum ipam_reason pool_refuses(const struct ipam_pool *p, const struct request *q)
{
        const struct ipam_def *d = p->def;
        bool by_name = str_list_has(&d->namespaces, q->ns);
        /* An empty selector list normally matches everything, but here it selects no namespace. */
        bool by_label = d->ns_selectors.n > 0 && q->ns_labels &&
                selector_list_matches(&d->ns_selectors, q->ns_labels);

        if ((d->namespaces.n > 0 || d->ns_selectors.n > 0) && !by_name && !by_label)
                return IPAM_NOT_NAMESPACE;
        return selector_list_matches(&d->service_selectors, q->labels) ? 0 : IPAM_NOT_SERVICE;
}

bool ipam_is_node(const struct ipam *m, const struct ip *ip)
{
        return m->n_nodes > 0 && bsearch(ip, m->nodes, m->n_nodes, sizeof(*ip), ip_cmp_v);
}

enum ipam_reason pool_withholds(const struct ipam *m, const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_def *d = p->def;
        size_t f = fam_index(ip->family);

        if (ipam_is_node(m, ip))
                return IPAM_IS_NODE;
        return bounds_have(d->reserved[f], d->n_reserved[f], ip_u128(ip)) ? IPAM_IS_RESERVED : 0;
}

void pool_touch_counts(struct ipam *m, struct ipam_pool *p)
{
        p->stamp = ++m->stamp;
}

/* ---- public queries ---- */

static int64_t for_json(struct u128 n)
{
        return n.hi > 0 || n.lo > (uint64_t)IPAM_COUNT_MAX ? IPAM_COUNT_MAX : (int64_t)n.lo;
}

static void pool_info(const struct ipam_pool *p, struct ipam_pool_info *ret)
{
        *ret = (struct ipam_pool_info){
                .name = p->def->name,
                .error = p->error,
                .other = p->other,
                .auto_assign = p->def->auto_assign,
                .n_services = p->n_services,
                .stamp = p->stamp,
        };
        for (size_t f = 0; f < 2; f++) {
                struct u128 all = (p->error && p->last ? p->last : p->def)->capacity[f];
                struct u128 used = u128_add_sat(p->n_free[f], u128_of(p->n_assigned[f]));

                ret->counts.capacity[f] = for_json(all);
                ret->counts.assigned[f] = for_json(u128_of(p->n_assigned[f]));
                if (p->error)
                        continue;
                ret->counts.available[f] = for_json(p->n_free[f]);
                if (u128_cmp(used, all) < 0)
                        ret->counts.withheld[f] = for_json(u128_sub(all, used));
        }
}

size_t ipam_n_pools(const struct ipam *m)
{
        return m->n_pools;
}

bool ipam_covers(const struct ipam *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->n_pools; i++) {
                const struct ipam_pool *p = m->by_name[i];

                if (def_covers(p->def, ip) || (p->last && def_covers(p->last, ip)))
                        return true;
        }
        return false;
}

bool ipam_asks_labels(const struct ipam *m)
{
        for (size_t i = 0; i < m->n_pools; i++)
                if (m->by_name[i]->def->ns_selectors.n > 0)
                        return true;
        return false;
}

bool ipam_pool_at(const struct ipam *m, size_t i, struct ipam_pool_info *ret)
{
        if (i >= m->n_pools)
                return false;
        pool_info(m->by_name[i], ret);
        return true;
}

bool ipam_pool_get(const struct ipam *m, const char *name, struct ipam_pool_info *ret)
{
        const struct ipam_pool *p = pool_find(m, name);

        if (p)
                pool_info(p, ret);
        return p != NULL;
}
