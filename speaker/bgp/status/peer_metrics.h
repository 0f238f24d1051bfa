/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peer_metrics - MetalLB's metrics of BGP and BFD sessions, with the names and labels of the installation's mode, so
 * that dashboards and alerts keep working. Pure: no I/O, clock or logging. */
#include "common/bgp/mode.h"
#include "common/runtime/metrics.h"
#include "speaker/bgp/status/peer_state.h"

struct bgp_peer_metrics { /* The series of one peer. */
        struct metrics *reg;
        enum bgp_mode mode;
        bool has_bfd;
        struct buf bgp_label, bfd_label, vrf;
};

void bgp_peer_metrics_init(struct bgp_peer_metrics *m, struct metrics *reg, enum bgp_mode mode,
        const struct bgp_peer_state *peer);
void bgp_peer_metrics_fini(struct bgp_peer_metrics *m); /* Removes the series. Accepts a struct of zeros. */
/* Appends "/" and @name to the label `peer` if @m would share its series with @other. Call this before an update. */
void bgp_peer_metrics_distinguish(
        struct bgp_peer_metrics *m, const struct bgp_peer_metrics *other, const char *name);
void bgp_peer_metrics_update(const struct bgp_peer_metrics *m, const struct bgp_session_status *session);
