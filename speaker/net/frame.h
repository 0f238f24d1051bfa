/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* frame - the meaning of a received ARP or NDP frame, in a form common to both protocols. Pure: no I/O, clock
 * or logging.
 *
 * A frame can request the link-layer address of an IP address, and it can claim an IP address for its sender.
 * An ARP request does both. The caller decides whether this node answers for the address on that
 * interface. */
#include "common/base/ip.h"

enum frame_result {
        FRAME_OK,
        FRAME_MALFORMED, /* The frame violates the format or a MUST rule of its RFC. */
        FRAME_BAD_SENDER, /* The sender's MAC is zero, multicast, or the receiving interface's own. */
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
