/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_events - reports the decisions that the failover state machine (speaker/layer2/failover/failover.h) makes
 * on the dataplane thread. The output consists of log lines, events on the Services that use the VIP or
 * on the Node, and takeover metrics. */
#include <sys/queue.h>

#include "common/eligibility/inventory.h"
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/failover/selftest.h"
#include "speaker/layer2/view/l2view.h"

/* Limit on the node names in metric labels. Further nodes share the label value "(other)". */
constexpr int FAILOVER_EVENTS_NODES_MAX = 128;
/* In a cluster of up to this many nodes, the series for each node are created before their first increment. */
constexpr int FAILOVER_EVENTS_PRESET_MAX = 12;

struct failover_events {
        const char *node; /* Name of this node; borrowed. */
        const struct inventory *inventory; /* Borrowed. */
        bool lacks_memberlist; /* May be set after initialization. */
        /* Borrowed, and may be set after initialization. If nullptr, no events are recorded. */
        struct events *events;
        struct metrics_family *acquired, *lost, *blocked; /* Counters labeled by cause. */
        struct metrics_family *moves, *forwarding_failures; /* Counters labeled by node. */
        char *label_nodes[FAILOVER_EVENTS_NODES_MAX]; /* The node names in those labels; owned. */
        size_t n_label_nodes;
        /* The moves that await failover_events_record_moves(), oldest first; owned. */
        STAILQ_HEAD(, failover_pending_move) pending_moves;
        size_t n_pending_moves;
        struct series *conflicts, *selftest_failures;
        struct series *detection, *probing, *handover; /* Histograms of durations. */
        /* The VIPs that failed the self-test (speaker/layer2/failover/selftest.h) at the last report; owned. */
        struct ip *failed_ips;
        size_t n_failed;
        uint64_t pause_since_ms; /* The failover_pause.since_ms that was last reported. */
};

void failover_events_init(
        struct failover_events *fe, const char *node, const struct inventory *inventory, struct metrics *reg);
void failover_events_fini(struct failover_events *fe);
/* Takes the complete list of current self-test failures. Reports the VIPs that have started to fail and logs
 * those that have recovered. */
void failover_events_report_selftest(
        struct failover_events *fe, struct l2view *view, const struct selftest_failure *failures, size_t n);
/* Reports that this node's failover has become slower, once for each value of pause->since_ms. */
void failover_events_report_pause(struct failover_events *fe, const struct failover_pause *pause);
/* Creates the series for these nodes with the value 0, so that Prometheus sees their first increment as an
 * increase. Does nothing in a large cluster, where that would take too many series. */
void failover_events_add_nodes(struct failover_events *fe, char *const *nodes, size_t n);
/* Records the ipMoved events of the moves reported so far. Call this when the view has no pending work. The
 * view then knows the Services of each VIP, and their nodeAssigned events are ahead in the recorder's queue,
 * which is rate limited. */
void failover_events_record_moves(struct failover_events *fe, struct l2view *view);
/* Reports one event of the failover state machine. Call this before the event is applied to @view. */
void failover_events_report(struct failover_events *fe, struct l2view *view, const struct failover_event *ev);
