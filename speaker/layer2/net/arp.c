/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the ARP frame codec. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/arp.h"

constexpr int ARP_LEN = 42; /* the Ethernet header plus 28 bytes of ARP */

/* The only supported ARP header: hardware type Ethernet, protocol type IPv4, address lengths 6 and 4. */
static const uint8_t preamble[6] = { 0x00, 0x01, 0x08, 0x00, 6, 4 };

int arp_parse(struct arp_msg *ret, const uint8_t *frame, size_t len)
{
        if (len < ARP_LEN || eth_get_be16(frame + 12) != ETH_TYPE_ARP ||
                memcmp(frame + ETH_HEADER_LEN, preamble, sizeof(preamble)) != 0)
                return ERR_MALFORMED;
        memcpy(ret->eth_dst, frame, 6);
        memcpy(ret->eth_src, frame + 6, 6);
        ret->op = eth_get_be16(frame + 20);
        memcpy(ret->sha, frame + 22, 6);
        memcpy(ret->spa, frame + 28, 4);
        memcpy(ret->tha, frame + 32, 6);
        memcpy(ret->tpa, frame + 38, 4);
        return 0;
}

void arp_build(uint8_t out[static ARP_FRAME_LEN], const struct arp_msg *m)
{
        eth_build_header(out, m->eth_dst, m->eth_src, ETH_TYPE_ARP);
        memcpy(out + ETH_HEADER_LEN, preamble, sizeof(preamble));
        eth_put_be16(out + 20, m->op);
        memcpy(out + 22, m->sha, 6);
        memcpy(out + 28, m->spa, 4);
        memcpy(out + 32, m->tha, 6);
        memcpy(out + 38, m->tpa, 4);
        memset(out + ARP_LEN, 0, ARP_FRAME_LEN - ARP_LEN);
}

static struct ip from_bytes(const uint8_t b[static 4])
{
        struct ip ip = { .family = IP_V4 };

        memcpy(ip.b, b, 4);
        return ip;
}

enum frame_result arp_classify(
        struct frame_info *ret, const uint8_t *frame, size_t len, const uint8_t mac[static 6])
{
        struct frame_info info = { .target.family = IP_NONE };
        struct arp_msg m;
        struct ip from;
        bool probe, is_own;

        if (arp_parse(&m, frame, len) < 0)
                return FRAME_MALFORMED;
        from = from_bytes(m.spa);
        probe = eth_get_be32(m.spa) == 0;
        if (m.spa[0] == 127 || ip_is_multicast(&from))
                return FRAME_MALFORMED;
        if (!probe)
                info.claimed = info.sender = from;
        if (m.op == ARP_REQUEST)
                info.target = from_bytes(m.tpa);
        memcpy(info.sender_mac, m.sha, 6);
        memcpy(info.eth_src, m.eth_src, 6);
        is_own = eth_mac_equal(m.sha, mac) && !frame_is_local_request(&info, mac);
        if (!eth_mac_is_unicast(m.sha) || is_own)
                return FRAME_BAD_SENDER;
        if (!eth_mac_is_broadcast(m.eth_dst) && !eth_mac_equal(m.eth_dst, mac))
                return FRAME_OTHER_HOST;
        if (m.op != ARP_REQUEST && (probe || m.op != ARP_REPLY))
                return FRAME_IRRELEVANT;
        *ret = info;
        return FRAME_OK;
}

void arp_build_reply(
        uint8_t out[static ARP_FRAME_LEN], const struct frame_info *info, const uint8_t mac[static 6])
{
        struct arp_msg m = { .op = ARP_REPLY };

        memcpy(m.eth_dst, info->sender_mac, 6);
        memcpy(m.eth_src, mac, 6);
        memcpy(m.sha, mac, 6);
        memcpy(m.spa, info->target.b, 4);
        memcpy(m.tha, info->sender_mac, 6);
        memcpy(m.tpa, info->sender.b, 4); /* 0.0.0.0 when replying to a probe */
        arp_build(out, &m);
}

void arp_build_announcement(
        uint8_t out[static ARP_FRAME_LEN], const struct ip *ip, const uint8_t mac[static 6], uint16_t op)
{
        struct arp_msg m = { .op = op };

        memset(m.eth_dst, 0xff, 6);
        memcpy(m.eth_src, mac, 6);
        memcpy(m.sha, mac, 6);
        memcpy(m.spa, ip->b, 4);
        memset(m.tha, 0xff, 6);
        memcpy(m.tpa, ip->b, 4);
        arp_build(out, &m);
}
