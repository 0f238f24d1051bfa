/* SPDX-License-Identifier: Apache-2.0 */
/* Orders the dirty Services, which ipam_next_runnable() returns to be planned again. Pure: no I/O, clock or
 * logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

static int dirty_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_svc *x = container_of(a, struct ipam_svc, by_dirty);
        const struct ipam_svc *y = container_of(b, struct ipam_svc, by_dirty);

        if (x->rank != y->rank)
                return x->rank - y->rank;
        return ipam_svc_cmp_age(x, y);
}

/* True if @s lacks the family with index @f, and a former or recorded address of that family is available. */
static bool may_get_back(const struct ipam *m, struct ipam_svc *s, size_t f)
{
        struct ip recorded;

        if (ipam_svc_has_family(s, ipam_family_at(f)))
                return false;
        IPAM_FOREACH_FORMER (x, s, f)
                if (ipam_available_on_request(m, s, &x->loss.ip) ||
                        ipam_is_being_released(m, &x->loss.ip, s->key))
                        return true;
        return ipam_svc_recorded_ip(s, f, &recorded) && ipam_available_on_request(m, s, &recorded);
}

/* Owners come before other Services, because their addresses may need to be confirmed before those choose. */
static enum ipam_rank rank_of(const struct ipam *m, struct ipam_svc *s)
{
        if (s->lacks_requested_ip)
                return IPAM_RANK_REQUEST;
        for (size_t f = 0; f < 2; f++)
                if (may_get_back(m, s, f))
                        return IPAM_RANK_FORMER;
        return s->slot[0].alloc ? IPAM_RANK_OWNER : IPAM_RANK_OTHER;
}

static void mark_dirty(struct ipam *m, struct ipam_svc *s, enum ipam_rank rank)
{
        ipam_svc_clear_dirty(m, s);
        s->is_dirty = true;
        s->rank = rank;
        /* The tree cannot contain an equal node, because Service keys are unique. */
        ipam_tree_add(&m->dirty, &s->by_dirty, dirty_cmp);
}

void ipam_svc_mark_dirty(struct ipam *m, struct ipam_svc *s)
{
        mark_dirty(m, s, rank_of(m, s));
}

void ipam_svc_mark_revoked(struct ipam *m, struct ipam_svc *s)
{
        const enum ipam_rank rank = rank_of(m, s);

        mark_dirty(m, s, rank == IPAM_RANK_OTHER ? IPAM_RANK_OWNER : rank);
}

void ipam_serve_specific_first(struct ipam *m)
{
        for (size_t i = 0; i < m->n_buckets; i++)
                for (struct ipam_svc *s = m->buckets[i]; s; s = s->next)
                        if (rank_of(m, s) < IPAM_RANK_OWNER)
                                ipam_svc_mark_dirty(m, s);
}

void ipam_mark_namespace(struct ipam *m, const char *ns)
{
        const size_t len = strlen(ns);

        for (size_t i = 0; i < m->n_buckets; i++)
                for (struct ipam_svc *s = m->buckets[i]; s; s = s->next) {
                        const bool is_in_namespace = strncmp(s->key, ns, len) == 0 && s->key[len] == '/';

                        if (is_in_namespace)
                                ipam_svc_mark_dirty(m, s);
                }
}

void ipam_confirm_owners(struct ipam *m, void (*claim)(void *ctx, const char *key), void *ctx)
{
        CLEANUP(freep) struct ipam_svc **v = xcalloc(m->dirty.n + 1, sizeof(struct ipam_svc *));
        size_t n = 0;

        TREE_FOREACH (node, &m->dirty)
                v[n++] = container_of(node, struct ipam_svc, by_dirty);
        for (size_t i = 0; i < n; i++)
                if (v[i]->slot[0].alloc)
                        claim(ctx, v[i]->key);
        for (size_t i = 0; i < n; i++) {
                const enum ipam_rank rank = rank_of(m, v[i]);

                if (rank < v[i]->rank)
                        mark_dirty(m, v[i], rank);
        }
}
