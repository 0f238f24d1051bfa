/* SPDX-License-Identifier: Apache-2.0 */
/* Implements delivery.h. The unit of work is one IP, because the Services that share it affect each other. */
#include "controller/announced/delivery.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/api/annotation.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/base/tree.h"
#include "common/diagnose/condition.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"
#include "controller/announced/slices.h"

#define DEBOUNCE_MS 1000
#define GRACE_MS    10000
#define BATCH_IPS   64 /* Maximum number of IPs that are checked in one iteration of the event loop. */

struct delivery_watch_address {
        struct tree_node node;
        TAILQ_ENTRY(delivery_watch_address) link;
        struct tree claims; /* Sorted by namespace and name. Never empty. */
        uint64_t due_ms; /* 0 unless the address is in delivery_watch.dirty. */
        struct ip ip;
};

struct delivery_watch_claim { /* One IP of one Service. */
        struct tree_node node;
        struct delivery_watch_service *service;
        struct delivery_watch_address *address; /* NULL if the claim is unused. */
        uint64_t grace_end_ms; /* 0 if the last check found no problem. */
        const char *reason; /* This field and @message are set once the grace period has ended. */
        char *message;
        bool is_pending; /* See delivery_watch_result. */
};

struct delivery_watch_service {
        struct tree_node node;
        struct object *o;
        struct delivery_watch_claim claims[2]; /* IPv4 and IPv6. */
};

struct delivery_watch {
        struct delivery_watch_conf conf;
        struct endpoint_cache *endpoints;
        struct tree services, addresses;
        TAILQ_HEAD(delivery_watch_queue, delivery_watch_address) dirty; /* Ordered by due time. */
        uv_timer_t timer;
        struct closer closer;
};

static void on_timer(uv_timer_t *t);

static uint64_t now(const struct delivery_watch *w)
{
        return uv_now(kube_loop(w->conf.kube));
}

/* ---- Indexes ---- */

static struct delivery_watch_service *as_service(struct tree_node *n)
{
        return n ? container_of(n, struct delivery_watch_service, node) : NULL;
}

static struct delivery_watch_address *as_address(struct tree_node *n)
{
        return n ? container_of(n, struct delivery_watch_address, node) : NULL;
}

static struct delivery_watch_claim *as_claim(struct tree_node *n)
{
        return container_of(n, struct delivery_watch_claim, node);
}

static int compare_name(const void *key, struct tree_node *n)
{
        const struct object *a = key, *b = as_service(n)->o;
        int c = strcmp(a->ns, b->ns);

        return c != 0 ? c : strcmp(a->name, b->name);
}

static int order_services(struct tree_node *a, struct tree_node *b)
{
        return compare_name(as_service(a)->o, b);
}

static int order_claims(struct tree_node *a, struct tree_node *b)
{
        return order_services(&as_claim(a)->service->node, &as_claim(b)->service->node);
}

static int compare_ip(const void *key, struct tree_node *n)
{
        return ip_cmp(key, &as_address(n)->ip);
}

static int order_addresses(struct tree_node *a, struct tree_node *b)
{
        return compare_ip(&as_address(a)->ip, b);
}

static struct delivery_watch_service *find_service(
        const struct delivery_watch *w, const char *ns, const char *name)
{
        return as_service(tree_find(&w->services, &(struct object){ .ns = ns, .name = name }, compare_name));
}

/* ---- The queue ---- */

static void arm_timer(struct delivery_watch *w)
{
        const bool has_work = !TAILQ_EMPTY(&w->dirty) && !w->closer.closing;

        if (has_work)
                timer_at(&w->timer, on_timer, TAILQ_FIRST(&w->dirty)->due_ms);
}

static void enqueue(struct delivery_watch *w, struct delivery_watch_address *a)
{
        if (a->due_ms != 0)
                return;
        a->due_ms = now(w) + DEBOUNCE_MS;
        TAILQ_INSERT_TAIL(&w->dirty, a, link);
        if (TAILQ_FIRST(&w->dirty) == a)
                arm_timer(w);
}

static void dequeue(struct delivery_watch *w, struct delivery_watch_address *a)
{
        if (a->due_ms != 0)
                TAILQ_REMOVE(&w->dirty, a, link);
        a->due_ms = 0;
}

void delivery_watch_mark_dirty(struct delivery_watch *w, const char *ns, const char *name)
{
        const struct delivery_watch_service *s = find_service(w, ns, name);

        for (size_t f = 0; s && f < ARRAY_LEN(s->claims); f++)
                if (s->claims[f].address)
                        enqueue(w, s->claims[f].address);
}

static void on_endpoints_changed(void *ctx, const char *ns, const char *name)
{
        delivery_watch_mark_dirty(ctx, ns, name);
}

static void on_cache_state_changed(void *ctx)
{
        struct delivery_watch *w = ctx;

        TREE_FOREACH (n, &w->addresses)
                enqueue(w, as_address(n));
}

/* ---- Services ---- */

static void clear_claim(struct delivery_watch *w, struct delivery_watch_claim *c)
{
        struct delivery_watch_address *a = c->address;

        if (!a)
                return;
        tree_remove(&a->claims, &c->node);
        free(c->message);
        *c = (struct delivery_watch_claim){ .address = NULL };
        if (a->claims.n > 0) {
                enqueue(w, a);
                return;
        }
        dequeue(w, a);
        tree_remove(&w->addresses, &a->node);
        free(a);
}

static struct delivery_watch_address *get_or_add_address(struct delivery_watch *w, const struct ip *ip)
{
        struct delivery_watch_address *a = as_address(tree_find(&w->addresses, ip, compare_ip));

        if (a)
                return a;
        a = xcalloc(1, sizeof(*a));
        a->ip = *ip;
        (void)tree_insert(&w->addresses, &a->node, order_addresses); /* The IP is not in the tree. */
        return a;
}

static bool reports_problem(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        return c && delivery_has_reason(c->reason);
}

/* The family of @ip is IP_NONE if the Service has no such IP. */
static void set_claim(struct delivery_watch *w, struct delivery_watch_service *s,
        struct delivery_watch_claim *c, const struct ip *ip)
{
        const bool is_unchanged = c->address && ip_equal(&c->address->ip, ip);

        if (is_unchanged)
                return;
        clear_claim(w, c);
        if (ip->family == IP_NONE)
                return;
        c->service = s;
        c->address = get_or_add_address(w, ip);
        c->is_pending = reports_problem(service_of(s->o));
        (void)tree_insert(&c->address->claims, &c->node, order_claims); /* A Service has each IP once. */
}

static void free_service(struct delivery_watch *w, struct delivery_watch_service *s)
{
        for (size_t f = 0; f < ARRAY_LEN(s->claims); f++)
                clear_claim(w, &s->claims[f]);
        tree_remove(&w->services, &s->node);
        (void)object_free(s->o);
        free(s);
}

static void set_service(
        struct delivery_watch *w, struct delivery_watch_service *s, const struct service *service)
{
        CLEANUP(object_freep) struct object *old = s->o;
        struct ip ips[2] = { 0 }, ip;

        s->o = object_ref(&service->meta);
        if (!old)
                (void)tree_insert(&w->services, &s->node, order_services); /* The name is not in the tree. */
        for (size_t i = 0; i < service->n_ingress; i++)
                if (ip_parse(&ip, service->ingress[i].ip) == 0)
                        ips[ip.family == IP_V6] = ip;
        for (size_t f = 0; f < ARRAY_LEN(ips); f++)
                set_claim(w, s, &s->claims[f], &ips[f]);
}

void delivery_watch_update(
        struct delivery_watch *w, const char *ns, const char *name, const struct service *s)
{
        struct delivery_watch_service *known = find_service(w, ns, name);
        const bool is_tracked =
                s && (delivery_may_fail(s, false) || annotation_get(&s->meta, REQUEST_SHARE_SUFFIX));

        if (is_tracked) {
                set_service(w, known ? known : xcalloc(1, sizeof(*known)), s);
                delivery_watch_mark_dirty(w, ns, name);
        } else if (known) {
                free_service(w, known);
        }
}

struct delivery_watch_result delivery_watch_get(
        const struct delivery_watch *w, const char *ns, const char *name)
{
        const struct delivery_watch_service *s = find_service(w, ns, name);
        struct delivery_watch_result result = { .reason = NULL };

        for (size_t f = 0; s && f < ARRAY_LEN(s->claims); f++) {
                const struct delivery_watch_claim *c = &s->claims[f];

                if (c->reason)
                        return (struct delivery_watch_result){ .reason = c->reason, .message = c->message };
                result.is_pending |= c->is_pending;
        }
        return result;
}

/* ---- Checking an IP ---- */

void delivery_watch_add_node(void *nodes, const char *name)
{
        struct delivery_watch_nodes *l = nodes;

        ARRAY_RESERVE(l->names.v, l->cap, l->names.n + 1);
        l->names.v[l->names.n++] = name;
}

static void nodes_fini(struct delivery_watch_nodes *nodes)
{
        free(nodes->names.v);
}

static int compare_strings(const void *a, const void *b)
{
        return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void sort_and_deduplicate(struct str_list *l)
{
        size_t kept = 1;

        if (l->n == 0)
                return;
        qsort(l->v, l->n, sizeof(*l->v), compare_strings);
        for (size_t i = 1; i < l->n; i++)
                if (strcmp(l->v[i], l->v[kept - 1]) != 0)
                        l->v[kept++] = l->v[i];
        l->n = kept;
}

/* @reason and @message are NULL if there is no problem. */
static void publish(
        struct delivery_watch *w, struct delivery_watch_claim *c, const char *reason, const char *message)
{
        const bool is_same = reason && c->reason ? strcmp(message, c->message) == 0 : reason == c->reason;
        const bool is_news = !is_same || c->is_pending;

        if (!is_news)
                return;
        free(c->message);
        c->reason = reason;
        c->message = reason ? xstrdup(message) : NULL;
        c->is_pending = false;
        w->conf.on_service_changed(w->conf.ctx, c->service->o->ns, c->service->o->name);
}

static void record_success(struct delivery_watch *w, struct delivery_watch_claim *c)
{
        c->grace_end_ms = 0;
        publish(w, c, NULL, NULL);
}

static void record_problem(
        struct delivery_watch *w, struct delivery_watch_claim *c, const char *reason, const char *message)
{
        if (c->grace_end_ms == 0)
                c->grace_end_ms = now(w) + GRACE_MS;
        if (now(w) < c->grace_end_ms)
                enqueue(w, c->address);
        else
                publish(w, c, reason, message);
}

static void check_claim(struct delivery_watch *w, struct delivery_watch_claim *c,
        const struct delivery_address *a, const struct delivery_service *s)
{
        CLEANUP(nodes_fini) struct delivery_watch_nodes l2_nodes = { .cap = 0 };
        CLEANUP(buf_fini) struct buf message = BUF_INIT;
        const char *reason;

        w->conf.find_l2_nodes(w->conf.ctx, c->service->o, &l2_nodes);
        sort_and_deduplicate(&l2_nodes.names);
        reason = delivery_check(a, s, &l2_nodes.names, &message);
        if (reason)
                record_problem(w, c, reason, buf_str(&message));
        else
                record_success(w, c);
}

static void check_claims(struct delivery_watch *w, const struct delivery_watch_address *address)
{
        CLEANUP(freep) struct delivery_service *services = xcalloc(address->claims.n, sizeof(*services));
        CLEANUP(nodes_fini) struct delivery_watch_nodes bgp_nodes = { .cap = 0 };
        struct delivery_address a = { .ip = address->ip, .services = services };
        bool has_local_policy = false;
        size_t i = 0;

        TREE_FOREACH (n, &address->claims) {
                const struct object *o = as_claim(n)->service->o;
                struct delivery_service *s = &services[a.n_services++];

                s->object = service_of(o);
                s->slices = endpoint_cache_get(w->endpoints, o, &s->n_slices);
                has_local_policy |= s->object->local_policy;
        }
        for (size_t k = 0; has_local_policy && k < a.n_services;
                k++) /* The nodes matter only for that policy. */
                w->conf.find_bgp_nodes(w->conf.ctx, &services[k].object->meta, a.ip.family, &bgp_nodes);
        sort_and_deduplicate(&bgp_nodes.names);
        a.bgp_nodes = bgp_nodes.names;
        TREE_FOREACH (n, &address->claims)
                check_claim(w, as_claim(n), &a, &services[i++]);
}

static bool may_fail(const struct delivery_watch_address *a)
{
        TREE_FOREACH (n, &a->claims)
                if (delivery_may_fail(service_of(as_claim(n)->service->o), a->claims.n > 1))
                        return true;
        return false;
}

static void record_success_of_all(struct delivery_watch *w, const struct delivery_watch_address *a)
{
        TREE_FOREACH (n, &a->claims)
                record_success(w, as_claim(n));
}

static void check_address(struct delivery_watch *w, struct delivery_watch_address *a)
{
        if (!may_fail(a)) {
                record_success_of_all(w, a);
                return;
        }
        switch (endpoint_cache_open(w->endpoints)) {
        case ENDPOINT_CACHE_READY: check_claims(w, a); break;
        case ENDPOINT_CACHE_DENIED: record_success_of_all(w, a); break;
        case ENDPOINT_CACHE_LOADING: break; /* All IPs are queued when that ends. */
        }
}

static void on_timer(uv_timer_t *t)
{
        struct delivery_watch *w = container_of(t, struct delivery_watch, timer);

        if (!w->conf.are_nodes_known(w->conf.ctx)) {
                timer_at(&w->timer, on_timer, now(w) + DEBOUNCE_MS);
                return;
        }
        for (size_t i = 0; i < BATCH_IPS; i++) {
                struct delivery_watch_address *a = TAILQ_FIRST(&w->dirty);
                const bool is_due = a && a->due_ms <= now(w);

                if (!is_due)
                        break;
                dequeue(w, a);
                check_address(w, a);
        }
        arm_timer(w);
}

/* ---- Lifecycle ---- */

static void destroy(void *object)
{
        struct delivery_watch *w = object;

        while (w->services.n > 0)
                free_service(w, as_service(tree_first(&w->services)));
        free(w);
}

struct delivery_watch *delivery_watch_new(const struct delivery_watch_conf *conf)
{
        struct delivery_watch *w = xcalloc(1, sizeof(*w));
        const struct endpoint_cache_conf cache_conf = { .kube = conf->kube,
                .on_service_changed = on_endpoints_changed,
                .on_state_changed = on_cache_state_changed,
                .ctx = w };

        w->conf = *conf;
        w->endpoints = endpoint_cache_new(&cache_conf);
        TAILQ_INIT(&w->dirty);
        (void)uv_timer_init(kube_loop(conf->kube), &w->timer); /* Cannot fail. */
        closer_init(&w->closer, destroy, w);
        return w;
}

void delivery_watch_close(struct delivery_watch *w, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&w->closer, closed, ctx))
                return;
        endpoint_cache_close(TAKE(w->endpoints), closer_unref, closer_ref(&w->closer));
        closer_close_last(&w->closer, &w->timer);
}
