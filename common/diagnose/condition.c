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

struct announced_context {
        struct snapshot snap; /* The object arrays are borrowed from the caller. */
        struct model model;
};

const char *announced_state_node_name(const struct object *o)
{
        size_t len = strlen(STATE_PREFIX);

        return strncmp(o->name, STATE_PREFIX, len) == 0 && o->name[len] ? o->name + len : NULL;
}

bool announced_is_speaker(const struct object *pod)
{
        return pods_is_speaker(pod_of(pod));
}

static void borrow_list(struct announced_context *a, enum snapshot_kind kind, const struct announced_list *l)
{
        a->snap.lists[kind] = (struct snapshot_list){
                .v = l->v, .n = l->known ? l->n : 0, .state = l->known ? SNAP_KNOWN : SNAP_DENIED
        };
}

int announced_new(struct announced_context **ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced_context *a = calloc(1, sizeof(*a));
        size_t n = MIN(strlen(l->ns), sizeof(a->snap.ns) - 1);
        int r;

        if (!a)
                return -ENOMEM;
        memcpy(a->snap.ns, l->ns, n);
        a->snap.lb_class = l->lb_class;
        a->snap.now_s = l->now_s;
        borrow_list(a, SNAP_SERVICE, &l->services);
        borrow_list(a, SNAP_ENDPOINTSLICE, &l->endpointslices);
        borrow_list(a, SNAP_NODE, &l->nodes);
        borrow_list(a, SNAP_POOL, &l->pools);
        borrow_list(a, SNAP_L2ADV, &l->l2advs);
        borrow_list(a, SNAP_CONFSTATE, &l->states);
        borrow_list(a, SNAP_POD, &l->pods);
        /* Marking the list as partial prevents a simulated IP allocation. */
        a->snap.lists[SNAP_SERVICE].partial = true;
        /* A known, empty list: only Services that no node announces are diagnosed. */
        a->snap.lists[SNAP_L2STATUS].state = SNAP_KNOWN;
        r = snapshot_seal(&a->snap);
        if (r == 0)
                r = model_init(&a->model, &a->snap);
        if (r < 0)
                return r;
        *ret = TAKE(a);
        return 0;
}

struct announced_context *announced_free(struct announced_context *a)
{
        if (!a)
                return NULL;
        model_fini(&a->model);
        free(a);
        return NULL;
}

/* ---- Condition messages ---- */

/* Appends to the message, truncating it and replacing unprintable characters. A condition must be identical
 * when it is read back from the API server. */
static void PRINTF_LIKE(2, 3) append_message(struct announced_result *result, const char *fmt, ...)
{
        size_t n = strlen(result->message);
        va_list ap;

        va_start(ap, fmt);
        /* Truncation is acceptable in a human-readable message. */
        (void)vsnprintf(result->message + n, sizeof(result->message) - n, fmt, ap);
        va_end(ap);
        for (char *c = result->message + n; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

void announced_format_nodes(struct announced_result *ret, const char *const *nodes, size_t n)
{
        *ret = (struct announced_result){ .reason = "Announced" };
        append_message(ret, "%s", n > 1 ? "announced by the nodes " : "announced by node ");
        for (size_t i = 0; i < n; i++)
                append_message(ret, "%s\"%s\"", i == 0 ? "" : i + 1 < n ? ", " : " and ", nodes[i]);
}

static bool selects_any_node(const struct l2adv *l, const struct announced_list *nodes)
{
        bool any = !nodes->known || l->node_selectors.n == 0;

        for (size_t i = 0; i < nodes->n && !any; i++)
                any = selector_list_matches(&l->node_selectors, &nodes->v[i]->labels);
        return any;
}

/* Returns true if a valid L2Advertisement selects @pool, the Service and at least one of @nodes. If @nodes is
 * NULL, the node selectors are ignored. */
static bool is_advertised(const struct service *s, const struct object *pool,
        const struct announced_list *l2advs, const struct announced_list *nodes)
{
        for (size_t i = 0; i < l2advs->n; i++) {
                const struct l2adv *l = l2adv_of(l2advs->v[i]);

                if (!l->error && l2adv_selects_pool(l, pool) &&
                        selector_list_matches(&l->service_selectors, &s->meta.labels) &&
                        (!nodes || selects_any_node(l, nodes)))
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
static const struct object *find_unadvertised_pool(
        const struct service *s, const struct ip *ip, const struct announced_lists *l)
{
        const struct object *found = NULL;

        for (size_t i = 0; i < l->pools.n; i++) {
                if (!pool_has(pool_of(l->pools.v[i]), ip))
                        continue;
                found = l->pools.v[i];
                if (is_advertised(s, found, &l->l2advs, &l->nodes))
                        return NULL;
        }
        return found;
}

bool announced_check_partial(
        struct announced_result *ret, const struct service *s, const struct announced_lists *l)
{
        for (size_t i = 0; i < s->n_ingress && l->pools.known && l->l2advs.known; i++) {
                const struct object *pool;
                bool has_l2adv;
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                pool = find_unadvertised_pool(s, &ip, l);
                if (!pool)
                        continue;
                has_l2adv = is_advertised(s, pool, &l->l2advs, NULL);
                ret->reason = has_l2adv ? "NoNode" : "NoAdvertisement";
                append_message(ret, ", but not %s: no L2Advertisement of pool \"%s\" %stakes this Service%s",
                        s->ingress[i].ip, pool->name, has_l2adv ? "that " : "",
                        has_l2adv ? " selects a node" : "");
                return true;
        }
        return false;
}

int announced_diagnose(struct announced_context *a, const struct service *s, struct announced_result *ret)
{
        struct model_service *o = model_find_service(&a->model, s->meta.ns, s->meta.name);
        CLEANUP(arena_freep) struct arena *scratch = arena_new(4096);
        struct arena *saved_arena = a->model.arena;
        struct diagnose_result diagnosis;
        int r;

        if (!scratch)
                return -ENOMEM;
        if (!o)
                return -ENOENT;
        /* Use a scratch arena, so that diagnosing ten thousand Services keeps only one diagnosis in memory at
         * a time. */
        a->model.arena = scratch;
        r = diagnose_service(&diagnosis, &a->model, o);
        if (r == 0) {
                *ret = (struct announced_result){ .reason = diagnosis.findings[0].reason,
                        .is_transient = diagnosis.level <= DIAGNOSE_WARNING,
                        .is_unknown = diagnosis.level < DIAGNOSE_WARNING };
                append_message(ret, "%s", diagnose_summary(&a->model, &diagnosis));
        }
        a->model.arena = saved_arena;
        return r;
}

/* ---- Speaker reports ---- */

static int by_name(const void *x, const void *y)
{
        return strcmp(((const struct announced_node *)x)->name, ((const struct announced_node *)y)->name);
}

static int by_address(const void *x, const void *y)
{
        const struct announced_selftest_failure *a = x, *b = y;
        int c = ip_cmp(&a->ip, &b->ip);

        if (c == 0)
                c = (int)b->kind - (int)a->kind;
        return c != 0 ? c : strcmp(a->message, b->message);
}

static int copy_ifaces(struct announced_speakers *to, struct announced_node *n, const struct nodereport *r)
{
        size_t capacity = 1;

        for (size_t i = 0; i < r->n_links; i++)
                capacity += r->links[i].n_subnets;
        n->ifaces.v = arena_calloc(to->arena, r->n_links + 1, sizeof(*n->ifaces.v));
        n->subnets = arena_calloc(to->arena, capacity, sizeof(*n->subnets));
        if (!n->ifaces.v || !n->subnets)
                return -ENOMEM;
        for (; n->ifaces.n < r->n_links; n->ifaces.n++) {
                const struct nodereport_link *l = &r->links[n->ifaces.n];

                n->ifaces.v[n->ifaces.n] = arena_dup(to->arena, l->name);
                to->ifaces_hash = fnv_text(to->ifaces_hash, l->name);
                for (size_t i = 0; i < l->n_subnets; i++)
                        n->subnets[n->n_subnets++] = l->subnets[i];
        }
        return 0;
}

static uint64_t *copy_reachable(struct arena *a, const uint64_t *reachable, size_t n_nodes)
{
        size_t size = ELECT_BITMAP_WORDS(n_nodes) * sizeof(*reachable);
        uint64_t *copy = reachable ? arena_calloc(a, 1, size) : NULL;

        return copy ? memcpy(copy, reachable, size) : NULL;
}

static int collect_nodes(struct announced_speakers *to, const struct model *m)
{
        int r = 0;

        if (m->tables->n_nodes == 0 || (m->n_speaker_pods == 0 && !to->any_reported))
                return 0;
        to->nodes = arena_calloc(to->arena, m->tables->n_nodes, sizeof(*to->nodes));
        to->reachable = arena_calloc(to->arena, m->tables->n_nodes, sizeof(*to->reachable));
        if (!to->nodes || !to->reachable)
                return -ENOMEM;
        for (; to->n_nodes < m->tables->n_nodes && r == 0; to->n_nodes++) {
                const struct model_speaker *s = &m->speakers[to->n_nodes];
                struct announced_node *n = &to->nodes[to->n_nodes];
                bool has_speaker = s->pod || s->state || !snapshot_knows(m->snap, SNAP_POD);

                *n = (struct announced_node){ .name = arena_dup(to->arena, s->node), .alive = s->alive };
                n->ifaces_incomplete = s->report ? !nodereport_has_all_links(s->report) : has_speaker;
                to->ifaces_hash = fnv_byte(fnv_text(to->ifaces_hash, s->node), n->ifaces_incomplete);
                r = s->report ? copy_ifaces(to, n, s->report) : 0;
                to->reachable[to->n_nodes] =
                        copy_reachable(to->arena, m->reachable[to->n_nodes], m->tables->n_nodes);
        }
        return r;
}

static int collect_selftest_failures(struct announced_speakers *to, struct model *m)
{
        size_t capacity = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                capacity += m->speakers[i].report ? m->speakers[i].report->n_anomalies : 0;
        to->failures = arena_calloc(to->arena, capacity + 1, sizeof(*to->failures));
        if (!to->failures)
                return -ENOMEM;
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                for (size_t k = 0; s->alive && s->report && k < s->report->n_anomalies; k++) {
                        const struct nodereport_address *x = &s->report->anomalies[k];

                        to->failures[to->n_failures++] = (struct announced_selftest_failure){ x->ip,
                                x->reason,
                                arena_dup(to->arena, x->reason == NODEREPORT_KERNEL ? s->node : x->node),
                                arena_dup(to->arena, diagnose_describe_selftest(m, s, x)) };
                }
        }
        if (!arena_ok(m->arena) || !arena_ok(to->arena))
                return -ENOMEM;
        if (to->n_failures > 1)
                qsort(to->failures, to->n_failures, sizeof(*to->failures), by_address);
        return 0;
}

int announced_collect_speakers_from_model(struct announced_speakers *ret, struct model *m)
{
        struct announced_speakers s = { .any_reported = !snapshot_knows(m->snap, SNAP_CONFSTATE),
                .no_pods = snapshot_knows(m->snap, SNAP_POD) && m->n_speaker_pods == 0,
                .arena = arena_new(1024),
                .ifaces_hash = FNV_BASIS };
        int r = s.arena ? 0 : -ENOMEM;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_CONFSTATE)
        s.any_reported |= announced_state_node_name(o) != NULL;
        if (r == 0)
                r = collect_nodes(&s, m);
        if (r == 0)
                r = collect_selftest_failures(&s, m);
        if (r < 0)
                announced_speakers_fini(&s);
        else
                *ret = s;
        return r;
}

int announced_collect_speakers(struct announced_speakers *ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced_context *a = NULL;
        int r = announced_new(&a, l);

        return r < 0 ? r : announced_collect_speakers_from_model(ret, &a->model);
}

void announced_speakers_fini(struct announced_speakers *s)
{
        (void)arena_free(s->arena);
        *s = (struct announced_speakers){ .arena = NULL };
}

const struct announced_node *announced_find_node(const struct announced_speakers *s, const char *name)
{
        const struct announced_node key = { .name = name };

        return s->nodes ? bsearch(&key, s->nodes, s->n_nodes, sizeof(key), by_name) : NULL;
}

bool announced_speaker_is_alive(const struct announced_speakers *s, const char *node)
{
        const struct announced_node *n = announced_find_node(s, node);

        return !s->nodes || (n && n->alive);
}

/* Returns the index of the first failure whose IP is not less than @ip. */
static size_t find_first_failure(const struct announced_speakers *s, const struct ip *ip)
{
        size_t lo = 0, hi = s->n_failures;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&s->failures[mid].ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* Returns the node in @nodes that the failure applies to, or NULL if the IP has moved since the report. */
static const char *affected_node(
        const struct announced_selftest_failure *failure, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (failure->node[0] == '\0' ||
                        (strcmp(failure->node, nodes[i]) == 0) == (failure->kind != NODEREPORT_KERNEL))
                        return nodes[i];
        return NULL;
}

static bool is_on_subnet(const struct announced_node *n, const struct ip *ip)
{
        size_t i = 0;

        while (i < n->n_subnets && !ip_prefix_has(&n->subnets[i], ip))
                i++;
        return i < n->n_subnets;
}

/* Returns true if the announcing nodes @a and @b cannot reach each other. Returns false if only one of them
 * is on the subnet of @ip, because then no network segment sees both announcements. */
static bool is_split_brain(
        const struct announced_speakers *speakers, const struct ip *ip, const char *a, const char *b)
{
        const struct announced_node *x = announced_find_node(speakers, a),
                                    *y = announced_find_node(speakers, b);

        if (!x || !y ||
                !model_is_partitioned(speakers->reachable, speakers->n_nodes, (size_t)(x - speakers->nodes),
                        (size_t)(y - speakers->nodes)))
                return false;
        return x->ifaces_incomplete || y->ifaces_incomplete || is_on_subnet(x, ip) == is_on_subnet(y, ip);
}

static bool check_split_brain(struct announced_result *ret, const struct announced_speakers *speakers,
        const char *address, const struct ip *ip, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                for (size_t k = i + 1; k < n; k++) {
                        if (!is_split_brain(speakers, ip, nodes[i], nodes[k]))
                                continue;
                        *ret = (struct announced_result){ .reason = "AnotherAnswers" };
                        append_message(ret, DIAGNOSE_SPLIT_BRAIN_FORMAT, address, nodes[i], nodes[k]);
                        return true;
                }
        return false;
}

bool announced_check_network(struct announced_result *ret, const struct service *s,
        const struct announced_speakers *speakers, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < s->n_ingress; i++) {
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                if (check_split_brain(ret, speakers, s->ingress[i].ip, &ip, nodes, n))
                        return true;
                for (size_t k = find_first_failure(speakers, &ip); k < speakers->n_failures; k++) {
                        const struct announced_selftest_failure *failure = &speakers->failures[k];
                        const char *node = affected_node(failure, nodes, n);

                        if (!ip_equal(&failure->ip, &ip))
                                break;
                        if (!node)
                                continue;
                        *ret = (struct announced_result){ .reason = failure->kind == NODEREPORT_NO_REPLY
                                        ? "NobodyAnswers"
                                        : "AnotherAnswers" };
                        append_message(ret, "%s is announced by %s, but %s", s->ingress[i].ip, node,
                                failure->message);
                        return true;
                }
        }
        return false;
}
