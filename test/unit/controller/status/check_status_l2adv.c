/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the conditions on L2Advertisements and IPAddressPools: their content, and when they are and are
 * not written. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/runtime/log.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static int generation; /* metadata.generation, incremented by every put(). */

static void put(struct controller_fixture *s, const char *resource, const char *name, const char *labels,
        const char *spec)
{
        char text[1024];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"generation\":%d,\"labels\":%s},\"spec\":%s}",
                name, ++generation, labels, spec);
        fake_cluster_put(s->api, resource, text);
}

static void put_l2adv(struct controller_fixture *s, const char *name, const char *spec)
{
        put(s, "l2advertisements", name, "{}", spec);
}

struct expected_condition {
        struct controller_fixture *s;
        const char *resource, *name, *type, *reason;
};

static bool has_expected_reason(void *ctx)
{
        const struct expected_condition *w = ctx;
        const cJSON *o = fake_cluster_get(w->s->api, w->resource, "lb", w->name);

        return o && strcmp(condition_field(o, w->type, "reason"), w->reason) == 0;
}

static void wait_for(struct controller_fixture *s, const char *resource, const char *name, const char *type,
        const char *reason)
{
        struct expected_condition w = { s, resource, name, type, reason };

        ck_assert_msg(fake_run_until(&s->loop, has_expected_reason, &w), "%s: no %s, but %s", name, reason,
                condition_field(fake_cluster_get(s->api, resource, "lb", name), type, "message"));
}

static void expect_pool_advertised(struct controller_fixture *s, const char *name, const char *reason)
{
        wait_for(s, "ipaddresspools", name, "metallb.io/Advertised", reason);
}

static void expect_l2adv_effective(struct controller_fixture *s, const char *name, const char *reason)
{
        wait_for(s, "l2advertisements", name, "metallb.io/Effective", reason);
}

static const char *l2adv_condition_status(struct controller_fixture *s, const char *name, const char *type)
{
        return condition_field(fake_cluster_get(s->api, "l2advertisements", "lb", name), type, "status");
}

static unsigned n_writes(const struct controller_fixture *s)
{
        return fake_cluster_requests(s->api, "PATCH", "l2advertisements/status") +
                fake_cluster_requests(s->api, "PATCH", "ipaddresspools/status");
}

#define GOLD "{\"tier\":\"gold\"}"
#define ONE  "{\"addresses\":[\"10.0.1.0/24\"]}"
#define TWO  "{\"addresses\":[\"10.0.2.0/24\"]}"

TEST(ineffective_l2advs_are_reported)
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", GOLD, ONE);
        put(&s, "ipaddresspools", "two", "{}", TWO);
        put_l2adv(&s, "gold", "{\"ipAddressPoolSelectors\":[{\"matchLabels\":{\"tier\":\"gold\"}}]}");
        put_l2adv(&s, "lost", "{\"ipAddressPools\":[\"nine\"]}");
        put_l2adv(&s, "bad", "{\"ipAddressPools\":[\"ten\",\"ten\"]}");
        controller_fixture_start(&s);
        expect_l2adv_effective(&s, "gold", "Effective");
        expect_l2adv_effective(&s, "lost", "NoPools");
        expect_l2adv_effective(&s, "bad", "InvalidSpec");
        expect_pool_advertised(&s, "one", "Advertised");
        expect_pool_advertised(&s, "two", "NotAdvertised");
        ck_assert_str_eq(l2adv_condition_status(&s, "gold", "metallb.io/Valid"), "True");
        ck_assert_str_eq(l2adv_condition_status(&s, "gold", "metallb.io/Effective"), "True");
        ck_assert_str_eq(l2adv_condition_status(&s, "lost", "metallb.io/Valid"), "True");
        ck_assert_str_eq(l2adv_condition_status(&s, "lost", "metallb.io/Effective"), "False");
        ck_assert_str_eq(l2adv_condition_status(&s, "bad", "metallb.io/Valid"), "False");
        fake_run_for(&s.loop, 500);
        ck_assert_uint_eq(n_writes(&s), 5); /* One write per object. */

        /* A restarted controller writes nothing if nothing has changed. */
        writes = n_writes(&s);
        controller_fixture_restart(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 1000);
        ck_assert_uint_eq(n_writes(&s), writes);

        /* Fix the problems one by one: create the missing pool, label another pool, and correct the invalid
         * L2Advertisement. */
        put(&s, "ipaddresspools", "nine", "{}", "{\"addresses\":[\"10.0.9.0/24\"]}");
        expect_l2adv_effective(&s, "lost", "Effective");
        expect_pool_advertised(&s, "nine", "Advertised");
        put(&s, "ipaddresspools", "two", GOLD, TWO);
        expect_pool_advertised(&s, "two", "Advertised");
        put_l2adv(&s, "bad", "{\"ipAddressPools\":[\"two\",\"ten\"]}");
        expect_l2adv_effective(&s, "bad", "UnknownPools");
        ck_assert_str_eq(l2adv_condition_status(&s, "bad", "metallb.io/Valid"), "True");
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "nine");
        expect_l2adv_effective(&s, "lost", "NoPools");
        fake_cluster_delete(s.api, "l2advertisements", "lb", "gold");
        expect_pool_advertised(&s, "one", "NotAdvertised");
        controller_fixture_fini(&s);
}

TEST(conditions_follow_node_changes, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_l2adv(&s, "rack", "{\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"1\"}}]}");
        controller_fixture_start(&s);
        expect_l2adv_effective(&s, "rack", "NoNodes");
        expect_pool_advertised(&s, "one", "NotAdvertised");
        fake_cluster_put(s.api, "nodes", "{\"metadata\":{\"name\":\"n2\",\"labels\":{\"rack\":\"1\"}}}");
        expect_l2adv_effective(&s, "rack", "Effective");
        expect_pool_advertised(&s, "one", "Advertised");
        if (_i == 0)
                fake_cluster_put(
                        s.api, "nodes", "{\"metadata\":{\"name\":\"n2\",\"labels\":{\"rack\":\"2\"}}}");
        else
                fake_cluster_delete(s.api, "nodes", "", "n2");
        expect_l2adv_effective(&s, "rack", "NoNodes");
        expect_pool_advertised(&s, "one", "NotAdvertised");
        controller_fixture_fini(&s);
}

static void expect_pool_valid(struct controller_fixture *s, const char *reason, const char *message)
{
        const cJSON *o;

        wait_for(s, "ipaddresspools", "team", "metallb.io/Valid", reason);
        o = fake_cluster_get(s->api, "ipaddresspools", "lb", "team");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "status"), "True");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "message"), message);
}

/* A selector that matches nothing yet is not an error. The condition stays True, with the reason
 * "Waiting". */
TEST(unmatched_selectors_report_waiting)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "team", "{}",
                "{\"addresses\":[\"10.0.1.0/24\"],\"serviceAllocation\":{\"namespaces\":[\"d\",\"e\"],\"namespaceSelectors\":[{"
                "\"matchLabels\":{\"team\":\"y\"}}],\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"web\"}}]}}");
        put_l2adv(&s, "a", "{\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"web\"}}]}");
        controller_fixture_start(&s);
        expect_pool_valid(&s, "Waiting",
                "these namespaces do not exist yet: \"e\"; no namespace matches its namespaceSelectors yet; no Service of type "
                "LoadBalancer matches its serviceSelectors yet");
        expect_l2adv_effective(&s, "a", "Waiting");
        ck_assert_str_eq(l2adv_condition_status(&s, "a", "metallb.io/Effective"), "True");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "POST", "events"), 0);
        fake_cluster_put(s.api, "namespaces", "{\"metadata\":{\"name\":\"e\",\"labels\":{\"team\":\"y\"}}}");
        fake_run_for(&s.loop, 3000);
        expect_pool_valid(&s, "Waiting", "no Service of type LoadBalancer matches its serviceSelectors yet");
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"web\",\"namespace\":\"d\",\"labels\":{\"app\":\"web\"}},\"spec\":{\"type\":"
                "\"LoadBalancer\",\"clusterIP\":\"10.96.0.9\",\"clusterIPs\":[\"10.96.0.9\"],\"ports\":[{\"port\":80}]}}");
        expect_pool_valid(&s, "Valid", "");
        expect_l2adv_effective(&s, "a", "Effective");
        fake_cluster_delete(s.api, "services", "d", "web");
        expect_pool_valid(&s, "Waiting", "no Service of type LoadBalancer matches its serviceSelectors yet");
        expect_l2adv_effective(&s, "a", "Waiting");
        controller_fixture_fini(&s);
}

static void put_node_iface(struct controller_fixture *s, const char *iface)
{
        char text[512];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-n1\",\"annotations\":{\"metallb.io/node-report\":"
                "\"{\\\"v\\\":1,\\\"links\\\":[{\\\"n\\\":\\\"%s\\\",\\\"mac\\\":\\\"02:00:00:00:00:01\\\"}]}\"}}}",
                iface);
        fake_cluster_put(s->api, "configurationstates", text);
}

TEST(conditions_follow_interface_changes)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_l2adv(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        put_node_iface(&s, "eth0");
        controller_fixture_start(&s);
        expect_l2adv_effective(&s, "a", "UnknownInterfaces");
        ck_assert_str_eq(l2adv_condition_status(&s, "a", "metallb.io/Effective"), "False");
        expect_pool_advertised(&s, "one", "NotAdvertised");
        put_node_iface(&s, "eth7");
        expect_l2adv_effective(&s, "a", "Effective");
        expect_pool_advertised(&s, "one", "Advertised");
        controller_fixture_fini(&s);
}

static void on_release_timer(uv_timer_t *t)
{
        fake_cluster_release(((struct controller_fixture *)t->data)->api);
        uv_close((uv_handle_t *)t, nullptr);
}

/* A restarted controller has to read the speakers' reports again. The existing conditions must not change
 * while it waits for them. */
TEST(restart_causes_no_writes)
{
        struct controller_fixture s;
        uv_timer_t release_timer;
        unsigned writes;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_l2adv(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        put_node_iface(&s, "eth0");
        controller_fixture_start(&s);
        expect_l2adv_effective(&s, "a", "UnknownInterfaces");
        expect_pool_advertised(&s, "one", "NotAdvertised");
        fake_run_for(&s.loop, 5000);
        writes = n_writes(&s);
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = 1;
        s.resource = "configurationstates";
        controller_fixture_restart(&s);
        ck_assert_int_eq(uv_timer_init(&s.loop, &release_timer), 0);
        release_timer.data = &s;
        ck_assert_int_eq(uv_timer_start(&release_timer, on_release_timer, 2000, 0), 0);
        fake_run_for(&s.loop, 10000);
        ck_assert_uint_eq(n_writes(&s), writes);
        put_node_iface(&s, "eth7");
        expect_l2adv_effective(&s, "a", "Effective");
        controller_fixture_fini(&s);
}

/* If RBAC denies listing ServiceL2Status objects, the controller neither reads the speakers' reports nor
 * waits for them. */
TEST(conditions_are_set_without_speaker_reports)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_l2adv(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        s.fault = 403;
        s.faults_left = 1000;
        s.resource = "servicel2statuses";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 31000); /* After 30 s the permission is confirmed to be missing. */
        expect_l2adv_effective(&s, "a", "Effective");
        expect_pool_advertised(&s, "one", "Advertised");
        controller_fixture_fini(&s);
}

/* If another client removes the conditions, they are restored immediately the first time and then once a
 * minute. Conditions of other types are preserved. */
TEST(repeated_drift_is_rate_limited)
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        fake_cluster_put(s.api, "l2advertisements",
                "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{},\"status\":{\"conditions\":["
                "{\"type\":\"x/Mine\",\"status\":\"True\",\"reason\":\"R\",\"message\":\"m\",\"lastTransitionTime\":"
                "\"2020-01-01T00:00:00Z\"}]}}");
        controller_fixture_start(&s);
        expect_l2adv_effective(&s, "a", "Effective");
        ck_assert_str_eq(l2adv_condition_status(&s, "a", "x/Mine"), "True");
        for (int i = 0; i < 5; i++) {
                fake_cluster_put(s.api, "l2advertisements",
                        "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{}}");
                fake_run_for(&s.loop, 400);
        }
        writes = fake_cluster_requests(s.api, "PATCH", "l2advertisements/status");
        ck_assert_msg(writes <= 2, "%u writes", writes);
        controller_fixture_fini(&s);
}

/* Simulates upstream MetalLB's CRDs, whose status lacks these fields. */
static void prune(void *, const char *, cJSON *object)
{
        cJSON *status = cJSON_GetObjectItem(object, "status");

        cJSON_DeleteItemFromObject(status, "conditions");
        cJSON_DeleteItemFromObject(status, "withheldIPv4");
        cJSON_DeleteItemFromObject(status, "withheldIPv6");
}

static bool pool_has_one_assigned(void *ctx)
{
        const struct controller_fixture *s = ctx;
        const cJSON *n =
                json_at(fake_cluster_get(s->api, "ipaddresspools", "lb", "one"), "status.assignedIPv4");

        return n && n->valueint == 1;
}

static const struct {
        const char *name;
        /* The response to an L2Advertisement status patch. With FAKE_CLUSTER_NONE, the patch is pruned
         * instead. */
        int fault;
        unsigned writes;
} legacy_cases[] = {
        { "pruned", FAKE_CLUSTER_NONE, 1 },
        { "refused", 422, 1 },
        { "not allowed", 403, 1 },
        { "no such subresource", 404, 3 },
};

TEST(legacy_crds_and_roles_cause_few_writes, .rows = ARRAY_LEN(legacy_cases))
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init(&s);
        /* The pool's counters are already correct, so the first write changes nothing on the server and
         * causes no watch event. */
        fake_cluster_put(s.api, "ipaddresspools",
                "{\"metadata\":{\"name\":\"one\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{\"addresses\":[\"10.0.1.0/30\"]},"
                "\"status\":{\"assignedIPv4\":0,\"assignedIPv6\":0,\"availableIPv4\":4,\"availableIPv6\":0}}");
        put_l2adv(&s, "a", "{}");
        put_l2adv(&s, "b", "{\"ipAddressPools\":[\"one\"]}");
        if (legacy_cases[_i].fault == FAKE_CLUSTER_NONE)
                fake_cluster_set_mutator(s.api, prune, &s);
        s.fault = legacy_cases[_i].fault;
        s.faults_left = s.fault ? 100 : 0;
        s.resource = "l2advertisements";
        s.contains = "/status";
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 400);
        for (int i = 0; i < 2; i++) { /* Editing the L2Advertisements must not restart the failing writes. */
                put_l2adv(&s, "a", "{\"interfaces\":[\"eth0\"]}");
                fake_run_for(&s.loop, 400);
        }
        writes = fake_cluster_requests(s.api, "PATCH", "l2advertisements/status");
        ck_assert_msg(writes <= 1 + legacy_cases[_i].writes, "%s: %u writes", legacy_cases[_i].name, writes);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        ck_assert_msg(fake_run_until(&s.loop, pool_has_one_assigned, &s), "%s: the counters stand still",
                legacy_cases[_i].name);
        controller_fixture_fini(&s);
}

/* L2Advertisements are denied by RBAC or not served. Everything else works, and pools get no Advertised
 * condition. */
TEST(pools_work_when_l2advs_are_unreadable, .rows = 2)
{
        static const int faults[] = { 403, 404 };
        const cJSON *o;
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = faults[_i];
        s.faults_left = 1000;
        s.resource = "l2advertisements";
        controller_fixture_start(&s);
        ck_assert(fake_run_until(&s.loop, pool_has_one_assigned, &s));
        o = fake_cluster_get(s.api, "ipaddresspools", "lb", "one");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "status"), "True");
        ck_assert_str_eq(condition_field(o, "metallb.io/Advertised", "status"), "");
        ck_assert(manager_is_ready(s.r, nullptr));
        put_l2adv(&s, "a", "{}");
        s.faults_left = _i == 0 ? 0 : 1000; /* In case 0, the permission is now granted. */
        if (_i == 0) {
                expect_pool_advertised(&s, "one", "Advertised");
                expect_l2adv_effective(&s, "a", "Effective");
        }
        controller_fixture_fini(&s);
}

/* All of many objects are written, although only a few writes run at a time. */
TEST(many_pools_are_each_written_once_per_change)
{
        struct controller_fixture s;
        char name[32], spec[64];

        controller_fixture_init(&s);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "p%02d", i);
                (void)snprintf(spec, sizeof(spec), "{\"addresses\":[\"10.1.%d.0/24\"]}", i);
                put(&s, "ipaddresspools", name, "{}", spec);
        }
        controller_fixture_start(&s);
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "p%02d", i);
                expect_pool_advertised(&s, name, "NotAdvertised");
        }
        put_l2adv(&s, "all", "{}");
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "p%02d", i);
                expect_pool_advertised(&s, name, "Advertised");
        }
        fake_run_for(&s.loop, 300);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status"), 200);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "l2advertisements/status"), 1);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
