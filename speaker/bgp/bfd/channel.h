/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* channel - the UDP sockets of one session's Control packets. Functions return 0 or -errno.
 *
 * Channels with the same local address share the socket that receives. It is bound to that address only, so
 * that each VRF can have its own, and the port stays closed on the node's other addresses. */
#include <sys/queue.h>

#include "speaker/bgp/bfd/bfd.h"
#include "speaker/bgp/bfd/packet.h"
#include "speaker/bgp/net/datagram_reader.h"

LIST_HEAD(bfd_listeners, bfd_listener);

struct bfd_endpoint {
        struct ip ip;
        uint16_t port;
        unsigned device_ifindex;
};

struct bfd_channel {
        /* The owner sets these members, and zeroes the others. */
        uv_loop_t *loop;
        struct bfd_listeners *listeners; /* Shared by all channels of the loop. */
        struct bfd_target target;
        datagram_fn *on_datagram; /* Gets each datagram for the local endpoint, from any sender. */
        void *ctx;

        struct bfd_listener *listener; /* nullptr while the channel is closed. */
        struct bfd_endpoint local;
        int send_fd;
        LIST_ENTRY(bfd_channel) of_listener;
};

/* Opens the channel, or reopens it if the kernel now chooses another local address or device. The channel is
 * closed after a failure. */
int bfd_channel_open(struct bfd_channel *c) MUST_CHECK;
void bfd_channel_close(struct bfd_channel *c);
/* Returns whether the packets for @target would be those of this channel. */
bool bfd_channel_serves(const struct bfd_channel *c, const struct bfd_target *target);
int bfd_channel_send(const struct bfd_channel *c, const struct bfd_packet *p);
/* Delivers the waiting datagrams now, also those of other channels. */
void bfd_channel_drain(const struct bfd_channel *c);
