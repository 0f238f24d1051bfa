/* SPDX-License-Identifier: Apache-2.0 */
/* Describes the part that each node has in the election for an IP, or why it has none. Pure: no I/O, clock or
 * logging. */
#include <inttypes.h>

#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/link_rank.h"

static struct diagnose_name_list nodes_with_status(
        struct model *m, const struct elect_node_result *node_results, enum eligibility_status status)
{
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (node_results[i].status == status)
                        diagnose_add_name(&l, m->tables->nodes[i].name);
        return l;
}

/* Returns a clause that explains why the nodes in @l are not candidates. */
static const char *describe_ineligible(
        struct model *m, enum eligibility_status status, const struct diagnose_name_list *l)
{
        const char *names = diagnose_names_text(l);
        bool one = l->n == 1;

        switch (status) {
        case NODE_OTHER_NODES_IP: return "the IP is a node's own address, which no other node may announce";
        case NODE_NO_SPEAKER: return bounded_printf(m->arena, "no running speaker on %s", names);
        case NODE_NETWORK_UNAVAILABLE:
                return bounded_printf(
                        m->arena, "%s %s the condition NetworkUnavailable", names, one ? "has" : "have");
        case NODE_EXCLUDED:
                return bounded_printf(
                        m->arena, "%s %s the label " NODE_EXCLUDE_LABEL, names, one ? "has" : "have");
        case NODE_NOT_COVERED:
                return bounded_printf(m->arena, "no L2Advertisement of the pool selects %s", names);
        case NODE_NO_LOCAL_ENDPOINT:
                return bounded_printf(
                        m->arena, "externalTrafficPolicy is Local and no ready endpoint is on %s", names);
        default: return bounded_printf(m->arena, "%s: %s", names, eligibility_status_message(status));
        }
}

/* Returns the advice that makes nodes with this status eligible, or nullptr. */
static const char *fix_ineligible(struct model *m, enum eligibility_status status, const struct ip *ip)
{
        switch (status) {
        case NODE_NO_SPEAKER: return diagnose_advise_missing_speaker(m, ip);
        case NODE_NETWORK_UNAVAILABLE: return "Check the network plugin (CNI) on those nodes";
        case NODE_EXCLUDED: return "Remove the label, or set the chart value speaker.ignoreExcludeLB=true";
        case NODE_NOT_COVERED: return "Correct the nodeSelectors of the L2Advertisement";
        case NODE_NO_LOCAL_ENDPOINT:
                return "Run a Pod on an eligible node, or set externalTrafficPolicy to Cluster";
        default: return nullptr;
        }
}

const char *l2_explain_no_candidate(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct elect_node_result *node_results = a->l2.election.node_results;
        struct model *m = ctx->model;
        const char *text = "";

        if (m->tables->n_nodes == 0)
                return snapshot_knows(m->snap, SNAP_NODE) ? "the cluster has no node" : "no node is known";
        if (m->speakers_known && m->n_alive_speakers == 0)
                return diagnose_no_speaker(m);
        for (enum eligibility_status status = NODE_OTHER_NODES_IP; status < NODE_IP_NOT_ANNOUNCED; status++) {
                struct diagnose_name_list l = nodes_with_status(m, node_results, status);

                if (l.n == 0)
                        continue;
                text = bounded_printf(
                        m->arena, "%s%s%s", text, text[0] ? "; " : "", describe_ineligible(m, status, &l));
                /* The nodes with the last status have passed the most checks, so one change makes them
                 * eligible. */
                ctx->fix = fix_ineligible(m, status, &a->claim->ip);
        }
        return bounded_printf(m->arena, "no eligible node: %s", text);
}

void l2_note_unusable_nodes(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        static const enum eligibility_status statuses[] = { NODE_EXCLUDED, NODE_NETWORK_UNAVAILABLE,
                NODE_NO_SPEAKER };
        struct model *m = ctx->model;
        struct diagnose_name_list without_link = { .model = m }, unfit = { .model = m };
        const char *link = nullptr, *fault = nullptr;

        for (size_t i = 0; i < ARRAY_LEN(statuses); i++) {
                struct diagnose_name_list l = nodes_with_status(m, a->l2.election.node_results, statuses[i]);

                if (l.n > 0)
                        diagnose_add_finding(ctx, DIAGNOSE_NOTE, describe_ineligible(m, statuses[i], &l));
        }
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct elect_node_result *p = &a->l2.election.node_results[i];
                const char *text;

                if (p->status != NODE_ELIGIBLE || i == a->l2.election.owner ||
                        link_rank_classify(m, &a->l2.election, &a->claim->ip, i) == LINK_RANK_NO_IFACE)
                        continue;
                text = l2_describe_link_problem(m, a, i);
                if (text) {
                        diagnose_add_name(&without_link, m->tables->nodes[i].name);
                        link = text;
                        continue;
                }
                text = l2_describe_fault(m, a, i);
                if (text) {
                        diagnose_add_name(&unfit, m->tables->nodes[i].name);
                        fault = text;
                }
        }
        if (unfit.n > 1)
                fault = bounded_printf(m->arena, "%s cannot take the IP over", diagnose_names_text(&unfit));
        if (without_link.n > 1)
                link = bounded_printf(m->arena, "%s have no working interface for the IP",
                        diagnose_names_text(&without_link));
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, link);
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, fault);
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, l2_describe_blocked_port(m));
}

static const char *with_weight(struct model *m, const char *text, const struct elect_node_result *p)
{
        return p->score != 0 ? bounded_printf(m->arena, "%s, preference weight %" PRId64, text, p->score)
                             : text;
}

/* Describes a node that is eligible but has no place in the failover order. */
static const char *describe_unranked(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        if (m->speakers[node].is_legacy)
                return "runs MetalLB's speaker, which announces only if it wins the election";
        if (link_rank_classify(m, &a->l2.election, &a->claim->ip, node) == LINK_RANK_NO_IFACE)
                return "has none of the L2Advertisement's interfaces";
        return l2_describe_fault(m, a, node);
}

static const char *describe_role(const struct elect_node_result *p)
{
        if (p->is_fallback)
                return p->is_tainted
                        ? "last resort, because an L2Advertisement avoids its taint"
                        : "last resort, because other nodes can serve more of the Services that share the IP";
        if (p->is_tainted)
                return "eligible despite its taint, because no better node is";
        return p->rank == 1 ? "first choice" : "standby";
}

static const char *describe_ranked(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct elect_node_result *p = &a->l2.election.node_results[node];
        const struct model_speaker *s = &m->speakers[node];
        const char *text = with_weight(m, describe_role(p), p);
        const char *fault = l2_describe_fault(m, a, node);

        if (s->is_restarting)
                text = bounded_printf(m->arena, "%s, its speaker is restarting", text);
        else if (link_rank_is_held(m, &a->l2.election, node) && !s->report->no_failback)
                text = bounded_printf(m->arena, "%s, failback delay ends in %" PRId64 "s", text,
                        s->report->failback_until_s - m->snap->now_s);
        return fault ? bounded_printf(m->arena, "%s, but %s", text, fault) : text;
}

const char *diagnose_describe_candidate(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct elect_node_result *p = &a->l2.election.node_results[node];

        if (p->status == NODE_IP_NOT_ANNOUNCED)
                return "eligible, but the IP is not announced";
        if (p->status == NODE_EXCLUDED)
                return "excluded by label " NODE_EXCLUDE_LABEL;
        if (p->status > NODE_ELIGIBLE)
                return with_weight(m, eligibility_status_message(p->status), p);
        return p->rank == 0 ? describe_unranked(m, a, node) : describe_ranked(m, a, node);
}

const char *diagnose_fitness_name(const struct model *m, const struct diagnose_address_result *a, size_t node)
{
        if (a->l2.election.node_results[node].status > NODE_ELIGIBLE)
                return nullptr;
        if (!m->speakers[node].report || m->speakers[node].is_legacy)
                return "unknown";
        return fitness_name(link_rank_fitness(m, &a->l2.election, &a->claim->ip, node));
}

const char *diagnose_selecting_l2advs(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        struct diagnose_name_list names = { .model = m };

        for (size_t i = 0; a->pool && i < a->pool->n_l2advs; i++) {
                const struct cluster_l2adv *l2adv = a->pool->l2advs[i];
                const bool selects_service =
                        selector_list_matches(&l2adv_of(*l2adv->object)->service_selectors,
                                &a->claim->service->object->meta.labels);

                if (selects_service && elect_bit(l2adv->elect.selected_nodes, node))
                        diagnose_add_name(&names, (*l2adv->object)->name);
        }
        return names.n > 0 ? diagnose_names_text(&names) : nullptr;
}
