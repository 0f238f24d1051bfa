/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sources - watches the BGP objects and the Secrets that this node's peers name, and resolves them.
 *
 * Only BGPPeers are watched until one exists. A list that is denied or missing counts as empty, and is retried for
 * ever. None of these informers belongs to the control loop's set, so layer 2 never waits for them. */
#include "common/base/tree.h"
#include "common/bgp/config.h"
#include "speaker/control/announcer.h"

struct bgp_watch {
        struct bgp_sources *sources;
        const struct resource_type *type;
        struct informer *informer; /* nullptr until the watch is needed. */
        int error; /* As informer_conf.on_state() last reported it. */
        bool is_logged;
};

struct bgp_sources { /* The fields are private, except for `has_changed`. */
        const struct control_host *host;
        struct bgp_watch lists[BGPCONF_N_KINDS];
        struct tree secrets;
        size_t n_used_secrets; /* By the configuration that is being resolved. */
        bool has_changed; /* Set with each change, which also schedules a batch. The owner clears it. */
};

enum bgp_sources_state {
        BGP_SOURCES_LISTING,
        BGP_SOURCES_UNUSED, /* No BGPPeer has been seen. */
        /* A list was denied, but perhaps only because the API server has just started. */
        BGP_SOURCES_PARTIAL,
        BGP_SOURCES_COMPLETE,
};

void bgp_sources_open(struct bgp_sources *s, const struct control_host *host);
void bgp_sources_close(struct bgp_sources *s);

enum bgp_sources_state bgp_sources_state(const struct bgp_sources *s);
/* True if a list is denied, or its CRD is missing. */
bool bgp_sources_is_refused(const struct bgp_sources *s);
bool bgp_sources_is_listed(const struct bgp_sources *s, enum bgpconf_kind kind);
/* Appends what the speaker cannot read, with the effect and the fix, and logs each such problem once. */
void bgp_sources_report_problem(struct bgp_sources *s, struct buf *problem);
/* Builds the configuration, and starts or stops the watches of Secrets. The inventory must be up to date. */
struct bgpconf *bgp_sources_resolve(struct bgp_sources *s, const struct bgpconf *previous);
