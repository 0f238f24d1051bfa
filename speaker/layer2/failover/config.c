/* SPDX-License-Identifier: Apache-2.0 */
/* Applies full desired sets, and partial ones (which hold only changes), to the failover state machine. A VIP
 * that is in both the old and the new set keeps its state. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/failover/internal.h"

/* The failback delay of a starting speaker applies to the VIPs that existed before it started. */
static struct failover_vip new_vip(const struct failover *fo, uint64_t now_ms)
{
        return (struct failover_vip){ .fitness = FITNESS_N,
                .slots = xcalloc(0, sizeof(struct failover_slot)),
                .since_ms = now_ms,
                .endpoints_ms = now_ms,
                .held = fo->starting,
                .list_is_newer = !fo->starting };
}

static void update_vip(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct desired_vip *vip = failover_desired(fo, v);
        /* The API has confirmed a saved VIP, so a block is now decided by the configured probes. */
        const bool probes_anew = v->probe_first && !vip->probe_first && v->state == FAILOVER_BLOCKED;

        if (probes_anew)
                v->in.blocked.until_ms = now_ms;
        if (v->endpoints_digest != vip->endpoints_digest)
                v->endpoints_ms = now_ms;
        v->endpoints_digest = vip->endpoints_digest;
        v->probe_first = vip->probe_first;
        v->probe_only = vip->probe_only;
        v->link_gen = fo->link_gen - 1;
        failover_wake_vip(fo, v, now_ms);
}

static void withdraw(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        fo->status_changed |= v->fitness != FITNESS_FIT || (v->syns == UNCHECKED_SYNS && !v->answered);
        failover_stand_down(fo, v, FAILOVER_CAUSE_WITHDRAWN, nullptr, now_ms);
        failover_free_slots(v);
}

void failover_set_desired(struct failover *fo, const struct desired *set, uint64_t now_ms)
{
        struct failover_vip *vips = xcalloc(set->n + 1, sizeof(*vips));

        for (size_t i = 0; i < fo->set->n; i++) {
                const struct desired_vip *kept = desired_find(set, &fo->set->vips[i].ip);
                const bool keeps_state = kept && kept->probe_only == fo->vips[i].probe_only;

                if (keeps_state)
                        vips[kept - set->vips] = fo->vips[i];
                else
                        withdraw(fo, &fo->vips[i], now_ms);
        }
        for (size_t i = 0; i < set->n; i++)
                if (!vips[i].slots)
                        vips[i] = new_vip(fo, now_ms);
        free(fo->vips);
        fo->vips = vips;
        fo->set = set;
        fo->has_set = true;
        for (size_t i = 0; i < set->n; i++)
                update_vip(fo, &vips[i], now_ms);
        failover_finish_partial(fo);
        failover_wake_all(fo);
}

void failover_begin_partial(struct failover *fo, const struct desired *partial)
{
        fo->vips = xreallocarray(fo->vips, fo->set->n + partial->n + 1, sizeof(*fo->vips));
}

void failover_put_vip(struct failover *fo, size_t vip, bool is_new, uint64_t now_ms)
{
        const bool starts_anew = !is_new && fo->vips[vip].probe_only != fo->set->vips[vip].probe_only;
        const bool needs_state = is_new || starts_anew;

        if (starts_anew)
                withdraw(fo, &fo->vips[vip], now_ms);
        if (needs_state)
                fo->vips[vip] = new_vip(fo, now_ms);
        update_vip(fo, &fo->vips[vip], now_ms);
}

void failover_drop_vip(struct failover *fo, size_t vip, uint64_t now_ms)
{
        withdraw(fo, &fo->vips[vip], now_ms);
        fo->vips[vip] = fo->vips[fo->set->n - 1];
        /* The VIP may be in another block now. */
        failover_wake_vip(fo, &fo->vips[vip], fo->vips[vip].due_ms);
        fo->sweep_ms = MIN(fo->sweep_ms, now_ms + FAILOVER_SWEEP_MS);
}

void failover_finish_partial(struct failover *fo)
{
        fo->starting = fo->set->incomplete;
        fo->n_vips = fo->set->n;
        failover_wake(fo, 0);
}
