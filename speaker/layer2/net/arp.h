/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* arp - parses, classifies and builds Ethernet frames that carry ARP for IPv4 (RFC 826, RFC 5227). Pure: no
 * I/O, clock or logging. */
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/frame.h"

/* Length of every frame that is sent: 42 bytes, zero-padded to the Ethernet minimum. */
constexpr int ARP_FRAME_LEN = ETH_FRAME_MIN;

enum { ARP_REQUEST = 1, ARP_REPLY = 2 };

struct arp_msg { /* An ARP frame. The struct has no padding, so it may be compared with memcmp(). */
        uint8_t eth_dst[6], eth_src[6];
        uint16_t op; /* opcode in host byte order; the parser accepts any value */
        uint8_t sha[6], spa[4]; /* sender hardware address and protocol address */
        uint8_t tha[6], tpa[4]; /* target hardware address and protocol address */
};

/* Parses an untagged Ethernet frame of @len bytes, ignoring trailing padding. Returns 0, or ERR_MALFORMED if
 * the frame is too short or its hardware type, protocol type or address lengths are not those of IPv4 over
 * Ethernet (RFC 826, "Packet Reception"). */
int arp_parse(struct arp_msg *ret, const uint8_t *frame, size_t len) MUST_CHECK;
void arp_build(uint8_t out[static ARP_FRAME_LEN], const struct arp_msg *m);

/* Parses and classifies a frame received on the interface with address @mac. *ret is written only if the
 * result is FRAME_OK.
 * - A request that is broadcast or sent to @mac asks for its target address.
 * - A request or reply claims its sender protocol address (RFC 5227 section 2.4).
 * - A request with sender protocol address zero is a probe (RFC 5227 section 2.1.1) and claims nothing.
 * - A sender protocol address that no host can have (multicast, broadcast, 127.0.0.0/8) is malformed. */
enum frame_result arp_classify(
        struct frame_info *ret, const uint8_t *frame, size_t len, const uint8_t mac[static 6]);

/* Builds the unicast reply to the request in @info: "info->target is at @mac". */
void arp_build_reply(
        uint8_t out[static ARP_FRAME_LEN], const struct frame_info *info, const uint8_t mac[static 6]);
/* Builds a broadcast gratuitous ARP. The sender and target protocol addresses are @ip (RFC 5227 section 3),
 * and the target hardware address is broadcast, as in MetalLB. @op is ARP_REQUEST or ARP_REPLY; both are
 * needed because some hosts and switches learn from only one. */
void arp_build_announcement(
        uint8_t out[static ARP_FRAME_LEN], const struct ip *ip, const uint8_t mac[static 6], uint16_t op);
