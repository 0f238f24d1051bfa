/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing, classification and building of ARP frames. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/arp.h"
#include "test/lib/unit.h"

static const uint8_t local_mac[6] = { 2, 0, 0, 0, 0, 1 };

/* "Who has 192.168.1.200? Tell 192.168.1.7" from 02:00:00:00:00:07, as tcpdump -xx shows it, with the padding
 * added by the sender's NIC. */
static const uint8_t request[60] = {
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2, 0, 0, 0, 0, 7, 0x08, 0x06, /* Ethernet header */
        0, 1, 8, 0, 6, 4, 0, 1, /* hardware type, protocol type, address lengths, opcode */
        2, 0, 0, 0, 0, 7, 192, 168, 1, 7, /* sender MAC and IP */
        0, 0, 0, 0, 0, 0, 192, 168, 1, 200 /* target MAC and IP */
};

static struct ip v4(uint8_t a, uint8_t b, uint8_t c, uint8_t d)
{
        return (struct ip){ IP_V4, { a, b, c, d } };
}

/* Each case overwrites a few bytes of the request. */
static const struct {
        const char *name;
        size_t at, n;
        uint8_t bytes[8];
        enum frame_result want;
        bool is_request, claims;
} classify_cases[] = {
        { "as it is", 0, 0, {}, FRAME_OK, true, true },
        { "unicast to us (a reachability check)", 0, 6, { 2, 0, 0, 0, 0, 1 }, FRAME_OK, true, true },
        { "unicast to another", 0, 6, { 2, 0, 0, 0, 0, 2 }, FRAME_OTHER_HOST, false, false },
        { "to a multicast group", 0, 6, { 1, 0, 0x5e, 0, 0, 1 }, FRAME_OTHER_HOST, false, false },
        { "Ethernet source differs from the sender (proxy)", 11, 1, { 9 }, FRAME_OK, true, true },
        { "ethertype IPv4", 12, 2, { 8, 0 }, FRAME_MALFORMED, false, false },
        { "tagged", 12, 2, { 0x81, 0 }, FRAME_MALFORMED, false, false },
        { "hardware type 6", 14, 2, { 0, 6 }, FRAME_MALFORMED, false, false },
        { "hardware type high byte", 14, 1, { 1 }, FRAME_MALFORMED, false, false },
        { "protocol type 0x0801", 16, 2, { 8, 1 }, FRAME_MALFORMED, false, false },
        { "protocol type high byte", 16, 1, { 0x86 }, FRAME_MALFORMED, false, false },
        { "hardware length 5", 18, 1, { 5 }, FRAME_MALFORMED, false, false },
        { "hardware length 0", 18, 1, {}, FRAME_MALFORMED, false, false },
        { "protocol length 16", 19, 1, { 16 }, FRAME_MALFORMED, false, false },
        { "operation 0", 20, 2, { 0, 0 }, FRAME_IRRELEVANT, false, false },
        { "operation 2: a reply claims", 20, 2, { 0, 2 }, FRAME_OK, false, true },
        { "operation 3: reverse request", 20, 2, { 0, 3 }, FRAME_IRRELEVANT, false, false },
        { "operation 8: inverse request", 20, 2, { 0, 8 }, FRAME_IRRELEVANT, false, false },
        { "operation 257", 20, 2, { 1, 1 }, FRAME_IRRELEVANT, false, false },
        { "sender hardware address zero", 22, 6, {}, FRAME_BAD_SENDER, false, false },
        { "sender hardware address broadcast", 22, 6, { 255, 255, 255, 255, 255, 255 }, FRAME_BAD_SENDER,
                false, false },
        { "sender hardware address multicast", 22, 1, { 3 }, FRAME_BAD_SENDER, false, false },
        { "sender hardware address ours", 22, 6, { 2, 0, 0, 0, 0, 1 }, FRAME_BAD_SENDER, false, false },
        { "probe", 28, 4, { 0, 0, 0, 0 }, FRAME_OK, true, false },
        { "sender is multicast", 28, 4, { 224, 0, 0, 1 }, FRAME_MALFORMED, false, false },
        { "sender is broadcast", 28, 4, { 255, 255, 255, 255 }, FRAME_MALFORMED, false, false },
        { "sender is loopback", 28, 4, { 127, 0, 0, 1 }, FRAME_MALFORMED, false, false },
        { "sender is class E", 28, 4, { 240, 0, 0, 1 }, FRAME_OK, true, true },
        { "gratuitous", 28, 4, { 192, 168, 1, 200 }, FRAME_OK, true, true },
        { "target hardware address is ignored", 32, 6, { 255, 255, 255, 255, 255, 255 }, FRAME_OK, true,
                true },
        { "padding is ignored", 42, 8, { 1, 2, 3, 4, 5, 6, 7, 8 }, FRAME_OK, true, true },
};

TEST(classifies_frames, .rows = ARRAY_LEN(classify_cases))
{
        uint8_t frame[60];
        struct frame_info h = { .target = { .family = 99 } };
        enum frame_result got;

        memcpy(frame, request, sizeof(frame));
        memcpy(frame + classify_cases[_i].at, classify_cases[_i].bytes, classify_cases[_i].n);
        got = arp_classify(&h, frame, sizeof(frame), local_mac);
        ck_assert_msg(got == classify_cases[_i].want, "%s: got %d", classify_cases[_i].name, (int)got);
        if (got != FRAME_OK) {
                ck_assert_msg(h.target.family == 99, "%s: output touched", classify_cases[_i].name);
                return;
        }
        ck_assert_msg((h.target.family == IP_V4) == classify_cases[_i].is_request, "%s: asks",
                classify_cases[_i].name);
        ck_assert_msg((h.claimed.family == IP_V4) == classify_cases[_i].claims, "%s: claims",
                classify_cases[_i].name);
        ck_assert(ip_equal(&h.claimed, &h.sender));
        ck_assert_mem_eq(h.sender_mac, frame + 22, 6);
        ck_assert_mem_eq(h.eth_src, frame + 6, 6);
        if (classify_cases[_i].is_request)
                ck_assert_mem_eq(h.target.b, frame + 38, 4);
}

TEST(reply_from_zero_address_is_irrelevant)
{
        uint8_t frame[60];
        struct frame_info h;

        memcpy(frame, request, sizeof(frame));
        memset(frame + 28, 0, 4);
        frame[21] = ARP_REPLY;
        ck_assert_int_eq(arp_classify(&h, frame, sizeof(frame), local_mac), FRAME_IRRELEVANT);
}

/* A Pod on an ipvlan has the interface's MAC address. */
TEST(only_an_ordinary_request_may_come_from_own_mac)
{
        uint8_t frame[60];
        struct frame_info h;

        memcpy(frame, request, sizeof(frame));
        memcpy(frame + 6, local_mac, 6);
        memcpy(frame + 22, local_mac, 6);
        ck_assert_int_eq(arp_classify(&h, frame, sizeof(frame), local_mac), FRAME_OK);
        ck_assert_mem_eq(h.target.b, frame + 38, 4);
        frame[21] = ARP_REPLY;
        ck_assert_int_eq(arp_classify(&h, frame, sizeof(frame), local_mac), FRAME_BAD_SENDER);
        frame[21] = ARP_REQUEST;
        memset(frame + 28, 0, 4);
        ck_assert_int_eq(arp_classify(&h, frame, sizeof(frame), local_mac), FRAME_BAD_SENDER);
}

TEST(truncated_frame_is_rejected)
{
        for (size_t len = 0; len <= sizeof(request); len++) {
                /* An exact-size allocation lets ASan detect reads past the end. */
                uint8_t *exact = malloc(len ? len : 1);
                struct arp_msg m;

                ck_assert_ptr_nonnull(exact);
                memcpy(exact, request, len);
                ck_assert_int_eq(arp_parse(&m, exact, len), len < 42 ? ERR_MALFORMED : 0);
                free(exact);
        }
}

TEST(builds_reply)
{
        static const uint8_t want[ARP_FRAME_LEN] = {
                2,
                0,
                0,
                0,
                0,
                7,
                2,
                0,
                0,
                0,
                0,
                1,
                0x08,
                0x06,
                0,
                1,
                8,
                0,
                6,
                4,
                0,
                2, /* opcode 2: reply */
                /* the rest is zero padding */
                2,
                0,
                0,
                0,
                0,
                1,
                192,
                168,
                1,
                200,
                2,
                0,
                0,
                0,
                0,
                7,
                192,
                168,
                1,
                7,
        };
        uint8_t out[ARP_FRAME_LEN];
        struct frame_info h;

        memset(out, 0xaa, sizeof(out));
        ck_assert_int_eq(arp_classify(&h, request, sizeof(request), local_mac), FRAME_OK);
        arp_build_reply(out, &h, local_mac);
        ck_assert_mem_eq(out, want, sizeof(out));
}

/* The reply goes to the sender hardware address in the request, which for a proxy differs from the Ethernet
 * source. A probe's sender IP is zero. */
TEST(reply_to_proxied_probe_uses_sender_mac)
{
        uint8_t frame[60], out[ARP_FRAME_LEN];
        struct frame_info h;

        memcpy(frame, request, sizeof(frame));
        frame[11] = 9;
        memset(frame + 28, 0, 4);
        ck_assert_int_eq(arp_classify(&h, frame, sizeof(frame), local_mac), FRAME_OK);
        arp_build_reply(out, &h, local_mac);
        ck_assert_mem_eq(out, "\x02\0\0\0\0\x07", 6);
        ck_assert_mem_eq(out + 32, "\x02\0\0\0\0\x07\0\0\0\0", 10);
}

/* The expected frame was captured from MetalLB. */
TEST(announcement_matches_metallb)
{
        uint8_t want[ARP_FRAME_LEN] = {
                0xff,
                0xff,
                0xff,
                0xff,
                0xff,
                0xff,
                2,
                0,
                0,
                0,
                0,
                1,
                0x08,
                0x06,
                0,
                1,
                8,
                0,
                6,
                4,
                0,
                1,
                2,
                0,
                0,
                0,
                0,
                1,
                0xc0,
                0xa8,
                0x01,
                0xc8,
                0xff,
                0xff,
                0xff,
                0xff,
                0xff,
                0xff,
                0xc0,
                0xa8,
                0x01,
                0xc8,
        };
        struct ip vip = v4(192, 168, 1, 200);
        uint8_t out[ARP_FRAME_LEN];

        memset(out, 0xaa, sizeof(out));
        arp_build_announcement(out, &vip, local_mac, ARP_REQUEST);
        ck_assert_mem_eq(out, want, sizeof(out));
        want[21] = 2;
        arp_build_announcement(out, &vip, local_mac, ARP_REPLY);
        ck_assert_mem_eq(out, want, sizeof(out));
}

TEST(frame_round_trips)
{
        uint8_t out[ARP_FRAME_LEN];
        struct arp_msg m;

        ck_assert_int_eq(arp_parse(&m, request, sizeof(request)), 0);
        arp_build(out, &m);
        ck_assert_mem_eq(out, request, sizeof(out));
}

UNIT_MAIN();
