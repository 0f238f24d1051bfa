/* SPDX-License-Identifier: Apache-2.0 */
/* Implements datagram.h. */
#include "speaker/bgp/net/datagram.h"

#include <errno.h>
#include <linux/ip.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "speaker/bgp/net/socket_address.h"

static const struct {
        int level, name, value;
} options[] = {
        { IPPROTO_IP, IP_TTL, DATAGRAM_TTL },
        { IPPROTO_IP, IP_TOS, IPTOS_PREC_INTERNETCONTROL },
        { IPPROTO_IP, IP_RECVTTL, 1 },
        { IPPROTO_IP, IP_PKTINFO, 1 },
        { IPPROTO_IPV6, IPV6_UNICAST_HOPS, DATAGRAM_TTL },
        { IPPROTO_IPV6, IPV6_MULTICAST_HOPS, DATAGRAM_TTL },
        { IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0 },
        { IPPROTO_IPV6, IPV6_TCLASS, IPTOS_PREC_INTERNETCONTROL },
        { IPPROTO_IPV6, IPV6_RECVHOPLIMIT, 1 },
};

static int configure(int fd, int level, const char *device)
{
        for (size_t i = 0; i < ARRAY_LEN(options); i++) {
                if (options[i].level != level)
                        continue;
                if (setsockopt(fd, level, options[i].name, &options[i].value, sizeof(int)) < 0)
                        return -errno;
        }
        if (!device[0])
                return 0;
        return setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, (socklen_t)strlen(device)) < 0 ? -errno
                                                                                                  : 0;
}

int datagram_open(enum ip_family family, int protocol, const char *device)
{
        const int type = protocol == IPPROTO_UDP ? SOCK_DGRAM : SOCK_RAW;
        int fd = socket(family == IP_V4 ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
        int r;

        if (fd < 0)
                return -errno;
        r = configure(fd, family == IP_V4 ? IPPROTO_IP : IPPROTO_IPV6, device);
        if (r < 0) {
                datagram_close(&fd);
                return r;
        }
        return fd;
}

void datagram_close(int *fd)
{
        if (*fd >= 0)
                (void)close(*fd);
        *fd = -1;
}

int datagram_bind(int fd, const struct ip *ip, uint16_t port)
{
        const union socket_address at = socket_address_of(ip, port);

        return bind(fd, &at.any, sizeof(at)) < 0 ? -errno : 0;
}

int datagram_send(int fd, const struct ip *to, uint16_t port, const void *bytes, size_t len)
{
        const union socket_address at = socket_address_of(to, port);

        return sendto(fd, bytes, len, 0, &at.any, sizeof(at)) < 0 ? -errno : 0;
}

static void read_ancillary(struct datagram *d, const struct cmsghdr *c)
{
        const bool is_ttl = c->cmsg_type == (c->cmsg_level == IPPROTO_IP ? IP_TTL : IPV6_HOPLIMIT);
        const bool is_packet_info = c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO;
        struct in_pktinfo info;

        if (is_ttl)
                memcpy(&d->ttl, CMSG_DATA(c), sizeof(d->ttl));
        if (is_packet_info) {
                memcpy(&info, CMSG_DATA(c), sizeof(info));
                d->ifindex = (unsigned)info.ipi_ifindex;
        }
}

int datagram_receive(int fd, struct datagram *ret)
{
        alignas(struct cmsghdr) char
                ancillary[CMSG_SPACE(sizeof(int)) + CMSG_SPACE(sizeof(struct in_pktinfo))];
        union socket_address from = {};
        struct iovec payload = { ret->bytes, sizeof(ret->bytes) };
        struct msghdr m = {
                .msg_name = &from,
                .msg_namelen = sizeof(from),
                .msg_iov = &payload,
                .msg_iovlen = 1,
                .msg_control = ancillary,
                .msg_controllen = sizeof(ancillary),
        };
        const ssize_t len = recvmsg(fd, &m, 0);

        if (len < 0)
                return -errno;
        ret->from = socket_address_ip(&from);
        ret->len = (size_t)len;
        ret->ttl = 0;
        ret->ifindex = 0;
        for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c))
                read_ancillary(ret, c);
        return 0;
}
