/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for cr_sync: how often a status is written when the desired status changes, when another client
 * changes the status, and when writes fail. */
#include "controller/status/cr_sync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/api/pool.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "common/runtime/log.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        struct writer *writer;
        struct informer *pools;
        struct cr_sync *sync;
        struct events *events;
        int write_fault; /* The fault that the API server injects into every write; 0 for none. */
        const char *fault_name; /* Limits the fault to the object with this name; nullptr for all objects. */
        int64_t desired; /* The desired status.assignedIPv4. */
        unsigned expected_writes; /* The number of writes that has_written() waits for. */
        unsigned n_closed;
};

static const struct object *find(void *ctx, const char *name)
{
        const struct fixture *w = ctx;

        return informer_get(w->pools, "lb", name);
}

static bool build_patch(void *ctx, const struct object *o, bool extended, struct buf *body)
{
        const struct fixture *w = ctx;

        if (!extended || pool_of(o)->assigned4 == w->desired)
                return false;
        buf_addf(body, "{\"metadata\":{\"resourceVersion\":\"%s\"},\"status\":{\"assignedIPv4\":%d}}",
                o->resource_version, (int)w->desired);
        return true;
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct fixture *w = ctx;

        if (w->sync)
                cr_sync_enqueue(w->sync, (o ? o : old)->name, false);
}

static void put_as(struct fixture *w, const char *name, const char *uid, int assigned)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"%s\",\"uid\":\"%s\"},\"spec\":{\"addresses\":[\"10.0.0.0/24\"]},\"status\":"
                "{\"assignedIPv4\":%d,\"assignedIPv6\":0,\"availableIPv4\":0,\"availableIPv6\":0}}",
                name, uid, assigned);
        fake_cluster_put(w->api, "ipaddresspools", buf_str(&b));
}

static void put(struct fixture *w, int assigned)
{
        put_as(w, "p", "first", assigned);
}

static unsigned n_writes(const struct fixture *w)
{
        return fake_cluster_requests(w->api, "PATCH", "ipaddresspools/status");
}

static bool has_written(void *ctx)
{
        const struct fixture *w = ctx;

        return n_writes(w) >= w->expected_writes;
}

static bool is_synced(void *ctx)
{
        return informer_is_synced(((struct fixture *)ctx)->pools);
}

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        const struct fixture *w = ctx;

        bool is_write = strcmp(q->method, "GET") != 0 && strcmp(q->resource, "ipaddresspools") == 0;

        return is_write && (!w->fault_name || strcmp(q->name, w->fault_name) == 0) ? w->write_fault
                                                                                   : FAKE_CLUSTER_NONE;
}

static void fixture_open(struct fixture *w, unsigned retry_ms)
{
        const struct writer_conf writer_conf = { .seed = 1 };
        const struct informer_conf pools = {
                .type = &resource_pools, .ns = "lb", .decode = pool_decode, .on_change = on_change, .ctx = w
        };
        struct cr_sync_conf sync_conf = { .ns = "lb",
                .resource = "ipaddresspools",
                .kind = "IPAddressPool",
                .find = find,
                .build_patch = build_patch,
                .ctx = w,
                .retry_ms = retry_ms };

        *w = (struct fixture){ .desired = 1, .expected_writes = 1 };
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&w->loop), 0);
        w->api = fake_cluster_new(&w->loop);
        fake_cluster_set_fault(w->api, inject_fault, w);
        put(w, 0);
        w->k = connect_kube(&w->loop, fake_cluster_url(w->api), nullptr, nullptr);
        w->writer = writer_new(w->k, &writer_conf);
        ck_assert_int_eq(informer_new(&w->pools, w->k, &pools), 0);
        sync_conf.kube = w->k;
        sync_conf.writer = w->writer;
        w->events = events_new(w->k, "metallb-controller", "h", nullptr);
        sync_conf.events = w->events;
        w->sync = cr_sync_new(&sync_conf);
        ck_assert(fake_run_until(&w->loop, is_synced, w));
        cr_sync_enqueue(w->sync, "p", true);
        ck_assert(fake_run_until(&w->loop, has_written, w));
        fake_run_for(&w->loop, 100); /* Let the watch deliver the write. */
}

static void on_kube_closed(void *ctx)
{
        struct fixture *w = ctx;

        w->n_closed++;
        fake_cluster_close(w->api);
}

static void on_closed(void *ctx)
{
        struct fixture *w = ctx;

        if (++w->n_closed == 3)
                kube_close(w->k, on_kube_closed, w);
}

static void on_writer_closed(void *ctx)
{
        struct fixture *w = ctx;

        cr_sync_close(TAKE(w->sync), on_closed, w);
        events_close(w->events, on_closed, w);
        informer_close(TAKE(w->pools), on_closed, w);
}

static void fixture_close(struct fixture *w)
{
        cr_sync_stop(w->sync);
        writer_close(w->writer, on_writer_closed, w);
        fake_finish_loop(&w->loop);
        ck_assert_uint_eq(w->n_closed, 4);
}

/* Users try editing a status by hand. If the revert took a minute, they would conclude that it never
 * happens. */
TEST(drift_is_reverted_immediately)
{
        struct fixture w;

        fixture_open(&w, 60000);
        put(&w, 9);
        w.expected_writes = 2;
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        fixture_close(&w);
}

TEST(repeated_drift_is_rate_limited)
{
        struct fixture w;
        uint64_t reverted_ms;

        fixture_open(&w, 2500);
        put(&w, 9);
        w.expected_writes = 2;
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        reverted_ms = uv_now(&w.loop);
        fake_run_for(&w.loop, 100); /* Let the watch deliver the write. */
        put(&w, 9);
        fake_run_for(&w.loop, 1500);
        ck_assert_uint_eq(n_writes(&w), 2);
        w.expected_writes = 3;
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        ck_assert_uint_ge(uv_now(&w.loop) - reverted_ms, 2400);
        fake_run_for(&w.loop, 300);
        ck_assert_int_eq(json_at(fake_cluster_get(w.api, "ipaddresspools", "lb", "p"), "status.assignedIPv4")
                                 ->valueint,
                1);
        fixture_close(&w);
}

/* Repeated drift has rate-limited an object, which is then replaced by a new object of the same name. The
 * first status write of the new object must not wait for that limit. */
TEST(recreated_object_is_not_rate_limited)
{
        struct fixture w;

        fixture_open(&w, 60000);
        put(&w, 9);
        w.expected_writes = 2;
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        fake_run_for(&w.loop, 100); /* Let the watch deliver the write. */
        put(&w, 9);
        fake_run_for(&w.loop, 500);
        ck_assert_uint_eq(n_writes(&w), 2);
        put_as(&w, "p", "second", 9);
        w.expected_writes = 3;
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        fixture_close(&w);
}

TEST(desired_change_is_written_promptly)
{
        struct fixture w;

        fixture_open(&w, 0);
        put(&w, 9);
        fake_run_for(&w.loop, 300);
        w.desired = 2;
        w.expected_writes = 2;
        cr_sync_enqueue(w.sync, "p", true);
        ck_assert(fake_run_until(&w.loop, has_written, &w));
        fixture_close(&w);
}

TEST(desired_change_bypasses_drift_limit)
{
        struct fixture w;

        fixture_open(&w, 0);
        for (int i = 0; i < 2; i++) {
                put(&w, 9);
                fake_run_for(&w.loop, 3000);
        }
        ck_assert_uint_eq(n_writes(&w), 2);
        w.desired = 2;
        cr_sync_enqueue(w.sync, "p", true);
        fake_run_for(&w.loop, 1000);
        ck_assert_uint_eq(n_writes(&w), 3);
        fixture_close(&w);
}

/* Enqueueing an object whose status is already correct causes no write. */
TEST(correct_status_is_not_rewritten)
{
        struct fixture w;

        fixture_open(&w, 0);
        for (unsigned i = 0; i < 5; i++) {
                cr_sync_enqueue(w.sync, "p", true);
                fake_run_for(&w.loop, 300);
        }
        ck_assert_uint_eq(n_writes(&w), 1);
        fixture_close(&w);
}

static int64_t stored_count(const struct fixture *w, const char *name)
{
        return json_at(fake_cluster_get(w->api, "ipaddresspools", "lb", name), "status.assignedIPv4")
                ->valueint;
}

/* Writes are denied for half a minute (case 0) or permanently (case 1). Only the permanent denial is
 * logged. */
TEST(only_persistent_denial_is_logged, .rows = 2)
{
        FILE *log = tmpfile();
        struct fixture w;
        unsigned n;

        fixture_open(&w, 0);
        ck_assert_ptr_nonnull(log);
        log_set_fd(fileno(log));
        ck_assert_int_eq(log_set_level("warn"), 0);
        w.write_fault = 403;
        w.desired = 2;
        cr_sync_enqueue(w.sync, "p", true);
        fake_run_for(&w.loop, 28000);
        ck_assert_uint_eq(unit_count_log_lines(log, "no RBAC permission to write the status"), 0);
        if (_i == 0) {
                w.write_fault = 0;
                fake_run_for(&w.loop, 6000);
                ck_assert_int_eq(stored_count(&w, "p"), 2);
        }
        /* A permission that worked earlier takes a long time to be confirmed as missing. */
        fake_run_for(&w.loop, 15 * 60000);
        ck_assert_uint_eq(unit_count_log_lines(log, "no RBAC permission to write the status"), (unsigned)_i);
        n = n_writes(&w);
        fake_run_for(&w.loop, 9 * 60000);
        ck_assert_uint_le(n_writes(&w) - n, 1);
        ck_assert_int_eq(log_set_level("none"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
        fixture_close(&w);
}

static const int denials[] = { FAKE_CLUSTER_WEBHOOK_403, FAKE_CLUSTER_POLICY_403, FAKE_CLUSTER_POLICY_422,
        FAKE_CLUSTER_SCHEMA_422 };

/* An admission webhook, a policy or an invalid spec blocks the writes to one object. An event is recorded on
 * that object, and other objects are written as usual. */
TEST(rejection_affects_only_one_object, .rows = ARRAY_LEN(denials))
{
        struct fixture w;
        unsigned n;

        fixture_open(&w, 0);
        put_as(&w, "q", "other", 1);
        w.write_fault = denials[_i];
        w.fault_name = "p";
        w.desired = 2;
        cr_sync_enqueue(w.sync, "p", true);
        for (int i = 0; i < 30; i++) { /* The rejections must not delay writes to the other object. */
                fake_run_for(&w.loop, 30000);
                w.desired++;
                cr_sync_enqueue(w.sync, "q", true);
                fake_run_for(&w.loop, 3000);
                ck_assert_int_eq(stored_count(&w, "q"), w.desired);
        }
        ck_assert_int_eq(stored_count(&w, "p"), 1);
        ck_assert_uint_eq(fake_cluster_requests(w.api, "POST", "events"), 1);
        n = n_writes(&w);
        w.write_fault = 0;
        fake_run_for(&w.loop, 61000);
        ck_assert_int_eq(stored_count(&w, "p"), w.desired);
        ck_assert_uint_eq(n_writes(&w), n + 1);
        fixture_close(&w);
}

/* An admission webhook is down twice for a moment, and then for a minute. */
TEST(only_persistent_failure_is_reported)
{
        static const unsigned outages_ms[] = { 3000, 3000, 60000 };
        FILE *log = tmpfile();
        struct fixture w;

        fixture_open(&w, 0);
        ck_assert_int_eq(log_set_level("warn"), 0);
        log_set_fd(fileno(log));
        for (size_t i = 0; i < ARRAY_LEN(outages_ms); i++) {
                const bool is_persistent = outages_ms[i] > 10000;

                w.write_fault = 500;
                w.desired++;
                cr_sync_enqueue(w.sync, "p", true);
                fake_run_for(&w.loop, outages_ms[i]);
                w.write_fault = 0;
                fake_run_for(&w.loop, 65000);
                ck_assert_int_eq(stored_count(&w, "p"), w.desired);
                ck_assert_uint_eq(fake_cluster_requests(w.api, "POST", "events"), is_persistent);
                ck_assert_uint_eq(unit_count_log_lines(log, "made-up 500"), is_persistent);
        }
        fixture_close(&w);
        log_set_fd(2);
        ck_assert_int_eq(fclose(log), 0);
}

/* The cost of an enqueue does not depend on the number of queued items. This matters because a new Service
 * can enqueue all pools at once. */
TEST(enqueue_does_not_scan_all_items)
{
        struct fixture w;
        char name[16];
        double began, took;

        fixture_open(&w, 0);
        began = unit_cpu_s();
        for (int i = 0; i < 30000; i++) {
                (void)snprintf(name, sizeof(name), "x%d", i);
                cr_sync_enqueue(w.sync, name, true);
        }
        took = unit_cpu_s() - began;
        /* Typically 0.05 s; about 10 s if each enqueue scans all items. */
        ck_assert_msg(took < 1, "%.2f s", took);
        fixture_close(&w);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 30);
