/* SPDX-License-Identifier: Apache-2.0 */
/* Dumps the kernel's neighbor table over rtnetlink. */
#include "speaker/layer2/net/neigh.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define DATAGRAM_MAX  32768 /* the largest datagram that the kernel sends in a dump */
#define USABLE_STATES (NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE | NUD_PERMANENT)

static void parse_entry(const uint8_t *p, size_t left, neigh_cb on_entry, void *ctx)
{
        struct ip ip = { .family = IP_NONE };
        const uint8_t *mac = NULL;
        struct rtattr a;
        struct ndmsg m;

        if (left < sizeof(m))
                return;
        memcpy(&m, p, sizeof(m));
        if (!(m.ndm_state & USABLE_STATES))
                return;
        for (size_t step = NLMSG_ALIGN(sizeof(m)); left >= step + sizeof(a); step = RTA_ALIGN(a.rta_len)) {
                p += step;
                left -= step;
                memcpy(&a, p, sizeof(a));
                if (a.rta_len < sizeof(a) || a.rta_len > left)
                        return;
                if (a.rta_type == NDA_LLADDR && a.rta_len == RTA_LENGTH(6))
                        mac = p + RTA_LENGTH(0);
                if (a.rta_type != NDA_DST || (a.rta_len != RTA_LENGTH(4) && a.rta_len != RTA_LENGTH(16)))
                        continue;
                ip.family = a.rta_len == RTA_LENGTH(4) ? IP_V4 : IP_V6;
                memcpy(ip.b, p + RTA_LENGTH(0), a.rta_len - RTA_LENGTH(0));
        }
        if (mac && ip.family != IP_NONE)
                on_entry(ctx, &ip, mac);
}

static int parse_error(const uint8_t *p, size_t left)
{
        int error = 0;

        if (left >= sizeof(error))
                memcpy(&error, p, sizeof(error));
        return error < 0 ? error : -EPROTO;
}

int neigh_parse(const void *bytes, size_t len, neigh_cb on_entry, void *ctx)
{
        const uint8_t *p = bytes;
        struct nlmsghdr h;

        for (size_t step; len >= sizeof(h); p += step, len -= step) {
                memcpy(&h, p, sizeof(h));
                if (h.nlmsg_len < sizeof(h) || h.nlmsg_len > len)
                        return 0;
                step = MIN((size_t)NLMSG_ALIGN(h.nlmsg_len), len);
                if (h.nlmsg_type == NLMSG_DONE)
                        return 1;
                if (h.nlmsg_type == NLMSG_ERROR)
                        return parse_error(p + sizeof(h), h.nlmsg_len - sizeof(h));
                if (h.nlmsg_type == RTM_NEWNEIGH)
                        parse_entry(p + sizeof(h), h.nlmsg_len - sizeof(h), on_entry, ctx);
        }
        return 0;
}

static int dump_table(int fd, neigh_cb on_entry, void *ctx)
{
        struct {
                struct nlmsghdr h;
                struct ndmsg body;
        } request = { .h = { .nlmsg_len = sizeof(request),
                              .nlmsg_type = RTM_GETNEIGH,
                              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
        struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
        uint8_t bytes[DATAGRAM_MAX];
        int r = 0;

        if (sendto(fd, &request, sizeof(request), 0, (struct sockaddr *)&kernel, sizeof(kernel)) < 0)
                return -errno;
        while (r == 0) {
                struct sockaddr_nl from = { 0 };
                socklen_t n_from = sizeof(from);
                ssize_t len =
                        recvfrom(fd, bytes, sizeof(bytes), MSG_DONTWAIT, (struct sockaddr *)&from, &n_from);

                if (len < 0)
                        return -errno;
                if (from.nl_pid == 0) /* accept messages from the kernel only */
                        r = neigh_parse(bytes, (size_t)len, on_entry, ctx);
        }
        return r < 0 ? r : 0;
}

int neigh_read(neigh_cb on_entry, void *ctx)
{
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE), r;

        if (fd < 0)
                return -errno;
        r = dump_table(fd, on_entry, ctx);
        (void)close(fd); /* the socket was only used for the dump, so errors do not matter */
        return r;
}
