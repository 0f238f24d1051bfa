/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the frame parser, the BPF filters and the choice of source address. check_reach.c tests that the kernel
 * accepts the frames that are built. */
#include <linux/if_packet.h>
#include <net/if_arp.h>
#include <pcap/pcap.h>
#include <stdlib.h>

#include "speaker/layer2/net/reach_frame.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

static const struct {
        const char *name, *hex;
        int kind; /* -1: the parser rejects the frame */
        uint32_t token;
        uint8_t mac; /* last byte of the reported MAC */
        bool passes_filter;
} frames[] = {
        { "syn_ack",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5012ffff 00000000",
                REACH_SYN_ACK, 0x12345678, 0xb, true },
        { "rst",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5014ffff 00000000",
                REACH_RST, 0x12345678, 0xb, true },
        { "ip_options",
                "02000000000a 02000000000b 0800 4600002c 00004000 40060000 c0000202 c0000201 "
                "01010101 0050f4c0 00000001 12345679 5012ffff 00000000",
                REACH_SYN_ACK, 0x12345678, 0xb, true },
        { "token_wraps",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050fe47 00000001 00000000 5012ffff 00000000",
                REACH_SYN_ACK, 0xffffffff, 0xb, true },
        { "syn_ack6",
                "02000000000a 02000000000b 86dd 60000000 00140640 "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 0050f4c0 "
                "00000001 12345679 5012ffff 00000000",
                REACH_SYN_ACK, 0x12345678, 0xb, true },
        { "echo",
                "02000000000a 02000000000b 0800 45000024 00004000 40010000 c0000202 c0000201 "
                "00000000 6d6c5678 4d4c4263 12345678",
                REACH_ECHO_REPLY, 0x12345678, 0xb, true },
        { "echo6",
                "02000000000a 02000000000b 86dd 60000000 00103a40 "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 81000000 "
                "6d6c5678 4d4c4263 12345678",
                REACH_ECHO_REPLY, 0x12345678, 0xb, true },
        { "arp_reply",
                "02000000000a 02000000000b 0806 000108000604 0002 02000000000c c0000202 "
                "02000000000a c0000201",
                REACH_NEIGHBOR, 0, 0xc, true },
        { "advertisement",
                "02000000000a 02000000000b 86dd 60000000 00203aff "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 88008a67 "
                "60000000 20010db8000000000000000000000002 020102000000000c",
                REACH_NEIGHBOR, 0, 0xc, true },
        { "advertisement_without_option",
                "02000000000a 02000000000b 86dd 60000000 00183aff "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 88008e7c "
                "60000000 20010db8000000000000000000000002",
                REACH_NEIGHBOR, 0, 0xb, true },
        { "message", "02000000000a 02000000000b 88b5 4d4c4263 0002 6869", REACH_MESSAGE, 0, 0xb, true },
        { "masqueraded",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050ee49 00000001 12345679 5012ffff 00000000",
                -1, 0, 0, false },
        { "masqueraded6",
                "02000000000a 02000000000b 86dd 60000000 00140640 "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 0050ee49 "
                "00000001 12345679 5012ffff 00000000",
                -1, 0, 0, false },
        { "ack",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5010ffff 00000000",
                -1, 0, 0, false },
        { "syn",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5002ffff 00000000",
                -1, 0, 0, false },
        { "rst_without_ack",
                "02000000000a 02000000000b 0800 45000028 00004000 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5004ffff 00000000",
                -1, 0, 0, false },
        { "fragment",
                "02000000000a 02000000000b 0800 45000028 00000001 40060000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5012ffff 00000000",
                -1, 0, 0, false },
        { "udp",
                "02000000000a 02000000000b 0800 45000028 00004000 40110000 c0000202 c0000201 "
                "0050f4c0 00000001 12345679 5012ffff 00000000",
                -1, 0, 0, false },
        { "echo_request",
                "02000000000a 02000000000b 0800 45000024 00004000 40010000 c0000202 c0000201 "
                "08000000 6d6c5678 4d4c4263 12345678",
                -1, 0, 0, false },
        { "other_echo_id",
                "02000000000a 02000000000b 0800 45000024 00004000 40010000 c0000202 c0000201 "
                "00000000 00015678 4d4c4263 12345678",
                -1, 0, 0, false },
        { "other_echo_payload",
                "02000000000a 02000000000b 86dd 60000000 00103a40 "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 81000000 "
                "6d6c5678 00000000 12345678",
                -1, 0, 0, false },
        { "solicitation",
                "02000000000a 02000000000b 86dd 60000000 00183aff "
                "20010db8000000000000000000000002 20010db8000000000000000000000001 8700ef7c "
                "00000000 20010db8000000000000000000000002",
                -1, 0, 0, false },
        { "arp_request",
                "02000000000a 02000000000b 0806 000108000604 0001 02000000000c c0000202 "
                "02000000000a c0000201",
                -1, 0, 0, false },
        { "arp_multicast_sender",
                "02000000000a 02000000000b 0806 000108000604 0002 01005e000001 c0000202 "
                "02000000000a c0000201",
                -1, 0, 0, true },
        { "other_magic", "02000000000a 02000000000b 88b5 00000000 0002 6869", -1, 0, 0, false },
};

/* Runs the filter in libpcap's interpreter, with constants in place of the kernel's packet metadata. */
static bool passes(const uint8_t *frame, size_t len, unsigned pkttype, unsigned hatype)
{
        const struct pcap_pkthdr header = { .caplen = (unsigned)len, .len = (unsigned)len };
        struct bpf_insn v[BPF_FILTER_INSNS_MAX];
        struct bpf_socket_filter f;

        reach_build_filter(&f, eth_get_be16(frame + 12));
        for (unsigned i = 0; i < f.n; i++) {
                v[i] = (struct bpf_insn){ f.v[i].code, f.v[i].jt, f.v[i].jf, f.v[i].k };
                if (v[i].k == (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE))
                        v[i] = (struct bpf_insn){ BPF_LD | BPF_IMM, 0, 0, pkttype };
                if (v[i].k == (uint32_t)(SKF_AD_OFF + SKF_AD_HATYPE))
                        v[i] = (struct bpf_insn){ BPF_LD | BPF_IMM, 0, 0, hatype };
        }
        return pcap_offline_filter(&(struct bpf_program){ f.n, v }, &header, frame) != 0;
}

TEST(filter_accepts_only_replies_to_this_host, .rows = ARRAY_LEN(frames))
{
        size_t len;
        CLEANUP(freep) uint8_t *frame = hex_bytes(frames[_i].hex, &len);

        ck_assert_msg(passes(frame, len, PACKET_HOST, ARPHRD_ETHER) == frames[_i].passes_filter, "%s",
                frames[_i].name);
        ck_assert(!passes(frame, len, PACKET_OTHERHOST, ARPHRD_ETHER));
        ck_assert(!passes(frame, len, PACKET_BROADCAST, ARPHRD_ETHER));
        ck_assert(!passes(frame, len, PACKET_HOST, ARPHRD_LOOPBACK));
}

TEST(parser_accepts_only_complete_replies, .rows = ARRAY_LEN(frames))
{
        struct reach_input in;
        size_t len;
        CLEANUP(freep) uint8_t *frame = hex_bytes(frames[_i].hex, &len);

        for (size_t n = 0; n < len; n++)
                ck_assert_int_eq(reach_parse(&in, frame, n), ERR_MALFORMED);
        ck_assert_msg((reach_parse(&in, frame, len) == 0) == (frames[_i].kind >= 0), "%s", frames[_i].name);
        if (frames[_i].kind < 0)
                return;
        ck_assert_int_eq(in.kind, frames[_i].kind);
        ck_assert_uint_eq(in.token, frames[_i].token);
        ck_assert_uint_eq(in.mac[5], frames[_i].mac);
}

static const struct {
        const char *addrs[3], *to;
        int source; /* index in addrs; -1: none */
} sources[] = {
        { { "198.51.100.0/24", "192.0.2.0/24" }, "192.0.2.9", 1 },
        { { "2001:db8::/64", "198.51.100.0/24", "192.0.2.0/24" }, "203.0.113.9", 1 },
        { { "192.0.2.9/32" }, "192.0.2.9", -1 },
        { { "198.51.100.7/32", "192.0.2.0/24" }, "203.0.113.9", 1 },
        { { "2001:db8:2::7/128", "2001:db8::/64" }, "2001:db8:1::9", 1 },
        { { "198.51.100.7/32", "192.0.2.7/32" }, "203.0.113.9", 0 },
        { { "fe80::/64", "2001:db8::/64" }, "2001:db8:1::9", 1 },
        { { "fe80::/64", "192.0.2.0/24" }, "2001:db8::9", -1 },
        { { "2001:db8::/64", "fe80::/64" }, "fe80::9", 1 },
        { { "2001:db8::/64", "fe80::/64" }, "ff02::1", 1 },
};

TEST(source_fits_the_destination, .rows = ARRAY_LEN(sources))
{
        struct linktab_addr addrs[3];
        struct linktab_link l = { .addrs = addrs };
        struct ip to;

        for (; l.n_addrs < 3 && sources[_i].addrs[l.n_addrs]; l.n_addrs++) {
                ck_assert_int_eq(
                        ip_prefix_parse(&addrs[l.n_addrs].subnet, sources[_i].addrs[l.n_addrs], nullptr), 0);
                addrs[l.n_addrs].ip = addrs[l.n_addrs].subnet.ip;
        }
        ck_assert_int_eq(ip_parse(&to, sources[_i].to), 0);
        ck_assert_ptr_eq(
                reach_source(&l, &to), sources[_i].source < 0 ? nullptr : &addrs[sources[_i].source].ip);
}

/* The interface lists a floating IP first. */
TEST(own_address_is_the_source_if_it_fits, .rows = 4)
{
        static const char *const addresses[] = { "192.0.2.200", "192.0.2.1", "2001:db8::1" };
        static const struct {
                const char *own, *to, *source;
        } rows[] = {
                { "192.0.2.1", "192.0.2.9", "192.0.2.1" },
                { "198.51.100.1", "192.0.2.9", "192.0.2.200" },
                { "2001:db8::1", "192.0.2.9", "192.0.2.200" },
                { "192.0.2.1", "192.0.2.1", "192.0.2.200" },
        };
        struct linktab_addr addrs[ARRAY_LEN(addresses)] = {};
        const struct linktab_link l = { .addrs = addrs, .n_addrs = ARRAY_LEN(addrs) };
        char text[IP_TEXT_MAX];
        struct ip own, to;

        for (size_t i = 0; i < ARRAY_LEN(addrs); i++) {
                ck_assert_int_eq(ip_parse(&addrs[i].ip, addresses[i]), 0);
                ck_assert_int_eq(
                        ip_prefix_parse(&addrs[i].subnet, i < 2 ? "192.0.2.0/24" : "2001:db8::/64", nullptr),
                        0);
        }
        ck_assert_int_eq(ip_parse(&own, rows[_i].own), 0);
        ck_assert_int_eq(ip_parse(&to, rows[_i].to), 0);
        ck_assert_str_eq(ip_format(reach_own_source(&l, &own, &to), text), rows[_i].source);
}

UNIT_MAIN();
