/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* subject - runs the speaker's pure code between the objects and the BGP sessions, for a comparison with model.h. */
#include "speaker/bgp/control/routes.h"
#include "test/lib/metallb/model.h"

struct subject_route { /* A route that a peer has been sent. */
        char peer[16];
        struct ip router;
        struct ip_prefix prefix;
        unsigned communities; /* A set of reference_community_bit(). */
        uint32_t local_pref;
};

struct subject {
        struct object *objects[REFERENCE_N_KINDS][REFERENCE_OBJECTS_MAX];
        struct view *view;
        uint64_t now_ms, inventory_version;

        /* These start anew with each restart. */
        struct bgpconf *conf;
        struct bgp_routes routes;
        struct subject_route sent[REFERENCE_ROUTES_MAX];
        size_t n_sent;
};

void subject_init(struct subject *s, const char *node); /* Borrows @node. */
void subject_fini(struct subject *s);

/* Passes a change on, as an informer does. Nothing is sent before the next batch. */
void subject_update(struct subject *s, const struct reference_objects *now, struct reference_change change);
/* Runs a batch, in which the configuration is resolved if @reconfigures is set or if that is due. */
void subject_run(struct subject *s, bool reconfigures);
void subject_wait(struct subject *s, uint64_t ms);
void subject_settle(struct subject *s); /* Waits until every deletion has taken effect. */
void subject_restart(struct subject *s);
