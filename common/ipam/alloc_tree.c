/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the tree of allocations, sorted by address. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/internal.h"

/* This lookup and ipam_alloc_insert() run on every allocation, so both inline the comparison. */
struct ipam_alloc *ipam_alloc_find(const struct ipam *m, const struct ip *ip)
{
        for (struct tree_node *n = m->allocs.root; n;) {
                struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);
                int c = ipam_ip_cmp(ip, &alloc->ip);

                if (c == 0)
                        return alloc;
                n = n->child[c > 0];
        }
        return nullptr;
}

/* Links @alloc directly after the last inserted allocation if it belongs there, and returns false otherwise.
 * This usually saves the search, because most addresses are allocated in ascending order. */
static bool alloc_insert_at_hint(struct ipam *m, struct ipam_alloc *alloc)
{
        struct ipam_alloc *last = m->last_inserted, *next = m->after_last_inserted;

        if (!last || ipam_ip_cmp(&alloc->ip, &last->ip) < 0 ||
                (next && ipam_ip_cmp(&alloc->ip, &next->ip) > 0))
                return false;
        assert(ipam_ip_cmp(&alloc->ip, &last->ip) != 0 && (!next || ipam_ip_cmp(&alloc->ip, &next->ip) != 0));
        /* If @last has a right subtree, its successor is in that subtree and has no left child. */
        if (last->by_ip.child[1])
                tree_link(&m->allocs, &alloc->by_ip, &next->by_ip, 0);
        else
                tree_link(&m->allocs, &alloc->by_ip, &last->by_ip, 1);
        m->last_inserted = alloc;
        return true;
}

/* The address of @alloc must not be in the tree yet. */
void ipam_alloc_insert(struct ipam *m, struct ipam_alloc *alloc)
{
        struct tree_node *parent = nullptr, *next;
        int child = 0;

        if (alloc_insert_at_hint(m, alloc))
                return;
        for (struct tree_node *n = m->allocs.root; n; n = n->child[child]) {
                parent = n;
                child = ipam_ip_cmp(&alloc->ip, &container_of(n, struct ipam_alloc, by_ip)->ip) > 0;
        }
        tree_link(&m->allocs, &alloc->by_ip, parent, child);
        next = tree_next(&alloc->by_ip);
        /* If the address already had an allocation, that one would be the successor. */
        assert(!next || ipam_ip_cmp(&alloc->ip, &container_of(next, struct ipam_alloc, by_ip)->ip) < 0);
        m->last_inserted = alloc;
        m->after_last_inserted = next ? container_of(next, struct ipam_alloc, by_ip) : nullptr;
}

void ipam_alloc_unlink(struct ipam *m, struct ipam_alloc *alloc)
{
        assert(!alloc->owners && !alloc->group);
        if (m->last_inserted == alloc || m->after_last_inserted == alloc)
                m->last_inserted = nullptr;
        tree_remove(&m->allocs, &alloc->by_ip);
}

const char *ipam_other_owner(const struct ipam *m, const struct ip *ip, const char *self)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);

        for (const struct ipam_slot *slot = alloc ? alloc->owners : nullptr; slot; slot = slot->next)
                if (strcmp(slot->svc->key, self) != 0)
                        return slot->svc->key;
        return nullptr;
}
