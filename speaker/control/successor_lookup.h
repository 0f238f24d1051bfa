/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* successor_lookup - gathers the evidence for successor.h when the speaker is told to exit.
 *
 * It reads the speaker's Pod and its DaemonSet, for at most POD_READER_OWN_MS together, and ends as soon as the evidence
 * rules a successor out. If the Pod is not read in time, what a watch has shown counts. A DaemonSet that cannot be read
 * counts as staying. */
#include "common/kube/informer.h"
#include "speaker/control/successor.h"

struct successor_lookup;

struct successor_lookup_conf { /* The struct is copied, and what it points to is borrowed. */
        struct kube *kube;
        const char *ns, *node, *pod, *pod_labels; /* As in pod_reader_conf. */
        const struct informer *const *nodes;
        void (*on_verdict)(void *ctx, enum successor_verdict verdict);
        void *ctx;
};

struct successor_lookup *successor_lookup_new(const struct successor_lookup_conf *conf);
/* No verdict follows. Call this before kube_close(). */
void successor_lookup_close(struct successor_lookup *l, void (*closed)(void *ctx), void *ctx);

/* Records the UID of this process's Pod. Only the first call counts, because a later Pod is a replacement. */
void successor_lookup_set_own_uid(struct successor_lookup *l, const char *uid);
/* Takes a change from any watch of Pods, as informer_conf.on_change() reports it. */
void successor_lookup_on_pod(struct successor_lookup *l, const struct object *old, const struct object *now);
/* Calls on_verdict once, possibly before it returns. Call this only once. */
void successor_lookup_start(struct successor_lookup *l);
