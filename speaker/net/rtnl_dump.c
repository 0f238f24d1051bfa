/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rtnl_dump.h. Each dump has its own socket, because one that is not read to its end blocks the next. */
#include "speaker/net/rtnl_dump.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <sys/socket.h>
#include <unistd.h>

int rtnl_dump_apply(const struct rtnl_dump *d, const void *bytes, size_t len)
{
        struct rtnl_span s = { bytes, len };

        for (struct rtnl_message m; rtnl_next_message(&m, &s);) {
                const int r = rtnl_result(&m);

                if (r != 0)
                        return r;
                d->on_message(d->ctx, &m);
        }
        return 0;
}

static int send_request(int fd, const struct rtnl_dump *d)
{
        const struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
        const int on = 1;
        struct {
                struct nlmsghdr header;
                /* struct ndmsg and struct ifaddrmsg also start with the family, and are no larger. */
                struct rtmsg body;
                struct rtattr filter;
                uint32_t ifindex;
        } request = { { .nlmsg_len = NLMSG_LENGTH(sizeof(struct rtmsg)),
                              .nlmsg_type = d->type,
                              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
                { .rtm_family = d->family },
                { RTA_LENGTH(sizeof(uint32_t)), d->type == RTM_GETROUTE ? RTA_OIF : NDA_IFINDEX },
                d->ifindex };

        if (d->ifindex != 0) {
                request.header.nlmsg_len = sizeof(request);
                /* The kernel filters routes only with this option. */
                (void)setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof(on));
        }
        /* A connected socket accepts messages from the kernel only. */
        if (connect(fd, (const struct sockaddr *)&kernel, sizeof(kernel)) < 0)
                return -errno;
        return send(fd, &request, request.header.nlmsg_len, 0) < 0 ? -errno : 0;
}

int rtnl_dump(const struct rtnl_dump *d)
{
        const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
        const size_t max = d->datagrams_max != 0 ? d->datagrams_max : SIZE_MAX;
        uint8_t bytes[RTNL_DATAGRAM_MAX];
        int r;

        if (fd < 0)
                return -errno;
        r = send_request(fd, d);
        for (size_t i = 0; i < max && r == 0; i++) {
                const ssize_t len = recv(fd, bytes, sizeof(bytes), 0);

                r = len < 0 ? -errno : rtnl_dump_apply(d, bytes, (size_t)len);
        }
        (void)close(fd); /* A failure cannot be handled. */
        return MIN(r, 0);
}
