/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for reading the IP lists in the message of the IPAllocated condition. */
#include "common/ipam/conditions/condition_ips.h"

#include "common/base/buf.h"
#include "test/lib/unit.h"

static const struct {
        const char *message, *ips;
} rows[] = {
        /* Messages that commits 3e554c8 and d1bc387 stored in clusters. Never reword these. */
        { "Assigned IP [\"10.0.0.1\"] from pool \"a\"", "10.0.0.1 " },
        { "Assigned IP [\"10.0.0.1\" \"fd00::1\"] from pools \"a\" and \"b\"", "10.0.0.1 fd00::1 " },
        { "Assigned IP [\"fd00::1\"] from pool \"a\", without the second family: pool \"a\" has no IPv4 range",
                "fd00::1 " },
        { "keeps IP [\"10.0.0.1\"], but 10.1.0.0 is in no pool", "10.0.0.1 " },
        { "Exchanging addresses with other Services: [\"10.0.0.1\"] is given up first, [\"10.0.0.2\"] comes next",
                "10.0.0.1 10.0.0.2 " },
        { "no available IPs: pool \"a\" has no free IPv4 address", "" },
        /* Other words, and text that only resembles a list. */
        { "anything [[\"10.0.0.1\"]", "10.0.0.1 " },
        { "pool \"10.0.0.1\" does not exist", "" },
        { "[] [\"\"] [\"x\"] [\"10.0.0.1\" \"x\"] [\"10.0.0.1\" ] [\"10.0.0.1\"", "" },
        { "[\"::1\" \"::2\" \"::3\"] [\"10.0.0.1", "" },
        { "[\"::1\"] [\"::2\" \"::3\"] [\"::4\" \"::5\"]", "::1 ::2 ::3 ::4 " },
        { "[", "" },
};

TEST(parses_stored_messages, .rows = ARRAY_LEN(rows))
{
        struct condition_ips l = condition_ips_parse(rows[_i].message);
        CLEANUP(buf_fini) struct buf b = {};
        char text[IP_TEXT_MAX];

        for (size_t i = 0; i < l.n; i++)
                buf_addf(&b, "%s ", ip_format(&l.v[i], text));
        ck_assert_str_eq(buf_str(&b), rows[_i].ips);
}

static const struct {
        const char *message;
        bool want;
} refusals[] = {
        /* Messages that version 1.0.0 stored in clusters. Never reword these. */
        { "keeps IP [\"10.0.0.1\"], but 10.0.0.5 belongs to a node", true },
        { "keeps IP [\"10.0.0.1\"], but fd00::1 is in no pool; 10.0.0.5 belongs to a node", true },
        { "keeps IP [\"10.0.0.1\"], but 110.0.0.5 belongs to a node", false },
        { "keeps IP [\"10.0.0.1\"], but no available IPs: pool \"a\" has no free IPv4 address; 10.0.0.5 belongs to a node",
                false },
        { "10.0.0.5 belongs to a node", true },
        { "110.0.0.5 belongs to a node", false },
        { "Assigned IP [\"fd00::1\"] from pool \"a\", without the second family: 10.0.0.5 belongs to a node",
                false },
};

TEST(recognizes_a_refused_node_ip, .rows = ARRAY_LEN(refusals))
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, "10.0.0.5"), 0);
        ck_assert_int_eq(condition_ips_refused_node_ip(refusals[_i].message, &ip), refusals[_i].want);
}

/* The words are spelled out, because earlier versions have stored them. */
TEST(recognizes_a_missing_family_and_a_cool_down)
{
        static const char plain[] = "Assigned IP [\"fd00::1\"] from pool \"a\"";
        static const char both[] =
                "Assigned IP [\"fd00::1\"] from pool \"a\", without the second family: 10.0.0.5 was released "
                "recently and is in its cool-down (--reuse-delay)";

        ck_assert(!condition_ips_lacks_family(plain) && !condition_ips_names_cool_down(plain));
        ck_assert(condition_ips_lacks_family(both) && condition_ips_names_cool_down(both));
}

UNIT_MAIN();
