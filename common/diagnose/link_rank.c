/* SPDX-License-Identifier: Apache-2.0 */
/* Implements link_rank.h. A node may use the interfaces of every L2Advertisement that takes part in the
 * election and selects that node. */
#include "common/diagnose/link_rank.h"

#include <errno.h>
#include <string.h>

/* ---- Allowed interfaces ---- */

static const struct l2adv *l2adv_object(const struct elect_l2adv *l2adv)
{
        /* The cast is valid because struct elect_l2adv is the first member of struct cluster_l2adv. */
        return l2adv_of(*((const struct cluster_l2adv *)(const void *)l2adv)->object);
}

static bool iface_is_allowed(const struct model_election *e, size_t node, const char *name)
{
        bool any = false;

        for (size_t c = 0; c < e->n_claims; c++) {
                if (elect_claim_reason(&e->claims[c]) != ELECT_ANNOUNCED)
                        continue;
                for (size_t i = 0; i < e->claims[c].n_l2advs; i++) {
                        const struct elect_l2adv *l2adv = e->claims[c].l2advs[i];
                        const struct str_list *l = &l2adv_object(l2adv)->interfaces;

                        if (!elect_bit(l2adv->selected_nodes, node))
                                continue;
                        if (l->n == 0 || str_list_has(l, name))
                                return true;
                        any = true;
                }
        }
        return !any;
}

const char *link_rank_allowed_ifaces(struct model *m, const struct model_election *e)
{
        const char *text = "";

        for (size_t c = 0; c < e->n_claims; c++)
                for (size_t i = 0; i < e->claims[c].n_l2advs; i++) {
                        const struct str_list *l = &l2adv_object(e->claims[c].l2advs[i])->interfaces;

                        if (l->n == 0)
                                return "";
                        for (size_t k = 0; k < l->n; k++)
                                /* The duplicate check also drops a name that is a substring of an earlier
                                 * one, which is acceptable in a message. */
                                if (!strstr(text, l->v[k]))
                                        text = arena_printf(
                                                m->arena, "%s%s%s", text, text[0] ? ", " : "", l->v[k]);
                }
        return text;
}

/* ---- Link state of a node ---- */

static bool is_on_subnet(const struct nodereport_link *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_subnets; i++)
                if (ip_prefix_has(&l->subnets[i], ip))
                        return true;
        return false;
}

/* Number of allowed interfaces (n) and of those that are up (up). Index 1 counts the interfaces on the IP's
 * subnet, index 0 the others. */
struct link_rank_counts {
        size_t n[2], up[2];
};

static struct link_rank_counts count_ifaces(
        const struct nodereport *r, const struct model_election *e, size_t node, const struct ip *ip)
{
        struct link_rank_counts s = { { 0 }, { 0 } };

        for (size_t i = 0; i < r->n_links; i++) {
                const struct nodereport_link *l = &r->links[i];
                bool on = is_on_subnet(l, ip);

                if (!iface_is_allowed(e, node, l->name))
                        continue;
                s.n[on]++;
                s.up[on] += l->up;
        }
        return s;
}

enum link_rank_state link_rank_classify(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;
        struct link_rank_counts s;

        if (!r || !nodereport_has_all_links(r))
                return LINK_RANK_OK;
        s = count_ifaces(r, e, node, ip);
        if (s.n[0] + s.n[1] == 0)
                return LINK_RANK_NO_IFACE;
        if (s.n[1] > 0)
                return s.up[1] > 0 ? LINK_RANK_OK : LINK_RANK_DOWN;
        return s.up[0] > 0 ? LINK_RANK_OFF_SUBNET : LINK_RANK_DOWN;
}

const char *link_rank_down_ifaces(
        struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;
        const char *text = "";
        struct link_rank_counts s;

        if (link_rank_classify(m, e, ip, node) != LINK_RANK_DOWN)
                return "";
        s = count_ifaces(r, e, node, ip);
        for (size_t i = 0; i < r->n_links; i++)
                if (iface_is_allowed(e, node, r->links[i].name) &&
                        (s.n[1] == 0 || is_on_subnet(&r->links[i], ip)))
                        text = arena_printf(m->arena, "%s%s%s", text, text[0] ? ", " : "", r->links[i].name);
        return text;
}

const char *link_rank_successor(const struct model *m, const struct model_election *e, const struct ip *ip)
{
        size_t best = SIZE_MAX;

        assert(e->result.chosen < m->tables->n_nodes);
        for (size_t i = 0; i < m->tables->n_nodes && !m->speakers[e->result.chosen].is_legacy; i++)
                if (e->node_results[i].rank > 0 && !m->speakers[i].is_legacy &&
                        link_rank_classify(m, e, ip, i) < LINK_RANK_DOWN &&
                        (best == SIZE_MAX || e->node_results[i].rank < e->node_results[best].rank))
                        best = i;
        return best == SIZE_MAX ? NULL : m->tables->nodes[best].name;
}

/* Returns true if a reported subnet contains @ip. If @ip is NULL, returns true if any subnet is reported. */
static bool has_subnet(const struct nodereport *r, const struct ip *ip)
{
        for (size_t i = 0; r && i < r->n_links; i++)
                if (ip ? is_on_subnet(&r->links[i], ip) : r->links[i].n_subnets > 0)
                        return true;
        return false;
}

static bool any_node_has_subnet(const struct model *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (has_subnet(m->speakers[i].report, ip))
                        return true;
        return false;
}

bool link_rank_same_segment(const struct model_speaker *a, const struct model_speaker *b, const struct ip *ip)
{
        if (!a->report || !b->report || !nodereport_has_all_links(a->report) ||
                !nodereport_has_all_links(b->report))
                return true;
        return has_subnet(a->report, ip) == has_subnet(b->report, ip);
}

bool link_rank_subnets_known(const struct model *m)
{
        return any_node_has_subnet(m, NULL);
}

bool link_rank_on_node_subnet(const struct model *m, const struct ip *ip)
{
        return any_node_has_subnet(m, ip);
}

/* ---- Reordering the candidates ---- */

enum { GROUP_ON_SUBNET, GROUP_OFF_SUBNET, GROUP_LEGACY };

int link_rank_reorder(struct model *m, struct model_election *e, struct elect_node_result *node_results,
        const struct ip *ip)
{
        size_t n = m->tables->n_nodes, first = e->result.chosen, *by_rank;
        uint32_t next = 1;

        if (first == SIZE_MAX || m->speakers[first].is_legacy)
                return 0;
        by_rank = arena_calloc(m->arena, n + 1, sizeof(*by_rank));
        if (!by_rank)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                by_rank[node_results[i].rank] = i; /* Non-candidates have rank 0; by_rank[0] is never read. */
        for (int group = GROUP_ON_SUBNET; group <= GROUP_LEGACY; group++)
                for (size_t rank = 1; rank <= e->result.n_candidates; rank++) {
                        size_t i = by_rank[rank];
                        enum link_rank_state l =
                                m->speakers[i].is_legacy ? LINK_RANK_OK : link_rank_classify(m, e, ip, i);

                        if (l == LINK_RANK_NO_IFACE)
                                node_results[i].rank = 0;
                        if (l == LINK_RANK_NO_IFACE ||
                                group !=
                                        (m->speakers[i].is_legacy                   ? GROUP_LEGACY
                                                        : l == LINK_RANK_OFF_SUBNET ? GROUP_OFF_SUBNET
                                                                                    : GROUP_ON_SUBNET))
                                continue;
                        /* Legacy speakers defer to the election winner even if it cannot announce. */
                        if (group == GROUP_LEGACY && next == 1)
                                node_results[first].rank = next++;
                        if (next == 1)
                                e->result.chosen = i;
                        node_results[i].status = next == 1 ? ELECT_CHOSEN : ELECT_ELIGIBLE;
                        node_results[i].rank = next++;
                }
        return 0;
}
