/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the warnings about pool entries that are valid but probably wrong. */
#include "common/diagnose/pool_lint.h"

#include <string.h>

#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define LINKS(nets) "\"links\":[{\"n\":\"e\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,\"nets\":[" nets "]}]"
#define NODE(nets)  "{\"v\":2," LINKS(nets) "}"
#define LAN         "\"192.168.77.0/24\""
#define NO_REPORT   ""

static const struct {
        const char *entry, *routed, *reports[2];
        const char *want; /* Expected substring; nullptr for no warning. */
} subnet_rows[] = {
        { "192.168.1.240-192.168.1.250", "", { NODE(LAN), NODE(LAN) },
                "192.168.1.240-192.168.1.250 is outside every node's subnet (192.168.77.0/24), so clients need a route to it. "
                "Choose a range in that subnet, or annotate a routed pool with metallb.io/routed=true" },
        { "192.168.77.240/28", "", { NODE(LAN) }, nullptr },
        { "10.1.0.0/28", "", { NODE(LAN), NODE("\"10.1.0.0/16\"") }, nullptr },
        { "192.168.77.250 - 192.168.78.5", "", { NODE(LAN) },
                "192.168.77.250-192.168.78.5 is partly outside" },
        { "192.168.0.0/16", "", { NODE(LAN) }, "is partly outside" },
        { "10.1.0.0/28", "true", { NODE(LAN) }, nullptr },
        { "10.1.0.0/28", "false", { NODE(LAN) }, "is outside" },
        { "fd00::/120", "", { NODE(LAN ",\"fe80::/64\"") }, "(no node has an IPv6 subnet)" },
        /* Pod networks and host routes are not suggested. */
        { "10.1.0.0/28", "", { NODE(LAN ",\"10.42.0.0/24\""), NODE(LAN ",\"10.42.1.0/24\"") },
                "(192.168.77.0/24)" },
        { "10.1.0.0/28", "", { NODE(LAN ",\"10.42.0.0/32\"") }, "(192.168.77.0/24)" },
        { "10.1.0.0/28", "", { NODE(LAN ",\"10.4.0.0/24\",\"10.3.0.0/24\",\"10.2.0.0/24\"") },
                "(10.2.0.0/24, 10.3.0.0/24, 10.4.0.0/24 and 1 more)" },
        /* The subnets are unknown. */
        { "10.1.0.0/28", "", {}, nullptr },
        { "10.1.0.0/28", "", { "{\"v\":2}" }, nullptr },
        { "10.1.0.0/28", "", { NODE(LAN), NO_REPORT }, nullptr },
        { "10.1.0.0/28", "", { "{\"v\":2,\"cut\":true," LINKS(LAN) "}" }, nullptr },
};

TEST(warns_about_ranges_outside_the_subnets, .rows = ARRAY_LEN(subnet_rows))
{
        CLEANUP(object_freep)
        struct object *o = object_from(pool_decode,
                "{'metadata':{'name':'p','annotations':{'metallb.io/routed':'%s'}},'spec':{'addresses':['%s']}}",
                subnet_rows[_i].routed, subnet_rows[_i].entry);
        CLEANUP(pool_lint_subnets_fini) struct pool_lint_subnets subnets = {};
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        const char *const *reports = subnet_rows[_i].reports, *want = subnet_rows[_i].want;
        char text[POOL_LINT_TEXT_MAX] = "";
        struct nodereport r;

        for (size_t i = 0; i < 2 && reports[i]; i++)
                pool_lint_subnets_add(&subnets, nodereport_decode(&r, a, reports[i]) == 0 ? &r : nullptr);
        ck_assert_int_eq(pool_lint_off_subnet(text, pool_of(o), 0, &subnets), want != nullptr);
        ck_assert_msg(!want || strstr(text, want), "%s", text);
}

TEST(too_many_subnets_are_unknown)
{
        CLEANUP(pool_lint_subnets_fini) struct pool_lint_subnets subnets = {};
        struct ip_prefix prefix = { .len = 24 };
        struct nodereport_link link = { .subnets = &prefix, .n_subnets = 1 };
        const struct nodereport r = { .links = &link, .n_links = 1 };

        for (uint64_t i = 0; i <= POOL_LINT_SUBNETS_MAX; i++) {
                prefix.ip = ip_from_u128(IP_V4, (struct u128){ 0, i << 8 });
                pool_lint_subnets_add(&subnets, &r);
                if (i + 1 >= POOL_LINT_SUBNETS_MAX)
                        ck_assert_int_eq(pool_lint_subnets_known(&subnets), i < POOL_LINT_SUBNETS_MAX);
        }
}

static const struct {
        const char *entry, *want;
} host_bit_rows[] = {
        { "192.168.77.240/24",
                "192.168.77.240/24 has host bits set and means all of 192.168.77.0-192.168.77.255. To start at that IP, write "
                "192.168.77.240-192.168.77.254; otherwise write 192.168.77.0/24" },
        { "10.0.0.255/24", "write 10.0.0.255-10.0.0.255;" },
        { "10.0.0.5/29", "write 10.0.0.5-10.0.0.7; otherwise write 10.0.0.0/29" },
        { "fd00::10/120", "all of fd00::-fd00::ff." },
        { "192.168.77.240/28", nullptr },
        { "192.168.77.241/32", nullptr },
        { "10.0.0.1-10.0.0.9", nullptr },
        { "10.0.0.1", nullptr },
};

TEST(warns_about_host_bits, .rows = ARRAY_LEN(host_bit_rows))
{
        const char *want = host_bit_rows[_i].want;
        char text[POOL_LINT_TEXT_MAX] = "";

        ck_assert_int_eq(pool_lint_host_bits(text, host_bit_rows[_i].entry), want != nullptr);
        ck_assert_msg(!want || strstr(text, want), "%s", text);
}

UNIT_MAIN();
