/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the lease state machine: first scenarios with one or two processes, then a simulation with delays,
 * lost messages and crashes, which fails if there are ever two leaders at once. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "controller/leader/lease.h"
#include "test/lib/unit.h"

constexpr int64_t WALL_US = 1763776000123456;

/* A model API server that stores one Lease with optimistic locking. */
struct server {
        cJSON *lease;
        int rv;
};

static cJSON *server_get(struct server *s)
{
        return s->lease ? cJSON_Duplicate(s->lease, true) : nullptr;
}

static enum lease_result server_put(struct server *s, const char *body, bool create)
{
        cJSON *o = nullptr, *meta;
        char rv[16];

        ck_assert_int_eq(json_parse(&o, body, strlen(body)), 0);
        meta = cJSON_GetObjectItem(o, "metadata");
        ck_assert_str_eq(json_str_at(o, "metadata.name", ""), "l");
        ck_assert_str_eq(json_str_at(o, "metadata.namespace", ""), "n");
        if (create ? s->lease != nullptr
                   : !s->lease ||
                                strcmp(json_str_at(o, "metadata.resourceVersion", ""),
                                        json_str_at(s->lease, "metadata.resourceVersion", "")) != 0) {
                cJSON_Delete(o);
                return s->lease ? LEASE_CONFLICT : LEASE_MISSING;
        }
        (void)snprintf(rv, sizeof(rv), "%d", ++s->rv);
        cJSON_DeleteItemFromObject(meta, "resourceVersion");
        cJSON_AddStringToObject(meta, "resourceVersion", rv);
        cJSON_Delete(s->lease);
        s->lease = o;
        return LEASE_DONE;
}

static void server_fini(struct server *s)
{
        cJSON_Delete(s->lease);
        s->lease = nullptr;
}

static void start(struct lease *l, const char *identity, uint64_t now_ms)
{
        const struct lease_conf conf = { .identity = identity };

        ck_assert_int_eq(lease_init(l, &conf, now_ms), 0);
}

/* Performs the lease's next request against the server without delay. Returns false if the lease is
 * waiting. */
static bool run_next_action(struct lease *l, struct server *s, uint64_t now_ms)
{
        CLEANUP(buf_fini) struct buf body = {};
        CLEANUP(json_deletep) cJSON *seen = nullptr;
        enum lease_result r;
        uint64_t at_ms = 0;
        enum lease_action what = lease_next(l, now_ms, &at_ms);

        if (what == LEASE_WAIT) {
                ck_assert_uint_gt(at_ms, now_ms);
                return false;
        }
        if (what == LEASE_READ) {
                seen = server_get(s);
                lease_observe(l, seen, now_ms);
                return true;
        }
        lease_format_object(l, &body, "n", "l", now_ms, WALL_US + (int64_t)now_ms * 1000, false);
        r = server_put(s, buf_str(&body), what == LEASE_CREATE);
        seen = r == LEASE_DONE ? server_get(s) : nullptr;
        lease_write_done(l, r, seen, now_ms);
        return true;
}

/* Runs the lease until @to_ms in steps of 10 ms. Returns the time at which the lease was first held, or
 * UINT64_MAX if never. */
static uint64_t run(struct lease *l, struct server *s, uint64_t from_ms, uint64_t to_ms)
{
        uint64_t held_ms = UINT64_MAX;

        for (uint64_t t = from_ms; t <= to_ms; t += 10) {
                for (int i = 0; i < 20 && run_next_action(l, s, t); i++)
                        ck_assert_msg(i < 10, "does not settle");
                if (held_ms == UINT64_MAX && lease_is_held(l, t))
                        held_ms = t;
        }
        return held_ms;
}

static const struct {
        const char *name;
        struct lease_conf conf;
        int want;
} init_cases[] = {
        { "typical", { .identity = "pod-1" }, 0 },
        { "own times", { .identity = "pod-1", .duration_s = 4, .renew_ms = 1000 }, 0 },
        { "no identity", { .identity = "" }, -EINVAL },
        { "none at all", { .identity = nullptr }, -EINVAL },
        { "renews too late", { .identity = "pod-1", .duration_s = 4, .renew_ms = 2000 }, -EINVAL },
};

TEST(init_validates, .rows = ARRAY_LEN(init_cases))
{
        struct lease l;

        ck_assert_int_eq(lease_init(&l, &init_cases[_i].conf, 5), init_cases[_i].want);
}

TEST(creates_missing_lease)
{
        struct server s = {};
        struct lease l;

        start(&l, "a", 1000);
        ck_assert(!lease_is_held(&l, 1000));
        ck_assert_uint_eq(run(&l, &s, 1000, 1000), 1000);
        ck_assert_str_eq(json_str_at(s.lease, "spec.holderIdentity", ""), "a");
        ck_assert_int_eq(json_at(s.lease, "spec.leaseDurationSeconds")->valueint, 12);
        ck_assert_int_eq(json_at(s.lease, "spec.leaseTransitions")->valueint, 0);
        ck_assert_str_eq(json_str_at(s.lease, "spec.renewTime", ""), "2025-11-22T01:46:41.123456Z");
        ck_assert_uint_eq(lease_expiry(&l), 13000);
        ck_assert(lease_may_write(&l, 7999, 5000));
        ck_assert(!lease_may_write(&l, 8000, 5000));
        ck_assert(lease_is_held(&l, 12999));
        ck_assert(!lease_is_held(&l, 13000));
        server_fini(&s);
}

TEST(renews_once_per_interval)
{
        struct server s = {};
        struct lease l;

        start(&l, "a", 0);
        (void)run(&l, &s, 0, 3600000);
        ck_assert(lease_is_held(&l, 3600000));
        ck_assert_int_eq(s.rv, 1 + 3600 / 4);
        ck_assert_str_eq(json_str_at(s.lease, "spec.acquireTime", ""), "2025-11-22T01:46:40.123456Z");
        server_fini(&s);
}

static const struct {
        const char *name;
        const char *identity; /* Identity of the process that starts. */
        const char *lease; /* Spec of the existing Lease, as JSON. */
        uint64_t want_ms; /* Expected time until the process holds the Lease. */
} existing_lease_cases[] = {
        { "another's", "b", "{\"holderIdentity\":\"a\",\"leaseDurationSeconds\":12}", 12000 },
        { "its own, left over", "a", "{\"holderIdentity\":\"a\",\"leaseDurationSeconds\":12}", 0 },
        { "released", "b", "{\"holderIdentity\":\"\",\"leaseDurationSeconds\":1}", 0 },
        { "empty spec", "b", "{}", 0 },
        { "no spec", "b", nullptr, 0 },
        { "a holder with a longer promise", "b", "{\"holderIdentity\":\"a\",\"leaseDurationSeconds\":20}",
                20000 },
        { "a promise of days", "b", "{\"holderIdentity\":\"a\",\"leaseDurationSeconds\":1000000}", 60000 },
        { "no promise", "b", "{\"holderIdentity\":\"a\"}", 12000 },
        { "a negative promise", "b", "{\"holderIdentity\":\"a\",\"leaseDurationSeconds\":-1}", 12000 },
        { "wrong types", "b", "{\"holderIdentity\":7,\"leaseDurationSeconds\":\"x\"}", 0 },
};

TEST(acquires_existing_lease_when_allowed, .rows = ARRAY_LEN(existing_lease_cases))
{
        struct server s = { .rv = 7 };
        struct lease l;
        char text[256];

        (void)snprintf(text, sizeof(text), "{\"metadata\":{\"name\":\"l\",\"resourceVersion\":\"7\"}%s%s}",
                existing_lease_cases[_i].lease ? ",\"spec\":" : "",
                existing_lease_cases[_i].lease ? existing_lease_cases[_i].lease : "");
        ck_assert_int_eq(json_parse(&s.lease, text, strlen(text)), 0);
        start(&l, existing_lease_cases[_i].identity, 0);
        ck_assert_uint_eq(run(&l, &s, 0, 100000), existing_lease_cases[_i].want_ms);
        server_fini(&s);
}

TEST(takes_over_only_after_holder_stops)
{
        struct server s = {};
        struct lease a, b;
        uint64_t t, taken_ms;

        start(&a, "a", 0);
        start(&b, "b", 0);
        for (t = 0; t < 60000; t += 10) {
                (void)run(&a, &s, t, t);
                ck_assert_uint_eq(run(&b, &s, t, t), UINT64_MAX);
        }
        taken_ms = run(&b, &s, t, t + 20000); /* Process "a" has crashed, so only "b" runs. */
        ck_assert_uint_ge(taken_ms, t + 8000);
        ck_assert_uint_le(taken_ms, t + 15000);
        ck_assert_int_eq(json_at(s.lease, "spec.leaseTransitions")->valueint, 1);
        server_fini(&s);
}

TEST(release_hands_over_at_once)
{
        CLEANUP(buf_fini) struct buf body = {};
        CLEANUP(json_deletep) cJSON *seen = nullptr;
        struct server s = {};
        struct lease a, b;
        uint64_t taken_ms;

        start(&a, "a", 0);
        start(&b, "b", 0);
        for (uint64_t t = 0; t <= 9990; t += 10) {
                (void)run(&a, &s, t, t);
                (void)run(&b, &s, t, t);
        }
        lease_format_object(&a, &body, "n", "l", 10000, WALL_US, true);
        ck_assert(!lease_is_held(&a, 10000));
        ck_assert_int_eq(server_put(&s, buf_str(&body), false), LEASE_DONE);
        seen = server_get(&s);
        lease_write_done(&a, LEASE_DONE, seen, 10000);
        ck_assert(!lease_is_held(&a, 10000));
        taken_ms = run(&b, &s, 10000, 20000);
        ck_assert_uint_le(taken_ms, 12000);
        server_fini(&s);
}

TEST(duplicate_identity_takes_over_once)
{
        struct server s = {};
        struct lease a, b;
        unsigned swaps = 0;
        bool a_had = true;

        start(&a, "same", 0);
        (void)run(&a, &s, 0, 1000);
        start(&b, "same", 1010);
        ck_assert_uint_eq(run(&b, &s, 1010, 1010), 1010);
        for (uint64_t t = 1020; t < 120000; t += 10) {
                (void)run(&a, &s, t, t);
                (void)run(&b, &s, t, t);
                if (t > 6000)
                        ck_assert_msg(!(lease_is_held(&a, t) && lease_is_held(&b, t)), "two hold it");
                if (lease_is_held(&a, t) != a_had)
                        swaps++;
                a_had = lease_is_held(&a, t);
        }
        ck_assert_uint_eq(swaps, 1);
        ck_assert(lease_is_held(&b, 119990));
        server_fini(&s);
}

TEST(applied_write_with_lost_response_is_detected)
{
        CLEANUP(buf_fini) struct buf body = {};
        struct server s = {};
        struct lease l;
        uint64_t at_ms;

        start(&l, "a", 0);
        (void)run(&l, &s, 0, 3990);
        ck_assert_int_eq(lease_next(&l, 4000, &at_ms), LEASE_UPDATE);
        lease_format_object(&l, &body, "n", "l", 4000, WALL_US + 4000000, false);
        ck_assert_int_eq(server_put(&s, buf_str(&body), false), LEASE_DONE);
        lease_write_done(&l, LEASE_FAILED, nullptr, 7000);
        ck_assert_uint_eq(lease_expiry(&l), 12000); /* An unconfirmed write does not extend the lease. */
        ck_assert_int_eq(lease_next(&l, 7999, &at_ms), LEASE_WAIT);
        ck_assert_uint_eq(at_ms, 8000);
        ck_assert(run_next_action(&l, &s, 8000)); /* The read shows that the write was applied. */
        ck_assert_uint_eq(lease_expiry(&l), 16000);
        for (uint64_t t = 8000; t <= 30000; t += 10) {
                (void)run(&l, &s, t, t);
                ck_assert_msg(lease_is_held(&l, t), "lost its own lease at %" PRIu64, t);
        }
        server_fini(&s);
}

TEST(lease_period_starts_when_write_is_sent)
{
        CLEANUP(buf_fini) struct buf body = {};
        CLEANUP(json_deletep) cJSON *seen = nullptr;
        struct server s = {};
        struct lease l;

        start(&l, "a", 0);
        (void)run(&l, &s, 0, 3990);
        lease_format_object(&l, &body, "n", "l", 4000, WALL_US, false);
        ck_assert_int_eq(server_put(&s, buf_str(&body), false), LEASE_DONE);
        seen = server_get(&s);
        lease_write_done(&l, LEASE_DONE, seen, 6900);
        ck_assert_uint_eq(lease_expiry(&l), 16000);
        server_fini(&s);
}

TEST(each_term_has_its_own_acquire_time)
{
        struct server s = {};
        struct lease a, b;

        start(&a, "a", 0);
        start(&b, "b", 0);
        (void)run(&a, &s, 0, 1000);
        ck_assert_uint_lt(run(&b, &s, 1000, 20000), 20000);
        ck_assert_str_eq(json_str_at(s.lease, "spec.acquireTime", ""), "2025-11-22T01:46:53.123456Z");
        ck_assert_uint_lt(run(&a, &s, 20010, 60000), 60000);
        ck_assert_str_gt(json_str_at(s.lease, "spec.acquireTime", ""), "2025-11-22T01:47:00.000000Z");
        ck_assert_int_eq(json_at(s.lease, "spec.leaseTransitions")->valueint, 2);
        server_fini(&s);
}

TEST(deleted_lease_is_recreated)
{
        struct server s = {};
        struct lease l;

        start(&l, "a", 0);
        (void)run(&l, &s, 0, 5000);
        server_fini(&s);
        (void)run(&l, &s, 5010, 12000);
        ck_assert(lease_is_held(&l, 12000));
        ck_assert_ptr_nonnull(s.lease);
        server_fini(&s);
}

/* Cases: the holder is alive (0), the holder is dead (1), or the holder is dead and the standby has missed
 * the last renewal (2). */
TEST(deleted_lease_is_not_free_immediately, .rows = 3)
{
        struct server s = {};
        struct lease a, b;

        start(&a, "a", 0);
        start(&b, "b", 0);
        for (uint64_t t = 0; t <= 20000; t += 10) {
                if (t == 5500)
                        server_fini(&s);
                if (_i == 0 || t < 5500)
                        (void)run(&a, &s, t, t);
                if (_i < 2 || t < 3000 || t > 5500)
                        (void)run(&b, &s, t, t);
                ck_assert(!lease_is_held(&a, t) || !lease_is_held(&b, t));
        }
        ck_assert(lease_is_held(_i == 0 ? &a : &b, 20000));
        server_fini(&s);
}

TEST(unreachable_server_is_retried_once_a_second)
{
        struct server s = {};
        struct lease l;
        unsigned n = 0;
        uint64_t at_ms;

        start(&l, "a", 0);
        (void)run(&l, &s, 0, 100);
        for (uint64_t t = 110; t < 60000; t += 10) {
                CLEANUP(buf_fini) struct buf body = {};
                enum lease_action what = lease_next(&l, t, &at_ms);

                ck_assert(lease_is_held(&l, t) == (t < 12000));
                if (what == LEASE_WAIT)
                        continue;
                n++;
                if (what == LEASE_READ) {
                        lease_read_failed(&l, t);
                        continue;
                }
                lease_format_object(&l, &body, "n", "l", t, WALL_US, false);
                lease_write_done(&l, LEASE_FAILED, nullptr, t);
        }
        ck_assert_uint_ge(n, 50);
        ck_assert_uint_le(n, 60);
        (void)run(&l, &s, 60000, 61000); /* No other process acquired the Lease in the meantime. */
        ck_assert(lease_is_held(&l, 61000));
        server_fini(&s);
}

/* ---- simulation ---- */

constexpr int N_PROCESSES = 3;

struct sim_request { /* One request in flight. */
        bool active;
        enum lease_action what;
        char *body;
        uint64_t apply_ms, answer_ms; /* UINT64_MAX means that the request or the response is lost. */
        bool applied;
        enum lease_result result;
        cJSON *seen;
};

struct process {
        struct lease l;
        struct sim_request f;
        /* A write that has timed out at the client but will still reach the server. */
        struct sim_request late;
        uint64_t down_until_ms;
        uint64_t timeout_ms;
};

static void request_drop(struct sim_request *f)
{
        free(f->body);
        cJSON_Delete(f->seen);
        *f = (struct sim_request){};
}

static void request_apply(struct sim_request *f, struct server *s)
{
        f->applied = true;
        if (f->what == LEASE_READ)
                f->seen = server_get(s);
        else if ((f->result = server_put(s, f->body, f->what == LEASE_CREATE)) == LEASE_DONE)
                f->seen = server_get(s);
}

static void request_begin(struct process *p, struct rng *rng, uint64_t now_ms)
{
        CLEANUP(buf_fini) struct buf body = {};
        uint64_t at_ms;
        enum lease_action what = lease_next(&p->l, now_ms, &at_ms);
        bool slow = rng_below(rng, 100) < 10;

        if (what == LEASE_WAIT)
                return;
        if (what != LEASE_READ)
                lease_format_object(&p->l, &body, "n", "l", now_ms, WALL_US + (int64_t)now_ms * 1000, false);
        p->f = (struct sim_request){
                .active = true,
                .what = what,
                .body = what == LEASE_READ ? nullptr : buf_take(&body),
                .apply_ms =
                        rng_below(rng, 100) < 10 ? UINT64_MAX : now_ms + rng_below(rng, slow ? 20000 : 50),
        };
        p->f.answer_ms = p->f.apply_ms == UINT64_MAX || rng_below(rng, 100) < 10
                ? UINT64_MAX
                : p->f.apply_ms + rng_below(rng, slow ? 5000 : 50);
        p->timeout_ms = now_ms + (what == LEASE_READ ? 3000 : 4500);
}

static void request_end(struct process *p, uint64_t now_ms)
{
        if (p->f.answer_ms > now_ms && p->timeout_ms > now_ms)
                return;
        if (p->f.answer_ms <= now_ms && p->f.applied && p->f.what == LEASE_READ)
                lease_observe(&p->l, p->f.seen, now_ms);
        else if (p->f.answer_ms <= now_ms && p->f.applied)
                lease_write_done(&p->l, p->f.result, p->f.seen, now_ms);
        else if (p->f.what == LEASE_READ)
                lease_read_failed(&p->l, now_ms);
        else
                lease_write_done(&p->l, LEASE_FAILED, nullptr, now_ms);
        if (!p->f.applied && p->f.what != LEASE_READ && p->f.apply_ms != UINT64_MAX) {
                request_drop(&p->late);
                p->late = p->f;
                p->f = (struct sim_request){};
                return;
        }
        request_drop(&p->f);
}

static void process_step(
        struct process *p, const char *name, struct server *s, struct rng *rng, uint64_t now_ms)
{
        if (p->late.active && now_ms >= p->late.apply_ms) {
                request_apply(&p->late, s);
                request_drop(&p->late);
        }
        if (now_ms < p->down_until_ms)
                return;
        if (p->down_until_ms) { /* Restart after a crash, with the same identity. */
                p->down_until_ms = 0;
                start(&p->l, name, now_ms);
        }
        if (rng_below(rng, 40000) == 0) {
                p->down_until_ms = now_ms + 100 + rng_below(rng, 30000);
                request_drop(&p->f);
                return;
        }
        if (!p->f.active)
                request_begin(p, rng, now_ms);
        if (p->f.active && !p->f.applied && now_ms >= p->f.apply_ms)
                request_apply(&p->f, s);
        if (p->f.active)
                request_end(p, now_ms);
}

TEST(never_two_leaders, .rows = 10)
{
        static const char *const names[N_PROCESSES] = { "a", "b", "c" };
        struct process p[N_PROCESSES] = {};
        struct rng rng = { .state = (uint64_t)_i + 1 };
        struct server s = {};
        uint64_t led_ms = 0, took = 0;
        int last = -1;

        for (int i = 0; i < N_PROCESSES; i++)
                start(&p[i].l, names[i], 1);
        for (uint64_t t = 1; t < 1000000; t += 5) {
                int holder = -1;

                for (int i = 0; i < N_PROCESSES; i++) {
                        process_step(&p[i], names[i], &s, &rng, t);
                        if (t < p[i].down_until_ms || !lease_is_held(&p[i].l, t))
                                continue;
                        /* Avoid ck_assert in this hot loop: libcheck sends a message even for an assertion
                         * that passes. */
                        if (holder >= 0)
                                ck_abort_msg(
                                        "seed %d: %s and %s at %" PRIu64, _i + 1, names[holder], names[i], t);
                        holder = i;
                }
                led_ms += holder >= 0 ? 5 : 0;
                took += holder >= 0 && holder != last;
                if (holder >= 0)
                        last = holder;
        }
        ck_assert_msg(led_ms > 600000, "seed %d: led only %" PRIu64 " ms of 1,000,000", _i + 1, led_ms);
        ck_assert_msg(took >= 2, "seed %d: it never changed hands", _i + 1);
        for (int i = 0; i < N_PROCESSES; i++) {
                request_drop(&p[i].f);
                request_drop(&p[i].late);
        }
        server_fini(&s);
}

UNIT_MAIN(.timeout_s = 60);
