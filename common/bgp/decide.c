/* SPDX-License-Identifier: Apache-2.0 */
/* Implements decide.h. */
#include "common/bgp/decide.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/bgp/internal.h"
#include "common/eligibility/eligibility.h"

static const struct {
        const char *name, *message;
} reasons[BGPCONF_N_REASONS] = {
        [BGPCONF_ANNOUNCED] = { "announced", "the node announces the IP" },
        [BGPCONF_NO_POOL] = { "ipNotAllowed", "the IP is not in any pool" },
        [BGPCONF_OTHER_NODES_IP] = { "otherNodesIP",
                "the IP is the address of another node, and only that node may announce it" },
        [BGPCONF_NODE_NOT_SELECTED] = { "notOwner", "no BGPAdvertisement of the pool selects the node" },
        [BGPCONF_SERVICE_NOT_SELECTED] = { "noMatchingAdvertisement",
                "no BGPAdvertisement of the pool selects both the node and the Service" },
        [BGPCONF_CONFLICTING_ADVS] = { "conflictingAdvertisements",
                "two BGPAdvertisements select the Service with a different localPref" },
        [BGPCONF_NETWORK_UNAVAILABLE] = { "nodeNetworkUnavailable",
                "the node's condition NetworkUnavailable is True" },
        [BGPCONF_NODE_EXCLUDED] = { "nodeLabeledExcludeBalancers",
                "the node has the label " NODE_EXCLUDE_LABEL },
        [BGPCONF_NO_LOCAL_ENDPOINTS] = { "noLocalEndpoints",
                "externalTrafficPolicy is Local and the node has no ready endpoint" },
        [BGPCONF_NO_ENDPOINTS] = { "noEndpoints", "the Service has no ready endpoint" },
        [BGPCONF_INVALID_ADV] = { "invalidAdvertisement", "a BGPAdvertisement of the pool is invalid" },
};

const char *bgpconf_reason_name(enum bgpconf_reason r)
{
        assert(r < BGPCONF_N_REASONS);
        return reasons[r].name;
}

const char *bgpconf_reason_message(enum bgpconf_reason r)
{
        assert(r < BGPCONF_N_REASONS);
        return reasons[r].message;
}

/* ---- the entries of a node ---- */

static const struct bgpconf_entry **select_peers(
        const struct bgpconf *conf, const struct inventory_node *node, size_t *ret_n)
{
        const struct bgpconf_entries *list = &conf->lists[BGPCONF_PEERS];
        const struct bgpconf_entry **selected = xcalloc(list->n + 1, sizeof(*selected));
        size_t n = 0;

        for (size_t i = 0; i < list->n; i++) {
                if (!list->v[i].active)
                        continue;
                if (selector_list_matches(&bgppeer_of(list->v[i].active)->node_selectors, &node->labels))
                        selected[n++] = &list->v[i];
        }
        *ret_n = n;
        return xreallocarray(selected, n + 1, sizeof(*selected));
}

static int by_age(const void *a, const void *b)
{
        const struct bgpconf_entry *const *x = a, *const *y = b;

        return object_compare_age((*x)->active, (*y)->active);
}

static int by_name(const void *a, const void *b)
{
        const struct bgpconf_entry *const *x = a, *const *y = b;

        return strcmp((*x)->active->name, (*y)->active->name);
}

/* The oldest peers stay, so that one more BGPPeer does not end a session. */
static void limit_peers(struct bgpconf_node *node)
{
        if (node->n_peers <= BGPCONF_NODE_PEERS_MAX)
                return;
        qsort(node->peers, node->n_peers, sizeof(*node->peers), by_age);
        node->n_excess = node->n_peers - BGPCONF_NODE_PEERS_MAX;
        node->n_peers = BGPCONF_NODE_PEERS_MAX;
        qsort(node->peers, node->n_peers, sizeof(*node->peers), by_name);
}

static void adapt_peers(struct bgpconf_node *ret, const struct bgpconf *conf,
        const struct inventory_node *node, const struct bgpconf_gateways *gateways)
{
        const size_t n = ret->n_peers;

        ret->n_peers = 0;
        for (size_t i = 0; i < n; i++) {
                const struct bgpconf_entry *peer = bgpconf_peer_on_node(conf, ret->peers[i], node, gateways);

                if (peer->active) {
                        ret->peers[ret->n_peers++] = peer;
                        continue;
                }
                if (!ret->lacking_peers)
                        ret->lacking_peers = xcalloc(n, sizeof(*ret->lacking_peers));
                ret->lacking_peers[ret->n_lacking_peers++] = peer;
        }
}

void bgpconf_node_init(struct bgpconf_node *ret, const struct bgpconf *conf,
        const struct inventory_node *node, const struct bgpconf_gateways *gateways)
{
        *ret = (struct bgpconf_node){};
        if (!node)
                return;
        ret->network_unavailable = node->network_unavailable;
        ret->excluded = node->excluded;
        ret->peers = select_peers(conf, node, &ret->n_peers);
        adapt_peers(ret, conf, node, gateways);
        limit_peers(ret);
        bgpconf_offers_init(&ret->offers, conf, node, (struct bgpconf_peers){ ret->peers, ret->n_peers });
}

void bgpconf_node_fini(struct bgpconf_node *node)
{
        free(node->peers);
        free(node->lacking_peers);
        bgpconf_offers_fini(&node->offers);
        *node = (struct bgpconf_node){};
}

/* ---- the decision ---- */

static bool is_in_fitting_range(
        const struct bgpadv *adv, const struct ip *ip, const struct ip_range *ranges, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                if (!ip_range_has(&ranges[i], ip))
                        continue;
                if (bgpconf_aggregate_fits(adv, &ranges[i]))
                        return true;
        }
        return false;
}

/* The last good version of an advertisement keeps its aggregates. It gets none for a new range that is too small,
 * because that route would draw the traffic of addresses that no pool ever had. */
static bool covers(const struct bgpconf_entry *entry, const struct bgpconf_claim *claim)
{
        const struct bgpadv *adv = bgpadv_of(entry->active);

        if (bgpadv_length(adv, claim->ip.family) == ip_bits(&claim->ip))
                return true;
        if (is_in_fitting_range(adv, &claim->ip, claim->pool->ranges, claim->pool->n_ranges))
                return true;
        return is_in_fitting_range(adv, &claim->ip, entry->adv.ranges, entry->adv.n_ranges);
}

static bool is_outdated(const struct bgpconf_entry *adv)
{
        return adv->deleted_until_ms != 0 || !bgpconf_is_in_effect(adv);
}

/* Neither a last good version nor one that has been deleted may withdraw a route. Without serviceSelectors, a conflict
 * has already made one of the two invalid. */
static bool conflict(const struct bgpconf_route *x, const struct bgpconf_route *y, const struct pool *pool)
{
        const struct bgpadv *a = bgpadv_of(x->adv->active), *b = bgpadv_of(y->adv->active);

        if (is_outdated(x->adv) || is_outdated(y->adv))
                return false;
        if (a->service_selectors.n + b->service_selectors.n == 0)
                return false;
        return bgpconf_local_prefs_conflict(a, b, pool);
}

/* Moves two conflicting routes to the front. */
static bool find_conflict(struct bgpconf_route *routes, size_t n, const struct pool *pool)
{
        for (size_t i = 0; i < n; i++)
                for (size_t k = i + 1; k < n; k++) {
                        if (!conflict(&routes[i], &routes[k], pool))
                                continue;
                        routes[0] = routes[i];
                        routes[1] = routes[k];
                        return true;
                }
        return false;
}

static bool selects_service(const struct bgpadv *adv, const struct bgpconf_claim *claim)
{
        return selector_list_matches(&adv->service_selectors, &claim->service->meta.labels);
}

struct bgpconf_collector {
        const struct bgpconf_claim *claim;
        struct bgpconf_route *routes;
        size_t n;
        const char *taint;
        bool is_node_selected;
        const struct bgpconf *origin; /* Of the last route. */
        /* What a new peer gets in a held pool must not withdraw what the others keep. */
        bool has_several_origins;
};

static void collect_route(void *ctx, const struct bgpconf_offer *offer)
{
        struct bgpconf_collector *c = ctx;
        const struct bgpadv *adv = bgpadv_of(offer->adv->active);
        const struct ip *ip = &c->claim->ip;

        if (!covers(offer->adv, c->claim))
                return;
        c->is_node_selected = true;
        if (!selects_service(adv, c->claim))
                return;
        c->has_several_origins |= c->n > 0 && c->origin != offer->origin;
        c->origin = offer->origin;
        c->routes[c->n++] =
                (struct bgpconf_route){ .prefix = ip_prefix_of(ip, bgpadv_length(adv, ip->family)),
                        .adv = offer->adv,
                        .peers = offer->peers };
        if (offer->taint)
                c->taint = offer->taint;
}

static enum bgpconf_reason collect_routes(const struct bgpconf_node *node, const struct bgpconf_claim *claim,
        struct bgpconf_route *routes, size_t *ret_n)
{
        struct bgpconf_collector c = { .claim = claim, .routes = routes };

        bgpconf_offers_each(&node->offers, &claim->pool->meta, collect_route, &c);
        assert(c.n <= node->offers.max);
        for (size_t i = 0; i < c.n; i++)
                routes[i].taint = c.taint;
        *ret_n = c.n;
        if (c.has_several_origins)
                return BGPCONF_ANNOUNCED;
        if (c.n > 0)
                return find_conflict(routes, c.n, claim->pool) ? BGPCONF_CONFLICTING_ADVS : BGPCONF_ANNOUNCED;
        if (bgpconf_missed_adv(node, claim, nullptr, 0))
                return BGPCONF_INVALID_ADV;
        return c.is_node_selected ? BGPCONF_SERVICE_NOT_SELECTED : BGPCONF_NODE_NOT_SELECTED;
}

static enum bgpconf_reason check_eligibility(
        const struct bgpconf_node *node, const struct bgpconf_claim *claim)
{
        const enum eligibility_status status = eligibility_of_node(node->network_unavailable, node->excluded);
        const bool has_endpoint = claim->service->local_policy ? claim->local_endpoint : claim->any_endpoint;

        if (claim->is_other_nodes_ip)
                return BGPCONF_OTHER_NODES_IP;
        if (status == NODE_NETWORK_UNAVAILABLE)
                return BGPCONF_NETWORK_UNAVAILABLE;
        if (status == NODE_EXCLUDED)
                return BGPCONF_NODE_EXCLUDED;
        if (!has_endpoint)
                return claim->service->local_policy ? BGPCONF_NO_LOCAL_ENDPOINTS : BGPCONF_NO_ENDPOINTS;
        return BGPCONF_ANNOUNCED;
}

enum bgpconf_reason bgpconf_decide(const struct bgpconf_node *node, const struct bgpconf_claim *claim,
        struct bgpconf_route *routes, size_t *ret_n)
{
        size_t n = 0;
        enum bgpconf_reason reason = claim->pool ? collect_routes(node, claim, routes, &n) : BGPCONF_NO_POOL;

        if (reason == BGPCONF_ANNOUNCED)
                reason = check_eligibility(node, claim);
        *ret_n = reason == BGPCONF_ANNOUNCED ? n : 0;
        return reason;
}

/* ---- invalid advertisements ---- */

static bool is_missed(const struct bgpconf_offer *invalid, const struct bgpconf_claim *claim,
        const struct bgpconf_route *routes, size_t n)
{
        const struct bgpadv *adv = bgpadv_of(invalid->adv->latest);
        const bool concerns_service = bgpconf_offers_withholds(invalid->adv) || selects_service(adv, claim);
        uint64_t lacking = invalid->peers;

        if (!concerns_service)
                return false;
        for (size_t i = 0; i < n; i++)
                if (routes[i].prefix.len == bgpadv_length(adv, claim->ip.family))
                        lacking &= ~routes[i].peers;
        return lacking != 0 && bgpadv_selects_pool(adv, &claim->pool->meta);
}

const struct bgpconf_entry *bgpconf_missed_adv(const struct bgpconf_node *node,
        const struct bgpconf_claim *claim, const struct bgpconf_route *routes, size_t n)
{
        if (!claim->pool)
                return nullptr;
        if (check_eligibility(node, claim) != BGPCONF_ANNOUNCED)
                return nullptr;
        for (size_t i = 0; i < node->offers.invalid.n; i++)
                if (is_missed(&node->offers.invalid.v[i], claim, routes, n))
                        return node->offers.invalid.v[i].adv;
        return nullptr;
}
