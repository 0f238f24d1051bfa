/* SPDX-License-Identifier: Apache-2.0 */
/* Implements condition.h by wrapping the controller's lists in a snapshot and running diagnose_service() on
 * it. */
#include "common/diagnose/condition.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/l2adv.h"
#include "common/api/pool.h"
#include "common/base/fnv.h"
#include "common/diagnose/service.h"

#define STATE_PREFIX "speaker-"

struct announced {
        struct snapshot s; /* The object arrays are borrowed from the caller. */
        struct outlook w;
};

const char *announced_node_of(const struct object *o)
{
        size_t len = strlen(STATE_PREFIX);

        return strncmp(o->name, STATE_PREFIX, len) == 0 && o->name[len] ? o->name + len : NULL;
}

bool announced_is_speaker(const struct object *pod)
{
        return pod_is_speaker(pod_of(pod));
}

static void lend(struct announced *a, enum snapshot_kind kind, const struct announced_list *l)
{
        a->s.lists[kind] = (struct snapshot_list){
                .v = l->v, .n = l->known ? l->n : 0, .have = l->known ? SNAP_KNOWN : SNAP_DENIED
        };
}

int announced_new(struct announced **ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced *a = calloc(1, sizeof(*a));
        size_t n = MIN(strlen(l->ns), sizeof(a->s.ns) - 1);
        int r;

        if (!a)
                return -ENOMEM;
        memcpy(a->s.ns, l->ns, n);
        a->s.lb_class = l->lb_class;
        a->s.now_s = l->now_s;
        lend(a, SNAP_SERVICE, &l->services);
        lend(a, SNAP_SLICE, &l->slices);
        lend(a, SNAP_NODE, &l->nodes);
        lend(a, SNAP_POOL, &l->pools);
        lend(a, SNAP_AD, &l->ads);
        lend(a, SNAP_CONFSTATE, &l->states);
        lend(a, SNAP_POD, &l->pods);
        /* Marking the list as partial prevents a simulated IP allocation. */
        a->s.lists[SNAP_SERVICE].partial = true;
        /* A known, empty list: only Services that no node announces are diagnosed. */
        a->s.lists[SNAP_L2STATUS].have = SNAP_KNOWN;
        r = snapshot_seal(&a->s);
        if (r == 0)
                r = outlook_init(&a->w, &a->s);
        if (r < 0)
                return r;
        *ret = TAKE(a);
        return 0;
}

struct announced *announced_free(struct announced *a)
{
        if (!a)
                return NULL;
        outlook_fini(&a->w);
        free(a);
        return NULL;
}

/* ---- Condition messages ---- */

/* Appends to the message, truncating it and replacing unprintable characters. A condition must be identical
 * when it is read back from the API server. */
static void PRINTF_LIKE(2, 3) add(struct announced_why *w, const char *fmt, ...)
{
        size_t n = strlen(w->message);
        va_list ap;

        va_start(ap, fmt);
        /* Truncation is acceptable in a human-readable message. */
        (void)vsnprintf(w->message + n, sizeof(w->message) - n, fmt, ap);
        va_end(ap);
        for (char *c = w->message + n; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

void announced_by(struct announced_why *ret, const char *const *nodes, size_t n)
{
        *ret = (struct announced_why){ .reason = "Announced" };
        add(ret, "%s", n > 1 ? "announced by the nodes " : "announced by node ");
        for (size_t i = 0; i < n; i++)
                add(ret, "%s\"%s\"", i == 0 ? "" : i + 1 < n ? ", " : " and ", nodes[i]);
}

static bool selects_any(const struct l2adv *l, const struct announced_list *nodes)
{
        bool any = !nodes->known || l->node_selectors.n == 0;

        for (size_t i = 0; i < nodes->n && !any; i++)
                any = selector_list_matches(&l->node_selectors, &nodes->v[i]->labels);
        return any;
}

/* Returns true if a valid L2Advertisement selects @pool, the Service and at least one of @nodes. If @nodes is
 * NULL, the node selectors are ignored. */
static bool is_taken(const struct service *s, const struct object *pool, const struct announced_list *ads,
        const struct announced_list *nodes)
{
        for (size_t i = 0; i < ads->n; i++) {
                const struct l2adv *l = l2adv_of(ads->v[i]);

                if (!l->error && l2adv_selects_pool(l, pool) &&
                        selector_list_matches(&l->service_selectors, &s->meta.labels) &&
                        (!nodes || selects_any(l, nodes)))
                        return true;
        }
        return false;
}

static bool pool_has(const struct pool *p, const struct ip *ip)
{
        size_t i = 0;

        while (i < p->n_ranges && !ip_range_has(&p->ranges[i], ip))
                i++;
        return i < p->n_ranges;
}

/* Returns the pool of @ip if no L2Advertisement announces the IP. Returns NULL if the IP is advertised, or if
 * it is no longer in any pool, which the controller must fix. */
static const struct object *idle_pool(
        const struct service *s, const struct ip *ip, const struct announced_lists *l)
{
        const struct object *found = NULL;

        for (size_t i = 0; i < l->pools.n; i++) {
                if (!pool_has(pool_of(l->pools.v[i]), ip))
                        continue;
                found = l->pools.v[i];
                if (is_taken(s, found, &l->ads, &l->nodes))
                        return NULL;
        }
        return found;
}

bool announced_in_part(struct announced_why *ret, const struct service *s, const struct announced_lists *l)
{
        for (size_t i = 0; i < s->n_ingress && l->pools.known && l->ads.known; i++) {
                const struct object *pool;
                bool taken;
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                pool = idle_pool(s, &ip, l);
                if (!pool)
                        continue;
                taken = is_taken(s, pool, &l->ads, NULL);
                ret->reason = taken ? "NoNode" : "NoAdvertisement";
                add(ret, ", but not %s: no L2Advertisement of pool \"%s\" %stakes this Service%s",
                        s->ingress[i].ip, pool->name, taken ? "that " : "", taken ? " selects a node" : "");
                return true;
        }
        return false;
}

int announced_why(struct announced *a, const struct service *s, struct announced_why *ret)
{
        struct outlook_service *o = outlook_service(&a->w, s->meta.ns, s->meta.name);
        CLEANUP(arena_freep) struct arena *mine = arena_new(4096);
        struct arena *world = a->w.a;
        struct verdict v;
        int r;

        if (!mine)
                return -ENOMEM;
        if (!o)
                return -ENOENT;
        /* Use a scratch arena, so that diagnosing ten thousand Services keeps only one diagnosis in memory at
         * a time. */
        a->w.a = mine;
        r = judge_service(&v, &a->w, o);
        if (r == 0) {
                *ret = (struct announced_why){ .reason = v.findings[0].reason,
                        .is_passing = v.level <= LEVEL_WARN,
                        .is_unknown = v.level < LEVEL_WARN };
                add(ret, "%s", judge_headline(&a->w, &v));
        }
        a->w.a = world;
        return r;
}

/* ---- Speaker reports ---- */

static int by_name(const void *x, const void *y)
{
        return strcmp(((const struct announced_node *)x)->name, ((const struct announced_node *)y)->name);
}

static int by_address(const void *x, const void *y)
{
        const struct announced_heard *a = x, *b = y;
        int c = ip_cmp(&a->ip, &b->ip);

        if (c == 0)
                c = (int)b->why - (int)a->why;
        return c != 0 ? c : strcmp(a->words, b->words);
}

static int take_links(struct announced_speakers *to, struct announced_node *n, const struct nodereport *r)
{
        size_t room = 1;

        for (size_t i = 0; i < r->n_links; i++)
                room += r->links[i].n_subnets;
        n->links.v = arena_calloc(to->arena, r->n_links + 1, sizeof(*n->links.v));
        n->subnets = arena_calloc(to->arena, room, sizeof(*n->subnets));
        if (!n->links.v || !n->subnets)
                return -ENOMEM;
        for (; n->links.n < r->n_links; n->links.n++) {
                const struct nodereport_link *l = &r->links[n->links.n];

                n->links.v[n->links.n] = arena_dup(to->arena, l->name);
                to->links = fnv_text(to->links, l->name);
                for (size_t i = 0; i < l->n_subnets; i++)
                        n->subnets[n->n_subnets++] = l->subnets[i];
        }
        return 0;
}

static uint64_t *copy_hearing(struct arena *a, const uint64_t *hears, size_t n_nodes)
{
        size_t size = ELECT_WORDS(n_nodes) * sizeof(*hears);
        uint64_t *copy = hears ? arena_calloc(a, 1, size) : NULL;

        return copy ? memcpy(copy, hears, size) : NULL;
}

static int take_nodes(struct announced_speakers *to, const struct outlook *w)
{
        int r = 0;

        if (w->t->n_nodes == 0 || (w->n_pods == 0 && !to->is_any))
                return 0;
        to->nodes = arena_calloc(to->arena, w->t->n_nodes, sizeof(*to->nodes));
        to->hears = arena_calloc(to->arena, w->t->n_nodes, sizeof(*to->hears));
        if (!to->nodes || !to->hears)
                return -ENOMEM;
        for (; to->n_nodes < w->t->n_nodes && r == 0; to->n_nodes++) {
                const struct outlook_speaker *s = &w->speakers[to->n_nodes];
                struct announced_node *n = &to->nodes[to->n_nodes];
                bool has_speaker = s->pod || s->state || !snapshot_knows(w->s, SNAP_POD);

                *n = (struct announced_node){ .name = arena_dup(to->arena, s->node), .lives = s->lives };
                n->is_untold = s->report ? !nodereport_has_all_links(s->report) : has_speaker;
                to->links = fnv_byte(fnv_text(to->links, s->node), n->is_untold);
                r = s->report ? take_links(to, n, s->report) : 0;
                to->hears[to->n_nodes] = copy_hearing(to->arena, w->hears[to->n_nodes], w->t->n_nodes);
        }
        return r;
}

static int take_heard(struct announced_speakers *to, struct outlook *w)
{
        size_t room = 0;

        for (size_t i = 0; i < w->t->n_nodes; i++)
                room += w->speakers[i].report ? w->speakers[i].report->n_anomalies : 0;
        to->heard = arena_calloc(to->arena, room + 1, sizeof(*to->heard));
        if (!to->heard)
                return -ENOMEM;
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *s = &w->speakers[i];

                for (size_t k = 0; s->lives && s->report && k < s->report->n_anomalies; k++) {
                        const struct nodereport_address *x = &s->report->anomalies[k];

                        to->heard[to->n_heard++] = (struct announced_heard){ x->ip, x->reason,
                                arena_dup(to->arena, x->reason == NODEREPORT_KERNEL ? s->node : x->node),
                                arena_dup(to->arena, judge_heard(w, s, x)) };
                }
        }
        if (!arena_ok(w->a) || !arena_ok(to->arena))
                return -ENOMEM;
        if (to->n_heard > 1)
                qsort(to->heard, to->n_heard, sizeof(*to->heard), by_address);
        return 0;
}

int announced_ask_outlook(struct announced_speakers *ret, struct outlook *w)
{
        struct announced_speakers s = { .is_any = !snapshot_knows(w->s, SNAP_CONFSTATE),
                .is_none = snapshot_knows(w->s, SNAP_POD) && w->n_pods == 0,
                .arena = arena_new(1024),
                .links = FNV_BASIS };
        int r = s.arena ? 0 : -ENOMEM;

        SNAPSHOT_FOREACH(o, w->s, SNAP_CONFSTATE)
        s.is_any |= announced_node_of(o) != NULL;
        if (r == 0)
                r = take_nodes(&s, w);
        if (r == 0)
                r = take_heard(&s, w);
        if (r < 0)
                announced_speakers_fini(&s);
        else
                *ret = s;
        return r;
}

int announced_ask(struct announced_speakers *ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced *a = NULL;
        int r = announced_new(&a, l);

        return r < 0 ? r : announced_ask_outlook(ret, &a->w);
}

void announced_speakers_fini(struct announced_speakers *s)
{
        (void)arena_free(s->arena);
        *s = (struct announced_speakers){ .arena = NULL };
}

const struct announced_node *announced_node(const struct announced_speakers *s, const char *name)
{
        const struct announced_node key = { .name = name };

        return s->nodes ? bsearch(&key, s->nodes, s->n_nodes, sizeof(key), by_name) : NULL;
}

bool announced_lives(const struct announced_speakers *s, const char *node)
{
        const struct announced_node *n = announced_node(s, node);

        return !s->nodes || (n && n->lives);
}

/* Returns the index of the first failure whose IP is not less than @ip. */
static size_t find_heard(const struct announced_speakers *s, const struct ip *ip)
{
        size_t lo = 0, hi = s->n_heard;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&s->heard[mid].ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* Returns the node in @nodes that the failure applies to, or NULL if the IP has moved since the report. */
static const char *about(const struct announced_heard *h, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (h->node[0] == '\0' || (strcmp(h->node, nodes[i]) == 0) == (h->why != NODEREPORT_KERNEL))
                        return nodes[i];
        return NULL;
}

static bool is_on(const struct announced_node *n, const struct ip *ip)
{
        size_t i = 0;

        while (i < n->n_subnets && !ip_prefix_has(&n->subnets[i], ip))
                i++;
        return i < n->n_subnets;
}

/* Returns true if the announcing nodes @a and @b cannot reach each other. Returns false if only one of them
 * is on the subnet of @ip, because then no network segment sees both announcements. */
static bool are_twins(
        const struct announced_speakers *said, const struct ip *ip, const char *a, const char *b)
{
        const struct announced_node *x = announced_node(said, a), *y = announced_node(said, b);

        if (!x || !y ||
                !outlook_is_cut(
                        said->hears, said->n_nodes, (size_t)(x - said->nodes), (size_t)(y - said->nodes)))
                return false;
        return x->is_untold || y->is_untold || is_on(x, ip) == is_on(y, ip);
}

static bool has_twins(struct announced_why *ret, const struct announced_speakers *said, const char *address,
        const struct ip *ip, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                for (size_t k = i + 1; k < n; k++) {
                        if (!are_twins(said, ip, nodes[i], nodes[k]))
                                continue;
                        *ret = (struct announced_why){ .reason = "AnotherAnswers" };
                        add(ret, JUDGE_TWINS, address, nodes[i], nodes[k]);
                        return true;
                }
        return false;
}

bool announced_misheard(struct announced_why *ret, const struct service *s,
        const struct announced_speakers *said, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < s->n_ingress; i++) {
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                if (has_twins(ret, said, s->ingress[i].ip, &ip, nodes, n))
                        return true;
                for (size_t k = find_heard(said, &ip); k < said->n_heard; k++) {
                        const struct announced_heard *h = &said->heard[k];
                        const char *node = about(h, nodes, n);

                        if (!ip_equal(&h->ip, &ip))
                                break;
                        if (!node)
                                continue;
                        *ret = (struct announced_why){
                                .reason = h->why == NODEREPORT_NO_REPLY ? "NobodyAnswers" : "AnotherAnswers"
                        };
                        add(ret, "%s is announced by %s, but %s", s->ingress[i].ip, node, h->words);
                        return true;
                }
        }
        return false;
}
