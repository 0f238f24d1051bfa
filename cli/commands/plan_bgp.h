/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan_bgp - compares the BGP routes and sessions that two configurations yield. The state of the sessions plays no
 * part. Pure: no I/O, clock or logging. */
#include "cli/commands/plan_apply.h"
#include "common/diagnose/model.h"

/* Returns -EINVAL with a message if the webhook would reject a BGP object in the files because of other objects.
 * Otherwise adds a warning for each problem that the change causes, and returns 0. */
int plan_bgp_validate(
        struct plan_apply *apply, struct model *before, struct model *after, struct err *e) MUST_CHECK;

/* Returns a hash of all that the routers get for one IP, or 0 if they get nothing. The names of the advertisements
 * play no part. */
uint64_t plan_bgp_hash_routes(const struct model *m, const struct model_claim *c);
/* Returns a text such as "192.0.2.1/32 from n1, n2 to router (localPref 200)", in m->arena. */
const char *plan_bgp_describe_routes(struct model *m, const struct model_claim *c);

struct plan_bgp_session_change {
        const char *peer;
        const char *change; /* "opened", "closed" or "reconfigured". */
        struct str_list nodes;
        const struct plan_bgp_session_change *next;
};
/* The list is allocated in after->arena, and ends early if that is full. Both models have the same Nodes. */
const struct plan_bgp_session_change *plan_bgp_compare_sessions(
        const struct model *before, struct model *after);
