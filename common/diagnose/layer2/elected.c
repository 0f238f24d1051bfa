/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the result of an election with what the speakers report: the IP is announced, fails over, or waits
 * for the elected node. Pure: no I/O, clock or logging. */

#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/link_rank.h"

/* Uses the elected speaker's report to explain why it does not announce @ip yet. */
static const char *describe_delay(struct model *m, const struct nodereport *r, const struct ip *ip)
{
        const char *blocked_port = l2_describe_blocked_port(m);

        for (size_t i = 0; r && i < r->n_blocked; i++)
                if (ip_equal(&r->blocked[i].ip, ip) && r->blocked[i].reason == NODEREPORT_BLOCKED_BY_PEER)
                        return bounded_printf(m->arena, "another node (%s) still announces it%s%s",
                                r->blocked[i].node[0] ? r->blocked[i].node
                                                      : diagnose_format_mac(m->arena, r->blocked[i].mac),
                                blocked_port ? ": " : "", blocked_port ? blocked_port : "");
        if (r && r->has_memberlist && r->leaving)
                return "its speaker is shutting down";
        if (r && diagnose_is_joining(r))
                return "its speaker is still joining the memberlist cluster";
        if (r && r->failback_until_s > m->snap->now_s)
                return "its speaker is waiting for the failback delay to end";
        return "no speaker has reported announcing it yet";
}

/* Returns true for a ready speaker without a ConfigurationState. MetalLB speakers before 0.14.6 do not report
 * what they announce. */
static bool lacks_status_reporting(const struct model *m, const struct model_speaker *s)
{
        const bool is_known = snapshot_knows(m->snap, SNAP_CONFSTATE) ||
                m->snap->lists[SNAP_CONFSTATE].state == SNAP_NOT_SERVED;

        return s->pod && s->pod->ready && !s->state && is_known;
}

/* Describes an IP whose announcer has no fault, and says why the announcer is not the elected node. */
static const char *describe_announced(struct model *m, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        const char *text = bounded_printf(m->arena, "%s is announced by %s", a->text, a->l2.announcer);

        if (e->first != SIZE_MAX && e->first != e->owner && !m->speakers[e->first].is_restarting)
                return bounded_printf(
                        m->arena, "%s, although %s ranks first", text, m->speakers[e->first].node);
        if (!link_rank_is_held(m, e, e->result.chosen))
                return text;
        if (m->speakers[e->result.chosen].report->no_failback)
                return bounded_printf(
                        m->arena, "%s; %s does not fail back (--failback-delay=never)", text, a->l2.elected);
        return bounded_printf(m->arena, "%s until the failback delay of %s ends", text, a->l2.elected);
}

bool l2_owner_is_restarting(const struct model *m, const struct model_election *e)
{
        return e->owner != SIZE_MAX && m->speakers[e->owner].is_restarting;
}

/* Returns true if the lack of a report means that no node announces the Service. */
static bool announcers_are_known(const struct diagnose_context *ctx)
{
        return snapshot_knows(ctx->model->snap, SNAP_L2STATUS) || ctx->result->service->reported_unannounced;
}

/* Diagnoses an IP that a node reports announcing. */
static void diagnose_announced(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;
        /* A fault of the owner affects clients, so it takes precedence over one of the elected node. */
        const bool owner_has_fault = e->owner != SIZE_MAX && l2_describe_fault(m, a, e->owner);
        const size_t node = owner_has_fault ? e->owner : e->result.chosen;
        const char *fault = l2_describe_fault(m, a, node);

        if (!fault) {
                diagnose_add_finding(ctx, DIAGNOSE_OK, describe_announced(m, a));
                return;
        }
        ctx->fix = l2_fix_fault(m, a, node);
        diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                bounded_printf(m->arena, "%s is announced by %s, but %s", a->text, a->l2.announcer, fault));
}

/* Diagnoses an IP that moves to the first node of the failover order, because the elected node has @fault. */
static void diagnose_failover(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *fault)
{
        struct model *m = ctx->model;
        const struct model_speaker *successor = &m->speakers[a->l2.election.first];
        const char *text =
                bounded_printf(m->arena, "%s: %s, so it fails over to %s", a->text, fault, successor->node);

        if (announcers_are_known(ctx))
                text = bounded_printf(
                        m->arena, "%s, but %s", text, describe_delay(m, successor->report, &a->claim->ip));
        else
                text = bounded_printf(
                        m->arena, "%s; whether %s announces it is not known", text, successor->node);
        diagnose_add_finding(ctx, DIAGNOSE_WARNING, text);
}

/* Diagnoses an IP whose elected node has no fault but has not reported announcing it. */
static void diagnose_unreported(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_speaker *s = &m->speakers[a->l2.election.result.chosen];
        const bool is_known = announcers_are_known(ctx);

        if (is_known && s->is_isolated)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(m->arena, "%s: %s is elected, but %s", a->text, s->node,
                                l2_describe_blocked_port(m)));
        else if (lacks_status_reporting(m, s))
                diagnose_add_finding(ctx, DIAGNOSE_OK,
                        bounded_printf(m->arena,
                                "%s is assigned to %s, whose speaker does not report what it announces",
                                a->text, s->node));
        else if (is_known)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(m->arena, "%s: %s is elected, but %s", a->text, s->node,
                                describe_delay(m, s->report, &a->claim->ip)));
        else
                diagnose_add_finding(
                        ctx, DIAGNOSE_OK, bounded_printf(m->arena, "%s is assigned to %s", a->text, s->node));
}

/* Diagnoses an IP that no node reports announcing. */
static void diagnose_unannounced(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;
        const size_t elected = e->result.chosen;
        const bool has_successor = e->first != SIZE_MAX && e->first != elected;
        /* A node that is first in spite of its fault still starts to announce, unless its link is down. */
        const char *fault = e->first == elected ? l2_describe_link_problem(m, a, elected)
                                                : l2_describe_fault(m, a, elected);

        if (!fault) {
                diagnose_unreported(ctx, a);
        } else if (has_successor) {
                diagnose_failover(ctx, a, fault);
        } else {
                ctx->fix = l2_fix_fault(m, a, elected);
                diagnose_add_not_announced(ctx, a, fault);
        }
}

void l2_diagnose_elected(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;

        if (l2_check_replies(ctx, a))
                return;
        if (l2_owner_is_restarting(m, e))
                diagnose_add_finding(ctx, DIAGNOSE_OK,
                        bounded_printf(m->arena, "%s stays on %s while the speaker on that node restarts",
                                a->text, m->speakers[e->owner].node));
        else if (a->l2.announcer[0] != '\0')
                diagnose_announced(ctx, a);
        else
                diagnose_unannounced(ctx, a);
}
