/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that finds out whether the speakers use spread groups. Pure: no I/O, clock or logging. */
#include "common/diagnose/internal.h"

/* Returns why @s keeps spread groups off, or NULL. */
static const char *describe_speaker(struct model *m, const struct model_speaker *s)
{
        const struct nodereport *r = s->report;

        if (r && !r->has_memberlist)
                return "memberlist is disabled. Set the chart value speaker.memberlist.enabled=true";
        if (r ? r->spread != NODEREPORT_SPREAD_OFF || !r->joined : !s->is_legacy)
                return NULL;
        return arena_printf(m->arena,
                "the speaker on %s does not use them. Upgrade it, and do not set --spread-groups=false",
                s->node);
}

const char *model_why_spread_is_off(struct model *m)
{
        const enum snapshot_list_state states = m->snap->lists[SNAP_CONFSTATE].state;
        const char *cause = NULL;
        bool on = false, waiting = false;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const char *text = cause && !s->alive ? NULL : describe_speaker(m, s);

                if (text && s->alive)
                        return text;
                cause = cause ? cause : text;
                on |= s->alive && s->report && s->report->spread == NODEREPORT_SPREAD_ON;
                waiting |= s->alive && s->report && s->report->spread == NODEREPORT_SPREAD_WAITING;
        }
        if (!on && !waiting && m->n_speaker_pods > 0 && (states == SNAP_KNOWN || states == SNAP_NOT_SERVED))
                return "no running speaker reports that it uses them";
        if (!waiting || (on && !cause))
                return NULL;
        return cause ? cause
                     : "a speaker that does not use them ran within the last hour. Upgrade it, or wait";
}
