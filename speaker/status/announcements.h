/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announcements - the gauges of announced IPs and the event nodeAssigned, which all protocols share. */
#include "common/api/object.h"
#include "common/base/ip.h"
#include "common/kube/event.h"
#include "common/runtime/metrics.h"

struct announcements { /* All pointers are borrowed. */
        const char *node;
        struct events *events; /* If nullptr, no events are recorded. */
        struct metrics_family *gauge, *awaiting_session;
};

void announcements_init(
        struct announcements *a, const char *node, struct events *events, struct metrics *reg);
/* Adds or removes the series for @ip. @service is "<namespace>/<name>". */
void announcements_set_gauge(const struct announcements *a, const char *protocol, const char *service,
        const struct ip *ip, bool is_announced);
/* Likewise, for an IP whose route no session carries. */
void announcements_set_awaiting_session(const struct announcements *a, const char *protocol,
        const char *service, const struct ip *ip, bool is_awaiting);
/* Records the event which says that this node has started to announce a Service. */
void announcements_record_assigned(
        const struct announcements *a, const char *protocol, const struct object *service);
