/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* datagram - non-blocking UDP and raw sockets for protocols that prove with a TTL of 255 that a packet comes
 * from a neighbor (RFC 5082). Functions return -errno on failure. */
#include "common/base/ip.h"

constexpr int DATAGRAM_TTL = 255;

struct datagram {
        struct ip from;
        int ttl; /* Or the hop limit. */
        unsigned ifindex; /* The receiving interface; IPv4 only. */
        size_t len; /* A longer datagram is cut. */
        uint8_t bytes[1500];
};

/* Returns a socket that is bound to the interface or VRF @device, unless that is "". Every @protocol but
 * IPPROTO_UDP gives a raw socket. */
int datagram_open(enum ip_family family, int protocol, const char *device) MUST_CHECK;
void datagram_close(int *fd); /* Ignores a negative *@fd, and sets it to -1. */
int datagram_bind(int fd, const struct ip *ip, uint16_t port) MUST_CHECK;
int datagram_send(int fd, const struct ip *to, uint16_t port, const void *bytes, size_t len);
int datagram_receive(int fd, struct datagram *ret) MUST_CHECK;
