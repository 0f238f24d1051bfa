/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rollout - decides whether a speaker that lacks routes pauses the rolling update that has started it, by staying
 * unready. Otherwise the update would take the routes of one node after the other. Pure: no I/O, clock or logging. */
#include "common/api/misc.h"
#include "common/api/nodereport_bgp.h"

#define BGP_ROLLOUT_REVISION_LABEL "controller-revision-hash"

enum bgp_rollout_risk { /* What the rest of the update would cost. */
        BGP_ROLLOUT_NO_RISK, /* This speaker is part of no update, or the older speakers have no session either. */
        BGP_ROLLOUT_UNREPORTED, /* An older speaker does not report its sessions, as MetalLB's do not. */
        BGP_ROLLOUT_SESSIONS, /* An older speaker has a session. */
};

struct bgp_rollout_cluster {
        const struct object *const
                *pods; /* Pods of the speakers' namespace, with or without this speaker's. */
        size_t n_pods;
        bool are_all_speakers; /* Otherwise only the Pods of this speaker's DaemonSet count. */
        const char *node, *pod; /* This speaker's. The name of the Pod may be "". */
        int64_t node_created_s;
        /* Returns the risk of replacing the speaker on @node. */
        enum bgp_rollout_risk (*risk_of_node)(const void *ctx, const char *node);
        const void *ctx;
};

const struct pod *bgp_rollout_own_pod(const struct bgp_rollout_cluster *c); /* May return NULL. */
enum bgp_rollout_risk bgp_rollout_assess(const struct bgp_rollout_cluster *c);
/* Returns the risk of replacing a speaker whose node report has this text, which may be NULL. */
enum bgp_rollout_risk bgp_rollout_risk_of_report(const char *text);

/* True if the @previous speaker of this node had no session, so that the node has none to lose. A speaker that was
 * still waiting for one passes on what it knew, so a restart changes nothing. */
bool bgp_rollout_had_no_session(const struct nodereport_bgp *previous);
/* A speaker that knows no peer of its node may have none, so it pauses only for sessions that are reported. */
bool bgp_rollout_must_pause(enum bgp_rollout_risk risk, size_t n_peers);
