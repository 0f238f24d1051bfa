/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations that the files of common/diagnose/bgp share. Pure: no I/O, clock or logging.
 *
 * Each file calls only those after it: address.c, routes.c, config_problems.c, problems.c, sessions.c. condition.c
 * stands alone. */
#include "common/diagnose/bgp/bgp.h"
#include "common/diagnose/describe.h"

/* ---- problems.c ---- */

void diagnose_bgp_add_problem(struct diagnose_bgp_problems *l, enum diagnose_level level, const char *kind,
        const char *name, const char *text);

/* ---- sessions.c ---- */

/* Returns the state of the session of @node with the BGPPeer @peer: DIAGNOSE_BGP_SENT if it is established. */
enum diagnose_bgp_state diagnose_bgp_session_state(const struct model *m, size_t node, const char *peer);
/* Returns the session in the node's report, or nullptr. */
const struct nodereport_session *diagnose_bgp_find_session(
        const struct model *m, size_t node, const char *peer);
/* Explains a state from diagnose_bgp_session_state() other than DIAGNOSE_BGP_SENT. */
const char *diagnose_bgp_describe_session(const struct model *m, size_t node, const char *peer);
