/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for l2status and l2sweep against a fake API server: which requests create, adopt, repair and delete
 * ServiceL2Status objects. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/runtime/log.h"
#include "speaker/status/l2status.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define STATES "/apis/metallb.io/v1beta1/namespaces/lb/servicel2statuses"
#define POST   "POST servicel2statuses; "
#define PATCH  "PATCH servicel2statuses/status; "
#define CREATE POST PATCH
#define SWEEP  "DELETE servicel2statuses; "

struct rig {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct l2status_writer *writer;
        const char *node;
        unsigned n_closed;
        const char *want; /* The sequence of writes that has_written() waits for. */
        size_t want_count;
        char read[64];
        unsigned want_reads;
        unsigned keep_ms;
        char told[128]; /* The Service names passed to on_new_announcement(). */
};

static void on_closed(void *ctx)
{
        struct rig *r = ctx;

        r->n_closed++;
}

static void on_new(void *ctx, const char *ns, const char *name)
{
        struct rig *r = ctx;
        size_t len = strlen(r->told);

        ck_assert_str_eq(ns, "default");
        (void)snprintf(r->told + len, sizeof(r->told) - len, "%s ", name);
}

static struct l2status_conf conf_of(struct rig *r)
{
        return (struct l2status_conf){ .kube = r->kube,
                .ns = "lb",
                .node = r->node,
                .sweep_delay_ms = 50,
                .retain_ms = r->keep_ms,
                .on_new_announcement = on_new,
                .ctx = r };
}

static void rig_init(struct rig *r, const char *node)
{
        struct kube_conf conf = { 0 };

        *r = (struct rig){ .node = node };
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->api = fake_kube_new(&r->loop);
        conf.server = strdup(fake_kube_url(r->api));
        ck_assert_int_eq(kube_new(&r->kube, &r->loop, &conf, NULL, NULL, NULL), 0);
        kube_conf_fini(&conf);
}

static void rig_start(struct rig *r)
{
        const struct l2status_conf conf = conf_of(r);

        ck_assert_int_eq(l2status_new(&r->writer, &conf), 0);
}

static bool one_closed(void *ctx)
{
        return ((struct rig *)ctx)->n_closed == 1;
}

static void rig_stop(struct rig *r)
{
        r->n_closed = 0;
        l2status_close(r->writer, on_closed, r);
        ck_assert(fake_run_until(&r->loop, one_closed, r));
        r->writer = NULL;
}

static void rig_fini(struct rig *r)
{
        if (r->writer)
                rig_stop(r);
        kube_close(r->kube, on_closed, r);
        fake_kube_close(r->api);
        fake_finish_loop(&r->loop);
}

static bool has_written(void *ctx)
{
        struct rig *r = ctx;

        return strcmp(fake_kube_writes(r->api), r->want) == 0;
}

/* The sweep runs concurrently with the creation of the object, so their writes may come in any order. */
static bool has_created_and_swept(void *ctx)
{
        const char *got = fake_kube_writes(((struct rig *)ctx)->api);

        return strcmp(got, CREATE SWEEP) == 0 || strcmp(got, POST SWEEP PATCH) == 0 ||
                strcmp(got, SWEEP CREATE) == 0;
}

static void expect_created_and_swept(struct rig *r)
{
        ck_assert_msg(
                fake_run_until(&r->loop, has_created_and_swept, r), "wrote \"%s\"", fake_kube_writes(r->api));
        fake_run_for(&r->loop, 150);
        ck_assert_msg(has_created_and_swept(r), "wrote \"%s\"", fake_kube_writes(r->api));
        fake_kube_reset_writes(r->api);
}

/* Waits for exactly the writes in @want, and checks that no more follow for a while. */
static void expect_writes(struct rig *r, const char *want)
{
        r->want = want;
        ck_assert_msg(fake_run_until(&r->loop, has_written, r), "wrote \"%s\", not \"%s\"",
                fake_kube_writes(r->api), want);
        fake_run_for(&r->loop, 150);
        ck_assert_str_eq(fake_kube_writes(r->api), want);
        fake_kube_reset_writes(r->api);
}

static bool has_count(void *ctx)
{
        struct rig *r = ctx;

        return fake_kube_count(r->api, STATES) == r->want_count;
}

static const char *status(struct rig *r, size_t i, const char *path)
{
        return json_str_at(fake_kube_at(r->api, STATES, i), path, "(none)");
}

static const char *label(struct rig *r, size_t i, const char *key)
{
        const char *v = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                json_at(fake_kube_at(r->api, STATES, i), "metadata.labels"), key));

        return v ? v : "(none)";
}

static void announce(struct rig *r, const char *name, const char *interface)
{
        ck_assert_int_eq(l2status_announce(r->writer, "default", name, &interface, interface ? 1 : 0), 0);
}

static void put_state(
        struct rig *r, const char *object, const char *node, const char *service, const char *more)
{
        char json[1024];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/node\":\"%s\","
                "\"metallb.io/service-name\":\"%s\",\"metallb.io/service-namespace\":\"default\"}%s}}",
                object, node, service, more);
        fake_kube_put(r->api, STATES, json);
}

#define STATUS(node, service) \
        "},\"status\":{\"node\":\"" node "\",\"serviceName\":\"" service "\",\"serviceNamespace\":\"default\""

/* ---- tests ---- */

START_TEST(one_object_for_each_service)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        l2status_set_owner(r.writer, "speaker-x", "pod-uid");
        announce(&r, "web", NULL);
        expect_writes(&r, ""); /* Nothing is written before l2status_start(). */
        l2status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 1);
        ck_assert(strncmp(status(&r, 0, "metadata.name"), "l2-", 3) == 0);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        ck_assert_str_eq(status(&r, 0, "status.serviceNamespace"), "default");
        ck_assert_ptr_null(json_at(fake_kube_at(r.api, STATES, 0), "status.interfaces"));
        ck_assert_str_eq(label(&r, 0, "metallb.io/node"), "n1");
        ck_assert(l2status_exists(r.writer, "default", "web"));
        announce(&r, "web", NULL);
        expect_writes(&r, "");

        announce(&r, "web", "eth0");
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(
                                             json_at(fake_kube_at(r.api, STATES, 0), "status.interfaces"), 0),
                                 "name", ""),
                "eth0");
        announce(&r, "web", NULL);
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        ck_assert_ptr_null(json_at(fake_kube_at(r.api, STATES, 0), "status.interfaces"));

        l2status_withdraw(r.writer, "default", "web");
        /* This holds even before the object has been deleted. */
        ck_assert(!l2status_exists(r.writer, "default", "web"));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 0);
        ck_assert(!l2status_exists(r.writer, "default", "web"));
        l2status_withdraw(r.writer, "default", "never");
        expect_writes(&r, "");
        rig_fini(&r);
}
END_TEST

START_TEST(taken_over_after_a_restart)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        put_state(&r, "l2-b", "n1", "gone", STATUS("n1", "gone"));
        put_state(
                &r, "l2-c", "n1", "old", ",\"ownerReferences\":[{\"uid\":\"old-pod\"}]" STATUS("n1", "old"));
        put_state(&r, "l2-d", "n2", "other", STATUS("n2", "other"));
        rig_start(&r);
        announce(&r, "web", NULL);
        announce(&r, "old", NULL);
        fake_run_for(&r.loop, 100);
        ck_assert(l2status_exists(r.writer, "default", "web"));
        ck_assert(!l2status_exists(r.writer, "default", "other"));
        l2status_start(r.writer);
        expect_writes(&r, "DELETE servicel2statuses; ");
        l2status_set_owner(r.writer, "speaker-y", "new-pod");
        expect_writes(&r, "PATCH servicel2statuses; PATCH servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 3);
        ck_assert_ptr_null(fake_kube_get(r.api, STATES, "l2-b"));
        ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(json_at(fake_kube_get(r.api, STATES, "l2-c"),
                                                                "metadata.ownerReferences"),
                                             0),
                                 "uid", ""),
                "new-pod");
        rig_fini(&r);
}
END_TEST

/* An object left by an upstream MetalLB speaker is kept and completed. Case 0 is MetalLB 0.14.5, whose status
 * does not name the Service. */
START_TEST(what_metallb_left_is_taken_over)
{
#define THEIRS \
        ",\"generateName\":\"l2-\",\"ownerReferences\":[{\"kind\":\"Pod\",\"name\":\"speaker-x\",\"uid\":\"theirs\"}]"
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-x7kqz", "n1", "web",
                _i == 0 ? THEIRS "},\"status\":{\"node\":\"n1\"" : THEIRS STATUS("n1", "web"));
        rig_start(&r);
        l2status_set_owner(r.writer, "speaker-y", "ours");
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, _i == 0 ? "PATCH servicel2statuses; " PATCH : "PATCH servicel2statuses; ");
        ck_assert_str_eq(status(&r, 0, "metadata.name"), "l2-x7kqz");
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        rig_fini(&r);
}
END_TEST

static bool is_known(void *ctx)
{
        return l2status_is_synced(((struct rig *)ctx)->writer);
}

/* Services may be announced before the list of an earlier speaker's objects has arrived. */
START_TEST(says_what_is_new)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        rig_start(&r);
        announce(&r, "web", NULL);
        announce(&r, "fresh", NULL);
        announce(&r, "short", NULL);
        l2status_withdraw(r.writer, "default", "short");
        ck_assert(!l2status_is_synced(r.writer));
        ck_assert(fake_run_until(&r.loop, is_known, &r));
        ck_assert_str_eq(r.told, "fresh ");
        /* After the sync, callers use l2status_exists() and the callback is not called. */
        announce(&r, "later", NULL);
        fake_run_for(&r.loop, 100);
        ck_assert_str_eq(r.told, "fresh ");
        rig_fini(&r);
}
END_TEST

/* After a restart, the speaker takes its addresses back one by one. Their existing objects must be neither
 * deleted nor recreated meanwhile. */
START_TEST(keeps_for_a_while)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        put_state(&r, "l2-b", "n1", "gone", STATUS("n1", "gone"));
        put_state(&r, "l2-c", "n1", "moved", STATUS("n1", "moved"));
        r.keep_ms = 3000;
        rig_start(&r);
        l2status_start(r.writer);
        expect_writes(&r, "");
        announce(&r, "web", NULL);
        announce(&r, "moved", NULL);
        /* A Service that this process withdraws has its object deleted immediately. */
        l2status_withdraw(r.writer, "default", "moved");
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert(l2status_exists(r.writer, "default", "web"));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, STATES, "l2-b"));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_ptr_null(fake_kube_get(r.api, STATES, "l2-b"));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, STATES, "l2-a"));
        rig_fini(&r);
}
END_TEST

static const struct {
        int status;
        unsigned times;
        bool is_known; /* Expected result of l2status_is_synced() after 15 s. */
        const char *told;
        unsigned logged;
} without[] = {
        /* The CRD is not installed, so every announcement counts as new. */
        { 404, 1000, true, "web new ", 1 },
        { 403, 6, true, "new ", 0 }, /* A transient denial by an API server that has just started. */
        { 403, 1000, false, "web new ", 1 }, /* The permission is missing, which takes a while to confirm. */
};

START_TEST(says_so_without_the_kind)
{
        FILE *log = tmpfile();
        struct rig r;

        rig_init(&r, "n1");
        log_set_fd(fileno(log));
        fake_kube_open_authorized_watch(r.kube);
        put_state(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        fake_kube_fail(r.api, "GET", STATES, without[_i].status, without[_i].times);
        rig_start(&r);
        announce(&r, "web", NULL);
        announce(&r, "new", NULL);
        fake_run_for(&r.loop, 15000);
        ck_assert(l2status_is_synced(r.writer) == without[_i].is_known);
        fake_run_for(&r.loop, 45000);
        ck_assert(l2status_is_synced(r.writer));
        ck_assert_str_eq(r.told, without[_i].told);
        ck_assert_uint_eq(unit_count_log_lines(log, "cannot be kept"), without[_i].logged);
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        rig_fini(&r);
}
END_TEST

/* Writes are denied for a while (case 0) or permanently (case 1). Only the permanent denial is logged. */
START_TEST(only_a_missing_right_is_said)
{
        FILE *log = tmpfile();
        struct rig r;

        rig_init(&r, "n1");
        log_set_fd(fileno(log));
        rig_start(&r);
        announce(&r, "web", NULL);
        fake_kube_fail(r.api, "POST", "servicel2statuses", 403, _i == 0 ? 3 : 1000);
        l2status_start(r.writer);
        fake_run_for(&r.loop, 10 * 60000);
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), _i == 0);
        ck_assert_uint_eq(unit_count_log_lines(log, "rbac.create=true"), (unsigned)_i);
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        rig_fini(&r);
}
END_TEST

START_TEST(mended_when_touched)
{
        struct rig r;
        char name[64];

        rig_init(&r, "n1");
        rig_start(&r);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, CREATE);
        fake_kube_remove(r.api, STATES, "lb", status(&r, 0, "metadata.name"));
        expect_writes(&r, CREATE);

        (void)snprintf(name, sizeof(name), "%s", status(&r, 0, "metadata.name"));
        put_state(&r, name, "n1", "web", STATUS("n1", "web") ",\"interfaces\":[{\"name\":\"eth9\"}]");
        expect_writes(&r, "PATCH servicel2statuses/status; ");

        /* If an immutable field is wrong, the object is recreated. */
        put_state(&r, name, "n1", "web", STATUS("n7", "web"));
        expect_writes(&r, "DELETE servicel2statuses; " CREATE);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");

        /* A duplicate object for the same Service is deleted. */
        put_state(&r, "l2-second", "n1", "web", STATUS("n1", "web"));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 1);
        ck_assert_ptr_null(fake_kube_get(r.api, STATES, "l2-second"));

        /* The object is relabeled for a Service that this node does not announce. */
        (void)snprintf(name, sizeof(name), "%s", status(&r, 0, "metadata.name"));
        put_state(&r, name, "n1", "api", STATUS("n1", "web"));
        r.want_count = 1;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        fake_run_for(&r.loop, 300);
        ck_assert_str_eq(label(&r, 0, "metallb.io/service-name"), "web");
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 1);
        rig_fini(&r);
}
END_TEST

static bool has_read(void *ctx)
{
        struct rig *r = ctx;

        return fake_kube_reads(r->api, r->read) >= r->want_reads;
}

/* The watch lags behind the responses. That must not cause any write to be repeated. */
START_TEST(a_slow_watch)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        fake_run_for(&r.loop, 100);
        fake_kube_pause_watches(r.api, true);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, CREATE);
        announce(&r, "web", "eth0"); /* This write waits until the created object has been observed. */
        expect_writes(&r, "");
        fake_kube_pause_watches(r.api, false);
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        fake_kube_pause_watches(r.api, true);
        l2status_withdraw(r.writer, "default", "web");
        expect_writes(&r, "DELETE servicel2statuses; ");
        announce(&r, "web", NULL);
        expect_writes(&r, "");
        fake_kube_pause_watches(r.api, false);
        expect_writes(&r, CREATE);
        rig_fini(&r);
}
END_TEST

START_TEST(what_others_left_is_removed_once)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        put_state(&r, "l2-alive", "n2", "api", STATUS("n2", "api"));
        rig_start(&r);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_created_and_swept(&r);
        ck_assert_ptr_null(fake_kube_get(r.api, STATES, "l2-dead"));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, STATES, "l2-alive"));
        ck_assert_uint_eq(fake_kube_reads(r.api, "service-name%20in"), 1);

        /* Another node that also claims the Service recreates its object. It is not deleted again, which
         * avoids a write loop. */
        put_state(&r, "l2-quarrel", "n2", "web", STATUS("n2", "web"));
        fake_run_for(&r.loop, 300);
        expect_writes(&r, "");
        rig_fini(&r);
}
END_TEST

START_TEST(a_failed_sweep_is_done_again)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        rig_start(&r);
        announce(&r, "web", NULL);
        fake_kube_fail(r.api, "GET", "service-name%20in", 500, 1);
        l2status_start(r.writer);
        expect_created_and_swept(&r);
        (void)snprintf(r.read, sizeof(r.read), "resourceVersion=0&labelSelector");
        r.want_reads = 2;
        ck_assert(has_read(&r));
        rig_fini(&r);
}
END_TEST

START_TEST(a_hundred_at_a_time)
{
        struct rig r;
        char name[32];

        rig_init(&r, "n1");
        rig_start(&r);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "web-%d", i);
                announce(&r, name, "eth0");
        }
        put_state(&r, "l2-dead", "n2", "web-7", STATUS("n2", "web-7"));
        l2status_start(r.writer);
        (void)snprintf(r.read, sizeof(r.read), "resourceVersion=0&labelSelector");
        r.want_reads = 1;
        ck_assert(fake_run_until(&r.loop, has_read, &r));
        /* There are too many Services to select by name. */
        ck_assert_uint_eq(fake_kube_reads(r.api, "service-name%20in"), 0);
        r.want_count = 100;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        fake_run_for(&r.loop, 300);
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), 100);
        for (size_t i = 0; i < 100; i++)
                ck_assert_str_eq(status(&r, i, "status.node"), "n1");
        fake_kube_reset_writes(r.api);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "web-%d", i);
                l2status_withdraw(r.writer, "default", name);
        }
        r.want_count = 0;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        rig_fini(&r);
}
END_TEST

START_TEST(long_node_names)
{
        static const char node[] = "node.with-a-name.that-is.longer.than-any-label.may-be.example.com.x";
        struct rig r;

        rig_init(&r, node);
        rig_start(&r);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_uint_eq(strlen(label(&r, 0, "metallb.io/node")), 63);
        ck_assert_str_eq(status(&r, 0, "status.node"), node);
        rig_stop(&r);
        rig_start(&r); /* A restarted writer finds the object again. */
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, "");
        ck_assert(l2status_exists(r.writer, "default", "web"));
        rig_fini(&r);
}
END_TEST

/* The CRD of MetalLB 0.14 has no status fields for the Service, so only the labels identify it. */
START_TEST(kinds_without_the_service)
{
        static const char *const pruned[] = { "serviceName", "serviceNamespace", NULL };
        struct rig r;

        rig_init(&r, "n1");
        fake_kube_prune(r.api, pruned);
        rig_start(&r);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "(none)");
        announce(&r, "web", "eth0");
        expect_writes(&r, PATCH);
        rig_stop(&r);

        fake_kube_prune(r.api, NULL); /* An upgrade installs the newer CRD together with the new speaker. */
        rig_start(&r);
        announce(&r, "web", "eth0");
        l2status_start(r.writer);
        expect_writes(&r, PATCH);
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        ck_assert_str_eq(status(&r, 0, "status.serviceNamespace"), "default");
        rig_fini(&r);
}
END_TEST

static const struct {
        const char *method, *target;
        int status;
        const char *writes;
} failures[] = {
        { "POST", "servicel2statuses", 500, "POST servicel2statuses; " CREATE },
        { "POST", "servicel2statuses", 429, "POST servicel2statuses; " CREATE },
        { "POST", "servicel2statuses", 409, "POST servicel2statuses; " CREATE },
        { "POST", "servicel2statuses", 403, "POST servicel2statuses; " CREATE },
        { "PATCH", "status", 500, CREATE "PATCH servicel2statuses/status; " },
        { "PATCH", "status", 403, CREATE "PATCH servicel2statuses/status; " },
};

static const int refusals[] = { 422, FAKE_KUBE_WEBHOOK_403 };

START_TEST(tries_again)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        announce(&r, "web", NULL);
        fake_kube_fail(r.api, failures[_i].method, failures[_i].target, failures[_i].status, 1);
        l2status_start(r.writer);
        expect_writes(&r, failures[_i].writes);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        rig_fini(&r);
}
END_TEST

START_TEST(a_refused_object_hurts_only_itself)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        fake_kube_fail(r.api, "POST", "servicel2statuses", refusals[_i], 1);
        announce(&r, "bad", NULL);
        l2status_start(r.writer);
        expect_writes(&r, "POST servicel2statuses; ");
        announce(&r, "good", NULL);
        expect_writes(&r, CREATE);
        fake_kube_fail(r.api, "POST", "servicel2statuses", refusals[_i], 1);
        announce(&r, "bad", NULL); /* Announcing again retries the write immediately. */
        expect_writes(&r, "POST servicel2statuses; ");
        fake_run_for(&r.loop, 9 * 60000);
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        /* After ten minutes the write is retried, in case the policy has changed. */
        fake_run_for(&r.loop, 60000);
        expect_writes(&r, CREATE);
        rig_fini(&r);
}
END_TEST

/* A policy reverts the write: the response reports success, but the object is unchanged. */
START_TEST(what_is_undone_is_not_written_without_end)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        fake_kube_fail(r.api, "PATCH", "status", 200, 50);
        announce(&r, "web", NULL);
        l2status_start(r.writer);
        expect_writes(&r, CREATE PATCH);
        fake_kube_fail(r.api, "PATCH", "", 0, 0);
        if (_i == 0) {
                announce(&r, "web", NULL); /* Announcing again retries the write immediately. */
        } else {
                fake_run_for(&r.loop, 9 * 60000);
                ck_assert_str_eq(fake_kube_writes(r.api), "");
                /* After ten minutes the write is retried, in case the policy was removed. */
                fake_run_for(&r.loop, 60000);
        }
        expect_writes(&r, PATCH);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        rig_fini(&r);
}
END_TEST

/* The ten-minute retry timer of a rejected object fires while a write to another object is in flight. That
 * write is then reverted, and must not be repeated. */
START_TEST(mercy_is_not_for_what_is_under_way)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        fake_kube_fail(r.api, "POST", "servicel2statuses", 422, 1);
        announce(&r, "bad", NULL);
        l2status_start(r.writer);
        expect_writes(&r, POST);
        l2status_withdraw(r.writer, "default", "bad");
        announce(&r, "web", NULL);
        expect_writes(&r, CREATE);
        for (int s = 0; s < 597; s += 3) /* Use small steps, because one long run may overshoot. */
                fake_run_for(&r.loop, 3000);
        fake_kube_fail(r.api, "PATCH", "status", 200, 50);
        announce(&r, "web", "eth1");
        (void)poll(NULL, 0, 5000); /* Advance the clock without running the loop. */
        expect_writes(&r, PATCH);
        rig_fini(&r);
}
END_TEST

/* A Service is withdrawn, and in even cases announced again, while requests are in flight. The API must end
 * up matching the last call. */
START_TEST(minds_change_at_any_step)
{
        struct rig r;

        rig_init(&r, "n1");
        rig_start(&r);
        l2status_start(r.writer);
        announce(&r, "web", NULL);
        for (int i = 0; i < _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        l2status_withdraw(r.writer, "default", "web");
        for (int i = 0; i < 10 + _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        if (_i % 2 == 0)
                announce(&r, "web", "eth1");
        fake_run_for(&r.loop, 200);
        ck_assert_uint_eq(fake_kube_count(r.api, STATES), _i % 2 == 0);
        if (_i % 2 == 0)
                ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        rig_fini(&r);
}
END_TEST

START_TEST(closes_at_any_step)
{
        struct rig r;

        rig_init(&r, "n1");
        put_state(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        put_state(&r, "l2-gone", "n1", "gone", STATUS("n1", "gone"));
        rig_start(&r);
        l2status_set_owner(r.writer, "p", "u");
        announce(&r, "web", "eth0");
        announce(&r, "api", NULL);
        l2status_start(r.writer);
        for (int i = 0; i < _i * 3; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        rig_fini(&r);
}
END_TEST

START_TEST(survives_no_memory_at_birth)
{
        struct rig r;
        unsigned n;

        rig_init(&r, "n1");
        for (n = 0;; n++) {
                const struct l2status_conf conf = conf_of(&r);
                bool failed;
                int code;

                r.writer = NULL;
                alloc_fault_arm(n);
                code = l2status_new(&r.writer, &conf);
                failed = alloc_fault_disarm();
                ck_assert_int_eq(code, failed ? -ENOMEM : 0);
                if (code == 0)
                        rig_stop(&r);
                if (!failed)
                        break;
        }
        ck_assert_uint_gt(n, 3);
        rig_fini(&r);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("l2status");
        TCase *tc = tcase_create("l2status");

        tcase_set_timeout(tc, 60);
        tcase_add_test(tc, one_object_for_each_service);
        tcase_add_test(tc, taken_over_after_a_restart);
        tcase_add_loop_test(tc, what_metallb_left_is_taken_over, 0, 2);
        tcase_add_test(tc, says_what_is_new);
        tcase_add_test(tc, keeps_for_a_while);
        tcase_add_loop_test(tc, says_so_without_the_kind, 0, (int)ARRAY_LEN(without));
        tcase_add_loop_test(tc, only_a_missing_right_is_said, 0, 2);
        tcase_add_test(tc, mended_when_touched);
        tcase_add_test(tc, a_slow_watch);
        tcase_add_test(tc, what_others_left_is_removed_once);
        tcase_add_test(tc, a_failed_sweep_is_done_again);
        tcase_add_test(tc, a_hundred_at_a_time);
        tcase_add_test(tc, long_node_names);
        tcase_add_test(tc, kinds_without_the_service);
        tcase_add_loop_test(tc, tries_again, 0, (int)ARRAY_LEN(failures));
        tcase_add_loop_test(tc, what_is_undone_is_not_written_without_end, 0, 2);
        tcase_add_test(tc, mercy_is_not_for_what_is_under_way);
        tcase_add_loop_test(tc, a_refused_object_hurts_only_itself, 0, (int)ARRAY_LEN(refusals));
        tcase_add_loop_test(tc, minds_change_at_any_step, 0, 20);
        tcase_add_loop_test(tc, closes_at_any_step, 0, 30);
        tcase_add_test(tc, survives_no_memory_at_birth);
        suite_add_tcase(s, tc);
        return unit_main_virtual(s);
}
