/* SPDX-License-Identifier: Apache-2.0 */
/* Tests IP addresses, prefixes and ranges. The expected results were observed from Go's net package, except
 * where ip.h documents a difference (a range whose ends have different families). */
#include <stdio.h>
#include <string.h>

#include "common/base/ip.h"
#include "test/lib/unit.h"

static const struct {
        const char *text;
        const char *want; /* Canonical form; nullptr if the text is malformed. */
} literals[] = {
        { "0.0.0.0", "0.0.0.0" },
        { "1.2.3.4", "1.2.3.4" },
        { "255.255.255.255", "255.255.255.255" },
        { "", nullptr },
        { ".", nullptr },
        { "1", nullptr },
        { "1.2.3", nullptr },
        { "1.2.3.", nullptr },
        { ".1.2.3", nullptr },
        { "1..2.3", nullptr },
        { "1.2.3.4.", nullptr },
        { "1.2.3.4.5", nullptr },
        { "1.2.3.256", nullptr },
        { "1.2.3.0256", nullptr },
        { "1.2.3.1000", nullptr },
        { "01.2.3.4", nullptr },
        { "1.2.3.04", nullptr },
        { "1.2.3.00", nullptr },
        { "0x1.2.3.4", nullptr },
        { "+1.2.3.4", nullptr },
        { "-1.2.3.4", nullptr },
        { " 1.2.3.4", nullptr },
        { "1.2.3.4 ", nullptr },
        { "1.2.3.4\n", nullptr },
        { "1.2.3.4/32", nullptr },
        { "1.2.3.a", nullptr },
        { "16909060", nullptr },
        { "::", "::" },
        { "::1", "::1" },
        { "1::", "1::" },
        { "FC00::ABCD", "fc00::abcd" },
        /* RFC 5952 section 4.2.3: of two equal runs, the first is shortened. */
        { "2001:db8:0:0:1:0:0:1", "2001:db8::1:0:0:1" },
        /* RFC 5952 section 4.2.2: a single zero group is not shortened. */
        { "2001:db8:0:1:1:1:1:1", "2001:db8:0:1:1:1:1:1" },
        { "2001:0db8::0001", "2001:db8::1" }, /* RFC 5952 section 4.1: no leading zeros. */
        { "2001:0:0:1:0:0:0:1", "2001:0:0:1::1" }, /* RFC 5952 section 4.2.3: the longest run is shortened. */
        { "0:0:1::", "0:0:1::" },
        { "0:1:2:3:4:5:6:7", "0:1:2:3:4:5:6:7" },
        { "1:2:3:4:5:6:7:0", "1:2:3:4:5:6:7:0" },
        { "1:2:3:4:5:6:0:0", "1:2:3:4:5:6::" },
        { "0:0:3:4:5:6:7:8", "::3:4:5:6:7:8" },
        { "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff" },
        { "1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0" },
        { "::2:3:4:5:6:7:8", "0:2:3:4:5:6:7:8" },
        { "1:2:3:4:5:6:1.2.3.4", "1:2:3:4:5:6:102:304" },
        { "::1.2.3.4", "::102:304" },
        { "64:ff9b::192.0.2.33", "64:ff9b::c000:221" },
        { "::ffff:1.2.3.4", "1.2.3.4" },
        { "::FFFF:0102:0304", "1.2.3.4" },
        { "0:0:0:0:0:ffff:1.2.3.4", "1.2.3.4" },
        { "::ffff:0:0", "0.0.0.0" },
        { "::fffe:1.2.3.4", "::fffe:102:304" },
        { ":", nullptr },
        { ":::", nullptr },
        { ":1", nullptr },
        { "1:", nullptr },
        { "1:::2", nullptr },
        { "1::2::3", nullptr },
        { "::1::", nullptr },
        { "1:2:3:4:5:6:7", nullptr },
        { "1:2:3:4:5:6:7:8:9", nullptr },
        { "1:2:3:4:5:6:7:8:", nullptr },
        { ":1:2:3:4:5:6:7:8", nullptr },
        { "1:2:3:4:5:6:7:8::", nullptr },
        { "1:2:3:4::5:6:7:8", nullptr }, /* "::" must replace at least one group. */
        { "::1:2:3:4:5:6:7:8", nullptr },
        { "12345::", nullptr },
        { "00001::", nullptr },
        { "g::", nullptr },
        { "::1%eth0", nullptr },
        { "fe80::1%1", nullptr },
        { "[::1]", nullptr },
        { "1:2:3:4:5:6:7:1.2.3.4", nullptr },
        { "1.2.3.4::", nullptr },
        { "::1.2.3", nullptr },
        { "::1.2.3.4.5", nullptr },
        { "::01.2.3.4", nullptr },
        { "::1.2.3.4:5", nullptr },
        { "1:2:3:4:5:1.2.3.4", nullptr },
        { "1:2:3:4:5:6::1.2.3.4", nullptr },
        { " ::1", nullptr },
        { "::1 ", nullptr },
};

TEST(literal_parses, .rows = ARRAY_LEN(literals))
{
        const char *want = literals[_i].want;
        struct ip ip, again, untouched;
        char text[IP_TEXT_MAX];

        memset(&ip, 0x5a, sizeof(ip));
        memset(&untouched, 0x5a, sizeof(untouched));
        if (!want) {
                ck_assert_int_eq(ip_parse(&ip, literals[_i].text), ERR_MALFORMED);
                ck_assert_mem_eq(&ip, &untouched, sizeof(ip));
                return;
        }
        ck_assert_int_eq(ip_parse(&ip, literals[_i].text), 0);
        ck_assert_str_eq(ip_format(&ip, text), want);
        ck_assert_int_eq(ip_parse(&again, text), 0);
        ck_assert_mem_eq(&ip, &again, sizeof(ip));
}

TEST(literal_stops_at_its_length)
{
        struct ip ip;
        char text[IP_TEXT_MAX];

        ck_assert_int_eq(ip_parse_n(&ip, "1.2.3.45", 7), 0);
        ck_assert_str_eq(ip_format(&ip, text), "1.2.3.4");
        ck_assert_int_eq(ip_parse_n(&ip, "1.2.3.4", 0), ERR_MALFORMED);
        ck_assert_int_eq(ip_parse_n(&ip, "1.2.3.4\0", 8), ERR_MALFORMED);
        ck_assert_int_eq(ip_parse_n(&ip, "::1\0", 4), ERR_MALFORMED);
}

TEST(every_byte_is_printed_in_decimal)
{
        for (unsigned n = 0; n < 256; n++) {
                const struct ip ip = { .family = IP_V4, .b = { (uint8_t)n, 0, 100, (uint8_t)(255 - n) } };
                char text[IP_TEXT_MAX], want[IP_TEXT_MAX];

                (void)snprintf(want, sizeof(want), "%u.0.100.%u", n, 255 - n);
                ck_assert_str_eq(ip_format(&ip, text), want);
        }
}

TEST(longest_texts_fit)
{
        struct ip ip = { .family = IP_V6 };
        char text[IP_TEXT_MAX];

        memset(ip.b, 0xff, sizeof(ip.b));
        ck_assert_uint_eq(strlen(ip_format(&ip, text)), 39);
        /* An IPv4-mapped address with family IPv6 arises only by iterating over a range. Parsing would give
         * IPv4. */
        memset(ip.b, 0, 10);
        ck_assert_str_eq(ip_format(&ip, text), "::ffff:255.255.255.255");
}

#define V4_MAPPED_SHORT "::ffff:1.2.3.0/95"

static const struct {
        const char *text;
        const char *first, *last; /* nullptr if the text is malformed. */
        uint64_t count, buggy;
} ranges[] = {
        { "1.2.3.4/32", "1.2.3.4", "1.2.3.4", 1, 0 },
        { "1.2.3.4/24", "1.2.3.0", "1.2.3.255", 256, 2 },
        { "1.2.3.0/024", "1.2.3.0", "1.2.3.255", 256, 2 },
        { "1.2.3.0/0000000000000000000000024", "1.2.3.0", "1.2.3.255", 256, 2 },
        { "1.2.3.0 - 1.2.3.7", "1.2.3.0", "1.2.3.7", 8, 1 },
        { "1.2.3.0-1.2.3.6", "1.2.3.0", "1.2.3.6", 7, 1 },
        { "1.2.3.5-1.2.3.5", "1.2.3.5", "1.2.3.5", 1, 0 },
        { "\t1.2.3.5\n-\r\v\f 1.2.3.6 ", "1.2.3.5", "1.2.3.6", 2, 0 },
        { "fc00::1-fc00::4", "fc00::1", "fc00::4", 4, 0 },
        { "0.0.0.0-255.255.255.255", "0.0.0.0", "255.255.255.255", 1ull << 32, 1ull << 25 },
        { "0.0.0.0/0", "0.0.0.0", "255.255.255.255", 1ull << 32, 1ull << 25 },
        { "10.0.0.0/32", "10.0.0.0", "10.0.0.0", 1, 1 },
        { "10.0.0.255/32", "10.0.0.255", "10.0.0.255", 1, 1 },
        { "10.0.0.0/31", "10.0.0.0", "10.0.0.1", 2, 1 },
        { "10.4.11.0 - 10.4.15.254", "10.4.11.0", "10.4.15.254", 1279, 9 },
        { "10.0.0.255-10.0.1.0", "10.0.0.255", "10.0.1.0", 2, 2 },
        { "10.0.0.0/16", "10.0.0.0", "10.0.255.255", 65536, 512 },
        { "255.255.255.255-255.255.255.255", "255.255.255.255", "255.255.255.255", 1, 1 },
        { "FC00::1/128", "fc00::1", "fc00::1", 1, 0 },
        { "fc00::/64", "fc00::", "fc00::ffff:ffff:ffff:ffff", UINT64_MAX, 0 },
        { "fc00::/65", "fc00::", "fc00::7fff:ffff:ffff:ffff", 1ull << 63, 0 },
        { "fc00::1-fc00::ffff:ffff:ffff:ffff", "fc00::1", "fc00::ffff:ffff:ffff:ffff", UINT64_MAX, 0 },
        { "fc00::2-fc00::ffff:ffff:ffff:ffff", "fc00::2", "fc00::ffff:ffff:ffff:ffff", UINT64_MAX - 1, 0 },
        { "fc00::ffff:ffff:ffff:ffff-fc00:0:0:1::", "fc00::ffff:ffff:ffff:ffff", "fc00:0:0:1::", 2, 0 },
        { "::/0", "::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", UINT64_MAX, 0 },
        { "fc00::ff/120", "fc00::", "fc00::ff", 256, 0 },
        { "fc00::1ff/119", "fc00::", "fc00::1ff", 512, 0 },
        { "::ffff:1.2.3.0/120", "1.2.3.0", "1.2.3.255", 256, 2 },
        { "::ffff:1.2.3.9/96", "0.0.0.0", "255.255.255.255", 1ull << 32, 1ull << 25 },
        { "::ffff:1.2.3.9/128", "1.2.3.9", "1.2.3.9", 1, 0 },
        { "::ffff:1.2.3.4-1.2.3.7", "1.2.3.4", "1.2.3.7", 4, 0 },
        { "127.0.0.0/8", "127.0.0.0", "127.255.255.255", 1 << 24, 1 << 17 },
        { "224.0.0.1-240.0.0.1", "224.0.0.1", "240.0.0.1", (1 << 28) + 1, 1 << 21 },
        { "1.2.3.4", nullptr, nullptr, 0, 0 },
        { "fc00::1", nullptr, nullptr, 0, 0 },
        { "", nullptr, nullptr, 0, 0 },
        { " 1.2.3.0/24", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/24 ", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/33", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/99999999999999999999", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/", nullptr, nullptr, 0, 0 },
        { "/24", nullptr, nullptr, 0, 0 },
        { "/", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/24/24", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/+24", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/2 4", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/0x18", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/255.255.255.0", nullptr, nullptr, 0, 0 },
        { "01.2.3.4/32", nullptr, nullptr, 0, 0 },
        { "1.2.3/24", nullptr, nullptr, 0, 0 },
        { "fc00::/129", nullptr, nullptr, 0, 0 },
        { "::ffff:1.2.3.0/129", nullptr, nullptr, 0, 0 },
        { V4_MAPPED_SHORT, nullptr, nullptr, 0, 0 },
        { "::ffff:1.2.3.0/24", nullptr, nullptr, 0, 0 },
        { "1.2.3.0-7", nullptr, nullptr, 0, 0 },
        { "1.2.3.4-", nullptr, nullptr, 0, 0 },
        { "-1.2.3.4", nullptr, nullptr, 0, 0 },
        { "-", nullptr, nullptr, 0, 0 },
        { " - ", nullptr, nullptr, 0, 0 },
        { "a-b-c", nullptr, nullptr, 0, 0 },
        { "1.2.3.0-1.2.3.4-1.2.3.9", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/-1", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/24-1.2.4.0/24", nullptr, nullptr, 0, 0 },
        { "1.2.3.0/24,1.2.4.0/24", nullptr, nullptr, 0, 0 },
        { "1.2.3.9-1.2.3.1", nullptr, nullptr, 0, 0 },
        { "1.2.3.4-fc00::1", nullptr, nullptr, 0, 0 },
        { "fc00::1-1.2.3.4", nullptr, nullptr, 0, 0 },
        { "fe80::1%eth0-fe80::2%eth0", nullptr, nullptr, 0, 0 },
        { "fe80::1%eth0/64", nullptr, nullptr, 0, 0 },
        { "1.2.3. 4-1.2.3.5", nullptr, nullptr, 0, 0 },
};

TEST(range_parses, .rows = ARRAY_LEN(ranges))
{
        struct ip_range r, untouched;
        struct err e = {};
        char first[IP_TEXT_MAX], last[IP_TEXT_MAX];

        memset(&r, 0x5a, sizeof(r));
        memset(&untouched, 0x5a, sizeof(untouched));
        if (!ranges[_i].first) {
                ck_assert_int_eq(ip_range_parse(&r, ranges[_i].text, &e), ERR_MALFORMED);
                ck_assert_mem_eq(&r, &untouched, sizeof(r));
                ck_assert_msg(strstr(e.text, ranges[_i].text) != nullptr, "words do not name the entry: %s",
                        e.text);
                ck_assert_int_eq(ip_range_parse(&r, ranges[_i].text, nullptr), ERR_MALFORMED);
                return;
        }
        ck_assert_msg(ip_range_parse(&r, ranges[_i].text, &e) == 0, "%s", e.text);
        ck_assert_str_eq(ip_format(&r.first, first), ranges[_i].first);
        ck_assert_str_eq(ip_format(&r.last, last), ranges[_i].last);
        ck_assert_uint_eq(ip_range_count(&r), ranges[_i].count);
        ck_assert_uint_eq(ip_range_count_buggy(&r), ranges[_i].buggy);
        ck_assert(ip_range_has(&r, &r.first) && ip_range_has(&r, &r.last));
}

TEST(error_suggests_cidr_for_single_address)
{
        struct err e = {};
        struct ip_range r;

        ck_assert_int_eq(ip_range_parse(&r, "1.2.3.4", &e), ERR_MALFORMED);
        ck_assert_str_eq(e.text, "invalid CIDR \"1.2.3.4\": write a single IP as 1.2.3.4/32");
        ck_assert_int_eq(ip_range_parse(&r, "fc00::1", &e), ERR_MALFORMED);
        ck_assert_ptr_ne(strstr(e.text, "fc00::1/128"), nullptr);
        ck_assert_int_eq(ip_range_parse(&r, "::ffff:1.2.3.4", &e), ERR_MALFORMED);
        ck_assert_ptr_ne(strstr(e.text, "::ffff:1.2.3.4/128"), nullptr);
}

static const struct {
        const char *text, *message;
} typo_cases[] = {
        { "1.2.3.0/24 ", "invalid CIDR \"1.2.3.0/24 \": it contains whitespace; remove it" },
        { "1.2.3.0/24,1.2.4.0/24",
                "invalid CIDR \"1.2.3.0/24,1.2.4.0/24\": it contains a comma; write each range as a separate list entry" },
        { "1.2.3.1-1.2.3.2, 1.2.3.4-1.2.3.5",
                "invalid IP range \"1.2.3.1-1.2.3.2, 1.2.3.4-1.2.3.5\": it contains a comma; write each range as a separate list entry" },
        { "192.168.1.240-250",
                "invalid IP range \"192.168.1.240-250\": invalid end IP \"250\"; both ends need the whole address" },
        { "1.2.3.1\xe2\x80\x93"
          "1.2.3.9",
                "invalid CIDR \"1.2.3.1\xe2\x80\x93"
                "1.2.3.9\": it contains a non-ASCII character; retype its dashes and spaces" },
};

TEST(error_describes_the_typo, .rows = ARRAY_LEN(typo_cases))
{
        struct err e = {};
        struct ip_range r;

        ck_assert_int_eq(ip_range_parse(&r, typo_cases[_i].text, &e), ERR_MALFORMED);
        ck_assert_str_eq(e.text, typo_cases[_i].message);
}

TEST(long_input_is_truncated_in_message)
{
        char text[4096];
        struct err e = {};
        struct ip_range r;

        memset(text, 'x', sizeof(text));
        text[sizeof(text) - 1] = '\0';
        ck_assert_int_eq(ip_range_parse(&r, text, &e), ERR_MALFORMED);
        text[2000] = '-';
        ck_assert_int_eq(ip_range_parse(&r, text, &e), ERR_MALFORMED);
        ck_assert_ptr_ne(strstr(e.text, "invalid start IP"), nullptr);
        text[2000] = '/';
        ck_assert_int_eq(ip_range_parse(&r, text, &e), ERR_MALFORMED);
        ck_assert_uint_lt(strlen(e.text), sizeof(e.text));
}

static const struct {
        const char *prefix, *ip;
        bool want;
} members[] = {
        { "192.0.2.0/24", "192.0.2.0", true },
        { "192.0.2.0/24", "192.0.2.255", true },
        { "192.0.2.0/24", "192.0.3.0", false },
        { "192.0.2.0/24", "192.0.1.255", false },
        { "192.0.2.128/25", "192.0.2.127", false },
        { "192.0.2.7/32", "192.0.2.7", true },
        { "192.0.2.7/32", "192.0.2.6", false },
        { "0.0.0.0/0", "255.1.2.3", true },
        { "0.0.0.0/0", "::1", false },
        { "::/0", "2001:db8::1", true },
        { "::/0", "1.2.3.4", false },
        { "2001:db8::/33", "2001:db8:7fff::", true },
        { "2001:db8::/33", "2001:db8:8000::", false },
        { "2001:db8::1/128", "2001:db8::1", true },
        { "2001:db8::1/128", "2001:db8::2", false },
};

TEST(prefix_contains_its_addresses, .rows = ARRAY_LEN(members))
{
        struct ip_prefix p;
        struct ip_range r;
        struct ip ip;

        ck_assert_int_eq(ip_prefix_parse(&p, members[_i].prefix, nullptr), 0);
        ck_assert_int_eq(ip_parse(&ip, members[_i].ip), 0);
        ck_assert_int_eq(ip_prefix_has(&p, &ip), members[_i].want);
        r = ip_prefix_range(&p);
        ck_assert_int_eq(ip_range_has(&r, &ip), members[_i].want);
}

TEST(prefix_parse_rejects_ranges)
{
        struct ip_prefix p;
        struct err e = {};

        ck_assert_int_eq(ip_prefix_parse(&p, "1.2.3.0-1.2.3.4", &e), ERR_MALFORMED);
        ck_assert_int_eq(ip_prefix_parse(&p, "1.2.3.0/24", &e), 0);
        ck_assert_uint_eq(p.len, 24);
        ck_assert_int_eq(ip_prefix_parse(&p, "::ffff:1.2.3.0/120", &e), 0);
        ck_assert_uint_eq(p.len, 24);
        ck_assert_uint_eq(p.ip.family, IP_V4);
}

static const struct {
        const char *a, *b;
        bool want;
} overlaps[] = {
        { "10.0.0.0/24", "10.0.0.0/24", true },
        { "10.0.0.0/24", "10.0.1.0/24", false },
        { "10.0.0.0/16", "10.0.1.0/24", true },
        { "10.0.0.0-10.0.0.9", "10.0.0.9-10.0.0.20", true },
        { "10.0.0.0-10.0.0.9", "10.0.0.10-10.0.0.20", false },
        { "10.0.0.5/32", "10.0.0.0-10.0.0.9", true },
        { "::/0", "10.0.0.0/24", false },
        { "::ffff:10.0.0.0/120", "10.0.0.7/32", true },
        { "fc00::/64", "fc00::ffff:0:0:0-fc00:0:0:1::", true },
        { "fc00::/64", "fc00:0:0:1::/64", false },
};

TEST(detects_overlapping_ranges, .rows = ARRAY_LEN(overlaps))
{
        struct ip_range a, b;

        ck_assert_int_eq(ip_range_parse(&a, overlaps[_i].a, nullptr), 0);
        ck_assert_int_eq(ip_range_parse(&b, overlaps[_i].b, nullptr), 0);
        ck_assert_int_eq(ip_range_overlaps(&a, &b), overlaps[_i].want);
        ck_assert_int_eq(ip_range_overlaps(&b, &a), overlaps[_i].want);
}

/* Addresses in ascending order. */
static const char *const ordered[] = { "0.0.0.0", "0.0.0.255", "0.0.1.0", "10.255.255.255", "11.0.0.0",
        "255.255.255.255", "::", "::1", "0:0:0:1::", "2001:db8::ffff", "2001:db8::1:0",
        "2001:db8:0:1::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff" };

TEST(ordering_and_integer_conversion_agree, .rows = ARRAY_LEN(ordered))
{
        struct ip ip, other, back;

        ck_assert_int_eq(ip_parse(&ip, ordered[_i]), 0);
        back = ip_from_u128(ip.family, ip_to_u128(&ip));
        ck_assert(ip_equal(&back, &ip));
        for (int i = 0; i < (int)ARRAY_LEN(ordered); i++) {
                int want = (_i > i) - (_i < i), got;

                ck_assert_int_eq(ip_parse(&other, ordered[i]), 0);
                got = ip_cmp(&ip, &other);
                ck_assert_int_eq((got > 0) - (got < 0), want);
                ck_assert(ip_equal(&ip, &other) == (want == 0));
        }
}

TEST(families_are_ordered)
{
        struct ip high4, low6;

        ck_assert_int_eq(ip_parse(&high4, "255.255.255.255"), 0);
        ck_assert_int_eq(ip_parse(&low6, "::"), 0);
        ck_assert_int_lt(ip_cmp(&high4, &low6), 0);
        ck_assert_int_gt(ip_cmp(&low6, &high4), 0);
        ck_assert_uint_eq(ip_bits(&high4), 32);
        ck_assert_uint_eq(ip_bits(&low6), 128);
}

static const struct {
        const char *ip;
        bool buggy, link_local, multicast;
} kinds[] = {
        { "10.0.0.0", true, false, false },
        { "10.0.0.255", true, false, false },
        { "10.0.255.1", false, false, false },
        { "10.0.0.254", false, false, false },
        { "169.254.0.1", false, true, false },
        { "169.255.0.1", false, false, false },
        { "223.255.255.254", false, false, false },
        { "224.0.0.1", false, false, true },
        { "239.255.255.255", true, false, true },
        { "240.0.0.1", false, false, false },
        { "255.255.255.255", true, false, true },
        { "fc00::", false, false, false },
        { "fc00::ff", false, false, false },
        { "fe80::1", false, true, false },
        { "febf::1", false, true, false },
        { "fec0::1", false, false, false },
        { "fe7f::1", false, false, false },
        { "ff02::1", false, false, true },
        { "fe00::1", false, false, false },
};

TEST(classifies_addresses, .rows = ARRAY_LEN(kinds))
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, kinds[_i].ip), 0);
        ck_assert_int_eq(ip_is_buggy(&ip), kinds[_i].buggy);
        ck_assert_int_eq(ip_is_link_local(&ip), kinds[_i].link_local);
        ck_assert_int_eq(ip_is_multicast(&ip), kinds[_i].multicast);
}

TEST(buggy_count_matches_enumeration)
{
        struct ip_range r;

        for (unsigned first = 0; first < 600; first += 7) {
                for (unsigned last = first; last < 1100; last += 13) {
                        uint64_t n = 0;

                        r.first = ip_from_u128(IP_V4, (struct u128){ 0, 0x0a000000 + first });
                        r.last = ip_from_u128(IP_V4, (struct u128){ 0, 0x0a000000 + last });
                        for (unsigned i = first; i <= last; i++)
                                n += (i & 255) == 0 || (i & 255) == 255;
                        ck_assert_uint_eq(ip_range_count_buggy(&r), n);
                        ck_assert_uint_eq(ip_range_count(&r), last - first + 1);
                }
        }
}

TEST(hash_spreads_adjacent_addresses)
{
        unsigned used[64] = {}, filled = 0;

        for (unsigned i = 0; i < 256; i++) {
                struct ip ip = ip_from_u128(IP_V4, (struct u128){ 0, 0xc0000200 + i });

                used[ip_hash(&ip) % ARRAY_LEN(used)]++;
        }
        for (size_t i = 0; i < ARRAY_LEN(used); i++) {
                filled += used[i] > 0;
                ck_assert_uint_lt(used[i], 20);
        }
        ck_assert_uint_gt(filled, 50);
}

TEST(lenient_parser_ignores_leading_zeros)
{
        static const char *const pairs[][2] = { { "010.000.0.0008", "10.0.0.8" },
                { "100.20.0.0", "100.20.0.0" }, { "0000fc00:0::000a", "fc00::a" },
                { "::ffff:01.2.3.4", "1.2.3.4" } };
        char text[IP_TEXT_MAX];
        struct ip ip;

        for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
                ck_assert_int_eq(ip_parse_lenient(&ip, pairs[i][0]), 0);
                ck_assert_str_eq(ip_format(&ip, text), pairs[i][1]);
        }
        ck_assert_int_lt(ip_parse_lenient(&ip, ""), 0);
        ck_assert_int_lt(ip_parse_lenient(&ip, "1111111111111111111111111111111111111111111111111"), 0);
}

UNIT_MAIN();
