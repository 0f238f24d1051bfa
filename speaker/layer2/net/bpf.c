/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the BPF program. Pure: no I/O, clock or logging.
 *
 * Conditional jumps in classic BPF reach at most 255 instructions, so the search tree is laid out depth
 * first. An inner node jumps over its left subtree. A leaf either accepts the frame or leaves the search with
 * an unconditional jump, which has no range limit. */
#include "speaker/layer2/net/bpf.h"

#include <assert.h>
#include <linux/if_packet.h>
#include <string.h>

#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"

/* Bytes to keep of an accepted frame: all of them. The capture buffer's frame size truncates it. */
constexpr int ACCEPT = 0xffff;

enum {
        ARP_OP = 20,
        ARP_SENDER = 28,
        ARP_TARGET = 38,
        IP6_NEXT_HEADER = 20,
        IP6_HOP_LIMIT = 21,
        IP6_SOURCE = 22,
        ICMP_TYPE = 54,
        ND_TARGET_LOW32 = 74
};

static void merge_next(struct bpf_ranges *c, size_t i)
{
        c->v[i].last = MAX(c->v[i].last, c->v[i + 1].last);
        c->n--;
        memmove(&c->v[i + 1], &c->v[i + 2], (c->n - i - 1) * sizeof(c->v[0]));
}

static void add_value(struct bpf_ranges *c, uint32_t v)
{
        size_t at = c->n, best = 0;

        assert(c->n <= BPF_RANGES_MAX); /* The array has one spare element for the new range. */
        while (at > 0 && c->v[at - 1].first > v)
                at--;
        if (at > 0 && v <= c->v[at - 1].last)
                return;
        memmove(&c->v[at + 1], &c->v[at], (c->n - at) * sizeof(c->v[0]));
        c->v[at] = (struct bpf_range){ v, v };
        c->n++;
        if (at + 1 < c->n && c->v[at + 1].first == v + 1)
                merge_next(c, at);
        if (at > 0 && c->v[at - 1].last + 1 == v)
                merge_next(c, at - 1);
        if (c->n <= BPF_RANGES_MAX)
                return;
        for (size_t i = 1; i + 1 < c->n; i++)
                if (c->v[i + 1].first - c->v[i].last < c->v[best + 1].first - c->v[best].last)
                        best = i;
        merge_next(c, best);
}

static void emit(struct bpf_socket_filter *f, uint16_t code, uint32_t k, unsigned jt, unsigned jf)
{
        assert(f->n < BPF_FILTER_INSNS_MAX && jt <= 255 && jf <= 255);
        f->v[f->n++] = (struct sock_filter){ code, (uint8_t)jt, (uint8_t)jf, k };
}

static void emit_load(struct bpf_socket_filter *f, unsigned size, uint32_t at)
{
        emit(f, (uint16_t)(BPF_LD | BPF_ABS | size), at, 0, 0);
}

enum bpf_skip_when { SKIP_IF_EQUAL, SKIP_UNLESS_EQUAL, SKIP_ALWAYS };

struct bpf_skip { /* A forward jump whose target has not been emitted yet. */
        enum bpf_skip_when when;
        unsigned at;
};

/* Emits a jump over the code up to end_skip(). A conditional one compares the loaded value with @k. */
static struct bpf_skip begin_skip(struct bpf_socket_filter *f, enum bpf_skip_when when, uint32_t k)
{
        emit(f, when == SKIP_ALWAYS ? BPF_JMP | BPF_JA : BPF_JMP | BPF_JEQ | BPF_K, k, 0, 0);
        return (struct bpf_skip){ when, f->n - 1 };
}

static void end_skip(struct bpf_socket_filter *f, struct bpf_skip skip)
{
        const unsigned distance = f->n - skip.at - 1;

        assert(skip.when == SKIP_ALWAYS || distance <= 255);
        switch (skip.when) {
        case SKIP_IF_EQUAL: f->v[skip.at].jt = (uint8_t)distance; break;
        case SKIP_UNLESS_EQUAL: f->v[skip.at].jf = (uint8_t)distance; break;
        case SKIP_ALWAYS: f->v[skip.at].k = distance; break;
        }
}

/* Emits code that drops the frame unless the drop is skipped. */
static void emit_drop(struct bpf_socket_filter *f, enum bpf_skip_when when, uint32_t k)
{
        const struct bpf_skip keep = begin_skip(f, when, k);

        emit(f, BPF_RET | BPF_K, 0, 0, 0);
        end_skip(f, keep);
}

/* Emits code that drops the frame unless the loaded value equals @k. */
static void emit_require(struct bpf_socket_filter *f, uint32_t k)
{
        emit_drop(f, SKIP_IF_EQUAL, k);
}

static size_t search_size(size_t n)
{
        size_t left = n / 2, size;

        if (n == 1)
                return 3;
        size = search_size(left);
        return size + search_size(n - left) + (size <= 255 ? 1 : 2);
}

/* Emits code that accepts the frame if the loaded value is in one of the ranges, and otherwise jumps to
 * instruction @miss. The value is known to be at least v[0].first. */
static void emit_search(struct bpf_socket_filter *f, const struct bpf_range *v, size_t n, size_t miss)
{
        size_t left = n / 2;

        if (n == 1) {
                emit(f, BPF_JMP | BPF_JGT | BPF_K, v->last, 0, 1);
                emit(f, BPF_JMP | BPF_JA, (uint32_t)(miss - f->n - 1), 0, 0);
                emit(f, BPF_RET | BPF_K, ACCEPT, 0, 0);
                return;
        }
        if (search_size(left) <= 255) {
                emit(f, BPF_JMP | BPF_JGE | BPF_K, v[left].first, (unsigned)search_size(left), 0);
        } else {
                emit(f, BPF_JMP | BPF_JGE | BPF_K, v[left].first, 0, 1);
                emit(f, BPF_JMP | BPF_JA, (uint32_t)search_size(left), 0, 0);
        }
        emit_search(f, v, left, miss);
        emit_search(f, v + left, n - left, miss);
}

static void emit_accept_ranges(struct bpf_socket_filter *f, const struct bpf_ranges *c)
{
        size_t miss;

        if (c->n == 0)
                return;
        miss = f->n + 2 + search_size(c->n);
        emit(f, BPF_JMP | BPF_JGE | BPF_K, c->v[0].first, 1, 0);
        emit(f, BPF_JMP | BPF_JA, (uint32_t)(miss - f->n - 1), 0, 0);
        emit_search(f, c->v, c->n, miss);
}

static void emit_prologue(struct bpf_socket_filter *f, enum ip_family family)
{
        struct bpf_skip is_solicitation;

        f->n = 0;
        emit_load(f, BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE));
        emit_drop(f, SKIP_UNLESS_EQUAL, PACKET_OTHERHOST);
        emit_load(f, BPF_H, 12);
        emit_require(f, family == IP_V4 ? ETH_TYPE_ARP : ETH_TYPE_IPV6);
        if (family == IP_V4)
                return;
        emit_load(f, BPF_B, IP6_NEXT_HEADER);
        emit_require(f, 58);
        emit_load(f, BPF_B, IP6_HOP_LIMIT);
        emit_require(f, 255);
        emit_load(f, BPF_B, ICMP_TYPE);
        is_solicitation = begin_skip(f, SKIP_IF_EQUAL, NDP_SOLICIT);
        emit_require(f, NDP_ADVERT);
        end_skip(f, is_solicitation);
}

void bpf_ranges_add(struct bpf_ranges *r, const struct ip *ip)
{
        add_value(r, eth_get_be32(ip->b + (ip->family == IP_V4 ? 0 : 12)));
}

static void emit_arp(
        struct bpf_socket_filter *f, const struct bpf_ranges *vips, const struct bpf_ranges *active)
{
        struct bpf_skip has_sender;

        emit_load(f, BPF_W, ARP_SENDER);
        /* Sender address 0 marks a probe; match its target address instead. */
        has_sender = begin_skip(f, SKIP_UNLESS_EQUAL, 0);
        emit_load(f, BPF_W, ARP_TARGET);
        end_skip(f, has_sender);
        emit_accept_ranges(f, vips);
        emit_load(f, BPF_H, ARP_OP);
        emit_require(f, ARP_REQUEST);
        emit_load(f, BPF_W, ARP_TARGET);
        emit_accept_ranges(f, active);
}

/* emit_prologue() has left the ICMPv6 type in the accumulator. */
static void emit_ndp(
        struct bpf_socket_filter *f, const struct bpf_ranges *vips, const struct bpf_ranges *active)
{
        const struct bpf_skip is_advertisement = begin_skip(f, SKIP_IF_EQUAL, NDP_ADVERT);
        struct bpf_skip is_probe, is_request;

        emit_load(f, BPF_W, IP6_SOURCE);
        is_probe = begin_skip(f, SKIP_IF_EQUAL, 0); /* The source :: marks a probe. */
        is_request = begin_skip(f, SKIP_ALWAYS, 0);
        end_skip(f, is_advertisement);
        end_skip(f, is_probe);
        emit_load(f, BPF_W, ND_TARGET_LOW32);
        emit_accept_ranges(f, vips);
        end_skip(f, is_request);
        emit_load(f, BPF_W, ND_TARGET_LOW32);
        emit_accept_ranges(f, active);
}

void bpf_build_filter(struct bpf_socket_filter *ret, enum ip_family family, const struct bpf_ranges *vips,
        const struct bpf_ranges *active)
{
        emit_prologue(ret, family);
        if (family == IP_V4)
                emit_arp(ret, vips, active);
        else
                emit_ndp(ret, vips, active);
        emit(ret, BPF_RET | BPF_K, 0, 0, 0);
}

void bpf_restrict_to_iface(struct bpf_socket_filter *ret, const struct bpf_socket_filter *f, unsigned ifindex)
{
        ret->n = 0;
        emit_load(ret, BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_IFINDEX));
        emit_require(ret, ifindex);
        for (unsigned i = 0; i < f->n; i++) /* Jumps are relative, so they stay valid. */
                emit(ret, f->v[i].code, f->v[i].k, f->v[i].jt, f->v[i].jf);
}

void bpf_build_fallback(struct bpf_socket_filter *ret, enum ip_family family)
{
        emit_prologue(ret, family);
        emit(ret, BPF_RET | BPF_K, ACCEPT, 0, 0);
}
