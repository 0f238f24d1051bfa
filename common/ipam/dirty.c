/* SPDX-License-Identifier: Apache-2.0 */
/* Orders the dirty Services, which ipam_next_runnable() returns to be planned again. Pure: no I/O, clock or
 * logging. */
#include "common/ipam/internal.h"

static int dirty_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_svc *x = container_of(a, struct ipam_svc, by_dirty);
        const struct ipam_svc *y = container_of(b, struct ipam_svc, by_dirty);

        if (x->rank != y->rank)
                return x->rank - y->rank;
        return ipam_svc_cmp_age(x, y);
}

static bool previous_ip_available(const struct ipam *m, struct ipam_svc *s)
{
        struct ip last;

        for (size_t f = 0; f < 2; f++)
                if (ipam_svc_previous_ip(s, f, &last) && ipam_available_on_request(m, s, &last))
                        return true;
        return false;
}

/* Owners come before other Services, because their addresses may need to be confirmed before those choose. */
static enum ipam_rank rank_of(const struct ipam *m, struct ipam_svc *s)
{
        if (s->lacks_requested_ip)
                return IPAM_RANK_REQUEST;
        if (previous_ip_available(m, s))
                return IPAM_RANK_PREVIOUS;
        return s->slot[0].alloc ? IPAM_RANK_OWNER : IPAM_RANK_OTHER;
}

void ipam_svc_mark_dirty(struct ipam *m, struct ipam_svc *s)
{
        ipam_svc_clear_dirty(m, s);
        s->is_dirty = true;
        s->rank = rank_of(m, s);
        /* The tree cannot contain an equal node, because Service keys are unique. */
        ipam_tree_add(&m->dirty, &s->by_dirty, dirty_cmp);
}

void ipam_serve_specific_first(struct ipam *m)
{
        for (size_t i = 0; i < m->n_buckets; i++)
                for (struct ipam_svc *s = m->buckets[i]; s; s = s->next)
                        if (rank_of(m, s) < IPAM_RANK_OWNER)
                                ipam_svc_mark_dirty(m, s);
}
