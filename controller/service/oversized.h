/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* oversized - reports the Services that exceed a limit of common/api/service.h: to their owners by an event, and to
 * operators by a metric. */
#include "common/api/service.h"
#include "common/kube/event.h"

struct oversized_services {
        struct events *events;
        const char *lb_class;
        struct series *gauge;
};

/* The pointers are borrowed, and @reg may be nullptr. */
void oversized_init(
        struct oversized_services *o, struct events *events, const char *lb_class, struct metrics *reg);
void oversized_fini(struct oversized_services *o);
/* Takes a change as informer_conf.on_change() reports it. */
void oversized_on_service(struct oversized_services *o, const struct object *old, const struct object *now);
