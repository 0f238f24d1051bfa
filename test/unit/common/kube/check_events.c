/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of Event recording: first the pure correlator (event_correlator.h), then the recorder (event.h)
 * against a fake server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/json.h"
#include "common/kube/event.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

constexpr uint64_t WALL = 1700000000000000000u; /* 2023-11-14T22:13:20Z in nanoseconds. */

static const struct event_object service = { "v1", "Service", "shop", "web", "uid-1" };

static int record_event(struct event_correlator *b, uint64_t now_ms, const char *name, const char *message)
{
        struct event_object on = service;
        const struct event_spec t = { .object = &on, .reason = "IPAllocated", .message = message };

        on.name = name;
        return event_correlator_record(b, now_ms, WALL + now_ms * 1000000u, &t);
}

static void body_of(const struct event_entry *e, cJSON **ret)
{
        struct buf b = {};

        event_entry_body(e, "metallb-controller", "node-1", &b);
        ck_assert(buf_ok(&b));
        ck_assert_int_eq(json_parse(ret, b.p, b.len), 0);
        buf_fini(&b);
}

/* ---- correlator ---- */

TEST(new_event_is_written_immediately)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        CLEANUP(buf_fini) struct buf name = {};
        const struct event_spec t = { .object = &service,
                .type = EVENT_WARNING,
                .reason = "AllocationFailed",
                .message = "no \"free\"\naddress" };
        struct event_entry *e;
        static const struct {
                const char *path, *want;
        } fields[] = {
                { "apiVersion", "v1" },
                { "kind", "Event" },
                { "metadata.namespace", "shop" },
                { "involvedObject.apiVersion", "v1" },
                { "involvedObject.kind", "Service" },
                { "involvedObject.namespace", "shop" },
                { "involvedObject.name", "web" },
                { "involvedObject.uid", "uid-1" },
                { "reason", "AllocationFailed" },
                { "message", "no \"free\"\naddress" },
                { "source.component", "metallb-controller" },
                { "source.host", "node-1" },
                { "firstTimestamp", "2023-11-14T22:13:20Z" },
                { "lastTimestamp", "2023-11-14T22:13:20Z" },
                { "type", "Warning" },
                { "reportingComponent", "metallb-controller" },
                { "reportingInstance", "node-1" },
        };
        int64_t count;

        b = event_correlator_new();
        ck_assert(event_correlator_deadline(b, 0) == UINT64_MAX);
        ck_assert_ptr_null(event_correlator_next(b, 0));
        ck_assert_int_eq(event_correlator_record(b, 5, WALL, &t), 0);
        ck_assert_uint_eq(event_correlator_deadline(b, 5), 5);
        e = event_correlator_next(b, 5);
        ck_assert_ptr_nonnull(e);
        ck_assert(!event_entry_exists(e));
        ck_assert_str_eq(event_entry_ns(e), "shop");
        event_entry_name(e, &name);
        ck_assert_str_eq(buf_str(&name), "web.17979cfe362a0000");
        body_of(e, &json);
        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
                ck_assert_msg(strcmp(json_str_at(json, fields[i].path, "absent"), fields[i].want) == 0,
                        "%s is %s", fields[i].path, json_str_at(json, fields[i].path, "absent"));
        ck_assert_str_eq(json_str_at(json, "metadata.name", ""), buf_str(&name));
        ck_assert_int_eq(json_int(json, "count", &count), 0);
        ck_assert_int_eq(count, 1);
        ck_assert_ptr_null(event_correlator_next(b, 5));
        ck_assert(event_correlator_done(b, e, 6, EVENT_WRITTEN, 0));
        ck_assert(event_correlator_deadline(b, 100000) == UINT64_MAX);
}

TEST(timestamps_follow_a_clock_that_is_set_back)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = event_correlator_new();
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct event_spec t = { .object = &service, .reason = "Before", .message = "m" };

        ck_assert_int_eq(event_correlator_record(b, 0, WALL + 60000000000u, &t), 0);
        ck_assert(event_correlator_done(b, event_correlator_next(b, 0), 0, EVENT_WRITTEN, 0));
        t.reason = "After";
        ck_assert_int_eq(event_correlator_record(b, 1000, WALL, &t), 0);
        body_of(event_correlator_next(b, 1000), &json);
        ck_assert_str_eq(json_str_at(json, "lastTimestamp", ""), "2023-11-14T22:13:20Z");
}

TEST(cluster_scoped_objects_go_to_default)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        const struct event_object node = { "v1", "Node", "", "n1", nullptr };
        const struct event_spec t = { .object = &node, .reason = "R", .message = "m" };
        struct event_entry *e;

        b = event_correlator_new();
        ck_assert_int_eq(event_correlator_record(b, 0, WALL, &t), 0);
        e = event_correlator_next(b, 0);
        ck_assert_str_eq(event_entry_ns(e), "default");
        body_of(e, &json);
        ck_assert_str_eq(json_str_at(json, "metadata.namespace", ""), "default");
        ck_assert_str_eq(json_str_at(json, "involvedObject.namespace", "absent"), "absent");
        ck_assert_str_eq(json_str_at(json, "involvedObject.uid", "absent"), "absent");
        ck_assert_str_eq(json_str_at(json, "type", ""), "Normal");
}

/* Creates a correlator in which one event was recorded and written at 0 ms. */
static struct event_entry *written_once(struct event_correlator **ret)
{
        struct event_entry *e;

        *ret = event_correlator_new();
        ck_assert_int_eq(record_event(*ret, 0, "web", "m"), 0);
        e = event_correlator_next(*ret, 0);
        ck_assert(event_correlator_done(*ret, e, 0, EVENT_WRITTEN, 0));
        return e;
}

/* Records the event again at @ms. Returns true if the repeat is written one second later. */
static bool written_again(struct event_correlator *b, uint64_t ms)
{
        struct event_entry *e;

        ck_assert_int_eq(record_event(b, ms, "web", "m"), 0);
        e = event_correlator_next(b, ms + 1000);
        return e && event_correlator_done(b, e, ms + 1000, EVENT_WRITTEN, 0);
}

TEST(first_repeats_are_written_promptly)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        struct event_entry *e;

        e = written_once(&b);
        ck_assert_int_eq(record_event(b, 100, "web", "m"), 0);
        /* Repeats until then are merged into the same write. */
        ck_assert_uint_eq(event_correlator_deadline(b, 100), 1000);
        ck_assert_ptr_eq(event_correlator_next(b, 1000), e);
        ck_assert(event_correlator_done(b, e, 1000, EVENT_WRITTEN, 0));
        for (uint64_t i = 1; i < EVENT_REPEAT_BURST; i++)
                ck_assert(written_again(b, 3000 * i));
        ck_assert(!written_again(b, 20000));
        ck_assert_uint_eq(event_correlator_deadline(b, 21000), 60000);
        ck_assert_ptr_eq(event_correlator_next(b, 60000), e);
        ck_assert(event_correlator_done(b, e, 60000, EVENT_WRITTEN, 0));
        ck_assert(!written_again(b, 62000)); /* The burst allowance is used up. */
        ck_assert_ptr_eq(event_correlator_next(b, 130000), e);
        ck_assert(event_correlator_done(b, e, 130000, EVENT_WRITTEN, 0));
        ck_assert(written_again(b, 260000)); /* Two quiet minutes restore two prompt repeats. */
        ck_assert(written_again(b, 263000));
        ck_assert(!written_again(b, 266000));
}

TEST(later_repeats_are_written_once_a_minute)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct event_entry *e;
        int64_t count;

        e = written_once(&b);
        for (uint64_t ms = 1000; ms <= EVENT_REPEAT_BURST * 1000u; ms += 1000)
                ck_assert(written_again(b, ms));
        for (uint64_t ms = 5000; ms <= 50000; ms += 1000)
                ck_assert_int_eq(record_event(b, ms, "web", "m"), 0);
        ck_assert_uint_eq(event_correlator_deadline(b, 50000), 60000);
        ck_assert_ptr_null(event_correlator_next(b, 59999));
        ck_assert_ptr_eq(event_correlator_next(b, 60000), e);
        ck_assert(event_entry_exists(e));
        body_of(e, &json);
        ck_assert_int_eq(json_int(json, "count", &count), 0);
        ck_assert_int_eq(count, 51);
        ck_assert_str_eq(json_str_at(json, "lastTimestamp", ""), "2023-11-14T22:14:10Z");
        ck_assert_int_eq(cJSON_GetArraySize(json), 2); /* The patch contains only count and lastTimestamp. */
        /* Recorded again while the write is in flight. */
        ck_assert_int_eq(record_event(b, 60100, "web", "m"), 0);
        ck_assert(event_correlator_done(b, e, 60200, EVENT_WRITTEN, 0));
        ck_assert_uint_eq(event_correlator_deadline(b, 60200), 120000);
        ck_assert_ptr_eq(event_correlator_next(b, 120000), e);
        ck_assert(event_correlator_done(b, e, 120300, EVENT_WRITTEN, 0));
        ck_assert(event_correlator_deadline(b, 500000) == UINT64_MAX);
        ck_assert_uint_eq(event_correlator_count(b), 1);
}

static const struct {
        const char *name;
        uint64_t again_ms;
        bool exists;
} expiry_cases[] = {
        { "within ten minutes of the last time", 599999, true },
        { "after ten minutes", 600000, false },
};

TEST(entry_expires_after_ten_minutes, .rows = ARRAY_LEN(expiry_cases))
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        struct event_entry *e;

        e = written_once(&b);
        ck_assert_int_eq(record_event(b, expiry_cases[_i].again_ms, "web", "m"), 0);
        e = event_correlator_next(b, expiry_cases[_i].again_ms);
        ck_assert_msg(event_entry_exists(e) == expiry_cases[_i].exists, "%s", expiry_cases[_i].name);
}

TEST(writes_are_rate_limited)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        char name[16];
        unsigned n = 0;
        uint64_t now = 5000;

        b = event_correlator_new();
        for (unsigned i = 0; i < 190; i++) {
                (void)snprintf(name, sizeof(name), "s%u", i);
                ck_assert_int_eq(record_event(b, now, name, "m"), 0);
        }
        for (struct event_entry *e; (e = event_correlator_next(b, now)); n++)
                ck_assert(event_correlator_done(b, e, now, EVENT_WRITTEN, 0));
        ck_assert_uint_eq(n, 100);
        for (; n < 190; n++) {
                uint64_t due = event_correlator_deadline(b, now);
                struct event_entry *e;

                ck_assert_uint_eq(due, now + 10);
                ck_assert_ptr_null(event_correlator_next(b, due - 1));
                e = event_correlator_next(b, due);
                ck_assert_ptr_nonnull(e);
                ck_assert(event_correlator_done(b, e, due, EVENT_WRITTEN, 0));
                now = due;
        }
        ck_assert_uint_eq(now, 5000 + 90 * 10);
}

TEST(events_per_object_are_limited)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        char message[32];
        unsigned n = 0;

        b = event_correlator_new();
        for (unsigned i = 0; i < 100; i++) {
                (void)snprintf(message, sizeof(message), "message %u", i);
                n += record_event(b, i * 1000, "web", message) == 0;
        }
        ck_assert_uint_eq(n, 25);
        /* A repeat does not count towards the object's limit. */
        ck_assert_int_eq(record_event(b, 100000, "web", "message 3"), 0);
        ck_assert_int_eq(record_event(b, 100000, "other", "m"), 0);
        ck_assert_int_eq(record_event(b, 299999, "web", "new"), ERR_FULL);
        ck_assert_int_eq(record_event(b, 300000, "web", "new"), 0);
}

TEST(entry_count_is_bounded)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        struct event_entry *e;
        char name[16];

        b = event_correlator_new();
        for (unsigned i = 0; i < EVENT_MAX_ENTRIES + 1000; i++) {
                (void)snprintf(name, sizeof(name), "s%u", i);
                ck_assert_int_eq(record_event(b, 0, name, "m"), i < EVENT_MAX_ENTRIES ? 0 : ERR_FULL);
        }
        ck_assert_uint_eq(event_correlator_count(b), EVENT_MAX_ENTRIES);
        e = event_correlator_next(b, 0);
        /* Every entry is pending or in flight, so none can be evicted. */
        ck_assert_int_eq(record_event(b, 0, "late", "m"), ERR_FULL);
        ck_assert(event_correlator_done(b, e, 0, EVENT_WRITTEN, 0));
        ck_assert_int_eq(record_event(b, 0, "late", "m"), 0); /* The written entry can be evicted. */
        ck_assert_uint_eq(event_correlator_count(b), EVENT_MAX_ENTRIES);
}

/* One event for each of 10,000 objects at once: every event is written exactly once, and only a limited
 * number stay cached. */
TEST(burst_on_many_objects_is_written_once_each)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        unsigned n_written = 0;
        uint64_t now = 0;
        char name[16];

        b = event_correlator_new();
        for (unsigned i = 0; i < 10000; i++) {
                (void)snprintf(name, sizeof(name), "s%u", i);
                ck_assert_int_eq(record_event(b, 0, name, "m"), 0);
        }
        for (; event_correlator_deadline(b, now) != UINT64_MAX; n_written++) {
                struct event_entry *e;

                now = MAX(now, event_correlator_deadline(b, now));
                e = event_correlator_next(b, now);
                ck_assert_ptr_nonnull(e);
                ck_assert(!event_entry_exists(e));
                ck_assert(event_correlator_done(b, e, now, EVENT_WRITTEN, 0));
        }
        ck_assert_uint_eq(n_written, 10000);
        ck_assert_uint_le(now, 100000); /* At 100 writes per second. */
        ck_assert_uint_eq(event_correlator_count(b), EVENT_MAX_CACHED);
        /* This event is still cached, so it counts as a repeat. */
        ck_assert_int_eq(record_event(b, now, "s9999", "m"), 0);
        ck_assert_uint_eq(event_correlator_count(b), EVENT_MAX_CACHED);
        ck_assert_uint_gt(event_correlator_deadline(b, now), now);
        for (unsigned i = 1; i < 25; i++) {
                (void)snprintf(name, sizeof(name), "m%u", i);
                ck_assert_int_eq(record_event(b, now, "s0", name), 0);
        }
        /* The per-object limit is still tracked even for the first object. */
        ck_assert_int_eq(record_event(b, now, "s0", "m25"), ERR_FULL);
}

TEST(failed_write_is_retried_with_backoff)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        static const uint64_t pauses[] = { 1000, 2000, 4000, 8000, 16000, 32000, 32000 };
        uint64_t now = 0;
        struct event_entry *e;

        b = event_correlator_new();
        ck_assert_int_eq(record_event(b, 0, "web", "m"), 0);
        e = event_correlator_next(b, 0);
        for (size_t i = 0; i < ARRAY_LEN(pauses); i++) {
                ck_assert(event_correlator_done(b, e, now, EVENT_RETRY, 0));
                ck_assert_uint_eq(event_correlator_deadline(b, now), now + pauses[i]);
                now += pauses[i];
                ck_assert_ptr_eq(event_correlator_next(b, now), e);
                ck_assert(!event_entry_exists(e));
        }
        ck_assert(!event_correlator_done(b, e, now, EVENT_RETRY, 0)); /* The write is abandoned. */
        ck_assert(event_correlator_deadline(b, now) == UINT64_MAX);
        /* If the event recurs, the next attempt is a minute later. */
        ck_assert_int_eq(record_event(b, now + 1000, "web", "m"), 0);
        ck_assert_uint_eq(event_correlator_deadline(b, now + 1000), now + 60000);
}

TEST(handles_retry_after_expiry_and_rejection)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct event_entry *e;

        b = event_correlator_new();
        ck_assert_int_eq(record_event(b, 0, "web", "m"), 0);
        e = event_correlator_next(b, 0);
        ck_assert(event_correlator_done(b, e, 0, EVENT_RETRY, 20)); /* Retry-After is honored. */
        ck_assert_uint_eq(event_correlator_deadline(b, 0), 20000);
        e = event_correlator_next(b, 20000);
        ck_assert(event_correlator_done(b, e, 20000, EVENT_RETRY, UINT32_MAX)); /* Retry-After is capped. */
        ck_assert_uint_eq(event_correlator_deadline(b, 20000), 320000);
        e = event_correlator_next(b, 320000);
        ck_assert(event_correlator_done(b, e, 320000, EVENT_WRITTEN, 0));
        ck_assert_int_eq(record_event(b, 330000, "web", "m"), 0);
        e = event_correlator_next(b, 380000);
        ck_assert(event_entry_exists(e));
        /* The Event has expired on the server. */
        ck_assert(event_correlator_done(b, e, 380000, EVENT_EXPIRED, 0));
        e = event_correlator_next(b, 381000);
        ck_assert(!event_entry_exists(e)); /* The Event is created again and keeps its count. */
        body_of(e, &json);
        ck_assert_str_eq(json_str_at(json, "involvedObject.uid", ""), "uid-1");
        ck_assert_str_eq(json_str_at(json, "message", ""), "m");
        ck_assert(!event_correlator_done(b, e, 381000, EVENT_REJECTED, 0));
        ck_assert(event_correlator_deadline(b, 381000) == UINT64_MAX);
}

TEST(names_and_messages_are_truncated)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(buf_fini) struct buf name = {}, body = {};
        char object[300], message[5000];
        struct event_entry *e;

        memset(object, 'a', sizeof(object));
        object[252] = '\0';
        object[235] = object[234] = '-'; /* Put dashes at the position where the name is truncated. */
        memset(message, 'm', sizeof(message));
        message[sizeof(message) - 1] = '\0';
        b = event_correlator_new();
        ck_assert_int_eq(record_event(b, 0, object, message), 0);
        e = event_correlator_next(b, 0);
        event_entry_name(e, &name);
        ck_assert_uint_le(name.len, 253);
        ck_assert_ptr_nonnull(strstr(buf_str(&name), "a.1797"));
        event_entry_body(e, "c", "", &body);
        ck_assert_uint_lt(body.len, EVENT_MESSAGE_MAX + 1000);
        ck_assert_ptr_null(strstr(buf_str(&body), "\"host\""));
}

TEST(names_are_unique)
{
        CLEANUP(event_correlator_freep) struct event_correlator *b = nullptr;
        CLEANUP(buf_fini) struct buf one = {}, two = {};

        b = event_correlator_new();
        ck_assert_int_eq(record_event(b, 0, "web", "m1"), 0);
        ck_assert_int_eq(record_event(b, 0, "web", "m2"), 0); /* Recorded in the same nanosecond. */
        event_entry_name(event_correlator_next(b, 0), &one);
        event_entry_name(event_correlator_next(b, 0), &two);
        ck_assert_str_ne(buf_str(&one), buf_str(&two));
}

/* ---- recorder ---- */

struct fixture {
        uv_loop_t loop;
        struct fake_http *f;
        struct kube *k;
        struct events *ev;
        struct metrics *reg;
        struct buf log; /* One "POST /path\n" line per request. */
        int status; /* HTTP status of the responses; 0 never responds and -1 resets the connection. */
        unsigned n_closed, n_kube_closed;
        unsigned in_flight, max_in_flight;
        unsigned n_resets;
};

static void on_closed(void *ctx)
{
        ++*(unsigned *)ctx;
}

static void on_request(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct fixture *w = ctx;

        buf_addf(&w->log, "%s %s\n", req->method, req->target);
        w->in_flight++;
        w->max_in_flight = MAX(w->max_in_flight, w->in_flight);
        if (w->status == 0)
                return;
        w->in_flight--;
        if (w->status < 0) {
                w->n_resets++;
                fake_reset(c);
                return;
        }
        fake_reply(c, w->status, "", w->status == 403 ? "{\"message\":\"" FAKE_RBAC_DENIAL "\"}" : "{}");
}

static void fixture_open(struct fixture *w, int status)
{
        struct kube_conf conf = {};

        w->status = status;
        ck_assert_int_eq(uv_loop_init(&w->loop), 0);
        w->f = fake_http_new(&w->loop, on_request, w);
        conf.server = strdup(fake_http_url(w->f));
        w->reg = metrics_new();
        ck_assert_int_eq(kube_new(&w->k, &w->loop, &conf, nullptr, w->reg, nullptr), 0);
        w->ev = events_new(w->k, "speaker", "n1", w->reg);
        free(conf.server);
}

static void fixture_close(struct fixture *w)
{
        if (w->n_closed == 0)
                events_close(w->ev, on_closed, &w->n_closed);
        if (w->n_kube_closed == 0)
                kube_close(w->k, on_closed, &w->n_kube_closed);
        fake_http_close(w->f);
        fake_finish_loop(&w->loop);
        ck_assert_uint_eq(w->n_closed, 1);
        ck_assert_uint_eq(w->n_kube_closed, 1);
        buf_fini(&w->log);
        (void)metrics_free(w->reg);
}

static double counter_value(const struct fixture *w, const char *result)
{
        static const char *const labels[] = { "result", nullptr };

        return series_value(metrics_with(
                metrics_family(w->reg, METRIC_COUNTER, "metallb_k8s_events_total", "", labels, nullptr, 0),
                result));
}

static bool has_counted_three(void *ctx)
{
        return counter_value(ctx, "written") + counter_value(ctx, "failed") >= 3;
}

static const struct {
        int status;
        double written, failed;
} write_cases[] = { { 201, 3, 0 }, { 409, 3, 0 }, { 404, 0, 3 }, { 422, 0, 3 } };

TEST(events_are_written, .rows = ARRAY_LEN(write_cases))
{
        struct fixture w = {};

        fixture_open(&w, write_cases[_i].status);
        for (unsigned i = 0; i < 3; i++)
                for (unsigned again = 0; again < 5; again++)
                        events_record(
                                w.ev, &service, EVENT_NORMAL, "Reason", "address %u of %s", i, "the pool");
        ck_assert_uint_eq(w.log.len, 0);
        ck_assert(fake_run_until(&w.loop, has_counted_three, &w));
        ck_assert_str_eq(buf_str(&w.log),
                "POST /api/v1/namespaces/shop/events\nPOST /api/v1/namespaces/shop/events\n"
                "POST /api/v1/namespaces/shop/events\n");
        ck_assert(counter_value(&w, "written") == write_cases[_i].written);
        ck_assert(counter_value(&w, "failed") == write_cases[_i].failed);
        fake_run_for(&w.loop, 100); /* Check that no further request follows. */
        ck_assert_uint_eq(fake_http_requests(w.f), 3);
        fixture_close(&w);
}

static bool has_retried(void *ctx)
{
        return fake_http_requests(((struct fixture *)ctx)->f) >= 2;
}

TEST(transient_error_is_retried, .rows = 2)
{
        static const int status[] = { 503, 403 };
        struct fixture w = {};

        fixture_open(&w, status[_i]);
        events_record(w.ev, &service, EVENT_WARNING, "Reason", "m");
        ck_assert(fake_run_until(&w.loop, has_retried, &w));
        ck_assert(counter_value(&w, "failed") == 0);
        fixture_close(&w);
}

static bool is_written(void *ctx)
{
        return counter_value(ctx, "written") == 1;
}

/* A newly started API server can take much longer than a few seconds to load the roles. */
TEST(denial_after_server_start_is_retried)
{
        struct fixture w = {};

        fixture_open(&w, 403);
        events_record(w.ev, &service, EVENT_WARNING, "Reason", "m");
        fake_run_for(&w.loop, 60000);
        ck_assert(counter_value(&w, "failed") == 0);
        w.status = 201;
        fake_run_for(&w.loop, 60000);
        ck_assert(is_written(&w));
        fixture_close(&w);
}

static void ignore(void *, const struct kube_response *)
{
}

static bool are_all_written(void *ctx)
{
        return counter_value(ctx, "written") == 20;
}

/* During an outage, events wait instead of using up their retries. Afterwards, all events are written. */
TEST(events_wait_during_outage)
{
        struct fixture w = {};
        const struct kube_call call = { .method = "GET", .path = "/livez", .on_done = ignore };

        fixture_open(&w, -1);
        for (unsigned i = 0; i < 20; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        fake_run_for(&w.loop, 1500);
        ck_assert_uint_ge(w.n_resets, 1);
        /* Only the four initial writes were attempted, and curl may retry each once. */
        ck_assert_uint_le(w.n_resets, 8);
        w.status = 201;
        ck_assert_int_eq(kube_send(w.k, nullptr, &call), 0);
        ck_assert(fake_run_until(&w.loop, are_all_written, &w));
        ck_assert(counter_value(&w, "failed") == 0);
        fixture_close(&w);
}

TEST(defer_postpones_writes)
{
        struct fixture w = {};

        fixture_open(&w, 201);
        events_defer(w.ev, 400);
        for (unsigned i = 0; i < 20; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        fake_run_for(&w.loop, 100);
        ck_assert(counter_value(&w, "written") == 0);
        ck_assert(fake_run_until(&w.loop, are_all_written, &w));
        fixture_close(&w);
}

static bool is_idle(void *ctx)
{
        return events_is_idle(((struct fixture *)ctx)->ev);
}

/* A flush at shutdown overrides both the delay for repeats and events_defer(). */
TEST(flush_writes_pending_events)
{
        struct fixture w = {};

        fixture_open(&w, 201);
        events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m0");
        while (counter_value(&w, "written") < 1)
                fake_run_for(&w.loop, 5);
        ck_assert(events_is_idle(w.ev));
        events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m0");
        events_defer(w.ev, 20000);
        for (unsigned i = 1; i < 20; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        ck_assert(!events_is_idle(w.ev));
        events_flush(w.ev);
        ck_assert(fake_run_until(&w.loop, is_idle, &w));
        ck_assert(counter_value(&w, "written") == 21);
        ck_assert_ptr_nonnull(strstr(buf_str(&w.log), "PATCH"));
        fixture_close(&w);
}

TEST(events_lost_at_close_are_counted)
{
        struct fixture w = {};
        double failed;

        fixture_open(&w, 0);
        for (unsigned i = 0; i < 20; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        fake_run_for(&w.loop, 100);
        events_close(w.ev, on_closed, &w.n_closed);
        while (w.n_closed == 0)
                fake_run_for(&w.loop, 5);
        failed = counter_value(&w, "failed");
        fixture_close(&w);
        ck_assert(failed == 20);
}

TEST(concurrent_writes_are_limited)
{
        struct fixture w = {};

        fixture_open(&w, 0);
        for (unsigned i = 0; i < 20; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        fake_run_for(&w.loop, 300);
        ck_assert_uint_eq(w.max_in_flight, 4);
        for (unsigned i = 20; i < 30; i++)
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
        ck_assert(counter_value(&w, "dropped") == 5);
        fixture_close(&w);
}

TEST(close_at_any_time)
{
        for (unsigned iterations = 0; iterations < 60; iterations++) {
                struct fixture w = {};

                fixture_open(&w, iterations % 2 ? 201 : iterations % 3 ? 500 : 0);
                for (unsigned i = 0; i < 6; i++)
                        events_record(w.ev, &service, EVENT_NORMAL, "Reason", "m%u", i);
                for (unsigned i = 0; i < iterations; i++) {
                        (void)uv_run(&w.loop, UV_RUN_NOWAIT);
                        (void)usleep(50);
                }
                if (iterations % 4 == 0) /* Close the client before the recorder. */
                        kube_close(w.k, on_closed, &w.n_kube_closed);
                events_close(w.ev, on_closed, &w.n_closed);
                events_close(w.ev, on_closed, &w.n_closed); /* Closing twice must be harmless. */
                events_record(w.ev, &service, EVENT_NORMAL, "Reason", "too late");
                ck_assert_uint_eq(w.n_closed, 0);
                fake_run_for(&w.loop, 5);
                fixture_close(&w);
        }
}

static void defer_on_kube_closed(void *ctx)
{
        struct fixture *w = ctx;

        w->n_kube_closed++;
        ck_assert_uint_eq(w->n_closed, 0); /* The recorder is closing, but has not been freed yet. */
        events_defer(w->ev, 100);
        events_flush(w->ev);
        events_record(w->ev, &service, EVENT_NORMAL, "Reason", "too late");
}

static void close_recorder(uv_timer_t *t)
{
        struct fixture *w = t->data;

        uv_close((uv_handle_t *)t, nullptr);
        events_close(w->ev, on_closed, &w->n_closed);
}

/* The client may be closed without waiting for the recorder, and can then be freed first. The client closes from
 * a timer, and libuv 1.45 runs timers after close callbacks, so the recorder must close from a timer too. */
TEST(closing_recorder_does_not_read_freed_client)
{
        struct fixture w = {};
        uv_timer_t timer = { .data = &w };

        fixture_open(&w, 201);
        ck_assert_int_eq(uv_timer_init(&w.loop, &timer), 0);
        ck_assert_int_eq(uv_timer_start(&timer, close_recorder, 0, 0), 0);
        kube_close(w.k, defer_on_kube_closed, &w);
        fake_run_for(&w.loop, 100);
        fixture_close(&w);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
