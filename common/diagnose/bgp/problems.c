/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the problems that the speakers report. A router that is down affects every node alike, so equal problems
 * are merged. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/diagnose/bgp/internal.h"

void diagnose_bgp_add_problem(struct diagnose_bgp_problems *l, enum diagnose_level level, const char *kind,
        const char *name, const char *text)
{
        struct diagnose_bgp_problem *p;

        if (bounded_is_full(l->model->arena))
                return;
        p = arena_calloc(l->model->arena, 1, sizeof(*p));
        *p = (struct diagnose_bgp_problem){ level, kind, name, text, nullptr };
        *(l->last ? &l->last->next : &l->first) = p;
        l->last = p;
        l->n++;
}

struct diagnose_bgp_group { /* The nodes that have the same problem. */
        UT_hash_handle hh;
        enum diagnose_level level;
        const char *peer; /* "" for a problem of the whole speaker. */
        const char *text;
        struct diagnose_name_list nodes;
};

struct diagnose_bgp_groups {
        struct model *model;
        struct diagnose_bgp_group *table;
};

static void add_to_group(struct diagnose_bgp_groups *groups, enum diagnose_level level, const char *node,
        const char *peer, const char *text)
{
        struct model *m = groups->model;
        const char *key = bounded_printf(m->arena, "%d/%s/%s", (int)level, peer, text);
        struct diagnose_bgp_group *g;

        HASH_FIND_STR(groups->table, key, g);
        if (!g) {
                g = arena_calloc(m->arena, 1, sizeof(*g));
                *g = (struct diagnose_bgp_group){
                        .level = level, .peer = peer, .text = text, .nodes.model = m
                };
                HASH_ADD_KEYPTR(hh, groups->table, key, strlen(key), g);
        }
        diagnose_add_name(&g->nodes, node);
}

/* Moves the groups to @l. Each text starts with @prefix and the nodes. */
static void flush_groups(
        struct diagnose_bgp_problems *l, struct diagnose_bgp_groups *groups, const char *prefix)
{
        for (const struct diagnose_bgp_group *g = groups->table; g; g = g->hh.next) {
                const char *text = bounded_printf(l->model->arena, "%s %s%s%s", prefix,
                        diagnose_names_text(&g->nodes), g->text[0] ? ": " : "", g->text);

                if (g->peer[0] != '\0')
                        diagnose_bgp_add_problem(l, g->level, "BGPPeer", g->peer, text);
                else
                        diagnose_bgp_add_problem(l, g->level, "Pod", "speaker", text);
        }
        HASH_CLEAR(hh, groups->table);
}

static void add_report(struct diagnose_bgp_groups *groups, const char *node, const struct nodereport_bgp *bgp)
{
        for (size_t i = 0; i < bgp->n_problems; i++)
                add_to_group(groups, DIAGNOSE_WARNING, node, "", bgp->problems[i]);
        for (size_t i = 0; i < bgp->n_sessions; i++) {
                const struct nodereport_session *s = &bgp->sessions[i];
                bool lacks_bfd = s->state == NODEREPORT_SESSION_ESTABLISHED && s->bfd == NODEREPORT_BFD_DOWN;

                if (s->warning[0] != '\0')
                        add_to_group(groups, DIAGNOSE_WARNING, node, s->peer, s->warning);
                else if (lacks_bfd)
                        add_to_group(groups, DIAGNOSE_WARNING, node, s->peer,
                                "BFD is down, so only the hold timer detects a failure. Enable BFD for the neighbor on the router, and open UDP port 3784 (multihop: 4784)");
        }
}

void diagnose_bgp_speaker_problems(struct diagnose_bgp_problems *l)
{
        struct diagnose_bgp_groups groups = { .model = l->model };

        if (!l->model->bgp.is_used) /* Missing permissions for BGP do no harm then. */
                return;
        for (size_t i = 0; i < l->model->tables->n_nodes; i++) {
                const struct model_speaker *s = &l->model->speakers[i];
                const struct nodereport_bgp *bgp = model_bgp_report(l->model, s);

                if (bgp)
                        add_report(&groups, s->node, bgp);
        }
        flush_groups(l, &groups, "on");
}

void diagnose_bgp_session_problems(struct diagnose_bgp_problems *l)
{
        struct diagnose_bgp_groups groups = { .model = l->model };

        for (const struct diagnose_bgp_session *s = diagnose_bgp_sessions(l->model); s; s = s->next)
                if (s->level >= DIAGNOSE_WARNING)
                        add_to_group(&groups, s->level, s->node, s->peer, s->error);
        flush_groups(l, &groups, "the session is not established on");
}
