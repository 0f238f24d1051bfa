/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps track of which interface the kernel's routes use where several are on one LAN. The node's own packets leave
 * through that interface, and a strict rp_filter accepts packets only there. */
#include "speaker/layer2/dataplane/ifaces.h"

/* ---- interfaces on one LAN ---- */

/* True if @a has an address in a subnet of @b. Link-local subnets are the same on every LAN. */
static bool is_in_subnet_of(const struct dataplane_iface *a, const struct dataplane_iface *b)
{
        for (size_t i = 0; i < a->link->n_addrs; i++) {
                const struct ip *ip = &a->link->addrs[i].ip;
                const bool is_inside = !ip_is_link_local(ip) && linktab_link_subnet_contains(b->link, ip);

                if (is_inside)
                        return true;
        }
        return false;
}

/* Subnets count too, because only a node that announces learns its segments. */
static bool are_on_one_lan(const struct dataplane_iface *a, const struct dataplane_iface *b)
{
        return segment_same(a->table->segment, a->index, b->index) || is_in_subnet_of(a, b) ||
                is_in_subnet_of(b, a);
}

static void count_on_lan(struct dataplane_iface *iface)
{
        const struct dataplane_ifaces *t = iface->table;
        const bool may_have_others = iface->shared || linktab_has_own_subnet(iface->link);

        iface->n_on_lan = 1;
        iface->first_on_lan = iface->index;
        for (size_t i = 0; i < t->n && may_have_others; i++) {
                const bool is_other_on_lan = t->v[i] != iface && are_on_one_lan(t->v[i], iface);

                if (!is_other_on_lan)
                        continue;
                iface->n_on_lan++;
                iface->first_on_lan = MIN(iface->first_on_lan, t->v[i]->index);
        }
}

/* True if the route to @prefix chooses between @iface and other interfaces, if there are any. */
static bool is_candidate(const struct dataplane_iface *iface, const struct ip_prefix *prefix)
{
        if (prefix->len == 0)
                return iface->n_on_lan > 1;
        return linktab_link_subnet_contains(iface->link, &prefix->ip);
}

static size_t count_candidates(const struct dataplane_ifaces *t, const struct ip_prefix *prefix)
{
        size_t n = 0;

        for (size_t i = 0; i < t->n; i++)
                n += is_candidate(t->v[i], prefix);
        return n;
}

/* ---- the list of routes ---- */

static void add_route(struct dataplane_ifaces *t, const struct ip_prefix *prefix)
{
        if (t->n_routes == IFACES_ROUTES_MAX)
                return;
        for (const struct ifaces_route *r = t->routes; r < t->routes + t->n_routes; r++) {
                const bool is_listed = r->prefix.len == prefix->len && ip_equal(&r->prefix.ip, &prefix->ip);

                if (is_listed)
                        return;
        }
        t->routes[t->n_routes++] = (struct ifaces_route){ .prefix = *prefix };
}

/* The default routes decide for the VIPs outside the subnets. */
static void add_routes_of(struct dataplane_ifaces *t, const struct dataplane_iface *iface)
{
        add_route(t, &(struct ip_prefix){ .ip.family = IP_V4 });
        add_route(t, &(struct ip_prefix){ .ip.family = IP_V6 });
        for (size_t i = 0; i < iface->link->n_addrs; i++) {
                const struct ip_prefix *subnet = &iface->link->addrs[i].subnet;
                const bool has_other_hosts = subnet->len < ip_bits(&subnet->ip);
                const bool is_contested =
                        has_other_hosts && !ip_is_link_local(&subnet->ip) && count_candidates(t, subnet) > 1;

                if (is_contested)
                        add_route(t, subnet);
        }
}

/* A route stays for as long as one candidate does, so that it outlasts the renewal of a DHCP lease. */
void ifaces_list_routes(struct dataplane_ifaces *t)
{
        for (size_t i = 0; i < t->n; i++)
                count_on_lan(t->v[i]);
        for (size_t i = t->n_routes; i-- > 0;)
                if (count_candidates(t, &t->routes[i].prefix) == 0)
                        t->routes[i] = t->routes[--t->n_routes];
        for (size_t i = 0; i < t->n; i++)
                if (t->v[i]->n_on_lan > 1)
                        add_routes_of(t, t->v[i]);
}

/* ---- lookups ---- */

/* Returns true if the kernel now uses another candidate for @route. Any other result keeps the previous one. */
static bool look_up(struct dataplane_ifaces *t, struct ifaces_route *route)
{
        struct dataplane_iface *found;
        bool is_new;

        if (count_candidates(t, &route->prefix) < 2)
                return false;
        found = ifaces_find(t, netlink_find_route(&route->prefix));
        is_new = found && found->index != route->index && is_candidate(found, &route->prefix);
        if (!is_new)
                return false;
        route->index = found->index;
        found->reannounce = true;
        return true;
}

bool ifaces_add_routes(struct dataplane_ifaces *t)
{
        bool changed = false;

        ifaces_list_routes(t);
        for (struct ifaces_route *r = t->routes; r < t->routes + t->n_routes; r++)
                if (r->index == 0)
                        changed |= look_up(t, r);
        return changed;
}

bool ifaces_refresh_routes(struct dataplane_ifaces *t)
{
        bool changed = t->segments_changed;

        t->segments_changed = false;
        for (struct ifaces_route *r = t->routes; r < t->routes + t->n_routes; r++)
                changed |= look_up(t, r);
        return changed;
}
