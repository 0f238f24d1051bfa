/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spread - tracks the controller's Services that are in a spread group, and decides when one gets a
 * Warning event because its annotation has no effect. A Service gets one event per cause and controller start.
 * Pure: no I/O, clock or logging. */
#include "common/election/spread_group.h"
#include "controller/announced/index.h"

#define ANNOUNCED_SPREAD_REASON "SpreadGroupIgnored"

struct announced_spread { /* Zero-initialize, and then set the first four fields. */
        const struct tree *index;
        const char *lb_class;
        void (*warn)(void *ctx, const struct object *service, const char *message);
        void *ctx;
        struct spread_groups groups;
};

/* Records the current version of a Service, and takes a reference to it if it has the annotation. @service is
 * nullptr if it is deleted or has no IP. */
void announced_spread_update(
        struct announced_spread *s, struct announced_entry *entry, const struct service *service);
void announced_spread_fini(struct announced_spread *s);
