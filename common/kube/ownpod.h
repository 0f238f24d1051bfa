/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ownpod - looks up the UID of this process's Pod, for use as the owner of objects that describe this
 * process.
 *
 * The lookup is retried with increasing intervals until it succeeds. A failure is harmless and is logged
 * once; a 403 is logged only after it has proved not to be transient. */
#include "common/kube/kube.h"

struct ownpod;

struct ownpod_conf { /* Copied by ownpod_new(). */
        struct kube *kube;
        const char *ns, *pod;
        /* Called once with the @uid. Before that, the callback may be called at most once with nullptr,
         * meaning that the server responded but did not return a UID. */
        void (*on_uid)(void *ctx, const char *uid);
        void *ctx;
};

struct ownpod *ownpod_new(const struct ownpod_conf *conf);
/* Call this before kube_close(). */
void ownpod_close(struct ownpod *p, void (*closed)(void *ctx), void *ctx);
