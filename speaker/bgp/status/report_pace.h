/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* report_pace - decides when BGP's part of the node report is published. Each report is a write to the API server
 * from every node, so a change of the prefix counts alone waits until they have settled. Pure: no I/O, clock or
 * logging. */
#include "common/report/nodereport_bgp.h"

constexpr int BGP_REPORT_SETTLE_MS = 3000;
constexpr int BGP_REPORT_MAX_DELAY_MS = 60000; /* For counts that never settle. */
/* The least time between two reports that differ only in their counts. */
constexpr int BGP_REPORT_INTERVAL_MS = 10000;

struct bgp_report_pace { /* Initialize to zero. */
        uint64_t facts, counts; /* Hashes of the last report that was offered. */
        bool is_delayed;
        uint64_t first_change_ms, last_change_ms, not_before_ms;
};

/* Returns true if @report is to be published now. */
bool bgp_report_pace_offer(struct bgp_report_pace *p, const struct nodereport_bgp *report, uint64_t now_ms);
/* Returns the time at which the report must be offered again, or UINT64_MAX. */
uint64_t bgp_report_pace_deadline(const struct bgp_report_pace *p);
