/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* report - assembles BGP's part of the node report, and passes it on at the pace of report_pace.h. */
#include "speaker/bgp/control/peers.h"
#include "speaker/bgp/status/report_pace.h"

struct bgp_report { /* Initialize to zero. */
        bool is_stale; /* The owner sets this when the input may have changed. */
        struct bgp_report_pace pace;
        struct arena *arena; /* Holds what the node reporter has borrowed. */
};

struct bgp_report_input {
        enum bgp_mode mode;
        bool is_starting;
        bool expects_session; /* See struct nodereport_bgp. */
        const char *pause; /* See struct bgp_rollout_guard. */
        const struct bgp_peers *peers;
        const char *unreadable; /* See bgp_sources_report_problem(). */
        int write_error; /* See struct bgp_services. */
        bool is_over_limit; /* The table has refused some claims. */
};

void bgp_report_update(
        struct bgp_report *r, const struct bgp_report_input *in, const struct control_host *host);
/* Returns the time at which bgp_report_update() is needed, or UINT64_MAX. */
uint64_t bgp_report_deadline(const struct bgp_report *r);
void bgp_report_fini(struct bgp_report *r); /* Call this after the node reporter has been closed. */
