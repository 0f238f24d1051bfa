/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speaker_pods - the speaker's only watch of Pods. It runs from the time when a protocol first needs it. If RBAC permits
 * listing but not watching, the Pods are listed every five minutes. */
#include "common/kube/informer.h"
#include "common/runtime/closer.h"
#include "speaker/control/revisions.h"

constexpr int SPEAKER_PODS_LISTENERS_MAX = 3;

struct speaker_pods_listener {
        /* Called as informer_conf.on_change() is, and with two NULLs when the list is complete or has been refused. */
        void (*on_change)(void *ctx, const struct object *old, const struct object *now);
        void *ctx;
};

/* Set the first five fields, which are borrowed, and the rest to zero. Must not be moved. */
struct speaker_pods {
        struct kube *kube;
        const char *ns, *node, *pod;
        /* The label selector of the speaker Pods. With "", all Pods of DaemonSets are watched. */
        const char *labels;

        struct informer *informer; /* nullptr while the watch does not run. */
        struct speaker_pods_listener listeners[SPEAKER_PODS_LISTENERS_MAX];
        size_t n_listeners;
};

/* Call this before the loop runs. It does not start the watch. */
void speaker_pods_listen(struct speaker_pods *p, struct speaker_pods_listener listener);
int speaker_pods_start(struct speaker_pods *p); /* Idempotent. Returns the result of informer_new(). */
/* No listener is called afterwards. Holds a reference to @owner until the watch is closed. */
void speaker_pods_close(struct speaker_pods *p, struct closer *owner);

/* False if the list is complete or has been refused. */
bool speaker_pods_is_loading(const struct speaker_pods *p);
/* The result is valid until the loop runs again. Pass it to revisions_fini(). */
struct revisions speaker_pods_revisions(const struct speaker_pods *p);
