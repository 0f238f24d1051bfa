/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reach - tests whether a host on the LAN is alive and forwards traffic, and carries messages between speakers
 * in Ethernet frames. It runs on the dataplane thread's libuv loop and needs only the capability NET_RAW.
 *
 * Each request carries a token that the caller chooses, and a reply returns that token. Any host on the LAN can
 * forge or repeat a reply, so the caller must validate both the token and the MAC.
 *
 * The functions that send return true if a frame was sent. They never block and call only allow_query. Any
 * other callback may call any function in this header. */
#include <uv.h>

#include "speaker/layer2/net/linktab.h"
#include "speaker/layer2/net/reach_frame.h"

struct reach;

struct reach_conf { /* reach_new() copies this struct. */
        /* Called for each reply. @mac is its Ethernet source, except as described for reach_resolve().
         * @reset is true for a TCP RST. */
        void (*on_reply)(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset);
        /* Called for each message that is addressed to this host. @mac is the sender. */
        void (*on_message)(
                void *ctx, unsigned ifindex, const uint8_t mac[static 6], const uint8_t *bytes, size_t n);
        void *ctx;
        /* Called before each ARP request or neighbor solicitation for @ip; false drops it. May be nullptr. */
        bool (*allow_query)(void *ctx, const struct ip *ip);
        uint32_t witness_query_ms; /* Shortest interval between the requests of reach_witnesses(). */
        /* Called for each ARP reply and neighbor advertisement that maps @ip to @mac. May be nullptr. */
        void (*on_neighbor)(void *ctx, const struct ip *ip, const uint8_t mac[static 6]);
};

/* If the sockets cannot be opened, the functions that send return false, and retry opening at most once per
 * second. */
struct reach *reach_new(uv_loop_t *loop, const struct reach_conf *conf) MUST_CHECK;
/* Closes the sockets and then calls @closed, which may be nullptr. No other callback follows this call. */
void reach_close(struct reach *r, void (*closed)(void *ctx), void *ctx);

/* Sends a TCP SYN for @ip and @port to @mac. A SYN-ACK or an RST gives on_reply, and a SYN-ACK is answered with
 * an RST. The low 12 bits of @token select the source port, so consecutive tokens use different conntrack
 * entries. Returns false if @l has no suitable source address (see reach_source()). */
bool reach_syn(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint16_t port, uint32_t token);
/* Sends an ICMP or ICMPv6 echo request for @ip to @mac. The echo reply gives on_reply. If @ip is nullptr, the
 * request is for ff02::1, which needs no knowledge of the host's addresses. Returns false if @l has no
 * suitable source address. */
bool reach_echo(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const struct ip *ip, uint32_t token);
/* Sends a broadcast ARP request or a multicast neighbor solicitation for @ip. Each reply on @l within 2 s gives
 * on_reply, with the MAC in the ARP sender field or the target link-layer address option. Only the latest 256
 * requests are remembered. @l needs no address. */
bool reach_resolve(struct reach *r, const struct linktab_link *l, const struct ip *ip, uint32_t token);
/* Sends the request of reach_resolve() without remembering it. The replies give only on_neighbor. */
bool reach_ask_all(struct reach *r, const struct linktab_link *l, const struct ip *ip);
/* Asks other hosts on @l for a reply, which proves that this node's link works. Each reply gives on_reply. The
 * hosts are the default gateways and the entries of the kernel's neighbor table, in rotation, starting with the
 * most recently confirmed. Up to four of them get a ping. Many switches limit ARP, so at most one gets an ARP
 * request or neighbor solicitation, and only if pings have gone unanswered for witness_query_ms. */
bool reach_witnesses(struct reach *r, const struct linktab_link *l, uint32_t token);
/* True if @mac belongs to a default gateway on @l, and @except (which may be nullptr) is not that gateway's
 * address. If the kernel does not know a gateway's MAC, this resolves it for a later call. */
bool reach_is_gateway(
        struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6], const struct ip *except);
/* True if the routing tables have no default gateway on @l. False if they could not be read. */
bool reach_lacks_gateway(struct reach *r, const struct linktab_link *l);
/* Sends up to REACH_MESSAGE_MAX bytes to the speaker at @mac, where they give on_message. The bytes are neither
 * encrypted nor authenticated here. */
bool reach_send_message(struct reach *r, const struct linktab_link *l, const uint8_t mac[static 6],
        const uint8_t *bytes, size_t n);
