/* SPDX-License-Identifier: Apache-2.0 */
/* Applies full desired sets, and partial ones (which hold only changes), to the failover state machine. A VIP
 * that is in both the old and the new set keeps its state. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>

#include "speaker/failover/internal.h"

#define KEEP_PEER_MS 3600000 /* How long a dead peer is remembered, so that it is no foreign host. */

static void forget_unused_peers(struct failover *d, uint64_t now_ms)
{
        struct failover_peer *p, *next;

        HASH_ITER (hh, d->peers, p, next) {
                if (p == d->self || p->n_slots > 0 || p->status == FAILOVER_PEER_ALIVE ||
                        (p->n_macs > 0 && now_ms - MAX(p->status_ms, p->heard_ms) < KEEP_PEER_MS))
                        continue;
                for (struct failover_vip *v = d->vips; v < d->vips + d->set->n; v++) {
                        v->last_owner = v->last_owner == p ? NULL : v->last_owner;
                        v->successor = v->successor == p ? NULL : v->successor;
                }
                d->n_slow -= p->watch == WATCH_SLOW;
                failover_peer_free(d, p);
        }
}

/* The failback delay of a starting speaker applies to the VIPs that existed before it started. */
static struct failover_vip new_vip(const struct failover *d, uint64_t now_ms)
{
        return (struct failover_vip){ .fitness = FITNESS_N, .since_ms = now_ms, .held = d->starting };
}

static void update_vip(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        bool probe_first = failover_desired(d, v)->probe_first;

        /* The API has confirmed a saved VIP, so a block is now decided by the configured probes. */
        if (v->probe_first && !probe_first && v->state == FAILOVER_BLOCKED)
                v->next_ms = now_ms;
        v->probe_first = probe_first;
        v->link_gen = d->link_gen - 1;
        failover_wake_vip(d, v, now_ms);
}

static void withdraw(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        d->status_changed |= v->fitness != FITNESS_FIT || (v->syns == UNCHECKED_SYNS && !v->answered);
        failover_stand_down(d, v, FAILOVER_CAUSE_WITHDRAWN, NULL, now_ms);
        failover_free_slots(v);
}

int failover_set_desired(struct failover *d, const struct desired *set, uint64_t now_ms)
{
        struct failover_vip *vips = calloc(set->n + 1, sizeof(*vips));

        if (!vips)
                return -ENOMEM;
        for (size_t i = 0; i < set->n; i++)
                vips[i] = new_vip(d, now_ms);
        for (size_t i = 0; i < d->set->n; i++) {
                const struct desired_vip *kept = desired_find(set, &d->set->vips[i].ip);

                if (kept)
                        vips[kept - set->vips] = d->vips[i];
                else
                        withdraw(d, &d->vips[i], now_ms);
        }
        free(d->vips);
        d->vips = vips;
        d->set = set;
        for (size_t i = 0; i < set->n; i++)
                update_vip(d, &vips[i], now_ms);
        forget_unused_peers(d, now_ms);
        failover_finish_partial(d);
        failover_wake_all(d);
        return 0;
}

int failover_begin_partial(struct failover *d, const struct desired *partial)
{
        struct failover_vip *vips = realloc(d->vips, (d->set->n + partial->n + 1) * sizeof(*vips));

        if (!vips)
                return -ENOMEM;
        d->vips = vips;
        return 0;
}

void failover_put_vip(struct failover *d, size_t vip, bool is_new, uint64_t now_ms)
{
        if (is_new)
                d->vips[vip] = new_vip(d, now_ms);
        update_vip(d, &d->vips[vip], now_ms);
}

void failover_drop_vip(struct failover *d, size_t vip, uint64_t now_ms)
{
        withdraw(d, &d->vips[vip], now_ms);
        d->vips[vip] = d->vips[d->set->n - 1];
        failover_wake_vip(d, &d->vips[vip], d->vips[vip].due_ms); /* The VIP may be in another block now. */
        d->sweep_ms = MIN(d->sweep_ms, now_ms + SKEW_MS);
}

void failover_finish_partial(struct failover *d)
{
        d->starting = d->set->incomplete;
        d->n_vips = d->set->n;
        failover_wake(d, 0);
}
