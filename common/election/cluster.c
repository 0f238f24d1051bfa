/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cluster.h. Pure: no I/O, clock or logging.
 *
 * An update marks the tables as changed only if it affects labels, conditions or specs that an election
 * reads. The kubelet's periodic Node status updates and the counters that the controller writes to a pool's
 * status therefore cause no rebuild. */
#include "common/election/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/base/table.h"

#define OLD_POOL_GRACE_MS 10000
/* Limit on the total number of ranges in old pool versions. If large pools change often, only their most
 * recent versions are kept. */
#define OLD_POOL_RANGES_MAX 20000

struct cluster_entry { /* An IPAddressPool or an L2Advertisement. */
        UT_hash_handle hh; /* Keyed by name. */
        const struct object *latest; /* The most recently received version. */
        /* Reference to the last valid version of an L2Advertisement that is now invalid or deleted; otherwise
         * NULL. */
        struct object *last_valid;
        const struct object *effective; /* The version in effect: last_valid if set, otherwise latest. */
        /* Time at which a deleted L2Advertisement stops being used; 0 if the object still exists. */
        uint64_t expires_ms;
        char name[];
};

struct cluster_old_pool { /* A previous version of a pool that was changed or deleted. */
        TAILQ_ENTRY(cluster_old_pool) next;
        struct object *ref;
        const struct object *o;
        uint64_t expires_ms;
};

/* A Node. The entry owns copies of all its data, because it outlives the Node object by up to the grace_ms
 * given to cluster_new(). */
struct cluster_node_entry {
        UT_hash_handle hh;
        struct arena *arena;
        const char *name;
        struct kv_list labels;
        struct ip *addresses;
        size_t n_addresses;
        bool network_unavailable, excluded, unready;
        bool deleted; /* The Node was deleted from the API server. */
        uint64_t expires_ms; /* Time at which a deleted Node is removed from the tables. */
        size_t index; /* Index in cluster_tables.nodes. */
};

struct cluster_range {
        struct ip_range range;
        struct ip max_last; /* The highest last IP of this range and all ranges sorted before it. */
        size_t pool;
};

struct cluster {
        char *self;
        const struct members *members;
        uint32_t grace_ms;
        bool ignore_exclude, changed;
        struct cluster_node_entry *nodes;
        struct cluster_entry *pools, *l2advs;
        /* Newest first, so that the version that most recently contained an IP takes precedence. */
        TAILQ_HEAD(cluster_old_pool_list, cluster_old_pool) old_pools;
        size_t n_old_pools, n_old_ranges;
        struct cluster_tables tables;
};

int cluster_new(struct cluster **ret, const char *self, bool ignore_exclude, uint32_t grace_ms,
        const struct members *members)
{
        CLEANUP(cluster_freep) struct cluster *c = xcalloc(1, sizeof(*c));

        if (!c)
                return -ENOMEM;
        TAILQ_INIT(&c->old_pools);
        c->self = xstrdup(self);
        if (!c->self)
                return -ENOMEM;
        c->ignore_exclude = ignore_exclude;
        c->grace_ms = grace_ms;
        c->members = members;
        c->changed = true;

        *ret = TAKE(c);
        return 0;
}

static struct cluster_node_entry *node_free(struct cluster_node_entry *n)
{
        if (!n)
                return NULL;
        arena_free(n->arena);
        free(n);
        return NULL;
}
DEFINE_CLEANUP(struct cluster_node_entry, node_free);

static void node_drop(struct cluster *c, struct cluster_node_entry *n)
{
        HASH_DEL(c->nodes, n);
        node_free(n);
        c->changed = true;
}

static void entry_drop(struct cluster_entry **table, struct cluster_entry *entry)
{
        HASH_DEL(*table, entry);
        (void)object_free(entry->last_valid);
        free(entry);
}

static void drop_oldest_old_pool(struct cluster *c)
{
        struct cluster_old_pool *old_pool = TAILQ_LAST(&c->old_pools, cluster_old_pool_list);

        assert(c->n_old_pools > 0);
        assert(c->n_old_ranges >= pool_of(old_pool->o)->n_ranges);
        TAILQ_REMOVE(&c->old_pools, old_pool, next);
        c->n_old_pools--;
        c->n_old_ranges -= pool_of(old_pool->o)->n_ranges;
        object_free(old_pool->ref);
        free(old_pool);
        c->changed = true;
}

struct cluster *cluster_free(struct cluster *c)
{
        struct cluster_node_entry *n, *next;
        struct cluster_entry *entry, *after;

        if (!c)
                return NULL;
        HASH_ITER (hh, c->nodes, n, next)
                node_drop(c, n);
        HASH_ITER (hh, c->pools, entry, after)
                entry_drop(&c->pools, entry);
        HASH_ITER (hh, c->l2advs, entry, after)
                entry_drop(&c->l2advs, entry);
        while (c->n_old_pools > 0)
                drop_oldest_old_pool(c);
        assert(TAILQ_EMPTY(&c->old_pools) && c->n_old_ranges == 0);
        arena_free(c->tables.arena);
        free(c->self);
        free(c);
        return NULL;
}

/* ---- Applying object updates ---- */

static bool labels_equal(const struct kv_list *a, const struct kv_list *b)
{
        if (a->n != b->n)
                return false;
        for (size_t i = 0; i < a->n; i++)
                if (strcmp(a->v[i].key, b->v[i].key) != 0 || strcmp(a->v[i].value, b->v[i].value) != 0)
                        return false;
        return true;
}

/* Returns true if @a and @b are the same object with the same spec and labels. metadata.generation changes
 * with the spec but not with the labels, so the labels are compared separately. */
static bool spec_is_same(const struct object *a, const struct object *b)
{
        return a->generation != 0 && a->generation == b->generation && strcmp(a->uid, b->uid) == 0 &&
                labels_equal(&a->labels, &b->labels);
}

static bool is_invalid_l2adv(
        const struct cluster *c, struct cluster_entry *const *table, const struct object *o)
{
        return table == &c->l2advs && (l2adv_of(o)->error || l2adv_of(o)->has_invalid_selector);
}

/* Replaces the object of @entry with @cur. If an edit makes an L2Advertisement invalid, its last valid
 * version stays in effect until the error is fixed, so that a typo does not stop announcements. */
static void entry_replace(struct cluster *c, struct cluster_entry *const *table, struct cluster_entry *entry,
        const struct object *cur)
{
        bool same = strcmp(entry->effective->uid, cur->uid) == 0;

        if (!is_invalid_l2adv(c, table, cur) || !same) {
                entry->last_valid = object_free(entry->last_valid);
        } else if (!entry->last_valid && entry->latest != cur && !is_invalid_l2adv(c, table, entry->latest)) {
                entry->last_valid = object_ref(entry->latest);
        }
        entry->latest = cur;
        entry->effective = entry->last_valid ? entry->last_valid : cur;
        entry->expires_ms = 0;
}

static int entry_update(
        struct cluster *c, struct cluster_entry **table, const struct object *old, const struct object *cur)
{
        const char *name = cur ? cur->name : old->name;
        struct cluster_entry *entry;

        HASH_FIND_STR(*table, name, entry);
        if (!cur) {
                if (entry) {
                        entry_drop(table, entry);
                        c->changed = true;
                }
                return 0;
        }
        if (entry) {
                if (!old || entry->latest != old || (old != cur && !spec_is_same(old, cur)))
                        c->changed = true;
                entry_replace(c, table, entry, cur);
                return 0;
        }
        entry = xcalloc(1, sizeof(*entry) + strlen(name) + 1);
        if (!entry)
                return -ENOMEM;
        memcpy(entry->name, name, strlen(name) + 1);
        entry->latest = entry->effective = cur;
        HASH_ADD_STR(*table, name, entry);
        if (!entry->hh.tbl) {
                free(entry);
                return -ENOMEM;
        }
        c->changed = true;
        return 0;
}

/* Keeps the previous version of a pool for OLD_POOL_GRACE_MS. Its Services keep their IPs until another pool
 * contains those IPs or the controller reassigns them. If memory allocation fails, the IPs are not announced
 * during that time. */
static void keep_old_pool(struct cluster *c, const struct object *old, uint64_t now_ms)
{
        struct cluster_old_pool *old_pool = pool_of(old)->n_ranges > 0 ? xmalloc(sizeof(*old_pool)) : NULL;

        if (!old_pool)
                return;
        *old_pool = (struct cluster_old_pool){
                .ref = object_ref(old), .o = old, .expires_ms = now_ms + OLD_POOL_GRACE_MS
        };
        TAILQ_INSERT_HEAD(&c->old_pools, old_pool, next);
        c->n_old_pools++;
        c->n_old_ranges += pool_of(old)->n_ranges;
        while (c->n_old_pools > 1 && c->n_old_ranges > OLD_POOL_RANGES_MAX)
                drop_oldest_old_pool(c);
}

int cluster_update_pool(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms)
{
        if (old && old != cur && (!cur || !pool_same_ranges(pool_of(old), pool_of(cur))))
                keep_old_pool(c, old, now_ms);
        return entry_update(c, &c->pools, old, cur);
}

/* Removes the deleted L2Advertisements that expire at or before @due_ms. UINT64_MAX removes all deleted
 * ones. */
static void drop_deleted_l2advs(struct cluster *c, uint64_t due_ms)
{
        struct cluster_entry *entry, *after;

        HASH_ITER (hh, c->l2advs, entry, after) {
                if (entry->expires_ms == 0 || entry->expires_ms > due_ms)
                        continue;
                /* The caller no longer keeps a deleted L2Advertisement in memory, so the entry must hold its
                 * own reference. */
                assert(entry->last_valid && entry->latest == entry->last_valid);
                entry_drop(&c->l2advs, entry);
                c->changed = true;
        }
}

int cluster_update_l2adv(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms)
{
        struct cluster_entry *entry;

        HASH_FIND_STR(c->l2advs, (cur ? cur : old)->name, entry);
        /* When an L2Advertisement with a new name appears, assume that it replaces the deleted ones, and stop
         * waiting for those to be re-created. */
        if (cur && !entry)
                drop_deleted_l2advs(c, UINT64_MAX);
        if (cur || !entry || c->grace_ms == 0)
                return entry_update(c, &c->l2advs, old, cur);
        if (!entry->last_valid)
                entry->last_valid = object_ref(entry->latest);
        entry->latest = entry->effective = entry->last_valid;
        entry->expires_ms = now_ms + c->grace_ms;
        return 0;
}

static int copy_labels(struct cluster_node_entry *n, const struct kv_list *labels)
{
        n->labels.v = arena_calloc(n->arena, labels->n, sizeof(*n->labels.v));
        if (!arena_ok(n->arena))
                return -ENOMEM;
        n->labels.n = labels->n;
        for (size_t i = 0; i < labels->n; i++)
                n->labels.v[i] = (struct kv){ arena_dup(n->arena, labels->v[i].key),
                        arena_dup(n->arena, labels->v[i].value) };
        return arena_ok(n->arena) ? 0 : -ENOMEM;
}

static int copy_addresses(struct cluster_node_entry *n, const struct node *from)
{
        n->addresses = arena_calloc(n->arena, from->n_addresses + 1, sizeof(*n->addresses));
        if (!n->addresses)
                return -ENOMEM;
        n->n_addresses = from->n_addresses;
        for (size_t i = 0; i < from->n_addresses; i++)
                n->addresses[i] = from->addresses[i];
        return 0;
}

static bool addresses_equal(const struct cluster_node_entry *n, const struct node *cur)
{
        bool same = n->n_addresses == cur->n_addresses;

        for (size_t i = 0; same && i < n->n_addresses; i++)
                same = ip_equal(&n->addresses[i], &cur->addresses[i]);
        return same;
}

static int node_new(struct cluster_node_entry **ret, const struct node *from)
{
        CLEANUP(node_freep) struct cluster_node_entry *n = xcalloc(1, sizeof(*n));

        if (!n)
                return -ENOMEM;
        n->arena = arena_new(1024);
        if (!n->arena)
                return -ENOMEM;
        n->name = arena_dup(n->arena, from->meta.name);
        n->network_unavailable = from->network_unavailable;
        n->excluded = from->excluded;
        n->unready = from->unready;
        if (copy_labels(n, &from->meta.labels) < 0 || copy_addresses(n, from) < 0)
                return -ENOMEM;

        *ret = TAKE(n);
        return 0;
}

/* Returns true if no Node field that an election reads has changed. The Ready condition is ignored when
 * memberlist provides liveness. */
static bool node_is_same(const struct cluster *c, const struct cluster_node_entry *n, const struct node *cur)
{
        return (c->members->is_alive || n->unready == cur->unready) &&
                n->network_unavailable == cur->network_unavailable && n->excluded == cur->excluded &&
                labels_equal(&n->labels, &cur->meta.labels) && addresses_equal(n, cur);
}

int cluster_update_node(
        struct cluster *c, const struct object *old, const struct object *cur, uint64_t now_ms)
{
        const char *name = cur ? cur->name : old->name;
        struct cluster_node_entry *n, *fresh = NULL;
        int r;

        HASH_FIND_STR(c->nodes, name, n);
        if (!cur) {
                if (n && !n->deleted) {
                        n->deleted = true;
                        n->expires_ms = now_ms + c->grace_ms;
                        cluster_expire(c, now_ms);
                }
                return 0;
        }
        if (n && node_is_same(c, n, node_of(cur))) {
                n->deleted = false;
                return 0;
        }
        r = node_new(&fresh, node_of(cur));
        if (r < 0)
                return r;
        if (n)
                node_drop(c, n);
        HASH_ADD_KEYPTR(hh, c->nodes, fresh->name, strlen(fresh->name), fresh);
        c->changed = true;
        if (!fresh->hh.tbl) {
                node_free(fresh);
                return -ENOMEM;
        }
        return 0;
}

void cluster_members_changed(struct cluster *c)
{
        c->changed = true;
}

bool cluster_is_changed(const struct cluster *c)
{
        return c->changed;
}

uint64_t cluster_deadline(const struct cluster *c)
{
        uint64_t due = UINT64_MAX;

        for (const struct cluster_node_entry *n = c->nodes; n; n = n->hh.next)
                if (n->deleted)
                        due = MIN(due, n->expires_ms);
        for (const struct cluster_entry *entry = c->l2advs; entry; entry = entry->hh.next)
                if (entry->expires_ms > 0)
                        due = MIN(due, entry->expires_ms);
        return c->n_old_pools > 0 ? MIN(due, TAILQ_LAST(&c->old_pools, cluster_old_pool_list)->expires_ms)
                                  : due;
}

void cluster_expire(struct cluster *c, uint64_t now_ms)
{
        struct cluster_node_entry *n, *next;

        HASH_ITER (hh, c->nodes, n, next)
                if (n->deleted && now_ms >= n->expires_ms)
                        node_drop(c, n);
        drop_deleted_l2advs(c, now_ms);
        while (c->n_old_pools > 0 && TAILQ_LAST(&c->old_pools, cluster_old_pool_list)->expires_ms <= now_ms)
                drop_oldest_old_pool(c);
}

/* ---- Building the tables ---- */

static int by_name(const void *a, const void *b)
{
        const struct cluster_node_entry *x = *(struct cluster_node_entry *const *)a,
                                        *y = *(struct cluster_node_entry *const *)b;

        return strcmp(x->name, y->name);
}

static int by_entry_name(const void *a, const void *b)
{
        const struct cluster_entry *x = *(struct cluster_entry *const *)a,
                                   *y = *(struct cluster_entry *const *)b;

        return strcmp(x->name, y->name);
}

static int by_age(const void *a, const void *b)
{
        const struct cluster_entry *x = *(struct cluster_entry *const *)a,
                                   *y = *(struct cluster_entry *const *)b;

        return object_compare_age(x->latest, y->latest);
}

/* Fills t->nodes, sorted by name, and returns the node entries in the same order in @ret. */
static int build_nodes(struct cluster *c, struct cluster_tables *t, struct cluster_node_entry ***ret)
{
        size_t n = HASH_COUNT(c->nodes), i = 0;
        struct cluster_node_entry **list = arena_calloc(t->arena, n + 1, sizeof(struct cluster_node_entry *));

        t->nodes = arena_calloc(t->arena, n + 1, sizeof(*t->nodes));
        t->self_index = SIZE_MAX;
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (struct cluster_node_entry *node = c->nodes; node; node = node->hh.next)
                list[i++] = node;
        qsort(list, n, sizeof(struct cluster_node_entry *), by_name);
        for (i = 0; i < n; i++) {
                list[i]->index = i;
                t->nodes[i] = (struct elect_node){
                        .name = arena_dup(t->arena, list[i]->name),
                        .has_speaker = members_is_alive(c->members, list[i]->name),
                        .network_unavailable = list[i]->network_unavailable,
                        .excluded = list[i]->excluded && !c->ignore_exclude,
                        .last_resort = !c->members->is_alive && list[i]->unready,
                        .control_plane =
                                kv_get(&list[i]->labels, "node-role.kubernetes.io/control-plane") != NULL,
                        .outside_spread = !members_has_speaker(c->members, list[i]->name),
                };
                if (strcmp(list[i]->name, c->self) == 0)
                        t->self_index = i;
        }
        t->n_nodes = n;
        *ret = list;
        return arena_ok(t->arena) ? 0 : -ENOMEM;
}

static int compare_ips(const void *a, const void *b)
{
        return ip_cmp(a, b);
}

static int build_node_ips(struct cluster_tables *t, struct cluster_node_entry *const *nodes)
{
        size_t n = 0;

        for (size_t i = 0; i < t->n_nodes; i++)
                n += nodes[i]->n_addresses;
        t->node_ips = arena_calloc(t->arena, n + 1, sizeof(*t->node_ips));
        if (!t->node_ips)
                return -ENOMEM;
        for (size_t i = 0; i < t->n_nodes; i++)
                for (size_t k = 0; k < nodes[i]->n_addresses; k++)
                        t->node_ips[t->n_node_ips++] = nodes[i]->addresses[k];
        qsort(t->node_ips, t->n_node_ips, sizeof(*t->node_ips), compare_ips);
        return 0;
}

static int64_t score_of(const struct l2adv *l2adv, const struct kv_list *labels)
{
        uint64_t sum = 0; /* The sum wraps around on overflow, as it does in MetalLB. */

        for (size_t i = 0; i < l2adv->n_preferences; i++)
                if (selector_matches(l2adv->preferences[i].nodes, labels))
                        sum += (uint64_t)l2adv->preferences[i].weight;
        return (int64_t)sum;
}

static int build_l2adv(struct cluster_l2adv *ret, struct cluster_tables *t,
        struct cluster_node_entry *const *nodes, const struct cluster_entry *entry)
{
        const struct l2adv *l2adv = l2adv_of(entry->effective);
        uint64_t *covers = arena_calloc(t->arena, ELECT_BITMAP_WORDS(t->n_nodes) + 1, sizeof(*covers));
        int64_t *scores =
                l2adv->n_preferences > 0 ? arena_calloc(t->arena, t->n_nodes + 1, sizeof(*scores)) : NULL;

        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (size_t i = 0; i < t->n_nodes; i++) {
                if (!selector_list_matches(&l2adv->node_selectors, &nodes[i]->labels))
                        continue;
                elect_set_bit(covers, i);
                if (scores)
                        scores[i] = score_of(l2adv, &nodes[i]->labels);
        }
        *ret = (struct cluster_l2adv){
                .elect = { .selected_nodes = covers, .scores = scores },
                .object = &entry->effective,
        };
        return 0;
}

/* Builds the list of L2Advertisements, sorted by name. Those whose version in effect has an error are left
 * out. */
static int build_l2advs(struct cluster *c, struct cluster_tables *t, struct cluster_node_entry *const *nodes,
        struct cluster_l2adv **ret, size_t *ret_n)
{
        size_t n_entries = HASH_COUNT(c->l2advs), n = 0;
        const struct cluster_entry **list =
                arena_calloc(t->arena, n_entries + 1, sizeof(const struct cluster_entry *));
        struct cluster_l2adv *l2advs = arena_calloc(t->arena, n_entries + 1, sizeof(*l2advs));

        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (const struct cluster_entry *entry = c->l2advs; entry; entry = entry->hh.next)
                if (!l2adv_of(entry->effective)->error)
                        list[n++] = entry;
        qsort(list, n, sizeof(const struct cluster_entry *), by_entry_name);
        for (size_t i = 0; i < n; i++)
                if (build_l2adv(&l2advs[i], t, nodes, list[i]) < 0)
                        return -ENOMEM;
        *ret = l2advs;
        *ret_n = n;
        return 0;
}

static int build_pool(
        struct cluster_tables *t, struct cluster_pool *p, const struct cluster_l2adv *l2advs, size_t n_l2advs)
{
        p->l2advs = arena_calloc(t->arena, n_l2advs + 1, sizeof(const struct cluster_l2adv *));
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (size_t i = 0; i < n_l2advs; i++)
                if (l2adv_selects_pool(l2adv_of(*l2advs[i].object), *p->object))
                        p->l2advs[p->n_l2advs++] = &l2advs[i];
        t->n_ranges += pool_of(*p->object)->n_ranges;
        return 0;
}

static int build_pools(
        struct cluster *c, struct cluster_tables *t, const struct cluster_l2adv *l2advs, size_t n_l2advs)
{
        size_t n = HASH_COUNT(c->pools), at = 0;
        const struct cluster_entry **list =
                arena_calloc(t->arena, n + 1, sizeof(const struct cluster_entry *));
        const struct cluster_old_pool *old_pool;

        t->pools = arena_calloc(t->arena, n + c->n_old_pools + 1, sizeof(*t->pools));
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (const struct cluster_entry *entry = c->pools; entry; entry = entry->hh.next)
                list[at++] = entry;
        qsort(list, n, sizeof(const struct cluster_entry *), by_age);
        for (size_t i = 0; i < n; i++)
                t->pools[i].object = &list[i]->latest;
        TAILQ_FOREACH(old_pool, &c->old_pools, next)
        t->pools[at++].object = &old_pool->o;
        assert(at == n + c->n_old_pools);
        t->n_pools = n;
        t->n_old_pools = c->n_old_pools;
        for (size_t i = 0; i < at; i++)
                if (build_pool(t, &t->pools[i], l2advs, n_l2advs) < 0)
                        return -ENOMEM;
        return 0;
}

static int by_first_ip(const void *a, const void *b)
{
        const struct cluster_range *x = a, *y = b;

        return ip_cmp(&x->range.first, &y->range.first);
}

static int build_ranges(struct cluster_tables *t)
{
        size_t at = 0;

        t->ranges = arena_calloc(t->arena, t->n_ranges + 1, sizeof(*t->ranges));
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (size_t i = 0; i < t->n_pools + t->n_old_pools; i++) {
                const struct pool *p = pool_of(*t->pools[i].object);

                for (size_t r = 0; r < p->n_ranges; r++)
                        t->ranges[at++] = (struct cluster_range){ .range = p->ranges[r], .pool = i };
        }
        assert(at == t->n_ranges);
        qsort(t->ranges, t->n_ranges, sizeof(*t->ranges), by_first_ip);
        for (size_t i = 0; i < t->n_ranges; i++) {
                const struct ip *last = &t->ranges[i].range.last;
                const struct ip *before = i > 0 ? &t->ranges[i - 1].max_last : last;

                t->ranges[i].max_last = ip_cmp(last, before) > 0 ? *last : *before;
        }
        return 0;
}

int cluster_build(struct cluster *c)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct cluster_tables t = { .arena = arena };
        struct cluster_node_entry **nodes;
        struct cluster_l2adv *l2advs;
        size_t n_l2advs;

        if (!arena)
                return -ENOMEM;
        if (build_nodes(c, &t, &nodes) < 0 || build_node_ips(&t, nodes) < 0 ||
                build_l2advs(c, &t, nodes, &l2advs, &n_l2advs) < 0 ||
                build_pools(c, &t, l2advs, n_l2advs) < 0 || build_ranges(&t) < 0)
                return -ENOMEM;
        arena_free(c->tables.arena);
        c->tables = t;
        c->changed = false;
        (void)TAKE(arena); /* The tables now own the arena. */
        return 0;
}

const struct cluster_tables *cluster_tables(const struct cluster *c)
{
        return &c->tables;
}

/* Returns true if range @a takes precedence over range @b. The older pool normally wins. If two current pools
 * have an identical range, as they do while a pool is being renamed, the pool that has an L2Advertisement
 * wins. */
static bool takes_precedence(
        const struct cluster_tables *t, const struct cluster_range *a, const struct cluster_range *b)
{
        bool is_advertised = t->pools[a->pool].n_l2advs > 0;

        if (is_advertised != (t->pools[b->pool].n_l2advs > 0) && MAX(a->pool, b->pool) < t->n_pools &&
                ip_equal(&a->range.first, &b->range.first) && ip_equal(&a->range.last, &b->range.last))
                return is_advertised;
        return a->pool < b->pool;
}

const struct cluster_pool *cluster_pool_of(const struct cluster *c, const struct ip *ip)
{
        const struct cluster_range *ranges = c->tables.ranges, *best = NULL;
        size_t lo = 0, hi = c->tables.n_ranges;

        while (lo < hi) { /* Binary search for the first range that starts after @ip. */
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&ranges[mid].range.first, ip) <= 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        for (size_t i = lo; i > 0 && ip_cmp(&ranges[i - 1].max_last, ip) >= 0; i--)
                if (ip_range_has(&ranges[i - 1].range, ip) &&
                        (!best || takes_precedence(&c->tables, &ranges[i - 1], best)))
                        best = &ranges[i - 1];
        return best ? &c->tables.pools[best->pool] : NULL;
}

const struct cluster_pool *cluster_invalid_pool(const struct cluster *c, const char *name)
{
        for (size_t i = 0; i < c->tables.n_pools; i++) {
                const struct pool *p = pool_of(*c->tables.pools[i].object);

                if (p->error && strcmp(p->meta.name, name) == 0)
                        return &c->tables.pools[i];
        }
        return NULL;
}

bool cluster_is_node_ip(const struct cluster *c, const struct ip *ip)
{
        return c->tables.n_node_ips > 0 &&
                bsearch(ip, c->tables.node_ips, c->tables.n_node_ips, sizeof(*ip), compare_ips);
}

size_t cluster_node_index(const struct cluster *c, const char *name)
{
        struct cluster_node_entry *n;

        HASH_FIND_STR(c->nodes, name, n);
        return n ? n->index : SIZE_MAX;
}
