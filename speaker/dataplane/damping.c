/* SPDX-License-Identifier: Apache-2.0 */
/* Implements damping.h with a small table that is searched by interface name. Pure: no I/O, clock or
 * logging. */
#include "speaker/dataplane/damping.h"

#include <stdio.h>
#include <string.h>

#define DAMP_MAX_MS   300000
#define DAMP_RESET_MS 600000

static struct damping_link *damping_of(struct damping *t, const char *name)
{
        struct damping_link *spare = &t->links[0];

        for (size_t i = 0; i < DAMPING_LINKS_MAX; i++) {
                if (strcmp(t->links[i].name, name) == 0)
                        return &t->links[i];
                if (t->links[i].name[0] == '\0')
                        spare = &t->links[i];
        }
        *spare = (struct damping_link){ .up = true };
        (void)snprintf(spare->name, sizeof(spare->name), "%s", name);
        return spare;
}

static void on_link_lost(struct damping *t, struct damping_link *d, uint64_t now_ms)
{
        bool again = d->lost_ms != 0 && now_ms - d->lost_ms < DAMP_RESET_MS;

        d->delay_ms = again ? MIN(d->delay_ms * 2, (uint32_t)DAMP_MAX_MS) : t->first_delay_ms;
        d->lost_ms = now_ms;
        d->up = false;
}

void damping_detect_removed(
        struct damping *t, const struct link_state_iface *links, size_t n, uint64_t now_ms)
{
        for (size_t i = 0; i < DAMPING_LINKS_MAX; i++) {
                struct damping_link *d = &t->links[i];
                size_t k = 0;

                while (k < n && strcmp(links[k].name, d->name) != 0)
                        k++;
                if (d->name[0] != '\0' && d->up && k == n)
                        on_link_lost(t, d, now_ms);
        }
}

uint64_t damping_update(struct damping *t, const struct link_state_iface *l, uint64_t now_ms)
{
        struct damping_link *d = damping_of(t, l->name);

        if (d->up && !l->up)
                on_link_lost(t, d, now_ms);
        else if (!d->up && l->up)
                d->trusted_ms = now_ms + d->delay_ms;
        d->up = l->up;
        return l->up && now_ms < d->trusted_ms ? d->trusted_ms - now_ms : 0;
}

bool damping_expire(struct damping *t, uint64_t now_ms, uint64_t *ret_wait_ms)
{
        bool expired = false;

        *ret_wait_ms = UINT64_MAX;
        for (size_t i = 0; i < DAMPING_LINKS_MAX; i++) {
                struct damping_link *d = &t->links[i];

                if (d->name[0] == '\0' || !d->up || d->trusted_ms == 0)
                        continue;
                if (now_ms < d->trusted_ms) {
                        *ret_wait_ms = MIN(*ret_wait_ms, d->trusted_ms - now_ms);
                        continue;
                }
                d->trusted_ms = 0;
                expired = true;
        }
        return expired;
}
