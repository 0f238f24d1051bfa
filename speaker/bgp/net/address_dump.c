/* SPDX-License-Identifier: Apache-2.0 */
/* Implements address_dump.h. getifaddrs() cannot be used, because it does not report an address's flags. */
#include "speaker/bgp/net/address_dump.h"

#include <net/if.h>
#include <sys/socket.h>

#include "common/base/array.h"
#include "speaker/net/rtnl_dump.h"

/* IFA_F_SECONDARY has the value of IFA_F_TEMPORARY. */
constexpr int TRANSIENT_FLAGS = IFA_F_SECONDARY | IFA_F_DEPRECATED | IFA_F_TENTATIVE;

struct host_addresses_reader {
        struct host_addresses *all;
        unsigned ipvs_ifindex;
};

static bool is_usable(const struct host_addresses_reader *r, const struct ifaddrmsg *head)
{
        const bool is_ip = head->ifa_family == AF_INET || head->ifa_family == AF_INET6;

        return is_ip && head->ifa_index != r->ipvs_ifindex && !(head->ifa_flags & IFA_F_DADFAILED);
}

static void add_address(void *ctx, const struct rtnl_message *m)
{
        const struct host_addresses_reader *r = ctx;
        struct rtnl_span s = m->body;
        struct ip local, address;
        struct ifaddrmsg head;

        if (!rtnl_take(&head, sizeof(head), &s))
                return;
        if (!is_usable(r, &head))
                return;
        /* With IFA_LOCAL, IFA_ADDRESS can be the other end of a point-to-point link. */
        local = rtnl_ip(rtnl_find(s, IFA_LOCAL));
        address = rtnl_ip(rtnl_find(s, IFA_ADDRESS));
        ARRAY_RESERVE(r->all->v, r->all->cap, r->all->n + 1);
        r->all->v[r->all->n++] = (struct host_address){
                .ip = local.family == IP_NONE ? address : local,
                .subnet = ip_prefix_of(address.family == IP_NONE ? &local : &address, head.ifa_prefixlen),
                .ifindex = head.ifa_index,
                .is_transient = head.ifa_flags & TRANSIENT_FLAGS,
        };
}

int host_addresses_read(struct host_addresses *ret)
{
        struct host_addresses_reader reader = { ret, if_nametoindex("kube-ipvs0") };
        int r;

        *ret = (struct host_addresses){};
        r = rtnl_dump(&(struct rtnl_dump){ .type = RTM_GETADDR, .on_message = add_address, .ctx = &reader });
        if (r < 0)
                host_addresses_fini(ret);
        return r;
}
