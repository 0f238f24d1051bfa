/* SPDX-License-Identifier: Apache-2.0 */
/* Implements find.h. Pure: no I/O, clock or logging. */
#include "cli/reclaim/find.h"

#include <string.h>

#include "common/api/bgpadv.h"
#include "common/api/l2adv.h"

bool reclaim_name_matches(const struct reclaim_name *name, const struct object *o)
{
        return strcmp(name->name, o->name) == 0 && (!name->ns || strcmp(name->ns, o->ns) == 0);
}

static struct reclaim_input input_of(
        const struct model *m, const struct reclaim_selection *selection, const struct object *o)
{
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", o->ns);
        const bool is_in_namespace = !selection->ns || strcmp(selection->ns, o->ns) == 0;
        struct reclaim_input x = { .in = { service_of(o), ns ? &ns->labels : nullptr } };

        for (size_t i = 0; i < selection->n_names; i++)
                x.is_named |= reclaim_name_matches(&selection->names[i], o);
        x.is_selected = selection->n_names > 0 ? x.is_named : is_in_namespace;
        return x;
}

const char *reclaim_format_selection(struct model *m, const struct reclaim_selection *selection)
{
        CLEANUP(buf_fini) struct buf b = {};

        if (selection->n_names == 0)
                return selection->ns ? bounded_printf(m->arena, "-n %s", selection->ns) : "-A";
        for (const struct reclaim_name *x = selection->names; x < selection->names + selection->n_names; x++)
                if (x->ns)
                        buf_addf(&b, " %s/%s", x->ns, x->name);
                else
                        buf_addf(&b, " %s", x->name);
        return bounded_printf(m->arena, "%s%s", buf_str(&b) + 1, selection->ns ? "" : " -A");
}

/* ---- advertisements ---- */

bool reclaim_has_l2adv(const struct model *m, const struct service *s, const char *pool)
{
        const struct object *p = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, pool);

        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV) {
                const struct l2adv *adv = l2adv_of(o);
                const bool selects = p && !adv->error && l2adv_selects_pool(adv, p) &&
                        selector_list_matches(&adv->service_selectors, &s->meta.labels);

                if (selects)
                        return true;
        }
        return false;
}

static bool is_advertised(const void *ctx, const struct service *s, const char *pool)
{
        const struct model *m = ctx;
        const struct object *p = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, pool);

        SNAPSHOT_FOREACH (o, m->snap, SNAP_BGPADV) {
                const struct bgpadv *adv = bgpadv_of(o);
                const bool selects = p && !adv->error && bgpadv_selects_pool(adv, p) &&
                        selector_list_matches(&adv->service_selectors, &s->meta.labels);

                if (selects)
                        return true;
        }
        return reclaim_has_l2adv(m, s, pool);
}

/* ---- queries ---- */

/* The caller frees the result, which has an element for each Service. */
static struct reclaim_input *collect_inputs(const struct model *m, const struct reclaim_selection *selection)
{
        const struct snapshot_list *l = &m->snap->lists[SNAP_SERVICE];
        struct reclaim_input *v = xcalloc(l->n + 1, sizeof(*v));

        for (size_t i = 0; i < l->n; i++)
                v[i] = input_of(m, selection, l->v[i]);
        return v;
}

static struct reclaim_query query_of(
        struct model *m, const struct reclaim_input *v, struct reclaim_period period)
{
        if (!m->ipam)
                model_load_ipam(m);
        return (struct reclaim_query){ m->ipam, v, m->snap->lists[SNAP_SERVICE].n, period, is_advertised, m };
}

struct reclaim_moves reclaim_find(struct model *m, const struct reclaim_selection *selection)
{
        CLEANUP(freep) struct reclaim_input *v = collect_inputs(m, selection);
        const struct reclaim_query query = query_of(m, v, selection->period);

        return reclaim_find_moves(m->arena, &query);
}

struct reclaim_changes reclaim_find_undoable(
        struct model *m, const struct reclaim_selection *selection, const struct reclaim_moves *moves)
{
        CLEANUP(freep) struct reclaim_input *v = collect_inputs(m, selection);
        const struct reclaim_query query = query_of(m, v, selection->period);
        struct reclaim_input *input = v;

        for (const struct reclaim_move *x = moves->v; x < moves->v + moves->n; x++) {
                while (input->in.service != x->service)
                        input++;
                input->is_selected = true;
        }
        return reclaim_find_changes(m->arena, &query, RECLAIM_REVERTED_LOSSES);
}

bool reclaim_any_loss(const struct model *m, struct reclaim_period period)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_SERVICE)
                if (reclaim_has_loss(service_of(o), period))
                        return true;
        return false;
}

struct reclaim_changes reclaim_find_recent(struct model *m, const char *ns)
{
        const struct reclaim_selection selection = { .ns = ns,
                .period = reclaim_recent_period(m->snap->now_s) };
        const bool may_find = !m->snap->lists[SNAP_SERVICE].partial && reclaim_any_loss(m, selection.period);

        if (!may_find)
                return (struct reclaim_changes){};
        CLEANUP(freep) struct reclaim_input *v = collect_inputs(m, &selection);
        const struct reclaim_query query = query_of(m, v, selection.period);

        return reclaim_find_changes(m->arena, &query, RECLAIM_ALL_LOSSES);
}
