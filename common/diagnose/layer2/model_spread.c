/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that finds out whether the speakers use spread groups, and on which nodes. Pure: no I/O,
 * clock or logging. */
#include "common/diagnose/layer2/model_spread.h"

/* Returns why @s keeps spread groups off, or nullptr. */
static const char *describe_speaker(struct model *m, const struct model_speaker *s)
{
        const struct nodereport *r = s->report;

        if (r && !r->has_memberlist)
                return "memberlist is disabled. Set the chart value speaker.memberlist.enabled=true";
        if (r ? r->spread != NODEREPORT_SPREAD_OFF || !r->joined : !s->is_legacy)
                return nullptr;
        return bounded_printf(m->arena,
                "the speaker on %s does not use them. Upgrade it, and do not set --spread-groups=false",
                s->node);
}

/* Returns why the first speaker that is @alive, or is not, keeps spread groups off; or nullptr. */
static const char *find_cause(struct model *m, bool alive)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const char *text =
                        m->speakers[i].alive == alive ? describe_speaker(m, &m->speakers[i]) : nullptr;

                if (text)
                        return text;
        }
        return nullptr;
}

static bool any_speaker_reports(const struct model *m, enum nodereport_spread state)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                if (s->alive && s->report && s->report->spread == state)
                        return true;
        }
        return false;
}

const char *model_why_spread_is_off(struct model *m)
{
        const enum snapshot_list_state states = m->snap->lists[SNAP_CONFSTATE].state;
        const bool expects_reports =
                m->n_speaker_pods > 0 && (states == SNAP_KNOWN || states == SNAP_NOT_SERVED);
        const bool is_on = any_speaker_reports(m, NODEREPORT_SPREAD_ON);
        const char *cause = find_cause(m, true);

        if (cause)
                return cause;
        if (!any_speaker_reports(m, NODEREPORT_SPREAD_WAITING))
                return !is_on && expects_reports ? "no running speaker reports that it uses them" : nullptr;
        cause = find_cause(m, false);
        if (cause)
                return cause;
        return is_on ? nullptr
                     : "a speaker that does not use them ran within the last hour. Upgrade it, or wait";
}

/* Returns the report of @s if that speaker is alive and uses spread groups, otherwise nullptr. */
static const struct nodereport *spread_report(const struct model_speaker *s)
{
        bool uses_groups = s->alive && s->report && s->report->spread == NODEREPORT_SPREAD_ON;

        return uses_groups ? s->report : nullptr;
}

static bool groups_use_all_nodes(const struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = spread_report(&m->speakers[i]);
                bool uses_all = r && !r->spreads_over_speakers;

                if (uses_all)
                        return true;
        }
        return !m->speakers_known;
}

/* A ConfigurationState can outlive its Pod, so it counts only if the Pods are unknown. */
static bool has_speaker(const struct model *m, const struct model_speaker *s)
{
        if (s->alive)
                return true;
        if (s->is_restarting)
                return true;
        return m->n_speaker_pods > 0 ? s->pod != nullptr : s->state != nullptr;
}

static void count_absent_speakers(struct model *m, const struct nodereport *r)
{
        for (size_t i = 0; r && i < r->n_absent; i++) {
                const struct model_speaker *s = model_find_speaker(m, r->absent[i]);

                if (s)
                        m->tables->nodes[s - m->speakers].outside_spread = false;
        }
}

void model_mark_spread_nodes(struct model *m)
{
        if (groups_use_all_nodes(m))
                return;
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                m->tables->nodes[i].outside_spread = !has_speaker(m, &m->speakers[i]);
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                count_absent_speakers(m, spread_report(&m->speakers[i]));
}
