/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* frame - the meaning of a received ARP or NDP frame, in a form common to both protocols. Pure: no I/O, clock
 * or logging.
 *
 * A frame can request the link-layer address of an IP address, and it can claim an IP address for its sender.
 * An ARP request does both. The caller decides whether this node answers for the address on that
 * interface. */
#include "common/base/ip.h"
#include "speaker/layer2/net/eth.h"

enum frame_result {
        FRAME_OK,
        FRAME_MALFORMED, /* The frame violates the format or a MUST rule of its RFC. */
        /* The sender's MAC is zero or multicast. Or it is the receiving interface's own, and
         * frame_is_local_request() is false. */
        FRAME_BAD_SENDER,
        FRAME_OTHER_HOST, /* The frame is addressed to another host. */
        FRAME_IRRELEVANT, /* The frame is well-formed, but neither requests nor claims an address. */
        FRAME_N_RESULTS
};

struct frame_info {
        struct ip target; /* the requested address; family IP_NONE: not a request */
        struct ip claimed; /* the address that the sender claims; IP_NONE: none */
        /* Destination IP of a reply. IP_NONE: the frame is a probe, and the sender has no address yet. */
        struct ip sender;
        uint8_t sender_mac[6]; /* Destination MAC of a reply, and the MAC that a claim maps the address to. */
        uint8_t eth_src[6]; /* source address in the Ethernet header */
};

/* True for a request from a host that shares the interface's address @mac, as a Pod on an ipvlan does. A
 * probe does not count, because it may be one of this speaker's own. */
static inline bool frame_is_local_request(const struct frame_info *info, const uint8_t mac[static 6])
{
        const bool is_ordinary_request = info->target.family != IP_NONE && info->sender.family != IP_NONE;

        return is_ordinary_request && eth_mac_equal(info->sender_mac, mac) &&
                eth_mac_equal(info->eth_src, mac);
}
