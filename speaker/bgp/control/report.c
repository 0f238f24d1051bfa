/* SPDX-License-Identifier: Apache-2.0 */
/* Implements report.h. */
#include "speaker/bgp/control/report.h"

static void add_problems(struct nodereport_bgp *bgp, const struct bgp_report_input *in, struct arena *a)
{
        bgp->problems = arena_calloc(a, NODEREPORT_PROBLEMS_MAX, sizeof(*bgp->problems));
        if (bgp->pauses_rollout)
                bgp->problems[bgp->n_problems++] = arena_dup(a, in->pause);
        if (in->unreadable[0] != '\0')
                bgp->problems[bgp->n_problems++] = arena_dup(a, in->unreadable);
        if (in->write_error < 0)
                bgp->problems[bgp->n_problems++] =
                        arena_printf(a, "the speaker cannot write %s, which does not affect its routes; %s",
                                resource_bgp_statuses.plural, kube_error_hint(in->write_error));
        if (in->is_over_limit)
                bgp->problems[bgp->n_problems++] =
                        "some Services are not announced, because of the limit on prefixes or "
                        "on communities; see their announceFailed events";
}

/* The next speaker needs the report to tell which sessions it has lost. The first speaker that an update replaces gets
 * no notice, so a report with a session that is down is always kept. */
static enum control_keeping keeping_of(const struct nodereport_bgp *bgp)
{
        for (size_t i = 0; i < bgp->n_sessions; i++)
                if (bgp->sessions[i].state >= NODEREPORT_SESSION_DOWN)
                        return CONTROL_KEEP_ALWAYS;
        return bgp->n_sessions > 0 ? CONTROL_KEEP_DURING_UPDATE : CONTROL_KEEP_NEVER;
}

void bgp_report_update(
        struct bgp_report *r, const struct bgp_report_input *in, const struct control_host *host)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_bgp bgp = { .mode = bgp_mode_name(in->mode),
                .is_starting = in->is_starting,
                .expects_session = in->expects_session,
                .pauses_rollout = in->pause[0] != '\0',
                .lacks_statuses = in->write_error < 0 };

        r->is_stale = false;
        add_problems(&bgp, in, a);
        bgp_peers_report(in->peers, &bgp, a);
        if (!bgp_report_pace_offer(&r->pace, &bgp, uv_now(host->loop)))
                return;
        (void)arena_free(r->arena);
        r->arena = TAKE(a);
        node_reporter_report(host->node_reporter)->bgp = bgp;
        control_keep_report(host->control, keeping_of(&bgp));
        node_reporter_schedule(host->node_reporter);
}

uint64_t bgp_report_deadline(const struct bgp_report *r)
{
        return r->is_stale ? 0 : bgp_report_pace_deadline(&r->pace);
}

void bgp_report_fini(struct bgp_report *r)
{
        r->arena = arena_free(r->arena);
}
