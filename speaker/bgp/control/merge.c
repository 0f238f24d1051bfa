/* SPDX-License-Identifier: Apache-2.0 */
/* Implements merge.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/merge.h"

#include <string.h>

void bgp_merge_init(struct bgp_merge *m)
{
        m->attributes = (struct bgp_attributes){ .communities = m->communities,
                .large_communities = m->large_communities };
        m->n_advs = 0;
        m->has_overflowed = false;
}

static int compare(const uint32_t *a, const uint32_t *b, size_t width)
{
        for (size_t i = 0; i < width; i++)
                if (a[i] != b[i])
                        return a[i] < b[i] ? -1 : 1;
        return 0;
}

/* Inserts @value into a sorted set of *@n values, each of @width numbers. Returns false if there is no room. */
static bool insert(uint32_t *set, size_t *n, size_t max, const uint32_t *value, size_t width)
{
        size_t at = *n;

        for (; at > 0; at--) {
                const int order = compare(&set[(at - 1) * width], value, width);

                if (order == 0)
                        return true;
                if (order < 0)
                        break;
        }
        if (*n == max)
                return false;
        memmove(&set[(at + 1) * width], &set[at * width], (*n - at) * width * sizeof(*set));
        memcpy(&set[at * width], value, width * sizeof(*set));
        ++*n;
        return true;
}

static bool add_community(struct bgp_merge *m, const struct community_value *c)
{
        if (c->is_large)
                return insert(m->large_communities, &m->attributes.n_large_communities,
                        BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX, c->parts, BGP_MERGE_LARGE_WIDTH);
        return insert(
                m->communities, &m->attributes.n_communities, BGP_ATTRIBUTES_COMMUNITIES_MAX, c->parts, 1);
}

void bgp_merge_add(struct bgp_merge *m, const struct bgpconf_entry *adv, uint32_t weight, bool is_last_resort)
{
        const struct bgpadv *spec = bgpadv_of(adv->active);

        m->attributes.prepends =
                m->n_advs == 0 ? spec->prepends : MIN(m->attributes.prepends, spec->prepends);
        m->n_advs++;
        m->attributes.is_last_resort |= is_last_resort;
        m->attributes.local_pref = MAX(m->attributes.local_pref, spec->local_pref);
        if (spec->link_bandwidth)
                m->attributes.weight = weight;
        for (size_t i = 0; i < adv->adv.n_communities; i++)
                if (!add_community(m, &adv->adv.communities[i]))
                        m->has_overflowed = true;
}
