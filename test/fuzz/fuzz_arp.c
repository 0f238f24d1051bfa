/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the ARP parser with one received Ethernet frame. Parsing and building must round-trip. The reply to
 * a request must be a valid ARP reply from the local MAC address, addressed only to the requester. */
#include <stdlib.h>
#include <string.h>

#include "speaker/net/arp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t local_mac[6] = { 2, 0, 0, 0, 0, 1 };

static void require(bool condition)
{
        if (!condition)
                abort();
}

static void check_reply(const uint8_t *frame, size_t len)
{
        struct frame_info h, back;
        uint8_t out[ARP_FRAME_LEN];
        struct arp_msg m;

        if (arp_classify(&h, frame, len, local_mac) != FRAME_OK)
                return;
        require(h.target.family == IP_V4 || (h.target.family == IP_NONE && h.claimed.family == IP_V4));
        require(eth_mac_is_unicast(h.sender_mac) && !eth_mac_equal(h.sender_mac, local_mac));
        if (h.target.family == IP_NONE)
                return;
        arp_build_reply(out, &h, local_mac);
        require(arp_parse(&m, out, sizeof(out)) == 0 && m.op == ARP_REPLY);
        require(eth_mac_equal(m.eth_dst, h.sender_mac) && eth_mac_equal(m.eth_src, local_mac) &&
                eth_mac_equal(m.sha, local_mac));
        require(memcmp(m.spa, h.target.b, 4) == 0 && memcmp(m.tpa, h.sender.b, 4) == 0);
        /* The requester must read the reply as an announcement of the address. */
        if (m.spa[0] != 0 && m.spa[0] != 127 && !ip_is_multicast(&h.target))
                require(arp_classify(&back, out, sizeof(out), h.sender_mac) == FRAME_OK &&
                        ip_equal(&back.claimed, &h.target));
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
                require(arp_classify(&(struct frame_info){ .target.family = 0 }, exact, size, local_mac) ==
                        FRAME_MALFORMED);
        }
        check_reply(exact, size);
        free(exact);
        return 0;
}
