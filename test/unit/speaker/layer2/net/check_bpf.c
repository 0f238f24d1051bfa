/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the BPF filters. They run in a small interpreter here, and are also attached to a socket so that the
 * kernel verifies every jump. */
#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/rng.h"
#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/bpf.h"
#include "speaker/layer2/net/ndp.h"
#include "test/lib/unit.h"

constexpr int MANY = 3000;

static const uint8_t remote_mac[6] = { 2, 0, 0, 0, 0, 7 };

static uint32_t load(
        const uint8_t *frame, size_t len, uint32_t at, unsigned size, unsigned pkttype, bool *bad)
{
        if (at == (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE))
                return pkttype;
        if (at + size > len) {
                *bad = true;
                return 0;
        }
        return size == 1 ? frame[at] : size == 2 ? eth_get_be16(frame + at) : eth_get_be32(frame + at);
}

/* Runs the filter as the kernel would. Returns the number of bytes to keep, or 0 to drop the frame. */
static uint32_t interpret(
        const struct bpf_socket_filter *f, const uint8_t *frame, size_t len, unsigned pkttype)
{
        uint32_t a = 0;

        for (size_t pc = 0; pc < f->n; pc++) {
                const struct sock_filter *i = &f->v[pc];
                bool bad = false;

                switch (i->code) {
                case BPF_LD | BPF_W | BPF_ABS: a = load(frame, len, i->k, 4, pkttype, &bad); break;
                case BPF_LD | BPF_H | BPF_ABS: a = load(frame, len, i->k, 2, pkttype, &bad); break;
                case BPF_LD | BPF_B | BPF_ABS: a = load(frame, len, i->k, 1, pkttype, &bad); break;
                case BPF_JMP | BPF_JA: pc += i->k; break;
                case BPF_JMP | BPF_JEQ | BPF_K: pc += a == i->k ? i->jt : i->jf; break;
                case BPF_JMP | BPF_JGT | BPF_K: pc += a > i->k ? i->jt : i->jf; break;
                case BPF_JMP | BPF_JGE | BPF_K: pc += a >= i->k ? i->jt : i->jf; break;
                case BPF_RET | BPF_K: return i->k;
                default: ck_abort_msg("instruction %zu: code %u", pc, i->code);
                }
                if (bad)
                        return 0;
        }
        ck_abort_msg("fell off the end");
        return 0;
}

static void expect_kernel_accepts(const struct bpf_socket_filter *f)
{
        struct sock_filter v[BPF_FILTER_INSNS_MAX];
        struct sock_fprog prog = { .len = (unsigned short)f->n, .filter = v };
        int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        memcpy(v, f->v, f->n * sizeof(v[0]));
        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)), 0);
        (void)close(fd);
}

static bool passes_arp(const struct bpf_socket_filter *f, uint16_t op, const struct ip *spa,
        const struct ip *tpa, unsigned pkttype)
{
        uint8_t frame[ARP_FRAME_LEN];
        struct arp_msg m = { .op = op };

        memset(m.eth_dst, 0xff, 6);
        memcpy(m.eth_src, remote_mac, 6);
        memcpy(m.sha, remote_mac, 6);
        memcpy(m.spa, spa->b, 4);
        memcpy(m.tpa, tpa->b, 4);
        arp_build(frame, &m);
        return interpret(f, frame, sizeof(frame), pkttype) > 0;
}

static bool passes_ndp(
        const struct bpf_socket_filter *f, uint8_t type, const struct ip *target, unsigned pkttype)
{
        uint8_t frame[NDP_FRAME_LEN];
        struct ndp_msg m = { .type = type, .has_lladdr = true };

        memcpy(m.src, "\xfe\x80\0\0\0\0\0\0\0\0\0\0\0\0\0\x07", 16);
        memcpy(m.dst, target->b, 16);
        memcpy(m.target, target->b, 16);
        return interpret(f, frame, ndp_build(frame, &m), pkttype) > 0;
}

/* Builds a filter in which all of @ips are VIPs and this node answers for the first @n_active. */
static void build(
        struct bpf_socket_filter *f, enum ip_family family, const struct ip *ips, size_t n, size_t n_active)
{
        struct bpf_ranges vips = {}, active = {};

        for (size_t i = 0; i < n; i++) {
                if (ips[i].family != family)
                        continue;
                bpf_ranges_add(&vips, &ips[i]);
                if (i < n_active)
                        bpf_ranges_add(&active, &ips[i]);
        }
        bpf_build_filter(f, family, &vips, &active);
}

static int by_ip(const void *a, const void *b)
{
        return ip_cmp(a, b);
}

/* Generates @n sorted random addresses, possibly with duplicates, in which the low @spread bits vary. */
static void random_ips(struct ip *ips, size_t n, enum ip_family family, unsigned spread, struct rng *rng)
{
        for (size_t i = 0; i < n; i++) {
                uint32_t v = (uint32_t)rng_next(rng) >> (32 - spread);
                uint8_t *last = ips[i].b + (family == IP_V4 ? 0 : 12);

                v += v == 0; /* 0.0.0.0 cannot be a VIP */
                ips[i] = (struct ip){ .family = (uint8_t)family };
                if (family == IP_V6)
                        ips[i].b[0] = 0x20;
                last[0] = (uint8_t)(v >> 24);
                last[1] = (uint8_t)(v >> 16);
                last[2] = (uint8_t)(v >> 8);
                last[3] = (uint8_t)v;
        }
        qsort(ips, n, sizeof(*ips), by_ip);
}

static bool contains(const struct ip *ips, size_t n, const struct ip *ip)
{
        return bsearch(ip, ips, n, sizeof(*ips), by_ip) != nullptr;
}

static const struct {
        size_t n;
        unsigned spread; /* number of low bits that vary */
        bool exact; /* the filter must reject all other addresses */
} sets[] = {
        { 0, 32, true },
        { 1, 32, true },
        { 2, 32, true },
        { 3, 8, true },
        { 16, 32, true },
        { 54, 32, true },
        { 55, 32, false },
        { 64, 6, true },
        { 200, 32, false },
        { 1000, 10, false },
        { 1000, 32, false },
        { MANY, 32, false },
        { MANY, 16, false },
};

TEST(arp_filter_accepts_every_vip, .rows = ARRAY_LEN(sets))
{
        struct ip *ips = calloc(MANY, sizeof(*ips)), none = { IP_V4, {} }, far = { IP_V4, { 9, 9, 9, 9 } };
        struct rng rng = { (uint64_t)_i + 1 };
        struct bpf_socket_filter f;
        size_t n = sets[_i].n, leaks = 0;

        ck_assert_ptr_nonnull(ips);
        random_ips(ips, n, IP_V4, sets[_i].spread, &rng);
        build(&f, IP_V4, ips, n, n);
        expect_kernel_accepts(&f);
        ck_assert_uint_le(f.n, BPF_FILTER_INSNS_MAX - 3); /* bpf_restrict_to_iface() adds three. */
        for (size_t i = 0; i < n; i++) {
                ck_assert(passes_arp(&f, ARP_REQUEST, &far, &ips[i], PACKET_BROADCAST));
                ck_assert(passes_arp(&f, ARP_REQUEST, &none, &ips[i], PACKET_HOST)); /* a probe */
                ck_assert(passes_arp(&f, ARP_REQUEST, &ips[i], &far, PACKET_BROADCAST)); /* a claim */
                ck_assert(passes_arp(&f, ARP_REPLY, &ips[i], &far, PACKET_BROADCAST));
                /* a frame from another VLAN */
                ck_assert(!passes_arp(&f, ARP_REQUEST, &far, &ips[i], PACKET_OTHERHOST));
        }
        for (unsigned i = 0; i < 20000; i++) {
                struct ip ip;

                random_ips(&ip, 1, IP_V4, sets[_i].spread, &rng);
                if (!contains(ips, n, &ip))
                        leaks += passes_arp(&f, ARP_REQUEST, &far, &ip, PACKET_BROADCAST);
        }
        if (sets[_i].exact)
                ck_assert_uint_eq(leaks, 0);
        if (sets[_i].exact && !contains(ips, n, &far))
                ck_assert(!passes_arp(&f, ARP_REPLY, &far, &far, PACKET_BROADCAST));
        free(ips);
}

TEST(ndp_filter_accepts_every_vip, .rows = ARRAY_LEN(sets))
{
        struct ip *ips = calloc(MANY, sizeof(*ips));
        struct rng rng = { (uint64_t)_i + 99 };
        struct bpf_socket_filter f;
        size_t n = sets[_i].n, leaks = 0;

        ck_assert_ptr_nonnull(ips);
        random_ips(ips, n, IP_V6, sets[_i].spread, &rng);
        build(&f, IP_V6, ips, n, n);
        expect_kernel_accepts(&f);
        for (size_t i = 0; i < n; i++) {
                struct ip twin = ips[i];

                /* The same low bits under another prefix. This may be accepted, but must not break
                 * anything. */
                twin.b[1] ^= 1;
                (void)passes_ndp(&f, NDP_SOLICIT, &twin, PACKET_MULTICAST);
                ck_assert(passes_ndp(&f, NDP_SOLICIT, &ips[i], PACKET_MULTICAST));
                ck_assert(passes_ndp(&f, NDP_SOLICIT, &ips[i], PACKET_HOST));
                ck_assert(passes_ndp(&f, NDP_ADVERT, &ips[i], PACKET_MULTICAST));
                ck_assert(!passes_ndp(&f, NDP_SOLICIT, &ips[i], PACKET_OTHERHOST));
                ck_assert(!passes_ndp(&f, 133, &ips[i], PACKET_MULTICAST));
        }
        for (unsigned i = 0; i < 20000; i++) {
                struct ip ip;

                random_ips(&ip, 1, IP_V6, sets[_i].spread, &rng);
                if (!contains(ips, n, &ip))
                        leaks += passes_ndp(&f, NDP_SOLICIT, &ip, PACKET_MULTICAST);
        }
        if (sets[_i].exact)
                ck_assert_uint_eq(leaks, 0);
        free(ips);
}

/* 500 addresses are in ten pools that lie far apart. No range spans two pools, so addresses between the pools
 * are dropped. */
TEST(range_merging_keeps_widest_gaps)
{
        struct ip ips[500], far = { IP_V4, { 9, 9, 9, 9 } };
        struct bpf_socket_filter f;

        for (unsigned i = 0; i < 500; i++)
                ips[i] = (struct ip){ IP_V4, { 10, (uint8_t)(i / 50), 1, (uint8_t)(i % 50 * 3) } };
        build(&f, IP_V4, ips, ARRAY_LEN(ips), ARRAY_LEN(ips));
        for (uint8_t net = 0; net < 10; net++) {
                struct ip outside = { IP_V4, { 10, net, 2, 1 } };

                ck_assert(!passes_arp(&f, ARP_REQUEST, &far, &outside, PACKET_BROADCAST));
        }
}

TEST(boundary_addresses_match_exactly)
{
        struct ip ips[] = { { IP_V4, { 0, 0, 0, 0 } }, { IP_V4, { 127, 255, 255, 255 } },
                { IP_V4, { 128, 0, 0, 0 } }, { IP_V4, { 255, 255, 255, 255 } } };
        struct ip far = { IP_V4, { 9, 9, 9, 9 } },
                  near[] = { { IP_V4, { 0, 0, 0, 1 } }, { IP_V4, { 127, 255, 255, 254 } },
                          { IP_V4, { 128, 0, 0, 1 } }, { IP_V4, { 255, 255, 255, 254 } } };
        struct bpf_socket_filter f;

        build(&f, IP_V4, ips, ARRAY_LEN(ips), ARRAY_LEN(ips));
        for (size_t i = 0; i < ARRAY_LEN(ips); i++) {
                ck_assert(passes_arp(&f, ARP_REQUEST, &far, &ips[i], PACKET_BROADCAST));
                ck_assert(!passes_arp(&f, ARP_REQUEST, &far, &near[i], PACKET_BROADCAST));
        }
}

/* A request for a VIP wakes only its owner. A claim or probe wakes every node that may have to react. */
TEST(arp_requests_pass_only_for_active_vips)
{
        struct ip ips[] = { { IP_V4, { 10, 0, 0, 1 } }, { IP_V4, { 10, 0, 0, 9 } } };
        struct ip far = { IP_V4, { 9, 9, 9, 9 } }, none = { IP_V4, {} };
        struct bpf_socket_filter f;

        build(&f, IP_V4, ips, 2, 1);
        expect_kernel_accepts(&f);
        ck_assert(passes_arp(&f, ARP_REQUEST, &far, &ips[0], PACKET_BROADCAST));
        ck_assert(!passes_arp(&f, ARP_REQUEST, &far, &ips[1], PACKET_BROADCAST));
        ck_assert(!passes_arp(&f, ARP_REQUEST, &none, &far, PACKET_BROADCAST));
        for (unsigned i = 0; i < 2; i++) {
                ck_assert(passes_arp(&f, ARP_REQUEST, &none, &ips[i], PACKET_BROADCAST));
                ck_assert(passes_arp(&f, ARP_REQUEST, &ips[i], &ips[i], PACKET_BROADCAST));
                ck_assert(passes_arp(&f, ARP_REPLY, &ips[i], &far, PACKET_HOST));
        }
}

TEST(solicitations_pass_only_for_active_vips, .rows = 3)
{
        struct ip ips[] = { { IP_V6, { 0x20, [15] = 1 } }, { IP_V6, { 0x20, [15] = 9 } },
                { IP_V6, { 0x20, [15] = 5 } } };
        struct bpf_socket_filter f;

        build(&f, IP_V6, ips, 2, (size_t)_i);
        expect_kernel_accepts(&f);
        for (int i = 0; i < 3; i++) {
                struct ndp_msg probe = { .type = NDP_SOLICIT };
                uint8_t frame[NDP_FRAME_LEN];

                memcpy(probe.target, ips[i].b, 16);
                ck_assert_int_eq(passes_ndp(&f, NDP_SOLICIT, &ips[i], PACKET_MULTICAST), i < _i);
                ck_assert_int_eq(passes_ndp(&f, NDP_ADVERT, &ips[i], PACKET_MULTICAST), i < 2);
                ck_assert_int_eq(interpret(&f, frame, ndp_build(frame, &probe), PACKET_MULTICAST) > 0, i < 2);
        }
}

TEST(other_family_is_ignored)
{
        struct ip ips[] = { { IP_V4, { 192, 0, 2, 1 } }, { IP_V6, { 0x20, [15] = 1 } } };
        struct bpf_socket_filter f;

        build(&f, IP_V4, ips + 1, 1, 1);
        ck_assert(!passes_arp(&f, ARP_REQUEST, &ips[0], &ips[0], PACKET_BROADCAST));
        build(&f, IP_V6, ips, 1, 1);
        ck_assert(!passes_ndp(&f, NDP_SOLICIT, &ips[1], PACKET_MULTICAST));
}

TEST(fallback_accepts_all_arp_and_ndp)
{
        struct ip a = { IP_V4, { 192, 0, 2, 1 } }, b = { IP_V6, { 0x20, [15] = 1 } };
        uint8_t frame[NDP_FRAME_LEN] = {};
        struct bpf_socket_filter f;

        bpf_build_fallback(&f, IP_V4);
        expect_kernel_accepts(&f);
        ck_assert(passes_arp(&f, ARP_REQUEST, &a, &a, PACKET_BROADCAST));
        ck_assert(!passes_arp(&f, ARP_REQUEST, &a, &a, PACKET_OTHERHOST));
        ck_assert_uint_eq(interpret(&f, frame, sizeof(frame), PACKET_HOST), 0);
        bpf_build_fallback(&f, IP_V6);
        expect_kernel_accepts(&f);
        ck_assert(passes_ndp(&f, NDP_SOLICIT, &b, PACKET_HOST));
        ck_assert(passes_ndp(&f, NDP_ADVERT, &b, PACKET_MULTICAST));
        ck_assert(!passes_ndp(&f, 133, &b, PACKET_MULTICAST));
        ck_assert(!passes_ndp(&f, NDP_SOLICIT, &b, PACKET_OTHERHOST));
        ck_assert_uint_eq(interpret(&f, frame, sizeof(frame), PACKET_HOST), 0);
}

/* The kernel drops a frame if the filter loads from beyond its end. */
TEST(short_frames_are_dropped)
{
        struct ip ip = { IP_V4, { 192, 0, 2, 1 } };
        uint8_t frame[ARP_FRAME_LEN];
        struct bpf_socket_filter f;

        build(&f, IP_V4, &ip, 1, 1);
        arp_build_announcement(frame, &ip, remote_mac, ARP_REQUEST);
        for (size_t len = 0; len < 32; len++)
                ck_assert_uint_eq(interpret(&f, frame, len, PACKET_BROADCAST), 0);
        ck_assert_uint_gt(interpret(&f, frame, sizeof(frame), PACKET_BROADCAST), 0);
}

UNIT_MAIN(.timeout_s = 60);
