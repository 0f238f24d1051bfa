/* SPDX-License-Identifier: Apache-2.0 */
/* Implements address_dump.h. getifaddrs() cannot be used, because it does not report an address's flags. */
#include "speaker/bgp/net/address_dump.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/array.h"
#include "speaker/bgp/net/datagram.h"

/* IFA_F_SECONDARY has the value of IFA_F_TEMPORARY. */
#define TRANSIENT_FLAGS (IFA_F_SECONDARY | IFA_F_DEPRECATED | IFA_F_TENTATIVE)
#define DUMP_CONTINUES  1

static struct ip address_attribute(struct nlmsghdr *h, unsigned short type)
{
        struct ifaddrmsg *m = NLMSG_DATA(h);
        struct ip ip = { .family = IP_NONE };
        int left = (int)IFA_PAYLOAD(h);

        for (struct rtattr *a = IFA_RTA(m); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
                if (a->rta_type != type)
                        continue;
                ip.family = m->ifa_family == AF_INET ? IP_V4 : IP_V6;
                memcpy(ip.b, RTA_DATA(a), MIN(RTA_PAYLOAD(a), sizeof(ip.b)));
        }
        return ip;
}

static void add_address(struct host_addresses *all, struct nlmsghdr *h, unsigned ipvs_ifindex)
{
        const struct ifaddrmsg *m = NLMSG_DATA(h);
        const bool is_ip = m->ifa_family == AF_INET || m->ifa_family == AF_INET6;
        const bool is_usable = is_ip && m->ifa_index != ipvs_ifindex && !(m->ifa_flags & IFA_F_DADFAILED);
        /* With IFA_LOCAL, IFA_ADDRESS can be the other end of a point-to-point link. */
        const struct ip local = address_attribute(h, IFA_LOCAL);
        const struct ip address = address_attribute(h, IFA_ADDRESS);

        if (!is_usable)
                return;
        ARRAY_RESERVE(all->v, all->cap, all->n + 1);
        all->v[all->n++] = (struct host_address){
                .ip = local.family == IP_NONE ? address : local,
                .subnet = ip_prefix_of(address.family == IP_NONE ? &local : &address, m->ifa_prefixlen),
                .ifindex = m->ifa_index,
                .is_transient = m->ifa_flags & TRANSIENT_FLAGS,
        };
}

/* Returns DUMP_CONTINUES, 0 at the end, or -errno. The kernel fills each part during the read, which
 * therefore never waits. */
static int read_part(struct host_addresses *all, int fd, unsigned ipvs_ifindex)
{
        _Alignas(struct nlmsghdr) char part[8192];
        const ssize_t len = read(fd, part, sizeof(part));
        size_t left = (size_t)len;

        if (len < 0)
                return -errno;
        for (struct nlmsghdr *h = (void *)part; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
                if (h->nlmsg_type != RTM_NEWADDR)
                        return *(int *)NLMSG_DATA(h); /* NLMSG_DONE and NLMSG_ERROR start with the result. */
                add_address(all, h, ipvs_ifindex);
        }
        return DUMP_CONTINUES;
}

int host_addresses_read(struct host_addresses *ret)
{
        const struct {
                struct nlmsghdr header;
                struct ifaddrmsg body;
        } request = { .header = { .nlmsg_len = sizeof(request),
                              .nlmsg_type = RTM_GETADDR,
                              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
        const unsigned ipvs_ifindex = if_nametoindex("kube-ipvs0");
        CLEANUP(datagram_close)
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
        int r = DUMP_CONTINUES;

        *ret = (struct host_addresses){ 0 };
        if (fd < 0)
                return -errno;
        if (write(fd, &request, sizeof(request)) < 0)
                return -errno;
        while (r == DUMP_CONTINUES)
                r = read_part(ret, fd, ipvs_ifindex);
        if (r < 0)
                host_addresses_fini(ret);
        return r;
}
