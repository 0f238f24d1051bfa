/* SPDX-License-Identifier: Apache-2.0 */
/* Applies desired sets from the control loop. A full set lists all VIPs; a partial set lists only changes. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/internal.h"

/* ---- updating one VIP ---- */

/* True if the VIP is now allowed on an interface on which it was not allowed before. */
static bool gained_interface(const struct desired_vip *old, const struct desired_vip *now)
{
        if (old->n_interfaces == 0 || now->n_interfaces == 0)
                return old->n_interfaces != 0;
        for (size_t i = 0; i < now->n_interfaces; i++)
                if (!desired_vip_allows(old, now->interfaces[i]))
                        return true;
        return false;
}

/* True if the VIP is no longer allowed on an interface that shares its LAN. Another interface, with a
 * different MAC address, may then reply for the VIP. */
static bool lost_shared_interface(
        const struct engine *e, const struct desired_vip *old, const struct desired_vip *now)
{
        for (size_t i = 0; i < e->n_ifaces && old->n_interfaces != now->n_interfaces; i++)
                if (e->ifaces[i]->shared && engine_vip_allows_iface(old, e->ifaces[i]) &&
                        !engine_vip_allows_iface(now, e->ifaces[i]))
                        return true;
        return false;
}

/* Updates the engine's state @v for the VIP's new entry @now. @old is the previous entry, or NULL for a new
 * VIP. */
static void update_vip_state(
        struct engine *e, struct engine_vip *v, const struct desired_vip *old, const struct desired_vip *now)
{
        if (!old) {
                *v = (struct engine_vip){ .counters = NULL };
                e->n_vips[engine_family_index(&now->ip)]++;
        } else if (gained_interface(old, now) || lost_shared_interface(e, old, now)) {
                /* The schedule ignores a VIP that this node does not own. */
                announce_restart(e->announce, &now->ip);
        }
}

static void forget_vip(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;

        assert(e->n_vips[engine_family_index(ip)] > 0);
        e->n_vips[engine_family_index(ip)]--;
        if (e->vips[vip].counters)
                dataplane_metrics_remove_vip(&e->metrics, ip);
}

static void put_vip(struct engine *e, const struct desired_vip *now)
{
        const struct desired_vip *found = desired_find(e->desired, &now->ip), old = found ? *found : *now;
        int at = desired_put(e->desired, now);

        update_vip_state(e, &e->vips[at], found ? &old : NULL, now);
        failover_put_vip(e->failover, (size_t)at, !found, uv_now(e->loop));
        engine_add_to_ranges(e, (size_t)at);
}

static void drop_vip(struct engine *e, const struct ip *ip)
{
        const struct desired_vip *found = desired_find(e->desired, ip);
        size_t at;

        if (!found)
                return;
        at = (size_t)(found - e->desired->vips);
        failover_drop_vip(e->failover, at, uv_now(e->loop));
        forget_vip(e, at);
        desired_drop(e->desired, at);
        e->vips[at] = e->vips[e->desired->n];
        e->ranges_stale = true;
}

/* ---- applying sets ---- */

/* Merges a partial set into the current desired set. */
static void apply_partial_set(struct engine *e, struct desired *d)
{
        e->vips = xreallocarray(e->vips, e->desired->n + d->n + 1, sizeof(*e->vips));
        e->desired->node_ineligible = d->node_ineligible;
        e->desired->node_draining = d->node_draining;
        e->desired->incomplete = d->incomplete;
        (void)!failover_begin_partial(e->failover, d);
        for (size_t i = 0; i < d->n; i++) {
                e->groups_dirty |= d->vips[i].ip.family == IP_V6;
                if (d->vips[i].removed)
                        drop_vip(e, &d->vips[i].ip);
                else
                        put_vip(e, &d->vips[i]);
        }
        failover_finish_partial(e->failover);
        engine_compile_filters(e);
        (void)desired_free(d);
}

static void apply_full_set(struct engine *e, struct desired *d)
{
        struct engine_vip *vips = xcalloc(d->n + 1, sizeof(*vips));

        engine_failover_set_desired(e, d);
        for (size_t i = 0; i < e->desired->n; i++)
                if (!desired_find(d, &e->desired->vips[i].ip))
                        forget_vip(e, i);
        for (size_t i = 0; i < d->n; i++) {
                const struct desired_vip *old = desired_find(e->desired, &d->vips[i].ip);

                if (old)
                        vips[i] = e->vips[old - e->desired->vips];
                update_vip_state(e, &vips[i], old, &d->vips[i]);
        }
        (void)desired_free(e->desired);
        e->desired = d;
        free(e->vips);
        e->vips = vips;
        engine_rebuild_filters(e);
        e->groups_dirty = true;
}

void engine_set_desired(struct engine *e, struct desired *d)
{
        assert(engine_on_own_thread(e));
        if (e->closer.closing) {
                (void)desired_free(d);
                return;
        }
        for (struct desired *next; d; d = next) {
                next = TAKE(d->next);
                if (d->is_partial)
                        apply_partial_set(e, d);
                else
                        apply_full_set(e, d);
        }
        assert(e->n_vips[ENGINE_V4] + e->n_vips[ENGINE_V6] == e->desired->n);
        engine_failover_on_applied(e);
        engine_sync_ifaces(e);
}
