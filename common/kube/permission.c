/* SPDX-License-Identifier: Apache-2.0 */
/* Implements permission.h. Pure: no I/O, clock or logging. */
#include "common/kube/permission.h"

#include <string.h>

constexpr int MISSING_AFTER_MS = 30000;
constexpr int REVOKED_AFTER_MS = 10 * 60 * 1000;
constexpr int UNCONFIRMED_RETRY_MS = 5000;
constexpr int MISSING_RETRY_MS = 10 * 60 * 1000;

/* An RBAC denial looks like this: services "web" is forbidden: User "..." cannot patch resource ...
 * Only the first colon is examined, because messages from webhooks and policies may quote such a denial. */
bool permission_is_rbac_denial(const char *message)
{
        static const char forbidden[] = "forbidden", user[] = ": User \"";
        const char *colon = strchr(message, ':');

        return colon && colon - message >= (ptrdiff_t)strlen(forbidden) &&
                strncmp(colon - strlen(forbidden), forbidden, strlen(forbidden)) == 0 &&
                strncmp(colon, user, strlen(user)) == 0;
}

void permission_note_granted(struct permission_state *perm)
{
        *perm = (struct permission_state){ .was_granted = true };
}

bool permission_note_denied(struct permission_state *perm, uint64_t now_ms)
{
        if (perm->last_denied_ms > 0)
                perm->denied_for_ms += now_ms - perm->last_denied_ms;
        perm->last_denied_ms = now_ms;
        perm->all_denied_since_ms = 0;
        return perm->denied_for_ms >= (perm->was_granted ? REVOKED_AFTER_MS : MISSING_AFTER_MS);
}

bool permission_defer(struct permission_state *perm, uint64_t now_ms)
{
        const bool is_missing = permission_note_denied(perm, now_ms);

        perm->retry_ms = now_ms + (is_missing ? MISSING_RETRY_MS : UNCONFIRMED_RETRY_MS);
        return is_missing;
}

void permission_cancel_deferral(struct permission_state *perm)
{
        permission_note_inconclusive(perm);
        perm->retry_ms = 0;
}

bool permission_note_all_denied(struct permission_state *perm, uint64_t now_ms)
{
        uint64_t since_ms = perm->all_denied_since_ms ? perm->all_denied_since_ms : now_ms;

        permission_note_inconclusive(perm);
        perm->all_denied_since_ms = since_ms;
        return now_ms - since_ms >= REVOKED_AFTER_MS;
}

void permission_note_inconclusive(struct permission_state *perm)
{
        perm->last_denied_ms = perm->all_denied_since_ms = 0;
        if (!perm->was_granted)
                perm->denied_for_ms = 0;
}
