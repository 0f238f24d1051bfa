/* SPDX-License-Identifier: Apache-2.0 */
/* Implements find.h. Pure: no I/O, clock or logging. */
#include "cli/reclaim/find.h"

#include <string.h>

bool reclaim_name_matches(const struct reclaim_name *name, const struct object *o)
{
        return strcmp(name->name, o->name) == 0 && (!name->ns || strcmp(name->ns, o->ns) == 0);
}

static struct reclaim_input input_of(
        const struct model *m, const struct reclaim_selection *selection, const struct object *o)
{
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", o->ns);
        const bool is_in_namespace = !selection->ns || strcmp(selection->ns, o->ns) == 0;
        struct reclaim_input x = { .in = { service_of(o), ns ? &ns->labels : NULL } };

        for (size_t i = 0; i < selection->n_names; i++)
                x.is_named |= reclaim_name_matches(&selection->names[i], o);
        x.is_selected = selection->n_names > 0 ? x.is_named : is_in_namespace;
        return x;
}

struct reclaim_moves reclaim_find(struct model *m, const struct reclaim_selection *selection)
{
        const struct snapshot_list *l = &m->snap->lists[SNAP_SERVICE];
        CLEANUP(freep) struct reclaim_input *v = xcalloc(l->n + 1, sizeof(*v));

        for (size_t i = 0; i < l->n; i++)
                v[i] = input_of(m, selection, l->v[i]);
        model_load_ipam(m);
        return reclaim_find_moves(m->arena, m->ipam, v, l->n, selection->since_s);
}

struct reclaim_moves reclaim_find_default(struct model *m)
{
        const struct reclaim_period period = reclaim_default_period(m->snap->now_s);
        const bool knows_holders = !m->snap->lists[SNAP_SERVICE].partial;
        bool has_loss = false;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_SERVICE)
                has_loss = has_loss || reclaim_has_loss(service_of(o), period);
        return has_loss && knows_holders
                ? reclaim_find(m, &(struct reclaim_selection){ .since_s = period.since_s })
                : (struct reclaim_moves){ .n = 0 };
}

const char *reclaim_format_advice(struct model *m, const struct reclaim_move *x)
{
        char ip[IP_TEXT_MAX];

        if (x->obstacle != RECLAIM_NONE)
                return NULL;
        return bounded_printf(m->arena,
                "it can have %s, which a change of the configuration took from %s. If that change was a mistake, run "
                "`kubectl metallb reclaim -A`",
                ip_format(&x->to, ip), x->lost_s > 0 ? "it" : "a Service that shares its IP");
}
