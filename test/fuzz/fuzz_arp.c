/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the ARP parser with one received Ethernet frame. Rebuilding a parsed frame must give the same first
 * 42 bytes. The reply to a request must be a valid ARP reply from the local MAC address, addressed only to
 * the requester. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/arp.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t local_mac[6] = { 2, 0, 0, 0, 0, 1 };

static void check_reply(const uint8_t *frame, size_t len)
{
        struct frame_info info, back;
        uint8_t out[ARP_FRAME_LEN];
        struct arp_msg m;

        if (arp_classify(&info, frame, len, local_mac) != FRAME_OK)
                return;
        require(info.target.family == IP_V4 ||
                (info.target.family == IP_NONE && info.claimed.family == IP_V4));
        require(eth_mac_is_unicast(info.sender_mac));
        require(!eth_mac_equal(info.sender_mac, local_mac) || frame_is_local_request(&info, local_mac));
        if (info.target.family == IP_NONE)
                return;
        arp_build_reply(out, &info, local_mac);
        require(arp_parse(&m, out, sizeof(out)) == 0 && m.op == ARP_REPLY);
        require(eth_mac_equal(m.eth_dst, info.sender_mac) && eth_mac_equal(m.eth_src, local_mac) &&
                eth_mac_equal(m.sha, local_mac));
        require(memcmp(m.spa, info.target.b, 4) == 0 && memcmp(m.tpa, info.sender.b, 4) == 0);
        if (frame_is_local_request(&info, local_mac))
                return; /* The reply comes from the requester's own MAC address. */
        /* On the requester's side, arp_classify() must accept the reply and report that its sender claims the
         * requested IP. Not checked for 0.0.0.0/8, 127.0.0.0/8, multicast and 255.255.255.255. */
        if (m.spa[0] != 0 && m.spa[0] != 127 && !ip_is_multicast(&info.target))
                require(arp_classify(&back, out, sizeof(out), info.sender_mac) == FRAME_OK &&
                        ip_equal(&back.claimed, &info.target));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1), out[ARP_FRAME_LEN];
        struct arp_msg m, again;

        if (!exact)
                return 0;
        memcpy(exact, data, size); /* An exact-size heap copy lets ASan detect a read past the end. */
        if (arp_parse(&m, exact, size) == 0) {
                arp_build(out, &m);
                require(memcmp(out, exact, 42) == 0);
                require(arp_parse(&again, out, sizeof(out)) == 0 && memcmp(&m, &again, sizeof(m)) == 0);
        } else {
                require(arp_classify(&(struct frame_info){}, exact, size, local_mac) == FRAME_MALFORMED);
        }
        check_reply(exact, size);
        free(exact);
        return 0;
}
