/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* neighbor - one peer on the BGP thread. It connects the session's state machine to a TCP connection, timers, BFD and
 * router discovery. */
#include "speaker/bgp/session/policy.h"
#include "speaker/bgp/session/route_table.h"
#include "speaker/bgp/transport/context.h"

struct bgp_neighbor;

/* May run inside any function of this header, and must not call one. */
typedef void bgp_neighbor_status_fn(void *ctx, const struct bgp_session_status *status);

struct bgp_neighbor *bgp_neighbor_new(struct bgp_context *context, const struct bgp_settings *settings,
        bgp_neighbor_status_fn *on_status, void *ctx) MUST_CHECK;
void bgp_neighbor_close(struct bgp_neighbor *n, enum bgp_stop why); /* No status follows. */

void bgp_neighbor_configure(struct bgp_neighbor *n, const struct bgp_settings *settings);
void bgp_neighbor_change_routes(struct bgp_neighbor *n, const struct bgp_table *changes, bool is_complete);
