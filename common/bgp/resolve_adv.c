/* SPDX-License-Identifier: Apache-2.0 */
/* resolve_adv - the rules for Communities and BGPAdvertisements that involve other objects. Pure: no I/O, clock or
 * logging. */
#include <stdlib.h>
#include <string.h>

#include "common/bgp/internal.h"

/* ---- communities ---- */

/* Returns the Community in effect that defines @alias, or nullptr. */
static const struct community *find_definition(const struct bgpconf *conf, const char *alias)
{
        const struct bgpconf_entries *list = &conf->lists[BGPCONF_COMMUNITIES];

        for (size_t i = 0; i < list->n; i++) {
                const struct community *c = community_of(list->v[i].active);
                const bool defines_it = c && community_find(c, alias);

                if (defines_it)
                        return c;
        }
        return nullptr;
}

void bgpconf_resolve_community(const struct bgpconf_resolver *r)
{
        const struct community *c = community_of(r->entry->latest);

        if (c->error) {
                bgpconf_fail(r, BGPCONF_INVALID, "%s", c->error);
                return;
        }
        for (size_t i = 0; i < c->n_aliases; i++) {
                const struct community *other = find_definition(r->conf, c->aliases[i].name);

                if (other)
                        bgpconf_fail(r, BGPCONF_INVALID,
                                "duplicate definition of community \"%.60s\", which Community %.60s defines too; rename or remove one",
                                c->aliases[i].name, other->meta.name);
        }
}

/* An alias takes precedence over a value, as in MetalLB. Returns false if @text is neither. */
static bool resolve_value(const struct bgpconf_resolver *r, const char *text, struct community_value *ret)
{
        const struct community *definition = find_definition(r->conf, text);
        struct err e = {};

        if (definition) {
                *ret = community_find(definition, text)->value;
                return true;
        }
        if (community_value_parse(ret, text, &e) == 0)
                return true;
        if (strchr(text, ':'))
                bgpconf_fail(r, BGPCONF_INVALID, "%s", e.text);
        else if (!r->in->lists[BGPCONF_COMMUNITIES].is_unknown)
                bgpconf_fail(r, BGPCONF_UNRESOLVED,
                        "no valid Community defines the alias \"%.60s\"; define it, or use a value such as 65535:65281",
                        text);
        return false;
}

static int by_value(const void *a, const void *b)
{
        return community_value_cmp(a, b);
}

static void resolve_values(const struct bgpconf_resolver *r, const struct str_list *texts)
{
        struct community_value *v = arena_calloc(r->scratch, texts->n + 1, sizeof(*v));
        size_t n = 0, distinct = 0;

        for (size_t i = 0; i < texts->n; i++)
                if (resolve_value(r, texts->v[i], &v[n]))
                        n++;
        qsort(v, n, sizeof(*v), by_value);
        for (size_t i = 0; i < n; i++) {
                const bool is_repeated = distinct > 0 && community_value_cmp(&v[distinct - 1], &v[i]) == 0;

                if (!is_repeated)
                        v[distinct++] = v[i];
        }
        if (distinct > BGPCONF_COMMUNITIES_MAX)
                bgpconf_fail(r, BGPCONF_INVALID, "it has %zu communities; the limit is %d", distinct,
                        BGPCONF_COMMUNITIES_MAX);
        r->entry->adv.communities = v;
        r->entry->adv.n_communities = distinct;
}

/* ---- pools ---- */

struct bgpconf_pools {
        const struct pool **v;
        size_t n, n_ranges;
};

/* An invalid pool is left out, so that it cannot make an advertisement invalid too. */
static struct bgpconf_pools select_pools(const struct bgpconf_resolver *r, const struct bgpadv *adv)
{
        CLEANUP(pool_selection_fini)
        struct pool_selection selected =
                pool_index_select(&r->conf->pool_index, &adv->pools, &adv->pool_selectors);
        struct bgpconf_pools pools = { .v = arena_calloc(r->scratch, selected.n, sizeof(*pools.v)) };

        for (size_t i = 0; i < selected.n; i++) {
                const struct pool *pool = pool_of(r->conf->pools[selected.v[i]]);
                const bool is_old_version = selected.v[i] >= r->in->inventory->n_pools;

                if (is_old_version)
                        continue;
                if (pool->error)
                        continue;
                pools.v[pools.n++] = pool;
                pools.n_ranges += pool->n_ranges;
        }
        return pools;
}

/* Returns the length of the shortest prefix that lies within @range. */
static unsigned widest_prefix(const struct ip_range *range)
{
        struct bgpadv trial = { .length4 = 0, .length6 = 0 };

        while (!bgpconf_aggregate_fits(&trial, range))
                trial.length6 = ++trial.length4;
        return trial.length4;
}

static void check_aggregation(
        const struct bgpconf_resolver *r, const struct bgpadv *adv, const struct pool *pool)
{
        const bool selects_all_pools = adv->pools.n == 0 && adv->pool_selectors.n == 0;

        for (size_t i = 0; i < pool->n_ranges; i++) {
                const struct ip_range *range = &pool->ranges[i];
                const unsigned length = bgpadv_length(adv, range->first.family);

                if (length == ip_bits(&range->first))
                        continue;
                if (bgpconf_aggregate_fits(adv, range))
                        r->entry->adv.ranges[r->entry->adv.n_ranges++] = *range;
                else
                        bgpconf_fail(r, BGPCONF_INVALID,
                                "invalid aggregation length %u: prefix %u in this pool is more specific than the aggregation length "
                                "for addresses %.80s (IPAddressPool %.40s); %sincrease %s",
                                length, widest_prefix(range), pool->addresses.v[i], pool->meta.name,
                                selects_all_pools ? "set ipAddressPools, or " : "",
                                range->first.family == IP_V4 ? "aggregationLength" : "aggregationLengthV6");
        }
}

/* ---- local preferences ---- */

static const struct pool *find_conflicting_pool(
        const struct bgpadv *adv, const struct bgpconf_pools *pools, const struct bgpadv *other)
{
        for (size_t i = 0; i < pools->n; i++) {
                if (!bgpconf_local_prefs_conflict(adv, other, pools->v[i]))
                        continue;
                if (bgpadv_selects_pool(other, &pools->v[i]->meta))
                        return pools->v[i];
        }
        return nullptr;
}

static struct bgpconf_selection select_relevant_nodes(
        const struct bgpconf_resolver *r, const struct bgpadv *adv)
{
        const struct inventory_tables *t = r->in->inventory;
        const struct inventory_node **own;

        if (t->self_index == SIZE_MAX)
                return bgpconf_select_nodes(r, &adv->node_selectors);
        own = &t->nodes[t->self_index];
        return (struct bgpconf_selection){ own, selector_list_matches(&adv->node_selectors, &(*own)->labels),
                false };
}

/* Two advertisements that differ in the length of one family were meant to give different routes. */
static const char *advise_on_conflict(const struct bgpadv *a, const struct bgpadv *b)
{
        if (a->length4 != b->length4)
                return "give them a different aggregationLengthV6, or one localPref";
        if (a->length6 != b->length6)
                return "give them a different aggregationLength, or one localPref";
        return "use one localPref, or different pools, nodes or peers";
}

/* With serviceSelectors, a conflict depends on the Service, so bgpconf_decide() finds it. The last good version of an
 * invalid advertisement makes no other invalid. */
static void check_local_pref(
        const struct bgpconf_resolver *r, const struct bgpadv *adv, const struct bgpconf_pools *pools)
{
        const struct bgpconf_entries *list = &r->conf->lists[BGPCONF_ADVS];
        struct bgpconf_selection nodes = {}; /* Selected on first use, which is rare. */

        for (size_t i = 0; i < list->n; i++) {
                const struct bgpadv *other = list->v[i].error ? nullptr : bgpadv_of(list->v[i].active);
                const bool share_all_services =
                        other && other->service_selectors.n == 0 && adv->service_selectors.n == 0;
                const struct pool *pool =
                        share_all_services ? find_conflicting_pool(adv, pools, other) : nullptr;

                if (!pool)
                        continue;
                if (!nodes.v)
                        nodes = select_relevant_nodes(r, adv);
                if (bgpconf_shares_node(&nodes, &other->node_selectors))
                        bgpconf_fail(r, BGPCONF_INVALID,
                                "invalid local preference %u: BGPAdvertisement %.50s sets %u for the same routes of IPAddressPool "
                                "%.50s; %s",
                                (unsigned)adv->local_pref, other->meta.name, (unsigned)other->local_pref,
                                pool->meta.name, advise_on_conflict(adv, other));
        }
}

void bgpconf_resolve_adv(const struct bgpconf_resolver *r)
{
        const struct bgpadv *adv = bgpadv_of(r->entry->latest);
        struct bgpconf_pools pools;

        if (adv->error) {
                bgpconf_fail(r, BGPCONF_INVALID, "%s", adv->error);
                return;
        }
        r->entry->warning = adv->warning;
        resolve_values(r, &adv->communities);
        pools = select_pools(r, adv);
        r->entry->adv.ranges = arena_calloc(r->scratch, pools.n_ranges, sizeof(*r->entry->adv.ranges));
        for (size_t i = 0; i < pools.n; i++)
                check_aggregation(r, adv, pools.v[i]);
        check_local_pref(r, adv, &pools);
}
