/* SPDX-License-Identifier: Apache-2.0 */
/* Implements own_cache.h with one raw ICMPv6 socket for all interfaces. */
#include "speaker/layer2/net/own_cache.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "speaker/layer2/net/ndp.h"

constexpr int HOP_LIMIT = 255; /* RFC 4861 section 7.1.2 */

static int configure(int fd)
{
        const int hops = HOP_LIMIT;
        struct icmp6_filter nothing;

        ICMP6_FILTER_SETBLOCKALL(&nothing);
        if (setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &nothing, sizeof(nothing)) < 0)
                return -errno;
        return setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) < 0 ? -errno : 0;
}

static int open_socket(struct own_cache *c)
{
        int r;

        c->fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);
        if (c->fd < 0)
                return -errno;
        r = configure(c->fd);
        if (r < 0)
                own_cache_fini(c);
        return r;
}

/* The kernel adds the IPv6 header and replaces the checksum. */
static int send_advertisement(int fd, unsigned ifindex, const struct ip *ip, const uint8_t mac[static 6])
{
        const struct sockaddr_in6 to = { .sin6_family = AF_INET6,
                .sin6_addr.s6_addr = { 0xff, 0x01, [15] = 1 },
                .sin6_scope_id = ifindex };
        uint8_t frame[NDP_FRAME_LEN];
        ssize_t sent;

        ndp_build_announcement(frame, ip, mac);
        sent = sendto(fd, frame + NDP_MESSAGE_AT, sizeof(frame) - NDP_MESSAGE_AT, 0,
                (const struct sockaddr *)&to, sizeof(to));
        return sent < 0 ? -errno : 0;
}

int own_cache_update(struct own_cache *c, unsigned ifindex, const struct ip *ip, const uint8_t mac[static 6])
{
        int r = c->fd < 0 ? open_socket(c) : 0;

        assert(ip->family == IP_V6);
        if (r == 0)
                r = send_advertisement(c->fd, ifindex, ip, mac);
        switch (r) {
        case -EAFNOSUPPORT: /* The kernel has no IPv6. */
        case -ENETUNREACH: /* The interface has none, or has just gone down. */
        case -ENETDOWN:
        case -ENODEV:
        case -EADDRNOTAVAIL: return 0; /* It has no address from which to send a Redirect. */
        default: return r;
        }
}

void own_cache_fini(struct own_cache *c)
{
        if (c->fd >= 0)
                (void)close(c->fd); /* a failure cannot be handled */
        *c = OWN_CACHE_INIT;
}
