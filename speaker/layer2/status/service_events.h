/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* service_events - reports changes in how this node announces a Service, as log lines, Kubernetes events and
 * metrics. Each change is reported once; nothing is reported in a steady state. */
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/view/l2view.h"
#include "speaker/status/announcements.h"

#define SERVICE_EVENTS_PROTOCOL "layer2"

struct service_events {
        const struct announcements *shared; /* Borrowed. */
        struct metrics_family *addresses, *candidates;
        struct metrics_family *withdrawn; /* Counter labeled by reason. */
};

/* Registers the metric families. No cleanup is needed. */
void service_events_init(struct service_events *se, const struct announcements *shared, struct metrics *reg);
/* Reports the addresses whose state has changed. Set @already_recorded if the API already lists this node as
 * the Service's announcer; the nodeAssigned event is then skipped, because it would be a duplicate. */
void service_events_report_change(
        struct service_events *se, const struct l2view_change *c, bool already_recorded);
/* Logs why this node does not announce an address of the Service, each time the reason changes. Problems that
 * the user has to fix are logged by default, the others only with --log-level=debug. */
void service_events_report_reasons(const struct service_events *se, const struct l2view_change *c);
void service_events_set_counts(struct service_events *se, const struct l2view_counts *c);
