/* SPDX-License-Identifier: Apache-2.0 */
/* Orders the dirty Services, which ipam_next_runnable() returns to be planned again. Pure: no I/O, clock or
 * logging. */
#include "common/ipam/internal.h"

/* Orders the dirty Services. Services that own an address come first, because their addresses may need to be
 * confirmed before other Services choose. Services that lost an address which is available again also belong
 * to this first group. Within each group, the oldest Service comes first. */
static int dirty_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_svc *x = container_of(a, struct ipam_svc, by_dirty);
        const struct ipam_svc *y = container_of(b, struct ipam_svc, by_dirty);

        if (x->has_priority != y->has_priority)
                return x->has_priority ? -1 : 1;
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

void ipam_svc_mark_dirty(struct ipam *m, struct ipam_svc *s)
{
        ipam_svc_clear_dirty(m, s);
        s->is_dirty = true;
        s->has_priority = s->slot[0].alloc || previous_ip_available(m, s);
        /* The tree cannot contain an equal node, because Service keys are unique. */
        ipam_tree_add(&m->dirty, &s->by_dirty, dirty_cmp);
}
