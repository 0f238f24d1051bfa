/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for service_status and status_sweep against a fake API server: which requests create, adopt, repair and delete
 * ServiceL2Status objects. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/base/json.h"
#include "common/runtime/log.h"
#include "speaker/layer2/status/l2status.h"
#include "speaker/status/service_status.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define SERVICE(service, created) \
        (&(struct object){ .ns = "default", .name = (service), .uid = "uid-1", .created_s = (created) })

#define L2STATUSES "/apis/metallb.io/v1beta1/namespaces/lb/servicel2statuses"
#define POST       "POST servicel2statuses; "
#define PATCH      "PATCH servicel2statuses/status; "
#define CREATE     POST PATCH
#define SWEEP      "DELETE servicel2statuses; "

struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct service_status_writer *writer;
        const char *node;
        unsigned n_closed;
        const char *want; /* The sequence of writes that has_written() waits for. */
        size_t want_count;
        char read[64];
        unsigned want_reads;
        unsigned retain_ms;
        bool is_shared;
        char notified[128]; /* The Service names passed to on_new_announcement(). */
};

static void on_closed(void *ctx)
{
        struct fixture *r = ctx;

        r->n_closed++;
}

static void on_new_announcement(void *ctx, const char *ns, const char *name)
{
        struct fixture *r = ctx;
        size_t len = strlen(r->notified);

        ck_assert_str_eq(ns, "default");
        (void)snprintf(r->notified + len, sizeof(r->notified) - len, "%s ", name);
}

static struct service_status_conf conf_of(struct fixture *r)
{
        return (struct service_status_conf){ .kube = r->kube,
                .kind = &l2status_kind,
                .is_exclusive = !r->is_shared,
                .warn = l2status_warn,
                .ns = "lb",
                .node = r->node,
                .sweep_delay_ms = 50,
                .retain_ms = r->retain_ms,
                .on_new_announcement = on_new_announcement,
                .ctx = r };
}

static void fixture_init(struct fixture *r, const char *node)
{
        *r = (struct fixture){ .node = node };
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->api = fake_kube_new(&r->loop);
        r->kube = connect_kube(&r->loop, fake_kube_url(r->api), nullptr, nullptr);
}

static void fixture_start(struct fixture *r)
{
        const struct service_status_conf conf = conf_of(r);

        ck_assert_int_eq(service_status_new(&r->writer, &conf), 0);
}

static bool one_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed == 1;
}

static void fixture_stop(struct fixture *r)
{
        r->n_closed = 0;
        service_status_close(r->writer, on_closed, r);
        ck_assert(fake_run_until(&r->loop, one_closed, r));
        r->writer = nullptr;
}

static void fixture_fini(struct fixture *r)
{
        if (r->writer)
                fixture_stop(r);
        kube_close(r->kube, on_closed, r);
        fake_kube_close(r->api);
        fake_finish_loop(&r->loop);
}

static bool has_written(void *ctx)
{
        struct fixture *r = ctx;

        return strcmp(fake_kube_writes(r->api), r->want) == 0;
}

/* The sweep runs concurrently with the creation of the object, so their writes may come in any order. */
static bool has_created_and_swept(void *ctx)
{
        const char *got = fake_kube_writes(((struct fixture *)ctx)->api);

        return strcmp(got, CREATE SWEEP) == 0 || strcmp(got, POST SWEEP PATCH) == 0 ||
                strcmp(got, SWEEP CREATE) == 0;
}

static void expect_created_and_swept(struct fixture *r)
{
        ck_assert_msg(
                fake_run_until(&r->loop, has_created_and_swept, r), "wrote \"%s\"", fake_kube_writes(r->api));
        fake_run_for(&r->loop, 150);
        ck_assert_msg(has_created_and_swept(r), "wrote \"%s\"", fake_kube_writes(r->api));
        fake_kube_reset_writes(r->api);
}

/* Waits for exactly the writes in @want, and checks that no more follow for a while. */
static void expect_writes(struct fixture *r, const char *want)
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
        struct fixture *r = ctx;

        return fake_kube_count(r->api, L2STATUSES) == r->want_count;
}

static const char *status(struct fixture *r, size_t i, const char *path)
{
        return json_str_at(fake_kube_at(r->api, L2STATUSES, i), path, "(none)");
}

static const char *label(struct fixture *r, size_t i, const char *key)
{
        const char *v = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                json_at(fake_kube_at(r->api, L2STATUSES, i), "metadata.labels"), key));

        return v ? v : "(none)";
}

static const struct ip_pair no_ips;

static void announce(struct fixture *r, const char *name, const char *interface)
{
        service_status_announce(r->writer, SERVICE(name, 0), &no_ips, &interface, interface ? 1 : 0);
}

static void put_l2status(
        struct fixture *r, const char *object, const char *node, const char *service, const char *more)
{
        char json[1024];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/node\":\"%s\","
                "\"metallb.io/service-name\":\"%s\",\"metallb.io/service-namespace\":\"default\"}%s}}",
                object, node, service, more);
        fake_kube_put(r->api, L2STATUSES, json);
}

#define STATUS(node, service) \
        "},\"status\":{\"node\":\"" node "\",\"serviceName\":\"" service "\",\"serviceNamespace\":\"default\""

/* ---- tests ---- */

TEST(one_object_for_each_service)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        service_status_set_owner(r.writer, "speaker-x", "pod-uid");
        announce(&r, "web", nullptr);
        expect_writes(&r, ""); /* Nothing is written before service_status_start(). */
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 1);
        ck_assert(strncmp(status(&r, 0, "metadata.name"), "l2-", 3) == 0);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        ck_assert_str_eq(status(&r, 0, "status.serviceNamespace"), "default");
        ck_assert_ptr_null(json_at(fake_kube_at(r.api, L2STATUSES, 0), "status.interfaces"));
        ck_assert_str_eq(label(&r, 0, "metallb.io/node"), "n1");
        ck_assert(service_status_exists(r.writer, SERVICE("web", 0)));
        announce(&r, "web", nullptr);
        expect_writes(&r, "");

        announce(&r, "web", "eth0");
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        ck_assert_str_eq(
                json_str_at(cJSON_GetArrayItem(
                                    json_at(fake_kube_at(r.api, L2STATUSES, 0), "status.interfaces"), 0),
                        "name", ""),
                "eth0");
        announce(&r, "web", nullptr);
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        ck_assert_ptr_null(json_at(fake_kube_at(r.api, L2STATUSES, 0), "status.interfaces"));

        service_status_withdraw(r.writer, "default", "web");
        /* This holds even before the object has been deleted. */
        ck_assert(!service_status_exists(r.writer, SERVICE("web", 0)));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 0);
        ck_assert(!service_status_exists(r.writer, SERVICE("web", 0)));
        service_status_withdraw(r.writer, "default", "never");
        expect_writes(&r, "");
        fixture_fini(&r);
}

static void announce_ips(struct fixture *r, const char *text, const char *writes)
{
        const struct ip_pair ips = ip_pair_parse(text, strlen(text));
        struct ip_pair stored;

        service_status_announce(r->writer, SERVICE("web", 0), &ips, nullptr, 0);
        expect_writes(r, writes);
        stored = status_read_ips(fake_kube_at(r->api, L2STATUSES, 0));
        ck_assert(ip_pair_equal(&stored, &ips));
}

/* In case 1, a speaker that names no IPs has left the object. */
TEST(object_names_the_announced_ips, .rows = 2)
{
        struct fixture r;

        fixture_init(&r, "n1");
        if (_i == 1)
                put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        fixture_start(&r);
        service_status_start(r.writer);
        announce_ips(&r, "fd00::1", _i == 0 ? CREATE : "PATCH servicel2statuses; ");
        announce_ips(&r, "fd00::1", "");
        announce_ips(&r, "10.0.0.1,fd00::1", "PATCH servicel2statuses; ");
        announce_ips(&r, "10.0.0.2", "PATCH servicel2statuses; ");
        fixture_fini(&r);
}

TEST(adopts_objects_after_restart)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        put_l2status(&r, "l2-b", "n1", "gone", STATUS("n1", "gone"));
        put_l2status(
                &r, "l2-c", "n1", "old", ",\"ownerReferences\":[{\"uid\":\"old-pod\"}]" STATUS("n1", "old"));
        put_l2status(&r, "l2-d", "n2", "other", STATUS("n2", "other"));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        announce(&r, "old", nullptr);
        fake_run_for(&r.loop, 100);
        ck_assert(service_status_exists(r.writer, SERVICE("web", 0)));
        ck_assert(!service_status_exists(r.writer, SERVICE("other", 0)));
        service_status_start(r.writer);
        expect_writes(&r, "DELETE servicel2statuses; ");
        service_status_set_owner(r.writer, "speaker-y", "new-pod");
        expect_writes(&r, "PATCH servicel2statuses; PATCH servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 3);
        ck_assert_ptr_null(fake_kube_get(r.api, L2STATUSES, "l2-b"));
        ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(json_at(fake_kube_get(r.api, L2STATUSES, "l2-c"),
                                                                "metadata.ownerReferences"),
                                             0),
                                 "uid", ""),
                "new-pod");
        fixture_fini(&r);
}

/* An object left by an upstream MetalLB speaker is kept and completed. Case 0 is MetalLB 0.14.5, whose status
 * does not name the Service. */
TEST(adopts_legacy_speaker_objects, .rows = 2)
{
#define LEGACY_METADATA \
        ",\"generateName\":\"l2-\",\"ownerReferences\":[{\"kind\":\"Pod\",\"name\":\"speaker-x\",\"uid\":\"theirs\"}]"
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-x7kqz", "n1", "web",
                _i == 0 ? LEGACY_METADATA "},\"status\":{\"node\":\"n1\""
                        : LEGACY_METADATA STATUS("n1", "web"));
        fixture_start(&r);
        service_status_set_owner(r.writer, "speaker-y", "ours");
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, _i == 0 ? "PATCH servicel2statuses; " PATCH : "PATCH servicel2statuses; ");
        ck_assert_str_eq(status(&r, 0, "metadata.name"), "l2-x7kqz");
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        fixture_fini(&r);
}

static bool is_synced(void *ctx)
{
        return service_status_is_synced(((struct fixture *)ctx)->writer);
}

/* Services may be announced before the list of an earlier speaker's objects has arrived. */
TEST(notifies_new_announcements_after_sync)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        announce(&r, "fresh", nullptr);
        announce(&r, "short", nullptr);
        service_status_withdraw(r.writer, "default", "short");
        ck_assert(!service_status_is_synced(r.writer));
        ck_assert(fake_run_until(&r.loop, is_synced, &r));
        ck_assert_str_eq(r.notified, "fresh ");
        /* After the sync, callers use service_status_exists() and the callback is not called. */
        announce(&r, "later", nullptr);
        fake_run_for(&r.loop, 100);
        ck_assert_str_eq(r.notified, "fresh ");
        fixture_fini(&r);
}

/* After a restart, the speaker takes its addresses back one by one. Their existing objects must be neither
 * deleted nor recreated meanwhile. */
TEST(retains_earlier_objects_during_startup)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        put_l2status(&r, "l2-b", "n1", "gone", STATUS("n1", "gone"));
        put_l2status(&r, "l2-c", "n1", "moved", STATUS("n1", "moved"));
        r.retain_ms = 3000;
        fixture_start(&r);
        service_status_start(r.writer);
        expect_writes(&r, "");
        announce(&r, "web", nullptr);
        announce(&r, "moved", nullptr);
        /* A Service that this process withdraws has its object deleted immediately. */
        service_status_withdraw(r.writer, "default", "moved");
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert(service_status_exists(r.writer, SERVICE("web", 0)));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, L2STATUSES, "l2-b"));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_ptr_null(fake_kube_get(r.api, L2STATUSES, "l2-b"));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, L2STATUSES, "l2-a"));
        fixture_fini(&r);
}

static const struct {
        int status;
        unsigned times;
        bool is_synced; /* Expected result of service_status_is_synced() after 15 s. */
        const char *notified;
        unsigned logged;
} list_failures[] = {
        /* The CRD is not installed, so every announcement counts as new. */
        { 404, 1000, true, "web new ", 1 },
        { 403, 6, true, "new ", 0 }, /* A transient denial by an API server that has just started. */
        { 403, 1000, false, "web new ", 1 }, /* The permission is missing, which takes a while to confirm. */
};

TEST(logs_when_resource_is_unavailable, .rows = ARRAY_LEN(list_failures))
{
        FILE *log = tmpfile();
        struct fixture r;

        fixture_init(&r, "n1");
        log_set_fd(fileno(log));
        fake_kube_open_authorized_watch(r.kube);
        put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        fake_kube_fail(r.api, "GET", L2STATUSES, list_failures[_i].status, list_failures[_i].times);
        fixture_start(&r);
        announce(&r, "web", nullptr);
        announce(&r, "new", nullptr);
        fake_run_for(&r.loop, 15000);
        ck_assert(service_status_is_synced(r.writer) == list_failures[_i].is_synced);
        fake_run_for(&r.loop, 45000);
        ck_assert(service_status_is_synced(r.writer));
        ck_assert_str_eq(r.notified, list_failures[_i].notified);
        ck_assert_uint_eq(
                unit_count_log_lines(log, "cannot update ServiceL2Status"), list_failures[_i].logged);
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        fixture_fini(&r);
}

/* Writes are denied for a while (case 0) or permanently (case 1). Only the permanent denial is logged. */
TEST(only_persistent_denial_is_logged, .rows = 2)
{
        FILE *log = tmpfile();
        struct fixture r;

        fixture_init(&r, "n1");
        log_set_fd(fileno(log));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        fake_kube_fail(r.api, "POST", "servicel2statuses", 403, _i == 0 ? 3 : 1000);
        service_status_start(r.writer);
        fake_run_for(&r.loop, 10 * 60000);
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), _i == 0);
        ck_assert_uint_eq(unit_count_log_lines(log, "rbac.create=true"), (unsigned)_i);
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        fixture_fini(&r);
}

TEST(drift_is_reverted)
{
        struct fixture r;
        char name[64];

        fixture_init(&r, "n1");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        fake_kube_remove(r.api, L2STATUSES, "lb", status(&r, 0, "metadata.name"));
        expect_writes(&r, CREATE);

        (void)snprintf(name, sizeof(name), "%s", status(&r, 0, "metadata.name"));
        put_l2status(&r, name, "n1", "web", STATUS("n1", "web") ",\"interfaces\":[{\"name\":\"eth9\"}]");
        expect_writes(&r, "PATCH servicel2statuses/status; ");

        /* If an immutable field is wrong, the object is recreated. */
        put_l2status(&r, name, "n1", "web", STATUS("n7", "web"));
        expect_writes(&r, "DELETE servicel2statuses; " CREATE);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");

        /* A duplicate object for the same Service is deleted. */
        put_l2status(&r, "l2-second", "n1", "web", STATUS("n1", "web"));
        expect_writes(&r, "DELETE servicel2statuses; ");
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 1);
        ck_assert_ptr_null(fake_kube_get(r.api, L2STATUSES, "l2-second"));

        /* The object is relabeled for a Service that this node does not announce. */
        (void)snprintf(name, sizeof(name), "%s", status(&r, 0, "metadata.name"));
        put_l2status(&r, name, "n1", "api", STATUS("n1", "web"));
        r.want_count = 1;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        fake_run_for(&r.loop, 300);
        ck_assert_str_eq(label(&r, 0, "metallb.io/service-name"), "web");
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 1);
        fixture_fini(&r);
}

static bool has_read(void *ctx)
{
        struct fixture *r = ctx;

        return fake_kube_reads(r->api, r->read) >= r->want_reads;
}

/* The watch lags behind the responses. That must not cause any write to be repeated. */
TEST(slow_watch_causes_no_duplicate_writes)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        fake_run_for(&r.loop, 100);
        fake_kube_pause_watches(r.api, true);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        announce(&r, "web", "eth0"); /* This write waits until the created object has been observed. */
        expect_writes(&r, "");
        fake_kube_pause_watches(r.api, false);
        expect_writes(&r, "PATCH servicel2statuses/status; ");
        fake_kube_pause_watches(r.api, true);
        service_status_withdraw(r.writer, "default", "web");
        expect_writes(&r, "DELETE servicel2statuses; ");
        announce(&r, "web", nullptr);
        expect_writes(&r, "");
        fake_kube_pause_watches(r.api, false);
        expect_writes(&r, CREATE);
        fixture_fini(&r);
}

TEST(stale_objects_of_other_nodes_are_deleted_once)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        put_l2status(&r, "l2-alive", "n2", "api", STATUS("n2", "api"));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_created_and_swept(&r);
        ck_assert_ptr_null(fake_kube_get(r.api, L2STATUSES, "l2-dead"));
        ck_assert_ptr_nonnull(fake_kube_get(r.api, L2STATUSES, "l2-alive"));
        ck_assert_uint_eq(fake_kube_reads(r.api, "service-name%20in"), 1);

        /* Another node that also claims the Service recreates its object. It is not deleted again, which
         * avoids a write loop. */
        put_l2status(&r, "l2-quarrel", "n2", "web", STATUS("n2", "web"));
        fake_run_for(&r.loop, 300);
        expect_writes(&r, "");
        fixture_fini(&r);
}

static void expect_sweep_of(struct fixture *r, const char *first, const char *second)
{
        (void)snprintf(r->read, sizeof(r->read), "%%28%s%%2C%s%%29", first, second);
        r->want_reads = 1;
        ck_assert(fake_run_until(&r->loop, has_read, r));
}

TEST(sweep_names_only_the_newly_announced_services)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        announce(&r, "gone", nullptr);
        announce(&r, "api", nullptr);
        service_status_withdraw(r.writer, "default", "gone");
        service_status_start(r.writer);
        expect_sweep_of(&r, "api", "web");
        announce(&r, "zoo", nullptr);
        announce(&r, "db", nullptr);
        expect_sweep_of(&r, "db", "zoo");
        service_status_withdraw(r.writer, "default", "zoo");
        announce(&r, "zoo", nullptr);
        announce(&r, "mail", nullptr);
        expect_sweep_of(&r, "mail", "zoo");
        fixture_fini(&r);
}

TEST(failed_sweep_is_retried)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        fake_kube_fail(r.api, "GET", "service-name%20in", 500, 1);
        service_status_start(r.writer);
        expect_created_and_swept(&r);
        (void)snprintf(r.read, sizeof(r.read), "resourceVersion=0&labelSelector");
        r.want_reads = 2;
        ck_assert(has_read(&r));
        fixture_fini(&r);
}

TEST(handles_many_services_at_once)
{
        struct fixture r;
        char name[32];

        fixture_init(&r, "n1");
        fixture_start(&r);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "web-%d", i);
                announce(&r, name, "eth0");
        }
        put_l2status(&r, "l2-dead", "n2", "web-7", STATUS("n2", "web-7"));
        service_status_start(r.writer);
        (void)snprintf(r.read, sizeof(r.read), "resourceVersion=0&labelSelector");
        r.want_reads = 1;
        ck_assert(fake_run_until(&r.loop, has_read, &r));
        /* There are too many Services to select by name. */
        ck_assert_uint_eq(fake_kube_reads(r.api, "service-name%20in"), 0);
        r.want_count = 100;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        fake_run_for(&r.loop, 300);
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), 100);
        for (size_t i = 0; i < 100; i++)
                ck_assert_str_eq(status(&r, i, "status.node"), "n1");
        fake_kube_reset_writes(r.api);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "web-%d", i);
                service_status_withdraw(r.writer, "default", name);
        }
        r.want_count = 0;
        ck_assert(fake_run_until(&r.loop, has_count, &r));
        fixture_fini(&r);
}

TEST(long_node_names)
{
        static const char node[] = "node.with-a-name.that-is.longer.than-any-label.may-be.example.com.x";
        struct fixture r;

        fixture_init(&r, node);
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_uint_eq(strlen(label(&r, 0, "metallb.io/node")), 63);
        ck_assert_str_eq(status(&r, 0, "status.node"), node);
        fixture_stop(&r);
        fixture_start(&r); /* A restarted writer finds the object again. */
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, "");
        ck_assert(service_status_exists(r.writer, SERVICE("web", 0)));
        fixture_fini(&r);
}

/* The CRD of MetalLB 0.14 has no status fields for the Service, so only the labels identify it. */
TEST(works_with_crd_without_service_fields)
{
        static const char *const pruned[] = { "serviceName", "serviceNamespace", nullptr };
        struct fixture r;

        fixture_init(&r, "n1");
        fake_kube_prune(r.api, pruned);
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "(none)");
        announce(&r, "web", "eth0");
        expect_writes(&r, PATCH);
        fixture_stop(&r);

        /* An upgrade installs the newer CRD together with the new speaker. */
        fake_kube_prune(r.api, nullptr);
        fixture_start(&r);
        announce(&r, "web", "eth0");
        service_status_start(r.writer);
        expect_writes(&r, PATCH);
        ck_assert_str_eq(status(&r, 0, "status.serviceName"), "web");
        ck_assert_str_eq(status(&r, 0, "status.serviceNamespace"), "default");
        fixture_fini(&r);
}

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

static const int rejections[] = { 422, FAKE_KUBE_WEBHOOK_403 };

TEST(failed_write_is_retried, .rows = ARRAY_LEN(failures))
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        fake_kube_fail(r.api, failures[_i].method, failures[_i].target, failures[_i].status, 1);
        service_status_start(r.writer);
        expect_writes(&r, failures[_i].writes);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        fixture_fini(&r);
}

/* An object that is deleted before the watch has delivered it causes the same 404 as a missing CRD. */
TEST(only_a_failed_creation_shows_that_the_crd_is_missing, .rows = 2)
{
        FILE *log = tmpfile();
        struct fixture r;

        fixture_init(&r, "n1");
        log_set_fd(fileno(log));
        fixture_start(&r);
        announce(&r, "web", nullptr);
        fake_kube_pause_watches(r.api, true);
        fake_kube_fail(r.api, _i ? "POST" : "PATCH", _i ? "servicel2statuses" : "status", 404, 1);
        service_status_start(r.writer);
        fake_run_for(&r.loop, 100);
        ck_assert_uint_eq(unit_count_log_lines(log, "cannot update ServiceL2Status"), (unsigned)_i);
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        fixture_fini(&r);
}

TEST(rejection_affects_only_one_object, .rows = ARRAY_LEN(rejections))
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        fake_kube_fail(r.api, "POST", "servicel2statuses", rejections[_i], 1);
        announce(&r, "bad", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, "POST servicel2statuses; ");
        announce(&r, "good", nullptr);
        expect_writes(&r, CREATE);
        fake_kube_fail(r.api, "POST", "servicel2statuses", rejections[_i], 1);
        announce(&r, "bad", nullptr); /* Announcing again retries the write immediately. */
        expect_writes(&r, "POST servicel2statuses; ");
        fake_run_for(&r.loop, 9 * 60000);
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        /* After ten minutes the write is retried, in case the policy has changed. */
        fake_run_for(&r.loop, 60000);
        expect_writes(&r, CREATE);
        fixture_fini(&r);
}

/* A policy reverts the write: the response reports success, but the object is unchanged. */
TEST(reverted_write_is_rate_limited, .rows = 2)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        fake_kube_fail(r.api, "PATCH", "status", 200, 50);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE PATCH);
        fake_kube_fail(r.api, "PATCH", "", 0, 0);
        if (_i == 0) {
                announce(&r, "web", nullptr); /* Announcing again retries the write immediately. */
        } else {
                fake_run_for(&r.loop, 9 * 60000);
                ck_assert_str_eq(fake_kube_writes(r.api), "");
                /* After ten minutes the write is retried, in case the policy was removed. */
                fake_run_for(&r.loop, 60000);
        }
        expect_writes(&r, PATCH);
        ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        fixture_fini(&r);
}

/* The ten-minute retry timer of a rejected object fires while a write to another object is in flight. That
 * write is then reverted, and must not be repeated. */
TEST(rejection_retry_skips_in_flight_entries)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        fake_kube_fail(r.api, "POST", "servicel2statuses", 422, 1);
        announce(&r, "bad", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, POST);
        service_status_withdraw(r.writer, "default", "bad");
        announce(&r, "web", nullptr);
        expect_writes(&r, CREATE);
        for (int s = 0; s < 597; s += 3) /* Use small steps, because one long run may overshoot. */
                fake_run_for(&r.loop, 3000);
        fake_kube_fail(r.api, "PATCH", "status", 200, 50);
        announce(&r, "web", "eth1");
        (void)poll(nullptr, 0, 5000); /* Advance the clock without running the loop. */
        expect_writes(&r, PATCH);
        fixture_fini(&r);
}

/* A Service is withdrawn, and in even cases announced again, while requests are in flight. The API must end
 * up matching the last call. */
TEST(converges_after_withdrawal_at_any_step, .rows = 20)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        service_status_start(r.writer);
        announce(&r, "web", nullptr);
        for (int i = 0; i < _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        service_status_withdraw(r.writer, "default", "web");
        for (int i = 0; i < 10 + _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        if (_i % 2 == 0)
                announce(&r, "web", "eth1");
        fake_run_for(&r.loop, 200);
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUSES), _i % 2 == 0);
        if (_i % 2 == 0)
                ck_assert_str_eq(status(&r, 0, "status.node"), "n1");
        fixture_fini(&r);
}

TEST(closes_at_any_step, .rows = 30)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-dead", "n2", "web", STATUS("n2", "web"));
        put_l2status(&r, "l2-gone", "n1", "gone", STATUS("n1", "gone"));
        fixture_start(&r);
        service_status_set_owner(r.writer, "p", "u");
        announce(&r, "web", "eth0");
        announce(&r, "api", nullptr);
        service_status_start(r.writer);
        for (int i = 0; i < _i * 3; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        fixture_fini(&r);
}

TEST(objects_of_other_nodes_stay_unless_exclusive)
{
        struct fixture r;

        fixture_init(&r, "n1");
        r.is_shared = true;
        put_l2status(&r, "other", "n2", "web", "");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        fixture_fini(&r);
}

TEST(object_of_a_deleted_service_does_not_count_for_its_successor)
{
        struct fixture r;

        fixture_init(&r, "n1");
        put_l2status(&r, "l2-a", "n1", "web", STATUS("n1", "web"));
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_synced, &r));
        ck_assert(service_status_exists(r.writer, SERVICE("web", 0)));
        ck_assert(!service_status_exists(r.writer, SERVICE("web", INT64_MAX)));
        announce(&r, "web", nullptr);
        ck_assert(service_status_exists(r.writer, SERVICE("web", INT64_MAX)));
        fixture_fini(&r);
}

TEST(object_is_replaced_if_the_service_has_another_uid)
{
        const struct object successor = { .ns = "default", .name = "web", .uid = "uid-2" };
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        ck_assert(!service_status_exists(r.writer, &successor));
        service_status_announce(r.writer, &successor, &no_ips, nullptr, 0);
        expect_writes(&r, "DELETE servicel2statuses; " CREATE);
        ck_assert(service_status_exists(r.writer, &successor));
        fixture_fini(&r);
}

static const struct {
        const char *uid; /* Of the Service "web" after the restart. */
        const char *notified;
} restarts[] = { { "uid-1", "" }, { "uid-2", "web " } };

/* The object of "legacy" has no UID hash, like those of MetalLB. */
TEST(restart_notifies_only_a_recreated_service, .rows = ARRAY_LEN(restarts))
{
        const struct object web = { .ns = "default", .name = "web", .uid = restarts[_i].uid };
        struct fixture r;

        fixture_init(&r, "n1");
        fixture_start(&r);
        announce(&r, "web", nullptr);
        service_status_start(r.writer);
        expect_writes(&r, CREATE);
        fixture_stop(&r);
        put_l2status(&r, "l2-a", "n1", "legacy", STATUS("n1", "legacy"));

        r.notified[0] = '\0';
        fixture_start(&r);
        service_status_announce(r.writer, &web, &no_ips, nullptr, 0);
        announce(&r, "legacy", nullptr);
        ck_assert(fake_run_until(&r.loop, is_synced, &r));
        ck_assert_str_eq(r.notified, restarts[_i].notified);
        fixture_fini(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
