/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speaker_health - tracks which speakers are alive and what they observe on the LAN.
 *
 * The result, called the speaker summary, is derived from the speakers' ConfigurationStates and Pods. It is
 * recomputed 500 ms after one of these objects or a Node has changed. A resource that cannot be read is
 * treated as unknown and never counts against a speaker. */
#include "common/diagnose/condition.h"
#include "common/kube/informer.h"

struct speaker_health;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct speaker_health_conf {
        struct kube *kube;
        const char *ns;
        /* Returns the Node informer, or nullptr while Nodes are not available. */
        const struct informer *(*nodes)(void *ctx);
        /* Called when the result of speaker_health_summary() may have changed. */
        void (*on_summary_changed)(void *ctx);
        void *ctx;
};

int speaker_health_new(struct speaker_health **ret, const struct speaker_health_conf *conf) MUST_CHECK;
/* Closes asynchronously, then calls @closed. */
void speaker_health_close(struct speaker_health *s, void (*closed)(void *ctx), void *ctx);

void speaker_health_mark_dirty(struct speaker_health *s); /* Call when a Node has changed. */
/* Returns the latest summary, or nullptr if none has been computed yet. */
const struct announced_speakers *speaker_health_summary(const struct speaker_health *s);
/* Fills @l with the cached Nodes, ConfigurationStates and Pods, as input for a diagnosis. The lists are valid
 * until the caller returns to the event loop. */
void speaker_health_collect(const struct speaker_health *s, struct announced_lists *l, struct arena *arena);
/* Fills @l with all objects of @inf. If @inf is nullptr, the list is marked as unknown. */
void speaker_health_collect_informer(
        struct announced_list *l, struct arena *arena, const struct informer *inf);
