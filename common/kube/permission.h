/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* permission - decides whether an RBAC permission is really missing or the API server is only denying it
 * temporarily.
 *
 * A single 403 proves little. An API server that has just started denies everything until it has loaded the
 * roles, which can take minutes. Roles can also disappear briefly while they are re-applied. A permission is
 * therefore considered missing only in these cases:
 * - The permission was denied for 30 s without interruption while the server granted other requests.
 * - The permission was granted earlier in this process and has since been denied for 10 minutes in total.
 *   Permissions are rarely revoked, hence the longer time.
 * - All requests were denied for 10 minutes without interruption. By then, a newly started server has loaded
 *   the roles.
 *
 * Pure: no I/O, clock or logging. */
#include <stdint.h>

#include "common/base/base.h"

struct permission_state { /* Denial history of one verb on one resource. Initialize to zero. */
        /* Accumulated time for which the permission was denied while other requests were granted. */
        uint64_t denied_for_ms;
        /* Time of the last denial counted in denied_for_ms; 0 if there was none or
         * permission_note_inconclusive() was called since. */
        uint64_t last_denied_ms;
        /* Time since which all requests have been denied; 0 if that is not the case. */
        uint64_t all_denied_since_ms;
        uint64_t retry_ms; /* When the next attempt is due after permission_defer(); otherwise 0. */
        bool was_granted;
};

/* True if @message of a 403 is an RBAC denial, meaning that the user may not use this verb on any object of
 * the resource. Webhooks, policies and quotas also respond with 403, but reject only one object. An
 * unrecognized message is treated as such a rejection too. */
bool permission_is_rbac_denial(const char *message);

void permission_note_granted(struct permission_state *perm);
/* Records a denial at a time when other requests are granted. Returns true if the permission is now
 * considered missing. */
bool permission_note_denied(struct permission_state *perm, uint64_t now_ms);
/* Like permission_note_denied(), and sets retry_ms: soon while the denial may be temporary, and otherwise after
 * ten minutes. */
bool permission_defer(struct permission_state *perm, uint64_t now_ms);
/* Like permission_note_inconclusive(), and makes the next attempt due at once. */
void permission_cancel_deferral(struct permission_state *perm);
/* Records a denial at a time when all other requests are denied too. Returns true if the permission is now
 * considered missing. */
bool permission_note_all_denied(struct permission_state *perm, uint64_t now_ms);
/* Records a result that is no evidence about this permission: other requests were denied too, or the server
 * did not respond. */
void permission_note_inconclusive(struct permission_state *perm);
