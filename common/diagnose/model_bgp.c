/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that resolves the BGP configuration as the speakers do, but without Secrets. Pure: no I/O, clock
 * or logging. */
#include "common/diagnose/internal.h"

enum snapshot_kind model_bgp_kind(enum bgpconf_kind kind)
{
        static const enum snapshot_kind kinds[BGPCONF_N_KINDS] = { [BGPCONF_COMMUNITIES] = SNAP_COMMUNITY,
                [BGPCONF_PROFILES] = SNAP_BFDPROFILE,
                [BGPCONF_ADVS] = SNAP_BGPADV,
                [BGPCONF_PEERS] = SNAP_BGPPEER };

        return kinds[kind];
}

/* Files do not show that a list is empty. If they have BGPPeers or BGPAdvertisements, both kinds were saved. */
static bool is_readable(const struct snapshot *s, enum snapshot_kind kind)
{
        enum snapshot_list_state state = s->lists[kind].state;

        if (state == SNAP_UNKNOWN)
                return snapshot_uses_bgp(s);
        return state == SNAP_KNOWN || state == SNAP_NOT_SERVED;
}

static bool any_session_is_reported(const struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                if (r && r->bgp.n_sessions > 0)
                        return true;
        }
        return false;
}

static void find_first_error(struct model_bgp *bgp)
{
        for (enum bgpconf_kind kind = BGPCONF_ADVS; kind <= BGPCONF_PEERS; kind++) {
                const struct bgpconf_entries *l = &bgp->conf->lists[kind];

                for (size_t i = 0; i < l->n && !bgp->first_invalid[kind]; i++)
                        if (l->v[i].error)
                                bgp->first_invalid[kind] = &l->v[i];
        }
}

/* Returns an upper bound of the memory that the selected objects take for one node. */
static uint64_t bytes_per_node(const struct snapshot *s)
{
        uint64_t bytes = (uint64_t)s->lists[SNAP_BGPPEER].n * sizeof(void *) +
                (uint64_t)s->lists[SNAP_BGPADV].n * sizeof(struct bgpconf_offer);

        SNAPSHOT_FOREACH (o, s, SNAP_BGPPEER)
                if (bgppeer_depends_on_node(bgppeer_of(o)))
                        bytes += sizeof(struct bgppeer) + sizeof(struct bgpconf_entry) + ERR_TEXT_MAX;
        return bytes;
}

static void keep_offers(
        struct bgpconf_offers *offers, const struct inventory_node *node, const struct model *previous)
{
        const size_t index = inventory_node_index(previous->inventory, node->name);

        if (index != SIZE_MAX)
                bgpconf_offers_keep(offers, &previous->bgp.nodes[index].offers, node);
}

int model_resolve_bgp(struct model *m, const struct model *previous)
{
        struct bgpconf_input in = { .inventory = inventory_tables(m->inventory) };
        uint64_t n_objects = (uint64_t)m->snap->lists[SNAP_BGPPEER].n + m->snap->lists[SNAP_BGPADV].n;

        model_fini_bgp(m);
        if (bytes_per_node(m->snap) * in.inventory->n_nodes > BOUNDED_ARENA_MAX)
                return ERR_TOO_BIG;
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++) {
                const struct snapshot_list *l = &m->snap->lists[model_bgp_kind(kind)];

                in.lists[kind] = (struct bgpconf_objects){ l->v, l->n, l->state != SNAP_KNOWN };
        }
        m->bgp.conf = bgpconf_new(&in, previous ? previous->bgp.conf : nullptr);
        m->bgp.is_used = snapshot_uses_bgp(m->snap) || any_session_is_reported(m);
        m->bgp.advs_known = is_readable(m->snap, SNAP_BGPADV);
        m->bgp.peers_known = is_readable(m->snap, SNAP_BGPPEER);
        find_first_error(&m->bgp);
        m->bgp.nodes = arena_calloc(m->arena, in.inventory->n_nodes, sizeof(*m->bgp.nodes));
        for (size_t i = 0; i < in.inventory->n_nodes && n_objects > 0; i++) {
                bgpconf_node_init(&m->bgp.nodes[i], m->bgp.conf, in.inventory->nodes[i], nullptr);
                m->bgp.nodes[i].excluded &= !m->ignore_exclude;
                if (previous)
                        keep_offers(&m->bgp.nodes[i].offers, in.inventory->nodes[i], previous);
        }
        return 0;
}

void model_add_bgp_status(struct model *m, struct model_service *s, const struct bgpstatus *status)
{
        struct model_bgp_status *link = arena_calloc(m->arena, 1, sizeof(*link));

        *link = (struct model_bgp_status){ status, s->bgp_statuses };
        s->bgp_statuses = link;
}

void model_fini_bgp(struct model *m)
{
        for (size_t i = 0; m->bgp.nodes && i < m->tables->n_nodes; i++)
                bgpconf_node_fini(&m->bgp.nodes[i]);
        (void)bgpconf_unref(m->bgp.conf);
        m->bgp = (struct model_bgp){};
}
