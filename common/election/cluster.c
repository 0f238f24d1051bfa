/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cluster.h. Pure: no I/O, clock or logging. */
#include "common/election/cluster.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/table.h"
#include "common/eligibility/eligibility.h"

struct cluster_entry { /* An L2Advertisement. */
        UT_hash_handle hh; /* Keyed by name. */
        const struct object *latest; /* The most recently received version. */
        /* Reference to the last valid version if the object is now invalid or deleted; otherwise nullptr. */
        struct object *last_valid;
        const struct object *effective; /* The version in effect: last_valid if set, otherwise latest. */
        /* Time at which a deleted object stops being used; 0 if the object still exists. */
        uint64_t expires_ms;
        char name[];
};

struct cluster {
        struct inventory *inventory;
        const struct members *members;
        uint32_t grace_ms;
        struct cluster_entry *l2advs;
        /* If false, no entry has expires_ms set, which saves a walk in each iteration of the loop. */
        bool has_deleted;
        bool changed; /* The L2Advertisements or the members differ from the tables. */
        uint64_t version, state_version; /* Of the inventory from which the tables were built. */
        bool avoids_taints; /* An L2Advertisement in the tables does. */
        struct cluster_tables tables;
};

struct cluster *cluster_new(struct inventory *inventory, uint32_t grace_ms, const struct members *members)
{
        struct cluster *c = xcalloc(1, sizeof(*c));

        *c = (struct cluster){ .inventory = inventory, .members = members, .grace_ms = grace_ms };
        return c;
}

static void entry_drop(struct cluster *c, struct cluster_entry *entry)
{
        HASH_DEL(c->l2advs, entry);
        (void)object_free(entry->last_valid);
        free(entry);
        c->changed = true;
}

struct cluster *cluster_free(struct cluster *c)
{
        struct cluster_entry *entry, *after;

        if (!c)
                return nullptr;
        HASH_ITER (hh, c->l2advs, entry, after)
                entry_drop(c, entry);
        (void)arena_free(c->tables.arena);
        free(c);
        return nullptr;
}

const struct inventory *cluster_inventory(const struct cluster *c)
{
        return c->inventory;
}

/* ---- applying updates ---- */

/* Removes the deleted L2Advertisements that expire at or before @now_ms. */
void cluster_expire(struct cluster *c, uint64_t now_ms)
{
        struct cluster_entry *entry, *after;

        if (!c->has_deleted)
                return;
        c->has_deleted = false;
        HASH_ITER (hh, c->l2advs, entry, after) {
                c->has_deleted |= entry->expires_ms > now_ms;
                if (entry->expires_ms == 0 || entry->expires_ms > now_ms)
                        continue;
                /* The caller no longer keeps a deleted L2Advertisement in memory, so the entry must hold its
                 * own reference. */
                assert(entry->last_valid && entry->latest == entry->last_valid);
                entry_drop(c, entry);
        }
}

static void entry_add(struct cluster *c, const struct object *o)
{
        const size_t size = strlen(o->name) + 1;
        struct cluster_entry *entry = xcalloc(1, sizeof(*entry) + size);

        /* Assume that an L2Advertisement with a new name replaces the deleted ones, and stop waiting for those to be
         * re-created. */
        cluster_expire(c, UINT64_MAX);
        memcpy(entry->name, o->name, size);
        entry->latest = entry->effective = o;
        HASH_ADD_STR(c->l2advs, name, entry);
}

static bool is_invalid(const struct object *o)
{
        return l2adv_of(o)->error || l2adv_of(o)->has_invalid_selector;
}

/* If an edit makes an L2Advertisement invalid, its last valid version stays in effect until the error is fixed,
 * so that a typo does not stop announcements. */
static void entry_replace(struct cluster_entry *entry, const struct object *cur)
{
        const bool is_invalid_edit = is_invalid(cur) && strcmp(entry->effective->uid, cur->uid) == 0;

        if (!is_invalid_edit)
                entry->last_valid = object_free(entry->last_valid);
        else if (!entry->last_valid && !is_invalid(entry->latest))
                entry->last_valid = object_ref(entry->latest);
        entry->latest = cur;
        entry->effective = entry->last_valid ? entry->last_valid : cur;
        entry->expires_ms = 0;
}

static void entry_delete(struct cluster *c, struct cluster_entry *entry, uint64_t now_ms)
{
        if (c->grace_ms == 0) {
                entry_drop(c, entry);
                return;
        }
        if (!entry->last_valid)
                entry->last_valid = object_ref(entry->latest);
        entry->latest = entry->effective = entry->last_valid;
        entry->expires_ms = now_ms + c->grace_ms;
        c->has_deleted = true;
}

void cluster_update_l2adv(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms)
{
        const char *name = cur ? cur->name : old->name;
        struct cluster_entry *entry;

        HASH_FIND_STR(c->l2advs, name, entry);
        if (!cur) {
                if (entry)
                        entry_delete(c, entry, now_ms);
                return;
        }
        c->changed |= !inventory_is_status_update(old, cur);
        if (entry)
                entry_replace(entry, cur);
        else
                entry_add(c, cur);
}

void cluster_members_changed(struct cluster *c)
{
        c->changed = true;
}

/* The Ready condition counts only if memberlist does not provide liveness. */
static bool uses_readiness(const struct cluster *c)
{
        return !c->members->is_alive;
}

bool cluster_is_changed(const struct cluster *c)
{
        if (c->changed || c->version != inventory_version(c->inventory))
                return true;
        return (uses_readiness(c) || c->avoids_taints) &&
                c->state_version != inventory_state_version(c->inventory);
}

uint64_t cluster_deadline(const struct cluster *c)
{
        uint64_t due = UINT64_MAX;

        for (const struct cluster_entry *entry = c->l2advs; c->has_deleted && entry; entry = entry->hh.next)
                if (entry->expires_ms > 0)
                        due = MIN(due, entry->expires_ms);
        return due;
}

/* ---- building the tables ---- */

static void build_nodes(struct cluster *c, const struct inventory_tables *from)
{
        struct cluster_tables *t = &c->tables;

        t->nodes = arena_calloc(t->arena, from->n_nodes + 1, sizeof(*t->nodes));
        t->n_nodes = from->n_nodes;
        t->self_index = from->self_index;
        for (size_t i = 0; i < from->n_nodes; i++) {
                const struct inventory_node *node = from->nodes[i];

                t->nodes[i] = (struct elect_node){
                        .name = arena_dup(t->arena, node->name),
                        .has_speaker = members_is_alive(c->members, node->name),
                        /* Speakers may disagree about the wait for Calico, and can settle that only with memberlist. */
                        .network_unavailable =
                                uses_readiness(c) ? node->has_condition : node->network_unavailable,
                        .excluded = node->excluded,
                        .last_resort = uses_readiness(c) && node->unready,
                        .control_plane =
                                kv_get(&node->labels, "node-role.kubernetes.io/control-plane") != nullptr,
                        .outside_spread = !members_has_speaker(c->members, node->name),
                };
        }
}

static int64_t score_of(const struct l2adv *l2adv, const struct kv_list *labels)
{
        uint64_t sum = 0; /* The sum wraps around on overflow, as it does in MetalLB. */

        for (size_t i = 0; i < l2adv->n_preferences; i++)
                if (selector_matches(l2adv->preferences[i].nodes, labels))
                        sum += (uint64_t)l2adv->preferences[i].weight;
        return (int64_t)sum;
}

static struct elect_l2adv select_nodes(
        struct arena *a, const struct inventory_tables *from, const struct l2adv *l2adv)
{
        uint64_t *selected = arena_calloc(a, ELECT_BITMAP_WORDS(from->n_nodes) + 1, sizeof(*selected));
        uint64_t *tainted = l2adv->avoided_taints.n > 0
                ? arena_calloc(a, ELECT_BITMAP_WORDS(from->n_nodes) + 1, sizeof(*tainted))
                : nullptr;
        int64_t *scores =
                l2adv->n_preferences > 0 ? arena_calloc(a, from->n_nodes + 1, sizeof(*scores)) : nullptr;

        for (size_t i = 0; i < from->n_nodes; i++) {
                if (!selector_list_matches(&l2adv->node_selectors, &from->nodes[i]->labels))
                        continue;
                elect_set_bit(selected, i);
                if (tainted && eligibility_avoided_taint(from->nodes[i], &l2adv->avoided_taints))
                        elect_set_bit(tainted, i);
                if (scores)
                        scores[i] = score_of(l2adv, &from->nodes[i]->labels);
        }
        return (struct elect_l2adv){ .selected_nodes = selected, .tainted_nodes = tainted, .scores = scores };
}

static int by_name(const void *a, const void *b)
{
        const struct cluster_l2adv *x = a, *y = b;

        return strcmp((*x->object)->name, (*y->object)->name);
}

/* Returns the L2Advertisements, sorted by name. Those whose version in effect has an error are left out. */
static const struct cluster_l2adv *build_l2advs(
        struct cluster *c, const struct inventory_tables *from, size_t *ret_n)
{
        struct arena *a = c->tables.arena;
        struct cluster_l2adv *l2advs = arena_calloc(a, HASH_COUNT(c->l2advs) + 1, sizeof(*l2advs));
        size_t n = 0;

        c->avoids_taints = false;
        for (const struct cluster_entry *entry = c->l2advs; entry; entry = entry->hh.next) {
                const struct l2adv *l2adv = l2adv_of(entry->effective);

                c->avoids_taints |= l2adv->avoided_taints.n > 0;
                if (!l2adv->error)
                        l2advs[n++] =
                                (struct cluster_l2adv){ select_nodes(a, from, l2adv), &entry->effective };
        }
        qsort(l2advs, n, sizeof(*l2advs), by_name);
        *ret_n = n;
        return l2advs;
}

/* A pool takes memory only for the L2Advertisements that select it, because there may be thousands of both. */
static void build_pools(struct cluster *c, const struct inventory_tables *from)
{
        struct cluster_tables *t = &c->tables;
        size_t n_pools = from->n_pools + from->n_old_pools, n_l2advs;
        const struct cluster_l2adv *l2advs = build_l2advs(c, from, &n_l2advs);
        CLEANUP(freep) const struct cluster_l2adv **selecting = xcalloc(n_l2advs + 1, sizeof(*selecting));

        t->pools = arena_calloc(t->arena, n_pools + 1, sizeof(*t->pools));
        t->advertised = arena_calloc(t->arena, n_pools + 1, sizeof(*t->advertised));
        for (size_t i = 0; i < n_pools; i++) {
                struct cluster_pool *p = &t->pools[i];

                p->object = from->pools[i].object;
                for (size_t k = 0; k < n_l2advs; k++)
                        if (l2adv_selects_pool(l2adv_of(*l2advs[k].object), *p->object))
                                selecting[p->n_l2advs++] = &l2advs[k];
                p->l2advs = arena_calloc(t->arena, p->n_l2advs + 1, sizeof(*p->l2advs));
                memcpy(p->l2advs, selecting, p->n_l2advs * sizeof(*p->l2advs));
                t->advertised[i] = p->n_l2advs > 0;
        }
}

void cluster_build(struct cluster *c)
{
        inventory_build(c->inventory);
        (void)arena_free(c->tables.arena);
        c->tables = (struct cluster_tables){ .arena = arena_new(2048) };
        build_nodes(c, inventory_tables(c->inventory));
        build_pools(c, inventory_tables(c->inventory));
        c->changed = false;
        c->version = inventory_version(c->inventory);
        c->state_version = inventory_state_version(c->inventory);
}

const struct cluster_tables *cluster_tables(const struct cluster *c)
{
        return &c->tables;
}

const struct cluster_pool *cluster_pool_of(const struct cluster *c, const struct ip *ip)
{
        size_t index = inventory_pool_of(c->inventory, c->tables.advertised, ip);

        return index == SIZE_MAX ? nullptr : &c->tables.pools[index];
}

const struct elect_node *cluster_owner_of(const struct cluster *c, const struct ip *ip)
{
        size_t index = inventory_owner_of(c->inventory, ip);

        return index == SIZE_MAX ? nullptr : &c->tables.nodes[index];
}
