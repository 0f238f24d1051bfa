/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spread.h. Pure: no I/O, clock or logging. */
#include "controller/announced/spread.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct announced_spread_entry {
        struct tree_node node;
        struct object *o;
        const char *problem; /* The last result of spread_groups_problem(). */
};

static int find_by_name(const void *key, struct tree_node *n)
{
        const struct object *a = key, *b = container_of(n, struct announced_spread_entry, node)->o;
        int c = strcmp(a->ns, b->ns);

        return c != 0 ? c : strcmp(a->name, b->name);
}

static int order_by_name(struct tree_node *a, struct tree_node *b)
{
        return find_by_name(container_of(a, struct announced_spread_entry, node)->o, b);
}

static struct announced_spread_entry *find(const struct announced_spread *s, const struct object *key)
{
        struct tree_node *n = tree_find(&s->services, key, find_by_name);

        return n ? container_of(n, struct announced_spread_entry, node) : NULL;
}

static void check(struct announced_spread *s, struct announced_spread_entry *e)
{
        const char *problem = spread_groups_problem(&s->groups, service_of(e->o));

        if (problem && problem != e->problem)
                s->warn(s->ctx, e->o, problem);
        e->problem = problem;
}

struct announced_spread_members {
        const struct service *v[2 * (SPREAD_MEMBERS_MAX + 1)];
        size_t n;
};

static void collect(void *ctx, const struct spread_member *m)
{
        struct announced_spread_members *l = ctx;

        assert(l->n < ARRAY_LEN(l->v));
        l->v[l->n++] = m->service;
}

void announced_spread_update(
        struct announced_spread *s, const char *ns, const char *name, const struct object *o)
{
        struct announced_spread_entry *e = find(s, &(struct object){ .ns = ns, .name = name });
        const struct service *now = spread_group_name(service_of(o)) ? service_of(o) : NULL;
        CLEANUP(object_freep) struct object *old = e ? e->o : NULL;
        struct announced_spread_members affected = { .n = 0 };

        if (!e && !now)
                return;
        if (!e)
                e = xcalloc(1, sizeof(*e));
        spread_groups_each_dependent(&s->groups, service_of(old), collect, &affected);
        if (old)
                tree_remove(&s->services, &e->node);
        spread_groups_update(&s->groups, service_of(old), now, s->lb_class);
        if (now) {
                e->o = object_ref(o);
                (void)tree_insert(&s->services, &e->node, order_by_name); /* The name is not in the tree. */
                check(s, e);
        } else {
                free(e);
        }
        spread_groups_each_dependent(&s->groups, now, collect, &affected);
        for (size_t i = 0; i < affected.n; i++)
                if ((e = find(s, &affected.v[i]->meta)))
                        check(s, e);
}

void announced_spread_fini(struct announced_spread *s)
{
        spread_groups_fini(&s->groups);
        for (struct tree_node *n; (n = tree_pop_any(&s->services));) {
                struct announced_spread_entry *e = container_of(n, struct announced_spread_entry, node);

                (void)object_free(e->o);
                free(e);
        }
}
