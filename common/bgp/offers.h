/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* offers - which BGPAdvertisements one node applies to a pool, and for which peers. Pure: no I/O, clock or logging.
 *
 * While an invalid advertisement selects a node and a pool, each peer keeps the advertisements that it had for that pool.
 * That is MetalLB's rule, for this pool only. A peer that had none, as after a restart, gets the valid ones, unless the
 * invalid one names a community for it, because that community may be no-export. */
#include "common/bgp/config.h"

struct bgpconf_peers { /* The peers that a node connects to. In a set of peers, bit i stands for v[i]. */
        const struct bgpconf_entry *const *v;
        size_t n;
};

struct bgpconf_offer { /* One advertisement on one node. */
        const struct bgpconf_entry *adv;
        uint64_t peers;
        const char *taint; /* A taint of the node that the advertisement avoids, or nullptr. */

        /* The configuration in which the offer was made, which owns `adv`, and the peers that got the offer then. */
        const struct bgpconf *origin;
        struct bgpconf_peers origin_peers;
        uint64_t recipients;
};

struct bgpconf_offer_list {
        struct bgpconf_offer *v;
        size_t n, cap;
};

struct bgpconf_held_pool { /* A pool that keeps earlier offers. Each holds a reference to its origin. */
        const char *name;
        struct bgpconf_offer_list kept;
};

struct bgpconf_offers {
        const struct bgpconf *conf;
        struct bgpconf_peers peers;
        struct bgpconf_offer_list current; /* The versions in effect that select the node, sorted by name. */
        struct bgpconf_offer_list invalid; /* The same for the latest versions that have an error. */
        struct bgpconf_held_pool *held; /* Sorted by name. */
        size_t n_held;
        size_t max; /* No pool has more offers. */
};

/* The result borrows from @conf, but not from @node or @peers. */
void bgpconf_offers_init(struct bgpconf_offers *ret, const struct bgpconf *conf,
        const struct inventory_node *node, struct bgpconf_peers peers);
/* Takes over what the pools of invalid advertisements had in @previous, whose configuration may be freed afterwards. */
void bgpconf_offers_keep(struct bgpconf_offers *offers, const struct bgpconf_offers *previous,
        const struct inventory_node *node);
void bgpconf_offers_fini(struct bgpconf_offers *offers); /* Idempotent. */

/* @pool is a version of one of the pools of the configuration. */
void bgpconf_offers_each(const struct bgpconf_offers *offers, const struct object *pool,
        void (*fn)(void *ctx, const struct bgpconf_offer *offer), void *ctx);
/* True if the invalid advertisement @adv keeps the valid ones from peers that had none. */
bool bgpconf_offers_withholds(const struct bgpconf_entry *adv);
