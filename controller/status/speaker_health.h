/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speakers - which speakers live, and what they hear on the LAN, as their ConfigurationStates and Pods say. Judged anew half a
 * second after any of those, or a Node, has changed. What may not be read is not known, and blames nobody. */
#include "common/diagnose/condition.h"
#include "common/kube/informer.h"

struct speakers;

struct speakers_conf { /* all borrowed, and alive until @closed */
        struct kube *kube;
        const char *ns;
        const struct informer *(*nodes)(void *ctx); /* NULL: not known */
        void (*on_news)(void *ctx); /* speakers_said() may be something else now */
        void *ctx;
};

int speakers_new(struct speakers **ret, const struct speakers_conf *conf) MUST_CHECK;
void speakers_close(struct speakers *s, void (*closed)(void *ctx), void *ctx); /* asynchronous */

void speakers_touch(struct speakers *s); /* a Node changed */
const struct announced_speakers *speakers_said(const struct speakers *s); /* NULL: not asked yet */
/* Nodes, states and pods for a judgement. Valid until the loop goes on. 0 or -ENOMEM. */
int speakers_list(const struct speakers *s, struct announced_lists *l, struct arena *arena) MUST_CHECK;
/* All that @inf has; NULL: that is not known. 0 or -ENOMEM. */
int speakers_list_of(struct announced_list *l, struct arena *arena, const struct informer *inf) MUST_CHECK;
