/* SPDX-License-Identifier: Apache-2.0 */
/* Implements permission.h. Pure: no I/O, clock or logging. */
#include "common/kube/permission.h"

#include <string.h>

#define MISSING_MS 30000
#define TAKEN_MS   (10 * 60 * 1000)

/* An RBAC denial looks like this: services "web" is forbidden: User "..." cannot patch resource ...
 * Only the first colon is examined, because messages from webhooks and policies may quote such a denial. */
bool right_is_named(const char *words)
{
        static const char verdict[] = "forbidden", user[] = ": User \"";
        const char *colon = strchr(words, ':');

        return colon && colon - words >= (ptrdiff_t)strlen(verdict) &&
                strncmp(colon - strlen(verdict), verdict, strlen(verdict)) == 0 &&
                strncmp(colon, user, strlen(user)) == 0;
}

void right_granted(struct right *r)
{
        *r = (struct right){ .worked = true };
}

bool right_refused(struct right *r, uint64_t now_ms)
{
        if (r->last_ms > 0)
                r->for_ms += now_ms - r->last_ms;
        r->last_ms = now_ms;
        r->all_ms = 0;
        return r->for_ms >= (r->worked ? TAKEN_MS : MISSING_MS);
}

bool right_all_refused(struct right *r, uint64_t now_ms)
{
        uint64_t since_ms = r->all_ms ? r->all_ms : now_ms;

        right_doubted(r);
        r->all_ms = since_ms;
        return now_ms - since_ms >= TAKEN_MS;
}

void right_doubted(struct right *r)
{
        r->last_ms = r->all_ms = 0;
        if (!r->worked)
                r->for_ms = 0;
}
