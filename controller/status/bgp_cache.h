/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_cache - watches the BGP objects for the conditions of Services and pools.
 * Nothing waits for these lists but those conditions.
 *
 * BGPAdvertisements and BGPPeers are always watched, and the other kinds from the first BGPAdvertisement on. Secrets
 * are not read, and passwords are not kept. A list that is denied or not served counts as unknown and is retried. */
#include "common/diagnose/condition.h"
#include "common/kube/informer.h"

struct bgp_cache;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct bgp_cache_conf {
        struct kube *kube;
        const char *ns;
        bool is_disabled; /* Nothing is watched, and every list is unknown. */
        void (*on_config_changed)(void *ctx); /* An object was created or deleted, or its spec has changed. */
        /* A list has become known, or has turned out to be unavailable. */
        void (*on_lists_changed)(void *ctx);
        /* Reports a ServiceBGPStatus as informer_conf.on_change does, also during the first list. */
        void (*on_status_changed)(void *ctx, const struct object *old, const struct object *o);
        void *ctx;
};

struct bgp_cache *bgp_cache_new(const struct bgp_cache_conf *conf);
/* @closed may be called before this returns. */
void bgp_cache_close(struct bgp_cache *c, void (*closed)(void *ctx), void *ctx);

/* True while the first list of BGPAdvertisements or ServiceBGPStatuses is still expected. */
bool bgp_cache_is_loading(const struct bgp_cache *c);
/* Returns nullptr if the objects are unknown. */
const struct informer *bgp_cache_informer(const struct bgp_cache *c, enum bgpconf_kind kind);
bool bgp_cache_has_statuses(const struct bgp_cache *c); /* False if the ServiceBGPStatuses are unknown. */
