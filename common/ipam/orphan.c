/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the orphan pools. An orphan pool stands in for a pool that was deleted or shrunk, and keeps the
 * addresses that are no longer in any real pool allocated for a grace period. expiry.c ends that period.
 * Pure: no I/O, clock or logging.
 *
 * Splitting or replacing a pool takes several API changes, and between them an address may be in no pool.
 * Moving its Service to another address immediately would disrupt clients for no reason. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

struct ipam_orphan_pool *ipam_orphan_new(struct ipam *m, const char *name, uint64_t until_ms)
{
        size_t len = strlen(name) + 1;
        struct ipam_orphan_pool *orphan = xcalloc(1, sizeof(*orphan) + len);

        memcpy(orphan->name, name, len);
        orphan->spec.name = orphan->name;
        orphan->pool.spec = &orphan->spec;
        orphan->pool.error = "no longer has this address";
        /* An orphan pool has no position in ipam.by_order, because no Service waits for its addresses. */
        orphan->pool.index = SIZE_MAX;
        orphan->until_ms = until_ms;
        orphan->edited_s = m->wall_s;
        orphan->next = m->orphan_pools;
        m->orphan_pools = orphan;
        return orphan;
}

bool ipam_orphan_is_placeholder(const struct ipam_pool *p)
{
        return p->index == SIZE_MAX;
}

struct ipam_orphan_pool *ipam_orphan_find(const struct ipam *m, const char *name)
{
        struct ipam_orphan_pool *orphan = m->orphan_pools;

        while (orphan && strcmp(orphan->name, name) != 0)
                orphan = orphan->next;
        return orphan;
}

void ipam_orphan_reset_counts(struct ipam *m)
{
        for (struct ipam_orphan_pool *orphan = m->orphan_pools; orphan; orphan = orphan->next) {
                orphan->pool.n_assigned[0] = orphan->pool.n_assigned[1] = 0;
                orphan->pool.n_services = 0;
        }
}

void ipam_orphan_free_unused(struct ipam *m)
{
        for (struct ipam_orphan_pool **at = &m->orphan_pools, *orphan; (orphan = *at) != nullptr;) {
                if (orphan->pool.n_assigned[0] > 0 || orphan->pool.n_assigned[1] > 0) {
                        at = &orphan->next;
                        continue;
                }
                *at = orphan->next;
                free(orphan);
        }
}

uint64_t ipam_orphan_count(const struct ipam *m, size_t f)
{
        uint64_t n = 0;

        for (const struct ipam_orphan_pool *x = m->orphan_pools; x; x = x->next)
                n += x->pool.n_assigned[f];
        return n;
}
