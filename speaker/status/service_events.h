/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* report - says what changed for a Service on this node: log lines, events, the gauge of announced addresses. Once for
 * each change; at rest it says nothing. */
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/view/view.h"

struct report {
        const char *node; /* borrowed */
        struct events *events; /* borrowed; NULL: none are written */
        struct family *announced; /* metallb_speaker_announced */
        struct family *addresses, *candidates;
        struct family *withdrawn; /* by reason */
};

/* Registers the families. Nothing to free. @events may be set later. */
void report_init(struct report *r, const char *node, struct metrics *reg);
/* @known: the API already names this node as the Service's announcer, so that the event would repeat itself. */
void report_change(struct report *r, const struct view_change *c, bool known);
/* Why this node announces nothing of it, each time that the reason is another one: what its owner has to mend by itself, the
 * rest with --log-level=debug. */
void report_reasons(const struct report *r, const struct view_change *c);
/* The event that this node began to announce a Service; what report_change() leaves out when @known. */
void report_assigned(struct report *r, const char *ns, const char *name, const char *uid);
void report_counts(struct report *r, const struct view_counts *c);
