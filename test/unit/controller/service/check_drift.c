/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the content hashes and the detection of write conflicts. */
#include "controller/service/drift.h"

#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static uint64_t inputs_hash(const char *meta, const char *spec, const char *status, const char *announced)
{
        const struct patch_announced w = { announced ? PATCH_SET : PATCH_KEEP, true, "", announced };
        struct object *o =
                object_make(service_decode, &(struct object_text){ "d", "x", 1, meta, spec, status });
        uint64_t h = drift_hash_inputs(service_of(o), &w);

        object_free(o);
        return h;
}

/* The controller's own writes must not look like an edit by the user. */
START_TEST(inputs_hash_ignores_controller_writes)
{
        const char *lb = "'type':'LoadBalancer','clusterIPs':['10.96.0.1'],'ports':[{'port':80}]";
        uint64_t h = inputs_hash("'annotations':{'metallb.io/x':'b'}", lb, NULL, NULL);

        ck_assert(h ==
                inputs_hash("'annotations':{'metallb.io/x':'b','metallb.io/ip-allocated-from-pool':'p'}", lb,
                        "'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}", NULL));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'c'}", lb, NULL, NULL));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'b'},'labels':{'a':'b'}", lb, NULL, NULL));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'b'}", "'type':'ClusterIP'", NULL, NULL));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'b'}", lb, NULL, "announced by n1"));
}
END_TEST

START_TEST(plan_hash_covers_only_resulting_content)
{
        const struct patch_announced keep = { .action = PATCH_KEEP },
                                     set = { PATCH_SET, true, "", "announced by n1" };
        const struct plan_condition yes = { "True", "IPAllocated", "" }, no = { "False", "IPAllocated", "" };
        const struct service_ingress in[] = { { .ip = "10.0.0.1", .ip_mode = "" },
                { .ip = "10.0.0.2", .ip_mode = "" } };
        const struct plan a = { .ingress = in, .n_ingress = 1, .pool = "p", .condition = &yes };
        struct plan b = a;

        b.needs_write = b.ingress_differs =
                true; /* The previous state of the object must not affect the hash. */
        ck_assert(drift_hash_plan(&a, &keep) == drift_hash_plan(&b, &keep));
        ck_assert(drift_hash_plan(&a, &keep) != drift_hash_plan(&a, &set));
        b.ingress = &in[1];
        ck_assert(drift_hash_plan(&a, &keep) != drift_hash_plan(&b, &keep));
        b = a;
        b.pool = NULL;
        ck_assert(drift_hash_plan(&a, &keep) != drift_hash_plan(&b, &keep));
        b = a;
        b.condition = &no;
        ck_assert(drift_hash_plan(&a, &keep) != drift_hash_plan(&b, &keep));
}
END_TEST

static unsigned check_and_record_write(struct drift_tracker *f, const char *ip, const char *status)
{
        const struct patch_announced keep = { .action = PATCH_KEEP };
        const struct service_ingress in = { .ip = ip, .ip_mode = "" };
        const struct plan p = { .ingress = &in, .n_ingress = 1 };
        struct object *o =
                object_make(service_decode, &(struct object_text){ "d", "x", 1, NULL, NULL, status });
        uint64_t hash = drift_hash_plan(&p, &keep);
        unsigned n = drift_check_write(f, service_of(o), &keep, hash, 1000);

        drift_record_write(f, hash, 1000);
        object_free(o);
        return n;
}

#define HAS(ip) "'loadBalancer':{'ingress':[{'ip':'" ip "','ipMode':'VIP'}]}"

START_TEST(only_reverts_count_as_conflict)
{
        struct drift_tracker f = { 0 };

        for (int i = 0; i < 10; i++)
                ck_assert_uint_eq(check_and_record_write(&f, i % 2 ? "10.0.0.1" : "10.0.0.2",
                                          i % 2 ? HAS("10.0.0.2") : HAS("10.0.0.1")),
                        0);
        ck_assert(!drift_is_conflict(&f));
        for (unsigned i = 0; i < 10; i++)
                ck_assert_uint_eq(check_and_record_write(&f, "10.0.0.1", HAS("10.0.0.9")), i < 3 ? 0 : i - 2);
        ck_assert(drift_is_conflict(&f));
        /* Another part of the Service is reverted, such as a deprecated annotation. */
        f = (struct drift_tracker){ 0 };
        for (unsigned i = 0; i < 10; i++)
                ck_assert_uint_eq(check_and_record_write(&f, "10.0.0.1", HAS("10.0.0.1")), i < 4 ? 0 : i - 3);
}
END_TEST

START_TEST(six_edits_in_one_minute_are_frequent)
{
        const struct patch_announced keep = { .action = PATCH_KEEP };
        struct object *o =
                object_make(service_decode, &(struct object_text){ "d", "x", 1, NULL, NULL, NULL });
        struct drift_tracker f = { 0 };

        for (int i = 0; i < 5; i++)
                drift_record_edit(&f);
        ck_assert(!drift_is_edited_often(&f));
        /* The count must not wrap around. */
        for (int i = 0; i < 300; i++) {
                drift_record_edit(&f);
                ck_assert(drift_is_edited_often(&f));
        }
        drift_check_write(&f, service_of(o), &keep, 1, 60000);
        ck_assert(drift_is_edited_often(&f));
        drift_check_write(&f, service_of(o), &keep, 2, 60001);
        ck_assert(!drift_is_edited_often(&f));
        object_free(o);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("drift");
        TCase *tc = tcase_create("drift");

        suite_add_tcase(s, tc);
        tcase_add_test(tc, inputs_hash_ignores_controller_writes);
        tcase_add_test(tc, plan_hash_covers_only_resulting_content);
        tcase_add_test(tc, only_reverts_count_as_conflict);
        tcase_add_test(tc, six_edits_in_one_minute_are_frequent);
        return unit_main(s);
}
