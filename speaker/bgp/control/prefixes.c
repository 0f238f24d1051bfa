/* SPDX-License-Identifier: Apache-2.0 */
/* Implements prefixes.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/prefixes.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/bgp/control/merge.h"

struct bgp_prefixes_source { /* One BGPAdvertisement that yields one prefix. */
        LIST_ENTRY(bgp_prefixes_source) link;
        struct bgp_prefixes_entry *prefix;
        const struct bgpconf_entry *adv;
        uint64_t peers;
        uint32_t weight; /* The sum over its claims, so 0 means that it has none. */
        bool is_last_resort;
};

struct bgp_prefixes_entry {
        struct tree_node node;
        LIST_HEAD(, bgp_prefixes_source) sources;
        struct bgp_prefixes_entry *next_dirty;
        TAILQ_ENTRY(bgp_prefixes_entry) damped_link;
        uint64_t damped_until_ms; /* 0 unless the prefix is in bgp_prefixes.damped. */
        uint32_t weight; /* As last sent; 0 if none was. */
        struct ip_prefix key;
        bool is_dirty;
};

struct bgp_prefixes_claim {
        struct tree_node node;
        const void *key;
        uint32_t weight;
        bool is_refused;
        size_t n_sources;
        struct bgp_prefixes_source *sources[];
};

/* ---- prefixes ---- */

static struct bgp_prefixes_entry *prefix_at(struct tree_node *node)
{
        return container_of(node, struct bgp_prefixes_entry, node);
}

static int compare_prefix_key(const void *key, struct tree_node *node)
{
        const struct ip_prefix *a = key, *b = &prefix_at(node)->key;

        return a->len != b->len ? a->len - b->len : ip_cmp(&a->ip, &b->ip);
}

static int compare_prefixes(struct tree_node *a, struct tree_node *b)
{
        return compare_prefix_key(&prefix_at(a)->key, b);
}

/* Finds or creates the entry of @prefix. Returns nullptr if the table is full. */
static struct bgp_prefixes_entry *get_prefix(struct bgp_prefixes *t, const struct ip_prefix *prefix)
{
        struct tree_node *node = tree_find(&t->prefixes, prefix, compare_prefix_key);
        struct bgp_prefixes_entry *p;

        if (node)
                return prefix_at(node);
        if (t->prefixes.n == BGP_PREFIXES_MAX)
                return nullptr;
        p = xcalloc(1, sizeof(*p));
        p->key = *prefix;
        (void)tree_insert(&t->prefixes, &p->node, compare_prefixes); /* The key is not in the tree. */
        return p;
}

static void mark(struct bgp_prefixes *t, struct bgp_prefixes_entry *p)
{
        if (p->is_dirty)
                return;
        p->is_dirty = true;
        p->next_dirty = t->dirty;
        t->dirty = p;
}

/* Returns those of @peer and its partners that carry @family. */
static uint64_t carriers(const struct bgp_prefixes *t, size_t peer, enum ip_family family)
{
        uint64_t found = 0;

        for (uint64_t left = t->partners[peer] | UINT64_C(1) << peer; left != 0; left &= left - 1) {
                const int i = __builtin_ctzll(left);

                if (bgppeer_has_family(bgppeer_of(t->node->peers[i]->active), family))
                        found |= UINT64_C(1) << i;
        }
        return found;
}

static void merge_sources(
        struct bgp_merge *m, const struct bgp_prefixes *t, const struct bgp_prefixes_entry *p, size_t peer)
{
        const uint64_t peers = carriers(t, peer, p->key.ip.family);

        bgp_merge_init(m);
        for (const struct bgp_prefixes_source *s = LIST_FIRST(&p->sources); s; s = LIST_NEXT(s, link))
                if (s->peers & peers)
                        bgp_merge_add(m, s->adv, p->weight, s->is_last_resort);
}

static bool has_too_many_communities(const struct bgp_prefixes *t, const struct bgp_prefixes_entry *p)
{
        struct bgp_merge m;

        for (size_t i = 0; i < t->node->n_peers; i++) {
                merge_sources(&m, t, p, i);
                if (m.has_overflowed)
                        return true;
        }
        return false;
}

static struct bgp_prefixes_source *get_source(
        struct bgp_prefixes *t, struct bgp_prefixes_entry *p, const struct bgpconf_route *route)
{
        const bool is_last_resort = route->taint != nullptr;
        struct bgp_prefixes_source *s;

        for (s = LIST_FIRST(&p->sources); s; s = LIST_NEXT(s, link)) {
                const bool is_same = s->adv == route->adv && s->peers == route->peers &&
                        s->is_last_resort == is_last_resort;

                if (is_same)
                        return s;
        }
        s = xmalloc(sizeof(*s));
        *s = (struct bgp_prefixes_source){
                .prefix = p, .adv = route->adv, .peers = route->peers, .is_last_resort = is_last_resort
        };
        LIST_INSERT_HEAD(&p->sources, s, link);
        t->n_sources++;
        return s;
}

/* ---- claims ---- */

static struct bgp_prefixes_claim *claim_at(struct tree_node *node)
{
        return container_of(node, struct bgp_prefixes_claim, node);
}

static int compare_claim_key(const void *key, struct tree_node *node)
{
        const uintptr_t a = (uintptr_t)key, b = (uintptr_t)claim_at(node)->key;

        return (a > b) - (a < b);
}

static int compare_claims(struct tree_node *a, struct tree_node *b)
{
        return compare_claim_key(claim_at(a)->key, b);
}

static int add_route(struct bgp_prefixes *t, struct bgp_prefixes_claim *c, const struct bgpconf_route *route)
{
        struct bgp_prefixes_entry *p = get_prefix(t, &route->prefix);
        struct bgp_prefixes_source *s;

        if (!p)
                return ERR_FULL;
        s = get_source(t, p, route);
        s->weight += c->weight;
        c->sources[c->n_sources++] = s;
        mark(t, p);
        return has_too_many_communities(t, p) ? ERR_TOO_BIG : 0;
}

static void remove_routes(struct bgp_prefixes *t, struct bgp_prefixes_claim *c)
{
        while (c->n_sources > 0) {
                struct bgp_prefixes_source *s = c->sources[--c->n_sources];

                mark(t, s->prefix);
                s->weight -= c->weight;
                if (s->weight > 0)
                        continue;
                LIST_REMOVE(s, link);
                free(s);
                t->n_sources--;
        }
}

static void free_claim(struct bgp_prefixes *t, struct bgp_prefixes_claim *c)
{
        remove_routes(t, c);
        t->n_refused -= c->is_refused;
        free(c);
}

void bgp_prefixes_remove(struct bgp_prefixes *t, const void *claim)
{
        struct tree_node *node = tree_find(&t->claims, claim, compare_claim_key);

        if (!node)
                return;
        tree_remove(&t->claims, node);
        free_claim(t, claim_at(node));
}

int bgp_prefixes_set(struct bgp_prefixes *t, const void *claim, const struct bgpconf_route *routes, size_t n,
        uint32_t weight)
{
        struct bgp_prefixes_claim *c = xcalloc(1, sizeof(*c) + n * sizeof(struct bgp_prefixes_source *));
        int r = 0;

        assert(weight > 0);
        bgp_prefixes_remove(t, claim);
        c->key = claim;
        c->weight = weight;
        (void)tree_insert(&t->claims, &c->node, compare_claims); /* The key is not in the tree. */
        for (size_t i = 0; i < n && r == 0; i++)
                r = add_route(t, c, &routes[i]);
        if (r < 0) {
                remove_routes(t, c);
                c->is_refused = true;
                t->n_refused++;
        }
        return r;
}

void bgp_prefixes_reset(struct bgp_prefixes *t)
{
        for (struct tree_node *node; (node = tree_pop_any(&t->claims)) != nullptr;)
                free_claim(t, claim_at(node));
        memset(t->partners, 0, sizeof(t->partners));
}

void bgp_prefixes_share(struct bgp_prefixes *t, size_t a, size_t b)
{
        assert(t->claims.n == 0);
        t->partners[a] |= UINT64_C(1) << b;
        t->partners[b] |= UINT64_C(1) << a;
}

/* ---- weights ---- */

/* The sources are not added up, because two of them usually count the same endpoints. */
static uint32_t wanted_weight(const struct bgp_prefixes_entry *p)
{
        uint32_t weight = 0;

        for (const struct bgp_prefixes_source *s = LIST_FIRST(&p->sources); s; s = LIST_NEXT(s, link))
                if (bgpadv_of(s->adv->active)->link_bandwidth)
                        weight = MAX(weight, s->weight);
        return weight;
}

static void set_weight(struct bgp_prefixes *t, struct bgp_prefixes_entry *p, uint32_t weight)
{
        if (p->damped_until_ms != 0)
                TAILQ_REMOVE(&t->damped, p, damped_link);
        p->damped_until_ms = 0;
        p->weight = weight;
}

/* The first weight is not delayed, because a router ignores all weights of a prefix while one path has none. */
static void update_weight(struct bgp_prefixes *t, struct bgp_prefixes_entry *p, uint64_t now_ms)
{
        const uint32_t wanted = wanted_weight(p);
        const bool replaces_weight = p->weight != 0 && wanted != 0 && wanted != p->weight;

        if (!replaces_weight) {
                set_weight(t, p, wanted);
        } else if (p->damped_until_ms == 0) {
                p->damped_until_ms = now_ms + BGP_PREFIXES_DAMPING_MS;
                TAILQ_INSERT_TAIL(&t->damped, p, damped_link);
        }
}

uint64_t bgp_prefixes_deadline(const struct bgp_prefixes *t)
{
        return TAILQ_EMPTY(&t->damped) ? UINT64_MAX : TAILQ_FIRST(&t->damped)->damped_until_ms;
}

static void end_damping(struct bgp_prefixes *t, uint64_t now_ms)
{
        while (bgp_prefixes_deadline(t) <= now_ms) {
                struct bgp_prefixes_entry *p = TAILQ_FIRST(&t->damped);

                set_weight(t, p, wanted_weight(p));
                mark(t, p);
        }
}

/* ---- the whole table ---- */

static void send_prefix(const struct bgp_prefixes *t, const struct bgp_prefixes_entry *p,
        bgp_prefixes_send_fn send, void *ctx)
{
        struct bgp_merge m;

        for (size_t i = 0; i < t->node->n_peers; i++) {
                merge_sources(&m, t, p, i);
                assert(!m.has_overflowed);
                send(ctx, i, &p->key, m.n_advs > 0 ? &m.attributes : nullptr);
        }
}

static void release_if_unused(struct bgp_prefixes *t, struct bgp_prefixes_entry *p)
{
        if (!LIST_EMPTY(&p->sources))
                return;
        tree_remove(&t->prefixes, &p->node);
        free(p);
}

bool bgp_prefixes_flush(struct bgp_prefixes *t, uint64_t now_ms, bgp_prefixes_send_fn send, void *ctx)
{
        const bool has_shrunk = t->n_sources < t->n_flushed_sources;

        end_damping(t, now_ms);
        for (struct bgp_prefixes_entry *p; (p = t->dirty) != nullptr;) {
                t->dirty = p->next_dirty;
                p->is_dirty = false;
                update_weight(t, p, now_ms);
                send_prefix(t, p, send, ctx);
                release_if_unused(t, p);
        }
        t->n_flushed_sources = t->n_sources;
        return has_shrunk && t->n_refused > 0;
}

void bgp_prefixes_init(struct bgp_prefixes *t, const struct bgpconf_node *node)
{
        *t = (struct bgp_prefixes){ .node = node };
        TAILQ_INIT(&t->damped);
}

void bgp_prefixes_fini(struct bgp_prefixes *t)
{
        bgp_prefixes_reset(t);
        for (struct tree_node *node; (node = tree_pop_any(&t->prefixes)) != nullptr;)
                free(prefix_at(node));
}
