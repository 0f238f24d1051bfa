/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, addresses that move from one Service to another while edits or API
 * failures interfere. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "controller/service/reconciler.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

/* Updates the Service as a user would, keeping its status. */
static void put(struct controller_fixture *s, const char *name, const char *annotation, const char *value,
        const char *spec)
{
        const cJSON *status = json_at(fake_cluster_get(s->api, "services", "d", name), "status");
        char *kept = status ? cJSON_PrintUnformatted(status) : nullptr, text[2048];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\",\"creationTimestamp\":\"2023-11-14T22:13:24Z\","
                "\"annotations\":{\"metallb.io/%s\":\"%s\"}},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.1\"],%s},\"status\":%s}",
                name, annotation, value, spec, kept ? kept : "{}");
        free(kept);
        fake_cluster_put(s->api, "services", text);
}

static void put_requesting_ip(struct controller_fixture *s, const char *name, const char *ip)
{
        put(s, name, "loadBalancerIPs", ip, "\"ports\":[{\"port\":80}]");
}

static double n_plans(const struct controller_fixture *s)
{
        static const char name[] = "\nmetallb_k8s_client_updates_total ";
        CLEANUP(buf_fini) struct buf page = {};
        const char *at;

        metrics_print(s->m, &page);
        at = strstr(buf_str(&page), name);
        ck_assert_ptr_nonnull(at);
        return strtod(at + strlen(name), nullptr);
}

/* s0 requests the address of s1, and then s1 requests the address of s0. */
static void begin_swap(struct controller_fixture *s, unsigned n_rejected)
{
        controller_fixture_init_with_pool(s, "10.0.0.10-10.0.0.20");
        put_requesting_ip(s, "s0", "10.0.0.10");
        put_requesting_ip(s, "s1", "10.0.0.11");
        controller_fixture_start(s);
        controller_fixture_wait_idle(s);
        ck_assert_str_eq(service_ip(s, "s0"), "10.0.0.10");
        put_requesting_ip(s, "s0", "10.0.0.11");
        fake_run_for(&s->loop, 1000);
        s->fault = n_rejected > 1 ? 422 : 409;
        s->faults_left = n_rejected;
        s->method = "PATCH";
        s->resource = "services";
        s->contains = "/s1/";
        put_requesting_ip(s, "s1", "10.0.0.10");
}

static const struct {
        unsigned n_rejected;
        uint64_t after_ms;
        const char *requested_ip;
} edits[] = { { 0, 0, "10.0.9.9" }, { 0, 1, "10.0.9.9" }, { 1, 1, "10.0.9.9" }, { 1000, 30000, "10.0.9.9" },
        { 1000, 30000, "nonsense" } };

TEST(unsatisfiable_request_ends_swap, .rows = ARRAY_LEN(edits))
{
        struct controller_fixture s;
        double before;

        begin_swap(&s, edits[_i].n_rejected);
        fake_run_for(&s.loop, edits[_i].after_ms);
        before = n_plans(&s);
        put_requesting_ip(&s, "s1", edits[_i].requested_ip);
        controller_fixture_put_service(&s, "new", "LoadBalancer", "{}");
        fake_run_for(&s.loop, 5000);
        ck_assert_str_ne(service_ip(&s, "new"), "");
        fake_run_for(&s.loop, 10000);
        ck_assert_double_lt(n_plans(&s) - before, 50);
        ck_assert_str_ne(service_ip(&s, "s0"), service_ip(&s, "s1"));
        controller_fixture_fini(&s);
}

TEST(blocked_service_reacts_to_user_edit)
{
        struct controller_fixture s;

        begin_swap(&s, 1000);
        fake_run_for(&s.loop, 60000);
        ck_assert_str_ne(service_ip(&s, "s0"), "10.0.0.11");
        put_requesting_ip(&s, "s0", "10.0.0.12");
        fake_run_for(&s.loop, 15000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.12");
        controller_fixture_fini(&s);
}

TEST(service_replaces_another_on_shared_ip)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.20");
        put(&s, "s0", "allow-shared-ip", "k", "\"ports\":[{\"port\":80}]");
        put(&s, "s1", "allow-shared-ip", "k", "\"ports\":[{\"port\":443}]");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "s0"), service_ip(&s, "s1"));
        put(&s, "s0", "allow-shared-ip", "other", "\"ports\":[{\"port\":80}]");
        put(&s, "s2", "allow-shared-ip", "k", "\"ports\":[{\"port\":80}]");
        fake_run_for(&s.loop, 5000);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        ck_assert_str_eq(service_ip(&s, "s2"), "10.0.0.10");
        ck_assert_str_ne(service_ip(&s, "s0"), "10.0.0.10");
        controller_fixture_fini(&s);
}

TEST(duplicate_external_ips_cause_no_loop)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.20");
        put(&s, "s0", "loadBalancerIPs", "10.0.0.11",
                "\"externalIPs\":[\"10.0.0.10\",\"10.0.0.10\"],\"ports\":[{\"port\":80}]");
        put(&s, "s1", "loadBalancerIPs", "10.0.0.10",
                "\"externalIPs\":[\"10.0.0.11\",\"10.0.0.11\"],\"ports\":[{\"port\":80}]");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 5000);
        ck_assert_double_lt(n_plans(&s), 20);
        controller_fixture_fini(&s);
}

TEST(own_external_ip_is_preferred)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.20");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        put(&s, "s0", "description", "", "\"externalIPs\":[\"10.0.0.12\"],\"ports\":[{\"port\":80}]");
        fake_run_for(&s.loop, 5000);
        ck_assert_str_eq(service_ip(&s, "s0"), "10.0.0.12");
        controller_fixture_fini(&s);
}

static const struct {
        /* s1 requests the address explicitly. Otherwise s1 accepts any address, and the pool has no other. */
        bool is_explicit;
        int fault; /* Failure injected into writes to the status that still has the address. */
        uint64_t silent_ms;
} release_cases[] = { { true, 0, 0 }, { false, 0, 0 }, { true, 500, 9000 }, { false, 500, 9000 },
        { true, 422, 0 } };

/* s0 gives up its address, and s1 is created to take it at the same time. */
TEST(pending_release_is_not_reported_as_failure, .rows = ARRAY_LEN(release_cases))
{
        struct controller_fixture s;
        size_t n_events;

        controller_fixture_init(&s);
        controller_fixture_put_pool(
                &s, "p", release_cases[_i].is_explicit ? "10.0.0.10-10.0.0.20" : "10.0.0.10/32");
        put_requesting_ip(&s, "s0", "10.0.0.10");
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        n_events = fake_cluster_count(s.api, "events");
        s.fault = release_cases[_i].fault;
        s.faults_left = s.fault ? 1000 : 0;
        s.method = "PATCH";
        s.resource = "services";
        s.contains = "/s0/";
        if (release_cases[_i].is_explicit)
                put_requesting_ip(&s, "s0", "10.0.0.11");
        else
                controller_fixture_put_service(
                        &s, "s0", "ClusterIP", "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.10\"}]}}");
        put_requesting_ip(&s, "s1", release_cases[_i].is_explicit ? "10.0.0.10" : "");
        fake_run_for(&s.loop, s.fault ? release_cases[_i].silent_ms : 1000);
        if (!s.fault) {
                ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
                ck_assert_uint_eq(
                        fake_cluster_count(s.api, "events"), n_events + 1 + release_cases[_i].is_explicit);
        } else {
                ck_assert_uint_eq(fake_cluster_count(s.api, "events"), n_events);
                fake_run_for(&s.loop, 2000);
                ck_assert_ptr_nonnull(strstr(controller_fixture_allocation_message(&s, "s1"),
                        "is still in the status of Service d/s0"));
                s.faults_left = 0;
                fake_run_for(&s.loop, 400000);
                ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.10");
        }
        controller_fixture_fini(&s);
}

static void count_assigned_11(void *ctx, const char *resource, cJSON *object)
{
        struct controller_fixture *s = ctx;

        if (strcmp(resource, "events") == 0)
                s->want += strstr(json_str_at(object, "message", ""), "10.0.0.11") != nullptr;
}

/* The Service requests another address, the write is rejected, and the Service requests its old address
 * again. No event may mention the address that it never had. */
TEST(events_of_rejected_write_are_dropped)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.20");
        put_requesting_ip(&s, "s0", "10.0.0.10");
        fake_cluster_set_mutator(s.api, count_assigned_11, &s);
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        s.fault = 422;
        s.faults_left = 1000;
        s.method = "PATCH";
        s.resource = "services";
        put_requesting_ip(&s, "s0", "10.0.0.11");
        fake_run_for(&s.loop, 5000);
        s.faults_left = 0;
        put_requesting_ip(&s, "s0", "10.0.0.10");
        fake_run_for(&s.loop, 50000);
        ck_assert_uint_eq(s.want, 0);
        controller_fixture_fini(&s);
}

/* Simulates a status update that a killed controller had sent, and that the API server stores only now. */
static int inject_late_write(void *ctx, const struct fake_cluster_request *q)
{
        static const char status[] = "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.15\"}]}}";
        struct controller_fixture *s = ctx;
        bool has_request;

        if (s->faults_left == 0 || strcmp(q->method, "PATCH") != 0 || strcmp(q->resource, "services") != 0)
                return FAKE_CLUSTER_NONE;
        s->faults_left = 0;
        has_request =
                json_at(fake_cluster_get(s->api, "services", "d", "s0"), "metadata.annotations") != nullptr;
        controller_fixture_put_service(s, "s0", "LoadBalancer", status);
        if (has_request)
                put_requesting_ip(s, "s0", "10.0.0.12"); /* This keeps the status. */
        return FAKE_CLUSTER_NONE;
}

/* The late address is kept, unless the user requests another one (case 1). The requested address was never in
 * use, so the reuse delay does not apply to it. */
TEST(late_write_by_previous_leader_is_kept, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        s.reuse_delay_ms = 60000;
        controller_fixture_put_pool(&s, "p", "10.0.0.10-10.0.0.20");
        if (_i == 0)
                controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        else
                put_requesting_ip(&s, "s0", "10.0.0.12");
        s.faults_left = 1;
        fake_cluster_set_fault(s.api, inject_late_write, &s);
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 5000);
        ck_assert_int_eq(s.faults_left, 0);
        ck_assert_str_eq(service_ip(&s, "s0"), _i == 0 ? "10.0.0.15" : "10.0.0.12");
        controller_fixture_fini(&s);
}

/* With MetalLB's RBAC role, PATCH is denied and the controller uses PUT. s1 is sent back as the watch
 * delivered it, including fields that the cache drops, and without a GET. A large object (case 1) is read
 * again first. */
TEST(put_reuses_watch_event_without_get, .rows = 2)
{
        CLEANUP(buf_fini) struct buf s1 = {};
        const int digits = _i == 0 ? 10 : 10000;
        unsigned reads;
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.10-10.0.0.20");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = 403;
        s.faults_left = 1000;
        s.method = "PATCH";
        s.resource = "services";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 500);
        reads = fake_cluster_requests(s.api, "GET", "services");
        buf_addf(&s1,
                "{\"metadata\":{\"name\":\"s1\",\"namespace\":\"d\",\"annotations\":{\"note\":\"%0*d\"}},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.2\"]},\"status\":{}}",
                digits, 0);
        fake_cluster_put(s.api, "services", buf_str(&s1));
        fake_run_for(&s.loop, 500);
        ck_assert_str_eq(service_ip(&s, "s1"), "10.0.0.11");
        ck_assert_int_eq(fake_cluster_requests(s.api, "GET", "services") - reads, _i);
        ck_assert_int_eq(strlen(json_str_at(fake_cluster_get(s.api, "services", "d", "s1"),
                                 "metadata.annotations.note", "")),
                digits);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
