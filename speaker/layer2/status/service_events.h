/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* service_events - reports changes in how this node announces a Service, as log lines, Kubernetes events and
 * metrics. Each change is reported once; nothing is reported in a steady state. */
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/view/l2view.h"

struct service_events {
        const char *node; /* Name of this node; borrowed. */
        struct events *events; /* Borrowed. If NULL, no events are recorded. */
        struct metrics_family *announced; /* The metallb_speaker_announced gauge. */
        struct metrics_family *addresses, *candidates;
        struct metrics_family *withdrawn; /* Counter labeled by reason. */
};

/* Registers the metric families. No cleanup is needed. The events field may be set afterwards. */
void service_events_init(struct service_events *se, const char *node, struct metrics *reg);
/* Reports the addresses whose state has changed. Set @already_recorded if the API already lists this node as
 * the Service's announcer; the nodeAssigned event is then skipped, because it would be a duplicate. */
void service_events_report_change(
        struct service_events *se, const struct l2view_change *c, bool already_recorded);
/* Logs why this node does not announce an address of the Service, each time the reason changes. Problems that
 * the user has to fix are logged by default, the others only with --log-level=debug. */
void service_events_report_reasons(const struct service_events *se, const struct l2view_change *c);
/* Records the nodeAssigned event, which says that this node started announcing a Service. This is the event
 * that service_events_report_change() skips if @already_recorded is set. */
void service_events_record_assigned(
        struct service_events *se, const char *ns, const char *name, const char *uid);
void service_events_set_counts(struct service_events *se, const struct l2view_counts *c);
