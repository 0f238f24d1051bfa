/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new set of namespaces, by noting which pools select at least one of them. Pure: no I/O, clock or
 * logging. */
#include "common/ipam/internal.h"

static bool selects_any(const struct ipam_pool_spec *spec, const struct object *const *namespaces, size_t n)
{
        if (spec->ns_selectors.n == 0)
                return false; /* An empty list would match everything. */
        for (size_t i = 0; i < n; i++)
                if (selector_list_matches(&spec->ns_selectors, &namespaces[i]->labels))
                        return true;
        return false;
}

static void mark_owners_dirty(struct ipam *m, const struct ipam_pool *p)
{
        TREE_FOREACH (n, &m->allocs) {
                const struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);

                if (alloc->pool != p)
                        continue;
                for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                        ipam_svc_mark_dirty(m, slot->svc);
        }
}

void ipam_set_namespaces(struct ipam *m, const struct object *const *namespaces, size_t n)
{
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];
                bool selects = selects_any(p->spec, namespaces, n);
                bool is_first_match = selects && !p->spec->selects_a_namespace;

                p->spec->selects_a_namespace = selects;
                if (is_first_match)
                        mark_owners_dirty(m, p);
        }
}
