/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps orphaned addresses, which are no longer in any pool, allocated for a grace period. Pure: no I/O,
 * clock or logging.
 *
 * Splitting or replacing a pool takes several API changes, and between them an address may be in no pool.
 * Moving its Service to another address immediately would disrupt clients for no reason. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/internal.h"

struct ipam_former *former_new(const char *name, uint64_t until_ms)
{
        size_t len = strlen(name) + 1;
        struct ipam_former *f = calloc(1, sizeof(*f) + len);

        if (!f)
                return NULL;
        memcpy(f->name, name, len);
        f->def.name = f->name;
        f->pool.def = &f->def;
        f->pool.error = "no longer has this address";
        f->pool.bit = SIZE_MAX; /* Placeholders have no index, because no queue waits for them. */
        f->until_ms = until_ms;
        return f;
}

void former_add(struct ipam *m, struct ipam_former *f)
{
        f->next = m->former;
        m->former = f;
}

bool former_is(const struct ipam_pool *p)
{
        return p->bit == SIZE_MAX;
}

struct ipam_former *former_find(const struct ipam *m, const char *name)
{
        struct ipam_former *f = m->former;

        while (f && strcmp(f->name, name) != 0)
                f = f->next;
        return f;
}

void former_count_anew(struct ipam *m)
{
        for (struct ipam_former *f = m->former; f; f = f->next) {
                f->pool.n_assigned[0] = f->pool.n_assigned[1] = 0;
                f->pool.n_services = 0;
        }
}

void former_sweep(struct ipam *m)
{
        for (struct ipam_former **at = &m->former, *f; (f = *at) != NULL;) {
                if (f->pool.n_assigned[0] > 0 || f->pool.n_assigned[1] > 0) {
                        at = &f->next;
                        continue;
                }
                *at = f->next;
                free(f);
        }
}

uint64_t former_n_held(const struct ipam *m, size_t f)
{
        uint64_t n = 0;

        for (const struct ipam_former *x = m->former; x; x = x->next)
                n += x->pool.n_assigned[f];
        return n;
}

static void drop_holds(struct ipam *m, struct ipam_pool *p)
{
        struct tree_node *next;

        for (struct tree_node *n = tree_first(&m->held); n; n = next) {
                struct ipam_hold *h = container_of(n, struct ipam_hold, by_ip);

                next = tree_next(n);
                if (h->pool != p)
                        continue;
                p->n_assigned[fam_index(h->ip.family)]--;
                hold_drop(m, h);
        }
}

void former_tick(struct ipam *m, uint64_t now_ms)
{
        bool any = false;

        for (struct ipam_former *f = m->former; f; f = f->next) {
                any |= f->until_ms <= now_ms || (f->pool.n_assigned[0] == 0 && f->pool.n_assigned[1] == 0);
                if (f->until_ms <= now_ms)
                        drop_holds(m, &f->pool);
        }
        former_sweep(m);
        /* Free addresses no longer need to be kept for the owners of these orphans, so retry the waiting
         * Services. */
        if (any)
                wait_touch_all(m);
}
