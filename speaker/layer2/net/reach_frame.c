/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the frame codec and the BPF filters of reach.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/reach_frame.h"

#include <linux/if_packet.h>
#include <net/if_arp.h>

#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"

constexpr unsigned MAGIC = 0x4d4c4263u; /* "MLBc"; starts a message and the payload of an echo */
constexpr int ECHO_ID = 0x6d6c;
constexpr unsigned PORT_MASK = 0xfffu;
constexpr int HOP_LIMIT = 64;
constexpr int FRAGMENT_MASK = 0x3fff; /* the More Fragments flag and the fragment offset */
/* Some firewalls drop a SYN without the maximum segment size option. This value fits every IPv6 link. */
constexpr int SEGMENT_SIZE = 1220;

enum { IP4_LEN = 20, IP6_LEN = 40, TCP_LEN = 20, ECHO_LEN = 16, MESSAGE_AT = ETH_HEADER_LEN + 6 };
enum { PROTO_ICMP = 1, PROTO_TCP = 6, PROTO_ICMP6 = 58 };
enum { FLAG_SYN = 0x02, FLAG_RST = 0x04, FLAG_ACK = 0x10, FLAG_MASK = FLAG_SYN | FLAG_RST | FLAG_ACK };
enum { ECHO4_REPLY = 0, ECHO4_REQUEST = 8, ECHO6_REQUEST = 128, ECHO6_REPLY = 129 };

static uint16_t port_of(uint32_t token)
{
        return (uint16_t)(REACH_PORT_FIRST + (token & PORT_MASK));
}

/* ---- Building ---- */

static void put_be32(uint8_t *p, uint32_t v)
{
        eth_put_be16(p, (uint16_t)(v >> 16));
        eth_put_be16(p + 2, (uint16_t)v);
}

/* Returns the RFC 1071 checksum of @sum and an even number of bytes. */
static uint16_t checksum(uint32_t sum, const uint8_t *p, size_t n)
{
        for (size_t i = 0; i < n; i += 2)
                sum += eth_get_be16(p + i);
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        return (uint16_t)~sum;
}

const struct ip *reach_source(const struct linktab_link *l, const struct ip *to)
{
        const bool link_scope = ip_is_link_local(to) || ip_is_multicast(to);
        const struct ip *first = nullptr, *with_subnet = nullptr;

        for (size_t i = 0; i < l->n_addrs; i++) {
                const struct linktab_addr *a = &l->addrs[i];

                if (a->ip.family != to->family || ip_equal(&a->ip, to) ||
                        (to->family == IP_V6 && ip_is_link_local(&a->ip) != link_scope))
                        continue;
                if (ip_prefix_has(&a->subnet, to))
                        return &a->ip;
                if (!first)
                        first = &a->ip;
                if (!with_subnet)
                        with_subnet = a->subnet.len < ip_bits(to) ? &a->ip : nullptr;
        }
        return with_subnet ? with_subnet : first;
}

const struct ip *reach_own_source(const struct linktab_link *l, const struct ip *own, const struct ip *to)
{
        const bool fits = own->family == to->family && !ip_equal(own, to) && linktab_link_has_ip(l, own);

        return fits ? own : reach_source(l, to);
}

struct endpoints {
        const uint8_t *src_mac, *dst_mac;
        const struct ip *src, *dst;
};

/* Builds a frame around a TCP segment or an ICMP message, and fills in the checksums. */
static void build_packet(
        struct reach_frame *f, const struct endpoints *e, uint8_t proto, const uint8_t *payload, size_t n)
{
        const bool v4 = e->dst->family == IP_V4;
        const size_t n_header = v4 ? IP4_LEN : IP6_LEN, n_address = v4 ? 4 : 16;
        uint8_t *ip = f->bytes + ETH_HEADER_LEN, *body = ip + n_header, *addresses = body - 2 * n_address;
        uint16_t pseudo_header = 0;

        f->len = MAX(ETH_HEADER_LEN + n_header + n, (size_t)ETH_FRAME_MIN);
        memset(f->bytes, 0, f->len);
        eth_build_header(f->bytes, e->dst_mac, e->src_mac, v4 ? REACH_ETH_IPV4 : REACH_ETH_IPV6);
        memcpy(addresses, e->src->b, n_address);
        memcpy(addresses + n_address, e->dst->b, n_address);
        if (v4) {
                ip[0] = 4 << 4 | IP4_LEN / 4;
                eth_put_be16(ip + 2, (uint16_t)(IP4_LEN + n));
                ip[6] = 0x40; /* Don't Fragment */
                ip[8] = HOP_LIMIT;
                ip[9] = proto;
                eth_put_be16(ip + 10, checksum(0, ip, IP4_LEN));
        } else {
                ip[0] = 6 << 4;
                eth_put_be16(ip + 4, (uint16_t)n);
                ip[6] = proto;
                ip[7] = HOP_LIMIT;
        }
        memcpy(body, payload, n);
        if (proto != PROTO_ICMP)
                pseudo_header = (uint16_t)~checksum(proto + (uint32_t)n, addresses, 2 * n_address);
        eth_put_be16(body + (proto == PROTO_TCP ? 16 : 2), checksum(pseudo_header, body, n));
}

bool reach_build_syn(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint16_t port, uint32_t token)
{
        const struct endpoints e = { l->mac, mac, reach_source(l, ip), ip };
        uint8_t tcp[TCP_LEN + 4] = { [12] = (TCP_LEN + 4) / 4 << 4, [13] = FLAG_SYN, [TCP_LEN] = 2, 4 };

        if (!e.src)
                return false;
        eth_put_be16(tcp, port_of(token));
        eth_put_be16(tcp + 2, port);
        put_be32(tcp + 4, token);
        eth_put_be16(tcp + 14, UINT16_MAX); /* window */
        eth_put_be16(tcp + TCP_LEN + 2, SEGMENT_SIZE);
        build_packet(ret, &e, PROTO_TCP, tcp, sizeof(tcp));
        return true;
}

void reach_build_rst(struct reach_frame *ret, const struct reach_input *syn_ack)
{
        const struct endpoints e = { syn_ack->eth_dst, syn_ack->mac, &syn_ack->dst, &syn_ack->src };
        uint8_t tcp[TCP_LEN] = { [12] = TCP_LEN / 4 << 4, [13] = FLAG_RST };

        eth_put_be16(tcp, port_of(syn_ack->token));
        eth_put_be16(tcp + 2, syn_ack->src_port);
        put_be32(tcp + 4, syn_ack->token + 1);
        build_packet(ret, &e, PROTO_TCP, tcp, sizeof(tcp));
}

static const struct ip all_nodes = { IP_V6, { 0xff, 0x02, [15] = 1 } };

bool reach_build_echo(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint32_t token)
{
        const struct ip *to = ip ? ip : &all_nodes;
        const struct endpoints e = { l->mac, mac, reach_source(l, to), to };
        uint8_t echo[ECHO_LEN] = { to->family == IP_V4 ? ECHO4_REQUEST : ECHO6_REQUEST };

        if (!e.src)
                return false;
        eth_put_be16(echo + 4, ECHO_ID);
        eth_put_be16(echo + 6, (uint16_t)token); /* sequence number */
        put_be32(echo + 8, MAGIC);
        put_be32(echo + 12, token);
        build_packet(ret, &e, to->family == IP_V4 ? PROTO_ICMP : PROTO_ICMP6, echo, sizeof(echo));
        return true;
}

static void build_arp_request(
        struct reach_frame *ret, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip)
{
        const struct ip *src = reach_source(l, ip);
        struct arp_msg m = { .eth_dst = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff }, .op = ARP_REQUEST };

        if (mac)
                memcpy(m.eth_dst, mac, 6);
        memcpy(m.eth_src, l->mac, 6);
        memcpy(m.sha, l->mac, 6);
        if (src)
                memcpy(m.spa, src->b, 4);
        memcpy(m.tpa, ip->b, 4);
        arp_build(ret->bytes, &m);
        ret->len = ARP_FRAME_LEN;
}

static void build_solicitation(
        struct reach_frame *ret, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip)
{
        /* The source is never ::, because that means duplicate address detection, which gets a multicast reply
         * and can make another host give up its address. */
        const struct ip eui64 = { IP_V6,
                { 0xfe, 0x80, [8] = l->mac[0] ^ 2, l->mac[1], l->mac[2], 0xff, 0xfe, l->mac[3], l->mac[4],
                        l->mac[5] } };
        const struct ip dst = mac ? *ip : ndp_solicited_node_group(ip);
        const uint8_t group_mac[6] = { 0x33, 0x33, dst.b[12], dst.b[13], dst.b[14], dst.b[15] };
        const struct ip *src = reach_source(l, &all_nodes);
        struct ndp_msg m = { .type = NDP_SOLICIT, .has_lladdr = true };

        memcpy(m.eth_dst, mac ? mac : group_mac, 6);
        memcpy(m.eth_src, l->mac, 6);
        memcpy(m.lladdr, l->mac, 6);
        memcpy(m.src, src ? src->b : eui64.b, 16);
        memcpy(m.dst, dst.b, 16);
        memcpy(m.target, ip->b, 16);
        ret->len = ndp_build(ret->bytes, &m);
}

void reach_build_query(
        struct reach_frame *ret, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip)
{
        (ip->family == IP_V4 ? build_arp_request : build_solicitation)(ret, l, mac, ip);
}

bool reach_build_message(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const uint8_t *bytes, size_t n)
{
        if (n > REACH_MESSAGE_MAX)
                return false;
        memset(ret->bytes, 0, ETH_FRAME_MIN);
        eth_build_header(ret->bytes, mac, l->mac, REACH_ETH_MESSAGE);
        put_be32(ret->bytes + ETH_HEADER_LEN, MAGIC);
        eth_put_be16(ret->bytes + ETH_HEADER_LEN + 4, (uint16_t)n);
        if (n > 0)
                memcpy(ret->bytes + MESSAGE_AT, bytes, n);
        ret->len = MAX(MESSAGE_AT + n, (size_t)ETH_FRAME_MIN);
        return true;
}

/* ---- Parsing ---- */

static struct ip ip_at(enum ip_family family, const uint8_t *p)
{
        struct ip ip = { .family = family };

        memcpy(ip.b, p, family == IP_V4 ? 4 : 16);
        return ip;
}

static bool parse_tcp(struct reach_input *in, const uint8_t *p, size_t n)
{
        unsigned flags = n >= TCP_LEN ? p[13] & FLAG_MASK : 0;

        if (flags != (FLAG_SYN | FLAG_ACK) && flags != (FLAG_RST | FLAG_ACK))
                return false;
        in->kind = flags & FLAG_SYN ? REACH_SYN_ACK : REACH_RST;
        in->src_port = eth_get_be16(p);
        in->token = eth_get_be32(p + 8) - 1;
        return eth_get_be16(p + 2) == port_of(in->token);
}

static bool parse_echo(struct reach_input *in, uint8_t type, const uint8_t *p, size_t n)
{
        if (n < ECHO_LEN || p[0] != type || eth_get_be16(p + 4) != ECHO_ID || eth_get_be32(p + 8) != MAGIC)
                return false;
        in->kind = REACH_ECHO_REPLY;
        in->token = eth_get_be32(p + 12);
        return true;
}

static bool parse_ipv4(struct reach_input *in, const uint8_t *frame, size_t len)
{
        const uint8_t *ip = frame + ETH_HEADER_LEN;
        size_t n_header, total;

        if (len < ETH_HEADER_LEN + IP4_LEN || ip[0] >> 4 != 4 || eth_get_be16(ip + 6) & FRAGMENT_MASK)
                return false;
        n_header = (size_t)(ip[0] & 15) * 4;
        total = eth_get_be16(ip + 2);
        if (n_header < IP4_LEN || total < n_header || total > len - ETH_HEADER_LEN)
                return false;
        in->src = ip_at(IP_V4, ip + 12);
        in->dst = ip_at(IP_V4, ip + 16);
        if (ip[9] == PROTO_TCP)
                return parse_tcp(in, ip + n_header, total - n_header);
        return ip[9] == PROTO_ICMP && parse_echo(in, ECHO4_REPLY, ip + n_header, total - n_header);
}

static bool parse_ipv6(struct reach_input *in, const uint8_t *frame, size_t len)
{
        const uint8_t *ip = frame + ETH_HEADER_LEN;
        struct ndp_msg m;
        size_t n;

        if (ndp_parse(&m, frame, len) == 0) {
                in->kind = REACH_NEIGHBOR;
                in->src = ip_at(IP_V6, m.target);
                if (m.has_lladdr) /* The reply to a unicast solicitation may omit the option. */
                        memcpy(in->mac, m.lladdr, 6);
                return m.type == NDP_ADVERT;
        }
        if (len < ETH_HEADER_LEN + IP6_LEN || ip[0] >> 4 != 6)
                return false;
        n = eth_get_be16(ip + 4);
        if (n > len - ETH_HEADER_LEN - IP6_LEN)
                return false;
        in->src = ip_at(IP_V6, ip + 8);
        in->dst = ip_at(IP_V6, ip + 24);
        if (ip[6] == PROTO_TCP)
                return parse_tcp(in, ip + IP6_LEN, n);
        return ip[6] == PROTO_ICMP6 && parse_echo(in, ECHO6_REPLY, ip + IP6_LEN, n);
}

static bool parse_arp(struct reach_input *in, const uint8_t *frame, size_t len)
{
        struct arp_msg m;

        if (arp_parse(&m, frame, len) < 0 || m.op != ARP_REPLY)
                return false;
        in->kind = REACH_NEIGHBOR;
        in->src = ip_at(IP_V4, m.spa);
        memcpy(in->mac, m.sha, 6);
        return true;
}

static bool parse_message(struct reach_input *in, const uint8_t *frame, size_t len)
{
        if (len < MESSAGE_AT || eth_get_be32(frame + ETH_HEADER_LEN) != MAGIC)
                return false;
        in->kind = REACH_MESSAGE;
        in->message = frame + MESSAGE_AT;
        in->n_message = eth_get_be16(frame + ETH_HEADER_LEN + 4);
        return in->n_message <= REACH_MESSAGE_MAX && in->n_message <= len - MESSAGE_AT;
}

int reach_parse(struct reach_input *ret, const uint8_t *frame, size_t len)
{
        struct reach_input in = {};
        bool ok;

        if (len < ETH_HEADER_LEN || !eth_mac_is_unicast(frame))
                return ERR_MALFORMED;
        memcpy(in.eth_dst, frame, 6);
        memcpy(in.mac, frame + 6, 6);
        switch (eth_get_be16(frame + 12)) {
        case REACH_ETH_IPV4: ok = parse_ipv4(&in, frame, len); break;
        case REACH_ETH_IPV6: ok = parse_ipv6(&in, frame, len); break;
        case REACH_ETH_ARP: ok = parse_arp(&in, frame, len); break;
        case REACH_ETH_MESSAGE: ok = parse_message(&in, frame, len); break;
        default: ok = false; break;
        }
        if (!ok || !eth_mac_is_unicast(in.mac))
                return ERR_MALFORMED;
        *ret = in;
        return 0;
}

/* ---- Filters ----
 *
 * The IPv4 and IPv6 filters run for every packet that the node receives, so the tests that reject most traffic
 * come first. Register X holds the length of the IP header. */

static void emit(struct bpf_socket_filter *f, unsigned code, uint32_t k)
{
        f->v[f->n++] = (struct sock_filter){ (uint16_t)code, 0, 0, k };
}

/* Emits code that drops the frame unless the jump condition @test has the result @want. */
static void emit_check(struct bpf_socket_filter *f, unsigned test, uint32_t k, bool want)
{
        f->v[f->n++] = (struct sock_filter){ (uint16_t)(BPF_JMP | test), want, !want, k };
        emit(f, BPF_RET | BPF_K, 0);
}

/* Emits code that drops the frame unless the field at offset @at equals @k. */
static void emit_field(struct bpf_socket_filter *f, unsigned load, uint32_t at, uint32_t k)
{
        emit(f, BPF_LD | load, at);
        emit_check(f, BPF_JEQ, k, true);
}

static void emit_accept(struct bpf_socket_filter *f, enum reach_ether_type type)
{
        if (type == REACH_ETH_IPV4) {
                emit(f, BPF_LD | BPF_H | BPF_ABS, ETH_HEADER_LEN + 6);
                emit_check(f, BPF_JSET, FRAGMENT_MASK, false);
        }
        emit_field(f, BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE), PACKET_HOST);
        emit_field(f, BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_HATYPE), ARPHRD_ETHER);
        emit(f, BPF_RET | BPF_K, REACH_FRAME_MAX);
}

/* Starts a block that runs only if the loaded value equals @k. Pass the result to end_block(). */
static unsigned begin_block(struct bpf_socket_filter *f, uint32_t k)
{
        emit(f, BPF_JMP | BPF_JEQ, k);
        return f->n;
}

static void end_block(struct bpf_socket_filter *f, unsigned start)
{
        f->v[start - 1].jf = (uint8_t)(f->n - start);
}

static void emit_tcp(struct bpf_socket_filter *f)
{
        emit(f, BPF_LD | BPF_B | BPF_IND, ETH_HEADER_LEN + 13);
        emit_check(f, BPF_JSET, FLAG_SYN | FLAG_RST, true);
        emit_check(f, BPF_JSET, FLAG_ACK, true);
        /* Masqueraded connections use the same ports, so the port must also fit the acknowledgment number. */
        emit(f, BPF_LD | BPF_H | BPF_IND, ETH_HEADER_LEN + 2);
        emit(f, BPF_ST, 0);
        emit(f, BPF_LD | BPF_W | BPF_IND, ETH_HEADER_LEN + 8);
        emit(f, BPF_ALU | BPF_SUB, 1);
        emit(f, BPF_ALU | BPF_AND, PORT_MASK);
        emit(f, BPF_ALU | BPF_ADD, REACH_PORT_FIRST);
        emit(f, BPF_LDX | BPF_MEM, 0);
        emit_check(f, BPF_JEQ | BPF_X, 0, true);
}

static void emit_ip(struct bpf_socket_filter *f, enum reach_ether_type type)
{
        const bool v4 = type == REACH_ETH_IPV4;
        unsigned block;

        if (v4)
                emit(f, BPF_LDX | BPF_B | BPF_MSH, ETH_HEADER_LEN);
        else
                emit(f, BPF_LDX | BPF_IMM, IP6_LEN);
        emit(f, BPF_LD | BPF_B | BPF_ABS, ETH_HEADER_LEN + (v4 ? 9 : 6));
        block = begin_block(f, PROTO_TCP);
        emit_tcp(f);
        emit_accept(f, type);
        end_block(f, block);
        emit_check(f, BPF_JEQ, v4 ? PROTO_ICMP : PROTO_ICMP6, true);
        emit(f, BPF_LD | BPF_B | BPF_IND, ETH_HEADER_LEN);
        if (!v4) {
                block = begin_block(f, NDP_ADVERT);
                emit_accept(f, type);
                end_block(f, block);
        }
        emit_check(f, BPF_JEQ, v4 ? ECHO4_REPLY : ECHO6_REPLY, true);
        emit_field(f, BPF_H | BPF_IND, ETH_HEADER_LEN + 4, ECHO_ID);
        emit_field(f, BPF_W | BPF_IND, ETH_HEADER_LEN + 8, MAGIC);
}

void reach_build_filter(struct bpf_socket_filter *ret, enum reach_ether_type type)
{
        ret->n = 0;
        if (type == REACH_ETH_ARP)
                emit_field(ret, BPF_H | BPF_ABS, ETH_HEADER_LEN + 6, ARP_REPLY);
        else if (type == REACH_ETH_MESSAGE)
                emit_field(ret, BPF_W | BPF_ABS, ETH_HEADER_LEN, MAGIC);
        else
                emit_ip(ret, type);
        emit_accept(ret, type);
}
