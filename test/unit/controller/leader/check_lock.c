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

constexpr int64_t WALL_US = 1763776000123456;
constexpr int N = 3;
constexpr int STEP = 5;

/* ROLE_NONE denies everything, like an API server that has just started. */
enum role { ROLE_METALLB_C, ROLE_UPSTREAM, ROLE_UPSTREAM_0_14, ROLE_NONE };

struct server {
        cJSON *lease, *confstate;
        int rv;
        enum role role;
        bool lacks_confstate_crd; /* The installed CRDs predate ConfigurationState. */
        /* Percentage of Lease requests that are denied although the role allows them. */
        unsigned lease_denial_percent;
        bool denies_pods; /* The role does not allow listing Pods. */
        const char *pods[N]; /* Names of the controller Pods; nullptr for a Pod that does not exist. */
        struct rng rng;
        unsigned n_denied, n_state_writes;
};

struct sim_request {
        bool active, applied;
        struct leader_lock_op op;
        char *body;
        enum lease_result result;
        cJSON *json;
        /* UINT64_MAX means that the request or the response is lost. */
        uint64_t apply_ms, answer_ms, timeout_ms;
};

struct process {
        const char *name;
        struct leader_lock l;
        struct sim_request f, late;
        uint64_t down_until_ms; /* UINT64_MAX means that the process is not running and will not restart. */
        uint64_t cut_until_ms; /* Requests that begin before this time are lost. */
};

struct sim {
        struct server s;
        struct process p[N];
        /* Percentage of requests that are lost, and likewise of requests that are slow. */
        unsigned fault_percent;
        uint64_t now_ms;
        int leader; /* Index of the leading process, or -1. */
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
static enum lease_result put(struct server *s, cJSON **at, const struct sim_request *f)
{
        cJSON *o = nullptr, *annotations, *item;

        ck_assert_int_eq(json_parse(&o, f->body, strlen(f->body)), 0);
        if ((f->op.action == LEASE_CREATE) == (*at != nullptr)) {
                cJSON_Delete(o);
                return *at ? LEASE_CONFLICT : LEASE_MISSING;
        }
        if (*at &&
                strcmp(json_str_at(o, "metadata.resourceVersion", ""),
                        json_str_at(*at, "metadata.resourceVersion", "")) != 0) {
                cJSON_Delete(o);
                return LEASE_CONFLICT;
        }
        if (*at && f->op.target == LEADER_LOCK_ON_CONFSTATE) {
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

static cJSON *list_of_pods(const struct server *s)
{
        cJSON *list = list_of(nullptr);

        for (int i = 0; i < N; i++) {
                cJSON *pod, *meta;

                if (!s->pods[i])
                        continue;
                pod = cJSON_CreateObject();
                meta = cJSON_AddObjectToObject(pod, "metadata");
                cJSON_AddStringToObject(meta, "name", s->pods[i]);
                cJSON_AddStringToObject(cJSON_AddObjectToObject(meta, "labels"), "component", "controller");
                cJSON_AddItemToArray(cJSON_GetObjectItem(list, "items"), pod);
        }
        return list;
}

static bool is_denied(struct server *s, enum leader_lock_target on)
{
        if (on == LEADER_LOCK_ON_PODS && s->denies_pods)
                return true;
        switch (s->role) {
        case ROLE_METALLB_C:
                return on == LEADER_LOCK_ON_LEASE && rng_below(&s->rng, 100) < s->lease_denial_percent;
        case ROLE_UPSTREAM: return on == LEADER_LOCK_ON_LEASE;
        case ROLE_UPSTREAM_0_14: return on != LEADER_LOCK_ON_POOLS;
        case ROLE_NONE: break;
        }
        return true;
}

static void apply(struct server *s, struct sim_request *f)
{
        cJSON **at = f->op.target == LEADER_LOCK_ON_LEASE ? &s->lease : &s->confstate;

        f->applied = true;
        f->result = LEASE_DONE;
        if (is_denied(s, f->op.target)) {
                f->result = LEASE_DENIED;
                s->n_denied++;
        } else if (f->op.target == LEADER_LOCK_ON_POOLS) {
                f->json = list_of(nullptr);
        } else if (f->op.target == LEADER_LOCK_ON_PODS) {
                f->json = list_of_pods(s);
        } else if (f->op.target == LEADER_LOCK_ON_CONFSTATE && s->lacks_confstate_crd) {
                f->result = LEASE_MISSING;
        } else if (f->op.action != LEASE_READ) {
                f->result = put(s, at, f);
                s->n_state_writes += f->op.target == LEADER_LOCK_ON_CONFSTATE;
                f->json = f->result == LEASE_DONE ? cJSON_Duplicate(*at, true) : nullptr;
        } else if (f->op.target == LEADER_LOCK_ON_CONFSTATE) {
                f->json = list_of(*at);
        } else {
                f->result = *at ? LEASE_DONE : LEASE_MISSING;
                f->json = *at ? cJSON_Duplicate(*at, true) : nullptr;
        }
}

/* With @remove, deletes the ConfigurationState, as the garbage collector does when the owning Pod is gone.
 * Otherwise simulates a write by another client. */
static void modify_confstate(struct server *s, bool remove)
{
        if (remove) {
                cJSON_Delete(s->confstate);
                s->confstate = nullptr;
        } else if (s->confstate) {
                set_rv(s, s->confstate);
        }
}

static const char *annotation_value(const struct server *s)
{
        const cJSON *all = json_at(s->confstate, "metadata.annotations");
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(all, LEADER_LOCK_ANNOTATION));

        return text ? text : "";
}

/* Creates the ConfigurationState if it is missing, as the leader does. */
static void create_confstate(struct server *s)
{
        cJSON *meta;

        if (s->confstate || is_denied(s, LEADER_LOCK_ON_CONFSTATE))
                return;
        s->confstate = cJSON_CreateObject();
        meta = cJSON_AddObjectToObject(s->confstate, "metadata");
        cJSON_AddStringToObject(meta, "name", LEADER_LOCK_CONFSTATE_NAME);
        cJSON_AddObjectToObject(meta, "annotations");
        set_rv(s, s->confstate);
}

/* ---- processes ---- */

static void request_drop(struct sim_request *f)
{
        free(f->body);
        cJSON_Delete(f->json);
        *f = (struct sim_request){};
}

static void request_begin(struct sim *w, struct process *p)
{
        CLEANUP(buf_fini) struct buf body = {};
        struct rng *rng = &w->s.rng;
        uint64_t at_ms, t = w->now_ms;
        struct leader_lock_op op = leader_lock_next(&p->l, t, &at_ms);
        bool slow = rng_below(rng, 100) < w->fault_percent;

        if (op.action == LEASE_WAIT) {
                /* Avoid ck_assert in this hot loop: libcheck sends a message even for an assertion that
                 * passes. */
                if (at_ms <= t)
                        ck_abort_msg("%s waits for the past", p->name);
                return;
        }
        if (op.action != LEASE_READ)
                leader_lock_format_body(&p->l, op, &body, "n", t, WALL_US + (int64_t)t * 1000);
        p->f = (struct sim_request){ .active = true,
                .op = op,
                .body = op.action == LEASE_READ ? nullptr : buf_take(&body),
                .apply_ms = rng_below(rng, 100) < w->fault_percent ? UINT64_MAX
                                                                   : t + rng_below(rng, slow ? 20000 : 50),
                .timeout_ms = t + (op.action == LEASE_READ ? 3000 : 4500) };
        if (t < p->cut_until_ms)
                p->f.apply_ms = UINT64_MAX;
        p->f.answer_ms = p->f.apply_ms == UINT64_MAX || rng_below(rng, 100) < w->fault_percent
                ? UINT64_MAX
                : p->f.apply_ms + rng_below(rng, slow ? 5000 : 50);
}

static void request_end(struct process *p, uint64_t now_ms)
{
        bool is_answered = p->f.applied && p->f.answer_ms <= now_ms;

        if (!is_answered && p->f.timeout_ms > now_ms)
                return;
        leader_lock_handle_result(&p->l, p->f.op, is_answered ? p->f.result : LEASE_FAILED,
                is_answered ? p->f.json : nullptr, now_ms);
        if (!p->f.applied && p->f.body && p->f.apply_ms != UINT64_MAX) {
                /* The write has timed out at the client but will still reach the server. */
                request_drop(&p->late);
                p->late = p->f;
                p->f = (struct sim_request){};
                return;
        }
        request_drop(&p->f);
}

static void start(struct sim *w, int i, const char *name)
{
        request_drop(&w->p[i].f);
        w->p[i].name = w->s.pods[i] = name;
        w->p[i].down_until_ms = 0;
        ck_assert_int_eq(leader_lock_init(&w->p[i].l, name, w->now_ms), 0);
}

static void kill_process(struct sim *w, int i, uint64_t until_ms)
{
        request_drop(&w->p[i].f);
        w->p[i].down_until_ms = until_ms;
        if (until_ms == UINT64_MAX)
                w->s.pods[i] = nullptr;
}

static void process_step(struct sim *w, struct process *p)
{
        if (p->late.active && w->now_ms >= p->late.apply_ms) {
                apply(&w->s, &p->late);
                request_drop(&p->late);
        }
        if (w->now_ms < p->down_until_ms)
                return;
        if (p->down_until_ms > 0)
                start(w, (int)(p - w->p), p->name);
        if (!p->f.active)
                request_begin(w, p);
        if (p->f.active && !p->f.applied && w->now_ms >= p->f.apply_ms)
                apply(&w->s, &p->f);
        if (p->f.active)
                request_end(p, w->now_ms);
}

static void step(struct sim *w)
{
        w->now_ms += STEP;
        w->leader = -1;
        for (int i = 0; i < N; i++) {
                process_step(w, &w->p[i]);
                if (w->now_ms < w->p[i].down_until_ms || !leader_lock_may_write(&w->p[i].l, w->now_ms, 0))
                        continue;
                if (w->leader >= 0)
                        ck_abort_msg("%s and %s at %" PRIu64, w->p[w->leader].name, w->p[i].name, w->now_ms);
                w->leader = i;
        }
        w->led_ms += w->leader >= 0 ? STEP : 0;
}

/* Runs for up to @for_ms, until process @i leads; with @i of -1, runs for the whole time. Returns the elapsed
 * time, or UINT64_MAX if process @i did not become the leader. */
static uint64_t run(struct sim *w, int i, uint64_t for_ms)
{
        uint64_t began_ms = w->now_ms;

        while (w->now_ms < began_ms + for_ms) {
                step(w);
                if (i >= 0 && w->leader == i)
                        return w->now_ms - began_ms;
        }
        return UINT64_MAX;
}

static void sim_init(struct sim *w, enum role role, uint64_t seed)
{
        *w = (struct sim){ .s = { .role = role, .rng = { .state = seed } }, .now_ms = 1000, .leader = -1 };
        for (int i = 0; i < N; i++)
                w->p[i].down_until_ms = UINT64_MAX;
}

static void sim_fini(struct sim *w)
{
        for (int i = 0; i < N; i++) {
                request_drop(&w->p[i].f);
                request_drop(&w->p[i].late);
        }
        cJSON_Delete(w->s.lease);
        cJSON_Delete(w->s.confstate);
}

/* ---- scenarios ---- */

static const struct {
        const char *name;
        enum role role;
        bool lacks_confstate_crd;
        uint64_t least_ms, most_ms; /* Expected range of the time until the process leads. */
        bool uses_annotation, lockless;
} start_cases[] = {
        { "our roles", ROLE_METALLB_C, false, 0, 500, false, false },
        { "our roles, old kinds", ROLE_METALLB_C, true, 0, 500, false, false },
        { "MetalLB's", ROLE_UPSTREAM, false, 5000, 9000, true, false },
        { "MetalLB's, old kinds", ROLE_UPSTREAM, true, 12000, 13500, false, true },
        { "those of 0.14", ROLE_UPSTREAM_0_14, false, 12000, 13500, false, true },
        { "an API server that knows none", ROLE_NONE, false, UINT64_MAX, UINT64_MAX, false, false },
};

TEST(single_process_picks_expected_lock, .rows = ARRAY_LEN(start_cases))
{
        struct sim w;
        uint64_t took_ms;

        sim_init(&w, start_cases[_i].role, 1);
        w.s.lacks_confstate_crd = start_cases[_i].lacks_confstate_crd;
        start(&w, 0, "a");
        took_ms = run(&w, 0, 300000);
        ck_assert_msg(took_ms >= start_cases[_i].least_ms && took_ms <= start_cases[_i].most_ms,
                "%s: %" PRIu64, start_cases[_i].name, took_ms);
        ck_assert_int_eq(w.p[0].l.uses_annotation, start_cases[_i].uses_annotation);
        ck_assert_int_eq(w.p[0].l.lockless, start_cases[_i].lockless);
        if (start_cases[_i].role != ROLE_NONE) {
                w.s.n_denied = 0;
                w.led_ms = 0;
                (void)run(&w, -1, 600000);
                ck_assert_uint_eq(w.led_ms, 600000); /* Leadership is never interrupted. */
                /* Two denied requests per minute, or per renewal without a lock. */
                ck_assert_uint_le(w.s.n_denied, start_cases[_i].lockless ? 302 : 22);
        }
        if (start_cases[_i].role == ROLE_METALLB_C)
                ck_assert_uint_eq(w.s.n_state_writes, 0);
        sim_fini(&w);
}

TEST(uses_lease_when_roles_load_late)
{
        struct sim w;

        sim_init(&w, ROLE_NONE, 1);
        start(&w, 0, "a");
        ck_assert_uint_eq(run(&w, 0, 180000), UINT64_MAX);
        w.s.role = ROLE_METALLB_C;
        ck_assert_uint_le(run(&w, 0, 10000), 5000);
        ck_assert(!w.p[0].l.uses_annotation);
        sim_fini(&w);
}

/* With either lock, one process leads and the other stands by and takes over. */
TEST(one_of_two_processes_leads, .rows = 2)
{
        struct sim w;

        sim_init(&w, _i ? ROLE_UPSTREAM : ROLE_METALLB_C, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        start(&w, 1, "b");
        ck_assert_uint_eq(run(&w, 1, 100000), UINT64_MAX);
        ck_assert_str_eq(leader_lock_holder(&w.p[1].l, w.now_ms), "a");

        kill_process(&w, 0, w.now_ms + 100); /* The leader's container is restarted. */
        ck_assert_uint_le(run(&w, 0, 60000), 1000);

        /* The ConfigurationState's status is written frequently, so the release hits a conflict. */
        modify_confstate(&w.s, false);
        leader_lock_release(&w.p[0].l);
        ck_assert_uint_le(run(&w, 1, 60000), 2000);
        kill_process(&w, 0, UINT64_MAX);
        /* The ConfigurationState is garbage-collected with the old leader's Pod. */
        modify_confstate(&w.s, true);
        w.led_ms = 0;
        (void)run(&w, -1, 60000);
        ck_assert_uint_eq(w.led_ms, 60000);

        start(&w, 2, "c");
        (void)run(&w, -1, 31000);
        kill_process(&w, 1, UINT64_MAX); /* The leader crashes. */
        modify_confstate(&w.s, true);
        ck_assert_uint_le(run(&w, 2, 60000), 15000);
        sim_fini(&w);
}

/* A rolling update that changes the roles. The new Pod starts alongside the old Pod, which is terminated once
 * the new Pod is ready. */
TEST(rolling_update_changes_roles, .rows = 10)
{
        static const enum role roles[] = { ROLE_UPSTREAM, ROLE_METALLB_C, ROLE_UPSTREAM };
        static const char *const names[] = { "a", "b", "c" };
        struct sim w;

        sim_init(&w, roles[0], (uint64_t)_i);
        start(&w, 0, names[0]);
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        for (int i = 1; i < N; i++) {
                w.s.role = roles[i];
                start(&w, i, names[i]);
                (void)run(&w, -1, 500 + rng_below(&w.s.rng, 100000));
                leader_lock_release(&w.p[i - 1].l);
                (void)run(&w, -1, 500);
                kill_process(&w, i - 1, UINT64_MAX);
                ck_assert_uint_le(run(&w, i, 60000), roles[i] == ROLE_METALLB_C ? 15000 : 40000);
                ck_assert_int_eq(w.p[i].l.uses_annotation, roles[i] == ROLE_UPSTREAM);
                if (roles[i] == ROLE_METALLB_C)
                        ck_assert_str_eq(annotation_value(&w.s), "leases/metallb-controller");
        }
        sim_fini(&w);
}

/* Only the roles change. The leader switches to the Lease without interruption. */
TEST(leader_switches_to_lease_when_permitted, .rows = 2)
{
        struct sim w;

        sim_init(&w, _i ? ROLE_UPSTREAM_0_14 : ROLE_UPSTREAM, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        w.s.role = ROLE_METALLB_C;
        w.led_ms = 0;
        (void)run(&w, -1, 70000);
        ck_assert_uint_eq(w.led_ms, 70000);
        ck_assert(!w.p[0].l.uses_annotation && !w.p[0].l.lockless && w.p[0].l.leads_by_lease);
        sim_fini(&w);
}

TEST(revoked_lease_falls_back_to_annotation)
{
        struct sim w;

        sim_init(&w, ROLE_METALLB_C, 1);
        start(&w, 0, "a");
        ck_assert_uint_lt(run(&w, 0, 60000), 60000);
        w.s.role = ROLE_UPSTREAM;
        (void)run(&w, -1, 12000);
        ck_assert_uint_ge(run(&w, 0, 700000), 580000);
        ck_assert(w.p[0].l.uses_annotation);
        sim_fini(&w);
}

static void start_leader(struct sim *w, enum role role, uint64_t seed)
{
        sim_init(w, role, seed);
        start(w, 0, "a");
        ck_assert_uint_lt(run(w, 0, 60000), 60000);
}

/* A process leads without a lock. Then roles that allow a lock arrive, and so does a second process. The bits
 * of the case select the variations. */
TEST(second_process_waits_for_a_lockless_leader, .rows = 32)
{
        bool is_cut_off = _i & 1, has_old_lease = _i & 2, gets_lease = _i & 4, is_early = _i & 8;
        struct sim w;

        start_leader(&w, has_old_lease ? ROLE_METALLB_C : ROLE_UPSTREAM_0_14, (uint64_t)_i);
        leader_lock_release(&w.p[0].l);
        (void)run(&w, -1, 500);
        w.s.role = ROLE_UPSTREAM_0_14;
        w.s.denies_pods = _i & 16;
        start(&w, 0, "a");
        (void)run(&w, -1, 20000 + rng_below(&w.s.rng, 4000));
        ck_assert_int_eq(w.leader, 0);
        start(&w, 1, "b");
        (void)run(&w, -1, is_early ? 11000 : 0);
        w.s.role = gets_lease ? ROLE_METALLB_C : ROLE_UPSTREAM;
        w.p[0].cut_until_ms = is_cut_off ? w.now_ms + 90000 : 0;
        w.led_ms = 0;
        (void)run(&w, -1, 120000);
        ck_assert_int_eq(w.leader, is_cut_off ? 1 : 0);
        ck_assert_uint_ge(w.led_ms, is_cut_off ? 105000 : 120000);
        ck_assert(!w.p[0].l.lockless && !w.p[1].l.lockless);
        sim_fini(&w);
}

/* A rollback: the lock of the old process must expire before the new process leads without one. */
TEST(lockless_leader_waits_for_the_old_lock, .rows = 4)
{
        struct sim w;

        start_leader(&w, _i & 1 ? ROLE_UPSTREAM : ROLE_METALLB_C, (uint64_t)_i);
        if (_i == 3)
                start(&w, 1, "b");
        (void)run(&w, -1, 20500);
        w.s.role = ROLE_UPSTREAM_0_14;
        if (_i != 3)
                start(&w, 1, "b");
        ck_assert_uint_le(run(&w, 1, 60000), 20000);
        sim_fini(&w);
}

/* A lockless leader that was cut off resumes as soon as it sees that the roles are unchanged. */
TEST(lockless_leader_pauses_while_cut_off, .rows = 2)
{
        struct sim w;

        start_leader(&w, _i ? ROLE_UPSTREAM : ROLE_UPSTREAM_0_14, 1);
        w.s.lacks_confstate_crd = true;
        start(&w, 0, "a");
        (void)run(&w, -1, 20000);
        ck_assert_int_eq(w.leader, 0);
        w.p[0].cut_until_ms = w.now_ms + 30000;
        (void)run(&w, -1, 12000);
        ck_assert_int_eq(w.leader, -1);
        ck_assert_uint_le(run(&w, 0, 60000), 18000 + 5000);
        sim_fini(&w);
}

/* The Pod of another controller delays the first lock only while it exists. */
TEST(wait_ends_with_the_other_pod, .rows = 2)
{
        struct sim w;

        sim_init(&w, ROLE_METALLB_C, 1);
        w.s.pods[1] = "b";
        start(&w, 0, "a");
        ck_assert_uint_eq(run(&w, 0, 3000), UINT64_MAX);
        w.s.pods[1] = _i ? "b" : nullptr;
        ck_assert_uint_le(run(&w, 0, 60000), _i ? 10500 : 1500);
        sim_fini(&w);
}

TEST(lease_holder_restores_the_marker)
{
        struct sim w;

        start_leader(&w, ROLE_METALLB_C, 1);
        w.led_ms = 0;
        for (unsigned i = 1; i <= 2; i++) {
                modify_confstate(&w.s, true);
                create_confstate(&w.s);
                (void)run(&w, -1, i == 1 ? 2000 : 66000);
                ck_assert_str_eq(annotation_value(&w.s), LEADER_LOCK_LEASE_MARKER);
                ck_assert_uint_eq(w.s.n_state_writes, i);
        }
        ck_assert_uint_eq(w.led_ms, 68000);
        sim_fini(&w);
}

/* A process that is denied the Lease has taken the annotation lock, or has taken and released it. */
TEST(lease_holder_does_not_overwrite_a_valid_record, .rows = 2)
{
        static const char *const records[] = { "{\"holderIdentity\":\"b\"}", "{\"holderIdentity\":\"\"}" };
        struct sim w;

        start_leader(&w, ROLE_METALLB_C, 1);
        create_confstate(&w.s);
        cJSON_AddStringToObject(
                cJSON_GetObjectItem(cJSON_GetObjectItem(w.s.confstate, "metadata"), "annotations"),
                LEADER_LOCK_ANNOTATION, records[_i]);
        w.led_ms = 0;
        (void)run(&w, -1, 10000);
        ck_assert_str_eq(annotation_value(&w.s), _i ? LEADER_LOCK_LEASE_MARKER : records[0]);
        ck_assert(_i ? w.led_ms == 10000 : w.leader == -1);
        ck_assert_uint_le(run(&w, 0, 60000), 5000);
        ck_assert_str_eq(annotation_value(&w.s), LEADER_LOCK_LEASE_MARKER);
        sim_fini(&w);
}

/* ---- simulation with random faults ---- */

/* True if a running process holds a lock. That process's Pod owns the ConfigurationState, so the object is
 * not garbage-collected. */
static bool has_owner(const struct sim *w)
{
        bool found = false;

        for (int i = 0; i < N; i++)
                found |= w->now_ms >= w->p[i].down_until_ms &&
                        (w->p[i].l.annotation.held || w->p[i].l.lease.held);
        return found;
}

TEST(never_two_leaders, .rows = 60)
{
        static const char *const names[N] = { "a", "b", "c" };
        struct sim w;
        struct rng rng = { .state = (uint64_t)_i + 1 };
        uint64_t denies_all_until_ms = 0;
        enum role role = ROLE_METALLB_C;

        sim_init(&w, ROLE_METALLB_C, (uint64_t)_i + 100);
        w.fault_percent = 10;
        w.s.lease_denial_percent = (unsigned)_i % 3 * 10;
        for (int i = 0; i < N; i++)
                start(&w, i, names[i]);
        for (uint64_t t = 0; t < 1000000; t += STEP) {
                int i = (int)rng_below(&rng, N);

                if (rng_below(&rng, 40000) == 0)
                        kill_process(&w, i, w.now_ms + 100 + rng_below(&rng, 30000));
                if (rng_below(&rng, 40000) == 0)
                        denies_all_until_ms = w.now_ms + rng_below(&rng, 90000);
                if (rng_below(&rng, 40000) == 0)
                        role = role == ROLE_METALLB_C ? ROLE_UPSTREAM : ROLE_METALLB_C;
                if (rng_below(&rng, 10000) == 0)
                        modify_confstate(&w.s, !has_owner(&w) && rng_below(&rng, 2) == 0);
                w.s.role = w.now_ms < denies_all_until_ms ? ROLE_NONE : role;
                step(&w);
                if (w.leader >= 0 && t % 500 == 0)
                        create_confstate(&w.s);
        }
        /* The threshold is low, because a process that once had the Lease permission takes a long time to
         * conclude that it was revoked. */
        ck_assert_msg(w.led_ms > 100000, "seed %d: led only %" PRIu64 " ms of 1,000,000", _i, w.led_ms);
        sim_fini(&w);
}

/* Rolling updates among all roles, with lost and slow requests. Roles that allow no lock permit only one
 * process, so under them the old Pod ends before a second process can conclude that there is no lock. */
TEST(never_two_leaders_in_rolling_updates, .rows = 60)
{
        static const char *const names[] = { "a", "b", "c", "d", "e", "f", "g", "h" };
        struct rng rng = { .state = (uint64_t)_i + 1 };
        struct sim w;

        start_leader(&w, ROLE_UPSTREAM_0_14, (uint64_t)_i + 100);
        for (int i = 1; i < (int)ARRAY_LEN(names); i++) {
                int old = (i - 1) % N;

                w.fault_percent = (unsigned)_i % 3 * 5;
                w.s.role = (enum role)rng_below(&rng, ROLE_NONE);
                w.p[old].cut_until_ms = w.now_ms + rng_below(&rng, 2) * rng_below(&rng, 30000);
                start(&w, i % N, names[i]);
                (void)run(&w, -1, w.s.role == ROLE_UPSTREAM_0_14 ? 11000 : rng_below(&rng, 80000));
                kill_process(&w, old, UINT64_MAX);
                w.fault_percent = 0; /* Only uninterrupted denials prove that a permission is missing. */
                ck_assert_uint_lt(run(&w, i % N, 120000), 120000);
                (void)run(&w, -1, rng_below(&rng, 10000));
        }
        sim_fini(&w);
}

UNIT_MAIN(.timeout_s = 120);
