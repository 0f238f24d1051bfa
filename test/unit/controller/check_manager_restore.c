/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, how the annotation that records a Service's IPs is written and used. */
#include <string.h>

#include "common/ipam/plan.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

#define RECORD(ip)      "\"" REQUEST_RECORD_ANNOTATION "\":\"" ip "\""
#define POOL_ANNOTATION "\"" PLAN_POOL_ANNOTATION "\":\"p\""

static void put(struct controller_fixture *s, const char *name, const char *annotations, const char *ip)
{
        CLEANUP(buf_fini) struct buf text = {};

        buf_addf(&text,
                "{\"metadata\":{\"namespace\":\"d\",\"name\":\"%s\",\"annotations\":{%s}},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96.0.1\"]},\"status\":{",
                name, annotations);
        if (ip)
                buf_addf(&text, "\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}", ip);
        buf_adds(&text, "}}");
        fake_cluster_put(s->api, "services", text.p);
}

static const char *record_of(const struct controller_fixture *s, const char *name)
{
        const char *text = "";

        (void)json_str(json_at(fake_cluster_get(s->api, "services", "d", name), "metadata.annotations"),
                REQUEST_RECORD_ANNOTATION, &text);
        return text;
}

/* Stores the Service again with the record @text, or without one. */
static void set_record(struct controller_fixture *s, const char *name, const char *text)
{
        CLEANUP(json_deletep)
        cJSON *o = cJSON_Duplicate(fake_cluster_get(s->api, "services", "d", name), true);
        cJSON *annotations = cJSON_GetObjectItem(cJSON_GetObjectItem(o, "metadata"), "annotations");
        char *printed;

        cJSON_DeleteItemFromObject(annotations, REQUEST_RECORD_ANNOTATION);
        if (text)
                cJSON_AddStringToObject(annotations, REQUEST_RECORD_ANNOTATION, text);
        printed = cJSON_PrintUnformatted(o);
        fake_cluster_put(s->api, "services", printed);
        cJSON_free(printed);
}

static void start(struct controller_fixture *s)
{
        controller_fixture_init_with_pool(s, "10.0.1.0/24");
        s->speakers_disabled = true;
        controller_fixture_start(s);
        controller_fixture_wait_idle(s);
}

TEST(status_that_is_restored_after_the_assignment_is_accepted)
{
        struct controller_fixture s;

        start(&s);
        put(&s, "a", "", nullptr);
        fake_run_for(&s.loop, 100);
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.0");
        put(&s, "a", RECORD("10.0.1.0"), "10.0.1.7");
        put(&s, "b", "", nullptr);
        fake_run_for(&s.loop, 100);
        ck_assert_str_eq(service_ip(&s, "a"), "10.0.1.7");
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.7");
        ck_assert_str_eq(service_ip(&s, "b"), "10.0.1.0");
        controller_fixture_fini(&s);
}

TEST(service_whose_ip_is_taken_is_served_after_the_restore)
{
        struct controller_fixture s;

        start(&s);
        put(&s, "first", "", nullptr);
        put(&s, "a", RECORD("10.0.1.0"), nullptr);
        fake_run_for(&s.loop, 2000);
        put(&s, "b", RECORD("10.0.1.1"), nullptr);
        fake_run_for(&s.loop, 3200);
        ck_assert_str_eq(service_ip(&s, "b"), "10.0.1.1");
        ck_assert_str_eq(service_ip(&s, "a"), "10.0.1.254");
        controller_fixture_fini(&s);
}

TEST(request_and_record_come_first_at_startup)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.1.0/24");
        put(&s, "a", "", nullptr);
        put(&s, "b", RECORD("10.0.1.1"), nullptr);
        put(&s, "c", "\"metallb.io/loadBalancerIPs\":\"10.0.1.0\"", nullptr);
        controller_fixture_start(&s);
        controller_fixture_wait_idle(&s);
        ck_assert_str_eq(service_ip(&s, "c"), "10.0.1.0");
        ck_assert_str_eq(service_ip(&s, "b"), "10.0.1.1");
        controller_fixture_fini(&s);
}

static unsigned count_records(const struct controller_fixture *s, unsigned n_services)
{
        unsigned n = 0;
        char name[16];

        for (unsigned i = 0; i < n_services; i++) {
                (void)snprintf(name, sizeof(name), "s%u", i);
                n += *record_of(s, name) != '\0';
        }
        return n;
}

TEST(existing_services_get_the_record_at_a_pace)
{
        enum { N = 60 };
        struct controller_fixture s;
        char name[16];

        start(&s);
        controller_fixture_put_services(&s, N);
        fake_run_for(&s.loop, 1000);
        ck_assert_uint_eq(count_records(&s, N), N);
        for (unsigned i = 0; i < N; i++) {
                (void)snprintf(name, sizeof(name), "s%u", i);
                set_record(&s, name, "");
        }
        put(&s, "new", "", nullptr);
        fake_run_for(&s.loop, 200);
        ck_assert_str_eq(record_of(&s, "new"), "10.0.1.60");
        ck_assert_uint_lt(count_records(&s, N), N / 3);
        fake_run_for(&s.loop, 1200);
        ck_assert_uint_eq(count_records(&s, N), N);
        controller_fixture_fini(&s);
}

/* The client reacts to the record at once (row 0), or later. */
TEST(client_that_removes_only_the_record_wins, .rows = 2)
{
        struct controller_fixture s;

        start(&s);
        put(&s, "a", "", nullptr);
        while (!*record_of(&s, "a"))
                fake_run_for(&s.loop, _i ? 1000 : 1);
        set_record(&s, "a", nullptr);
        fake_run_for(&s.loop, 5000);
        ck_assert_str_eq(record_of(&s, "a"), "");
        controller_fixture_restart(&s);
        fake_run_for(&s.loop, 5000);
        ck_assert_str_eq(record_of(&s, "a"), "");
        put(&s, "a", "", "10.0.1.0");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.0");
        controller_fixture_fini(&s);
}

TEST(removed_record_returns_with_another_ip)
{
        struct controller_fixture s;

        start(&s);
        put(&s, "a", POOL_ANNOTATION, "10.0.1.5");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.5");
        put(&s, "a", POOL_ANNOTATION ",\"metallb.io/loadBalancerIPs\":\"10.0.1.6\"", "10.0.1.5");
        fake_run_for(&s.loop, 1000);
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.6");
        controller_fixture_fini(&s);
}

TEST(client_that_keeps_reverting_the_record_causes_no_loop)
{
        struct controller_fixture s;
        unsigned n_reverts = 0;

        start(&s);
        put(&s, "a", "", nullptr);
        for (int i = 0; i < 300; i++) {
                fake_run_for(&s.loop, 100);
                ck_assert_str_eq(service_ip(&s, "a"), "10.0.1.0");
                if (strcmp(record_of(&s, "a"), "10.0.1.0") != 0)
                        continue;
                set_record(&s, "a", n_reverts % 2 ? "10.0.1.9" : "");
                n_reverts++;
        }
        ck_assert_uint_le(n_reverts, 10);
        controller_fixture_fini(&s);
}

static int reject_record(void *, const struct fake_cluster_request *req)
{
        return strstr(req->body, REQUEST_RECORD_ANNOTATION) ? FAKE_CLUSTER_WEBHOOK_403 : FAKE_CLUSTER_NONE;
}

TEST(policy_that_forbids_the_record_costs_no_ip)
{
        struct controller_fixture s;

        start(&s);
        fake_cluster_set_fault(s.api, reject_record, nullptr);
        put(&s, "a", "", nullptr);
        fake_run_for(&s.loop, 4000);
        ck_assert_str_eq(service_ip(&s, "a"), "10.0.1.0");
        fake_cluster_set_fault(s.api, nullptr, nullptr);
        fake_run_for(&s.loop, 10000);
        ck_assert_str_eq(record_of(&s, "a"), "10.0.1.0");
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
