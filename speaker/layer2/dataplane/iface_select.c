/* SPDX-License-Identifier: Apache-2.0 */
/* Finds interfaces, and selects the interfaces on which a VIP is answered, announced and probed. Changes no
 * state. */
#include <string.h>

#include "speaker/layer2/dataplane/internal.h"

struct engine_iface *engine_find_iface(const struct engine *e, unsigned index)
{
        size_t lo = 0, hi = e->n_ifaces;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (e->ifaces[mid]->index == index)
                        return e->ifaces[mid];
                if (e->ifaces[mid]->index < index)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return NULL;
}

/* Returns a sort key. Of several interfaces on one LAN, the interface with the lowest key replies for @ip. */
static uint64_t iface_rank(const struct engine_iface *iface, const struct ip *ip)
{
        return (linktab_link_subnet_contains(iface->link, ip) ? 0 : (uint64_t)1 << 32) + iface->index;
}

bool engine_can_announce_on(const struct desired_vip *v, const struct engine_iface *iface)
{
        return engine_can_send(&iface->family[engine_family_index(&v->ip)]) &&
                engine_vip_allows_iface(v, iface);
}

/* True if @q is on the same LAN as @iface, and is preferred to it for @v. */
static bool outranks(
        const struct engine_iface *q, const struct engine_iface *iface, const struct desired_vip *v)
{
        return q->shared && engine_can_announce_on(v, q) &&
                iface_rank(q, &v->ip) < iface_rank(iface, &v->ip) &&
                segment_same(q->engine->segment, iface->index, q->index);
}

bool engine_is_preferred_iface(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *iface)
{
        for (size_t i = 0; i < e->n_ifaces && iface->shared; i++)
                if (outranks(e->ifaces[i], iface, v))
                        return false;
        return true;
}

bool engine_preferred_iface_hears(const struct engine *e, const struct desired_vip *v,
        const struct engine_iface *iface, const uint8_t sender[static 6])
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                if (outranks(e->ifaces[i], iface, v) &&
                        senders_has(&e->senders, e->ifaces[i]->index, sender, uv_now(e->loop)))
                        return true;
        return false;
}

unsigned engine_primary_ifindex(void *engine, const struct ip *ip)
{
        const struct engine *e = engine;
        const struct desired_vip *v = desired_find(e->desired, ip);
        const struct engine_iface *best = NULL;

        for (size_t i = 0; i < e->n_ifaces && v; i++)
                if (engine_can_announce_on(v, e->ifaces[i]) &&
                        (!best || iface_rank(e->ifaces[i], ip) < iface_rank(best, ip)))
                        best = e->ifaces[i];
        return best ? best->index : 0;
}

const struct ip *engine_iface_address(const struct engine_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (!ip_is_link_local(&iface->link->addrs[i].ip))
                        return &iface->link->addrs[i].ip;
        return NULL;
}

static bool is_usable_for(const struct desired_vip *v, const struct engine_iface *iface)
{
        return iface->running && !iface->family[engine_family_index(&v->ip)].failed &&
                engine_vip_allows_iface(v, iface);
}

/* True if an interface other than @best may announce @v, and has no address. */
static bool has_unaddressed_iface(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *best)
{
        for (size_t i = 0; i < e->n_ifaces; i++) {
                const struct engine_iface *iface = e->ifaces[i];
                const bool is_unaddressed =
                        iface != best && is_usable_for(v, iface) && !engine_iface_address(iface);

                if (is_unaddressed)
                        return true;
        }
        return false;
}

void engine_get_link(void *engine, size_t vip, struct failover_link *ret)
{
        const struct engine *e = engine;
        const struct desired_vip *v = &e->desired->vips[vip];
        const struct engine_iface *best = NULL;
        unsigned f = engine_family_index(&v->ip);
        bool on_subnet = false;

        for (size_t i = 0; i < e->n_ifaces && !on_subnet; i++) {
                const struct engine_iface *iface = e->ifaces[i];

                if (!is_usable_for(v, iface))
                        continue;
                on_subnet = linktab_link_subnet_contains(iface->link, &v->ip);
                best = !best || on_subnet ? iface : best;
        }
        *ret = (struct failover_link){ .lan = best && engine_can_send(&best->family[f]) ? best->index : 0,
                .fitness = (uint8_t)fitness_of_links(best, on_subnet, e->conf.require_subnet),
                .ambiguous = !on_subnet && has_unaddressed_iface(e, v, best) };
        if (best)
                memcpy(ret->mac, best->mac, sizeof(ret->mac));
}

bool engine_is_client_facing(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *iface)
{
        if (linktab_link_subnet_contains(iface->link, &v->ip))
                return true;
        for (size_t i = 0; i < e->n_ifaces; i++)
                if (e->ifaces[i] != iface && engine_vip_allows_iface(v, e->ifaces[i]) &&
                        e->ifaces[i]->running && linktab_link_subnet_contains(e->ifaces[i]->link, &v->ip))
                        return false;
        return true;
}
