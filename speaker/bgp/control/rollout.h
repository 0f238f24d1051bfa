/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rollout - decides whether a speaker that lacks routes pauses the rolling update that has started it, by staying
 * unready. Otherwise the update would take the routes of one node after the other. Pure: no I/O, clock or logging. */
#include "common/report/nodereport_bgp.h"

struct bgp_rollout_reports { /* An entry is nullptr if that speaker writes no report, as MetalLB's do not. */
        const struct nodereport_bgp **v;
        size_t n;
};

struct bgp_rollout {
        const struct nodereport_bgp *previous; /* Of this node's last speaker, or nullptr. */
        struct bgp_rollout_reports older, updated; /* Of the other speakers that run. */
        int64_t started_s; /* This speaker's start, as Unix time. */
};

struct bgp_rollout_lack { /* Routes that this speaker has not delivered. */
        const char *peer; /* nullptr if the cause is an object that concerns all peers. */
        const char *cause;
        bool has_routes; /* There is something to send. */
        bool is_silent; /* The router does not answer, so it may have been down before. */
        bool serves_another; /* Another router has this node's routes. */
};

/* True if the @previous speaker proves that the node had no session with @peer, or with any if that is
 * nullptr. */
bool bgp_rollout_had_no_session(const struct nodereport_bgp *previous, const char *peer);
bool bgp_rollout_must_pause(const struct bgp_rollout *r, const struct bgp_rollout_lack *lack);
