/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plan_apply.h with the same overlap check and warnings as the admission webhooks. */
#include "cli/commands/plan_apply.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/l2adv.h"
#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/diagnose/bounded.h"
#include "common/diagnose/layer2/l2adv.h"
#include "common/diagnose/namespace.h"
#include "common/election/spread_group.h"
#include "common/ipam/overlap.h"

constexpr int NOTE_MAX = 1280;
constexpr int POOL_ADDRESSES_MAX = 100000; /* The limit of the CRD. */

static const enum snapshot_kind applied_kinds[] = { SNAP_POOL, SNAP_L2ADV, SNAP_COMMUNITY, SNAP_BFDPROFILE,
        SNAP_BGPADV, SNAP_BGPPEER };

static void PRINTF_LIKE(3, 0) add_note(struct plan_apply *apply, bool is_warning, const char *fmt, va_list ap)
{
        struct plan_apply_note *n;
        char text[NOTE_MAX];

        assert(apply->next_note); /* Set by plan_apply_files(). */
        if (bounded_is_full(apply->arena))
                return;
        n = arena_calloc(apply->arena, 1, sizeof(*n));
        (void)vsnprintf(text, sizeof(text), fmt, ap); /* A note that is too long is truncated. */
        n->text = bounded_dup(apply->arena, text);
        n->is_warning = is_warning;
        *apply->next_note = n;
        apply->next_note = &n->next;
}

void plan_apply_add_note(struct plan_apply *apply, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        add_note(apply, false, fmt, ap);
        va_end(ap);
}

void plan_apply_add_warning(struct plan_apply *apply, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        add_note(apply, true, fmt, ap);
        va_end(ap);
}

static bool is_in_other_namespace(const struct plan_apply *apply, const struct object *o)
{
        return o->ns[0] != '\0' && strcmp(o->ns, apply->current->ns) != 0;
}

/* ---- The index of names ---- */

struct plan_apply_name {
        const char *name;
        size_t at; /* Position in the proposed list; SIZE_MAX until the object has been applied. */
        bool in_files; /* The files contain this name for the install namespace. */
        const struct pool *collected_for; /* Pools only: the last one whose check has included this pool. */
};

static int compare_names(const void *a, const void *b)
{
        const struct plan_apply_name *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static struct plan_apply_name *find_name(
        const struct plan_apply *apply, enum snapshot_kind kind, const char *name)
{
        const struct plan_apply_index *index = &apply->indexes[kind];
        const struct plan_apply_name key = { .name = name };

        return index->n > 0 ? bsearch(&key, index->v, index->n, sizeof(key), compare_names) : nullptr;
}

static void build_index(struct plan_apply *apply, enum snapshot_kind kind)
{
        const struct snapshot_list *current = &apply->current->lists[kind],
                                   *files = &apply->files->lists[kind];
        struct plan_apply_index *index = &apply->indexes[kind];
        size_t total = current->n + files->n, n = 0;
        struct plan_apply_name *v = arena_calloc(apply->arena, total + 1, sizeof(*v));

        for (size_t i = 0; i < total; i++)
                v[i].name = (i < current->n ? current->v[i] : files->v[i - current->n])->name;
        qsort(v, total, sizeof(*v), compare_names);
        for (size_t i = 0; i < total; i++) {
                if (n > 0 && strcmp(v[n - 1].name, v[i].name) == 0)
                        continue;
                v[n] = (struct plan_apply_name){ .name = v[i].name, .at = SIZE_MAX };
                n++;
        }
        *index = (struct plan_apply_index){ v, n };
        for (size_t i = current->n; i-- > 0;)
                find_name(apply, kind, current->v[i]->name)->at = i;
        for (size_t i = 0; i < files->n; i++)
                find_name(apply, kind, files->v[i]->name)->in_files |=
                        !is_in_other_namespace(apply, files->v[i]);
}

bool plan_apply_files_contain(const struct plan_apply *apply, enum snapshot_kind kind, const char *name)
{
        const struct plan_apply_name *found = find_name(apply, kind, name);

        return found && found->in_files;
}

/* ---- Pools that overlap each other ---- */

static void index_ranges(struct ip_index *ranges, const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_POOL)
                for (size_t i = 0; i < pool_of(o)->n_ranges; i++)
                        ip_index_add(ranges, &pool_of(o)->ranges[i], o);
}

/* The stored pools that overlap @checked or its stored version, directly or transitively. */
struct plan_apply_related {
        const struct plan_apply *apply;
        const struct snapshot_list *stored;
        const struct pool *checked;
        const struct object **v;
        size_t n, cap;
};

static void add_if_stored(void *ctx, const void *owner)
{
        struct plan_apply_related *related = ctx;
        const struct object *o = owner;
        struct plan_apply_name *name = find_name(related->apply, SNAP_POOL, o->name);
        const bool is_stored = name->at != SIZE_MAX && related->stored->v[name->at] == o;

        if (!is_stored)
                return;
        if (name->collected_for == related->checked)
                return;
        name->collected_for = related->checked;
        ARRAY_RESERVE(related->v, related->cap, related->n + 1);
        related->v[related->n++] = o;
}

static void add_overlapping(struct plan_apply_related *related, const struct pool *p)
{
        for (size_t i = 0; i < p->n_ranges; i++)
                ip_index_each_overlap(related->apply->ranges, &p->ranges[i], add_if_stored, related);
}

/* Like overlap_check() for all pools in @l, in which @p has the position @at. */
static void check_related(struct overlap *ret, const struct plan_apply *apply, const struct snapshot_list *l,
        const struct pool *p, size_t at)
{
        struct plan_apply_related related = { .apply = apply, .stored = l, .checked = p };

        if (at != SIZE_MAX)
                add_if_stored(&related, l->v[at]);
        add_overlapping(&related, p);
        for (size_t i = 0; i < related.n; i++)
                add_overlapping(&related, pool_of(related.v[i]));
        overlap_check(ret, related.v, related.n, p);
        free(related.v);
}

/* ---- Overlap validation, as in the webhook ---- */

/* Returns a hint to apply the pool @other first if it comes after the rejected pool @o in the files, because
 * the new version of @other may remove the overlap. Returns "" otherwise. */
static const char *ordering_hint(const struct plan_apply *apply, const struct object *o, const char *other)
{
        bool later = false;

        SNAPSHOT_FOREACH (f, apply->files, SNAP_POOL) {
                if (later && other && strcmp(f->name, other) == 0)
                        return bounded_printf(apply->arena, " (apply \"%s\" first)", other);
                later |= f == o;
        }
        return "";
}

static int validate_overlap(struct plan_apply *apply, const struct snapshot_list *l, const struct pool *p,
        size_t at, struct err *e)
{
        CLEANUP(overlap_fini) struct overlap o = {};

        /* Unchanged ranges cannot create a new overlap. */
        if (at != SIZE_MAX && pool_same_ranges(p, pool_of(l->v[at])))
                return 0;
        check_related(&o, apply, l, p, at);
        if (!o.error || o.is_tolerable)
                return 0;
        if (o.invalidated_pool)
                return err_set(e, -EINVAL,
                        "IPAddressPool %s would be rejected: \"%s\" could no longer be used: %s%s",
                        p->meta.name, o.invalidated_pool, o.error,
                        ordering_hint(apply, &p->meta, o.invalidated_pool));
        return err_set(e, -EINVAL, "IPAddressPool %s would be rejected: %s%s", p->meta.name, o.error,
                ordering_hint(apply, &p->meta, o.overlaps_with));
}

/* Adds a note for each pool in the files that cannot assign IPs because another pool still overlaps its
 * ranges. */
static void note_blocked_pools(struct plan_apply *apply, const struct snapshot_list *l)
{
        CLEANUP(ipam_freep) struct ipam *m = nullptr;
        const struct pool **v = arena_calloc(apply->arena, l->n + 1, sizeof(const struct pool *));
        const struct ipam_conf conf = {};
        struct ipam_pool_info info;

        m = ipam_new(&conf);
        for (size_t i = 0; i < l->n; i++)
                v[i] = pool_of(l->v[i]);
        ipam_set_pools(m, v, l->n, 0);
        for (size_t i = 0; ipam_pool_at(m, i, &info); i++)
                if (info.overlaps_with && plan_apply_files_contain(apply, SNAP_POOL, info.name))
                        plan_apply_add_note(apply,
                                "IPAddressPool %s assigns no IPs while it overlaps %s. Remove the overlap from one of them",
                                info.name, info.overlaps_with);
}

/* ---- Applying the objects in order ---- */

/* Sets the metadata as the API server would. A new object gets a later creation time than
 * the existing objects and those that precede it in the files. */
static void set_server_metadata(
        const struct plan_apply *apply, const struct object *o, const struct object *old, size_t n_left)
{
        /* The snapshot of the files is not shared, so casting away const is safe. */
        struct object *writable = (struct object *)(uintptr_t)o;

        writable->ns = apply->current->ns;
        writable->created_s = old ? old->created_s : INT64_MAX - (int64_t)n_left;
        writable->uid = old ? old->uid : "";
        writable->generation = old ? old->generation + 1 : 1;
}

static const char *error_of_pool(struct arena *a, const struct pool *p)
{
        if (p->addresses.n <= POOL_ADDRESSES_MAX)
                return pool_config_error(p);
        return bounded_printf(a,
                "spec.addresses has %zu entries, but the limit is %d. Join them into ranges, or use several pools",
                p->addresses.n, POOL_ADDRESSES_MAX);
}

static const char *error_of(struct arena *a, const struct object *o, enum snapshot_kind kind)
{
        if (snapshot_kind_is_bgp(kind)) /* plan_bgp_validate() checks these. */
                return nullptr;
        return kind == SNAP_POOL ? error_of_pool(a, pool_of(o)) : l2adv_config_error(l2adv_of(o));
}

static int apply_one(
        struct plan_apply *apply, struct snapshot_list *l, enum snapshot_kind kind, size_t i, struct err *e)
{
        const struct snapshot_list *files = &apply->files->lists[kind];
        const struct object *o = files->v[i];
        const char *name = snapshot_types[kind].api->kind;
        struct plan_apply_name *entry = find_name(apply, kind, o->name);
        const char *error = error_of(apply->arena, o, kind);
        size_t at = entry->at;
        int r = 0;

        if (is_in_other_namespace(apply, o) && namespace_is_misplaced(apply->current, kind, o)) {
                plan_apply_add_note(
                        apply, "%s %s is in namespace %s, where it is ignored", name, o->name, o->ns);
                return 0;
        }
        if (is_in_other_namespace(apply, o))
                return err_set(e, -EINVAL,
                        "%s %s would be rejected: it must be in namespace %s, where MetalLB runs, not in %s",
                        name, o->name, apply->current->ns, o->ns);
        if (error)
                return err_set(e, -EINVAL, "%s %s would be rejected: %s", name, o->name, error);
        set_server_metadata(apply, o, at == SIZE_MAX ? nullptr : l->v[at], files->n - i);
        if (kind == SNAP_POOL)
                r = validate_overlap(apply, l, pool_of(o), at, e);
        if (r < 0)
                return r;
        if (at == SIZE_MAX) {
                plan_apply_add_note(apply, "%s %s is new", name, o->name);
                entry->at = l->n++;
        }
        l->v[entry->at] = o;
        return 0;
}

static void prune_list(struct plan_apply *apply, struct snapshot_list *l, enum snapshot_kind kind)
{
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++) {
                if (plan_apply_files_contain(apply, kind, l->v[i]->name))
                        l->v[n++] = l->v[i];
                else
                        plan_apply_add_note(apply, "%s %s would be deleted", snapshot_types[kind].api->kind,
                                l->v[i]->name);
        }
        l->n = n;
}

/* The Communities and BFDProfiles of a cluster may not have been saved. A reference to one is then no error. */
static enum snapshot_list_state proposed_state(const struct snapshot_list *current, enum snapshot_kind kind)
{
        return snapshot_kind_is_bgp(kind) ? current->state : SNAP_KNOWN;
}

static int apply_kind(
        struct plan_apply *apply, struct snapshot_list *l, enum snapshot_kind kind, struct err *e)
{
        const struct snapshot_list *current = &apply->current->lists[kind],
                                   *files = &apply->files->lists[kind];
        size_t max = kind == SNAP_POOL ? PLAN_APPLY_POOLS_MAX : PLAN_APPLY_L2ADVS_MAX;
        bool is_unreadable =
                snapshot_kind_is_bgp(kind) && current->state != SNAP_KNOWN && current->state != SNAP_UNKNOWN;
        int r = 0;

        if (files->n > max)
                return err_set(e, -EINVAL,
                        "the files contain %zu %s objects, but plan accepts at most %zu: plan fewer files at a time",
                        files->n, snapshot_types[kind].api->kind, max);
        if (is_unreadable)
                return files->n == 0
                        ? 0
                        : err_set(e, -EINVAL, "cannot compare the files with the cluster's %s: %s",
                                  snapshot_types[kind].api->plural, current->error);
        build_index(apply, kind);
        *l = (struct snapshot_list){ .state = proposed_state(current, kind) };
        l->v = arena_calloc(apply->arena, current->n + files->n + 1, sizeof(const struct object *));
        for (size_t i = 0; i < current->n; i++)
                l->v[l->n++] = current->v[i];
        for (size_t i = 0; i < files->n && r == 0; i++)
                r = apply_one(apply, l, kind, i, e);
        if (r == 0 && apply->prune)
                prune_list(apply, l, kind);
        if (r == 0 && kind == SNAP_POOL)
                note_blocked_pools(apply, l);
        object_sort_by_name(l->v, l->n);
        return r;
}

/* ---- Spread groups ---- */

/* Returns the position of the Service @o in @l, or SIZE_MAX. A manifest without a namespace matches if only one
 * namespace has a Service of that name. */
static size_t find_service(const struct snapshot_list *l, const struct object *o)
{
        size_t at = SIZE_MAX;

        for (size_t i = 0; i < l->n; i++) {
                if (strcmp(l->v[i]->name, o->name) != 0 ||
                        (o->ns[0] != '\0' && strcmp(l->v[i]->ns, o->ns) != 0))
                        continue;
                if (at != SIZE_MAX)
                        return SIZE_MAX;
                at = i;
        }
        return at;
}

/* Returns a copy of @s that is in @group, or in no group if that is nullptr. */
static const struct object *with_spread_group(struct arena *a, const struct service *s, const char *group)
{
        struct service *copy = arena_calloc(a, 1, sizeof(*copy));

        *copy = *s;
        copy->meta.annotations =
                kv_list_with(a, &s->meta.annotations, "metallb.io/" SPREAD_ANNOTATION, group ? group : "");
        return &copy->meta;
}

/* Adds a warning and returns true if the Service @o has a misspelled annotation. */
static bool warn_about_typo(struct plan_apply *apply, const struct object *o)
{
        char text[ANNOTATION_TYPO_MAX];

        if (!annotation_find_typo(text, ANNOTATION_OF_SERVICE, o))
                return false;
        plan_apply_add_warning(apply, "warning: Service %s: %s", o->name, text);
        return true;
}

/* Applies the spread groups of the Services in the files to @l. Returns the number of those Services that are
 * or were in a group or have a misspelled annotation, or ERR_TOO_BIG. */
static int apply_spread_groups(struct plan_apply *apply, struct snapshot_list *l)
{
        const struct object **v = arena_calloc(apply->arena, l->n + 1, sizeof(const struct object *));
        int n = 0;

        for (size_t i = 0; i < l->n; i++)
                v[i] = l->v[i];
        l->v = v;
        SNAPSHOT_FOREACH (o, apply->files, SNAP_SERVICE) {
                const char *group = spread_group_name(service_of(o));
                size_t at = find_service(l, o);
                bool was_in_group = at != SIZE_MAX && spread_group_name(service_of(v[at]));
                bool is_relevant = warn_about_typo(apply, o) || group || was_in_group;

                if (!is_relevant)
                        continue;
                if (bounded_is_full(apply->arena))
                        return ERR_TOO_BIG;
                n++;
                if (at == SIZE_MAX)
                        plan_apply_add_note(apply, "Service %s is new%s: ignored", o->name,
                                o->ns[0] != '\0' ? "" : ", or needs metadata.namespace");
                else
                        v[at] = with_spread_group(apply->arena, service_of(v[at]), group);
        }
        if (n > 0)
                plan_apply_add_note(apply, "of the Services in the files, only the spread group is compared");
        return n;
}

void plan_apply_warn(
        struct plan_apply *apply, const struct snapshot *proposed, const struct announced_speakers *speakers)
{
        struct diagnose_l2adv_input input = diagnose_l2adv_input_of(proposed, speakers);
        struct diagnose_l2adv_result result;

        /* The pools in the files have no conditions that could show this. */
        input.speakers_disabled = pods_speakers_disabled(apply->current);
        SNAPSHOT_FOREACH (o, proposed, SNAP_POOL) {
                if (!plan_apply_files_contain(apply, SNAP_POOL, o->name))
                        continue;
                diagnose_l2adv_pool(&result, &input, pool_of(o));
                if (!result.ok)
                        plan_apply_add_note(apply, "IPAddressPool %s: %s", o->name, result.message);
        }
        SNAPSHOT_FOREACH (o, proposed, SNAP_L2ADV) {
                if (!plan_apply_files_contain(apply, SNAP_L2ADV, o->name))
                        continue;
                diagnose_l2adv(&result, &input, l2adv_of(o));
                if (!result.ok)
                        plan_apply_add_note(apply, "L2Advertisement %s: %s", o->name, result.message);
        }
}

static int apply_all_kinds(struct plan_apply *apply, struct snapshot *proposed, struct err *e)
{
        CLEANUP(ip_index_fini) struct ip_index ranges = {};
        int r = 0;

        index_ranges(&ranges, apply->current);
        index_ranges(&ranges, apply->files);
        ip_index_seal(&ranges);
        apply->ranges = &ranges;
        for (size_t i = 0; i < ARRAY_LEN(applied_kinds) && r == 0; i++)
                r = apply_kind(apply, &proposed->lists[applied_kinds[i]], applied_kinds[i], e);
        apply->ranges = nullptr;
        return r;
}

int plan_apply_files(struct plan_apply *apply, struct snapshot *proposed, struct err *e)
{
        const struct snapshot_list *l = apply->files->lists;
        size_t n_other = apply->files->n_other_kinds, n_applied = l[SNAP_NAMESPACE].n;
        int r, n_spread;

        apply->next_note = &apply->notes;
        for (size_t k = 0; k < SNAP_KINDS; k++)
                n_other += l[k].n;
        n_other -= l[SNAP_STATUS_MANAGER].n; /* This list repeats Services. */
        for (size_t i = 0; i < ARRAY_LEN(applied_kinds); i++)
                n_applied += l[applied_kinds[i]].n;
        if (apply->files->n_undecodable > 0)
                return err_set(e, -EINVAL, "%zu objects in the files have no name. Set metadata.name",
                        apply->files->n_undecodable);
        n_spread = apply_spread_groups(apply, &proposed->lists[SNAP_SERVICE]);
        if (n_spread < 0)
                return n_spread;
        apply->compares_spread_groups = n_spread > 0;
        n_other -= n_applied + l[SNAP_SERVICE].n + l[SNAP_NODE].n; /* plan_ignored.h names these. */
        if (n_applied == 0 && n_spread == 0)
                return err_set(e, -EINVAL,
                        "no IPAddressPool and no L2Advertisement in the files, and no BGP object");
        r = apply_all_kinds(apply, proposed, e);
        if (r == 0 && n_other > 0)
                plan_apply_add_note(apply, "%zu object%s of other kinds in the files: ignored", n_other,
                        n_other == 1 ? "" : "s");
        return r < 0 ? r : bounded_check(apply->arena);
}
