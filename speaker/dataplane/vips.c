/* SPDX-License-Identifier: Apache-2.0 */
/* Applies full and partial desired sets from the control loop, and builds the kernel packet filters for the
 * VIPs. A set that cannot be applied for lack of memory stays queued, as do all later sets. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/dataplane/internal.h"

/* ---- packet filters ---- */

void engine_let_through(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;
        struct vip *v = &e->vips[vip];

        e->ranges_changed = true;
        filter_add(&e->ours[side_of(ip)], ip);
        if (v->asked || !(v->own || v->first || e->wide))
                return;
        v->asked = true;
        e->n_asked++;
        filter_add(&e->asked[side_of(ip)], ip);
}

void engine_programs(struct engine *e)
{
        struct filter f;

        e->ranges_changed = false;
        for (unsigned side = 0; side < FAMILIES; side++) {
                memset(&f, 0, sizeof(f));
                filter_build(&f, engine_families[side], &e->ours[side], &e->asked[side]);
                if (memcmp(&f, &e->filter[side], sizeof(f)) == 0)
                        continue;
                e->filter[side] = f;
                e->filter_gen[side]++;
        }
}

void engine_filters(struct engine *e)
{
        e->wide = ports_are_many(e);
        e->dropped = false;
        e->n_asked = 0;
        for (unsigned side = 0; side < FAMILIES; side++)
                e->ours[side].n = e->asked[side].n = 0;
        for (size_t i = 0; i < e->desired->n; i++) {
                e->vips[i].asked = false;
                engine_let_through(e, i);
        }
        engine_programs(e);
}

/* ---- updating one VIP ---- */

/* True if the VIP is now allowed on an interface on which it was not allowed before. */
static bool widened(const struct desired_vip *was, const struct desired_vip *is)
{
        if (was->n_interfaces == 0 || is->n_interfaces == 0)
                return was->n_interfaces != 0;
        for (size_t i = 0; i < is->n_interfaces; i++)
                if (!desired_vip_allows(was, is->interfaces[i]))
                        return true;
        return false;
}

/* True if the VIP is no longer allowed on an interface that shares its LAN. Another interface, with a
 * different MAC address, may then reply for the VIP. */
static bool lost_shared(const struct engine *e, const struct desired_vip *was, const struct desired_vip *is)
{
        for (size_t i = 0; i < e->n_ports && was->n_interfaces != is->n_interfaces; i++)
                if (e->ports[i]->shared && engine_allows(was, e->ports[i]) && !engine_allows(is, e->ports[i]))
                        return true;
        return false;
}

/* True if this node is among the first @n candidates, and so may have to answer at any moment. */
static bool is_near(const struct engine *e, const struct desired_vip *v, size_t n)
{
        for (size_t i = 0; i < line_count(v->line) && i < n; i++)
                if (strcmp(v->line->places[i].node, e->conf.node) == 0)
                        return true;
        return !v->line;
}

/* Updates the engine's state @v for the VIP's new entry @now. @old is the previous entry, or NULL for a new
 * VIP. */
static void renew(
        struct engine *e, struct vip *v, const struct desired_vip *was, const struct desired_vip *is)
{
        if (!was) {
                *v = (struct vip){ .own = false };
                e->n_vips[side_of(&is->ip)]++;
        } else if (v->own && (widened(was, is) || lost_shared(e, was, is))) {
                announce_restart(e->announce, &is->ip);
        }
        v->near = is_near(e, is, 2);
        v->first = is_near(e, is, 1);
}

static void forget(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;

        e->n_vips[side_of(ip)]--;
        if (e->vips[vip].stat.requests)
                wirestat_forget(&e->stat, ip);
}

static int put(struct engine *e, const struct desired_vip *is)
{
        const struct desired_vip *found = desired_find(e->desired, &is->ip), was = found ? *found : *is;
        int at = desired_put(e->desired, is);

        if (at < 0)
                return at;
        renew(e, &e->vips[at], found ? &was : NULL, is);
        duty_put(e->duty, (size_t)at, !found, uv_now(e->loop));
        engine_let_through(e, (size_t)at);
        return 0;
}

static void drop(struct engine *e, const struct ip *ip)
{
        const struct desired_vip *found = desired_find(e->desired, ip);
        size_t at;

        if (!found)
                return;
        at = (size_t)(found - e->desired->vips);
        duty_drop(e->duty, at, uv_now(e->loop));
        forget(e, at);
        desired_drop(e->desired, at);
        e->vips[at] = e->vips[e->desired->n];
        e->dropped = true;
}

/* ---- applying sets ---- */

/* Merges a partial set into the current set. After a failure some changes may already be applied, which is
 * harmless because the whole partial set is retried. */
static int adopt_partial(struct engine *e, struct desired *d)
{
        struct vip *vips = realloc(e->vips, (e->desired->n + d->n + 1) * sizeof(*vips));
        int r;

        if (!vips)
                return -ENOMEM;
        e->vips = vips;
        e->desired->is_out = d->is_out;
        r = duty_reserve(e->duty, d);
        for (size_t i = 0; i < d->n && r == 0; i++) {
                e->groups_dirty |= d->vips[i].ip.family == IP_V6;
                if (d->vips[i].gone)
                        drop(e, &d->vips[i].ip);
                else
                        r = put(e, &d->vips[i]);
        }
        duty_changed(e->duty);
        engine_programs(e);
        if (r < 0)
                return r;
        e->next = TAKE(d->next);
        (void)desired_free(d);
        return 0;
}

/* Replaces the current set. All steps that can fail come first, so a failure changes nothing. */
static int adopt_whole(struct engine *e, struct desired *d)
{
        CLEANUP(freep) struct vip *vips = calloc(d->n + 1, sizeof(*vips));

        if (!vips || duties_desired(e, d) < 0)
                return -ENOMEM;
        for (size_t i = 0; i < e->desired->n; i++)
                if (!desired_find(d, &e->desired->vips[i].ip))
                        forget(e, i);
        for (size_t i = 0; i < d->n; i++) {
                const struct desired_vip *was = desired_find(e->desired, &d->vips[i].ip);

                if (was)
                        vips[i] = e->vips[was - e->desired->vips];
                renew(e, &vips[i], was, &d->vips[i]);
        }
        (void)desired_free(e->desired);
        e->desired = d;
        e->next = TAKE(d->next);
        free(e->vips);
        e->vips = TAKE(vips);
        engine_filters(e);
        e->groups_dirty = true;
        return 0;
}

void engine_adopt(struct engine *e)
{
        int r = 0;

        while (e->next && r == 0)
                r = e->next->is_partial ? adopt_partial(e, e->next) : adopt_whole(e, e->next);
        duties_adopted(e);
        ports_sync(e);
        if (r < 0) {
                engine_warn(e, "no memory for the announced set: the one before stays for now");
                engine_again(e);
        }
}

void engine_desired(struct engine *e, struct desired *d)
{
        e->next = desired_queue(e->next, d);
        if (!e->closing)
                engine_adopt(e);
}
