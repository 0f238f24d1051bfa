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

static const struct selector_list *node_selectors_of(enum bgpconf_kind kind, const struct object *o)
{
        return kind == BGPCONF_PEERS ? &bgppeer_of(o)->node_selectors : &bgpadv_of(o)->node_selectors;
}

static const struct bgpconf_entry **select_entries(
        const struct bgpconf *conf, enum bgpconf_kind kind, const struct inventory_node *node, size_t *ret_n)
{
        const struct bgpconf_entries *list = &conf->lists[kind];
        const struct bgpconf_entry **selected = xcalloc(list->n + 1, sizeof(*selected));
        size_t n = 0;

        for (size_t i = 0; i < list->n; i++) {
                if (!list->v[i].active)
                        continue;
                if (selector_list_matches(node_selectors_of(kind, list->v[i].active), &node->labels))
                        selected[n++] = &list->v[i];
        }
        *ret_n = n;
        return xreallocarray(selected, n + 1, sizeof(*selected));
}

static void select_unusable_advs(
        struct bgpconf_node *ret, const struct bgpconf *conf, const struct inventory_node *node)
{
        const struct bgpconf_entries *list = &conf->lists[BGPCONF_ADVS];

        for (size_t i = 0; i < list->n; i++) {
                if (bgpconf_is_in_effect(&list->v[i]))
                        continue;
                if (!selector_list_matches(&bgpadv_of(list->v[i].latest)->node_selectors, &node->labels))
                        continue;
                ret->unusable_advs = xreallocarray(
                        ret->unusable_advs, ret->n_unusable_advs + 1, sizeof(*ret->unusable_advs));
                ret->unusable_advs[ret->n_unusable_advs++] = &list->v[i];
        }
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

static void find_taints(struct bgpconf_node *ret, const struct inventory_node *node)
{
        for (size_t i = 0; i < ret->n_advs; i++) {
                const char *taint =
                        eligibility_avoided_taint(node, &bgpadv_of(ret->advs[i]->active)->avoided_taints);

                if (!taint)
                        continue;
                if (!ret->taints)
                        ret->taints = xcalloc(ret->n_advs, sizeof(*ret->taints));
                ret->taints[i] = taint;
        }
}

void bgpconf_node_init(struct bgpconf_node *ret, const struct bgpconf *conf,
        const struct inventory_node *node, const struct bgpconf_gateways *gateways)
{
        *ret = (struct bgpconf_node){ 0 };
        if (!node)
                return;
        ret->network_unavailable = node->network_unavailable;
        ret->excluded = node->excluded;
        ret->advs = select_entries(conf, BGPCONF_ADVS, node, &ret->n_advs);
        ret->peers = select_entries(conf, BGPCONF_PEERS, node, &ret->n_peers);
        adapt_peers(ret, conf, node, gateways);
        limit_peers(ret);
        find_taints(ret, node);
        select_unusable_advs(ret, conf, node);
}

void bgpconf_node_fini(struct bgpconf_node *node)
{
        free(node->peers);
        free(node->lacking_peers);
        free(node->taints);
        free(node->advs);
        free(node->unusable_advs);
        *node = (struct bgpconf_node){ 0 };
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

        if (!bgpadv_selects_pool(adv, &claim->pool->meta))
                return false;
        if (bgpadv_length(adv, claim->ip.family) == ip_bits(&claim->ip))
                return true;
        if (is_in_fitting_range(adv, &claim->ip, claim->pool->ranges, claim->pool->n_ranges))
                return true;
        return is_in_fitting_range(adv, &claim->ip, entry->adv.ranges, entry->adv.n_ranges);
}

/* Moves two conflicting routes to the front. Advertisements without serviceSelectors conflict here only if one is a
 * last good version, and that must not withdraw a route. Nor must one that has been deleted. */
static bool find_conflict(struct bgpconf_route *routes, size_t n, const struct pool *pool)
{
        for (size_t i = 0; i < n; i++)
                for (size_t k = i + 1; k < n; k++) {
                        const struct bgpadv *a = bgpadv_of(routes[i].adv->active),
                                            *b = bgpadv_of(routes[k].adv->active);
                        const bool is_one_deleted =
                                routes[i].adv->deleted_until_ms != 0 || routes[k].adv->deleted_until_ms != 0;

                        if (is_one_deleted)
                                continue;
                        if (a->service_selectors.n + b->service_selectors.n == 0)
                                continue;
                        if (!bgpconf_local_prefs_conflict(a, b, pool))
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

static struct ip_prefix prefix_of(const struct bgpadv *adv, const struct bgpconf_claim *claim)
{
        return ip_prefix_of(&claim->ip, bgpadv_length(adv, claim->ip.family));
}

static const char *avoided_taint(const struct bgpconf_node *node, const struct bgpconf_claim *claim)
{
        for (size_t i = 0; node->taints && i < node->n_advs; i++) {
                const bool applies = node->taints[i] && covers(node->advs[i], claim) &&
                        selects_service(bgpadv_of(node->advs[i]->active), claim);

                if (applies)
                        return node->taints[i];
        }
        return NULL;
}

static enum bgpconf_reason collect_routes(const struct bgpconf_node *node, const struct bgpconf_claim *claim,
        struct bgpconf_route *routes, size_t *n)
{
        const char *taint = avoided_taint(node, claim);
        bool is_node_selected = false;

        for (size_t i = 0; i < node->n_advs; i++) {
                const struct bgpadv *adv = bgpadv_of(node->advs[i]->active);

                if (!covers(node->advs[i], claim))
                        continue;
                is_node_selected = true;
                if (selects_service(adv, claim))
                        routes[(*n)++] =
                                (struct bgpconf_route){ prefix_of(adv, claim), node->advs[i], taint, false };
        }
        if (!is_node_selected)
                return BGPCONF_NODE_NOT_SELECTED;
        if (*n == 0)
                return BGPCONF_SERVICE_NOT_SELECTED;
        return find_conflict(routes, *n, claim->pool) ? BGPCONF_CONFLICTING_ADVS : BGPCONF_ANNOUNCED;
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

/* ---- advertisements that cannot be used ---- */

const struct bgpadv *bgpconf_route_spec(const struct bgpconf_route *route)
{
        return bgpadv_of(route->is_unusable ? route->adv->latest : route->adv->active);
}

bool bgpconf_route_blocks(const struct bgpconf_route *route)
{
        return route->is_unusable && bgpconf_route_spec(route)->communities.n > 0;
}

size_t bgpconf_unusable_routes(
        const struct bgpconf_node *node, const struct bgpconf_claim *claim, struct bgpconf_route *routes)
{
        size_t n = 0;

        if (!claim->pool)
                return 0;
        if (check_eligibility(node, claim) != BGPCONF_ANNOUNCED)
                return 0;
        for (size_t i = 0; i < node->n_unusable_advs; i++) {
                const struct bgpadv *adv = bgpadv_of(node->unusable_advs[i]->latest);
                const bool applies =
                        bgpadv_selects_pool(adv, &claim->pool->meta) && selects_service(adv, claim);

                if (applies)
                        routes[n++] = (struct bgpconf_route){ prefix_of(adv, claim), node->unusable_advs[i],
                                NULL, true };
        }
        return n;
}
