/* SPDX-License-Identifier: Apache-2.0 */
/* Implements offers.h. */
#include "common/bgp/offers.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/bgp/internal.h"
#include "common/eligibility/eligibility.h"

static void append(struct bgpconf_offer_list *list, const struct bgpconf_offer *offer)
{
        ARRAY_RESERVE(list->v, list->cap, list->n + 1);
        list->v[list->n++] = *offer;
}

/* ---- the offers of one configuration ---- */

/* Adds @version of @entry to @list if it selects the node. */
static void add_version(struct bgpconf_offer_list *list, const struct bgpconf_offers *offers,
        const struct bgpconf_entry *entry, const struct object *version, const struct inventory_node *node)
{
        const struct bgpadv *adv = bgpadv_of(version);
        struct bgpconf_offer offer = { .adv = entry, .origin = offers->conf, .origin_peers = offers->peers };

        if (!selector_list_matches(&adv->node_selectors, &node->labels))
                return;
        for (size_t i = 0; i < offers->peers.n; i++)
                if (bgpadv_selects_peer(adv, offers->peers.v[i]->active->name))
                        offer.peers |= UINT64_C(1) << i;
        offer.recipients = offer.peers;
        offer.taint = eligibility_avoided_taint(node, &adv->avoided_taints);
        append(list, &offer);
}

void bgpconf_offers_init(struct bgpconf_offers *ret, const struct bgpconf *conf,
        const struct inventory_node *node, struct bgpconf_peers peers)
{
        const struct bgpconf_entries *list = &conf->lists[BGPCONF_ADVS];
        const struct bgpconf_entry **copy = arena_calloc(conf->arena, peers.n, sizeof(*copy));

        for (size_t i = 0; i < peers.n; i++)
                copy[i] = peers.v[i];
        *ret = (struct bgpconf_offers){ .conf = conf, .peers = { copy, peers.n } };
        for (size_t i = 0; i < list->n; i++) {
                const struct bgpconf_entry *entry = &list->v[i];

                if (entry->active)
                        add_version(&ret->current, ret, entry, entry->active, node);
                if (entry->error)
                        add_version(&ret->invalid, ret, entry, entry->latest, node);
        }
        ret->max = ret->current.n;
}

void bgpconf_offers_fini(struct bgpconf_offers *offers)
{
        for (size_t i = 0; i < offers->n_held; i++) {
                for (size_t k = 0; k < offers->held[i].kept.n; k++)
                        bgpconf_unref(offers->held[i].kept.v[k].origin);
                free(offers->held[i].kept.v);
        }
        free(offers->held);
        free(offers->current.v);
        free(offers->invalid.v);
        *offers = (struct bgpconf_offers){};
}

/* ---- the offers of one pool ---- */

static int by_name(const void *a, const void *b)
{
        const struct bgpconf_held_pool *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static struct bgpconf_offer_list kept_for(const struct bgpconf_offers *offers, const struct object *pool)
{
        const struct bgpconf_held_pool key = { .name = pool->name };
        const struct bgpconf_held_pool *held =
                offers->held ? bsearch(&key, offers->held, offers->n_held, sizeof(key), by_name) : nullptr;

        return held ? held->kept : key.kept;
}

bool bgpconf_offers_withholds(const struct bgpconf_entry *adv)
{
        return bgpadv_of(adv->latest)->communities.n > 0 && !bgpconf_is_in_effect(adv);
}

static uint64_t withheld_peers(const struct bgpconf_offers *offers, const struct object *pool)
{
        uint64_t peers = 0;

        for (size_t i = 0; i < offers->invalid.n; i++) {
                const struct bgpconf_offer *offer = &offers->invalid.v[i];

                if (!bgpconf_offers_withholds(offer->adv))
                        continue;
                if (bgpadv_selects_pool(bgpadv_of(offer->adv->latest), pool))
                        peers |= offer->peers;
        }
        return peers;
}

/* Entries are sorted by name, so their addresses have the order of the offers. */
static int compare_adv(const void *adv, const void *offer)
{
        const void *other = ((const struct bgpconf_offer *)offer)->adv;

        return (adv > other) - (adv < other);
}

static void offer_to_open_peers(struct bgpconf_offer offer, uint64_t closed,
        void (*fn)(void *ctx, const struct bgpconf_offer *offer), void *ctx)
{
        /* An offer without any peer is passed on, so that the lack of a peer can be named as the cause. */
        const bool is_closed = offer.peers != 0 && (offer.peers & ~closed) == 0;

        if (is_closed)
                return;
        offer.recipients = offer.peers &= ~closed;
        fn(ctx, &offer);
}

void bgpconf_offers_each(const struct bgpconf_offers *offers, const struct object *pool,
        void (*fn)(void *ctx, const struct bgpconf_offer *offer), void *ctx)
{
        const struct bgpconf_offer_list kept = kept_for(offers, pool), *current = &offers->current;
        const struct bgpconf_pool_advs *advs =
                current->n > 0 ? bgpconf_advs_of(offers->conf, pool->name) : nullptr;
        uint64_t closed = withheld_peers(offers, pool);

        for (size_t i = 0; i < kept.n; i++) {
                closed |= kept.v[i].peers;
                fn(ctx, &kept.v[i]);
        }
        for (size_t i = 0; advs && i < advs->n; i++) {
                const struct bgpconf_offer *offer =
                        bsearch(advs->v[i], current->v, current->n, sizeof(*offer), compare_adv);

                if (!offer)
                        continue;
                if (bgpadv_selects_pool(bgpadv_of(offer->adv->active), pool))
                        offer_to_open_peers(*offer, closed, fn, ctx);
        }
}

/* ---- keeping offers ---- */

/* An edit may also have moved the advertisement away from @pool. */
static bool is_affected(const struct bgpconf_offers *offers, const struct object *pool)
{
        for (size_t i = 0; i < offers->invalid.n; i++) {
                const struct bgpconf_entry *adv = offers->invalid.v[i].adv;
                const bool has_selected = adv->active && bgpadv_selects_pool(bgpadv_of(adv->active), pool);

                if (has_selected)
                        return true;
                if (bgpadv_selects_pool(bgpadv_of(adv->latest), pool))
                        return true;
        }
        return false;
}

/* Returns the newest version of @pool that @conf has, or else the pool that it is about to replace, or
 * nullptr. */
static const struct object *find_pool(const struct bgpconf *conf, const struct object *pool)
{
        for (size_t i = 0; i < conf->n_pools; i++)
                if (strcmp(conf->pools[i]->name, pool->name) == 0)
                        return conf->pools[i];
        for (size_t i = 0; i < conf->n_pools; i++)
                if (pool_same_ranges(pool_of(conf->pools[i]), pool_of(pool)))
                        return conf->pools[i];
        return nullptr;
}

/* Returns the peers that have the name or the router of @old. */
static uint64_t find_peers(const struct bgpconf_peers *peers, const struct object *old)
{
        uint64_t found = 0;

        for (size_t i = 0; i < peers->n; i++) {
                const struct object *peer = peers->v[i]->active;
                const bool is_same = strcmp(peer->name, old->name) == 0 ||
                        bgpconf_is_same_router(bgppeer_of(peer), bgppeer_of(old));

                if (is_same)
                        found |= UINT64_C(1) << i;
        }
        return found;
}

struct bgpconf_keeper {
        const struct bgpconf_peers *peers;
        const struct inventory_node *node;
        struct bgpconf_offer_list kept;
};

static void keep_offer(void *ctx, const struct bgpconf_offer *old)
{
        struct bgpconf_keeper *keeper = ctx;
        struct bgpconf_offer offer = *old;

        if (old->recipients == 0)
                return;
        offer.peers = 0;
        for (size_t i = 0; i < old->origin_peers.n; i++)
                if (old->recipients & UINT64_C(1) << i)
                        offer.peers |= find_peers(keeper->peers, old->origin_peers.v[i]->active);
        offer.taint = eligibility_avoided_taint(keeper->node, &bgpadv_of(old->adv->active)->avoided_taints);
        bgpconf_ref(old->origin);
        append(&keeper->kept, &offer);
}

static void hold_pool(struct bgpconf_offers *offers, const struct object *pool,
        const struct bgpconf_offers *previous, const struct inventory_node *node)
{
        const struct object *old_pool = find_pool(previous->conf, pool);
        const bool is_newest_version = find_pool(offers->conf, pool) == pool;
        struct bgpconf_keeper keeper = { .peers = &offers->peers, .node = node };

        if (!is_newest_version)
                return;
        if (!old_pool)
                return;
        bgpconf_offers_each(previous, old_pool, keep_offer, &keeper);
        offers->held = xreallocarray(offers->held, offers->n_held + 1, sizeof(*offers->held));
        offers->held[offers->n_held++] = (struct bgpconf_held_pool){ pool->name, keeper.kept };
        offers->max = MAX(offers->max, offers->current.n + keeper.kept.n);
}

void bgpconf_offers_keep(struct bgpconf_offers *offers, const struct bgpconf_offers *previous,
        const struct inventory_node *node)
{
        if (!previous->conf)
                return;
        assert(offers->conf && offers->n_held == 0);
        for (size_t i = 0; i < offers->conf->n_pools; i++)
                if (is_affected(offers, offers->conf->pools[i]))
                        hold_pool(offers, offers->conf->pools[i], previous, node);
        if (offers->held)
                qsort(offers->held, offers->n_held, sizeof(*offers->held), by_name);
}
