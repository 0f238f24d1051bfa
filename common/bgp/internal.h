/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - what the files of this folder share. Pure: no I/O, clock or logging.
 *
 * config.c orders the objects and keeps their last good versions. resolve_adv.c and resolve_peer.c have the rules of
 * each kind. They, offers.c and decide.c use rules.c. */
#include "common/bgp/config.h"

struct bgpconf_resolver { /* The state while one object is resolved. */
        const struct bgpconf_input *in;
        /* The configuration so far. An entry is not active before it has been resolved, so the active entries of this
         * object's kind are those that take precedence over it. */
        const struct bgpconf *conf;
        struct bgpconf_entry *entry;
        struct arena *scratch; /* Freed when the object has been resolved. */
};

/* Each checks r->entry->latest. It sets the entry's state, error and warning, and the fields of its kind, which may
 * point into r->scratch or the input. */
void bgpconf_resolve_community(const struct bgpconf_resolver *r);
void bgpconf_resolve_adv(const struct bgpconf_resolver *r);
void bgpconf_resolve_profile(const struct bgpconf_resolver *r);
void bgpconf_resolve_peer(const struct bgpconf_resolver *r);

/* True if only unusable peers connect a node of @deleted to the same router, as after a rename with a mistake. */
bool bgpconf_awaits_successor(const struct bgpconf_resolver *r, const struct bgppeer *deleted);

/* ---- rules.c ---- */

/* Records a problem, unless the entry already has one that is at least as serious. */
void bgpconf_fail(const struct bgpconf_resolver *r, enum bgpconf_state state, const char *fmt, ...)
        PRINTF_LIKE(3, 4);

struct bgpconf_selection { /* The nodes that one object selects. */
        const struct inventory_node **v;
        size_t n;
        bool is_all;
};

struct bgpconf_selection bgpconf_select_nodes(
        const struct bgpconf_resolver *r, const struct selector_list *selectors);
bool bgpconf_shares_node(const struct bgpconf_selection *nodes, const struct selector_list *selectors);

/* Compares the address, the port and the devices, but not the annotations that the address may come from. */
bool bgpconf_is_same_router(const struct bgppeer *a, const struct bgppeer *b);

bool bgpconf_pool_has_family(const struct pool *pool, enum ip_family family);
/* True if @range contains a whole prefix of the aggregation length of @adv. */
bool bgpconf_aggregate_fits(const struct bgpadv *adv, const struct ip_range *range);
/* True if @a and @b would give one peer the same prefix of @pool with different local preferences. Nodes and Services
 * are not compared. */
bool bgpconf_local_prefs_conflict(const struct bgpadv *a, const struct bgpadv *b, const struct pool *pool);
