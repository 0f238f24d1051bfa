/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a desired set from the control loop to the parts of loop.h. A full set lists all VIPs; a partial set lists
 * only changes. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/loop.h"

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
        const struct dataplane_loop *l, const struct desired_vip *old, const struct desired_vip *now)
{
        for (size_t i = 0; i < l->ifaces.n && old->n_interfaces != now->n_interfaces; i++)
                if (l->ifaces.v[i]->shared && iface_is_allowed(old, l->ifaces.v[i]) &&
                        !iface_is_allowed(now, l->ifaces.v[i]))
                        return true;
        return false;
}

/* Updates the state @v for the VIP's new entry @now. @old is the previous entry, or nullptr for a new
 * VIP. */
static void update_vip_state(struct dataplane_loop *l, struct dataplane_vip *v, const struct desired_vip *old,
        const struct desired_vip *now)
{
        if (!old) {
                *v = (struct dataplane_vip){};
                l->vips.n_of_family[family_index(&now->ip)]++;
        } else if (gained_interface(old, now) || lost_shared_interface(l, old, now)) {
                /* The schedule ignores a VIP that this node does not own. */
                announcer_restart_vip(&l->announcer, &now->ip);
        }
}

static void forget_vip(struct dataplane_loop *l, size_t vip)
{
        const struct ip *ip = &l->vips.desired->vips[vip].ip;

        assert(l->vips.n_of_family[family_index(ip)] > 0);
        l->vips.n_of_family[family_index(ip)]--;
        if (l->vips.v[vip].counters)
                dataplane_metrics_remove_vip(&l->metrics, ip);
}

static void put_vip(struct dataplane_loop *l, const struct desired_vip *now)
{
        const struct desired_vip *found = desired_find(l->vips.desired, &now->ip),
                                 old = found ? *found : *now;
        size_t at = desired_put(l->vips.desired, now);

        update_vip_state(l, &l->vips.v[at], found ? &old : nullptr, now);
        failover_put_vip(l->failover_io.failover, at, !found, uv_now(l->uv));
        filters_put_vip(&l->filters, at);
}

static void drop_vip(struct dataplane_loop *l, const struct ip *ip)
{
        const struct desired_vip *found = desired_find(l->vips.desired, ip);
        size_t at;

        if (!found)
                return;
        at = (size_t)(found - l->vips.desired->vips);
        failover_drop_vip(l->failover_io.failover, at, uv_now(l->uv));
        forget_vip(l, at);
        desired_drop(l->vips.desired, at);
        l->vips.v[at] = l->vips.v[l->vips.desired->n];
        filters_on_vip_dropped(&l->filters);
}

/* ---- applying sets ---- */

/* Merges a partial set into the current desired set. */
static void apply_partial_set(struct dataplane_loop *l, struct desired *d)
{
        l->vips.v = xreallocarray(l->vips.v, l->vips.desired->n + d->n + 1, sizeof(*l->vips.v));
        l->vips.desired->node_ineligible = d->node_ineligible;
        l->vips.desired->incomplete = d->incomplete;
        failover_begin_partial(l->failover_io.failover, d);
        for (size_t i = 0; i < d->n; i++) {
                if (d->vips[i].ip.family == IP_V6)
                        groups_on_vips_changed(&l->groups);
                if (d->vips[i].removed)
                        drop_vip(l, &d->vips[i].ip);
                else
                        put_vip(l, &d->vips[i]);
        }
        failover_finish_partial(l->failover_io.failover);
        (void)filters_compile(&l->filters);
        (void)desired_free(d);
}

static void apply_full_set(struct dataplane_loop *l, struct desired *d)
{
        struct dataplane_vip *vips = xcalloc(d->n + 1, sizeof(*vips));

        failover_set_desired(l->failover_io.failover, d, uv_now(l->uv));
        for (size_t i = 0; i < l->vips.desired->n; i++)
                if (!desired_find(d, &l->vips.desired->vips[i].ip))
                        forget_vip(l, i);
        for (size_t i = 0; i < d->n; i++) {
                const struct desired_vip *old = desired_find(l->vips.desired, &d->vips[i].ip);

                if (old)
                        vips[i] = l->vips.v[old - l->vips.desired->vips];
                update_vip_state(l, &vips[i], old, &d->vips[i]);
        }
        (void)desired_free(l->vips.desired);
        l->vips.desired = d;
        free(l->vips.v);
        l->vips.v = vips;
        filters_rebuild(&l->filters);
        groups_on_vips_changed(&l->groups);
}

void dataplane_loop_apply_set(struct dataplane_loop *l, struct desired *d)
{
        if (d->is_partial)
                apply_partial_set(l, d);
        else
                apply_full_set(l, d);
        assert(l->vips.n_of_family[FAMILY_V4] + l->vips.n_of_family[FAMILY_V6] == l->vips.desired->n);
}
