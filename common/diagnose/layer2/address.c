/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the election for one IP of a Service, and chooses the diagnosis by its result. Pure: no I/O, clock or
 * logging. */

#include "common/diagnose/layer2/internal.h"

int diagnose_l2_elect(struct model *m, struct diagnose_address_result *a)
{
        const struct model_claim *c = a->claim;
        struct diagnose_l2_result *l2 = &a->l2;
        int r = model_elect(m, m->arena, c->address, c->service, &l2->election);

        if (r < 0)
                return r;
        l2->reason = model_claim_reason(&l2->election, c);
        l2->elected = l2->announcer = "";
        if (l2->election.result.chosen != SIZE_MAX)
                l2->elected = m->tables->nodes[l2->election.result.chosen].name;
        /* Announcers are reported per Service, not per IP. If no node is elected for this IP, any reported
         * node is taken to announce another IP of the Service. */
        if (l2->reason == REASON_ANNOUNCED)
                l2->announcer = model_announcer(m, c->service, ANNOUNCEMENT_LAYER2, l2->elected);
        return 0;
}

const char *diagnose_l2_condition_reason(const struct model *m, const struct diagnose_address_result *a)
{
        if (a->l2.announcer[0] != '\0')
                return "Announced";
        if (a->l2.reason == REASON_ANNOUNCED)
                return l2_owner_is_restarting(m, &a->l2.election) ? "SpeakerRestarting" : "NotTaken";
        if (a->l2.reason == REASON_NO_ADVERTISEMENT)
                return "NoAdvertisement";
        return m->speakers_known && m->n_alive_speakers == 0 ? "NoSpeaker" : "NoNode";
}

/* Diagnoses an IP for which no node was elected. The IP may still be announced, because running speakers keep
 * using the last valid version of an L2Advertisement that has become invalid. */
static void diagnose_not_elected(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const char *invalid = l2_describe_invalid_l2adv(m, a->pool), *cause;
        const bool has_invalid_l2adv = invalid[0] != '\0';

        if (a->l2.reason == REASON_NO_ADVERTISEMENT)
                cause = l2_explain_no_l2adv(ctx, a->pool);
        else
                cause = bounded_printf(m->arena, "%s%s", l2_explain_no_candidate(ctx, a), invalid);
        if (has_invalid_l2adv)
                ctx->fix = "Correct that L2Advertisement";
        if (has_invalid_l2adv && ctx->result->service->n_claims == 1)
                a->l2.announcer = model_announcer(m, ctx->result->service, ANNOUNCEMENT_LAYER2, "");
        if (a->l2.announcer[0] != '\0')
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(m->arena,
                                "%s is announced by %s, but only until the speakers restart: %s", a->text,
                                a->l2.announcer, cause));
        else
                diagnose_add_not_announced(ctx, a, cause);
}

/* Adds a note if the elected node is not eligible for every Service on the IP. The IP has one owner, so that
 * node also gets the traffic of the others. */
static void note_unserved_sharers(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        size_t n_served = e->node_results[e->result.chosen].n_served;

        if (n_served < e->n_active)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(ctx->model->arena,
                                "no node is eligible for all Services that share %s, and %s is eligible for %zu of %zu",
                                a->text, a->l2.elected, n_served, e->n_active));
}

static bool is_off_subnet(const struct model *m, const struct ip *ip)
{
        return pool_lint_subnets_known(&m->subnets) && !pool_lint_find_subnet(&m->subnets, ip);
}

const char *diagnose_l2_describe_broadcast(struct model *m, const struct ip *ip)
{
        char text[IP_TEXT_MAX], network[IP_TEXT_MAX];
        struct ip broadcast;

        for (size_t i = 0; i < m->subnets.n; i++) {
                const struct pool_lint_subnet *s = &m->subnets.v[i];
                const bool is_broadcast = pool_lint_broadcast(s, &broadcast) && ip_equal(ip, &broadcast);

                if (is_broadcast)
                        return bounded_printf(m->arena,
                                "%s is the broadcast address of the nodes' subnet %s/%u, so clients there cannot reach it. Remove it from spec.addresses of the pool",
                                ip_format(ip, text), ip_format(&s->prefix.ip, network), s->prefix.len);
        }
        return nullptr;
}

static void add_notes(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        bool is_routed = a->uses_bgp || pool_of(*a->pool->object)->is_routed;

        diagnose_add_finding(ctx, DIAGNOSE_WARNING, diagnose_l2_describe_broadcast(m, &a->claim->ip));
        l2_warn_unselected(ctx, a);
        note_unserved_sharers(ctx, a);
        if (!is_routed && is_off_subnet(m, &a->claim->ip))
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(m->arena,
                                "%s is outside every node's subnet, so clients need a route to it", a->text));
        if (a != ctx->result->addresses)
                return;
        /* The notes about nodes are about the whole Service, so only its first IP adds them. */
        ctx->claim = nullptr;
        l2_note_unusable_nodes(ctx, a);
        l2_note_slow_failover(ctx, a);
        ctx->claim = a->claim;
}

void diagnose_l2_address(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        if (a->l2.reason == REASON_ANNOUNCED) {
                l2_diagnose_elected(ctx, a);
                add_notes(ctx, a);
        } else {
                diagnose_not_elected(ctx, a);
        }
        if (a->l2.announcer[0] != '\0')
                (void)announcement_add_node(
                        &a->announcers, ctx->model->arena, ANNOUNCEMENT_LAYER2, a->l2.announcer);
}

void diagnose_l2_spread_group(struct diagnose_context *ctx)
{
        struct model *m = ctx->model;
        const char *problem = spread_groups_problem(m->groups, ctx->service);

        /* The controller, which brings its own index, reports these problems as events instead. */
        if (ctx->result->n_addresses == 0 || !spread_group_name(ctx->service) || m->groups != &m->own_groups)
                return;
        if (problem)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING, problem);
        else if (m->spread_off)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(m->arena, "spread groups are off: %s", m->spread_off));
        else if (m->snap->lists[SNAP_SERVICE].partial)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        "the other Services of its spread group cannot be listed, so the real order of the nodes may differ");
}
