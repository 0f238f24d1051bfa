/* SPDX-License-Identifier: Apache-2.0 */
/* Finds interfaces, and selects the interfaces on which a VIP is answered, announced and probed. Changes no
 * state. */
#include <string.h>

#include "speaker/layer2/dataplane/ifaces.h"

struct dataplane_iface *ifaces_find(const struct dataplane_ifaces *t, unsigned index)
{
        size_t lo = 0, hi = t->n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (t->v[mid]->index == index)
                        return t->v[mid];
                if (t->v[mid]->index < index)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return nullptr;
}

/* Returns the most specific known route for @ip, or nullptr. */
static const struct ifaces_route *find_route(const struct dataplane_ifaces *t, const struct ip *ip)
{
        const struct ifaces_route *best = nullptr;

        for (const struct ifaces_route *r = t->routes; r < t->routes + t->n_routes; r++) {
                const bool applies = r->index != 0 && ip_prefix_has(&r->prefix, ip);
                const bool is_better = applies && (!best || r->prefix.len > best->prefix.len);

                if (is_better)
                        best = r;
        }
        return best;
}

/* Returns a sort key. Of several interfaces on one LAN, the interface with the lowest key replies for @ip. The routed
 * interface moves just before the first one of its LAN, so that a route does not change the order of the LANs. */
static uint64_t iface_rank(const struct dataplane_iface *iface, const struct ip *ip)
{
        const struct ifaces_route *route = find_route(iface->table, ip);
        const bool is_off_subnet = !linktab_link_subnet_contains(iface->link, ip);
        const bool is_routed = route && route->index == iface->index;
        const uint64_t position = is_routed ? iface->first_on_lan : iface->index;

        return (uint64_t)is_off_subnet << 34 | (uint64_t)iface->is_pod_device << 33 | position << 1 |
                !is_routed;
}

/* Returns the interface with the lowest rank for @v among those that @qualifies accepts, or nullptr. */
static const struct dataplane_iface *find_best(const struct dataplane_ifaces *t, const struct desired_vip *v,
        bool (*qualifies)(const struct desired_vip *v, const struct dataplane_iface *iface))
{
        const struct dataplane_iface *best = nullptr;
        uint64_t best_rank = UINT64_MAX;

        for (size_t i = 0; i < t->n; i++) {
                const uint64_t rank = qualifies(v, t->v[i]) ? iface_rank(t->v[i], &v->ip) : UINT64_MAX;

                if (rank >= best_rank)
                        continue;
                best = t->v[i];
                best_rank = rank;
        }
        return best;
}

bool iface_can_announce(const struct desired_vip *v, const struct dataplane_iface *iface)
{
        return iface_can_send(&iface->family[family_index(&v->ip)]) && iface_is_allowed(v, iface);
}

/* True if @q is on the same LAN as @iface, and is preferred to it for @v. */
static bool outranks(
        const struct dataplane_iface *q, const struct dataplane_iface *iface, const struct desired_vip *v)
{
        return q->shared && iface_can_announce(v, q) && iface_rank(q, &v->ip) < iface_rank(iface, &v->ip) &&
                segment_same(q->table->segment, iface->index, q->index);
}

bool iface_is_preferred(const struct desired_vip *v, const struct dataplane_iface *iface)
{
        const struct dataplane_ifaces *t = iface->table;

        for (size_t i = 0; i < t->n && iface->shared; i++)
                if (outranks(t->v[i], iface, v))
                        return false;
        return true;
}

bool iface_preferred_one_hears(const struct desired_vip *v, const struct dataplane_iface *iface,
        const struct senders *senders, const uint8_t sender[static 6])
{
        const struct dataplane_ifaces *t = iface->table;

        for (size_t i = 0; i < t->n; i++)
                if (outranks(t->v[i], iface, v) &&
                        senders_has(senders, t->v[i]->index, sender, uv_now(t->loop)))
                        return true;
        return false;
}

unsigned ifaces_primary_index(const struct dataplane_ifaces *t, const struct desired_vip *v)
{
        const struct dataplane_iface *best = find_best(t, v, iface_can_announce);

        return best ? best->index : 0;
}

const struct ip *iface_address(const struct dataplane_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (!ip_is_link_local(&iface->link->addrs[i].ip))
                        return &iface->link->addrs[i].ip;
        return nullptr;
}

static bool is_usable_for(const struct desired_vip *v, const struct dataplane_iface *iface)
{
        const bool leads_to_clients = v->n_interfaces > 0 || !iface->is_pod_device;

        return iface->running && !iface->family[family_index(&v->ip)].failed && iface_is_allowed(v, iface) &&
                leads_to_clients;
}

/* True if an interface other than @best may announce @v, and has no address. */
static bool has_unaddressed_iface(
        const struct dataplane_ifaces *t, const struct desired_vip *v, const struct dataplane_iface *best)
{
        for (size_t i = 0; i < t->n; i++) {
                const struct dataplane_iface *iface = t->v[i];
                const bool is_unaddressed = iface != best && is_usable_for(v, iface) && !iface_address(iface);

                if (is_unaddressed)
                        return true;
        }
        return false;
}

struct failover_link ifaces_best_link(
        const struct dataplane_ifaces *t, const struct desired_vip *v, bool require_subnet)
{
        const struct dataplane_iface *best = find_best(t, v, is_usable_for);
        const bool on_subnet = best && linktab_link_subnet_contains(best->link, &v->ip);
        unsigned f = family_index(&v->ip);
        struct failover_link link;

        link = (struct failover_link){ .lan = best && iface_can_send(&best->family[f]) ? best->index : 0,
                .fitness = fitness_of_links(best, on_subnet, require_subnet),
                .ambiguous = !on_subnet && has_unaddressed_iface(t, v, best) };
        if (best)
                memcpy(link.mac, best->mac, sizeof(link.mac));
        return link;
}

bool iface_is_client_facing(const struct desired_vip *v, const struct dataplane_iface *iface)
{
        const struct dataplane_ifaces *t = iface->table;

        if (linktab_link_subnet_contains(iface->link, &v->ip))
                return true;
        for (size_t i = 0; i < t->n; i++)
                if (t->v[i] != iface && iface_is_allowed(v, t->v[i]) && t->v[i]->running &&
                        linktab_link_subnet_contains(t->v[i]->link, &v->ip))
                        return false;
        return true;
}

bool ifaces_is_local_mac(const struct dataplane_ifaces *t, const uint8_t mac[static 6])
{
        return linktab_by_mac(netlink_monitor_table(t->links), mac) != nullptr;
}

bool ifaces_any_socket_opening(const struct dataplane_ifaces *t)
{
        for (size_t i = 0; i < t->n; i++)
                for (unsigned f = 0; f < N_FAMILIES; f++) {
                        const struct dataplane_iface_family *fam = &t->v[i]->family[f];

                        if (fam->socket && !fam->failed && fam->iface->running && !iface_can_send(fam))
                                return true;
                }
        return false;
}
