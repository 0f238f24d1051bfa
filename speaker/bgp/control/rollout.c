/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rollout.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/rollout.h"

#include <string.h>

#include "common/api/nodereport.h"
#include "speaker/control/pod_proof.h"

static bool is_own(const struct bgp_rollout_cluster *c, const struct pod *pod)
{
        if (c->pod[0] != '\0')
                return strcmp(pod->meta.name, c->pod) == 0;
        return c->are_all_speakers && strcmp(pod->node, c->node) == 0 && !pod->meta.deleting &&
                !pod_proof_is_finished(pod);
}

const struct pod *bgp_rollout_own_pod(const struct bgp_rollout_cluster *c)
{
        for (size_t i = 0; i < c->n_pods; i++)
                if (is_own(c, pod_of(c->pods[i])))
                        return pod_of(c->pods[i]);
        return NULL;
}

static bool is_speaker(const struct bgp_rollout_cluster *c, const struct pod *pod, const struct pod *own)
{
        return c->are_all_speakers || strcmp(pod->daemon_set, own->daemon_set) == 0;
}

static bool is_same_revision(const struct pod *a, const struct pod *b)
{
        const char *x = kv_get(&a->meta.labels, BGP_ROLLOUT_REVISION_LABEL),
                   *y = kv_get(&b->meta.labels, BGP_ROLLOUT_REVISION_LABEL);

        return strcmp(x ? x : "", y ? y : "") == 0;
}

/* A DaemonSet creates Pods only of its current revision, so the older Pod has the older revision. */
static bool runs_older_revision(const struct pod *pod, const struct pod *own)
{
        const bool is_running = pod_proof_is_running(pod) && !pod->meta.deleting;

        return is_running && !is_same_revision(pod, own) && pod->meta.created_s <= own->meta.created_s;
}

/* A node that has joined during the update never had an older speaker. */
static bool is_new_node(const struct bgp_rollout_cluster *c, const struct pod *own)
{
        for (size_t i = 0; i < c->n_pods; i++) {
                const struct pod *pod = pod_of(c->pods[i]);
                const bool is_updated = is_speaker(c, pod, own) && is_same_revision(pod, own);

                if (is_updated && pod->meta.created_s < c->node_created_s)
                        return true;
        }
        return false;
}

enum bgp_rollout_risk bgp_rollout_assess(const struct bgp_rollout_cluster *c)
{
        const struct pod *own = bgp_rollout_own_pod(c);
        enum bgp_rollout_risk highest = BGP_ROLLOUT_NO_RISK;

        if (!own)
                return BGP_ROLLOUT_NO_RISK;
        if (is_new_node(c, own))
                return BGP_ROLLOUT_NO_RISK;
        for (size_t i = 0; i < c->n_pods; i++) {
                const struct pod *pod = pod_of(c->pods[i]);
                const bool is_older = is_speaker(c, pod, own) && runs_older_revision(pod, own);
                const enum bgp_rollout_risk risk =
                        is_older ? c->risk_of_node(c->ctx, pod->node) : BGP_ROLLOUT_NO_RISK;

                highest = MAX(highest, risk);
        }
        return highest;
}

enum bgp_rollout_risk bgp_rollout_risk_of_report(const char *text)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct nodereport report;

        if (!text)
                return BGP_ROLLOUT_UNREPORTED;
        if (nodereport_decode(&report, a, text) < 0)
                return BGP_ROLLOUT_UNREPORTED;
        return nodereport_has_established_session(&report.bgp) ? BGP_ROLLOUT_SESSIONS : BGP_ROLLOUT_NO_RISK;
}

bool bgp_rollout_had_no_session(const struct nodereport_bgp *previous)
{
        return !previous->expects_session && !nodereport_has_established_session(previous);
}

bool bgp_rollout_must_pause(enum bgp_rollout_risk risk, size_t n_peers)
{
        return risk >= (n_peers > 0 ? BGP_ROLLOUT_UNREPORTED : BGP_ROLLOUT_SESSIONS);
}
