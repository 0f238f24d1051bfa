/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* dutyreport - tells users what the wire thread decided by itself (duty.h): log lines, events on the Services that hold the
 * address, metrics of take-overs. */
#include "common/kube/event.h"
#include "common/runtime/metrics.h"
#include "speaker/failover/failover.h"
#include "speaker/failover/selftest.h"
#include "speaker/view/view.h"

struct dutyreport {
        const char *node; /* borrowed */
        struct events *events; /* borrowed; may be set later; NULL: none are written */
        struct family *taken, *lost, *held; /* by cause */
        struct series *conflicts, *detection, *takeover, *handover, *wrong;
        struct ip *wrong_ips; /* owned: what the self-test had found when it was told of last */
        size_t n_wrong;
};

void dutyreport_init(struct dutyreport *r, const char *node, struct metrics *reg);
void dutyreport_fini(struct dutyreport *r);
/* All that the self-test finds wrong now; new findings, and what is well again, are told. */
void dutyreport_wrong(struct dutyreport *r, struct view *view, const struct selftest_wrong *wrong, size_t n);
void dutyreport_say(struct dutyreport *r, struct view *view, const struct duty_event *ev);
