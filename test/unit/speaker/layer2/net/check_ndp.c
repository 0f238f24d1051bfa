/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing, classification and building of IPv6 Neighbor Discovery frames. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/ndp.h"
#include "test/lib/unit.h"

static const uint8_t local_mac[6] = { 2, 0, 0, 0, 0, 1 };

/* A neighbor solicitation for 2001:db8::1 from 2001:db8::7 (02:00:00:00:00:07) to the solicited-node group,
 * as a client's kernel sends it. Tests copy it into ROOM bytes to leave space for more options. */
static const uint8_t solicit[] = {
        0x33, 0x33, 0xff, 0, 0, 1, 2, 0, 0, 0, 0, 7, 0x86, 0xdd, /* offset 0: Ethernet header */
        0x60, 0, 0, 0, 0, 32, 58, 255, /* offset 14: IPv6, length 32, ICMPv6, hop limit 255 */
        0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7, /* offset 22: source */
        0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, 0, 0, 1, /* offset 38: destination */
        135, 0, 0, 0, 0, 0, 0, 0, /* offset 54: type, code, checksum (set later), reserved */
        0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, /* offset 62: target */
        1, 1, 2, 0, 0, 0, 0, 7 /* offset 78: source link-layer address option */
};
constexpr size_t ROOM = sizeof(solicit) + 256;

/* Sets the RFC 1071 checksum. This is deliberately computed differently from the code under test, over a byte
 * array that starts with the pseudo-header. */
static void fix_checksum(uint8_t *frame)
{
        size_t len = (size_t)frame[18] << 8 | frame[19];
        uint8_t all[40 + 2048] = {};
        uint64_t sum = 0;

        memset(frame + 56, 0, 2);
        memcpy(all, frame + 22, 32);
        all[34] = frame[18];
        all[35] = frame[19];
        all[39] = 58;
        memcpy(all + 40, frame + 54, len);
        for (size_t i = 0; i < 40 + len + len % 2; i += 2)
                sum += (uint64_t)all[i] * 256 + all[i + 1];
        sum %= 65535;
        sum = sum == 0 ? 0 : 65535 - sum;
        frame[56] = (uint8_t)(sum >> 8);
        frame[57] = (uint8_t)sum;
}

/* Each case overwrites a few bytes of the solicitation. The checksum is then recomputed, unless the case
 * tests the checksum. */
static const struct {
        const char *name;
        size_t at, n;
        uint8_t bytes[16];
        bool wrong_sum;
        enum frame_result want;
} classify_cases[] = {
        { "as it is", 0, 0, {}, false, FRAME_OK },
        { "unicast (a reachability probe)", 0, 6, { 2, 0, 0, 0, 0, 1 }, false, FRAME_OK },
        { "unicast to another", 0, 6, { 2, 0, 0, 0, 0, 2 }, false, FRAME_OTHER_HOST },
        { "ethertype IPv4", 12, 2, { 8, 0 }, false, FRAME_MALFORMED },
        { "version 4", 14, 1, { 0x40 }, false, FRAME_MALFORMED },
        { "traffic class and flow label", 14, 4, { 0x6f, 0xff, 0xff, 0xff }, false, FRAME_OK },
        { "length 23", 18, 2, { 0, 23 }, false, FRAME_MALFORMED },
        { "length beyond the frame", 18, 2, { 0, 200 }, false, FRAME_MALFORMED },
        { "fragment header", 20, 1, { 44 }, false, FRAME_MALFORMED },
        { "hop-by-hop options", 20, 1, {}, false, FRAME_MALFORMED },
        { "hop limit 254", 21, 1, { 254 }, false, FRAME_MALFORMED },
        { "hop limit 64", 21, 1, { 64 }, false, FRAME_MALFORMED },
        { "multicast source", 22, 1, { 0xff }, false, FRAME_MALFORMED },
        { "to all nodes", 38, 16, { 0xff, 2, [15] = 1 }, false, FRAME_OK },
        { "to the target", 38, 16, { 0x20, 1, 0xd, 0xb8, [15] = 1 }, false, FRAME_OK },
        { "type 133", 54, 1, { 133 }, false, FRAME_MALFORMED },
        { "type 137", 54, 1, { 137 }, false, FRAME_MALFORMED },
        { "type 128 (echo)", 54, 1, { 128 }, false, FRAME_MALFORMED },
        { "code 1", 55, 1, { 1 }, false, FRAME_MALFORMED },
        { "checksum wrong", 62, 2, { 0x20, 2 }, true, FRAME_MALFORMED },
        { "reserved bits are ignored", 58, 4, { 0xff, 0xff, 0xff, 0xff }, false, FRAME_OK },
        { "multicast target", 62, 1, { 0xff }, false, FRAME_MALFORMED },
        { "option length 0", 79, 1, {}, false, FRAME_MALFORMED },
        { "option past the end", 79, 1, { 2 }, false, FRAME_MALFORMED },
        { "unknown option is skipped", 78, 2, { 200, 1 }, false, FRAME_OK },
        { "nonce option is skipped", 78, 2, { 14, 1 }, false, FRAME_OK },
        { "link-layer address zero", 80, 6, {}, false, FRAME_BAD_SENDER },
        { "link-layer address multicast", 80, 1, { 1 }, false, FRAME_BAD_SENDER },
        { "link-layer address ours", 80, 6, { 2, 0, 0, 0, 0, 1 }, false, FRAME_BAD_SENDER },
        { "Ethernet source ours", 6, 6, { 2, 0, 0, 0, 0, 1 }, false, FRAME_BAD_SENDER },
        { "probe with a source link-layer address", 22, 16, {}, false, FRAME_MALFORMED },
};

TEST(classifies_solicitations, .rows = ARRAY_LEN(classify_cases))
{
        uint8_t frame[ROOM] = {};
        struct frame_info h = { .target = { .family = 99 } };
        enum frame_result got;

        memcpy(frame, solicit, sizeof(solicit));
        fix_checksum(frame);
        memcpy(frame + classify_cases[_i].at, classify_cases[_i].bytes, classify_cases[_i].n);
        if (!classify_cases[_i].wrong_sum)
                fix_checksum(frame);
        got = ndp_classify(&h, frame, sizeof(solicit), local_mac);
        ck_assert_msg(got == classify_cases[_i].want, "%s: got %d", classify_cases[_i].name, (int)got);
        if (got != FRAME_OK) {
                ck_assert_msg(h.target.family == 99, "%s: output touched", classify_cases[_i].name);
                return;
        }
        ck_assert_mem_eq(h.target.b, frame + 62, 16);
        ck_assert_mem_eq(h.claimed.b, frame + 22, 16);
        ck_assert(ip_equal(&h.claimed, &h.sender));
        ck_assert_mem_eq(h.sender_mac, "\x02\0\0\0\0\x07", 6);
}

/* Builds a duplicate address detection probe: source ::, sent to the solicited-node group, without options
 * (RFC 4862 section 5.4.2). */
static size_t build_probe(uint8_t *frame)
{
        memcpy(frame, solicit, sizeof(solicit));
        memset(frame + 22, 0, 16);
        frame[19] = 24;
        fix_checksum(frame);
        return 78;
}

TEST(classifies_dad_probe)
{
        uint8_t frame[ROOM];
        struct frame_info h;
        size_t len = build_probe(frame);

        ck_assert_int_eq(ndp_classify(&h, frame, len, local_mac), FRAME_OK);
        ck_assert_int_eq(h.target.family, IP_V6);
        ck_assert_int_eq(h.claimed.family, IP_NONE);
        ck_assert_int_eq(h.sender.family, IP_NONE);
        /* all-nodes is not a solicited-node group */
        memcpy(frame + 38, "\xff\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01", 16);
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, len, local_mac), FRAME_MALFORMED);
        memcpy(frame + 38, frame + 62, 16); /* a unicast destination is invalid too */
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, len, local_mac), FRAME_MALFORMED);
}

/* A unicast solicitation may omit the link-layer address option. The reply then goes to the Ethernet
 * source. */
TEST(sender_mac_defaults_to_ethernet_source)
{
        uint8_t frame[ROOM];
        struct frame_info h;

        memcpy(frame, solicit, sizeof(solicit));
        frame[11] = 8;
        frame[19] = 24;
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, 78, local_mac), FRAME_OK);
        ck_assert_mem_eq(h.sender_mac, "\x02\0\0\0\0\x08", 6);
}

static const struct {
        const char *name;
        uint8_t flags, dst_first, option;
        enum frame_result want;
} advert_cases[] = {
        { "unsolicited to all nodes", NDP_OVERRIDE, 0xff, 2, FRAME_OK },
        { "solicited, unicast", NDP_SOLICITED | NDP_OVERRIDE, 0x20, 2, FRAME_OK },
        { "solicited to a group", NDP_SOLICITED, 0xff, 2, FRAME_MALFORMED },
        { "from a router", NDP_ROUTER, 0xff, 2, FRAME_OK },
        { "other option", NDP_OVERRIDE, 0xff, 1, FRAME_OK },
};

TEST(classifies_advertisements, .rows = ARRAY_LEN(advert_cases))
{
        uint8_t frame[ROOM];
        struct frame_info h;
        enum frame_result got;

        memcpy(frame, solicit, sizeof(solicit));
        frame[0] = advert_cases[_i].dst_first == 0xff ? 0x33 : 2;
        if (frame[0] == 2)
                memcpy(frame, local_mac, 6);
        frame[38] = advert_cases[_i].dst_first;
        frame[54] = NDP_ADVERT;
        frame[58] = advert_cases[_i].flags;
        frame[78] = advert_cases[_i].option;
        fix_checksum(frame);
        got = ndp_classify(&h, frame, sizeof(solicit), local_mac);
        ck_assert_msg(got == advert_cases[_i].want, "%s: got %d", advert_cases[_i].name, (int)got);
        if (got != FRAME_OK)
                return;
        ck_assert_int_eq(h.target.family, IP_NONE);
        ck_assert_mem_eq(h.claimed.b, frame + 62, 16);
}

/* A Pod on an ipvlan has the interface's MAC address. */
TEST(only_an_ordinary_solicitation_may_come_from_own_mac)
{
        const struct ip vip = { IP_V6, { 0xfd, [15] = 1 } };
        uint8_t frame[ROOM];
        struct frame_info h;
        size_t len = build_probe(frame);

        memcpy(frame + 6, local_mac, 6);
        ck_assert_int_eq(ndp_classify(&h, frame, len, local_mac), FRAME_BAD_SENDER);
        ndp_build_announcement(frame, &vip, local_mac);
        ck_assert_int_eq(ndp_classify(&h, frame, NDP_FRAME_LEN, local_mac), FRAME_BAD_SENDER);
        memcpy(frame, solicit, sizeof(solicit));
        memcpy(frame + 6, local_mac, 6);
        memcpy(frame + 80, local_mac, 6);
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, sizeof(solicit), local_mac), FRAME_OK);
        ck_assert_mem_eq(h.target.b, frame + 62, 16);
}

TEST(truncated_frame_is_rejected)
{
        uint8_t frame[sizeof(solicit)];

        memcpy(frame, solicit, sizeof(solicit));
        fix_checksum(frame);
        for (size_t len = 0; len <= sizeof(solicit); len++) {
                uint8_t *exact = malloc(len ? len : 1);
                struct ndp_msg m;

                ck_assert_ptr_nonnull(exact);
                memcpy(exact, frame, len);
                ck_assert_int_eq(ndp_parse(&m, exact, len), len < sizeof(solicit) ? ERR_MALFORMED : 0);
                free(exact);
        }
}

/* Tries 0 to 32 option bytes after the 24 fixed bytes. Only whole options are valid. */
TEST(options_must_fill_payload_exactly)
{
        for (unsigned extra = 0; extra <= 32; extra++) {
                uint8_t frame[ROOM] = {};
                struct ndp_msg m;

                memcpy(frame, solicit, sizeof(solicit));
                memset(frame + 78, 0, 32);
                for (unsigned i = 0; i + 8 <= extra; i += 8) {
                        frame[78 + i] = 14;
                        frame[79 + i] = 1;
                }
                frame[19] = (uint8_t)(24 + extra);
                fix_checksum(frame);
                ck_assert_msg(ndp_parse(&m, frame, 78 + extra) == (extra % 8 ? ERR_MALFORMED : 0), "%u bytes",
                        extra);
        }
}

TEST(padding_is_ignored)
{
        uint8_t frame[ROOM];
        struct frame_info h;

        memset(frame, 0xee, sizeof(frame));
        memcpy(frame, solicit, sizeof(solicit));
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, sizeof(frame), local_mac), FRAME_OK);
}

TEST(long_link_layer_address_is_rejected)
{
        uint8_t frame[ROOM] = {};
        struct ndp_msg m;

        /* A 14-byte address (InfiniBand uses 20) is not an Ethernet address. */
        memcpy(frame, solicit, sizeof(solicit));
        frame[79] = 2;
        frame[19] = 40;
        fix_checksum(frame);
        ck_assert_int_eq(ndp_parse(&m, frame, sizeof(solicit) + 8), ERR_MALFORMED);
}

static void expect_valid_checksum(uint8_t *frame)
{
        uint8_t before[2];

        memcpy(before, frame + 56, 2);
        fix_checksum(frame);
        ck_assert_mem_eq(before, frame + 56, 2);
}

TEST(builds_solicited_reply)
{
        static const uint8_t body[] = { 136, 0 };
        uint8_t frame[ROOM], out[NDP_FRAME_LEN];
        struct frame_info h;

        memcpy(frame, solicit, sizeof(solicit));
        fix_checksum(frame);
        ck_assert_int_eq(ndp_classify(&h, frame, sizeof(solicit), local_mac), FRAME_OK);
        memset(out, 0xaa, sizeof(out));
        ndp_build_reply(out, &h, local_mac);
        ck_assert_mem_eq(out, "\x02\0\0\0\0\x07\x02\0\0\0\0\x01\x86\xdd\x60\0\0\0\0\x20\x3a\xff", 22);
        ck_assert_mem_eq(out + 22, frame + 62, 16); /* the source is the target address */
        ck_assert_mem_eq(out + 38, frame + 22, 16); /* the destination is the soliciting host */
        ck_assert_mem_eq(out + 54, body, 2);
        ck_assert_mem_eq(out + 58, "\x60\0\0\0", 4); /* Router 0, Solicited 1, Override 1 */
        ck_assert_mem_eq(out + 62, frame + 62, 16);
        ck_assert_mem_eq(out + 78, "\x02\x01\x02\0\0\0\0\x01", 8);
        expect_valid_checksum(out);
}

TEST(reply_to_probe_goes_to_all_nodes)
{
        uint8_t frame[ROOM], out[NDP_FRAME_LEN];
        struct frame_info h;

        ck_assert_int_eq(ndp_classify(&h, frame, build_probe(frame), local_mac), FRAME_OK);
        ndp_build_reply(out, &h, local_mac);
        ck_assert_mem_eq(out, "\x33\x33\0\0\0\x01", 6);
        ck_assert_mem_eq(out + 38, "\xff\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01", 16);
        ck_assert_int_eq(out[58], NDP_OVERRIDE); /* RFC 4861 section 7.2.4: Solicited must be zero */
        expect_valid_checksum(out);
}

/* The ICMPv6 body is identical to the one that MetalLB sends. */
TEST(announcement_matches_metallb)
{
        static const uint8_t body[] = {
                0x20,
                0,
                0,
                0,
                0x20,
                0x01,
                0x0d,
                0xb8,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                0,
                1,
                2,
                1,
                2,
                0,
                0,
                0,
                0,
                1,
        };
        struct ip vip;
        uint8_t out[NDP_FRAME_LEN];

        ck_assert_int_eq(ip_parse(&vip, "2001:db8::1"), 0);
        ndp_build_announcement(out, &vip, local_mac);
        ck_assert_mem_eq(out, "\x33\x33\0\0\0\x01\x02\0\0\0\0\x01\x86\xdd", 14);
        ck_assert_mem_eq(out + 22, vip.b, 16);
        ck_assert_mem_eq(out + 38, "\xff\x02\0\0\0\0\0\0\0\0\0\0\0\0\0\x01", 16);
        ck_assert_int_eq(out[54], NDP_ADVERT);
        ck_assert_int_eq(out[55], 0);
        ck_assert_mem_eq(out + 58, body, sizeof(body));
        expect_valid_checksum(out);
}

TEST(announcement_round_trips)
{
        uint8_t out[NDP_FRAME_LEN], again[NDP_FRAME_LEN];
        struct ip vip;
        struct ndp_msg m;

        ck_assert_int_eq(ip_parse(&vip, "fd00::ff:ffff"), 0);
        ndp_build_announcement(out, &vip, local_mac);
        ck_assert_int_eq(ndp_parse(&m, out, sizeof(out)), 0);
        ck_assert_uint_eq(ndp_build(again, &m), sizeof(again));
        ck_assert_mem_eq(out, again, sizeof(again));
}

static const struct {
        const char *ip, *group;
} group_cases[] = {
        { "2001:db8::1", "ff02::1:ff00:1" },
        { "fe80::0123:4567:89ab:cdef", "ff02::1:ffab:cdef" },
        { "2001:db8:0:1::ff:ffff", "ff02::1:ffff:ffff" },
        { "::", "ff02::1:ff00:0" },
};

TEST(computes_solicited_node_group, .rows = ARRAY_LEN(group_cases))
{
        struct ip ip, want, got;

        ck_assert_int_eq(ip_parse(&ip, group_cases[_i].ip), 0);
        ck_assert_int_eq(ip_parse(&want, group_cases[_i].group), 0);
        got = ndp_solicited_node_group(&ip);
        ck_assert(ip_equal(&got, &want));
}

UNIT_MAIN();
