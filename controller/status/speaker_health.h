/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speaker_health - tracks which speakers are alive and what they observe on the LAN.
 *
 * The summary is derived from the speakers' ConfigurationStates and Pods. It is recomputed 500 ms after one
 * of these objects or a Node has changed. A resource that cannot be read is treated as unknown and never
 * counts against a speaker. */
#include "common/diagnose/condition.h"
#include "common/kube/informer.h"

struct speakers;

struct speakers_conf { /* All pointers are borrowed and must stay valid until the @closed callback has run. */
        struct kube *kube;
        const char *ns;
        /* Returns the Node informer, or NULL while Nodes are not available. */
        const struct informer *(*nodes)(void *ctx);
        void (*on_news)(void *ctx); /* Called when the result of speaker_health_summary() may have changed. */
        void *ctx;
};

int speakers_new(struct speakers **ret, const struct speakers_conf *conf) MUST_CHECK;
/* Closes asynchronously, then calls @closed. */
void speakers_close(struct speakers *s, void (*closed)(void *ctx), void *ctx);

void speakers_touch(struct speakers *s); /* Call when a Node has changed. */
/* Returns the latest summary, or NULL if none has been computed yet. */
const struct announced_speakers *speakers_said(const struct speakers *s);
/* Fills @l with the cached Nodes, ConfigurationStates and Pods, as input for a diagnosis. The lists are valid
 * until the event loop continues. Returns 0 or -ENOMEM. */
int speakers_list(const struct speakers *s, struct announced_lists *l, struct arena *arena) MUST_CHECK;
/* Fills @l with all objects of @inf. If @inf is NULL, the list is marked as unknown. Returns 0 or -ENOMEM. */
int speakers_list_of(struct announced_list *l, struct arena *arena, const struct informer *inf) MUST_CHECK;
