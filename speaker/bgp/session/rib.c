/* SPDX-License-Identifier: Apache-2.0 */
/* The Adj-RIB-Out of one peer. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/rib.h"

static struct bgp_table_entry *queued_route(struct tree_node *node)
{
        return container_of(node, struct bgp_table_entry, queue_node);
}

/* Returns 0 if both routes can share an UPDATE. */
static int cmp_updates(const struct bgp_table_entry *a, const struct bgp_table_entry *b)
{
        if (a->action != b->action)
                return a->action - b->action;
        if (a->prefix.ip.family != b->prefix.ip.family)
                return a->prefix.ip.family - b->prefix.ip.family;
        return a->action == BGP_RIB_ANNOUNCE ? bgp_attributes_cmp(a->attributes, b->attributes) : 0;
}

static int cmp_queued(struct tree_node *a, struct tree_node *b)
{
        int order = cmp_updates(queued_route(a), queued_route(b));

        return order != 0 ? order
                          : bgp_table_cmp_prefixes(&queued_route(a)->prefix, &queued_route(b)->prefix);
}

static void set_action(struct bgp_rib *rib, struct bgp_table_entry *route, enum bgp_rib_action action)
{
        if (route->action != BGP_RIB_NOT_QUEUED)
                tree_remove(&rib->queue, &route->queue_node);
        route->action = action;
        if (action != BGP_RIB_NOT_QUEUED)
                (void)tree_insert(&rib->queue, &route->queue_node, cmp_queued);
}

/* Records that the router needs no further message about @route. Frees a withdrawn route. */
static void settle(struct bgp_rib *rib, struct bgp_table_entry *route, bool is_advertised)
{
        set_action(rib, route, BGP_RIB_NOT_QUEUED);
        rib->n_advertised -= route->is_advertised;
        rib->n_advertised += is_advertised;
        route->is_advertised = is_advertised;
        if (!route->attributes)
                bgp_table_remove(&rib->table, route);
}

/* May free @route. */
static void requeue(struct bgp_rib *rib, struct bgp_table_entry *route)
{
        bool is_wanted = route->attributes && (rib->families & bgp_afi_of(&route->prefix.ip));

        if (is_wanted)
                set_action(rib, route, BGP_RIB_ANNOUNCE);
        else if (route->is_advertised)
                set_action(rib, route, BGP_RIB_WITHDRAW);
        else
                settle(rib, route, false);
}

void bgp_rib_fini(struct bgp_rib *rib)
{
        bgp_table_fini(&rib->table);
        *rib = (struct bgp_rib){};
}

void bgp_rib_set(struct bgp_rib *rib, const struct ip_prefix *prefix, const struct bgp_attributes *attributes)
{
        struct bgp_table_entry *route = bgp_table_get(&rib->table, prefix);
        uint32_t *n_routes = &rib->n_routes[bgp_afi_of(&prefix->ip)];
        bool is_repeated =
                attributes && route->attributes && bgp_attributes_cmp(attributes, route->attributes) == 0;

        if (is_repeated)
                return;
        *n_routes -= route->attributes != nullptr;
        *n_routes += attributes != nullptr;
        bgp_table_assign(&rib->table, route, attributes);
        requeue(rib, route);
}

uint32_t bgp_rib_count(const struct bgp_rib *rib, unsigned families)
{
        uint32_t n = 0;

        for (unsigned afi = BGP_AFI_IPV4; afi <= BGP_AFI_IPV6; afi++)
                if (families & afi)
                        n += rib->n_routes[afi];
        return n;
}

void bgp_rib_advertise(struct bgp_rib *rib, enum bgp_afi afi, bool enabled)
{
        rib->families = enabled ? rib->families | afi : rib->families & ~afi;
        for (struct tree_node *node = tree_first(&rib->table.entries), *next; node; node = next) {
                struct bgp_table_entry *route = bgp_table_entry_of(node);

                next = tree_next(node);
                if (bgp_afi_of(&route->prefix.ip) == afi)
                        requeue(rib, route);
        }
}

void bgp_rib_reset(struct bgp_rib *rib)
{
        rib->families = 0;
        for (struct tree_node *node = tree_first(&rib->table.entries), *next; node; node = next) {
                next = tree_next(node);
                settle(rib, bgp_table_entry_of(node), false);
        }
}

unsigned bgp_rib_next_family(const struct bgp_rib *rib)
{
        struct tree_node *node = tree_first(&rib->queue);

        return node ? bgp_afi_of(&queued_route(node)->prefix.ip) : 0;
}

void bgp_rib_encode_next(struct bgp_rib *rib, const struct bgp_path *path, struct buf *out)
{
        struct tree_node *node = tree_first(&rib->queue);
        /* A copy, because settle() changes the route. */
        const struct bgp_table_entry first = *queued_route(node);
        bool announces = first.action == BGP_RIB_ANNOUNCE;
        struct bgp_update update;

        bgp_update_begin(&update, bgp_afi_of(&first.prefix.ip), path, announces ? first.attributes : nullptr);
        for (; node; node = tree_first(&rib->queue)) {
                struct bgp_table_entry *route = queued_route(node);

                if (cmp_updates(&first, route) != 0)
                        break;
                if (!bgp_update_add(&update, &route->prefix))
                        break;
                settle(rib, route, announces);
        }
        bgp_update_end(&update, out);
}
