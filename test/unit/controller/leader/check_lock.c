/* SPDX-License-Identifier: Apache-2.0 */
/* Simulation tests of controller/leader/lock.h. Up to three processes run against a model API server that
 * changes roles, temporarily denies everything, loses requests and responds slowly. A test fails if there are
 * ever two leaders at once. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "controller/leader/lock.h"
#include "test/lib/unit.h"

#define WALL_US 1763776000123456
#define N       3
#define STEP    5

/* ROLE_NONE denies everything, like an API server that has just started. */
enum role { OURS, METALLB, OLD_METALLB, NONE };

struct server {
        cJSON *lease, *state;
        int rv;
        enum role role;
        bool has_no_states; /* The installed CRDs predate ConfigurationState. */
        unsigned refuses; /* Percentage of Lease requests that are denied although the role allows them. */
        struct rng rng;
        unsigned n_refused, n_state_writes;
};

struct flight {
        bool on, applied;
        struct leader_lock_op ask;
        char *body;
        enum lease_result result;
        cJSON *json;
        /* UINT64_MAX means that the request or the response is lost. */
        uint64_t apply_ms, answer_ms, timeout_ms;
};

struct process {
        const char *name;
        struct leader_lock l;
        struct flight f, late;
        uint64_t down_until_ms; /* UINT64_MAX means that the process is not running and will not restart. */
};

struct world {
        struct server s;
        struct process p[N];
        unsigned bad; /* Percentage of requests that are lost, and likewise of requests that are slow. */
        uint64_t now_ms;
        int leads; /* Index of the leading process, or -1. */
        uint64_t led_ms;
};

/* ---- model API server ---- */

static void set_rv(struct server *s, cJSON *o)
{
        cJSON *meta = cJSON_GetObjectItem(o, "metadata");
        char rv[16];

        (void)snprintf(rv, sizeof(rv), "%d", ++s->rv);
        cJSON_DeleteItemFromObject(meta, "resourceVersion");
        cJSON_AddStringToObject(meta, "resourceVersion", rv);
}

/* Applies a POST, PUT or merge patch to the object *@at. */
static enum lease_result put(struct server *s, cJSON **at, const struct flight *f)
{
        cJSON *o = NULL, *annotations, *item;

        ck_assert_int_eq(json_parse(&o, f->body, strlen(f->body)), 0);
        if ((f->ask.action == LEASE_CREATE) == (*at != NULL)) {
                cJSON_Delete(o);
                return *at ? LEASE_CONFLICT : LEASE_MISSING;
        }
        if (*at &&
                strcmp(json_str_at(o, "metadata.resourceVersion", ""),
                        json_str_at(*at, "metadata.resourceVersion", "")) != 0) {
                cJSON_Delete(o);
                return LEASE_CONFLICT;
        }
        if (*at && f->ask.target == LEADER_LOCK_ON_CONFSTATE) {
                annotations = cJSON_GetObjectItem(cJSON_GetObjectItem(*at, "metadata"), "annotations");
                item = cJSON_DetachItemFromObject(
                        cJSON_GetObjectItem(cJSON_GetObjectItem(o, "metadata"), "annotations"),
                        LEADER_LOCK_ANNOTATION);
                cJSON_DeleteItemFromObject(annotations, LEADER_LOCK_ANNOTATION);
                cJSON_AddItemToObject(annotations, LEADER_LOCK_ANNOTATION, item);
                cJSON_Delete(o);
        } else {
                cJSON_Delete(*at);
                *at = o;
        }
        set_rv(s, *at);
        return LEASE_DONE;
}

static cJSON *list_of(const cJSON *o)
{
        cJSON *list = cJSON_CreateObject(), *items = cJSON_AddArrayToObject(list, "items");

        if (o)
                cJSON_AddItemToArray(items, cJSON_Duplicate(o, true));
        return list;
}

static bool is_refused(struct server *s, enum leader_lock_target on)
{
        switch (s->role) {
        case OURS: return on == LEADER_LOCK_ON_LEASE && rng_below(&s->rng, 100) < s->refuses;
        case METALLB: return on == LEADER_LOCK_ON_LEASE;
        case OLD_METALLB: return on != LEADER_LOCK_ON_POOLS;
        case NONE: break;
        }
        return true;
}

static void apply(struct server *s, struct flight *f)
{
        cJSON **at = f->ask.target == LEADER_LOCK_ON_LEASE ? &s->lease : &s->state;

        f->applied = true;
        f->result = LEASE_DONE;
        if (is_refused(s, f->ask.target)) {
                f->result = LEASE_DENIED;
                s->n_refused++;
        } else if (f->ask.target == LEADER_LOCK_ON_POOLS) {
                f->json = list_of(NULL);
        } else if (f->ask.target == LEADER_LOCK_ON_CONFSTATE && s->has_no_states) {
                f->result = LEASE_MISSING;
        } else if (f->ask.action != LEASE_READ) {
                f->result = put(s, at, f);
                s->n_state_writes += f->ask.target == LEADER_LOCK_ON_CONFSTATE;
                f->json = f->result == LEASE_DONE ? cJSON_Duplicate(*at, true) : NULL;
        } else if (f->ask.target == LEADER_LOCK_ON_CONFSTATE) {
                f->json = list_of(*at);
        } else {
                f->result = *at ? LEASE_DONE : LEASE_MISSING;
                f->json = *at ? cJSON_Duplicate(*at, true) : NULL;
        }
}

/* With @remove, deletes the ConfigurationState, as the garbage collector does when the owning Pod is gone.
 * Otherwise simulates a write by another client. */
static void touch_state(struct server *s, bool remove)
{
        if (remove) {
                cJSON_Delete(s->state);
                s->state = NULL;
        } else if (s->state) {
                set_rv(s, s->state);
        }
}

static const char *said(const struct server *s)
{
        const cJSON *all = json_at(s->state, "metadata.annotations");
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(all, LEADER_LOCK_ANNOTATION));

        return text ? text : "";
}

/* Sets the Lease marker, as the controller's confstate writer does while the process leads by the Lease. */
static void say_lease(struct server *s)
{
        cJSON *meta, *all;

        if (s->role == NONE || strcmp(said(s), LEADER_LOCK_LEASE_MARKER) == 0)
                return;
        if (!s->state) {
                s->state = cJSON_CreateObject();
                meta = cJSON_AddObjectToObject(s->state, "metadata");
                cJSON_AddStringToObject(meta, "name", LEADER_LOCK_CONFSTATE_NAME);
                cJSON_AddObjectToObject(meta, "annotations");
        }
        all = cJSON_GetObjectItem(cJSON_GetObjectItem(s->state, "metadata"), "annotations");
        cJSON_DeleteItemFromObject(all, LEADER_LOCK_ANNOTATION);
        cJSON_AddStringToObject(all, LEADER_LOCK_ANNOTATION, LEADER_LOCK_LEASE_MARKER);
        set_rv(s, s->state);
}

/* ---- processes ---- */

static void drop(struct flight *f)
{
        free(f->body);
        cJSON_Delete(f->json);
        *f = (struct flight){ .on = false };
}

static void begin(struct world *w, struct process *p)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        struct rng *rng = &w->s.rng;
        uint64_t at_ms, t = w->now_ms;
        struct leader_lock_op ask = leader_lock_next(&p->l, t, &at_ms);
        bool slow = rng_below(rng, 100) < w->bad;

        if (ask.action == LEASE_WAIT) {
                /* Avoid ck_assert in this hot loop: libcheck sends a message even for an assertion that
                 * passes. */
                if (at_ms <= t)
                        ck_abort_msg("%s waits for the past", p->name);
                return;
        }
        if (ask.action != LEASE_READ)
                leader_lock_format_body(&p->l, ask, &body, "n", t, WALL_US + (int64_t)t * 1000);
        p->f = (struct flight){ .on = true,
                .ask = ask,
                .body = ask.action == LEASE_READ ? NULL : buf_take(&body),
                .apply_ms = rng_below(rng, 100) < w->bad ? UINT64_MAX : t + rng_below(rng, slow ? 20000 : 50),
                .timeout_ms = t + (ask.action == LEASE_READ ? 3000 : 4500) };
        p->f.answer_ms = p->f.apply_ms == UINT64_MAX || rng_below(rng, 100) < w->bad
                ? UINT64_MAX
                : p->f.apply_ms + rng_below(rng, slow ? 5000 : 50);
}

static void end(struct process *p, uint64_t now_ms)
{
        bool is_answered = p->f.applied && p->f.answer_ms <= now_ms;

        if (!is_answered && p->f.timeout_ms > now_ms)
                return;
        leader_lock_handle_result(&p->l, p->f.ask, is_answered ? p->f.result : LEASE_FAILED, is_answered ? p->f.json : NULL,
                now_ms);
        if (!p->f.applied && p->f.body && p->f.apply_ms != UINT64_MAX) {
                /* The write has timed out at the client but will still reach the server. */
                drop(&p->late);
                p->late = p->f;
                p->f = (struct flight){ .on = false };
                return;
        }
        drop(&p->f);
}

static void start(struct world *w, int i, const char *name)
{
        drop(&w->p[i].f);
        w->p[i].name = name;
        w->p[i].down_until_ms = 0;
        ck_assert_int_eq(leader_lock_init(&w->p[i].l, name, w->now_ms), 0);
}

static void kill_it(struct world *w, int i, uint64_t until_ms)
{
        drop(&w->p[i].f);
        w->p[i].down_until_ms = until_ms;
}

static void turn(struct world *w, struct process *p)
{
        if (p->late.on && w->now_ms >= p->late.apply_ms) {
                apply(&w->s, &p->late);
                drop(&p->late);
        }
        if (w->now_ms < p->down_until_ms)
                return;
        if (p->down_until_ms > 0)
                start(w, (int)(p - w->p), p->name);
        if (!p->f.on)
                begin(w, p);
        if (p->f.on && !p->f.applied && w->now_ms >= p->f.apply_ms)
                apply(&w->s, &p->f);
        if (p->f.on)
                end(p, w->now_ms);
}

static void step(struct world *w)
{
        w->now_ms += STEP;
        w->leads = -1;
        for (int i = 0; i < N; i++) {
                turn(w, &w->p[i]);
                if (w->now_ms < w->p[i].down_until_ms || !leader_lock_may_write(&w->p[i].l, w->now_ms, 0))
                        continue;
                if (w->leads >= 0)
                        ck_abort_msg("%s and %s at %" PRIu64, w->p[w->leads].name, w->p[i].name, w->now_ms);
                w->leads = i;
        }
        w->led_ms += w->leads >= 0 ? STEP : 0;
}

/* Runs for up to @for_ms, until process @i leads; with @i of -1, runs for the whole time. Returns the elapsed
 * time, or UINT64_MAX if process @i did not become the leader. */
static uint64_t run(struct world *w, int i, uint64_t for_ms)
{
        uint64_t began_ms = w->now_ms;

        while (w->now_ms < began_ms + for_ms) {
                step(w);
                if (i >= 0 && w->leads == i)
                        return w->now_ms - began_ms;
        }
        return UINT64_MAX;
}

static void world_init(struct world *w, enum role role, uint64_t seed)
{
        *w = (struct world){ .s = { .role = role, .rng = { .state = seed } }, .now_ms = 1000, .leads = -1 };
        for (int i = 0; i < N; i++)
                w->p[i].down_until_ms = UINT64_MAX;
}

static void world_fini(struct world *w)
{
        for (int i = 0; i < N; i++) {
                drop(&w->p[i].f);
                drop(&w->p[i].late);
        }
        cJSON_Delete(w->s.lease);
        cJSON_Delete(w->s.state);
}

/* ---- scenarios ---- */

static const struct {
        const char *name;
        enum role role;
        bool has_no_states;
        uint64_t least_ms, most_ms; /* Expected range of the time until the process leads. */
        bool by_record, unguarded;
} starts[] = {
        { "our roles", OURS, false, 0, 500, false, false },
        { "our roles, old kinds", OURS, true, 0, 500, false, false },
        { "MetalLB's", METALLB, false, 5000, 9000, true, false },
        { "MetalLB's, old kinds", METALLB, true, 5000, 9000, false, true },
        { "those of 0.14", OLD_METALLB, false, 5000, 9000, false, true },
        { "an API server that knows none", NONE, false, UINT64_MAX, UINT64_MAX, false, false },
};

START_TEST(starts_alone)
{
        struct world w;
        uint64_t took_ms;

        world_init(&w, starts[_i].role, 1);
        w.s.has_no_states = starts[_i].has_no_states;
        start(&w, 0, "a");
        took_ms = run(&w, 0, 300000);
        ck_assert_msg(took_ms >= starts[_i].least_ms && took_ms <= starts[_i].most_ms, "%s: %" PRIu64,
                starts[_i].name, took_ms);
        ck_assert_int_eq(w.p[0].l.uses_annotation, starts[_i].by_record);
        ck_assert_int_eq(w.p[0].l.lockless, starts[_i].unguarded);
        if (starts[_i].role != NONE) {
                w.s.n_refused = 0;
                w.led_ms = 0;
                (void)run(&w, -1, 600000);
                ck_assert_uint_eq(w.led_ms, 600000); /* Leadership is never interrupted. */
                ck_assert_uint_le(w.s.n_refused, 22); /* About two denied requests per minute. */
        }
        if (starts[_i].role == OURS)
                ck_assert_uint_eq(w.s.n_state_writes, 0);
        world_fini(&w);
}
END_TEST

START_TEST(knows_the_roles_late)
{
        struct world w;

        world_init(&w, NONE, 1);
        start(&w, 0, "a");
        ck_assert_uint_eq(run(&w, 0, 180000), UINT64_MAX);
        w.s.role = OURS;
        ck_assert_uint_le(run(&w, 0, 10000), 5000);
        ck_assert(!w.p[0].l.uses_annotation);
        world_fini(&w);
}
END_TEST

/* With either lock, one process leads and the other stands by and takes over. */
START_TEST(two_of_them)
{
        struct world w;

        world_init(&w, _i ? METALLB : OURS, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        start(&w, 1, "b");
        ck_assert_uint_eq(run(&w, 1, 100000), UINT64_MAX);
        ck_assert_str_eq(leader_lock_holder(&w.p[1].l, w.now_ms), "a");

        kill_it(&w, 0, w.now_ms + 100); /* The leader's container is restarted. */
        ck_assert_uint_le(run(&w, 0, 60000), 1000);

        /* The ConfigurationState's status is written frequently, so the release hits a conflict. */
        touch_state(&w.s, false);
        leader_lock_release(&w.p[0].l);
        ck_assert_uint_le(run(&w, 1, 60000), 2000);
        kill_it(&w, 0, UINT64_MAX);
        touch_state(&w.s, true); /* The ConfigurationState is garbage-collected with the old leader's Pod. */
        w.led_ms = 0;
        (void)run(&w, -1, 60000);
        ck_assert_uint_eq(w.led_ms, 60000);

        start(&w, 2, "c");
        (void)run(&w, -1, 31000);
        kill_it(&w, 1, UINT64_MAX); /* The leader crashes. */
        touch_state(&w.s, true);
        ck_assert_uint_le(run(&w, 2, 60000), 15000);
        world_fini(&w);
}
END_TEST

/* A rolling update that changes the roles. The new Pod starts alongside the old Pod, which is terminated once
 * the new Pod is ready. */
START_TEST(roles_are_replaced)
{
        static const enum role roles[] = { METALLB, OURS, METALLB };
        static const char *const names[] = { "a", "b", "c" };
        struct world w;

        world_init(&w, roles[0], (uint64_t)_i);
        start(&w, 0, names[0]);
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        for (int i = 1; i < N; i++) {
                w.s.role = roles[i];
                start(&w, i, names[i]);
                (void)run(&w, -1, 500 + rng_below(&w.s.rng, 100000));
                leader_lock_release(&w.p[i - 1].l);
                (void)run(&w, -1, 500);
                kill_it(&w, i - 1, UINT64_MAX);
                ck_assert_uint_le(run(&w, i, 60000), roles[i] == OURS ? 15000 : 40000);
                ck_assert_int_eq(w.p[i].l.uses_annotation, roles[i] == METALLB);
                if (roles[i] == OURS)
                        ck_assert_str_eq(said(&w.s), "leases/metallb-controller");
        }
        world_fini(&w);
}
END_TEST

/* Only the roles change. The leader switches to the Lease without interruption. */
START_TEST(gets_the_right_while_it_leads)
{
        struct world w;

        world_init(&w, _i ? OLD_METALLB : METALLB, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        w.s.role = OURS;
        w.led_ms = 0;
        (void)run(&w, -1, 70000);
        ck_assert_uint_eq(w.led_ms, 70000);
        ck_assert(!w.p[0].l.uses_annotation && !w.p[0].l.lockless && w.p[0].l.leads_by_lease);
        world_fini(&w);
}
END_TEST

START_TEST(loses_the_right_for_good)
{
        struct world w;

        world_init(&w, OURS, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        w.s.role = METALLB;
        (void)run(&w, -1, 12000);
        ck_assert_uint_ge(run(&w, 0, 700000), 580000);
        ck_assert(w.p[0].l.uses_annotation);
        world_fini(&w);
}
END_TEST

/* ---- simulation with random faults ---- */

/* True if a running process holds a lock. That process's Pod owns the ConfigurationState, so the object is
 * not garbage-collected. */
static bool has_owner(const struct world *w)
{
        bool found = false;

        for (int i = 0; i < N; i++)
                found |=
                        w->now_ms >= w->p[i].down_until_ms && (w->p[i].l.annotation.held || w->p[i].l.lease.held);
        return found;
}

START_TEST(never_two_at_once)
{
        static const char *const names[N] = { "a", "b", "c" };
        struct world w;
        struct rng rng = { .state = (uint64_t)_i + 1 };
        uint64_t young_until_ms = 0;
        enum role role = OURS;

        world_init(&w, OURS, (uint64_t)_i + 100);
        w.bad = 10;
        w.s.refuses = (unsigned)_i % 3 * 10;
        for (int i = 0; i < N; i++)
                start(&w, i, names[i]);
        for (uint64_t t = 0; t < 1000000; t += STEP) {
                int i = (int)rng_below(&rng, N);

                if (rng_below(&rng, 40000) == 0)
                        kill_it(&w, i, w.now_ms + 100 + rng_below(&rng, 30000));
                if (rng_below(&rng, 40000) == 0)
                        young_until_ms = w.now_ms + rng_below(&rng, 90000);
                if (rng_below(&rng, 40000) == 0)
                        role = role == OURS ? METALLB : OURS;
                if (rng_below(&rng, 10000) == 0)
                        touch_state(&w.s, !has_owner(&w) && rng_below(&rng, 2) == 0);
                w.s.role = w.now_ms < young_until_ms ? NONE : role;
                step(&w);
                if (w.leads >= 0 && w.p[w.leads].l.leads_by_lease && rng_below(&rng, 100) == 0)
                        say_lease(&w.s);
        }
        /* The threshold is low, because a process that once had the Lease permission takes a long time to
         * conclude that it was revoked. */
        ck_assert_msg(w.led_ms > 100000, "seed %d: led only %" PRIu64 " ms of 1,000,000", _i, w.led_ms);
        world_fini(&w);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("locks");
        TCase *tc = tcase_create("locks");

        tcase_set_timeout(tc, 120);
        tcase_add_loop_test(tc, starts_alone, 0, (int)ARRAY_LEN(starts));
        tcase_add_test(tc, knows_the_roles_late);
        tcase_add_loop_test(tc, two_of_them, 0, 2);
        tcase_add_loop_test(tc, roles_are_replaced, 0, 10);
        tcase_add_loop_test(tc, gets_the_right_while_it_leads, 0, 2);
        tcase_add_test(tc, loses_the_right_for_good);
        tcase_add_loop_test(tc, never_two_at_once, 0, 60);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
