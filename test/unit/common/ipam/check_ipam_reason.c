/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rejection messages that appear in conditions and events. */
#include "common/ipam/ipam.h"
#include "test/lib/unit.h"

#define WITH_IP .ip = { IP_V4, { 10, 0, 0, 1 } }

static const struct {
        struct ipam_rejection r; /* The test sets the pool to "a" and the conflicting Service to d/x. */
        const char *want;
} cases[] = {
        { { .reason = IPAM_FULL }, "pool \"a\" has no free address" },
        { { .reason = IPAM_FULL, .family = IP_V4 }, "pool \"a\" has no free IPv4 address" },
        { { .reason = IPAM_NO_FAMILY, .family = IP_V6 }, "pool \"a\" has no IPv6 range" },
        { { .reason = IPAM_NO_AUTO_ASSIGN },
                "pool \"a\" assigns addresses only on request (autoAssign is false)" },
        { { .reason = IPAM_NAMESPACE_NOT_ALLOWED }, "pool \"a\" does not allow the namespace" },
        { { .reason = IPAM_NAMESPACE_NOT_ALLOWED, .n_pools = 2 }, "2 pools are for other namespaces" },
        { { .reason = IPAM_SERVICE_NOT_SELECTED }, "pool \"a\" has serviceSelectors that do not match" },
        { { .reason = IPAM_SERVICE_NOT_SELECTED, .n_pools = 3 }, "3 pools are for other Services" },
        { { .reason = IPAM_INVALID_POOL }, "pool \"a\" has an invalid configuration" },
        { { .reason = IPAM_NO_SUCH_POOL }, "pool \"a\" does not exist" },
        { { .reason = IPAM_BUGGY_IP }, "pool \"a\" has only addresses that avoidBuggyIPs excludes" },
        { { .reason = IPAM_BUGGY_IP, .family = IP_V4 },
                "pool \"a\" has only IPv4 addresses that avoidBuggyIPs excludes" },
        { { .reason = IPAM_REMAINDER_RESERVED, .family = IP_V4 },
                "pool \"a\" has no free IPv4 address, the rest is reserved" },
        { { .reason = IPAM_NO_POOLS }, "there is no address pool" },
        { { .reason = IPAM_NAMESPACE_NOT_ALLOWED, WITH_IP },
                "10.0.0.1 is in pool \"a\", which does not allow the namespace" },
        { { .reason = IPAM_SERVICE_NOT_SELECTED, WITH_IP },
                "10.0.0.1 is in pool \"a\", which has serviceSelectors that do not match" },
        { { .reason = IPAM_INVALID_POOL, WITH_IP },
                "10.0.0.1 is in pool \"a\", which has an invalid configuration" },
        { { .reason = IPAM_NOT_COVERED, WITH_IP }, "10.0.0.1 is in no pool, the nearest is pool \"a\"" },
        { { .reason = IPAM_BUGGY_IP, WITH_IP }, "10.0.0.1 is excluded by avoidBuggyIPs of pool \"a\"" },
        { { .reason = IPAM_NODE_IP, WITH_IP }, "10.0.0.1 belongs to a node" },
        { { .reason = IPAM_IN_REUSE_DELAY, WITH_IP },
                "10.0.0.1 was released recently and is in its cool-down (--reuse-delay)" },
        { { .reason = IPAM_IN_USE, WITH_IP },
                "10.0.0.1 is used by Service d/x without a common sharing key" },
        { { .reason = IPAM_PORT_TAKEN, WITH_IP, .port = 1u << 16 | 80 },
                "10.0.0.1 has port TCP 80 in use by Service d/x" },
};

TEST(formats_each_reason, .rows = ARRAY_LEN(cases))
{
        struct ipam_rejection_list rejections = { .v = { cases[_i].r }, .n = 1 };
        char text[IPAM_MESSAGE_MAX];

        rejections.v[0].pool = "a";
        rejections.v[0].other = "d/x";
        ck_assert_str_eq(ipam_format_rejections(&rejections, text), cases[_i].want);
        /* Only the rejections that end within moments have no fix. */
        ck_assert_int_eq(ipam_rejection_fix(&rejections) == nullptr,
                cases[_i].r.reason == IPAM_PENDING_RELEASE || cases[_i].r.reason == IPAM_IN_OTHER_STATUS);
}

TEST(cool_down_needs_no_new_range)
{
        const struct ipam_rejection_list rejections = { .v = { { .reason = IPAM_REMAINDER_RESERVED },
                                                                { .reason = IPAM_NODE_IP },
                                                                { .reason = IPAM_IN_REUSE_DELAY } },
                .n = 3 };

        ck_assert_str_eq(ipam_rejection_fix(&rejections),
                "Wait for the cool-down to end, or shorten it with the Helm value controller.reuseDelay");
}

static const struct {
        size_t n, n_more;
        const char *want;
} list_cases[] = {
        { 0, 0, "" },
        { 1, 0, "pool \"a\" does not exist" },
        { 2, 0, "pool \"a\" does not exist; pool \"b\" does not exist" },
        { 3, 0, "pool \"a\" does not exist; pool \"b\" does not exist; pool \"c\" does not exist" },
        { 1, 1, "pool \"a\" does not exist; and 1 more" },
};

TEST(joins_multiple_rejections, .rows = ARRAY_LEN(list_cases))
{
        struct ipam_rejection_list rejections = { .n = list_cases[_i].n, .n_omitted = list_cases[_i].n_more };
        char text[IPAM_MESSAGE_MAX];

        for (size_t i = 0; i < rejections.n; i++)
                rejections.v[i] = (struct ipam_rejection){ IPAM_NO_SUCH_POOL,
                        .pool = ((const char *const[]){ "a", "b", "c" })[i], .other = "" };
        ck_assert_str_eq(ipam_format_rejections(&rejections, text), list_cases[_i].want);
}

UNIT_MAIN();
