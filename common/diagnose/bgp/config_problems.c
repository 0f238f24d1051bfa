/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the BGP objects that are invalid, or valid but without effect. Pure: no I/O, clock or logging. */

#include "common/diagnose/bgp/internal.h"

static void warn(
        struct diagnose_bgp_problems *l, enum bgpconf_kind kind, const struct object *o, const char *text)
{
        diagnose_bgp_add_problem(l, DIAGNOSE_WARNING, bgpconf_resource(kind)->kind, o->name, text);
}

static void check_node_selectors(struct diagnose_bgp_problems *l, enum bgpconf_kind kind,
        const struct object *o, const struct selector_list *selectors)
{
        SNAPSHOT_FOREACH (node, l->model->snap, SNAP_NODE) {
                if (selector_list_matches(selectors, &node->labels))
                        return;
        }
        warn(l, kind, o, "no node is selected. Label a node to match, or correct nodeSelectors");
}

/* Warns once, with the first cause and all nodes that lack a value. */
static void check_node_values(struct diagnose_bgp_problems *l, const struct bgppeer *peer)
{
        struct model *m = l->model;
        struct diagnose_name_list nodes = { .model = m };
        const char *cause = nullptr;

        for (size_t node = 0; node < m->tables->n_nodes; node++)
                for (size_t i = 0; i < m->bgp.nodes[node].n_lacking_peers; i++) {
                        const struct bgpconf_entry *entry = m->bgp.nodes[node].lacking_peers[i];

                        if (entry->latest != &peer->meta || !diagnose_bgp_has_speaker(m, node))
                                continue;
                        diagnose_add_name(&nodes, m->speakers[node].node);
                        cause = cause ? cause : entry->error;
                }
        if (cause)
                warn(l, BGPCONF_PEERS, &peer->meta,
                        bounded_printf(m->arena, "on %s: %s", diagnose_names_text(&nodes), cause));
}

static bool is_excess(const struct bgpconf_node *node, const struct bgppeer *peer)
{
        for (size_t i = 0; i < node->n_excess; i++)
                if (node->peers[node->n_peers + i]->latest == &peer->meta)
                        return true;
        return false;
}

static void check_limit(struct diagnose_bgp_problems *l, const struct bgppeer *peer)
{
        struct model *m = l->model;
        struct diagnose_name_list nodes = { .model = m };

        for (size_t node = 0; node < m->tables->n_nodes; node++)
                if (is_excess(&m->bgp.nodes[node], peer))
                        diagnose_add_name(&nodes, m->speakers[node].node);
        if (nodes.n > 0)
                warn(l, BGPCONF_PEERS, &peer->meta,
                        bounded_printf(m->arena, "on %s: " BGPCONF_EXCESS_PEER_FORMAT,
                                diagnose_names_text(&nodes), BGPCONF_NODE_PEERS_MAX));
}

static void check_peer(struct diagnose_bgp_problems *l, const struct bgppeer *peer)
{
        check_node_selectors(l, BGPCONF_PEERS, &peer->meta, &peer->node_selectors);
        check_node_values(l, peer);
        check_limit(l, peer);
        if (!l->model->bgp.advs_known)
                return;
        SNAPSHOT_FOREACH (o, l->model->snap, SNAP_BGPADV) {
                if (bgpadv_selects_peer(bgpadv_of(o), peer->meta.name))
                        return;
        }
        warn(l, BGPCONF_PEERS, &peer->meta,
                "no BGPAdvertisement selects this peer, so it gets no routes. Create one, or add the peer to its peers");
}

/* Warns about the entries of @field that name no object of @kind. Returns true if there are any. */
static bool check_names(struct diagnose_bgp_problems *l, const struct bgpadv *adv, enum snapshot_kind kind,
        const struct str_list *names, const char *field)
{
        struct model *m = l->model;
        struct diagnose_name_list missing = { .model = m };

        for (size_t i = 0; i < names->n; i++)
                if (!snapshot_find(m->snap, kind, m->snap->ns, names->v[i]))
                        diagnose_add_name(&missing, names->v[i]);
        if (missing.n > 0)
                warn(l, BGPCONF_ADVS, &adv->meta,
                        bounded_printf(m->arena, "%s not found: %s. Create it, or correct %s",
                                snapshot_types[kind].api->kind, diagnose_names_text(&missing), field));
        return missing.n > 0;
}

struct diagnose_bgp_families {
        bool any_range;
        bool v4, v6; /* A range of the family depends on BGP, because its pool has no L2Advertisement. */
};

/* Examines the ranges of the pools that @adv selects. */
static struct diagnose_bgp_families find_families(const struct model *m, const struct bgpadv *adv)
{
        CLEANUP(pool_selection_fini)
        struct pool_selection selected =
                pool_index_select(&m->bgp.conf->pool_index, &adv->pools, &adv->pool_selectors);
        struct diagnose_bgp_families has = {};

        for (size_t i = 0; i < selected.n; i++) {
                const struct pool *pool = pool_of(m->bgp.conf->pools[selected.v[i]]);

                for (size_t k = 0; k < pool->n_ranges; k++) {
                        const struct ip *first = &pool->ranges[k].first;
                        const struct cluster_pool *l2 = cluster_pool_of(m->cluster, first);
                        const bool needs_bgp = !l2 || l2->n_l2advs == 0;

                        has.any_range = true;
                        has.v4 |= needs_bgp && first->family == IP_V4;
                        has.v6 |= needs_bgp && first->family == IP_V6;
                }
        }
        return has;
}

static void check_pools(struct diagnose_bgp_problems *l, const struct bgpadv *adv, bool has_pool)
{
        if (check_names(l, adv, SNAP_POOL, &adv->pools, "ipAddressPools"))
                return;
        if (!has_pool)
                warn(l, BGPCONF_ADVS, &adv->meta,
                        "no IPAddressPool is selected. Create the pool, or correct ipAddressPoolSelectors");
}

static void check_family(struct diagnose_bgp_problems *l, const struct bgpadv *adv, enum ip_family family)
{
        SNAPSHOT_FOREACH (o, l->model->snap, SNAP_BGPPEER) {
                bool may_carry = bgppeer_of(o)->error || bgppeer_has_family(bgppeer_of(o), family);
                bool gets_routes = may_carry && bgpadv_selects_peer(adv, o->name);

                if (gets_routes)
                        return;
        }
        warn(l, BGPCONF_ADVS, &adv->meta,
                bounded_printf(l->model->arena,
                        "none of its peers gets the IPv%d addresses of its pools. Set dualStackAddressFamily: true on a BGPPeer, or add one of that family",
                        (int)family));
}

static void check_advertisement(struct diagnose_bgp_problems *l, const struct bgpadv *adv)
{
        const struct diagnose_bgp_families has = find_families(l->model, adv);

        check_pools(l, adv, has.any_range);
        check_node_selectors(l, BGPCONF_ADVS, &adv->meta, &adv->node_selectors);
        if (!l->model->bgp.peers_known)
                return;
        if (check_names(l, adv, SNAP_BGPPEER, &adv->peers, "peers"))
                return;
        if (l->model->snap->lists[SNAP_BGPPEER].n == 0) {
                warn(l, BGPCONF_ADVS, &adv->meta,
                        "there is no BGPPeer, so no router gets its routes. Create one for each router");
                return;
        }
        if (has.v4)
                check_family(l, adv, IP_V4);
        if (has.v6)
                check_family(l, adv, IP_V6);
}

static void check_entry(
        struct diagnose_bgp_problems *l, enum bgpconf_kind kind, const struct bgpconf_entry *entry)
{
        if (entry->error) {
                diagnose_bgp_add_problem(
                        l, DIAGNOSE_ERROR, bgpconf_resource(kind)->kind, entry->latest->name, entry->error);
                return;
        }
        if (entry->warning)
                warn(l, kind, entry->latest, entry->warning);
        if (kind == BGPCONF_PEERS)
                check_peer(l, bgppeer_of(entry->latest));
        else if (kind == BGPCONF_ADVS)
                check_advertisement(l, bgpadv_of(entry->latest));
}

void diagnose_bgp_config_problems(struct diagnose_bgp_problems *l)
{
        const struct bgpconf *conf = l->model->bgp.conf;

        if (l->model->speakers_disabled)
                return;
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                for (size_t i = 0; i < conf->lists[kind].n; i++)
                        check_entry(l, kind, &conf->lists[kind].v[i]);
}
