/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool_namespaces.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/pool_namespaces.h"

#include <stdlib.h>

#include "common/base/alloc.h"

static const struct object *find_in_snapshot(const void *ctx, const char *name)
{
        return snapshot_find(ctx, SNAP_NAMESPACE, "", name);
}

static int each_in_snapshot(const void *ctx, int (*fn)(void *arg, const struct object *o), void *arg)
{
        const struct snapshot_list *l = &((const struct snapshot *)ctx)->lists[SNAP_NAMESPACE];
        int r = 0;

        for (size_t i = 0; i < l->n && r == 0; i++)
                r = fn(arg, l->v[i]);
        return r;
}

struct pool_namespaces_source pool_namespaces_source_of(const struct snapshot *s)
{
        return (struct pool_namespaces_source){ s, find_in_snapshot, each_in_snapshot };
}

static int is_selected(void *arg, const struct object *o)
{
        return selector_list_matches(arg, &o->labels);
}

struct pool_namespaces_unmatched pool_namespaces_find_unmatched(
        const struct pool *p, const struct pool_namespaces_source *source)
{
        struct pool_namespaces_unmatched u = {
                .names = { .v = xcalloc(p->namespaces.n + 1, sizeof(const char *)) }
        };
        struct selector_list selectors = p->ns_selectors;

        for (size_t i = 0; i < p->namespaces.n; i++)
                if (!source->find(source->ctx, p->namespaces.v[i]))
                        u.names.v[u.names.n++] = p->namespaces.v[i];
        u.selectors = selectors.n > 0 && source->each(source->ctx, is_selected, &selectors) == 0;
        return u;
}

void pool_namespaces_unmatched_fini(struct pool_namespaces_unmatched *u)
{
        free(u->names.v);
        *u = (struct pool_namespaces_unmatched){};
}
