/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2adv.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/l2adv.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Maximum number of names in one list. The list must be limited because a Kubernetes name can have 253
 * bytes. */
#define NAMES_MAX 8
#define SHOWN_MAX 63

/* ---- Building messages ---- */

static void PRINTF_LIKE(2, 3) add(struct advert_verdict *v, const char *fmt, ...)
{
        size_t len = strlen(v->message);
        va_list ap;

        va_start(ap, fmt);
        /* A message that is too long is truncated. */
        (void)vsnprintf(v->message + len, sizeof(v->message) - len, fmt, ap);
        va_end(ap);
}

/* Replaces unprintable characters. A condition that differs when it is read back would be rewritten
 * forever. */
static void clean(struct advert_verdict *v)
{
        for (char *c = v->message; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

/* A list that is being appended to a message. The first NAMES_MAX names are shown and the others are only
 * counted. */
struct names {
        struct advert_verdict *v;
        size_t n;
};

static void add_name(struct names *l, const char *before, const char *name)
{
        if (l->n < NAMES_MAX)
                add(l->v, "%s\"%.*s\"", l->n == 0 ? before : ", ", SHOWN_MAX, name);
        l->n++;
}

static void end_names(struct names *l)
{
        if (l->n > NAMES_MAX)
                add(l->v, " and %zu more", l->n - NAMES_MAX);
}

/* Starts the description of a problem. The first problem determines the reason. */
static void fail(struct advert_verdict *v, const char *reason)
{
        if (!v->ok)
                add(v, "; ");
        else
                v->reason = reason;
        v->ok = false;
}

/* ---- Evaluating an L2Advertisement ---- */

static bool selects_some_node(const struct advert_world *w, const struct l2adv *a)
{
        for (size_t i = 0; i < w->n_nodes; i++)
                if (selector_list_matches(&a->node_selectors, &w->nodes[i]->labels))
                        return true;
        return !w->nodes_known;
}

static bool is_pool(const struct advert_world *w, const char *name)
{
        size_t lo = 0, hi = w->n_pools;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = strcmp(name, w->pools[mid]->name);

                if (c == 0)
                        return true;
                if (c < 0)
                        hi = mid;
                else
                        lo = mid + 1;
        }
        return false;
}

static void add_unknown(struct advert_verdict *v, const struct advert_world *w, const struct l2adv *a)
{
        struct names l = { .v = v };

        for (size_t i = 0; i < a->pools.n; i++) {
                if (is_pool(w, a->pools.v[i]))
                        continue;
                if (l.n == 0)
                        fail(v, "UnknownPools");
                add_name(&l, "there is no pool ", a->pools.v[i]);
        }
        end_names(&l);
}

/* Returns true if the speakers of all selected nodes have reported their interfaces and none of them has
 * @interface. */
static bool is_nowhere(const struct advert_world *w, const struct l2adv *a, const char *interface)
{
        bool any = false;

        for (size_t i = 0; i < w->n_nodes && w->said; i++) {
                const struct announced_node *n = announced_node(w->said, w->nodes[i]->name);

                if (!selector_list_matches(&a->node_selectors, &w->nodes[i]->labels))
                        continue;
                if (!n || n->is_untold || str_list_has(&n->links, interface))
                        return false;
                any |= n->links.n > 0;
        }
        return any;
}

static bool has_some_interface(const struct advert_world *w, const struct l2adv *a)
{
        for (size_t i = 0; i < a->interfaces.n; i++)
                if (!is_nowhere(w, a, a->interfaces.v[i]))
                        return true;
        return a->interfaces.n == 0;
}

static void add_nowhere(struct advert_verdict *v, const struct advert_world *w, const struct l2adv *a)
{
        struct names l = { .v = v };

        for (size_t i = 0; i < a->interfaces.n; i++) {
                if (!is_nowhere(w, a, a->interfaces.v[i]))
                        continue;
                if (l.n == 0)
                        fail(v, "UnknownInterfaces");
                add_name(&l, "none of its nodes can announce on interface ", a->interfaces.v[i]);
        }
        end_names(&l);
}

void advert_judge(struct advert_verdict *ret, const struct advert_world *w, const struct l2adv *a)
{
        struct names l = { .v = ret };
        bool any = false;

        *ret = (struct advert_verdict){ .ok = true, .reason = "Effective" };
        if (a->error) {
                fail(ret, "InvalidSpec");
                add(ret, "it is not used: %s", a->error);
                clean(ret);
                return;
        }
        if (a->warning) {
                fail(ret, "InvalidSpec");
                add(ret, "not all of it is used: %s", a->warning);
        }
        for (size_t i = 0; i < w->n_pools && !any; i++)
                any = l2adv_selects_pool(a, w->pools[i]);
        if (!any) {
                fail(ret, "NoPools");
                add(ret, "it selects no pool");
        }
        if (!selects_some_node(w, a)) {
                fail(ret, "NoNodes");
                add(ret, "it selects no node");
        }
        add_unknown(ret, w, a);
        add_nowhere(ret, w, a);
        if (ret->ok && a->pools.n == 0 && a->pool_selectors.n == 0) {
                /* Do not list the pools, so that the message stays the same when a pool is added. */
                add(ret, "announces the addresses of all pools");
                return;
        }
        for (size_t i = 0; i < w->n_pools && ret->ok; i++)
                if (l2adv_selects_pool(a, w->pools[i]))
                        add_name(&l, "announces the addresses of pools ", w->pools[i]->name);
        end_names(&l);
        clean(ret);
}

/* ---- Selectors that match nothing yet ---- */

void advert_add_idle(struct advert_verdict *v, const struct advert_idle *idle)
{
        struct names l = { .v = v };
        const char *sep = v->message[0] != '\0' ? "; " : "";

        if (idle->namespaces.n == 0 && !idle->ns_selectors && !idle->service_selectors)
                return;
        if (v->ok)
                v->reason = "Waiting";
        add(v, "%s", sep);
        for (size_t i = 0; i < idle->namespaces.n; i++)
                add_name(&l, "there is no namespace yet called ", idle->namespaces.v[i]);
        end_names(&l);
        if (idle->ns_selectors)
                add(v, "%sno namespace matches its namespaceSelectors yet", l.n > 0 ? "; " : "");
        if (idle->service_selectors)
                add(v, "%sno Service of type LoadBalancer matches its serviceSelectors yet",
                        l.n > 0 || idle->ns_selectors ? "; " : "");
        clean(v);
}

/* ---- Evaluating a pool ---- */

enum how { WORKS, INVALID, NO_NODE, NO_INTERFACE, N_HOW };

static enum how how_it_is(const struct advert_world *w, const struct l2adv *a)
{
        if (a->error || selector_list_all_invalid(&a->service_selectors))
                return INVALID;
        if (!selects_some_node(w, a))
                return NO_NODE;
        return has_some_interface(w, a) ? WORKS : NO_INTERFACE;
}

void advert_judge_pool(struct advert_verdict *ret, const struct advert_world *w, const struct pool *pool)
{
        static const char *const before[N_HOW] = { "by L2Advertisements ",
                "; invalid: ", "; without a node: ", "; without an interface: " };

        *ret = (struct advert_verdict){ .ok = true, .reason = "Advertised" };
        for (enum how how = WORKS; how < N_HOW; how++) {
                struct names l = { .v = ret };

                for (size_t i = 0; i < w->n_ads; i++) {
                        const struct l2adv *a = l2adv_of(w->ads[i]);

                        if (l2adv_selects_pool(a, &pool->meta) && how_it_is(w, a) == how)
                                add_name(&l, before[how], a->meta.name);
                }
                end_names(&l);
                if (how != WORKS)
                        continue;
                if (l.n > 0)
                        return;
                fail(ret, "NotAdvertised");
                add(ret, "nobody answers for its addresses: no L2Advertisement that works selects it");
        }
}
