/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pod_proof.h. Pure: no I/O, clock or logging. */
#include "speaker/control/pod_proof.h"

#include <stdlib.h>
#include <string.h>

bool pod_proof_is_deleted(const struct pod *const *pods, size_t n, const char *uid)
{
        for (size_t i = 0; i < n; i++) {
                bool may_be_own = !uid || strcmp(pods[i]->meta.uid, uid) == 0;

                if (!may_be_own)
                        continue;
                if (!pods[i]->meta.deleting)
                        return false;
        }
        /* A Pod that was never seen is not gone: its name or namespace may be wrong. */
        return n > 0 || uid;
}

bool pod_proof_is_finished(const struct pod *pod)
{
        return strcmp(pod->phase, "Succeeded") == 0 || strcmp(pod->phase, "Failed") == 0;
}

enum pod_proof_rank { NEVER_RAN, LEFT_BEHIND, RAN };

static enum pod_proof_rank rank_of(const struct pod *pod)
{
        bool ran = pod->state == POD_CONTAINER_RUNNING || pod->state == POD_CONTAINER_ENDED;
        /* A Pod that ended in an eviction or a node shutdown may stay beside its successor for a long time. */
        bool left_behind = pod_proof_is_finished(pod) && !pod->meta.deleting;

        if (!ran)
                return NEVER_RAN;
        return left_behind ? LEFT_BEHIND : RAN;
}

static bool is_better(const struct pod *a, const struct pod *b)
{
        if (rank_of(a) != rank_of(b))
                return rank_of(a) > rank_of(b);
        return a->meta.created_s < b->meta.created_s;
}

const struct pod *pod_proof_last_speaker(const struct pod *const *pods, size_t n)
{
        const struct pod *best = n > 0 ? pods[0] : nullptr;

        for (size_t i = 1; i < n; i++)
                if (is_better(pods[i], best))
                        best = pods[i];
        return best;
}

/* @at_s may be in the future, because of a grace period or another clock. */
static bool is_recent(int64_t at_s, int64_t now_s)
{
        return llabs(now_s - at_s) <= POD_PROOF_START_S;
}

bool pod_proof_is_starting(const struct pod *pod, int64_t now_s)
{
        if (pod->meta.deleting)
                return is_recent(pod->deletion_s, now_s);
        return pod->state == POD_CONTAINER_CREATING && is_recent(pod->started_s, now_s);
}

bool pod_proof_is_running(const struct pod *pod)
{
        if (pod->state == POD_CONTAINER_UNKNOWN)
                return pod->ready;
        return pod->state == POD_CONTAINER_RUNNING;
}
