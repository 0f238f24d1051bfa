/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the NDP parser with one received Ethernet frame. Each input is tried a second time with a correct
 * checksum, so that the fuzzer gets past checksum validation. Rebuilding a parsed message and parsing the
 * result must give the same fields. The reply to a solicitation must be a valid Neighbor Advertisement from
 * the target address. The reply goes only to the requester, or to a multicast address if the requester has no
 * address yet. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/ndp.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t local_mac[6] = { 2, 0, 0, 0, 0, 1 };

static void fix_checksum(uint8_t *frame, size_t size)
{
        size_t len;
        uint32_t sum;

        if (size < 58)
                return;
        len = eth_get_be16(frame + 18);
        if (len < 4 || len > size - 54)
                return;
        eth_put_be16(frame + 56, 0);
        sum = (uint32_t)len + 58;
        for (size_t i = 22; i < 54; i += 2)
                sum += eth_get_be16(frame + i);
        for (size_t i = 0; i < len; i++)
                sum += (uint32_t)frame[54 + i] << (i % 2 ? 0 : 8);
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        eth_put_be16(frame + 56, (uint16_t)~sum);
}

static void check_reply(const struct frame_info *info)
{
        uint8_t out[NDP_FRAME_LEN];
        struct ndp_msg m;

        ndp_build_reply(out, info, local_mac);
        require(ndp_parse(&m, out, sizeof(out)) == 0 && m.type == NDP_ADVERT);
        require(eth_mac_equal(m.eth_src, local_mac) && m.has_lladdr && eth_mac_equal(m.lladdr, local_mac));
        require(memcmp(m.target, info->target.b, 16) == 0 && memcmp(m.src, info->target.b, 16) == 0);
        require(!(m.flags & NDP_ROUTER) && (m.flags & NDP_OVERRIDE));
        if (info->sender.family == IP_V6)
                require((m.flags & NDP_SOLICITED) && eth_mac_equal(m.eth_dst, info->sender_mac) &&
                        memcmp(m.dst, info->sender.b, 16) == 0);
        else
                require(!(m.flags & NDP_SOLICITED) && m.eth_dst[0] == 0x33 && m.dst[0] == 0xff);
}

static void check_frame(const uint8_t *frame, size_t size)
{
        uint8_t out[NDP_FRAME_LEN];
        struct ndp_msg m, again;
        struct frame_info info;

        if (ndp_parse(&m, frame, size) < 0)
                return;
        require(ndp_parse(&again, out, ndp_build(out, &m)) == 0);
        require(eth_mac_equal(m.eth_dst, again.eth_dst) && eth_mac_equal(m.eth_src, again.eth_src));
        require(memcmp(m.src, again.src, 16) == 0 && memcmp(m.dst, again.dst, 16) == 0);
        require(m.type == again.type && m.flags == again.flags && memcmp(m.target, again.target, 16) == 0);
        require(m.has_lladdr == again.has_lladdr &&
                memcmp(m.lladdr, again.lladdr, m.has_lladdr ? 6 : 0) == 0);
        if (ndp_classify(&info, frame, size, local_mac) != FRAME_OK)
                return;
        require(eth_mac_is_unicast(info.sender_mac));
        require(!eth_mac_equal(info.sender_mac, local_mac) || frame_is_local_request(&info, local_mac));
        require(info.target.family == IP_V6 || info.claimed.family == IP_V6);
        if (info.target.family == IP_V6 &&
                info.target.b[0] != 0) /* Addresses such as :: are never announced. */
                check_reply(&info);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1);

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        check_frame(exact, size);
        fix_checksum(exact, size);
        check_frame(exact, size);
        free(exact);
        return 0;
}
