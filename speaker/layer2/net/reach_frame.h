/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reach_frame - builds and parses the frames of reach.h, and builds the BPF filters for its sockets. Pure: no
 * I/O, clock or logging. */
#include "speaker/layer2/net/bpf.h"
#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/linktab.h"

constexpr int REACH_MESSAGE_MAX = 1400;
/* A message follows the Ethernet header, a magic number of 4 bytes and a length of 2 bytes. */
constexpr int REACH_FRAME_MAX = ETH_HEADER_LEN + 6 + REACH_MESSAGE_MAX;
/* The source port of a SYN is this number plus the low 12 bits of the token. Linux's default range of ephemeral
 * ports ends below it. */
constexpr int REACH_PORT_FIRST = 61000;

enum reach_ether_type {
        REACH_ETH_IPV4 = 0x0800,
        REACH_ETH_ARP = ETH_TYPE_ARP,
        REACH_ETH_IPV6 = ETH_TYPE_IPV6,
        REACH_ETH_MESSAGE = 0x88b5 /* IEEE 802 local experimental EtherType 1 */
};

struct reach_frame {
        size_t len;
        uint8_t bytes[REACH_FRAME_MAX];
};

enum reach_kind { REACH_SYN_ACK, REACH_RST, REACH_ECHO_REPLY, REACH_NEIGHBOR, REACH_MESSAGE };

struct reach_input { /* A received frame. Fields that do not apply to its kind are zero. */
        enum reach_kind kind;
        uint8_t eth_dst[6];
        /* The Ethernet source. For REACH_NEIGHBOR, the MAC that the reply maps src to, if it names one. */
        uint8_t mac[6];
        struct ip src, dst; /* For REACH_NEIGHBOR, src is the resolved address. */
        uint16_t src_port;
        uint32_t token;
        const uint8_t *message; /* points into the frame */
        size_t n_message;
};

/* Returns the address of @l to use as the source for @to, or nullptr. An address whose subnet contains @to is
 * preferred, and then one with any subnet, because a /32 or /128 may be a floating IP that other nodes have
 * too. An IPv6 source is link-local exactly if @to is link-local or multicast. */
const struct ip *reach_source(const struct linktab_link *l, const struct ip *to);
/* The same, but prefers @own if @l has it. That is an address that is certainly no floating IP, because hosts cache the
 * sender of an ARP request. */
const struct ip *reach_own_source(const struct linktab_link *l, const struct ip *own, const struct ip *to);

/* These build a frame from @l to @mac. They return false if reach_source() finds no address. */
bool reach_build_syn(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint16_t port, uint32_t token);
bool reach_build_echo(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint32_t token);
/* Builds the RST that aborts the connection of @syn_ack. */
void reach_build_rst(struct reach_frame *ret, const struct reach_input *syn_ack);
/* Builds an ARP request or neighbor solicitation for @ip. It goes to @mac, or to all hosts if @mac is
 * nullptr. If @l has no address, the source is 0.0.0.0 or the link-local address derived from its MAC. */
void reach_build_query(
        struct reach_frame *ret, const struct linktab_link *l, const uint8_t *mac, const struct ip *ip);
/* Returns false if @n exceeds REACH_MESSAGE_MAX. */
bool reach_build_message(struct reach_frame *ret, const struct linktab_link *l, const uint8_t mac[static 6],
        const uint8_t *bytes, size_t n);

/* Parses an untagged Ethernet frame. Returns 0, or ERR_MALFORMED if it is neither a reply nor a message. TCP and
 * echo checksums are not verified, because checksum offload on veth and virtio leaves them incomplete. */
int reach_parse(struct reach_input *ret, const uint8_t *frame, size_t len) MUST_CHECK;

/* Builds the filter for a socket that is bound to @type. It accepts only frames that are addressed to this host
 * and look like a reply or a message. */
void reach_build_filter(struct bpf_socket_filter *ret, enum reach_ether_type type);
