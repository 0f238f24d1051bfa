/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spread - tracks the controller's Services that are in a spread group, and decides when one gets a
 * Warning event because its annotation has no effect. A Service gets one event per cause and controller start.
 * Pure: no I/O, clock or logging. */
#include "common/election/spread_group.h"

#define ANNOUNCED_SPREAD_REASON "SpreadGroupIgnored"

struct announced_spread { /* Zero-initialize, and then set the first three fields. */
        const char *lb_class;
        void (*warn)(void *ctx, const struct object *service, const char *message);
        void *ctx;
        struct spread_groups groups;
        struct tree services; /* The Services with the annotation, by namespace and name. */
};

/* Records the current version of a Service, and takes a reference to it if it has the annotation. @o is NULL if
 * the Service is deleted or has no IP. */
void announced_spread_update(
        struct announced_spread *s, const char *ns, const char *name, const struct object *o);
void announced_spread_fini(struct announced_spread *s);
