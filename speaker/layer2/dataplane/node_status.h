/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_status - takes snapshots of this node's status (struct dataplane_node_status), and reports when it changes. */
#include "speaker/layer2/dataplane/events.h"

struct node_status {
        const struct dataplane_events *events;
        struct failover *failover;
        const struct selftest *selftest; /* nullptr if the self-test is disabled. */
        bool selftest_changed; /* The self-test's failures have changed since the last report. */
        /* The values at the last report. */
        uint64_t failback_until_ms;
        bool joined, leaving;
};

/* Emits DATAPLANE_NODE_STATUS if the status may differ from the last report. */
void node_status_report(struct node_status *ns, bool joined, bool leaving);
/* Returns the status in a single allocation, which the caller frees with free(). */
struct dataplane_node_status *node_status_snapshot(const struct node_status *ns) MUST_CHECK;
