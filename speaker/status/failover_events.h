/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_events - reports the decisions that the failover state machine (speaker/failover/failover.h) makes
 * on the dataplane thread. The output consists of log lines, events on the Services that use the VIP, and
 * takeover metrics. */
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/failover/failover.h"
#include "speaker/failover/selftest.h"
#include "speaker/view/view.h"

struct failover_events {
        const char *node; /* Name of this node; borrowed. */
        /* Borrowed, and may be set after initialization. If NULL, no events are recorded. */
        struct events *events;
        struct metrics_family *acquired, *lost, *blocked; /* Counters labeled by cause. */
        struct series *conflicts, *selftest_failures;
        struct series *detection, *probing, *handover; /* Histograms of durations. */
        /* The VIPs that failed the self-test (speaker/failover/selftest.h) at the last report; owned. */
        struct ip *failed_ips;
        size_t n_failed;
};

void failover_events_init(struct failover_events *fe, const char *node, struct metrics *reg);
void failover_events_fini(struct failover_events *fe);
/* Takes the complete list of current self-test failures. Reports the VIPs that have started to fail and logs
 * those that have recovered. */
void failover_events_report_selftest(
        struct failover_events *fe, struct view *view, const struct selftest_failure *failures, size_t n);
/* Reports one event of the failover state machine. */
void failover_events_report(struct failover_events *fe, struct view *view, const struct failover_event *ev);
