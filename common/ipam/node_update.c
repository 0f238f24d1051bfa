/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of node addresses, by rebuilding the free ranges of the pools that contain a changed
 * address. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

/* Compares the old address number @i with the new address number @j. A list that has ended sorts last. */
static int compare_next(const struct ipam *m, size_t i, const struct ip *new_ips, size_t j, size_t n_new)
{
        if (i == m->n_nodes)
                return 1;
        if (j == n_new)
                return -1;
        return ip_cmp(&m->nodes[i], &new_ips[j]);
}

/* Marks the valid pools that contain an address which is in only one of the old and new node address lists.
 * Returns the number of marked pools. */
static size_t mark_affected_pools(struct ipam *m, const struct ip *new_ips, size_t n_new)
{
        size_t i = 0, j = 0, n = 0;

        while (i < m->n_nodes || j < n_new) {
                int c = compare_next(m, i, new_ips, j, n_new);
                const struct ipam_range *r = NULL;

                if (c != 0)
                        r = ipam_range_at(m, c < 0 ? &m->nodes[i] : &new_ips[j]);
                i += c <= 0;
                j += c >= 0;
                if (r && !r->pool->marked) {
                        r->pool->marked = true;
                        n++;
                }
        }
        return n;
}

bool ipam_set_nodes(struct ipam *m, const struct ip *ips, size_t n)
{
        struct ip *sorted_ips = xcalloc(n + 1, sizeof(*sorted_ips));
        size_t kept = 0, n_affected;

        if (n > 0) {
                memcpy(sorted_ips, ips, n * sizeof(*ips));
                qsort(sorted_ips, n, sizeof(*ips), ip_cmp_v);
        }
        for (size_t i = 0; i < n; i++)
                if (i == 0 || !ip_equal(&sorted_ips[i], &sorted_ips[kept - 1]))
                        sorted_ips[kept++] = sorted_ips[i];
        for (size_t i = 0; i < m->n_pools; i++)
                m->by_name[i]->marked = false;
        n_affected = mark_affected_pools(m, sorted_ips, kept);
        free(m->nodes);
        m->nodes = sorted_ips;
        m->n_nodes = kept;
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (!p->marked)
                        continue;
                ipam_free_ranges_rebuild(m, p);
                ipam_pool_bump_version(m, p);
                ipam_wait_notify_pool(m, p);
        }
        return n_affected > 0;
}

void ipam_set_several_nodes(struct ipam *m, bool has_several)
{
        m->has_several_nodes = has_several;
}

bool ipam_has_several_nodes(const struct ipam *m)
{
        return m->has_several_nodes;
}
