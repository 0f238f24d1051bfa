/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of node addresses, by rebuilding the free ranges of the pools that contain a changed
 * address. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

/* Marks the valid pools that contain an address which is in only one of the old and new node address lists.
 * Returns the number of marked pools. */
static size_t mark_affected_pools(struct ipam *m, const struct ip *new_ips, size_t n_new)
{
        size_t i = 0, j = 0, n = 0;

        while (i < m->n_nodes || j < n_new) {
                int c = i == m->n_nodes ? 1 : j == n_new ? -1 : ip_cmp(&m->nodes[i], &new_ips[j]);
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

struct staged_free_ranges {
        struct tree free[2];
        struct u128 n_free[2];
};

static int build_marked_pools(
        const struct ipam *m, const struct ip *ips, size_t n, struct staged_free_ranges *v)
{
        for (size_t i = 0, k = 0; i < m->n_pools; i++) {
                int r = 0;

                if (m->by_name[i]->marked) {
                        r = ipam_free_ranges_build(m, m->by_name[i]->spec, ips, n, v[k].free, v[k].n_free);
                        k++;
                }
                if (r < 0)
                        return r;
        }
        return 0;
}

int ipam_set_nodes(struct ipam *m, const struct ip *ips, size_t n)
{
        CLEANUP(freep) struct ip *sorted_ips = xcalloc(n ? n : 1, sizeof(*sorted_ips));
        CLEANUP(freep) struct staged_free_ranges *v = xcalloc(m->n_pools ? m->n_pools : 1, sizeof(*v));
        size_t kept = 0, n_affected;
        int r;

        if (!sorted_ips || !v)
                return -ENOMEM;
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
        r = build_marked_pools(m, sorted_ips, kept, v);
        for (size_t i = 0, k = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (!p->marked)
                        continue;
                if (r == 0) {
                        ipam_free_ranges_clear(p->free);
                        memcpy(p->free, v[k].free, sizeof(p->free));
                        memcpy(p->n_free, v[k].n_free, sizeof(p->n_free));
                        ipam_pool_bump_version(m, p);
                } else {
                        ipam_free_ranges_clear(v[k].free);
                }
                k++;
        }
        if (r < 0)
                return r;
        free(m->nodes);
        m->nodes = TAKE(sorted_ips);
        m->n_nodes = kept;
        for (size_t i = 0; i < m->n_pools; i++)
                if (m->by_name[i]->marked)
                        ipam_wait_notify_pool(m, m->by_name[i]);
        return n_affected > 0;
}
