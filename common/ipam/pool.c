/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool lookups: which pool contains an address, which Services may use a pool, and how full a pool
 * is. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/internal.h"

static int range_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_u128_cmp(
                *(const struct u128 *)key, container_of(node, struct ipam_range, by_addr)->first);
}

struct ipam_range *ipam_range_at(const struct ipam *m, const struct ip *ip)
{
        struct u128 at = ipam_ip_to_u128(ip);
        struct tree_node *n = tree_at_most(&m->ranges[ipam_family_index(ip->family)], &at, range_key_cmp);
        struct ipam_range *r = n ? container_of(n, struct ipam_range, by_addr) : nullptr;

        return r && ipam_u128_cmp(at, r->last) <= 0 ? r : nullptr;
}

static bool covers_now_or_when_valid(const struct ipam_pool *p, const struct ip *ip)
{
        return ipam_spec_covers(p->spec, ip) ||
                (p->last_valid_spec && ipam_spec_covers(p->last_valid_spec, ip));
}

struct ipam_pool *ipam_invalid_pool_at(const struct ipam *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->n_pools; i++)
                if (m->by_name[i]->error && covers_now_or_when_valid(m->by_name[i], ip))
                        return m->by_name[i];
        return nullptr;
}

const char *ipam_pool_nearest(const struct ipam *m, const struct ip *ip)
{
        const struct tree *t = &m->ranges[ipam_family_index(ip->family)];
        struct u128 at = ipam_ip_to_u128(ip);
        struct tree_node *low = tree_at_most(t, &at, range_key_cmp),
                         *high = tree_at_least(t, &at, range_key_cmp);
        const struct ipam_range *below = low ? container_of(low, struct ipam_range, by_addr) : nullptr;
        const struct ipam_range *above = high ? container_of(high, struct ipam_range, by_addr) : nullptr;

        if (below && above &&
                ipam_u128_cmp(ipam_u128_sub(above->first, at), ipam_u128_sub(at, below->last)) < 0)
                below = nullptr;
        if (!below)
                below = above;
        return below ? below->pool->spec->name : "";
}

static int name_cmp(const void *key, const void *p)
{
        return strcmp(key, (*(struct ipam_pool *const *)p)->spec->name);
}

struct ipam_pool *ipam_pool_find(const struct ipam *m, const char *name)
{
        struct ipam_pool **p =
                m->n_pools ? bsearch(name, m->by_name, m->n_pools, sizeof(*m->by_name), name_cmp) : nullptr;

        return p ? *p : nullptr;
}

static enum selector_result evaluate_namespace(const struct ipam_pool_spec *spec, const struct request *q)
{
        if (str_list_has(&spec->namespaces, q->ns))
                return SELECTOR_MATCHES;
        /* An empty selector list normally matches everything, but here it selects no namespace. */
        if (spec->ns_selectors.n == 0)
                return spec->namespaces.n == 0 ? SELECTOR_MATCHES : SELECTOR_FAILS;
        return q->ns_labels ? selector_list_evaluate(&spec->ns_selectors, q->ns_labels) : SELECTOR_FAILS;
}

enum ipam_reason ipam_pool_check_allowed(const struct ipam_pool *p, const struct request *q)
{
        if (!p->spec->pinned)
                return 0;
        if (evaluate_namespace(p->spec, q) != SELECTOR_MATCHES)
                return IPAM_NAMESPACE_NOT_ALLOWED;
        return selector_list_evaluate(&p->spec->service_selectors, q->labels) != SELECTOR_MATCHES
                ? IPAM_SERVICE_NOT_SELECTED
                : 0;
}

/* MetalLB opens a pool to all namespaces while its selectors match none, so Services may depend on that.
 * Labels that were not read prove nothing, so they cost no address. */
enum ipam_reason ipam_pool_check_may_keep(const struct ipam_pool *p, const struct request *q)
{
        const bool has_namespaces = p->spec->namespaces.n > 0 || p->spec->selects_a_namespace;
        const bool is_excluded = has_namespaces && evaluate_namespace(p->spec, q) == SELECTOR_FAILS;

        if (is_excluded)
                return IPAM_NAMESPACE_NOT_ALLOWED;
        return selector_list_evaluate(&p->spec->service_selectors, q->labels) == SELECTOR_FAILS
                ? IPAM_SERVICE_NOT_SELECTED
                : 0;
}

bool ipam_is_node_ip(const struct ipam *m, const struct ip *ip)
{
        return m->n_nodes > 0 && bsearch(ip, m->nodes, m->n_nodes, sizeof(*ip), ip_cmp_v);
}

static bool is_anycast_ip(const struct ipam *m, const struct ip *ip)
{
        return m->n_anycast_ips > 0 && bsearch(ip, m->anycast_ips, m->n_anycast_ips, sizeof(*ip), ip_cmp_v);
}

bool ipam_pool_reserves(const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_pool_spec *spec = p->spec;
        size_t f = ipam_family_index(ip->family);

        return ipam_bounds_contain(spec->reserved[f], spec->n_reserved[f], ipam_ip_to_u128(ip));
}

enum ipam_reason ipam_pool_check_reserved(
        const struct ipam *m, const struct ipam_pool *p, const struct ip *ip)
{
        const bool is_reserved_for_node =
                !p->has_only_node_ips[ipam_family_index(ip->family)] && ipam_is_node_ip(m, ip);

        if (is_reserved_for_node)
                return IPAM_NODE_IP;
        if (ipam_pool_reserves(p, ip))
                return IPAM_RESERVED_BY_POOL;
        return is_anycast_ip(m, ip) ? IPAM_ANYCAST : 0;
}

void ipam_pool_bump_version(struct ipam *m, struct ipam_pool *p)
{
        p->version = ++m->version;
}

/* ---- public queries ---- */

static int64_t clamp_count(struct u128 n)
{
        return n.hi > 0 || n.lo > (uint64_t)IPAM_COUNT_MAX ? IPAM_COUNT_MAX : (int64_t)n.lo;
}

static void pool_info(const struct ipam_pool *p, struct ipam_pool_info *ret)
{
        *ret = (struct ipam_pool_info){
                .name = p->spec->name,
                .error = p->error,
                .overlaps_with = p->overlaps_with,
                .auto_assign = p->spec->auto_assign,
                .has_only_node_ips = { p->has_only_node_ips[0], p->has_only_node_ips[1] },
                .n_services = p->n_services,
                .version = p->version,
        };
        for (size_t f = 0; f < 2; f++) {
                struct u128 all =
                        (p->error && p->last_valid_spec ? p->last_valid_spec : p->spec)->capacity[f];
                struct u128 used = ipam_u128_add_sat(p->n_free[f], ipam_u128_of(p->n_assigned[f]));

                ret->counts.capacity[f] = clamp_count(all);
                ret->counts.assigned[f] = clamp_count(ipam_u128_of(p->n_assigned[f]));
                if (p->error)
                        continue;
                ret->counts.available[f] = clamp_count(p->n_free[f]);
                if (ipam_u128_cmp(used, all) < 0)
                        ret->counts.reserved[f] = clamp_count(ipam_u128_sub(all, used));
        }
}

size_t ipam_n_pools(const struct ipam *m)
{
        return m->n_pools;
}

const char *ipam_pool_name_at(const struct ipam *m, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        return r ? r->pool->spec->name : "";
}

bool ipam_covers(const struct ipam *m, const struct ip *ip)
{
        if (ipam_range_at(m, ip)) /* Only the ranges of valid pools have an index. */
                return true;
        for (size_t i = 0; i < m->n_pools; i++)
                if (covers_now_or_when_valid(m->by_name[i], ip))
                        return true;
        return false;
}

bool ipam_uses_namespace_selectors(const struct ipam *m)
{
        for (size_t i = 0; i < m->n_pools; i++)
                if (m->by_name[i]->spec->ns_selectors.n > 0)
                        return true;
        return false;
}

uint64_t ipam_each_changed_pool(const struct ipam *m, uint64_t since,
        void (*fn)(void *ctx, const struct ipam_pool_info *info), void *ctx)
{
        struct ipam_pool_info info;

        for (size_t i = 0; m->version > since && i < m->n_pools; i++) {
                if (m->by_name[i]->version <= since)
                        continue;
                pool_info(m->by_name[i], &info);
                fn(ctx, &info);
        }
        return m->version;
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
        const struct ipam_pool *p = ipam_pool_find(m, name);

        if (p)
                pool_info(p, ret);
        return p != nullptr;
}

bool ipam_pool_allows_namespace(
        const struct ipam *m, const char *name, const char *ns, const struct kv_list *labels)
{
        const struct ipam_pool *p = ipam_pool_find(m, name);
        const struct request q = { .ns = ns, .ns_labels = labels };

        assert(p);
        return !p->error && evaluate_namespace(p->spec, &q) == SELECTOR_MATCHES;
}
