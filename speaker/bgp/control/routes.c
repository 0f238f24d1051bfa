/* SPDX-License-Identifier: Apache-2.0 */
/* Implements routes.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/routes.h"

#include <stdlib.h>

#include "common/base/alloc.h"

#define WEIGHT_MAX 1000 /* For one claim. This keeps the sum for an aggregate far from an overflow. */

void bgp_routes_init(struct bgp_routes *r, const struct inventory *inventory, const char *node_name)
{
        *r = (struct bgp_routes){ .inventory = inventory, .node_name = node_name };
        bgp_prefixes_init(&r->table, &r->node);
}

void bgp_routes_fini(struct bgp_routes *r)
{
        bgp_prefixes_fini(&r->table);
        bgpconf_node_fini(&r->node);
        free(r->scratch);
}

void bgp_routes_configure(struct bgp_routes *r, const struct bgpconf *conf)
{
        CLEANUP(bgpconf_node_fini) struct bgpconf_node before = r->node;

        bgp_prefixes_reset(&r->table);
        bgpconf_node_init(&r->node, conf, inventory_own_node(r->inventory), &r->gateways);
        bgp_prefixes_renumber_peers(&r->table, &before);
        r->conf = conf;
        r->withholding_adv = NULL;
        r->scratch = xreallocarray(
                r->scratch, conf->lists[BGPCONF_ADVS].n + r->node.n_unusable_advs + 1, sizeof(*r->scratch));
}

static struct bgpconf_claim describe_claim(
        const struct bgp_routes *r, const struct view_service *service, const struct ip *ip, size_t pool)
{
        const struct inventory_tables *t = inventory_tables(r->inventory);
        const size_t owner = inventory_owner_of(r->inventory, ip);

        return (struct bgpconf_claim){ .service = service->o,
                .ip = *ip,
                .pool = pool == SIZE_MAX ? NULL : pool_of(*t->pools[pool].object),
                .any_endpoint = service->any_endpoint,
                .local_endpoint = view_count_endpoints(service, r->node_name) > 0,
                .is_other_nodes_ip = owner != SIZE_MAX && owner != t->self_index };
}

static const struct service *take_service(void *ctx)
{
        return TAKE(*(const struct service **)ctx);
}

static size_t pool_index(const struct bgp_routes *r, const struct service *service, const struct ip *ip)
{
        return eligibility_pool_of(r->inventory, r->conf->advertised, ip, take_service, &service);
}

/* With the policy Cluster all nodes reach the same endpoints, so they weigh the same. A node whose endpoints are all
 * terminating keeps a weight, because a router ignores all weights of a prefix while one path has none. */
static uint32_t weight_of(const struct bgp_routes *r, const struct view_service *service)
{
        size_t ready;

        if (!service->o->local_policy)
                return 1;
        ready = view_count_ready_endpoints(service, r->node_name);
        if (ready == 0)
                return 1;
        return (uint32_t)MIN(ready, (size_t)WEIGHT_MAX);
}

/* As in MetalLB, a peer counts even if its session lacks the family of the routes. */
static uint64_t selected_peers(const struct bgp_routes *r, const struct bgpconf_route *routes, size_t n)
{
        uint64_t peers = 0;

        for (size_t i = 0; i < n; i++)
                for (size_t peer = 0; peer < r->node.n_peers; peer++)
                        if (bgpadv_selects_peer(
                                    bgpconf_route_spec(&routes[i]), r->node.peers[peer]->active->name))
                                peers |= UINT64_C(1) << peer;
        return peers;
}

/* Returns the peers that @route is meant for, and that get no route to its prefix. */
static uint64_t deprived_peers(const struct bgp_routes *r, const struct bgpconf_route *route)
{
        uint64_t peers = selected_peers(r, route, 1) & ~bgp_prefixes_recipients(&r->table, &route->prefix);

        for (size_t i = 0; i < r->node.n_peers; i++)
                if (!bgppeer_has_family(bgppeer_of(r->node.peers[i]->active), route->prefix.ip.family))
                        peers &= ~(UINT64_C(1) << i);
        return peers;
}

/* Returns the peers that get one of the first @n routes, which are in the table. */
static uint64_t served_peers(const struct bgp_routes *r, size_t n)
{
        uint64_t peers = 0;

        if (r->node.n_unusable_advs == 0) /* This only saves work. */
                return selected_peers(r, r->scratch, n);
        for (size_t i = 0; i < n; i++)
                peers |= selected_peers(r, &r->scratch[i], 1) & ~deprived_peers(r, &r->scratch[i]);
        return peers;
}

/* Returns the advertisement of an unusable route that some peer misses, or NULL. A blocking one comes first. */
static const struct bgpconf_entry *find_withholding_adv(
        const struct bgp_routes *r, const struct bgpconf_route *unusable, size_t n)
{
        const struct bgpconf_entry *found = NULL;

        for (size_t i = 0; i < n; i++) {
                if (deprived_peers(r, &unusable[i]) == 0)
                        continue;
                found = unusable[i].adv;
                if (bgpconf_route_blocks(&unusable[i]))
                        break;
        }
        return found;
}

/* @adv is NULL if the advertisement selects only another Service that shares the IP. */
static struct bgp_outcome blocked(struct bgp_routes *r, const struct bgpconf_entry *adv)
{
        if (adv)
                (void)err_set(&r->failure, ERR_CONFLICT,
                        "BGPAdvertisement \"%.63s\" would give its route a community, but is invalid; correct or delete it",
                        adv->latest->name);
        else
                (void)err_set(&r->failure, ERR_CONFLICT,
                        "an invalid BGPAdvertisement would give its route a community; `kubectl metallb check` names it");
        return (struct bgp_outcome){ VIEW_ROUTING_FAILED, .reason = "invalidAdvertisement",
                .message = r->failure.text };
}

static struct bgp_outcome over_limit(struct bgp_routes *r, int code)
{
        if (code == ERR_FULL)
                (void)err_set(&r->failure, code,
                        "the node has reached its limit of %d prefixes; set aggregationLength in the BGPAdvertisement",
                        BGP_PREFIXES_MAX);
        else
                (void)err_set(&r->failure, code,
                        "its route would have more than %d communities or %d large communities; remove some from "
                        "the BGPAdvertisements",
                        BGP_ATTRIBUTES_COMMUNITIES_MAX, BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX);
        return (struct bgp_outcome){ VIEW_ROUTING_FAILED, .reason = "limitExceeded",
                .message = r->failure.text };
}

static struct bgp_outcome not_announced(struct bgp_routes *r, enum bgpconf_reason reason, size_t pool)
{
        struct bgp_outcome o = { VIEW_NOT_ROUTED, .reason = bgpconf_reason_name(reason),
                .message = bgpconf_reason_message(reason) };
        const bool is_advertised =
                pool != SIZE_MAX && r->conf->advertised[pool] && reason != BGPCONF_SERVICE_NOT_SELECTED;

        if (reason == BGPCONF_CONFLICTING_ADVS) {
                (void)err_set(&r->failure, ERR_CONFLICT,
                        "the BGPAdvertisements \"%.63s\" and \"%.63s\" both select the Service; give them the same localPref",
                        r->scratch[0].adv->active->name, r->scratch[1].adv->active->name);
                o.routing = VIEW_ROUTING_FAILED;
                o.message = r->failure.text;
        } else if (is_advertised) {
                o.routing = VIEW_ROUTED_ELSEWHERE;
        }
        return o;
}

static struct bgp_outcome without_peer(enum view_routing routing)
{
        return (struct bgp_outcome){ routing, .reason = "noPeers",
                .message = "this node has no BGPPeer to announce it to" };
}

struct bgp_outcome bgp_routes_update(
        struct bgp_routes *r, const struct view_service *service, const struct view_claim *claim)
{
        const size_t pool = pool_index(r, service->o, &claim->ip);
        const struct bgpconf_claim input = describe_claim(r, service, &claim->ip, pool);
        const struct bgpconf_entry *withholding_adv;
        enum bgpconf_reason reason;
        size_t n, n_unusable;
        uint64_t peers;
        int code = 0;

        bgp_prefixes_remove(&r->table, claim);
        if (r->conf->lists[BGPCONF_PEERS].n == 0)
                return without_peer(VIEW_NOT_ROUTED);
        reason = bgpconf_decide(&r->node, &input, r->scratch, &n);
        if (reason == BGPCONF_CONFLICTING_ADVS)
                return not_announced(r, reason, pool);
        n_unusable = bgpconf_unusable_routes(&r->node, &input, r->scratch + n);
        if (selected_peers(r, r->scratch, n + n_unusable) != 0)
                code = bgp_prefixes_set(&r->table, claim, r->scratch, n + n_unusable, weight_of(r, service));
        if (code < 0)
                return over_limit(r, code);
        withholding_adv = find_withholding_adv(r, r->scratch + n, n_unusable);
        if (withholding_adv)
                r->withholding_adv = withholding_adv;
        if (reason != BGPCONF_ANNOUNCED)
                return not_announced(r, reason, pool);
        assert(input.pool);
        if (selected_peers(r, r->scratch, n) == 0)
                return without_peer(VIEW_ROUTED_ELSEWHERE);
        peers = served_peers(r, n);
        if (peers == 0)
                return blocked(r, withholding_adv);
        return (struct bgp_outcome){ VIEW_ROUTED_HERE, .peers = peers, .pool = input.pool->meta.name };
}
