/* SPDX-License-Identifier: Apache-2.0 */
/* Describes what makes a candidate unfit for an IP: a missing interface, a link that is down, or a failed
 * check. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/link_rank.h"

/* Returns a clause saying that the candidates have none of the allowed interfaces. */
static const char *describe_no_interface(struct model *m, const struct diagnose_address_result *a)
{
        const char *allowed = link_rank_allowed_ifaces(m, &a->l2.election), *lack = "no interface ";
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (a->l2.election.node_results[i].status <= NODE_ELIGIBLE)
                        diagnose_add_name(&l, m->tables->nodes[i].name);
        if (allowed[0] == '\0')
                lack = "no interface to announce on";
        else if (strchr(allowed, ','))
                lack = "none of the interfaces ";
        return bounded_printf(
                m->arena, "%s %s %s%s", diagnose_names_text(&l), l.n == 1 ? "has" : "have", lack, allowed);
}

static bool has_legacy_candidate(const struct model *m, const struct model_election *e)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (m->speakers[i].is_legacy && e->node_results[i].status <= NODE_ELIGIBLE)
                        return true;
        return false;
}

const char *l2_describe_link_problem(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct model_election *e = &a->l2.election;
        const char *down = link_rank_down_ifaces(m, e, &a->claim->ip, node),
                   *name = m->tables->nodes[node].name;
        bool another_may_announce;

        if (down[0] != '\0')
                return bounded_printf(m->arena, "interface %s of node %s is down", down, name);
        if (link_rank_classify(m, e, &a->claim->ip, node) != LINK_RANK_NO_IFACE)
                return nullptr;
        /* Name all candidates only if none can announce. Legacy speakers report no interfaces. */
        another_may_announce = e->first != SIZE_MAX || has_legacy_candidate(m, e);
        if (another_may_announce)
                return bounded_printf(m->arena, "node %s has none of the L2Advertisement's interfaces", name);
        return bounded_printf(m->arena, "%s%s",
                a->l2.announcer[0] ? "" : "no eligible node: ", describe_no_interface(m, a));
}

const char *l2_describe_fault(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const char *link = l2_describe_link_problem(m, a, node);
        enum fitness f = link_rank_fitness(m, &a->l2.election, &a->claim->ip, node);

        if (link || f <= FITNESS_OFF_SUBNET)
                return link;
        return bounded_printf(m->arena, "node %s %s", m->tables->nodes[node].name, fitness_message(f));
}

const char *l2_fix_fault(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        enum link_rank_state state = link_rank_classify(m, &a->l2.election, &a->claim->ip, node);

        if (state == LINK_RANK_NO_IFACE)
                return "Correct spec.interfaces of the L2Advertisement";
        if (state == LINK_RANK_DOWN)
                return "Check the node's network link";
        switch (link_rank_fitness(m, &a->l2.election, &a->claim->ip, node)) {
        case FITNESS_NOT_FORWARDING: return DIAGNOSE_CHECK_PROXY ", IP forwarding and firewall";
        case FITNESS_CUT_OFF: return "Check the node's route and firewall to the control plane";
        default: return nullptr;
        }
}
