/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ndp - parses, classifies and builds Ethernet frames that carry IPv6 Neighbor Discovery (RFC 4861, RFC
 * 4862). Pure: no I/O, clock or logging.
 *
 * The speaker sends three kinds of neighbor advertisement:
 * - The reply to a solicitation goes to its sender, with Router 0, Solicited 1 and Override 1. Override is
 *   set because the address is neither anycast nor proxied (RFC 4861 section 7.2.4). MetalLB leaves it clear,
 *   which makes a client keep a dead node's MAC until its own reachability probes fail.
 * - The reply to a duplicate address detection probe (source ::) goes to all nodes, with Solicited 0 (section
 *   7.2.4) and Override 1.
 * - An unsolicited advertisement goes to all nodes, with Solicited 0 and Override 1 (section 7.2.6). That
 *   includes routers, and those that implement RFC 9131 create a cache entry before the first packet arrives.
 *
 * The source address is the VIP itself, as a kernel that owned the address would choose. The interface
 * therefore needs no link-local address, and tools that accept only a reply from the target (ndisc6) work. */
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/frame.h"

constexpr int NDP_FRAME_LEN = 86; /* Length of the longest frame that is sent: a message with one option. */
constexpr int NDP_MESSAGE_AT = ETH_HEADER_LEN + 40; /* Offset of the ICMPv6 message in a frame. */
/* Longer solicitations are ignored; their options cannot be relevant to the speaker. */
constexpr int NDP_CAPTURE_MAX = 512;

enum { NDP_SOLICIT = 135, NDP_ADVERT = 136 };
enum { NDP_ROUTER = 0x80, NDP_SOLICITED = 0x40, NDP_OVERRIDE = 0x20 };

struct ndp_msg {
        uint8_t eth_dst[6], eth_src[6];
        uint8_t src[16], dst[16];
        uint8_t type; /* NDP_SOLICIT or NDP_ADVERT */
        uint8_t flags; /* advertisement flags; 0 for a solicitation */
        uint8_t target[16];
        /* The source (solicitation) or target (advertisement) link-layer address option is present. */
        bool has_lladdr;
        uint8_t lladdr[6];
};

/* Parses an untagged Ethernet frame of @len bytes. Returns 0, or ERR_MALFORMED if the frame is not a valid
 * neighbor solicitation or advertisement.
 *
 * RFC 4861 section 7.1 requires discarding:
 * - a hop limit other than 255, a wrong checksum, a nonzero code, a short message or a multicast target;
 * - an option of length zero or one that extends past the end;
 * - a probe (source ::) that is not sent to a solicited-node group or has a source link-layer address;
 * - a multicast advertisement with the Solicited flag.
 *
 * Also rejected are extension headers (including fragments, RFC 6980), a multicast source, and a link-layer
 * address option that does not hold a MAC address. */
int ndp_parse(struct ndp_msg *ret, const uint8_t *frame, size_t len) MUST_CHECK;
/* Builds the frame for @m, including the checksum; the inverse of ndp_parse(). Returns the frame length, at
 * most NDP_FRAME_LEN. */
size_t ndp_build(uint8_t out[static NDP_FRAME_LEN], const struct ndp_msg *m);

/* Parses and classifies a frame received on the interface with address @mac. *ret is written only if the
 * result is FRAME_OK.
 * - A solicitation asks for its target address, and claims its source address unless that is ::.
 * - An advertisement claims its target address.
 * - A frame sent to another host's MAC gives FRAME_OTHER_HOST. Unicast frames to @mac (reachability probes)
 *   are accepted. */
enum frame_result ndp_classify(
        struct frame_info *ret, const uint8_t *frame, size_t len, const uint8_t mac[static 6]);

/* Build the reply to a solicitation and an unsolicited advertisement, respectively. Both write NDP_FRAME_LEN
 * bytes. */
void ndp_build_reply(
        uint8_t out[static NDP_FRAME_LEN], const struct frame_info *info, const uint8_t mac[static 6]);
void ndp_build_announcement(
        uint8_t out[static NDP_FRAME_LEN], const struct ip *ip, const uint8_t mac[static 6]);

/* Returns the solicited-node group of @ip: ff02::1:ffXX:XXXX with the low 24 bits of @ip (RFC 4291 section
 * 2.7.1). */
struct ip ndp_solicited_node_group(const struct ip *ip);
