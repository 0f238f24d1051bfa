/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spread_group.h. Pure: no I/O, clock or logging. */
#include "common/election/spread_group.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/base/alloc.h"

constexpr int GROUP_NAME_MAX = 63;
#define IGNORED "the annotation metallb.io/" SPREAD_ANNOTATION " is ignored, because "

struct spread_entry {
        struct tree_node by_key, by_group;
        struct spread_member member;
        const char *group;
};

const char *spread_group_name(const struct service *s)
{
        const char *name = s ? annotation_get(&s->meta, SPREAD_ANNOTATION) : nullptr;

        return name && name[0] != '\0' ? name : nullptr;
}

static bool is_valid_name(const char *name)
{
        size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");

        return name[n] == '\0' && n <= GROUP_NAME_MAX;
}

/* Returns false unless @s has a valid group name and an IP. */
static bool entry_init(struct spread_entry *ret, const struct service *s)
{
        *ret = (struct spread_entry){ .member.service = s, .group = spread_group_name(s) };
        if (!ret->group || !is_valid_name(ret->group))
                return false;
        for (size_t i = 0; i < s->n_ingress; i++)
                if (s->ingress[i].ip[0] != '\0')
                        return ip_parse(&ret->member.key, s->ingress[i].ip) == 0;
        return false;
}

static int compare_age(const struct spread_entry *x, const struct spread_entry *y)
{
        const struct object *a = &x->member.service->meta, *b = &y->member.service->meta;
        int c = (a->created_s > b->created_s) - (a->created_s < b->created_s);

        c = c != 0 ? c : strcmp(a->name, b->name);
        return c != 0 ? c : strcmp(a->ns, b->ns);
}

static int compare_group(const struct spread_entry *x, const struct spread_entry *y)
{
        int c = strcmp(x->member.service->meta.ns, y->member.service->meta.ns);

        return c != 0 ? c : strcmp(x->group, y->group);
}

/* An entry without a Service sorts before all entries with its key. */
static int find_by_key(const void *key, struct tree_node *n)
{
        const struct spread_entry *x = key, *y = container_of(n, struct spread_entry, by_key);
        int c = ip_cmp(&x->member.key, &y->member.key);

        if (c != 0)
                return c;
        return x->member.service ? compare_age(x, y) : -1;
}

static int order_by_key(struct tree_node *a, struct tree_node *b)
{
        return find_by_key(container_of(a, struct spread_entry, by_key), b);
}

static int order_by_group(struct tree_node *a, struct tree_node *b)
{
        const struct spread_entry *x = container_of(a, struct spread_entry, by_group),
                                  *y = container_of(b, struct spread_entry, by_group);
        int c = compare_group(x, y);

        return c != 0 ? c : compare_age(x, y);
}

/* Returns the entry that represents the member @key, or nullptr. */
static struct spread_entry *find_member(const struct spread_groups *g, const struct ip *key)
{
        struct tree_node *n =
                tree_at_least(&g->by_key, &(struct spread_entry){ .member.key = *key }, find_by_key);
        struct spread_entry *e = n ? container_of(n, struct spread_entry, by_key) : nullptr;

        return e && ip_equal(&e->member.key, key) ? e : nullptr;
}

/* Returns the next younger or older member of the same group, or nullptr. */
static const struct spread_entry *neighbor(const struct spread_entry *e, bool younger)
{
        struct tree_node *n = younger ? tree_next(&e->by_group) : tree_prev(&e->by_group);
        const struct spread_entry *other = n ? container_of(n, struct spread_entry, by_group) : nullptr;

        return other && compare_group(e, other) == 0 ? other : nullptr;
}

/* Adds or removes @e. Either may change which entry represents its key. */
static void relink(struct spread_groups *g, struct spread_entry *e, bool add)
{
        struct spread_entry *member = find_member(g, &e->member.key);
        const struct tree_node *duplicate = nullptr;

        if (member)
                tree_remove(&g->by_group, &member->by_group);
        if (add)
                duplicate = tree_insert(&g->by_key, &e->by_key, order_by_key);
        else
                tree_remove(&g->by_key, &e->by_key);
        member = find_member(g, &e->member.key);
        if (member && !duplicate)
                duplicate = tree_insert(&g->by_group, &member->by_group, order_by_group);
        assert(!duplicate); /* The caller passes each Service as @old before it passes another version. */
}

void spread_groups_update(
        struct spread_groups *g, const struct service *old, const struct service *now, const char *lb_class)
{
        struct spread_entry wanted, *e;
        struct tree_node *n =
                entry_init(&wanted, old) ? tree_find(&g->by_key, &wanted, find_by_key) : nullptr;

        if (n) {
                e = container_of(n, struct spread_entry, by_key);
                relink(g, e, false);
                free(e);
        }
        if (!now || !entry_init(&wanted, now) || !now->is_load_balancer ||
                !service_class_matches(now, lb_class))
                return;
        e = xmalloc(sizeof(*e));
        *e = wanted;
        relink(g, e, true);
}

void spread_groups_fini(struct spread_groups *g)
{
        for (struct tree_node *n; (n = tree_pop_any(&g->by_key));)
                free(container_of(n, struct spread_entry, by_key));
        *g = (struct spread_groups){};
}

bool spread_groups_find(const struct spread_groups *g, const struct ip *key, struct spread_group *ret)
{
        const struct spread_entry *e = find_member(g, key);

        if (!e)
                return false;
        *ret = (struct spread_group){ .name = e->group };
        for (const struct spread_entry *older; (older = neighbor(e, false)); e = older)
                if (++ret->index == SPREAD_MEMBERS_MAX)
                        return false;
        for (; e && ret->n < SPREAD_MEMBERS_MAX; e = neighbor(e, true))
                ret->members[ret->n++] = e->member;
        return true;
}

void spread_groups_each_dependent(const struct spread_groups *g, const struct service *s,
        void (*fn)(void *ctx, const struct spread_member *m), void *ctx)
{
        struct spread_entry own;
        const struct spread_entry *e = entry_init(&own, s) ? find_member(g, &own.member.key) : nullptr;

        for (size_t i = 0; e && i <= SPREAD_MEMBERS_MAX; i++, e = neighbor(e, true))
                fn(ctx, &e->member);
}

const char *spread_groups_problem(const struct spread_groups *g, const struct service *s)
{
        struct spread_entry own;
        const struct spread_entry *e = entry_init(&own, s) ? find_member(g, &own.member.key) : nullptr;
        struct spread_group group;

        if (own.group && !is_valid_name(own.group))
                return IGNORED
                        "its value is not a valid name. Use at most 63 lowercase letters, digits and hyphens";
        if (e && strcmp(e->group, own.group) != 0)
                return IGNORED
                        "an older Service on the same IP is in another group. Give both the same group";
        if (e && !spread_groups_find(g, &own.member.key, &group))
                return IGNORED "the group already has 16 older members. Use another group for this Service";
        return nullptr;
}
