/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the Neighbor Discovery frame codec. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/ndp.h"

constexpr int IP6 = ETH_HEADER_LEN; /* IP6, ICMP6 and OPTIONS are byte offsets in the frame. */
constexpr int ICMP6 = NDP_MESSAGE_AT;
constexpr int OPTIONS = ICMP6 + 24;
constexpr int NDP_FIXED = 24; /* length of the fixed fields: type, code, checksum, flags and target */
constexpr int NEXT_ICMP = 58;
constexpr int HOP_LIMIT = 255;

enum { OPT_SOURCE = 1, OPT_TARGET = 2 };

static const uint8_t all_nodes[16] = { 0xff, 0x02, [15] = 1 };
static const uint8_t all_nodes_mac[6] = { 0x33, 0x33, 0, 0, 0, 1 };
static const uint8_t group_prefix[13] = { 0xff, 0x02, [11] = 1, [12] = 0xff };
static const uint8_t unspecified[16];

/* Computes the RFC 1071 checksum over the pseudo-header (RFC 8200 section 8.1) and @len bytes of ICMPv6. The
 * result is 0 if the message already contains a correct checksum. */
static uint16_t checksum(const uint8_t *ip6, const uint8_t *icmp, size_t len)
{
        uint32_t sum = (uint32_t)len + NEXT_ICMP;

        for (size_t i = 8; i < 40; i += 2)
                sum += eth_get_be16(ip6 + i);
        for (size_t i = 0; i + 1 < len; i += 2)
                sum += eth_get_be16(icmp + i);
        if (len & 1)
                sum += (uint32_t)icmp[len - 1] << 8;
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        return (uint16_t)~sum;
}

/* Parses the options, which must fill the remaining bytes exactly. The option of type @want, if present,
 * supplies the link-layer address. */
static bool options_parse(struct ndp_msg *m, const uint8_t *p, size_t left, uint8_t want)
{
        while (left > 0) {
                size_t len = left >= 2 ? (size_t)p[1] * 8 : 0;

                if (len == 0 || len > left)
                        return false;
                if (p[0] == want) {
                        if (len != 8)
                                return false;
                        m->has_lladdr = true;
                        memcpy(m->lladdr, p + 2, 6);
                }
                p += len;
                left -= len;
        }
        return true;
}

/* Checks the rules of RFC 4861 sections 7.1.1 and 7.1.2 that involve more than one field. */
static bool fields_are_consistent(const struct ndp_msg *m)
{
        if (m->target[0] == 0xff || m->src[0] == 0xff)
                return false;
        if (m->type == NDP_ADVERT)
                return !(m->dst[0] == 0xff && (m->flags & NDP_SOLICITED));
        if (memcmp(m->src, unspecified, 16) != 0)
                return true;
        return memcmp(m->dst, group_prefix, sizeof(group_prefix)) == 0 && !m->has_lladdr;
}

/* A router decrements the hop limit, so a packet that still has the highest one was sent on this link. */
static bool is_icmp_from_this_link(const uint8_t *frame)
{
        const uint8_t *ip6 = frame + IP6;
        const bool is_ipv6 = eth_get_be16(frame + 12) == ETH_TYPE_IPV6 && ip6[0] >> 4 == 6;

        return is_ipv6 && ip6[6] == NEXT_ICMP && ip6[7] == HOP_LIMIT;
}

static bool is_solicitation_or_advertisement(const uint8_t *icmp)
{
        const uint8_t type = icmp[0], code = icmp[1];

        return (type == NDP_SOLICIT || type == NDP_ADVERT) && code == 0;
}

int ndp_parse(struct ndp_msg *ret, const uint8_t *frame, size_t len)
{
        struct ndp_msg m = {};
        const uint8_t *ip6 = frame + IP6, *icmp = frame + ICMP6;
        size_t payload;

        if (len < OPTIONS)
                return ERR_MALFORMED;
        payload = eth_get_be16(ip6 + 4);
        if (payload < NDP_FIXED || payload > len - ICMP6)
                return ERR_MALFORMED;
        if (!is_icmp_from_this_link(frame))
                return ERR_MALFORMED;
        if (!is_solicitation_or_advertisement(icmp))
                return ERR_MALFORMED;
        if (checksum(ip6, icmp, payload) != 0)
                return ERR_MALFORMED;
        memcpy(m.eth_dst, frame, 6);
        memcpy(m.eth_src, frame + 6, 6);
        memcpy(m.src, ip6 + 8, 16);
        memcpy(m.dst, ip6 + 24, 16);
        m.type = icmp[0];
        if (m.type == NDP_ADVERT)
                m.flags = icmp[4] & (NDP_ROUTER | NDP_SOLICITED | NDP_OVERRIDE);
        memcpy(m.target, icmp + 8, 16);
        if (!options_parse(&m, frame + OPTIONS, payload - NDP_FIXED,
                    m.type == NDP_SOLICIT ? OPT_SOURCE : OPT_TARGET))
                return ERR_MALFORMED;
        if (!fields_are_consistent(&m))
                return ERR_MALFORMED;
        *ret = m;
        return 0;
}

size_t ndp_build(uint8_t out[static NDP_FRAME_LEN], const struct ndp_msg *m)
{
        size_t payload = m->has_lladdr ? NDP_FIXED + 8 : NDP_FIXED;
        uint8_t *ip6 = out + IP6, *icmp = out + ICMP6;

        memset(out, 0, NDP_FRAME_LEN);
        eth_build_header(out, m->eth_dst, m->eth_src, ETH_TYPE_IPV6);
        ip6[0] = 6 << 4;
        eth_put_be16(ip6 + 4, (uint16_t)payload);
        ip6[6] = NEXT_ICMP;
        ip6[7] = HOP_LIMIT;
        memcpy(ip6 + 8, m->src, 16);
        memcpy(ip6 + 24, m->dst, 16);
        icmp[0] = m->type;
        icmp[4] = m->flags;
        memcpy(icmp + 8, m->target, 16);
        if (m->has_lladdr) {
                out[OPTIONS] = m->type == NDP_SOLICIT ? OPT_SOURCE : OPT_TARGET;
                out[OPTIONS + 1] = 1;
                memcpy(out + OPTIONS + 2, m->lladdr, 6);
        }
        eth_put_be16(icmp + 2, checksum(ip6, icmp, payload));
        return ICMP6 + payload;
}

static struct ip from_bytes(const uint8_t b[static 16])
{
        struct ip ip = { .family = IP_V6 };

        memcpy(ip.b, b, 16);
        return ip;
}

enum frame_result ndp_classify(
        struct frame_info *ret, const uint8_t *frame, size_t len, const uint8_t mac[static 6])
{
        struct frame_info info = { .target.family = IP_NONE };
        struct ndp_msg m;
        bool probe, is_own;

        if (ndp_parse(&m, frame, len) < 0)
                return FRAME_MALFORMED;
        probe = memcmp(m.src, unspecified, 16) == 0;
        memcpy(info.sender_mac, m.has_lladdr ? m.lladdr : m.eth_src, 6);
        memcpy(info.eth_src, m.eth_src, 6);
        if (m.type == NDP_SOLICIT)
                info.target = from_bytes(m.target);
        if (m.type == NDP_ADVERT)
                info.claimed = from_bytes(m.target);
        else if (!probe)
                info.claimed = info.sender = from_bytes(m.src);
        is_own = (eth_mac_equal(info.sender_mac, mac) || eth_mac_equal(m.eth_src, mac)) &&
                !frame_is_local_request(&info, mac);
        if (!eth_mac_is_unicast(info.sender_mac) || is_own)
                return FRAME_BAD_SENDER;
        if (!(m.eth_dst[0] & 1) && !eth_mac_equal(m.eth_dst, mac))
                return FRAME_OTHER_HOST;
        *ret = info;
        return FRAME_OK;
}

static void build_advertisement(
        uint8_t *out, const struct ip *ip, const uint8_t *mac, const struct frame_info *to)
{
        struct ndp_msg m = { .type = NDP_ADVERT, .flags = NDP_OVERRIDE, .has_lladdr = true };

        if (to && to->sender.family != IP_NONE) {
                m.flags |= NDP_SOLICITED;
                memcpy(m.eth_dst, to->sender_mac, 6);
                memcpy(m.dst, to->sender.b, 16);
        } else {
                memcpy(m.eth_dst, all_nodes_mac, 6);
                memcpy(m.dst, all_nodes, 16);
        }
        memcpy(m.eth_src, mac, 6);
        memcpy(m.src, ip->b, 16);
        memcpy(m.target, ip->b, 16);
        memcpy(m.lladdr, mac, 6);
        (void)ndp_build(out, &m); /* The length is always NDP_FRAME_LEN, because the option is present. */
}

void ndp_build_reply(
        uint8_t out[static NDP_FRAME_LEN], const struct frame_info *info, const uint8_t mac[static 6])
{
        build_advertisement(out, &info->target, mac, info);
}

void ndp_build_announcement(
        uint8_t out[static NDP_FRAME_LEN], const struct ip *ip, const uint8_t mac[static 6])
{
        build_advertisement(out, ip, mac, nullptr);
}

struct ip ndp_solicited_node_group(const struct ip *ip)
{
        struct ip group = { .family = IP_V6 };

        memcpy(group.b, group_prefix, sizeof(group_prefix));
        memcpy(group.b + 13, ip->b + 13, 3);
        return group;
}
