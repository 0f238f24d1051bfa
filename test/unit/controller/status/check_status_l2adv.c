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

static void put(struct controller_fixture *s, const char *resource, const char *name, const char *labels, const char *spec)
{
        char text[1024];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"generation\":%d,\"labels\":%s},\"spec\":%s}",
                name, ++generation, labels, spec);
        fake_cluster_put(s->api, resource, text);
}

static void put_ad(struct controller_fixture *s, const char *name, const char *spec)
{
        put(s, "l2advertisements", name, "{}", spec);
}

struct wanted {
        struct controller_fixture *s;
        const char *resource, *name, *type, *reason;
};

static bool says(void *ctx)
{
        const struct wanted *w = ctx;
        const cJSON *o = fake_cluster_get(w->s->api, w->resource, "lb", w->name);

        return o && strcmp(condition_field(o, w->type, "reason"), w->reason) == 0;
}

static void wait_for(
        struct controller_fixture *s, const char *resource, const char *name, const char *type, const char *reason)
{
        struct wanted w = { s, resource, name, type, reason };

        ck_assert_msg(fake_run_until(&s->loop, says, &w), "%s: no %s, but %s", name, reason,
                condition_field(fake_cluster_get(s->api, resource, "lb", name), type, "message"));
}

static void pool_is(struct controller_fixture *s, const char *name, const char *reason)
{
        wait_for(s, "ipaddresspools", name, "metallb.io/Advertised", reason);
}

static void ad_is(struct controller_fixture *s, const char *name, const char *reason)
{
        wait_for(s, "l2advertisements", name, "metallb.io/Effective", reason);
}

static const char *ad_status(struct controller_fixture *s, const char *name, const char *type)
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

START_TEST(says_what_is_in_vain)
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", GOLD, ONE);
        put(&s, "ipaddresspools", "two", "{}", TWO);
        put_ad(&s, "gold", "{\"ipAddressPoolSelectors\":[{\"matchLabels\":{\"tier\":\"gold\"}}]}");
        put_ad(&s, "lost", "{\"ipAddressPools\":[\"nine\"]}");
        put_ad(&s, "bad", "{\"ipAddressPools\":[\"ten\",\"ten\"]}");
        controller_fixture_start(&s);
        ad_is(&s, "gold", "Effective");
        ad_is(&s, "lost", "NoPools");
        ad_is(&s, "bad", "InvalidSpec");
        pool_is(&s, "one", "Advertised");
        pool_is(&s, "two", "NotAdvertised");
        ck_assert_str_eq(ad_status(&s, "gold", "metallb.io/Valid"), "True");
        ck_assert_str_eq(ad_status(&s, "gold", "metallb.io/Effective"), "True");
        ck_assert_str_eq(ad_status(&s, "lost", "metallb.io/Valid"), "True");
        ck_assert_str_eq(ad_status(&s, "lost", "metallb.io/Effective"), "False");
        ck_assert_str_eq(ad_status(&s, "bad", "metallb.io/Valid"), "False");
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
        ad_is(&s, "lost", "Effective");
        pool_is(&s, "nine", "Advertised");
        put(&s, "ipaddresspools", "two", GOLD, TWO);
        pool_is(&s, "two", "Advertised");
        put_ad(&s, "bad", "{\"ipAddressPools\":[\"two\",\"ten\"]}");
        ad_is(&s, "bad", "UnknownPools");
        ck_assert_str_eq(ad_status(&s, "bad", "metallb.io/Valid"), "True");
        fake_cluster_delete(s.api, "ipaddresspools", "lb", "nine");
        ad_is(&s, "lost", "NoPools");
        fake_cluster_delete(s.api, "l2advertisements", "lb", "gold");
        pool_is(&s, "one", "NotAdvertised");
        controller_fixture_fini(&s);
}
END_TEST

START_TEST(nodes_come_and_go)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_ad(&s, "rack", "{\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"1\"}}]}");
        controller_fixture_start(&s);
        ad_is(&s, "rack", "NoNodes");
        pool_is(&s, "one", "NotAdvertised");
        fake_cluster_put(s.api, "nodes", "{\"metadata\":{\"name\":\"n2\",\"labels\":{\"rack\":\"1\"}}}");
        ad_is(&s, "rack", "Effective");
        pool_is(&s, "one", "Advertised");
        if (_i == 0)
                fake_cluster_put(
                        s.api, "nodes", "{\"metadata\":{\"name\":\"n2\",\"labels\":{\"rack\":\"2\"}}}");
        else
                fake_cluster_delete(s.api, "nodes", "", "n2");
        ad_is(&s, "rack", "NoNodes");
        pool_is(&s, "one", "NotAdvertised");
        controller_fixture_fini(&s);
}
END_TEST

static void valid_is(struct controller_fixture *s, const char *reason, const char *message)
{
        const cJSON *o;

        wait_for(s, "ipaddresspools", "team", "metallb.io/Valid", reason);
        o = fake_cluster_get(s->api, "ipaddresspools", "lb", "team");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "status"), "True");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "message"), message);
}

/* A selector that matches nothing yet is not an error. The condition stays True, with the reason
 * "Waiting". */
START_TEST(selectors_wait_for_what_they_select)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "team", "{}",
                "{\"addresses\":[\"10.0.1.0/24\"],\"serviceAllocation\":{\"namespaces\":[\"d\",\"e\"],\"namespaceSelectors\":[{"
                "\"matchLabels\":{\"team\":\"y\"}}],\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"web\"}}]}}");
        put_ad(&s, "a", "{\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"web\"}}]}");
        controller_fixture_start(&s);
        valid_is(&s, "Waiting",
                "there is no namespace yet called \"e\"; no namespace matches its namespaceSelectors yet; no Service of type "
                "LoadBalancer matches its serviceSelectors yet");
        ad_is(&s, "a", "Waiting");
        ck_assert_str_eq(ad_status(&s, "a", "metallb.io/Effective"), "True");
        ck_assert_uint_eq(fake_cluster_requests(s.api, "POST", "events"), 0);
        fake_cluster_put(s.api, "namespaces", "{\"metadata\":{\"name\":\"e\",\"labels\":{\"team\":\"y\"}}}");
        fake_run_for(&s.loop, 3000);
        valid_is(&s, "Waiting", "no Service of type LoadBalancer matches its serviceSelectors yet");
        fake_cluster_put(s.api, "services",
                "{\"metadata\":{\"name\":\"web\",\"namespace\":\"d\",\"labels\":{\"app\":\"web\"}},\"spec\":{\"type\":"
                "\"LoadBalancer\",\"clusterIP\":\"10.96.0.9\",\"clusterIPs\":[\"10.96.0.9\"],\"ports\":[{\"port\":80}]}}");
        valid_is(&s, "Valid", "");
        ad_is(&s, "a", "Effective");
        fake_cluster_delete(s.api, "services", "d", "web");
        valid_is(&s, "Waiting", "no Service of type LoadBalancer matches its serviceSelectors yet");
        ad_is(&s, "a", "Waiting");
        controller_fixture_fini(&s);
}
END_TEST

static void put_links(struct controller_fixture *s, const char *link)
{
        char text[512];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-n1\",\"annotations\":{\"metallb.io/node-report\":"
                "\"{\\\"v\\\":1,\\\"links\\\":[{\\\"n\\\":\\\"%s\\\",\\\"mac\\\":\\\"02:00:00:00:00:01\\\"}]}\"}}}",
                link);
        fake_cluster_put(s->api, "configurationstates", text);
}

START_TEST(interfaces_come_and_go)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_ad(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        put_links(&s, "eth0");
        controller_fixture_start(&s);
        ad_is(&s, "a", "UnknownInterfaces");
        ck_assert_str_eq(ad_status(&s, "a", "metallb.io/Effective"), "False");
        pool_is(&s, "one", "NotAdvertised");
        put_links(&s, "eth7");
        ad_is(&s, "a", "Effective");
        pool_is(&s, "one", "Advertised");
        controller_fixture_fini(&s);
}
END_TEST

static void on_late(uv_timer_t *t)
{
        fake_cluster_release(((struct controller_fixture *)t->data)->api);
        uv_close((uv_handle_t *)t, NULL);
}

/* A restarted controller has to read the speakers' reports again. The existing conditions must not change
 * while it waits for them. */
START_TEST(a_restart_changes_nothing)
{
        struct controller_fixture s;
        uv_timer_t late;
        unsigned writes;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_ad(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        put_links(&s, "eth0");
        controller_fixture_start(&s);
        ad_is(&s, "a", "UnknownInterfaces");
        pool_is(&s, "one", "NotAdvertised");
        fake_run_for(&s.loop, 5000);
        writes = n_writes(&s);
        s.fault = FAKE_CLUSTER_DELAY_REQUEST;
        s.faults_left = 1;
        s.resource = "configurationstates";
        controller_fixture_restart(&s);
        ck_assert_int_eq(uv_timer_init(&s.loop, &late), 0);
        late.data = &s;
        ck_assert_int_eq(uv_timer_start(&late, on_late, 2000, 0), 0);
        fake_run_for(&s.loop, 10000);
        ck_assert_uint_eq(n_writes(&s), writes);
        put_links(&s, "eth7");
        ad_is(&s, "a", "Effective");
        controller_fixture_fini(&s);
}
END_TEST

/* If RBAC denies listing ServiceL2Status objects, the controller neither reads the speakers' reports nor
 * waits for them. */
START_TEST(who_may_not_ask_speakers_does_not_wait)
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        put(&s, "ipaddresspools", "one", "{}", ONE);
        put_ad(&s, "a", "{\"interfaces\":[\"eth7\"]}");
        s.fault = 403;
        s.faults_left = 1000;
        s.resource = "servicel2statuses";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 31000); /* After 30 s the permission is confirmed to be missing. */
        ad_is(&s, "a", "Effective");
        pool_is(&s, "one", "Advertised");
        controller_fixture_fini(&s);
}
END_TEST

/* If another client removes the conditions, they are restored immediately the first time and then once a
 * minute. Conditions of other types are preserved. */
START_TEST(no_war)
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
        ad_is(&s, "a", "Effective");
        ck_assert_str_eq(ad_status(&s, "a", "x/Mine"), "True");
        for (int i = 0; i < 5; i++) {
                fake_cluster_put(s.api, "l2advertisements",
                        "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{}}");
                fake_run_for(&s.loop, 400);
        }
        writes = fake_cluster_requests(s.api, "PATCH", "l2advertisements/status");
        ck_assert_msg(writes <= 2, "%u writes", writes);
        controller_fixture_fini(&s);
}
END_TEST

/* Simulates upstream MetalLB's CRDs, whose status lacks these fields. */
static void prune(void *ctx, const char *resource, cJSON *object)
{
        cJSON *status = cJSON_GetObjectItem(object, "status");

        (void)ctx;
        (void)resource;
        cJSON_DeleteItemFromObject(status, "conditions");
        cJSON_DeleteItemFromObject(status, "withheldIPv4");
        cJSON_DeleteItemFromObject(status, "withheldIPv6");
}

static bool pool_counts(void *ctx)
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
} old_cases[] = {
        { "pruned", FAKE_CLUSTER_NONE, 1 },
        { "refused", 422, 1 },
        { "not allowed", 403, 1 },
        { "no such subresource", 404, 3 },
};

START_TEST(old_definitions_and_roles_are_left_in_peace)
{
        struct controller_fixture s;
        unsigned writes;

        controller_fixture_init(&s);
        /* The pool's counters are already correct, so the first write changes nothing on the server and
         * causes no watch event. */
        fake_cluster_put(s.api, "ipaddresspools",
                "{\"metadata\":{\"name\":\"one\",\"namespace\":\"lb\",\"generation\":1},\"spec\":{\"addresses\":[\"10.0.1.0/30\"]},"
                "\"status\":{\"assignedIPv4\":0,\"assignedIPv6\":0,\"availableIPv4\":4,\"availableIPv6\":0}}");
        put_ad(&s, "a", "{}");
        put_ad(&s, "b", "{\"ipAddressPools\":[\"one\"]}");
        if (old_cases[_i].fault == FAKE_CLUSTER_NONE)
                fake_cluster_set_mutator(s.api, prune, &s);
        s.fault = old_cases[_i].fault;
        s.faults_left = s.fault ? 100 : 0;
        s.resource = "l2advertisements";
        s.contains = "/status";
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        fake_run_for(&s.loop, 400);
        for (int i = 0; i < 2; i++) { /* Editing the L2Advertisements must not restart the failing writes. */
                put_ad(&s, "a", "{\"interfaces\":[\"eth0\"]}");
                fake_run_for(&s.loop, 400);
        }
        writes = fake_cluster_requests(s.api, "PATCH", "l2advertisements/status");
        ck_assert_msg(writes <= 1 + old_cases[_i].writes, "%s: %u writes", old_cases[_i].name, writes);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        ck_assert_msg(
                fake_run_until(&s.loop, pool_counts, &s), "%s: the counters stand still", old_cases[_i].name);
        controller_fixture_fini(&s);
}
END_TEST

/* L2Advertisements are denied by RBAC or not served. Everything else works, and pools get no Advertised
 * condition. */
START_TEST(without_advertisements)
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
        ck_assert(fake_run_until(&s.loop, pool_counts, &s));
        o = fake_cluster_get(s.api, "ipaddresspools", "lb", "one");
        ck_assert_str_eq(condition_field(o, "metallb.io/Valid", "status"), "True");
        ck_assert_str_eq(condition_field(o, "metallb.io/Advertised", "status"), "");
        ck_assert(manager_is_ready(s.r, NULL));
        put_ad(&s, "a", "{}");
        s.faults_left = _i == 0 ? 0 : 1000; /* In case 0, the permission is now granted. */
        if (_i == 0) {
                pool_is(&s, "one", "Advertised");
                ad_is(&s, "a", "Effective");
        }
        controller_fixture_fini(&s);
}
END_TEST

/* All of many objects are written, although only a few writes run at a time. */
START_TEST(a_hundred_pools)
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
                pool_is(&s, name, "NotAdvertised");
        }
        put_ad(&s, "all", "{}");
        for (int i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "p%02d", i);
                pool_is(&s, name, "Advertised");
        }
        fake_run_for(&s.loop, 300);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "ipaddresspools/status"), 200);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "l2advertisements/status"), 1);
        controller_fixture_fini(&s);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("adstatus");
        TCase *tc = tcase_create("adstatus");

        tcase_set_timeout(tc, 60);
        tcase_add_test(tc, says_what_is_in_vain);
        tcase_add_loop_test(tc, nodes_come_and_go, 0, 2);
        tcase_add_test(tc, selectors_wait_for_what_they_select);
        tcase_add_test(tc, interfaces_come_and_go);
        tcase_add_test(tc, a_restart_changes_nothing);
        tcase_add_test(tc, who_may_not_ask_speakers_does_not_wait);
        tcase_add_test(tc, no_war);
        tcase_add_loop_test(tc, old_definitions_and_roles_are_left_in_peace, 0, (int)ARRAY_LEN(old_cases));
        tcase_add_loop_test(tc, without_advertisements, 0, 2);
        tcase_add_test(tc, a_hundred_pools);
        suite_add_tcase(s, tc);
        return s;
}

int main(void)
{
        return unit_main_virtual(suite());
}
