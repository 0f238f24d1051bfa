/* SPDX-License-Identifier: Apache-2.0 */
/* Implements revisions.h. Pure: no I/O, clock or logging. */
#include "speaker/control/revisions.h"

#include <stdlib.h>
#include <string.h>

#include "speaker/control/pod_proof.h"

static bool is_own(const struct revisions *r, const struct pod *pod, const char *node, const char *name)
{
        if (name[0] != '\0')
                return strcmp(pod->meta.name, name) == 0;
        return r->are_all_speakers && strcmp(pod->node, node) == 0 && !pod->meta.deleting &&
                !pod_proof_is_finished(pod);
}

void revisions_find_own(struct revisions *r, const char *node, const char *pod)
{
        r->own = nullptr;
        for (size_t i = 0; i < r->n_pods && !r->own; i++)
                if (is_own(r, pod_of(r->pods[i]), node, pod))
                        r->own = pod_of(r->pods[i]);
}

static bool is_other_speaker(const struct revisions *r, const struct pod *pod)
{
        if (!r->own)
                return false;
        return pod != r->own && (r->are_all_speakers || strcmp(pod->daemon_set, r->own->daemon_set) == 0);
}

static const char *revision_of(const struct pod *pod)
{
        const char *hash = kv_get(&pod->meta.labels, REVISIONS_LABEL);

        return hash ? hash : "";
}

/* A DaemonSet creates Pods only of its current revision, so the older Pod has the older revision. */
enum revisions_relation revisions_compare(const struct revisions *r, const struct pod *pod)
{
        if (!is_other_speaker(r, pod))
                return REVISIONS_UNRELATED;
        if (strcmp(revision_of(pod), revision_of(r->own)) == 0)
                return REVISIONS_SAME;
        return pod->meta.created_s <= r->own->meta.created_s ? REVISIONS_OLDER : REVISIONS_NEWER;
}

bool revisions_has_newer(const struct revisions *r)
{
        for (size_t i = 0; i < r->n_pods; i++)
                if (revisions_compare(r, pod_of(r->pods[i])) == REVISIONS_NEWER)
                        return true;
        return false;
}

bool revisions_began_before(const struct revisions *r, int64_t created_s)
{
        for (size_t i = 0; i < r->n_pods; i++) {
                const bool is_updated = revisions_compare(r, pod_of(r->pods[i])) == REVISIONS_SAME;
                const bool is_earlier = is_updated && r->pods[i]->created_s < created_s;

                if (is_earlier)
                        return true;
        }
        return false;
}

void revisions_fini(struct revisions *r)
{
        free(TAKE(r->pods));
}
