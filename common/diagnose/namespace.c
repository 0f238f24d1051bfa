/* SPDX-License-Identifier: Apache-2.0 */
/* Implements namespace.h: picks the install namespace by counting objects, and filters the snapshot by it. */
#include "common/diagnose/namespace.h"

#include <string.h>

#include "common/diagnose/pods.h"

static bool indicates_namespace(enum snapshot_kind kind, const struct object *o)
{
        return kind != SNAP_POD || pods_is_speaker(pod_of(o)) || pods_is_controller(pod_of(o));
}

static size_t count_in_namespace(const struct snapshot_list *l, enum snapshot_kind kind, const char *ns)
{
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++)
                n += strcmp(l->v[i]->ns, ns) == 0 && indicates_namespace(kind, l->v[i]);
        return n;
}

/* Returns the namespace that has the most objects of @kind, or nullptr if there are no such objects. */
static const char *most_common_namespace(const struct snapshot *s, enum snapshot_kind kind)
{
        const struct snapshot_list *l = &s->lists[kind];
        const char *best = nullptr, *last = nullptr;
        size_t best_n = 0;

        for (size_t i = 0; i < l->n; i++) {
                const char *ns = l->v[i]->ns;
                size_t n;

                if (!indicates_namespace(kind, l->v[i]) || (last && strcmp(last, ns) == 0))
                        /* Lists are mostly sorted by namespace, so this avoids most repeated counting. */
                        continue;
                last = ns;
                n = count_in_namespace(l, kind, ns);
                if (n > best_n || (n == best_n && strcmp(ns, NAMESPACE_DEFAULT_INSTALL) == 0)) {
                        best = ns;
                        best_n = n;
                }
        }
        return best;
}

const char *namespace_detect(const struct snapshot *s)
{
        static const enum snapshot_kind kinds[] = { SNAP_CONFSTATE, SNAP_POD, SNAP_L2STATUS, SNAP_POOL,
                SNAP_L2ADV };

        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                const char *ns = most_common_namespace(s, kinds[i]);

                if (s->ns_hint && count_in_namespace(&s->lists[kinds[i]], kinds[i], s->ns_hint) > 0)
                        return s->ns_hint;
                if (ns)
                        return ns;
        }
        return namespace_fallback(s);
}

const char *namespace_fallback(const struct snapshot *s)
{
        return s->ns_hint ? s->ns_hint : NAMESPACE_DEFAULT_INSTALL;
}

void namespace_set(struct snapshot *s, const char *ns)
{
        size_t n = MIN(strlen(ns), sizeof(s->ns) - 1);

        memmove(s->ns, ns, n);
        s->ns[n] = '\0';
}

static bool should_keep(const struct snapshot *s, enum snapshot_kind kind, const struct object *o)
{
        bool is_of_installation =
                snapshot_types[kind].is_metallb || kind == SNAP_POD || kind == SNAP_BGP_EXTRAS;

        return !is_of_installation || strcmp(o->ns, s->ns) == 0;
}

void namespace_filter(struct snapshot *s)
{
        for (size_t k = 0; k < SNAP_KINDS; k++) {
                struct snapshot_list *l = &s->lists[k];
                size_t n = 0;

                for (size_t i = 0; i < l->n; i++) {
                        /* The snapshot owns the object, so casting away const is safe. */
                        struct object *o = (struct object *)(uintptr_t)l->v[i];

                        if (should_keep(s, k, o))
                                l->v[n++] = o;
                        else if (k == SNAP_POOL || k == SNAP_L2ADV)
                                snapshot_add_misplaced(s, k, o);
                        else
                                (void)object_free(o);
                }
                if (k == SNAP_POD && n == 0 && l->n > 0)
                        /* A file that has only unrelated Pods says nothing about the Pods of this
                         * installation. */
                        l->state = SNAP_UNKNOWN;
                l->n = n;
        }
}

const struct object *namespace_only_misplaced(const struct snapshot *s, enum snapshot_kind kind)
{
        const struct snapshot_list *l = &s->misplaced[kind == SNAP_L2ADV];

        assert(kind == SNAP_POOL || kind == SNAP_L2ADV);
        return s->lists[kind].n == 0 && l->n > 0 ? l->v[0] : nullptr;
}

bool namespace_is_misplaced(const struct snapshot *s, enum snapshot_kind kind, const struct object *o)
{
        const struct snapshot_list *l = &s->misplaced[kind == SNAP_L2ADV];

        if (snapshot_kind_is_bgp(kind)) /* Those are not kept. */
                return false;
        assert(kind == SNAP_POOL || kind == SNAP_L2ADV);
        for (size_t i = 0; i < l->n; i++)
                if (strcmp(l->v[i]->ns, o->ns) == 0 && strcmp(l->v[i]->name, o->name) == 0)
                        return true;
        return false;
}
