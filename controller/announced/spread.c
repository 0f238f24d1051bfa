/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spread.h. Pure: no I/O, clock or logging. */
#include "controller/announced/spread.h"

static void check(struct announced_spread *s, struct announced_entry *entry)
{
        const char *problem = entry->spread_member
                ? spread_groups_problem(&s->groups, service_of(entry->spread_member))
                : nullptr;
        const bool is_new = problem && problem != entry->spread_problem;

        if (is_new)
                s->warn(s->ctx, entry->spread_member, problem);
        entry->spread_problem = problem;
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
        struct announced_spread *s, struct announced_entry *entry, const struct service *service)
{
        const struct service *now = spread_group_name(service) ? service : nullptr;
        CLEANUP(object_freep) struct object *old = entry->spread_member;
        struct announced_spread_members affected = {};

        spread_groups_each_dependent(&s->groups, service_of(old), collect, &affected);
        spread_groups_update(&s->groups, service_of(old), now, s->lb_class);
        entry->spread_member = now ? object_ref(&now->meta) : nullptr;
        check(s, entry);
        spread_groups_each_dependent(&s->groups, now, collect, &affected);
        for (size_t i = 0; i < affected.n; i++)
                check(s, announced_entry_find(s->index, affected.v[i]->meta.ns, affected.v[i]->meta.name));
}

void announced_spread_fini(struct announced_spread *s)
{
        spread_groups_fini(&s->groups);
}
