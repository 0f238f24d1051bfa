/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for patch: the exact patch bodies for Services, pools and L2Advertisements, and applying a patch
 * locally. */
#include <stdlib.h>
#include <string.h>

#include "controller/status/patch.h"
#include "test/lib/unit.h"

constexpr int NOW_S = 1763776000;
#define NOW_TEXT "2025-11-22T01:46:40Z"

#define OLD_ANNOTATION "the annotation of the old prefix goes"

static const struct service_ingress single_ingress[] = { { "10.0.0.1", "", "", nullptr } };
static const struct service_ingress full_ingress[] = {
        { "10.0.0.1", "", "VIP", nullptr },
        { "fd00::1", "a.example", "Proxy", "[{\"port\":80,\"protocol\":\"TCP\"}]" },
        { "", "only.example", "", nullptr },
};
static const struct plan_condition allocated_condition = { "True", "Allocated", "10.4.11.0 from pool \"p\"" };
static const struct plan_condition pool_full_condition = { "False", "PoolFull", "a\\b" };

static const struct {
        const char *name;
        struct plan plan;
        const char *old_status; /* Status of the Service's existing condition; nullptr if it has none. */
        const char *want;
} service_cases[] = {
        { "all three",
                { .ingress_differs = true,
                        .pool_differs = true,
                        .condition_differs = true,
                        .ingress = single_ingress,
                        .n_ingress = 1,
                        .pool = "p",
                        .condition = &allocated_condition },
                nullptr,
                "{\"metadata\":{\"resourceVersion\":\"77\",\"annotations\":{\"metallb.io/ip-allocated-from-pool\":\"p\"}},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.1\"}]},\"conditions\":[{\"type\":"
                "\"metallb.io/IPAllocated\",\"status\":\"True\",\"reason\":\"Allocated\",\"message\":"
                "\"10.4.11.0 from pool \\\"p\\\"\",\"lastTransitionTime\":\"2025-11-22T01:46:40Z\"}]}}" },
        { "cleared", { .ingress_differs = true, .pool_differs = true, .condition_differs = true }, "True",
                "{\"metadata\":{\"resourceVersion\":\"77\",\"annotations\":{\"metallb.io/ip-allocated-from-pool\":null}},"
                "\"status\":{\"loadBalancer\":{\"ingress\":null},\"conditions\":[{\"$patch\":\"delete\",\"type\":"
                "\"metallb.io/IPAllocated\"}]}}" },
        { "addresses with all their fields",
                { .ingress_differs = true, .ingress = full_ingress, .n_ingress = 3 }, nullptr,
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"loadBalancer\":{\"ingress\":["
                "{\"ip\":\"10.0.0.1\",\"ipMode\":\"VIP\"},{\"ip\":\"fd00::1\",\"hostname\":\"a.example\",\"ipMode\":"
                "\"Proxy\",\"ports\":[{\"port\":80,\"protocol\":\"TCP\"}]},{\"hostname\":\"only.example\"}]}}}" },
        { "annotation alone", { .pool_differs = true, .pool = "a\"b" }, nullptr,
                "{\"metadata\":{\"resourceVersion\":\"77\",\"annotations\":{\"metallb.io/ip-allocated-from-pool\":"
                "\"a\\\"b\"}}}" },
        { OLD_ANNOTATION, { .pool_differs = true, .pool = "p" }, nullptr,
                "{\"metadata\":{\"resourceVersion\":\"77\",\"annotations\":{\"metallb.io/ip-allocated-from-pool\":"
                "\"p\",\"metallb.universe.tf/ip-allocated-from-pool\":null}}}" },
        { "former IPs", { .former_ips_differ = true, .former_ips = "x" }, nullptr,
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"conditions\":[{\"type\":"
                "\"metallb.io/FormerIPs\",\"status\":\"True\",\"reason\":\"Remembered\",\"message\":\"x\","
                "\"lastTransitionTime\":\"2025-11-22T01:46:40Z\"}]}}" },
        { "no former IPs any more", { .condition_differs = true, .former_ips_differ = true }, "True",
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"conditions\":[{\"$patch\":\"delete\","
                "\"type\":\"metallb.io/IPAllocated\"},{\"$patch\":\"delete\",\"type\":\"metallb.io/FormerIPs\"}]}}" },
        { "the end of a reclaim", { .condition_differs = true, .ends_reclaim = true }, "True",
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"conditions\":[{\"$patch\":\"delete\","
                "\"type\":\"metallb.io/IPAllocated\"},{\"$patch\":\"delete\",\"type\":\"metallb.io/Reclaim\"}]}}" },
        { "condition alone, same status: the time stays",
                { .condition_differs = true, .condition = &pool_full_condition }, "False",
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"conditions\":[{\"type\":"
                "\"metallb.io/IPAllocated\",\"status\":\"False\",\"reason\":\"PoolFull\",\"message\":\"a\\\\b\","
                "\"lastTransitionTime\":\"2001-09-09T01:46:40Z\"}]}}" },
        { "condition alone, other status", { .condition_differs = true, .condition = &pool_full_condition },
                "True",
                "{\"metadata\":{\"resourceVersion\":\"77\"},\"status\":{\"conditions\":[{\"type\":"
                "\"metallb.io/IPAllocated\",\"status\":\"False\",\"reason\":\"PoolFull\",\"message\":\"a\\\\b\","
                "\"lastTransitionTime\":\"2025-11-22T01:46:40Z\"}]}}" },
};

TEST(builds_service_patches, .rows = ARRAY_LEN(service_cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        CLEANUP(json_deletep) cJSON *parsed = nullptr;
        struct condition old = { PLAN_CONDITION, service_cases[_i].old_status, "R", "m", 0, 1000000000 };
        struct kv old_annotation = { PLAN_OLD_POOL_ANNOTATION, "q" };
        bool has_old_annotation = strcmp(service_cases[_i].name, OLD_ANNOTATION) == 0;
        struct service s = {
                .meta = { .resource_version = "77",
                        .annotations = { .v = &old_annotation, .n = has_old_annotation ? 1 : 0 } },
                .conditions = { &old, service_cases[_i].old_status ? 1 : 0 }
        };

        patch_service(&out, &s, &service_cases[_i].plan, nullptr, NOW_S);
        ck_assert_msg(strcmp(buf_str(&out), service_cases[_i].want) == 0, "%s:\n%s\n%s",
                service_cases[_i].name, buf_str(&out), service_cases[_i].want);
        ck_assert_int_eq(json_parse(&parsed, out.p, out.len), 0);
}

static const struct {
        struct patch_announced w;
        const char *old_status; /* Status of the existing Announced condition; nullptr if there is none. */
        bool with_plan; /* The same patch also changes the IPAllocated condition. */
        const char *want; /* The expected conditions array; nullptr if the patch must have none. */
} announced_cases[] = {
        { { PATCH_KEEP, false, "", "", PATCH_KEEP, nullptr }, "True", false, nullptr },
        { { PATCH_REMOVE, false, "", "", PATCH_KEEP, nullptr }, nullptr, false, nullptr },
        { { PATCH_REMOVE, false, "", "", PATCH_KEEP, nullptr }, "True", false,
                "[{\"$patch\":\"delete\",\"type\":\"metallb.io/Announced\"}]" },
        { { PATCH_SET, true, "R", "m", PATCH_KEEP, nullptr }, "True", false, nullptr },
        { { PATCH_SET, true, "R", "other", PATCH_KEEP, nullptr }, "True", false,
                "[{\"type\":\"metallb.io/Announced\",\"status\":\"True\",\"reason\":\"R\",\"message\":\"other\","
                "\"lastTransitionTime\":\"2001-09-09T01:46:40Z\"}]" },
        { { PATCH_SET, false, "R", "m", PATCH_KEEP, nullptr }, "True", true,
                "[{\"$patch\":\"delete\",\"type\":\"metallb.io/IPAllocated\"},{\"type\":\"metallb.io/Announced\","
                "\"status\":\"False\",\"reason\":\"R\",\"message\":\"m\",\"lastTransitionTime\":"
                "\"2025-11-22T01:46:40Z\"}]" },
};

TEST(builds_announced_condition_patches, .rows = ARRAY_LEN(announced_cases))
{
        CLEANUP(buf_fini) struct buf out = {}, want = {};
        struct condition old = { ANNOUNCED_CONDITION, announced_cases[_i].old_status, "R", "m", 0,
                1000000000 };
        struct service s = { .meta = { .resource_version = "77" },
                .conditions = { &old, announced_cases[_i].old_status ? 1 : 0 } };
        const struct plan p = { .condition_differs = announced_cases[_i].with_plan };

        ck_assert_int_eq(
                patch_announced_differs(&s, &announced_cases[_i].w), announced_cases[_i].want != nullptr);
        buf_adds(&want, "{\"metadata\":{\"resourceVersion\":\"77\"}");
        if (announced_cases[_i].want)
                buf_addf(&want, ",\"status\":{\"conditions\":%s}", announced_cases[_i].want);
        buf_addc(&want, '}');
        patch_service(&out, &s, &p, &announced_cases[_i].w, NOW_S);
        ck_assert_str_eq(buf_str(&out), buf_str(&want));
}

#define COUNTS(a4, a6, v4, v6, w4, w6) \
        { \
                .assigned = { a4, a6 }, .available = { v4, v6 }, .reserved = { w4, w6 } \
        }

static const struct patch_condition valid_conditions[] = { { PATCH_CONDITION_VALID, true, "Valid", "" },
        { PATCH_CONDITION_ADVERTISED, false, "NotAdvertised", "by nobody" } };
static const struct patch_condition invalid_conditions[] = { { PATCH_CONDITION_VALID, false, "Overlap",
        "overlaps" } };
static const struct patch_pool_status extended_status = { COUNTS(3, 1, 5, 9007199254740991, 2, 0), true,
        valid_conditions, 1 };

static struct condition pool_conditions[] = {
        { "other/Writer", "True", "X", "kept", 4, 1000000000 },
        { PATCH_CONDITION_VALID, "True", "Valid", "", 7, 1000000000 },
};

static const struct {
        const char *name;
        struct pool pool;
        struct patch_pool_status want;
        bool differs;
} pool_cases[] = {
        { "never written", { .has_status = false }, { COUNTS(0, 0, 0, 0, 0, 0), false, valid_conditions, 1 },
                true },
        { "equal, old CRD", { .has_status = true, .assigned4 = 1, .available4 = 2 },
                { COUNTS(1, 0, 2, 0, 9, 9), false, valid_conditions, 1 }, false },
        { "equal counters, but no condition", { .has_status = true, .assigned4 = 1, .available4 = 2 },
                { COUNTS(1, 0, 2, 0, 0, 0), true, valid_conditions, 1 }, true },
        { "equal",
                { .has_status = true, .assigned4 = 1, .reserved6 = 4, .conditions = { pool_conditions, 2 } },
                { COUNTS(1, 0, 0, 0, 0, 4), true, valid_conditions, 1 }, false },
        { "said of this generation",
                { .meta = { .generation = 7 }, .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 0, 0), true, valid_conditions, 1 }, false },
        { "said of an older one",
                { .meta = { .generation = 8 }, .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 0, 0), true, valid_conditions, 1 }, true },
        { "an older one, old CRD", { .meta = { .generation = 8 }, .has_status = true },
                { COUNTS(0, 0, 0, 0, 0, 0), false, valid_conditions, 1 }, false },
        { "assigned v4", { .has_status = true, .assigned4 = 1, .conditions = { pool_conditions, 2 } },
                { COUNTS(2, 0, 0, 0, 0, 0), true, valid_conditions, 1 }, true },
        { "assigned v6", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 1, 0, 0, 0, 0), true, valid_conditions, 1 }, true },
        { "available v4", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 1, 0, 0, 0), true, valid_conditions, 1 }, true },
        { "available v6", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 1, 0, 0), true, valid_conditions, 1 }, true },
        { "withheld v4", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 1, 0), true, valid_conditions, 1 }, true },
        { "withheld v6", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 0, 1), true, valid_conditions, 1 }, true },
        { "became bad", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 0, 0), true, invalid_conditions, 1 }, true },
        { "one more condition", { .has_status = true, .conditions = { pool_conditions, 2 } },
                { COUNTS(0, 0, 0, 0, 0, 0), true, valid_conditions, 2 }, true },
        { "another message",
                { .has_status = true,
                        .conditions = { (struct condition[]){
                                                { PATCH_CONDITION_VALID, "False", "Overlap", "x", 1, 1 } },
                                1 } },
                { COUNTS(0, 0, 0, 0, 0, 0), true, invalid_conditions, 1 }, true },
        { "bad, but the CRD cannot say so", { .has_status = true },
                { COUNTS(0, 0, 0, 0, 0, 0), false, invalid_conditions, 1 }, false },
};

TEST(compares_pool_statuses, .rows = ARRAY_LEN(pool_cases))
{
        ck_assert_msg(patch_pool_status_differs(&pool_cases[_i].pool, &pool_cases[_i].want) ==
                        pool_cases[_i].differs,
                "%s", pool_cases[_i].name);
}

TEST(builds_pool_patches)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct pool p = { .meta = { .resource_version = "9", .generation = 5 },
                .conditions = { pool_conditions, 2 } };
        struct patch_pool_status want = extended_status;

        patch_pool(&out, &p, &want, NOW_S);
        ck_assert_str_eq(buf_str(&out),
                "{\"metadata\":{\"resourceVersion\":\"9\"},\"status\":{\"assignedIPv4\":3,\"assignedIPv6\":1,"
                "\"availableIPv4\":5,\"availableIPv6\":9007199254740991,\"withheldIPv4\":2,\"withheldIPv6\":0,"
                "\"conditions\":[{\"type\":\"other/Writer\",\"status\":\"True\",\"reason\":\"X\",\"message\":\"kept\","
                "\"lastTransitionTime\":\"2001-09-09T01:46:40Z\",\"observedGeneration\":4},{\"type\":"
                "\"metallb.io/Valid\",\"status\":\"True\",\"reason\":\"Valid\",\"message\":\"\",\"lastTransitionTime\":"
                "\"2001-09-09T01:46:40Z\",\"observedGeneration\":5}]}}");
        buf_reset(&out);
        want.extended = false;
        patch_pool(&out, &p, &want, NOW_S);
        ck_assert_str_eq(buf_str(&out),
                "{\"metadata\":{\"resourceVersion\":\"9\"},\"status\":{\"assignedIPv4\":3,\"assignedIPv6\":1,"
                "\"availableIPv4\":5,\"availableIPv6\":9007199254740991}}");
}

/* Only a condition whose status changes gets a new lastTransitionTime. Conditions of other types are
 * preserved, wherever they are in the list. */
TEST(builds_advertisement_patches)
{
        static struct condition current[] = { { PATCH_CONDITION_EFFECTIVE, "True", "Effective", "old", 6,
                                                      1000000000 },
                { PATCH_CONDITION_VALID, "False", "InvalidSpec", "x", 6, 1000000000 },
                { "other/Writer", "Unknown", "X", "kept", 4, 1000000000 } };
        static const struct patch_condition want[] = { { PATCH_CONDITION_VALID, true, "Valid", "" },
                { PATCH_CONDITION_EFFECTIVE, true, "Effective", "new \"words\"" } };
        CLEANUP(buf_fini) struct buf out = {};
        struct l2adv l = { .meta = { .resource_version = "9", .generation = 7 },
                .conditions = { current, 3 } };

        ck_assert(patch_conditions_differ(&l.conditions, l.meta.generation, want, 2));
        patch_l2adv(&out, &l, want, 2, NOW_S);
        ck_assert_str_eq(buf_str(&out),
                "{\"metadata\":{\"resourceVersion\":\"9\"},\"status\":{\"conditions\":["
                "{\"type\":\"other/Writer\",\"status\":\"Unknown\",\"reason\":\"X\",\"message\":\"kept\","
                "\"lastTransitionTime\":\"2001-09-09T01:46:40Z\",\"observedGeneration\":4},"
                "{\"type\":\"metallb.io/Valid\",\"status\":\"True\",\"reason\":\"Valid\",\"message\":\"\","
                "\"lastTransitionTime\":\"" NOW_TEXT "\",\"observedGeneration\":7},"
                "{\"type\":\"metallb.io/Effective\",\"status\":\"True\",\"reason\":\"Effective\","
                "\"message\":\"new \\\"words\\\"\",\"lastTransitionTime\":\"2001-09-09T01:46:40Z\","
                "\"observedGeneration\":7}]}}");
        buf_reset(&out);
        l.conditions.n = 0;
        patch_l2adv(&out, &l, want, 1, NOW_S);
        ck_assert_str_eq(buf_str(&out),
                "{\"metadata\":{\"resourceVersion\":\"9\"},\"status\":{\"conditions\":["
                "{\"type\":\"metallb.io/Valid\",\"status\":\"True\",\"reason\":\"Valid\",\"message\":\"\","
                "\"lastTransitionTime\":\"" NOW_TEXT "\",\"observedGeneration\":7}]}}");
}

static const struct {
        const char *name;
        const char *object, *patch;
        bool strategic;
        const char *want;
} apply_cases[] = {
        { "sets, replaces, removes", "{\"a\":1,\"b\":{\"c\":2,\"d\":3}}",
                "{\"b\":{\"c\":null,\"e\":[1]},\"f\":\"x\"}", false,
                "{\"a\":1,\"b\":{\"d\":3,\"e\":[1]},\"f\":\"x\"}" },
        { "removes what is not there", "{}", "{\"a\":null,\"b\":{\"c\":null}}", false, "{\"b\":{}}" },
        { "an object over a scalar", "{\"a\":1}", "{\"a\":{\"b\":null,\"c\":1}}", false,
                "{\"a\":{\"c\":1}}" },
        { "lists are replaced", "{\"l\":[1,2]}", "{\"l\":[3]}", true, "{\"l\":[3]}" },
        { "conditions are replaced", "{\"conditions\":[{\"type\":\"a\"}]}",
                "{\"conditions\":[{\"type\":\"b\"}]}", false, "{\"conditions\":[{\"type\":\"b\"}]}" },
        { "conditions merge by type", "{\"conditions\":[{\"type\":\"a\",\"x\":1},{\"type\":\"b\"}]}",
                "{\"conditions\":[{\"type\":\"a\",\"y\":2},{\"type\":\"c\"}]}", true,
                "{\"conditions\":[{\"x\":1,\"type\":\"a\",\"y\":2},{\"type\":\"b\"},{\"type\":\"c\"}]}" },
        { "a condition is deleted", "{\"conditions\":[{\"type\":\"a\"},{\"type\":\"b\"}]}",
                "{\"conditions\":[{\"$patch\":\"delete\",\"type\":\"a\"}]}", true,
                "{\"conditions\":[{\"type\":\"b\"}]}" },
        { "a missing condition is deleted", "{\"conditions\":[{\"type\":\"b\"}]}",
                "{\"conditions\":[{\"$patch\":\"delete\",\"type\":\"a\"}]}", true,
                "{\"conditions\":[{\"type\":\"b\"}]}" },
        { "no conditions yet", "{\"status\":{}}", "{\"status\":{\"conditions\":[{\"type\":\"a\"}]}}", true,
                "{\"status\":{\"conditions\":[{\"type\":\"a\"}]}}" },
        { "conditions of a wrong type", "{\"conditions\":7}", "{\"conditions\":[{\"type\":\"a\"}]}", true,
                "{\"conditions\":[{\"type\":\"a\"}]}" },
        { "what no key was chosen for stays", "{\"Status\":1}", "{\"status\":2}", false,
                "{\"Status\":1,\"status\":2}" },
};

static int apply(const char *object, const char *patch, bool strategic, char **ret)
{
        CLEANUP(json_deletep) cJSON *o = nullptr;
        CLEANUP(json_deletep) cJSON *p = nullptr;
        int r;

        ck_assert_int_eq(json_parse(&o, object, strlen(object)), 0);
        ck_assert_int_eq(json_parse(&p, patch, strlen(patch)), 0);
        r = patch_apply(o, p, strategic);
        if (r == 0)
                *ret = cJSON_PrintUnformatted(o);
        return r;
}

TEST(applies_patches, .rows = ARRAY_LEN(apply_cases))
{
        CLEANUP(freep) char *text = nullptr;

        ck_assert_int_eq(
                apply(apply_cases[_i].object, apply_cases[_i].patch, apply_cases[_i].strategic, &text), 0);
        ck_assert_msg(strcmp(text, apply_cases[_i].want) == 0, "%s: %s", apply_cases[_i].name, text);
}

TEST(rejects_non_object_target)
{
        CLEANUP(freep) char *text = nullptr;

        ck_assert_int_eq(apply("[1]", "{\"a\":1}", false, &text), ERR_MALFORMED);
}

UNIT_MAIN();
