/* SPDX-License-Identifier: Apache-2.0 */
/* Tests, through the complete manager, how the controller treats what other clients write to a Service. */
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/ipam/plan.h"
#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

static const cJSON *service(const struct controller_fixture *s)
{
        return fake_cluster_get(s->api, "services", "d", "s0");
}

/* ---- a former load balancer ---- */

/* In @json, ' stands for ". */
static cJSON *parse_ingress(const char *json)
{
        CLEANUP(freep) char *list = strdup(json);

        for (char *c = list; (c = strchr(c, '\''));)
                *c = '"';
        return cJSON_Parse(list);
}

/* Replaces the ingress list of s0. */
static void set_ingress(struct controller_fixture *s, const char *json)
{
        CLEANUP(json_deletep) cJSON *o = cJSON_Duplicate(service(s), true);
        CLEANUP(freep) char *text = nullptr;
        cJSON *status = cJSON_GetObjectItem(o, "status");

        cJSON_DeleteItemFromObject(status, "loadBalancer");
        ck_assert(cJSON_AddItemToObject(
                cJSON_AddObjectToObject(status, "loadBalancer"), "ingress", parse_ingress(json)));
        text = cJSON_PrintUnformatted(o);
        fake_cluster_put(s->api, "services", text);
}

static bool has_only_the_ip(const struct controller_fixture *s)
{
        CLEANUP(freep)
        char *text = cJSON_PrintUnformatted(json_at(service(s), "status.loadBalancer.ingress"));

        return strcmp(text, "[{\"ip\":\"10.0.0.8\",\"ipMode\":\"VIP\"}]") == 0;
}

static const struct {
        const char *ingress;
        bool may_be_added; /* The fields stay if a client adds them after the takeover. */
} leftovers[] = {
        { "[{'ip':'10.0.0.8','ipMode':'Proxy'}]", false },
        { "[{'ip':'10.0.0.8','ipMode':'Proxy','hostname':'lb.example'}]", false },
        { "[{'ip':'10.0.0.8','hostname':'lb.example'}]", true },
        { "[{'ip':'10.0.0.8','ports':[{'port':80,'protocol':'TCP','error':'Failed'}]}]", true },
        { "[{'ip':'10.0.0.8'},{'hostname':'lb.example'}]", true },
};

TEST(takeover_leaves_only_the_ip, .rows = ARRAY_LEN(leftovers))
{
        struct controller_fixture s;
        unsigned n_writes;

        controller_fixture_init_with_pool(&s, "10.0.0.8/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        set_ingress(&s, leftovers[_i].ingress);
        s.fault = 409; /* The first write fails. */
        s.faults_left = 1;
        s.contains = "/s0/status";
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 10000);
        ck_assert(has_only_the_ip(&s));

        set_ingress(&s, leftovers[_i].ingress);
        fake_run_for(&s.loop, 1000);
        ck_assert_int_eq(has_only_the_ip(&s), !leftovers[_i].may_be_added);

        /* A new leader does not know who served the Service in the meantime. */
        controller_fixture_restart(&s);
        fake_run_for(&s.loop, 10000);
        ck_assert(has_only_the_ip(&s));
        n_writes = fake_cluster_requests(s.api, "PATCH", "services/status");
        controller_fixture_restart(&s);
        fake_run_for(&s.loop, 10000);
        ck_assert_uint_eq(fake_cluster_requests(s.api, "PATCH", "services/status"), n_writes);
        controller_fixture_fini(&s);
}

/* The Service is pending, and then has an IP outside all pools, before a pool covers that IP. */
TEST(later_takeover_leaves_only_the_ip, .rows = ARRAY_LEN(leftovers))
{
        struct controller_fixture s;

        controller_fixture_init(&s);
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        controller_fixture_start(&s);
        fake_run_for(&s.loop, 1000);
        set_ingress(&s, leftovers[_i].ingress);
        fake_run_for(&s.loop, 1000);
        ck_assert(!has_only_the_ip(&s));
        controller_fixture_put_pool(&s, "p", "10.0.0.8/32");
        fake_run_for(&s.loop, 1000);
        ck_assert(has_only_the_ip(&s));
        controller_fixture_fini(&s);
}

/* ---- a client that undoes writes ---- */

struct rival {
        struct controller_fixture s;
        void (*undo)(cJSON *service); /* nullptr: the client has stopped. */
        bool is_webhook; /* The write is changed before it is stored, so it may change nothing. */
        unsigned n_writes, n_warnings;
        char warning[512];
};

static void remove_annotation(cJSON *o)
{
        cJSON *meta = cJSON_GetObjectItem(o, "metadata");

        cJSON_DeleteItemFromObject(meta, "annotations");
}

static void add_old_annotation(cJSON *o)
{
        cJSON *all = cJSON_GetObjectItem(cJSON_GetObjectItem(o, "metadata"), "annotations");

        cJSON_DeleteItemFromObject(all, PLAN_OLD_POOL_ANNOTATION);
        cJSON_AddStringToObject(all, PLAN_OLD_POOL_ANNOTATION, "p");
}

static void remove_conditions(cJSON *o)
{
        cJSON_DeleteItemFromObject(cJSON_GetObjectItem(o, "status"), "conditions");
}

static void on_write(void *ctx, const char *resource, cJSON *object)
{
        struct rival *r = ctx;
        cJSON *status = cJSON_GetObjectItem(object, "status");

        if (strcmp(resource, "services") != 0) {
                const char *reason = json_str_at(object, "reason", "");

                if (strncmp(reason, "Status", strlen("Status")) != 0)
                        return;
                r->n_warnings++;
                (void)snprintf(r->warning, sizeof(r->warning), "%s", json_str_at(object, "message", ""));
                return;
        }
        r->n_writes++;
        if (r->undo)
                r->undo(object);
        if (r->is_webhook)
                return;
        cJSON_DeleteItemFromObject(status, "other");
        cJSON_AddNumberToObject(status, "other", r->n_writes);
}

static const struct {
        void (*undo)(cJSON *service);
        bool is_webhook;
        const char *named, *not_named;
} rivals[] = {
        { remove_annotation, false, "the annotation " PLAN_POOL_ANNOTATION, "status" },
        { remove_annotation, true, "the annotation " PLAN_POOL_ANNOTATION, "status" },
        { add_old_annotation, false, "the annotation " PLAN_OLD_POOL_ANNOTATION, "status" },
        { remove_conditions, false, "status conditions", "annotation" },
};

static void rival_start(struct rival *r, int i)
{
        *r = (struct rival){ .undo = rivals[i].undo, .is_webhook = rivals[i].is_webhook };
        controller_fixture_init_with_pool(&r->s, "10.0.0.8/32");
        controller_fixture_put_service(&r->s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(r->s.api, on_write, r);
        controller_fixture_start(&r->s);
        fake_run_for(&r->s.loop, 70000);
        ck_assert_uint_le(r->n_writes, 20);
}

static const char *forced_ingress;

static void force_ingress(cJSON *o)
{
        cJSON *balancer = cJSON_GetObjectItem(cJSON_GetObjectItem(o, "status"), "loadBalancer");

        ck_assert(cJSON_ReplaceItemInObject(balancer, "ingress", parse_ingress(forced_ingress)));
}

/* The write of a new leader removes what the policy adds, and is therefore not stored. Only another ipMode does harm. */
TEST(policy_that_adds_to_the_ingress_refuses_nothing, .rows = ARRAY_LEN(leftovers))
{
        struct rival r = { .undo = force_ingress, .is_webhook = true };

        forced_ingress = leftovers[_i].ingress;
        controller_fixture_init_with_pool(&r.s, "10.0.0.8/32");
        controller_fixture_put_service(&r.s, "s0", "LoadBalancer", "{}");
        fake_cluster_set_mutator(r.s.api, on_write, &r);
        controller_fixture_start(&r.s);
        fake_run_for(&r.s.loop, 10000);
        controller_fixture_restart(&r.s);
        r.n_writes = r.n_warnings = 0;
        fake_run_for(&r.s.loop, 90000);
        ck_assert_uint_eq(r.n_warnings, !leftovers[_i].may_be_added);
        ck_assert_int_eq(r.n_writes == 1, leftovers[_i].may_be_added);
        controller_fixture_fini(&r.s);
}

TEST(backoff_delays_only_what_is_undone, .rows = ARRAY_LEN(rivals))
{
        struct rival r;

        rival_start(&r, _i);
        ck_assert_uint_eq(r.n_warnings, 1);
        ck_assert_msg(strstr(r.warning, rivals[_i].named), "%s", r.warning);
        ck_assert_msg(!strstr(r.warning, rivals[_i].not_named), "%s", r.warning);

        controller_fixture_put_pool(&r.s, "p", "10.0.0.9/32");
        fake_run_for(&r.s.loop, 3200); /* An IP stays for 3 s after it has left its pool. */
        ck_assert_str_eq(service_ip(&r.s, "s0"), "10.0.0.9");
        set_ingress(&r.s, "[]");
        fake_run_for(&r.s.loop, 200);
        ck_assert_str_eq(service_ip(&r.s, "s0"), "10.0.0.9");

        r.n_writes = 0;
        fake_run_for(&r.s.loop, 300000);
        ck_assert_uint_le(r.n_writes, 9);
        r.undo = nullptr;
        fake_run_for(&r.s.loop, 60000);
        ck_assert_ptr_nonnull(
                cJSON_GetObjectItem(json_at(service(&r.s), "metadata.annotations"), PLAN_POOL_ANNOTATION));
        ck_assert_str_ne(controller_fixture_allocation_message(&r.s, "s0"), "");
        controller_fixture_fini(&r.s);
}

/* A policy rejects the IP, so the pool is changed. In case 1, the change does not affect the Service. */
TEST(backoff_delays_only_the_rejected_write, .rows = 2)
{
        struct controller_fixture s;

        controller_fixture_init_with_pool(&s, "10.0.0.8/32");
        controller_fixture_put_service(&s, "s0", "LoadBalancer", "{}");
        s.fault = 422;
        s.faults_left = 8;
        s.contains = "/s0/status";
        controller_fixture_start(&s);
        while (s.faults_left > 0)
                fake_run_for(&s.loop, 1000);
        controller_fixture_put_pool(&s, "p", _i == 0 ? "10.0.0.9/32" : "10.0.0.8/31");
        fake_run_for(&s.loop, 3200);
        ck_assert_str_eq(service_ip(&s, "s0"), _i == 0 ? "10.0.0.9" : "");
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
