/* SPDX-License-Identifier: Apache-2.0 */
/* rules - the tests that several files of this folder apply; see internal.h. Pure: no I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bgp/internal.h"

void bgpconf_fail(const struct bgpconf_resolver *r, enum bgpconf_state state, const char *fmt, ...)
{
        struct err e = {};
        va_list ap;

        if (r->entry->state >= state)
                return;
        va_start(ap, fmt);
        (void)vsnprintf(e.text, sizeof(e.text), fmt, ap);
        va_end(ap);
        r->entry->state = state;
        r->entry->error = nullptr;
        object_set_error(&r->entry->error, r->conf->arena, "%s", e.text);
}

struct bgpconf_selection bgpconf_select_nodes(
        const struct bgpconf_resolver *r, const struct selector_list *selectors)
{
        const struct inventory_tables *t = r->in->inventory;
        struct bgpconf_selection nodes = { .is_all = selectors->n == 0 };

        nodes.v = arena_calloc(r->scratch, t->n_nodes, sizeof(*nodes.v));
        for (size_t i = 0; i < t->n_nodes; i++)
                if (selector_list_matches(selectors, &t->nodes[i]->labels))
                        nodes.v[nodes.n++] = t->nodes[i];
        return nodes;
}

bool bgpconf_shares_node(const struct bgpconf_selection *nodes, const struct selector_list *selectors)
{
        for (size_t i = 0; i < nodes->n; i++)
                if (selector_list_matches(selectors, &nodes->v[i]->labels))
                        return true;
        return nodes->is_all && selectors->n == 0; /* This holds even if no Node is known. */
}

bool bgpconf_is_same_router(const struct bgppeer *a, const struct bgppeer *b)
{
        return ip_equal(&a->address, &b->address) && a->port == b->port &&
                strcmp(a->interface, b->interface) == 0 && strcmp(a->vrf, b->vrf) == 0;
}

bool bgpconf_pool_has_family(const struct pool *pool, enum ip_family family)
{
        for (size_t i = 0; i < pool->n_ranges; i++)
                if (pool->ranges[i].first.family == family)
                        return true;
        return false;
}

static struct ip_range aggregate_of(const struct bgpadv *adv, const struct ip *ip)
{
        const struct ip_prefix prefix = ip_prefix_of(ip, bgpadv_length(adv, ip->family));

        return ip_prefix_range(&prefix);
}

static bool contains(const struct ip_range *outer, const struct ip_range *inner)
{
        return ip_range_has(outer, &inner->first) && ip_range_has(outer, &inner->last);
}

bool bgpconf_aggregate_fits(const struct bgpadv *adv, const struct ip_range *range)
{
        const struct ip_range head = aggregate_of(adv, &range->first), tail = aggregate_of(adv, &range->last);
        const struct ip_range between = { head.last, tail.first };

        if (contains(range, &head))
                return true;
        if (contains(range, &tail))
                return true;
        if (ip_equal(&head.first, &tail.first))
                return false;
        return ip_range_count(&between) > 2; /* A third aggregate separates the two. */
}

static bool share_peer(const struct bgpadv *a, const struct bgpadv *b)
{
        for (size_t i = 0; i < a->peers.n; i++)
                if (bgpadv_selects_peer(b, a->peers.v[i]))
                        return true;
        return a->peers.n == 0;
}

static bool share_prefixes(
        const struct bgpadv *a, const struct bgpadv *b, const struct pool *pool, enum ip_family family)
{
        return bgpadv_length(a, family) == bgpadv_length(b, family) && bgpconf_pool_has_family(pool, family);
}

bool bgpconf_local_prefs_conflict(const struct bgpadv *a, const struct bgpadv *b, const struct pool *pool)
{
        if (a->local_pref == b->local_pref)
                return false;
        if (!share_peer(a, b))
                return false;
        return share_prefixes(a, b, pool, IP_V4) || share_prefixes(a, b, pool, IP_V6);
}
