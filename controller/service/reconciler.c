/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the work queue, which decides which Service is planned next. update.c applies the resulting
 * plan. */
#include "controller/service/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/runtime/log.h"
#include "common/runtime/timer.h"

#define TURN_PLANS   64 /* Maximum number of plans per event loop iteration. */
#define FLOOD_PLANS  64 /* Plans per second from which watch reads are batched. */
#define NO_MEMORY_MS 200
#define YIELD_MS     300 /* Time for which Kubernetes events are postponed when the writer is full. */
#define NAMESPACE_MS 3000 /* Maximum wait for the namespace of a Service that arrived before its namespace. */
#define CHANGED_MS   1000 /* Retry delay for a rejected write once the Service has changed. */

/* ---- work items and their queues ---- */

static struct record *first_of(const struct tree *list)
{
        struct tree_node *n = tree_first(list);

        return n ? container_of(n, struct record, place) : NULL;
}

static uint64_t due_of(const struct tree *list)
{
        const struct record *r = first_of(list);

        return r ? r->due_ms : UINT64_MAX;
}

static void on_timer(uv_timer_t *t)
{
        services_turn(container_of(t, struct services, timer));
}

static void arm(struct services *s)
{
        uint64_t at_ms = MIN(due_of(&s->waiting), due_of(&s->awaiting));

        if (s->closing || s->in_turn)
                return;
        if (s->started && (s->woken || !TAILQ_EMPTY(&s->queue)) && writer_has_room(s->conf.writer))
                at_ms = now(s);
        if (at_ms != UINT64_MAX)
                timer_at(&s->timer, on_timer, at_ms);
}

static struct tree *list_of(const struct record *r)
{
        return r->wait == FOR_STATUS ? &r->s->awaiting : &r->s->waiting;
}

/* Never returns 0, so that a new item sorts after existing items with the same due time. */
static int by_due(struct tree_node *a, struct tree_node *b)
{
        return container_of(a, struct record, place)->due_ms < container_of(b, struct record, place)->due_ms
                ? -1
                : 1;
}

void record_move(struct record *r, enum state to)
{
        struct services *s = r->s;

        if (r->state == to)
                return;
        if (r->state == QUEUED)
                TAILQ_REMOVE(&s->queue, r, next);
        else if (r->state == WAITING)
                tree_remove(list_of(r), &r->place);
        else if (r->state == IDLE)
                r->since_ms = now(s);
        s->n_queued += (size_t)(to == QUEUED) - (r->state == QUEUED);
        s->n_writing += (size_t)(to == WRITING) - (r->state == WRITING);
        r->state = to;
        if (to == QUEUED) {
                TAILQ_INSERT_TAIL(&s->queue, r, next);
                r->queued_ms = now(s);
                series_add(s->tally.adds, 1);
        } else {
                r->wait = FOR_TIME;
        }
}

void record_wait(struct record *r, enum wait what, uint64_t for_ms)
{
        record_move(r, IDLE);
        r->state = WAITING;
        r->wait = what;
        r->due_ms = now(r->s) + for_ms;
        (void)tree_insert(list_of(r), &r->place, by_due); /* Cannot collide; see due_cmp(). */
}

static void wake(struct tree *list, uint64_t due_ms)
{
        for (struct record *r; (r = first_of(list)) && r->due_ms <= due_ms;)
                record_move(r, QUEUED);
}

void services_wake_awaiting(struct services *s)
{
        wake(&s->awaiting, UINT64_MAX);
        s->woken = true;
}

static int by_key(const void *key, struct tree_node *node)
{
        return strcmp(key, container_of(node, struct record, node)->key);
}

static int by_record(struct tree_node *a, struct tree_node *b)
{
        return by_key(container_of(a, struct record, node)->key, b);
}

struct record *record_find(struct services *s, const char *key)
{
        struct tree_node *n = tree_find(&s->all, key, by_key);

        return n ? container_of(n, struct record, node) : NULL;
}

static struct record *record_get(struct services *s, const char *ns, const char *name)
{
        size_t n_ns = strlen(ns) + 1, n_name = strlen(name) + 1;
        struct record *r = calloc(1, sizeof(*r) + n_ns + n_name + n_ns);
        struct tree_node *old;
        char *copy;

        if (!r)
                return NULL;
        memcpy(r->key, ns, n_ns);
        r->key[n_ns - 1] = '/';
        memcpy(r->key + n_ns, name, n_name);
        copy = r->key + n_ns + n_name; /* A second, NUL-terminated copy of the namespace. */
        memcpy(copy, ns, n_ns);
        old = tree_insert(&s->all, &r->node, by_record);
        if (old) {
                free(r);
                return container_of(old, struct record, node);
        }
        r->s = s;
        r->ns = copy;
        r->name = r->key + n_ns;
        r->word = -1;
        return r;
}

/* The item must already be removed from reconciler.items. */
static void record_free(struct record *r)
{
        record_move(r, IDLE);
        (void)leaving_set(r, NULL, 0); /* Cannot fail: clearing allocates nothing. */
        tally_pending(&r->s->tally, &r->word, "");
        said_free(r->said);
        free(r);
}

const struct service *record_cached(const struct record *r)
{
        const struct object *o = informer_get(r->s->conf.services, r->ns, r->name);

        return o ? service_of(o) : NULL;
}

/* ---- planning ---- */

/* Postpones the Service and returns true if its namespace is not cached yet and some pool selects namespaces
 * by label. Without the labels, the Service could permanently get an address from a different pool. */
static bool awaits_namespace(struct record *r, const struct service *now_service)
{
        if ((r->wait == FOR_NAMESPACE && now(r->s) >= r->due_ms) || !now_service ||
                !now_service->is_load_balancer || informer_get(r->s->conf.namespaces, "", r->ns) ||
                !ipam_uses_namespace_selectors(r->s->conf.ipam))
                return false;
        record_wait(r, FOR_NAMESPACE, NAMESPACE_MS);
        return true;
}

static void plan_one(struct record *r)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct services *s = r->s;
        const struct plan_conf conf = { .lb_class = s->conf.lb_class };
        const struct service *now_service = record_cached(r);
        const struct object *ns = informer_get(s->conf.namespaces, "", r->ns);
        const struct plan_input in = { .service = now_service, .ns_labels = ns ? &ns->labels : NULL };
        struct plan p;
        int code = -ENOMEM;

        if (awaits_namespace(r, now_service))
                return;
        tally_planned(&s->tally, now(s) - r->queued_ms);
        if (now_service && content_is_given(now_service, r->saw, s->conf.ipam, r->key))
                /* Forget the planned address, so that the status takes precedence, as it does at startup. */
                (void)ipam_release(s->conf.ipam, r->key, now(s));
        if (a && now_service)
                code = plan_service(&p, a, s->conf.ipam, &conf, &in, now(s));
        else if (a)
                code = plan_deleted(&p, a, s->conf.ipam, r->key, now(s));
        s->woken = true;
        if (leaving_note_moved(s) < 0) /* A swap may have happened even if planning failed afterwards. */
                code = -ENOMEM;
        if (code == 0)
                code = record_act(r, now_service, &p);
        if (code < 0) {
                log_error("no memory for a service, retrying", F_STR("service", r->key), F_ERR(code));
                tally_ended(&s->tally, TALLY_ERROR, 0);
                record_wait(r, FOR_TIME, NO_MEMORY_MS);
        } else if (r->state == IDLE && (!now_service || p.state == PLAN_UNMANAGED)) {
                tree_remove(&s->all, &r->node);
                record_free(r);
        }
}

/* Allocates for a Service that cannot be planned yet. This keeps a newer Service from taking the address that
 * was released for it, or from publishing an address that it has lost. */
static void reserve(struct record *r)
{
        struct services *s = r->s;
        const struct plan_conf conf = { .lb_class = s->conf.lb_class };
        const struct object *ns = informer_get(s->conf.namespaces, "", r->ns);
        const struct plan_input in = { .service = record_cached(r), .ns_labels = ns ? &ns->labels : NULL };

        /* Out of memory: the Service has to wait for the next released address. */
        if (in.service &&
                (plan_allocate_only(s->conf.ipam, &conf, &in, now(s)) < 0 || leaving_note_moved(s) < 0 ||
                        leaving_note(r, in.service, NULL) < 0))
                series_add(s->tally.plan_errors, 1);
}

/* Returns the next item to plan. Services that wait for an address which is now free come before the
 * queue. */
static struct record *pick(struct services *s)
{
        while (s->woken) {
                const char *key = ipam_next_runnable(s->conf.ipam);
                struct record *r = key ? record_find(s, key) : NULL;

                if (!key)
                        s->woken = false;
                else if (r && (r->state == IDLE || r->state == QUEUED || record_waits(r, FOR_STATUS)))
                        return r;
                else if (r)
                        reserve(r);
        }
        return TAILQ_FIRST(&s->queue);
}

/* Batches watch reads from HIGH_RATE_PLANS plans per second upwards; the higher the rate, the more this
 * saves. Does not batch at low rates, where it only adds latency, or while the writer is full, where it slows
 * the backlog. */
static void pace_reading(struct services *s, unsigned n_planned)
{
        uint64_t second = now(s) / 1000;

        if (second != s->second) {
                s->plans_before = second == s->second + 1 ? s->plans : 0;
                s->plans = 0;
                s->second = second;
        }
        s->plans += n_planned;
        kube_set_read_batching(s->conf.kube,
                MAX(s->plans, s->plans_before) >= FLOOD_PLANS && writer_has_room(s->conf.writer));
}

void services_turn(struct services *s)
{
        struct record *r;
        unsigned n = 0;

        if (s->closing || s->in_turn)
                return;
        wake(&s->waiting, now(s));
        wake(&s->awaiting, now(s));
        s->in_turn = true;
        s->conf.before_turn(s->conf.ctx);
        while (s->started && n < TURN_PLANS && writer_has_room(s->conf.writer) && (r = pick(s))) {
                record_move(r, QUEUED);
                plan_one(r);
                n++;
        }
        s->in_turn = false;
        tally_load(&s->tally, s->n_queued, s->n_writing);
        arm(s);
        pace_reading(s, n);
        if (n > 0 && !writer_has_room(s->conf.writer))
                events_defer(s->conf.events, YIELD_MS);
        if (n > 0)
                s->conf.on_turn(s->conf.ctx);
}

/* ---- external events and lifecycle ---- */

/* Called when the Service has changed. Returns true if the change ends the item's wait. */
static bool is_wait_over(const struct record *r)
{
        const struct service *now_service = record_cached(r);

        if (!now_service)
                return true;
        switch (r->wait) {
        case FOR_ECHO: return record_is_newer(r);
        case FOR_NAMESPACE: return informer_get(r->s->conf.namespaces, "", r->ns) != NULL;
        case FOR_STATUS: return true;
        case FOR_OWNER: return r->owner != record_owner(now_service);
        case FOR_CHANGE:
        case FOR_TIME: break;
        }
        return false;
}

void services_touch(struct services *s, const char *ns, const char *name)
{
        struct record *r;

        if (s->closing || !s->started)
                return; /* reconciler_start() will queue all existing Services. */
        r = record_get(s, ns, name);
        if (!r) {
                log_error("no memory for a service; it is looked at when it changes next",
                        F_STR("service", name));
                return;
        }
        ipam_invalidate_request(s->conf.ipam, r->key);
        if (r->state == IDLE || (r->state == WAITING && is_wait_over(r)) ||
                (r->state == WRITING && record_is_newer(r) && writer_drop(s->conf.writer, r->job)))
                record_move(r, QUEUED);
        else if (record_waits(r, FOR_CHANGE) && r->due_ms > now(s) + CHANGED_MS)
                record_wait(r, FOR_CHANGE, CHANGED_MS);
        arm(s);
}

static int touch_in(void *ctx, const struct object *o)
{
        struct record **r = ctx;

        if (strcmp((*r)->ns, o->ns) == 0)
                services_touch((*r)->s, o->ns, o->name);
        return 0;
}

void services_touch_namespace(struct services *s, const char *ns)
{
        struct record probe = { .s = s, .ns = ns }, *at = &probe;

        if (s->started)
                (void)informer_each(s->conf.services, touch_in, &at); /* The callback always returns 0. */
}

void services_kick(struct services *s)
{
        arm(s);
}

void services_woken(struct services *s)
{
        s->woken = true;
        arm(s);
}

struct gather {
        struct services *s;
        struct plan_input *v;
        size_t n;
};

static int gather_one(void *ctx, const struct object *o)
{
        struct gather *g = ctx;
        const struct object *ns = informer_get(g->s->conf.namespaces, "", o->ns);

        g->v[g->n++] = (struct plan_input){ .service = service_of(o), .ns_labels = ns ? &ns->labels : NULL };
        return 0;
}

int services_start(struct services *s)
{
        const struct plan_conf conf = { .lb_class = s->conf.lb_class };
        size_t n = informer_count(s->conf.services);
        CLEANUP(freep) struct plan_input *v = calloc(n + 1, sizeof(*v));
        struct gather g = { .s = s, .v = v };
        int r;

        if (!v)
                return -ENOMEM;
        (void)informer_each(s->conf.services, gather_one, &g); /* The callback always returns 0. */
        r = plan_claim_all(s->conf.ipam, &conf, v, g.n, now(s));
        if (r < 0)
                return r;
        for (size_t i = 0; i < g.n; i++) {
                struct record *rec = record_get(s, v[i].service->meta.ns, v[i].service->meta.name);

                r = rec ? leaving_note(rec, v[i].service, NULL) : -ENOMEM;
                if (r < 0)
                        return r;
                record_move(rec, QUEUED);
        }
        s->started = s->woken = true;
        arm(s);
        return 0;
}

bool services_started(const struct services *s)
{
        return s->started;
}

size_t services_busy(const struct services *s)
{
        return s->n_queued + s->n_writing;
}

int services_new(struct services **ret, const struct services_conf *conf)
{
        struct services *s = calloc(1, sizeof(*s));
        int r;

        if (!s)
                return -ENOMEM;
        r = uv_timer_init(kube_loop(conf->kube), &s->timer);
        if (r < 0) {
                free(s);
                return r;
        }
        s->conf = *conf;
        s->rng.state = conf->seed;
        TAILQ_INIT(&s->queue);
        tally_init(&s->tally, kube_metrics(conf->kube), WRITER_IN_FLIGHT);
        *ret = s;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct services *s = container_of(h, struct services, timer);
        void (*closed)(void *ctx) = s->closed;
        void *ctx = s->closed_ctx;
        struct tree_node *n;

        while ((n = tree_pop_any(&s->all)))
                record_free(container_of(n, struct record, node));
        tally_load(&s->tally, 0, 0);
        free(s);
        closed(ctx);
}

void services_close(struct services *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closing)
                return;
        s->closing = true;
        s->closed = closed;
        s->closed_ctx = ctx;
        uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
