/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pending_events - keeps the Kubernetes events of a plan until its status update has succeeded, so that an
 * event never reports an address that the Service does not have yet. */
#include "common/ipam/plan.h"
#include "common/kube/event.h"

struct pending_events;

/* Copies the events of @p. @old (may be nullptr) has the events of an earlier plan that was never written.
 * Its ClearAssignment event is carried over, because later plans no longer know that an address was taken
 * away. */
struct pending_events *pending_events_new(const struct pending_events *old, const char *ns, const char *name,
        const char *uid, const struct plan *p);
/* Accepts nullptr. Always returns nullptr. */
struct pending_events *pending_events_free(struct pending_events *pending);
/* Records the events. Does nothing if @pending is nullptr. */
void pending_events_record(const struct pending_events *pending, struct events *events);
/* Writes the log entries of the plan for @service ("namespace/name"). */
void pending_events_log_plan(const char *service, const struct plan *p);
