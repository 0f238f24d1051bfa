/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_cache - watches the BGP objects for the conditions of Services and pools, and indexes the ServiceBGPStatuses by
 * Service. Nothing waits for these lists but those conditions.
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
        void (*on_lists_changed)(
                void *ctx); /* A list has become known, or has turned out to be unavailable. */
        /* A ServiceBGPStatus of the Service has changed. Not called during the first list. */
        void (*on_status_changed)(void *ctx, const char *ns, const char *name);
        void *ctx;
};

struct bgp_cache *bgp_cache_new(const struct bgp_cache_conf *conf);
/* @closed may be called before this returns. */
void bgp_cache_close(struct bgp_cache *c, void (*closed)(void *ctx), void *ctx);

/* True while the first list of BGPAdvertisements or ServiceBGPStatuses is still expected. */
bool bgp_cache_is_loading(const struct bgp_cache *c);
/* Returns NULL if the objects are unknown. */
const struct informer *bgp_cache_informer(const struct bgp_cache *c, enum bgpconf_kind kind);
/* Sets l->find_bgp_statuses. */
void bgp_cache_provide_statuses(const struct bgp_cache *c, struct announced_lists *l);
/* Returns those of the families @wanted in which some node announces the Service. */
unsigned bgp_cache_families(const struct bgp_cache *c, const struct announced_speakers *speakers,
        const char *ns, const char *name, unsigned wanted);
/* Calls @fn for each node that announces the Service in one of the families @wanted. */
void bgp_cache_each_node(const struct bgp_cache *c, const struct announced_speakers *speakers,
        const struct object *service, unsigned wanted, void (*fn)(void *ctx, const char *node), void *ctx);
