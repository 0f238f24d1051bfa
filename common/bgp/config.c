/* SPDX-License-Identifier: Apache-2.0 */
/* Implements config.h: resolves the objects in their order of precedence, and keeps their last good versions. */
#include "common/bgp/config.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/bgp/internal.h"

static const struct {
        const struct resource_type *type;
        void (*resolve)(const struct bgpconf_resolver *r);
} kinds[BGPCONF_N_KINDS] = {
        [BGPCONF_COMMUNITIES] = { &resource_communities, bgpconf_resolve_community },
        [BGPCONF_PROFILES] = { &resource_bfd_profiles, bgpconf_resolve_profile },
        [BGPCONF_ADVS] = { &resource_bgp_advs, bgpconf_resolve_adv },
        [BGPCONF_PEERS] = { &resource_bgp_peers, bgpconf_resolve_peer },
};

const struct resource_type *bgpconf_resource(enum bgpconf_kind kind)
{
        assert(kind < BGPCONF_N_KINDS);
        return kinds[kind].type;
}

static int by_name(const void *a, const void *b)
{
        const struct bgpconf_entry *x = a, *y = b;

        return strcmp(x->latest->name, y->latest->name);
}

const struct bgpconf_entry *bgpconf_find(const struct bgpconf *conf, enum bgpconf_kind kind, const char *name)
{
        const struct bgpconf_entry key = { .latest = &(struct object){ .name = name } };

        return conf ? bsearch(&key, conf->lists[kind].v, conf->lists[kind].n, sizeof(key), by_name) : nullptr;
}

/* ---- precedence ---- */

struct bgpconf_candidate {
        struct bgpconf_entry *entry;
        /* The object's previous entry if that can be kept, or nullptr. */
        const struct bgpconf_entry *last_good;
        bool is_unchanged; /* The previous configuration had the same spec in effect, without a conflict. */
};

static bool is_same_version(const struct object *a, const struct object *b)
{
        return a->generation == b->generation && strcmp(a->uid, b->uid) == 0;
}

static struct bgpconf_candidate candidate_of(
        struct bgpconf_entry *entry, const struct bgpconf_entry *previous)
{
        const bool was_active = previous && previous->active;

        if (!was_active)
                return (struct bgpconf_candidate){ .entry = entry };
        return (struct bgpconf_candidate){ .entry = entry,
                .last_good = previous->peer.is_secret_unread ? nullptr : previous,
                .is_unchanged = previous->state != BGPCONF_INVALID &&
                        is_same_version(previous->active, entry->latest) };
}

bool bgpconf_is_in_effect(const struct bgpconf_entry *entry)
{
        return entry->active && is_same_version(entry->active, entry->latest);
}

/* A creation time has whole seconds. Within one second, the resourceVersion shows which object was written first. */
static int compare_age(const struct object *a, const struct object *b)
{
        const unsigned long long x = strtoull(a->resource_version, nullptr, 10),
                                 y = strtoull(b->resource_version, nullptr, 10);
        const bool version_decides = a->created_s == b->created_s && x != y;

        if (version_decides)
                return x < y ? -1 : 1;
        return object_compare_age(a, b);
}

static int by_precedence(const void *a, const void *b)
{
        const struct bgpconf_candidate *x = a, *y = b;

        if (x->is_unchanged != y->is_unchanged)
                return x->is_unchanged ? -1 : 1;
        return compare_age(x->entry->latest, y->entry->latest);
}

/* ---- resolving ---- */

static void *copy_array(struct arena *a, const void *from, size_t n, size_t size)
{
        return n > 0 ? memcpy(arena_calloc(a, n, size), from, n * size) : nullptr;
}

/* Each peer gets a copy, because an object can have only so many references. */
static const struct bfdprofile *copy_profile(struct arena *a, const struct bfdprofile *from)
{
        struct bfdprofile *copy = arena_calloc(a, 1, sizeof(*copy));

        *copy = *from;
        copy->meta = (struct object){ .name = arena_dup(a, from->meta.name) };
        return copy;
}

/* Puts the version in @from into effect. Afterwards @to owns everything that it points to. */
static void activate(struct bgpconf_entry *to, const struct bgpconf_entry *from, struct arena *a)
{
        to->active = object_ref(from->active);
        to->peer = from->peer;
        to->peer.password = arena_dup(a, from->peer.password);
        if (from->peer.bfd)
                to->peer.bfd = copy_profile(a, from->peer.bfd);
        to->adv = from->adv;
        to->adv.communities =
                copy_array(a, from->adv.communities, from->adv.n_communities, sizeof(*to->adv.communities));
        to->adv.ranges = copy_array(a, from->adv.ranges, from->adv.n_ranges, sizeof(*to->adv.ranges));
}

static void resolve_candidate(struct bgpconf *conf, const struct bgpconf_input *in, enum bgpconf_kind kind,
        const struct bgpconf_candidate *c)
{
        CLEANUP(arena_freep) struct arena *scratch = arena_new(1024);
        struct bgpconf_entry result = { .latest = c->entry->latest, .active = c->entry->latest };

        kinds[kind].resolve(&(struct bgpconf_resolver){ in, conf, &result, scratch });
        c->entry->state = result.state;
        c->entry->error = result.error;
        c->entry->warning = result.warning;
        if (result.state == BGPCONF_VALID)
                activate(c->entry, &result, conf->arena);
        else if (c->last_good)
                activate(c->entry, c->last_good, conf->arena);
}

static void resolve_kind(struct bgpconf *conf, const struct bgpconf_input *in, const struct bgpconf *previous,
        enum bgpconf_kind kind)
{
        const size_t n = in->lists[kind].n, n_previous = previous ? previous->lists[kind].n : 0;
        /* The array has room for the objects whose deletion is delayed. */
        struct bgpconf_entry *entries = arena_calloc(conf->arena, n + n_previous + 1, sizeof(*entries));
        CLEANUP(freep) struct bgpconf_candidate *candidates = xcalloc(n + 1, sizeof(*candidates));

        for (size_t i = 0; i < n; i++)
                entries[i].latest = object_ref(in->lists[kind].v[i]);
        qsort(entries, n, sizeof(*entries), by_name);
        conf->lists[kind] = (struct bgpconf_entries){ entries, n };
        for (size_t i = 0; i < n; i++)
                candidates[i] =
                        candidate_of(&entries[i], bgpconf_find(previous, kind, entries[i].latest->name));
        qsort(candidates, n, sizeof(*candidates), by_precedence);
        for (size_t i = 0; i < n; i++)
                resolve_candidate(conf, in, kind, &candidates[i]);
}

/* ---- deletions ---- */

/* Returns the time until which a deleted object stays. A renamed peer stays for as long as its successor is unusable, so
 * that the router keeps its routes. */
static uint64_t end_of_delay(const struct bgpconf *conf, const struct bgpconf_input *in,
        enum bgpconf_kind kind, const struct bgpconf_entry *deleted)
{
        CLEANUP(arena_freep) struct arena *scratch = arena_new(256);
        const bool is_active_peer = kind == BGPCONF_PEERS && deleted->active;
        const bool awaits_successor = is_active_peer &&
                bgpconf_awaits_successor(&(struct bgpconf_resolver){ in, conf, nullptr, scratch },
                        bgppeer_of(deleted->active));
        const uint64_t latest_ms = in->now_ms + BGPCONF_DELETION_DELAY_MS;

        if (awaits_successor)
                return UINT64_MAX;
        return deleted->deleted_until_ms != 0 ? MIN(deleted->deleted_until_ms, latest_ms) : latest_ms;
}

static void keep_until(
        struct bgpconf *conf, struct bgpconf_entry *to, const struct bgpconf_entry *from, uint64_t until_ms)
{
        *to = (struct bgpconf_entry){ .latest = object_ref(from->latest),
                .state = from->state,
                .error = arena_dup(conf->arena, from->error),
                .deleted_until_ms = until_ms };
        if (from->active)
                activate(to, from, conf->arena);
        conf->deadline_ms = MIN(conf->deadline_ms, until_ms);
}

/* The deleted objects are added after the others have been resolved, so that they make none of them invalid. */
static void keep_deleted(struct bgpconf *conf, const struct bgpconf_input *in, const struct bgpconf *previous,
        enum bgpconf_kind kind)
{
        struct bgpconf_entries *list = &conf->lists[kind];
        size_t n = list->n;

        for (size_t i = 0; i < previous->lists[kind].n; i++) {
                const struct bgpconf_entry *old = &previous->lists[kind].v[i];
                uint64_t until_ms;

                if (bgpconf_find(conf, kind, old->latest->name))
                        continue;
                until_ms = end_of_delay(conf, in, kind, old);
                if (in->now_ms < until_ms)
                        keep_until(conf, &list->v[n++], old, until_ms);
        }
        list->n = n;
        qsort(list->v, n, sizeof(*list->v), by_name);
}

/* ---- the advertisements of each pool ---- */

struct bgpconf_adv_list {
        const struct bgpconf_entry **v;
        size_t n, cap;
};

/* Gives each name of a pool an entry in conf->pool_advs. Stores the entry's index for each element of conf->pools in @slots. */
static void list_pool_names(struct bgpconf *conf, size_t *slots)
{
        conf->pool_advs = arena_calloc(conf->arena, conf->n_pools, sizeof(*conf->pool_advs));
        for (size_t i = 0; i < conf->n_pools; i++) {
                const struct object *const *pool = conf->pool_index.by_name[i];
                const bool is_new_name =
                        i == 0 || strcmp((*pool)->name, conf->pool_advs[conf->n_pool_advs - 1].pool) != 0;

                if (is_new_name)
                        conf->pool_advs[conf->n_pool_advs++].pool = (*pool)->name;
                slots[pool - conf->pools] = conf->n_pool_advs - 1;
        }
}

/* Adds @entry to the list of each pool of which it selects a version. The versions may differ in their labels. */
static void index_adv(struct bgpconf *conf, const struct bgpconf_entry *entry, const size_t *slots,
        struct bgpconf_adv_list *lists)
{
        const struct bgpadv *adv = bgpadv_of(entry->active);
        CLEANUP(pool_selection_fini)
        struct pool_selection selected =
                pool_index_select(&conf->pool_index, &adv->pools, &adv->pool_selectors);

        for (size_t i = 0; i < selected.n; i++) {
                struct bgpconf_adv_list *list = &lists[slots[selected.v[i]]];
                const bool is_listed = list->n > 0 && list->v[list->n - 1] == entry;

                conf->advertised[selected.v[i]] = true;
                if (is_listed)
                        continue;
                ARRAY_RESERVE(list->v, list->cap, list->n + 1);
                list->v[list->n++] = entry;
        }
}

static void index_pools(struct bgpconf *conf)
{
        const struct bgpconf_entries *advs = &conf->lists[BGPCONF_ADVS];
        CLEANUP(freep) size_t *slots = xcalloc(conf->n_pools + 1, sizeof(*slots));
        CLEANUP(freep) struct bgpconf_adv_list *lists = xcalloc(conf->n_pools + 1, sizeof(*lists));

        conf->advertised = arena_calloc(conf->arena, conf->n_pools + 1, sizeof(*conf->advertised));
        list_pool_names(conf, slots);
        for (size_t i = 0; i < advs->n; i++)
                if (advs->v[i].active)
                        index_adv(conf, &advs->v[i], slots, lists);
        for (size_t i = 0; i < conf->n_pool_advs; i++) {
                conf->pool_advs[i].v = copy_array(conf->arena, lists[i].v, lists[i].n, sizeof(*lists[i].v));
                conf->pool_advs[i].n = lists[i].n;
                free(lists[i].v);
        }
}

static int compare_pool_name(const void *name, const void *entry)
{
        return strcmp(name, ((const struct bgpconf_pool_advs *)entry)->pool);
}

const struct bgpconf_pool_advs *bgpconf_advs_of(const struct bgpconf *conf, const char *pool)
{
        const struct bgpconf_pool_advs *found =
                bsearch(pool, conf->pool_advs, conf->n_pool_advs, sizeof(*found), compare_pool_name);

        assert(found);
        return found;
}

/* ---- the whole configuration ---- */

static void find_dependencies(struct bgpconf *conf)
{
        const struct bgpconf_entries *advs = &conf->lists[BGPCONF_ADVS], *peers = &conf->lists[BGPCONF_PEERS];

        for (size_t i = 0; i < advs->n; i++) {
                /* The pools of an invalid advertisement may keep earlier ones that avoid taints. */
                const bool may_avoid_taints =
                        advs->v[i].error || bgpadv_of(advs->v[i].active)->avoided_taints.n > 0;

                conf->reads_node_state |= may_avoid_taints;
        }
        for (size_t i = 0; i < peers->n; i++) {
                const struct bgppeer *p = bgppeer_of(peers->v[i].active);

                if (!p)
                        continue;
                conf->reads_node_state |= bgppeer_depends_on_node(p);
        }
}

struct bgpconf *bgpconf_new(const struct bgpconf_input *in, const struct bgpconf *previous)
{
        const size_t n_pools = in->inventory->n_pools + in->inventory->n_old_pools;
        struct arena *a = arena_new(1024);
        struct bgpconf *conf = arena_calloc(a, 1, sizeof(*conf));

        conf->arena = a;
        conf->deadline_ms = UINT64_MAX;
        conf->n_refs = arena_calloc(a, 1, sizeof(*conf->n_refs));
        bgpconf_ref(conf);
        conf->pools = arena_calloc(a, n_pools, sizeof(*conf->pools));
        conf->n_pools = n_pools;
        for (size_t i = 0; i < n_pools; i++)
                conf->pools[i] = object_ref(*in->inventory->pools[i].object);
        conf->pool_index = pool_index_new(a, conf->pools, n_pools);
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                resolve_kind(conf, in, previous, kind);
        if (previous && in->delays_deletions) {
                keep_deleted(conf, in, previous, BGPCONF_ADVS);
                keep_deleted(conf, in, previous, BGPCONF_PEERS);
        }
        find_dependencies(conf);
        index_pools(conf);
        return conf;
}

/* The entries hold their references as const pointers, so that no reader changes an object. */
static void release(const struct object *o)
{
        (void)object_free((struct object *)(uintptr_t)o);
}

void bgpconf_ref(const struct bgpconf *conf)
{
        ++*conf->n_refs;
}

struct bgpconf *bgpconf_unref(const struct bgpconf *conf)
{
        if (!conf)
                return nullptr;
        --*conf->n_refs;
        if (*conf->n_refs > 0)
                return nullptr;
        for (size_t i = 0; i < conf->n_pools; i++)
                release(conf->pools[i]);
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                for (size_t i = 0; i < conf->lists[kind].n; i++) {
                        const struct bgpconf_entry *entry = &conf->lists[kind].v[i];

                        release(entry->latest);
                        release(entry->active);
                }
        (void)arena_free(conf->arena);
        return nullptr;
}
