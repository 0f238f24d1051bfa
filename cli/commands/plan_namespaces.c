/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plan_namespaces.h. Pure: no I/O, clock or logging. */
#include "cli/commands/plan_namespaces.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/diagnose/bounded.h"

#define NAME_LABEL "kubernetes.io/metadata.name"

/* Returns a copy of the manifest @o as the API server would store it, which includes NAME_LABEL. */
static const struct object *as_stored(struct arena *a, const struct object *o)
{
        struct object *copy = arena_calloc(a, 1, sizeof(*copy));

        *copy = *o;
        copy->ns = "";
        copy->labels = kv_list_with(a, &o->labels, NAME_LABEL, o->name);
        return copy;
}

static void note_lost_labels(struct plan_apply *apply, const struct object *old, const struct object *now)
{
        CLEANUP(buf_fini) struct buf keys = {};
        size_t n = 0;

        for (size_t i = 0; i < old->labels.n; i++)
                if (!kv_get(&now->labels, old->labels.v[i].key))
                        buf_addf(&keys, "%s%s", n++ > 0 ? ", " : "", old->labels.v[i].key);
        if (n > 0)
                plan_apply_add_note(apply,
                        "Namespace %s would lose the label%s %s, unless your tool keeps labels that it did not set",
                        now->name, n > 1 ? "s" : "", buf_str(&keys));
}

static void add_notes(struct plan_apply *apply, const struct object *now)
{
        const struct object *old = snapshot_find(apply->current, SNAP_NAMESPACE, "", now->name);

        if (old)
                note_lost_labels(apply, old, now);
        else
                plan_apply_add_note(apply, "Namespace %s is new", now->name);
}

struct plan_namespaces_version {
        const struct object *o;
        size_t order; /* The position among the current Namespaces, followed by those in the files. */
};

static int by_name_and_order(const void *a, const void *b)
{
        const struct plan_namespaces_version *x = a, *y = b;
        const int c = strcmp(x->o->name, y->o->name);

        return c != 0 ? c : (x->order > y->order) - (x->order < y->order);
}

int plan_namespaces_apply(struct plan_apply *apply, struct snapshot_list *l)
{
        const struct snapshot_list current = *l, *files = &apply->files->lists[SNAP_NAMESPACE];
        const size_t n = current.n + files->n;
        CLEANUP(freep) struct plan_namespaces_version *v = xcalloc(n + 1, sizeof(*v));

        if (current.state != SNAP_KNOWN)
                return 0;
        for (size_t i = 0; i < n; i++)
                v[i] = (struct plan_namespaces_version){
                        i < current.n ? current.v[i] : files->v[i - current.n], i
                };
        qsort(v, n, sizeof(*v), by_name_and_order);
        *l = (struct snapshot_list){ .state = SNAP_KNOWN,
                .v = arena_calloc(apply->arena, n + 1, sizeof(const struct object *)) };
        for (size_t i = 0; i < n && !bounded_is_full(apply->arena); i++) {
                const bool is_replaced = i + 1 < n && strcmp(v[i].o->name, v[i + 1].o->name) == 0;
                const struct object *o = v[i].o;

                if (is_replaced)
                        continue;
                if (v[i].order >= current.n) {
                        o = as_stored(apply->arena, o);
                        add_notes(apply, o);
                }
                l->v[l->n++] = o;
        }
        return bounded_check(apply->arena);
}
