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

#include "common/base/table.h"

#define FORMER_MS 10000
/* Limit on the total number of ranges in old pool versions. If large pools change often, only their most
 * recent versions are kept. */
#define FORMER_MAX 20000

struct item { /* An IPAddressPool or an L2Advertisement. */
        UT_hash_handle hh; /* Keyed by name. */
        const struct object *o; /* The most recently received version. */
        /* Reference to the last valid version of an L2Advertisement that is now invalid or deleted; otherwise
         * NULL. */
        struct object *good;
        const struct object *used; /* The version in effect: last_valid if set, otherwise latest. */
        /* Time at which a deleted L2Advertisement stops being used; 0 if the object still exists. */
        uint64_t gone_ms;
        char name[];
};

struct former { /* A previous version of a pool that was changed or deleted. */
        TAILQ_ENTRY(former) next;
        struct object *kept;
        const struct object *o;
        uint64_t until_ms;
};

/* A Node. The entry owns copies of all its data, because it outlives the Node object by the grace period. */
struct known_node {
        UT_hash_handle hh;
        struct arena *arena;
        const char *name;
        struct kv_list labels;
        struct ip *addresses;
        size_t n_addresses;
        bool network_unavailable, excluded, unready;
        bool gone; /* The Node was deleted from the API server. */
        uint64_t gone_ms; /* Time at which a deleted Node is removed from the tables. */
        size_t index; /* Index in cluster_tables.nodes. */
};

struct cluster_range {
        struct ip_range range;
        struct ip reach; /* The highest last IP of this range and all ranges sorted before it. */
        size_t pool;
};

struct cluster {
        char *self;
        const struct members *members;
        uint32_t hold_ms;
        bool ignore_exclude, changed;
        struct known_node *nodes;
        struct item *pools, *ads;
        /* Newest first, so that the version that most recently contained an IP takes precedence. */
        TAILQ_HEAD(formers, former) former;
        size_t n_former, n_former_ranges;
        struct cluster_tables t;
};

int cluster_new(struct cluster **ret, const char *self, bool ignore_exclude, uint32_t hold_ms,
        const struct members *members)
{
        CLEANUP(cluster_freep) struct cluster *c = calloc(1, sizeof(*c));

        if (!c)
                return -ENOMEM;
        TAILQ_INIT(&c->former);
        c->self = strdup(self);
        if (!c->self)
                return -ENOMEM;
        c->ignore_exclude = ignore_exclude;
        c->hold_ms = hold_ms;
        c->members = members;
        c->changed = true;

        *ret = TAKE(c);
        return 0;
}

static struct known_node *node_free(struct known_node *n)
{
        if (!n)
                return NULL;
        arena_free(n->arena);
        free(n);
        return NULL;
}
DEFINE_CLEANUP(struct known_node, node_free);

static void node_drop(struct cluster *c, struct known_node *n)
{
        HASH_DEL(c->nodes, n);
        node_free(n);
        c->changed = true;
}

static void item_drop(struct item **all, struct item *it)
{
        HASH_DEL(*all, it);
        (void)object_free(it->good);
        free(it);
}

static void former_drop(struct cluster *c)
{
        struct former *f = TAILQ_LAST(&c->former, formers);

        TAILQ_REMOVE(&c->former, f, next);
        c->n_former--;
        c->n_former_ranges -= pool_of(f->o)->n_ranges;
        object_free(f->kept);
        free(f);
        c->changed = true;
}

struct cluster *cluster_free(struct cluster *c)
{
        struct known_node *n, *next;
        struct item *it, *after;

        if (!c)
                return NULL;
        HASH_ITER (hh, c->nodes, n, next)
                node_drop(c, n);
        HASH_ITER (hh, c->pools, it, after)
                item_drop(&c->pools, it);
        HASH_ITER (hh, c->ads, it, after)
                item_drop(&c->ads, it);
        while (c->n_former > 0)
                former_drop(c);
        arena_free(c->t.arena);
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

/* metadata.generation changes with the spec but not with the labels, so the labels are compared
 * separately. */
static bool spec_is_same(const struct object *a, const struct object *b)
{
        return a->generation != 0 && a->generation == b->generation && strcmp(a->uid, b->uid) == 0 &&
                labels_equal(&a->labels, &b->labels);
}

static bool is_bad_ad(const struct cluster *c, struct item *const *all, const struct object *o)
{
        return all == &c->ads && (l2adv_of(o)->error || l2adv_of(o)->has_invalid_selector);
}

/* Replaces the object of @entry with @cur. If an edit makes an L2Advertisement invalid, its last valid
 * version stays in effect until the error is fixed, so that a typo does not stop announcements. */
static void replace(struct cluster *c, struct item *const *all, struct item *it, const struct object *now)
{
        bool same = strcmp(it->used->uid, now->uid) == 0;

        if (!is_bad_ad(c, all, now) || !same) {
                it->good = object_free(it->good);
        } else if (!it->good && it->o != now && !is_bad_ad(c, all, it->o)) {
                it->good = object_ref(it->o);
        }
        it->o = now;
        it->used = it->good ? it->good : now;
        it->gone_ms = 0;
}

static int feed_item(struct cluster *c, struct item **all, const struct object *old, const struct object *now)
{
        const char *name = now ? now->name : old->name;
        struct item *it;

        HASH_FIND_STR(*all, name, it);
        if (!now) {
                if (it) {
                        item_drop(all, it);
                        c->changed = true;
                }
                return 0;
        }
        if (it) {
                if (!old || it->o != old || (old != now && !spec_is_same(old, now)))
                        c->changed = true;
                replace(c, all, it, now);
                return 0;
        }
        it = calloc(1, sizeof(*it) + strlen(name) + 1);
        if (!it)
                return -ENOMEM;
        memcpy(it->name, name, strlen(name) + 1);
        it->o = it->used = now;
        HASH_ADD_STR(*all, name, it);
        if (!it->hh.tbl) {
                free(it);
                return -ENOMEM;
        }
        c->changed = true;
        return 0;
}

/* Keeps the previous version of a pool for OLD_POOL_GRACE_MS. Its Services keep their IPs until another pool
 * contains those IPs or the controller reassigns them. If memory allocation fails, the IPs are not announced
 * during that time. */
static void remember(struct cluster *c, const struct object *old, uint64_t now_ms)
{
        struct former *f = pool_of(old)->n_ranges > 0 ? malloc(sizeof(*f)) : NULL;

        if (!f)
                return;
        *f = (struct former){ .kept = object_ref(old), .o = old, .until_ms = now_ms + FORMER_MS };
        TAILQ_INSERT_HEAD(&c->former, f, next);
        c->n_former++;
        c->n_former_ranges += pool_of(old)->n_ranges;
        while (c->n_former > 1 && c->n_former_ranges > FORMER_MAX)
                former_drop(c);
}

int cluster_pool(struct cluster *c, const struct object *old, const struct object *now, uint64_t now_ms)
{
        if (old && old != now && (!now || !pool_same_ranges(pool_of(old), pool_of(now))))
                remember(c, old, now_ms);
        return feed_item(c, &c->pools, old, now);
}

/* Removes the deleted L2Advertisements that expire at or before @due_ms. UINT64_MAX removes all deleted
 * ones. */
static void drop_gone_ads(struct cluster *c, uint64_t due_ms)
{
        struct item *it, *after;

        HASH_ITER (hh, c->ads, it, after) {
                if (it->gone_ms == 0 || it->gone_ms > due_ms)
                        continue;
                item_drop(&c->ads, it);
                c->changed = true;
        }
}

int cluster_ad(struct cluster *c, const struct object *old, const struct object *now, uint64_t now_ms)
{
        struct item *it;

        HASH_FIND_STR(c->ads, (now ? now : old)->name, it);
        /* A new name has appeared, so the deleted L2Advertisements were replaced and will not be
         * re-created. */
        if (now && !it)
                drop_gone_ads(c, UINT64_MAX);
        if (now || !it || c->hold_ms == 0)
                return feed_item(c, &c->ads, old, now);
        if (!it->good)
                it->good = object_ref(it->o);
        it->o = it->used = it->good;
        it->gone_ms = now_ms + c->hold_ms;
        return 0;
}

static int copy_labels(struct known_node *n, const struct kv_list *labels)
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

static int copy_addresses(struct known_node *n, const struct node *from)
{
        n->addresses = arena_calloc(n->arena, from->n_addresses + 1, sizeof(*n->addresses));
        if (!n->addresses)
                return -ENOMEM;
        n->n_addresses = from->n_addresses;
        for (size_t i = 0; i < from->n_addresses; i++)
                n->addresses[i] = from->addresses[i];
        return 0;
}

static bool addresses_equal(const struct known_node *n, const struct node *now)
{
        bool same = n->n_addresses == now->n_addresses;

        for (size_t i = 0; same && i < n->n_addresses; i++)
                same = ip_equal(&n->addresses[i], &now->addresses[i]);
        return same;
}

static int node_new(struct known_node **ret, const struct node *from)
{
        CLEANUP(node_freep) struct known_node *n = calloc(1, sizeof(*n));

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
static bool node_is_same(const struct cluster *c, const struct known_node *n, const struct node *now)
{
        return (c->members->has || n->unready == now->unready) &&
                n->network_unavailable == now->network_unavailable && n->excluded == now->excluded &&
                labels_equal(&n->labels, &now->meta.labels) && addresses_equal(n, now);
}

int cluster_node(struct cluster *c, const struct object *old, const struct object *now, uint64_t now_ms)
{
        const char *name = now ? now->name : old->name;
        struct known_node *n, *fresh = NULL;
        int r;

        HASH_FIND_STR(c->nodes, name, n);
        if (!now) {
                if (n && !n->gone) {
                        n->gone = true;
                        n->gone_ms = now_ms + c->hold_ms;
                        cluster_expire(c, now_ms);
                }
                return 0;
        }
        if (n && node_is_same(c, n, node_of(now))) {
                n->gone = false;
                return 0;
        }
        r = node_new(&fresh, node_of(now));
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

        for (const struct known_node *n = c->nodes; n; n = n->hh.next)
                if (n->gone)
                        due = MIN(due, n->gone_ms);
        for (const struct item *it = c->ads; it; it = it->hh.next)
                if (it->gone_ms > 0)
                        due = MIN(due, it->gone_ms);
        return c->n_former > 0 ? MIN(due, TAILQ_LAST(&c->former, formers)->until_ms) : due;
}

void cluster_expire(struct cluster *c, uint64_t now_ms)
{
        struct known_node *n, *next;

        HASH_ITER (hh, c->nodes, n, next)
                if (n->gone && now_ms >= n->gone_ms)
                        node_drop(c, n);
        drop_gone_ads(c, now_ms);
        while (c->n_former > 0 && TAILQ_LAST(&c->former, formers)->until_ms <= now_ms)
                former_drop(c);
}

/* ---- Building the tables ---- */

static int by_name(const void *a, const void *b)
{
        const struct known_node *x = *(struct known_node *const *)a, *y = *(struct known_node *const *)b;

        return strcmp(x->name, y->name);
}

static int by_item_name(const void *a, const void *b)
{
        const struct item *x = *(struct item *const *)a, *y = *(struct item *const *)b;

        return strcmp(x->name, y->name);
}

static int by_age(const void *a, const void *b)
{
        const struct item *x = *(struct item *const *)a, *y = *(struct item *const *)b;

        if (x->o->created_s != y->o->created_s)
                return x->o->created_s < y->o->created_s ? -1 : 1;
        return strcmp(x->name, y->name);
}

/* Fills t->nodes, sorted by name, and returns the node entries in the same order in @ret. */
static int build_nodes(struct cluster *c, struct cluster_tables *t, struct known_node ***ret)
{
        size_t n = HASH_COUNT(c->nodes), i = 0;
        struct known_node **list = arena_calloc(t->arena, n + 1, sizeof(struct known_node *));

        t->nodes = arena_calloc(t->arena, n + 1, sizeof(*t->nodes));
        t->me = SIZE_MAX;
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (struct known_node *node = c->nodes; node; node = node->hh.next)
                list[i++] = node;
        qsort(list, n, sizeof(struct known_node *), by_name);
        for (i = 0; i < n; i++) {
                list[i]->index = i;
                t->nodes[i] = (struct elect_node){
                        .name = arena_dup(t->arena, list[i]->name),
                        .has_speaker = members_has(c->members, list[i]->name),
                        .network_unavailable = list[i]->network_unavailable,
                        .excluded = list[i]->excluded && !c->ignore_exclude,
                        .last = !c->members->has && list[i]->unready,
                };
                if (strcmp(list[i]->name, c->self) == 0)
                        t->me = i;
        }
        t->n_nodes = n;
        *ret = list;
        return arena_ok(t->arena) ? 0 : -ENOMEM;
}

static int compare_ips(const void *a, const void *b)
{
        return ip_cmp(a, b);
}

static int build_own(struct cluster_tables *t, struct known_node *const *nodes)
{
        size_t n = 0;

        for (size_t i = 0; i < t->n_nodes; i++)
                n += nodes[i]->n_addresses;
        t->own = arena_calloc(t->arena, n + 1, sizeof(*t->own));
        if (!t->own)
                return -ENOMEM;
        for (size_t i = 0; i < t->n_nodes; i++)
                for (size_t k = 0; k < nodes[i]->n_addresses; k++)
                        t->own[t->n_own++] = nodes[i]->addresses[k];
        qsort(t->own, t->n_own, sizeof(*t->own), compare_ips);
        return 0;
}

static int64_t score_of(const struct l2adv *ad, const struct kv_list *labels)
{
        uint64_t sum = 0; /* The sum wraps around on overflow, as it does in MetalLB. */

        for (size_t i = 0; i < ad->n_preferences; i++)
                if (selector_matches(ad->preferences[i].nodes, labels))
                        sum += (uint64_t)ad->preferences[i].weight;
        return (int64_t)sum;
}

static int build_ad(struct cluster_ad *ret, struct cluster_tables *t, struct known_node *const *nodes,
        const struct item *it)
{
        const struct l2adv *ad = l2adv_of(it->used);
        uint64_t *covers = arena_calloc(t->arena, ELECT_WORDS(t->n_nodes) + 1, sizeof(*covers));
        int64_t *scores =
                ad->n_preferences > 0 ? arena_calloc(t->arena, t->n_nodes + 1, sizeof(*scores)) : NULL;

        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (size_t i = 0; i < t->n_nodes; i++) {
                if (!selector_list_matches(&ad->node_selectors, &nodes[i]->labels))
                        continue;
                elect_set_bit(covers, i);
                if (scores)
                        scores[i] = score_of(ad, &nodes[i]->labels);
        }
        *ret = (struct cluster_ad){
                .elect = { .covers = covers,
                        .scores = scores,
                        .selects_services = ad->service_selectors.n > 0 },
                .object = &it->used,
        };
        return 0;
}

/* Builds the list of usable L2Advertisements, sorted by name. */
static int build_ads(struct cluster *c, struct cluster_tables *t, struct known_node *const *nodes,
        struct cluster_ad **ret, size_t *ret_n)
{
        size_t n_items = HASH_COUNT(c->ads), n = 0;
        const struct item **list = arena_calloc(t->arena, n_items + 1, sizeof(const struct item *));
        struct cluster_ad *ads = arena_calloc(t->arena, n_items + 1, sizeof(*ads));

        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (const struct item *it = c->ads; it; it = it->hh.next)
                if (!l2adv_of(it->used)->error)
                        list[n++] = it;
        qsort(list, n, sizeof(const struct item *), by_item_name);
        for (size_t i = 0; i < n; i++)
                if (build_ad(&ads[i], t, nodes, list[i]) < 0)
                        return -ENOMEM;
        *ret = ads;
        *ret_n = n;
        return 0;
}

static int build_pool(
        struct cluster_tables *t, struct cluster_pool *p, const struct cluster_ad *ads, size_t n_ads)
{
        p->ads = arena_calloc(t->arena, n_ads + 1, sizeof(const struct cluster_ad *));
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (size_t i = 0; i < n_ads; i++)
                if (l2adv_selects_pool(l2adv_of(*ads[i].object), *p->object))
                        p->ads[p->n_ads++] = &ads[i];
        t->n_ranges += pool_of(*p->object)->n_ranges;
        return 0;
}

static int build_pools(
        struct cluster *c, struct cluster_tables *t, const struct cluster_ad *ads, size_t n_ads)
{
        size_t n = HASH_COUNT(c->pools), at = 0;
        const struct item **list = arena_calloc(t->arena, n + 1, sizeof(const struct item *));
        const struct former *f;

        t->pools = arena_calloc(t->arena, n + c->n_former + 1, sizeof(*t->pools));
        if (!arena_ok(t->arena))
                return -ENOMEM;
        for (const struct item *it = c->pools; it; it = it->hh.next)
                list[at++] = it;
        qsort(list, n, sizeof(const struct item *), by_age);
        for (size_t i = 0; i < n; i++)
                t->pools[i].object = &list[i]->o;
        TAILQ_FOREACH(f, &c->former, next)
        t->pools[at++].object = &f->o;
        t->n_pools = n;
        t->n_former = c->n_former;
        for (size_t i = 0; i < at; i++)
                if (build_pool(t, &t->pools[i], ads, n_ads) < 0)
                        return -ENOMEM;
        return 0;
}

static int by_first(const void *a, const void *b)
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
        for (size_t i = 0; i < t->n_pools + t->n_former; i++) {
                const struct pool *p = pool_of(*t->pools[i].object);

                for (size_t r = 0; r < p->n_ranges; r++)
                        t->ranges[at++] = (struct cluster_range){ .range = p->ranges[r], .pool = i };
        }
        qsort(t->ranges, t->n_ranges, sizeof(*t->ranges), by_first);
        for (size_t i = 0; i < t->n_ranges; i++) {
                const struct ip *last = &t->ranges[i].range.last;
                const struct ip *before = i > 0 ? &t->ranges[i - 1].reach : last;

                t->ranges[i].reach = ip_cmp(last, before) > 0 ? *last : *before;
        }
        return 0;
}

int cluster_build(struct cluster *c)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct cluster_tables t = { .arena = arena };
        struct known_node **nodes;
        struct cluster_ad *ads;
        size_t n_ads;

        if (!arena)
                return -ENOMEM;
        if (build_nodes(c, &t, &nodes) < 0 || build_own(&t, nodes) < 0 ||
                build_ads(c, &t, nodes, &ads, &n_ads) < 0 || build_pools(c, &t, ads, n_ads) < 0 ||
                build_ranges(&t) < 0)
                return -ENOMEM;
        arena_free(c->t.arena);
        c->t = t;
        c->changed = false;
        (void)TAKE(arena); /* The tables now own the arena. */
        return 0;
}

const struct cluster_tables *cluster_tables(const struct cluster *c)
{
        return &c->t;
}

/* Returns true if range @a takes precedence over range @b. The older pool normally wins. If two current pools
 * have an identical range, as they do while a pool is being renamed, the pool that has an L2Advertisement
 * wins. */
static bool counts_before(
        const struct cluster_tables *t, const struct cluster_range *a, const struct cluster_range *b)
{
        bool has_ads = t->pools[a->pool].n_ads > 0;

        if (has_ads != (t->pools[b->pool].n_ads > 0) && MAX(a->pool, b->pool) < t->n_pools &&
                ip_equal(&a->range.first, &b->range.first) && ip_equal(&a->range.last, &b->range.last))
                return has_ads;
        return a->pool < b->pool;
}

const struct cluster_pool *cluster_pool_of(const struct cluster *c, const struct ip *ip)
{
        const struct cluster_range *ranges = c->t.ranges, *best = NULL;
        size_t lo = 0, hi = c->t.n_ranges;

        while (lo < hi) { /* Binary search for the first range that starts after @ip. */
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&ranges[mid].range.first, ip) <= 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        for (size_t i = lo; i > 0 && ip_cmp(&ranges[i - 1].reach, ip) >= 0; i--)
                if (ip_range_has(&ranges[i - 1].range, ip) &&
                        (!best || counts_before(&c->t, &ranges[i - 1], best)))
                        best = &ranges[i - 1];
        return best ? &c->t.pools[best->pool] : NULL;
}

const struct cluster_pool *cluster_broken_pool(const struct cluster *c, const char *name)
{
        for (size_t i = 0; i < c->t.n_pools; i++) {
                const struct pool *p = pool_of(*c->t.pools[i].object);

                if (p->error && strcmp(p->meta.name, name) == 0)
                        return &c->t.pools[i];
        }
        return NULL;
}

bool cluster_is_node(const struct cluster *c, const struct ip *ip)
{
        return c->t.n_own > 0 && bsearch(ip, c->t.own, c->t.n_own, sizeof(*ip), compare_ips);
}

size_t cluster_node_index(const struct cluster *c, const char *name)
{
        struct known_node *n;

        HASH_FIND_STR(c->nodes, name, n);
        return n ? n->index : SIZE_MAX;
}
