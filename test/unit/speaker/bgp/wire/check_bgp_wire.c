/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the BGP codec against octets that were worked out from the RFCs. */
#include <stdlib.h>
#include <string.h>

#include "speaker/bgp/wire/update.h"
#include "test/lib/hex.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

static uint8_t *input;
static struct buf out;
static struct bgp_error error;

static void teardown(void)
{
        free(TAKE(input));
        buf_fini(&out);
        error = (struct bgp_error){};
}

static struct bgp_reader reader(const char *hex)
{
        size_t n;

        free(input);
        input = hex_bytes(hex, &n);
        return (struct bgp_reader){ .p = input, .len = n };
}

static void expect_body(const char *name, enum bgp_message_type type, const char *hex)
{
        char header[64];

        (void)snprintf(header, sizeof(header), BGP_MARKER "%04zx %02x", out.len, type);
        hex_expect(name, out.p, BGP_HEADER_LEN, header);
        hex_expect(name, out.p + BGP_HEADER_LEN, out.len - BGP_HEADER_LEN, hex);
}

static const struct {
        const char *hex;
        int result, code;
        const char *data;
} headers[] = {
        { BGP_MARKER "0013 04", 1, 0, "" },
        { BGP_MARKER "0013", 0, 0, "" },
        { BGP_MARKER "1000 02", 0, 0, "" },
        { BGP_MARKER "001d 01", 0, 0, "" },
        { "ffffffffffffffffffffffffffffff00 0013 04", ERR_MALFORMED, 0x0101, "" },
        { BGP_MARKER "1001 02", ERR_MALFORMED, 0x0102, "1001" },
        { BGP_MARKER "0012 04", ERR_MALFORMED, 0x0102, "0012" },
        { BGP_MARKER "0014 04", ERR_MALFORMED, 0x0102, "0014" },
        { BGP_MARKER "001c 01", ERR_MALFORMED, 0x0102, "001c" },
        { BGP_MARKER "0016 02", ERR_MALFORMED, 0x0102, "0016" },
        { BGP_MARKER "0014 03", ERR_MALFORMED, 0x0102, "0014" },
        { BGP_MARKER "0016 05", ERR_MALFORMED, 0x0102, "0016" },
        { BGP_MARKER "0013 00", ERR_MALFORMED, 0x0103, "00" },
        { BGP_MARKER "0013 06", ERR_MALFORMED, 0x0103, "06" },
};

TEST(checks_the_header, .rows = ARRAY_LEN(headers))
{
        struct bgp_reader r = reader(headers[_i].hex);
        struct bgp_framer framer = {};
        struct bgp_message m;

        ck_assert_int_eq(bgp_framer_next(&framer, &r, &m, &error), headers[_i].result);
        ck_assert_int_eq(error.code, headers[_i].code);
        hex_expect("data", error.data, error.data_len, headers[_i].data);
}

TEST(finds_messages_in_reads_of_any_size, .first_row = 1, .rows = 45)
{
        struct bgp_reader r =
                reader(BGP_MARKER "0017 02 00000000" BGP_MARKER "0013 04" BGP_MARKER "0015 03 0602");
        struct bgp_trace trace = {};

        for (size_t at = 0; at < r.len; at += (size_t)_i)
                bgp_trace_add(&trace, r.p + at, MIN((size_t)_i, r.len - at));
        out = trace.text;
        ck_assert_str_eq(buf_str(&out), "EOR4 KEEPALIVE NOTIFICATION(6/2)");
}

static const struct {
        struct bgp_open open;
        const char *hex;
} sent_opens[] = {
        { { 65535, 9, 1, {} }, "04 ffff 0009 00000001 00" },
        { { 65536, 0, 1, { .four_octet_as = true } }, "04 5ba0 0000 00000001 08 0206 4104 00010000" },
        { { 1, 9, 1, { .families = BGP_AFI_IPV6, .graceful_restart = true, .restart_time_s = 120 } },
                "04 0001 0009 00000001 10 020e 0104 00020001 4006 0078 00020180" },
        { { 1, 9, 1, { true, BGP_AFI_IPV4 | BGP_AFI_IPV6, true, true, true, true, true, 30 } },
                "04 0001 0009 00000001 2a 0228 0104 00010001 0104 00020001 0200 0506 000100010002"
                "400a 801e 00010180 00020180 4104 00000001" },
};

TEST(encodes_an_open, .rows = ARRAY_LEN(sent_opens))
{
        bgp_open_encode(&out, &sent_opens[_i].open);
        expect_body("OPEN", BGP_OPEN, sent_opens[_i].hex);
}

#define FIXED "04 0007 0003 01020304 "

static const struct {
        const char *name, *hex;
        uint32_t asn;
        struct bgp_capabilities want;
} valid_opens[] = {
        { "no parameters", FIXED "00", 7, {} },
        { "unknown capability", FIXED "07 0205 4901aa 0200", 7, { .route_refresh = true } },
        { "two parameters", FIXED "10 0206 010400010001 0206 010400020001", 7,
                { .multiprotocol = true, .families = 3 } },
        { "multicast and EVPN", FIXED "0e 020c 010400010002 010400190046", 7, { .multiprotocol = true } },
        { "extended lengths", FIXED "ff ff 0009 020006 4104fffffffe", 0xfffffffe, { .four_octet_as = true } },
        { "restart without families", FIXED "06 0204 4002c078", 7, { .graceful_restart = true } },
        { "empty restart", FIXED "04 0202 4000", 7, { .graceful_restart = true } },
        { "next hops", FIXED "10 020e 050c 000100800002 000100010002", 7, { .extended_next_hop = true } },
        { "other next hops", FIXED "10 020e 050c 000100800002 000100010001", 7, {} },
};

TEST(decodes_an_open, .rows = ARRAY_LEN(valid_opens))
{
        const struct bgp_capabilities *want = &valid_opens[_i].want;
        struct bgp_open open;

        ck_assert_msg(
                bgp_open_decode(&open, reader(valid_opens[_i].hex), &error) == 0, "%s", valid_opens[_i].name);
        ck_assert_uint_eq(open.asn, valid_opens[_i].asn);
        ck_assert_uint_eq(open.hold_time_s, 3);
        ck_assert_uint_eq(open.identifier, 0x01020304);
        ck_assert_int_eq(open.capabilities.multiprotocol, want->multiprotocol);
        ck_assert_int_eq(open.capabilities.families, want->families);
        ck_assert_int_eq(open.capabilities.route_refresh, want->route_refresh);
        ck_assert_int_eq(open.capabilities.four_octet_as, want->four_octet_as);
        ck_assert_int_eq(open.capabilities.graceful_restart, want->graceful_restart);
        ck_assert_int_eq(open.capabilities.extended_next_hop, want->extended_next_hop);
}

static const struct {
        const char *hex;
        int code;
} invalid_opens[] = {
        { "03 0007 0003 01020304 00", 0x0201 },
        { "04 0000 0003 01020304 00", 0x0202 },
        { "04 0007 0003 00000000 00", 0x0203 },
        { "04 0007 0001 01020304 00", 0x0206 },
        { "04 0007 0002 01020304 00", 0x0206 },
        { FIXED "02 0100", 0x0204 },
        { FIXED "01", 0x0200 },
        { FIXED "00 0200", 0x0200 },
        { FIXED "00 ff0000", 0x0200 },
        { FIXED "02 0201", 0x0200 },
        { FIXED "04 0202 4901", 0x0200 },
        { FIXED "06 0204 41020001", 0x0200 },
        { FIXED "06 0204 01020001", 0x0200 },
};

TEST(rejects_an_invalid_open, .rows = ARRAY_LEN(invalid_opens))
{
        struct bgp_open open;

        ck_assert_int_eq(bgp_open_decode(&open, reader(invalid_opens[_i].hex), &error), ERR_MALFORMED);
        ck_assert_int_eq(error.code, invalid_opens[_i].code);
}

#define VIA_V4     .next_hop.address = { IP_V4, { 192, 0, 2, 9 } }
#define VIA_V6     .next_hop.address = { IP_V6, { 0xfd, [15] = 9 } }
#define VIA_LOCAL  .next_hop.link_local = { IP_V6, { 0xfe, 0x80, [15] = 9 } }
#define ORIGIN     "40010100 "
#define NEXT_HOP   "400304c0000209 "
#define GLOBAL_HEX "fd000000000000000000000000000009 "
#define LOCAL_HEX  "fe800000000000000000000000000009 "

static const uint32_t numbers[3 * BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX] = { 0xffffff01, 2, 3 };
static const uint32_t graceful_shutdown[] = { 0xffff0000 };

static const struct {
        const char *name, *prefix;
        struct bgp_path path;
        struct bgp_attributes attributes;
        const char *hex;
} announcements[] = {
        { "eBGP has no LOCAL_PREF", "10.0.0.1/32", { 65536, .four_octet_as = true, VIA_V4 },
                { .local_pref = 5 }, "0000 0014" ORIGIN "400206 020100010000" NEXT_HOP "200a000001" },
        { "two-octet router", "10.128.0.0/9", { 65535, VIA_V4 }, {},
                "0000 0012" ORIGIN "400204 0201ffff" NEXT_HOP "090a80" },
        { "AS4_PATH", "10.0.0.0/8", { 65536, VIA_V4 }, {},
                "0000 001b" ORIGIN "400204 02015ba0" NEXT_HOP "c01106 020100010000 080a" },
        { "prepended", "10.0.0.0/8", { 65536, .four_octet_as = true, VIA_V4 }, { .prepends = 1 },
                "0000 0018" ORIGIN "40020a 0202 00010000 00010000" NEXT_HOP "080a" },
        { "prepended, for a router with two-octet AS numbers", "10.0.0.0/8", { 65536, VIA_V4 },
                { .prepends = 1 },
                "0000 0021" ORIGIN "400206 0202 5ba0 5ba0" NEXT_HOP "c0110a 0202 00010000 00010000 080a" },
        { "last resort", "10.0.0.0/8", { 1, VIA_V4 },
                { .prepends = 1, .is_last_resort = true, .communities = numbers, .n_communities = 1 },
                "0000 0035" ORIGIN
                "40021c 020d 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001" NEXT_HOP
                "c00808 ffffff01 ffff0000 080a" },
        { "last resort that has the community already", "10.0.0.0/8", { 1, .has_med = true, VIA_V4 },
                { .is_last_resort = true, .communities = graceful_shutdown, .n_communities = 1 },
                "0000 0036" ORIGIN
                "40021a 020c 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001 0001" NEXT_HOP
                "80040400000000 c00804 ffff0000 080a" },
        { "last resort over iBGP", "10.0.0.0/8", { 1, true, .default_local_pref = 100, VIA_V4 },
                { .local_pref = 200, .is_last_resort = true },
                "0000 001c" ORIGIN "400200" NEXT_HOP "800404000003e8 40050400000000 080a" },
        { "native iBGP", "10.0.0.0/8", { 65536, .is_internal = true, VIA_V4 }, {},
                "0000 0015" ORIGIN "400200" NEXT_HOP "40050400000000 080a" },
        { "FRR's iBGP", "10.0.0.0/8", { 1, true, .has_med = true, .default_local_pref = 100, VIA_V4 }, {},
                "0000 001c" ORIGIN "400200" NEXT_HOP "80040400000000 40050400000064 080a" },
        { "all attributes", "10.0.0.0/8", { 65536, true, .default_local_pref = 100, VIA_V4 },
                { 5, 8, 3, false, numbers, 1, numbers, 1 },
                "0000 0036" ORIGIN "400200" NEXT_HOP "40050400000005 c00804ffffff01 c01008 00045ba049742400"
                "c0200c ffffff010000000200000003 080a" },
        { "IPv6", "fd01::/16", { 1, VIA_V6 }, {},
                "0000 0026 800e18 000201 10" GLOBAL_HEX "00 10fd01" ORIGIN "400204 02010001" },
        { "IPv4 with IPv6 next hops", "10.0.0.0/8", { 1, VIA_V6, VIA_LOCAL }, {},
                "0000 0035 800e27 000101 20" GLOBAL_HEX LOCAL_HEX "00 080a" ORIGIN "400204 02010001" },
};

TEST(encodes_an_announcement, .rows = ARRAY_LEN(announcements))
{
        struct ip_prefix prefix = bgp_test_prefix(announcements[_i].prefix);
        struct bgp_update u;

        bgp_update_begin(&u, bgp_afi_of(&prefix.ip), &announcements[_i].path, &announcements[_i].attributes);
        ck_assert(bgp_update_add(&u, &prefix));
        bgp_update_end(&u, &out);
        expect_body(announcements[_i].name, BGP_UPDATE, announcements[_i].hex);
}

static const struct {
        enum bgp_afi afi;
        const char *prefix, *hex;
} withdrawals[] = {
        { BGP_AFI_IPV4, "10.0.0.1/32", "0005 200a000001 0000" },
        { BGP_AFI_IPV6, "::/0", "0000 0007 800f04 000201 00" },
        { BGP_AFI_IPV4, nullptr, "0000 0000" },
        { BGP_AFI_IPV6, nullptr, "0000 0006 800f03 000201" },
};

TEST(encodes_a_withdrawal_or_end_of_rib, .rows = ARRAY_LEN(withdrawals))
{
        struct bgp_update u;

        bgp_update_begin(&u, withdrawals[_i].afi, nullptr, nullptr);
        if (withdrawals[_i].prefix) {
                struct ip_prefix prefix = bgp_test_prefix(withdrawals[_i].prefix);

                ck_assert(bgp_update_add(&u, &prefix));
        }
        bgp_update_end(&u, &out);
        expect_body("withdrawal", BGP_UPDATE, withdrawals[_i].hex);
}

TEST(fills_an_update_with_the_largest_attributes_to_the_last_octet, .rows = 2)
{
        const struct bgp_attributes largest = { 1, 1, 10, _i == 1, numbers, BGP_ATTRIBUTES_COMMUNITIES_MAX,
                numbers, BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX };
        const struct bgp_path path = { 65536, .has_med = true, VIA_V6, VIA_LOCAL };
        struct ip_prefix one_octet = bgp_test_prefix("::/0");
        struct bgp_trace trace = {};
        struct bgp_update u;
        unsigned n = 0;

        bgp_update_begin(&u, BGP_AFI_IPV6, &path, &largest);
        while (bgp_update_add(&u, &one_octet))
                n++;
        bgp_update_end(&u, &out);
        ck_assert_uint_eq(out.len, BGP_MESSAGE_MAX);
        ck_assert_uint_gt(n, largest.is_last_resort ? 430 : 450);
        bgp_trace_add(&trace, out.p, out.len);
        ck_assert_uint_eq(trace.announced, n);
        buf_fini(&trace.text);
}

TEST(checks_only_the_lengths_of_an_update)
{
        ck_assert_int_eq(bgp_update_check(reader("0001 ff 0002 ffff ff"), &error), 0);
        ck_assert_int_eq(bgp_update_check(reader("0001 0000"), &error), ERR_MALFORMED);
        ck_assert_int_eq(bgp_update_check(reader("0000 0001"), &error), ERR_MALFORMED);
        ck_assert_int_eq(error.code, 0x0301);
}

TEST(decodes_a_route_refresh)
{
        ck_assert_uint_eq(bgp_route_refresh_decode(reader("0002 00 01")), BGP_AFI_IPV6);
        ck_assert_uint_eq(bgp_route_refresh_decode(reader("0003 00 01")), 0);
        ck_assert_uint_eq(bgp_route_refresh_decode(reader("0001 01 01")), 0);
        ck_assert_uint_eq(bgp_route_refresh_decode(reader("0001 00 02")), 0);
}

static const struct {
        const char *hex, *text;
} notifications[] = {
        { "0400", "4/0 (Hold Timer Expired)" },
        { "0202 0141", "2/2 (OPEN Message Error, Bad Peer AS)" },
        { "060c", "6/12 (Cease)" },
        { "0901", "9/1 (unknown)" },
        { "0609", "6/9 (Cease, Hard Reset)" },
        { "0609 0604 026869", "6/4 (Cease, Administrative Reset): \"hi\"" },
        { "0602 00", "6/2 (Cease, Administrative Shutdown)" },
        { "0602 036869", "6/2 (Cease, Administrative Shutdown)" },
        { "0602 0c 00 0a 1b 7f c29b ff c2a9 c3a4 c3",
                "6/2 (Cease, Administrative Shutdown): \"??????\xc2\xa9\xc3\xa4?\"" },
};

TEST(describes_a_notification, .rows = ARRAY_LEN(notifications))
{
        error = bgp_notification_decode(reader(notifications[_i].hex));
        bgp_error_describe(&out, &error);
        ck_assert_str_eq(buf_str(&out), notifications[_i].text);
}

TEST(drops_the_end_of_long_notification_data)
{
        static const uint8_t body[4000] = { 3, 1 };

        error = bgp_notification_decode((struct bgp_reader){ .p = body, .len = sizeof(body) });
        ck_assert_uint_eq(error.data_len, sizeof(error.data));
}

TEST(encodes_a_shutdown_with_its_reason)
{
        error = bgp_error_shutdown("hi");
        bgp_notification_encode(&out, &error);
        expect_body("Cease", BGP_NOTIFICATION, "0602 026869");
}

UNIT_MAIN(.teardown = teardown);
