/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plan_apply.h with the same overlap check and warnings as the admission webhooks. */
#include "cli/plan_apply.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/l2adv.h"
#include "common/diagnose/l2adv.h"
#include "common/diagnose/namespace.h"
#include "common/ipam/overlap.h"

void apply_say(struct apply *x, const char *fmt, ...)
{
        struct apply_note *n = arena_calloc(x->a, 1, sizeof(*n));
        struct err line;
        va_list ap;

        if (!n)
                return;
        va_start(ap, fmt);
        (void)vsnprintf(line.text, sizeof(line.text), fmt, ap); /* Truncation is acceptable. */
        va_end(ap);
        n->text = arena_dup(x->a, line.text);
        *x->next_note = n;
        x->next_note = &n->next;
}

static size_t find(const struct snapshot_list *l, const char *name)
{
        for (size_t i = 0; i < l->n; i++)
                if (strcmp(l->v[i]->name, name) == 0)
                        return i;
        return SIZE_MAX;
}

static bool is_elsewhere(const struct apply *x, const struct object *o)
{
        return o->ns[0] != '\0' && strcmp(o->ns, x->now->ns) != 0;
}

bool apply_has(const struct apply *x, enum snapshot_kind kind, const char *name)
{
        SNAPSHOT_FOREACH(o, x->files, kind)
        if (strcmp(o->name, name) == 0 && !is_elsewhere(x, o))
                return true;
        return false;
}

/* ---- Overlap validation, as in the webhook ---- */

/* Suggests applying the pool @other first if it comes after @o in the files, because its new version may
 * remove the overlap. */
static const char *hint(const struct apply *x, const struct object *o, const char *other)
{
        bool later = false;

        SNAPSHOT_FOREACH(f, x->files, SNAP_POOL)
        {
                if (later && other && strcmp(f->name, other) == 0)
                        return arena_printf(x->a, " (apply \"%s\" first)", other);
                later |= f == o;
        }
        return "";
}

static int judge_overlap(
        struct apply *x, const struct snapshot_list *l, const struct pool *p, size_t at, struct err *e)
{
        CLEANUP(overlap_fini) struct overlap o = { 0 };
        int r;

        /* Unchanged ranges cannot create a new overlap. */
        if (at != SIZE_MAX && pool_same_ranges(p, pool_of(l->v[at])))
                return 0;
        r = overlap_judge(&o, l->v, l->n, p);
        if (r < 0 || !o.error || o.may_wait)
                return r;
        if (o.hurts)
                return err_set(e, -EINVAL,
                        "IPAddressPool %s would be refused: \"%s\" could no longer be used: %s%s",
                        p->meta.name, o.hurts, o.error, hint(x, &p->meta, o.hurts));
        return err_set(e, -EINVAL, "IPAddressPool %s would be refused: %s%s", p->meta.name, o.error,
                hint(x, &p->meta, o.other));
}

/* Adds a note for each pool in the files that cannot assign IPs because another pool still contains them. */
static int note_idle(struct apply *x, const struct snapshot_list *l)
{
        CLEANUP(ipam_freep) struct ipam *m = NULL;
        const struct pool **v = arena_calloc(x->a, l->n + 1, sizeof(const struct pool *));
        const struct ipam_conf conf = { 0 };
        struct ipam_pool_info info;
        int r = v ? ipam_new(&m, &conf) : -ENOMEM;

        for (size_t i = 0; r == 0 && i < l->n; i++)
                v[i] = pool_of(l->v[i]);
        if (r == 0)
                r = ipam_set_pools(m, v, l->n, 0);
        for (size_t i = 0; r >= 0 && ipam_pool_at(m, i, &info); i++)
                if (info.other && apply_has(x, SNAP_POOL, info.name))
                        apply_say(x,
                                "IPAddressPool %s gives out nothing until %s no longer has its addresses",
                                info.name, info.other);
        return MIN(r, 0);
}

/* ---- Applying the objects in order ---- */

/* Sets the namespace and creation time as the API server would. A new object is younger than all objects
 * before it. */
static void stamp(const struct apply *x, const struct object *o, const struct object *old, size_t n_left)
{
        /* The snapshot of the files is not shared, so casting away const is safe. */
        struct object *mine = (struct object *)(uintptr_t)o;

        mine->ns = x->now->ns;
        mine->created_s = old ? old->created_s : INT64_MAX - (int64_t)n_left;
}

static const char *error_of(const struct object *o, enum snapshot_kind kind)
{
        return kind == SNAP_POOL ? pool_of(o)->error : l2adv_mistake(l2adv_of(o));
}

static int apply_one(
        struct apply *x, struct snapshot_list *l, enum snapshot_kind kind, size_t i, struct err *e)
{
        const struct snapshot_list *files = &x->files->lists[kind];
        const struct object *o = files->v[i];
        const char *name = snapshot_types[kind].kind;
        size_t at = find(l, o->name);
        int r = 0;

        if (is_elsewhere(x, o) && home_has_stray(x->now, kind, o)) {
                apply_say(x, "%s %s is in namespace %s, where it counts for nothing", name, o->name, o->ns);
                return 0;
        }
        if (is_elsewhere(x, o))
                return err_set(e, -EINVAL,
                        "%s %s would be refused: it must be in namespace %s, where the programs are, not in %s",
                        name, o->name, x->now->ns, o->ns);
        if (error_of(o, kind))
                return err_set(e, -EINVAL, "%s %s would be refused: %s", name, o->name, error_of(o, kind));
        stamp(x, o, at == SIZE_MAX ? NULL : l->v[at], files->n - i);
        if (kind == SNAP_POOL)
                r = judge_overlap(x, l, pool_of(o), at, e);
        if (r < 0)
                return r;
        if (at == SIZE_MAX)
                apply_say(x, "%s %s is new", name, o->name);
        l->v[at == SIZE_MAX ? l->n++ : at] = o;
        return 0;
}

static int by_name(const void *a, const void *b)
{
        const struct object *x = *(const struct object *const *)a, *y = *(const struct object *const *)b;

        return strcmp(x->name, y->name);
}

static void delete_others(struct apply *x, struct snapshot_list *l, enum snapshot_kind kind)
{
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++) {
                if (apply_has(x, kind, l->v[i]->name))
                        l->v[n++] = l->v[i];
                else
                        apply_say(x, "%s %s would be deleted", snapshot_types[kind].kind, l->v[i]->name);
        }
        l->n = n;
}

static int apply_kind(struct apply *x, struct snapshot_list *l, enum snapshot_kind kind, struct err *e)
{
        const struct snapshot_list *now = &x->now->lists[kind], *files = &x->files->lists[kind];
        int r = 0;

        *l = (struct snapshot_list){ .have = SNAP_KNOWN };
        l->v = arena_calloc(x->a, now->n + files->n + 1, sizeof(const struct object *));
        if (!l->v)
                return -ENOMEM;
        for (size_t i = 0; i < now->n; i++)
                l->v[l->n++] = now->v[i];
        for (size_t i = 0; i < files->n && r == 0; i++)
                r = apply_one(x, l, kind, i, e);
        if (r == 0 && x->prune)
                delete_others(x, l, kind);
        if (r == 0 && kind == SNAP_POOL)
                r = note_idle(x, l);
        if (l->n > 1)
                qsort(l->v, l->n, sizeof(const struct object *), by_name);
        return r;
}

void apply_warn(struct apply *x, const struct snapshot *then, const struct announced_speakers *said)
{
        const struct snapshot_list *l = then->lists;
        const struct advert_world w = { l[SNAP_POOL].v, l[SNAP_POOL].n, l[SNAP_AD].v, l[SNAP_AD].n,
                l[SNAP_NODE].v, l[SNAP_NODE].n, snapshot_knows(then, SNAP_NODE), said };
        struct advert_verdict v;

        SNAPSHOT_FOREACH(o, then, SNAP_POOL)
        {
                if (!apply_has(x, SNAP_POOL, o->name))
                        continue;
                advert_judge_pool(&v, &w, pool_of(o));
                if (!v.ok)
                        apply_say(x, "IPAddressPool %s: %s", o->name, v.message);
        }
        SNAPSHOT_FOREACH(o, then, SNAP_AD)
        {
                if (!apply_has(x, SNAP_AD, o->name))
                        continue;
                advert_judge(&v, &w, l2adv_of(o));
                if (!v.ok)
                        apply_say(x, "L2Advertisement %s: %s", o->name, v.message);
        }
}

int apply_files(struct apply *x, struct snapshot *then, struct err *e)
{
        const struct snapshot_list *l = x->files->lists;
        size_t n_other = x->files->n_other;
        int r;

        x->next_note = &x->notes;
        for (size_t k = 0; k < SNAP_KINDS; k++)
                n_other += k == SNAP_POOL || k == SNAP_AD ? 0 : l[k].n;
        if (x->files->n_odd > 0)
                return err_set(e, -EINVAL, "%zu objects in the files have no name", x->files->n_odd);
        if (l[SNAP_POOL].n + l[SNAP_AD].n == 0)
                return err_set(e, -EINVAL, "no IPAddressPool and no L2Advertisement in the files");
        r = apply_kind(x, &then->lists[SNAP_POOL], SNAP_POOL, e);
        if (r == 0)
                r = apply_kind(x, &then->lists[SNAP_AD], SNAP_AD, e);
        if (r == 0 && n_other > 0)
                apply_say(x, "%zu object%s of other kinds in the files: left out here", n_other,
                        n_other == 1 ? "" : "s");
        return r == 0 && !arena_ok(x->a) ? -ENOMEM : r;
}
