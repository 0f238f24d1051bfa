/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of node addresses or subnets, by rebuilding the free ranges of the pools that contain a changed
 * address. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

constexpr int USUAL_PREFIX_LEN = 64; /* RFC 4291, section 2.5.1. */

struct ipam_ip_list {
        struct ip *v;
        size_t n;
};

static void sort_and_deduplicate(struct ipam_ip_list *l)
{
        size_t kept = 0;

        qsort(l->v, l->n, sizeof(*l->v), ip_cmp_v);
        for (size_t i = 0; i < l->n; i++)
                if (i == 0 || !ip_equal(&l->v[i], &l->v[kept - 1]))
                        l->v[kept++] = l->v[i];
        l->n = kept;
}

/* Compares the address number @i of @a with the address number @j of @b. A list that has ended sorts last. */
static int compare_next(struct ipam_ip_list a, size_t i, struct ipam_ip_list b, size_t j)
{
        if (i == a.n)
                return 1;
        if (j == b.n)
                return -1;
        return ip_cmp(&a.v[i], &b.v[j]);
}

/* Marks exactly the valid pools that contain an address which is in only one of the two ascending lists. */
static void mark_affected_pools(struct ipam *m, struct ipam_ip_list a, struct ipam_ip_list b)
{
        size_t i = 0, j = 0;

        for (size_t k = 0; k < m->n_pools; k++)
                m->by_name[k]->marked = false;
        while (i < a.n || j < b.n) {
                int c = compare_next(a, i, b, j);
                const struct ipam_range *r = nullptr;

                if (c != 0)
                        r = ipam_range_at(m, c < 0 ? &a.v[i] : &b.v[j]);
                i += c <= 0;
                j += c >= 0;
                if (r)
                        r->pool->marked = true;
        }
}

/* Replaces the *@n addresses in *@ips, which belong to @m, and takes ownership of @l. Returns true if this affected a pool. */
static bool replace_ips(struct ipam *m, struct ip **ips, size_t *n, struct ipam_ip_list l)
{
        bool is_any_affected = false;

        sort_and_deduplicate(&l);
        mark_affected_pools(m, (struct ipam_ip_list){ *ips, *n }, l);
        free(*ips);
        *ips = l.v;
        *n = l.n;
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (!p->marked)
                        continue;
                ipam_free_ranges_rebuild(m, p);
                ipam_pool_bump_version(m, p);
                ipam_wait_notify_pool(m, p);
                is_any_affected = true;
        }
        return is_any_affected;
}

bool ipam_set_nodes(struct ipam *m, const struct ip *ips, size_t n)
{
        const struct ipam_ip_list l = { xcalloc(n + 1, sizeof(*ips)), n };

        if (n > 0)
                memcpy(l.v, ips, n * sizeof(*ips));
        return replace_ips(m, &m->nodes, &m->n_nodes, l);
}

static void add_anycast_ip(const struct ipam *m, struct ipam_ip_list *l, const struct ip_prefix *subnet)
{
        if (subnet->ip.family != IP_V6)
                return;
        if (subnet->len >= 127) /* A point-to-point link has no such address (RFC 6164). */
                return;
        if (ipam_is_node_ip(m, &subnet->ip)) /* The rules for node addresses apply. */
                return;
        l->v[l->n++] = subnet->ip;
}

void ipam_set_subnets(struct ipam *m, const struct ip_prefix *subnets, size_t n)
{
        struct ipam_ip_list l = { xcalloc(n + m->n_nodes + 1, sizeof(*l.v)), 0 };

        for (size_t i = 0; i < n; i++)
                add_anycast_ip(m, &l, &subnets[i]);
        for (size_t i = 0; i < m->n_nodes; i++) {
                const struct ip *ip = &m->nodes[i];
                const struct ip_prefix subnet =
                        ip_prefix_of(ip, MIN(ip_bits(ip), (unsigned)USUAL_PREFIX_LEN));

                add_anycast_ip(m, &l, &subnet);
        }
        (void)replace_ips(m, &m->anycast_ips, &m->n_anycast_ips, l);
}

void ipam_set_several_nodes(struct ipam *m, bool has_several)
{
        m->has_several_nodes = has_several;
}

bool ipam_has_several_nodes(const struct ipam *m)
{
        return m->has_several_nodes;
}
