/* SPDX-License-Identifier: Apache-2.0 */
/* Implements default_route.h. */
#include "speaker/bgp/net/default_route.h"

#include <errno.h>
#include <net/if.h>
#include <sys/socket.h>

#include "speaker/net/rtnl_dump.h"

struct default_route_search {
        uint8_t family;
        struct default_route best;
        uint32_t best_metric;
        uint32_t metric; /* Of the route that is being read. */
        bool is_incomplete;
};

static void consider_hop(void *ctx, const struct rtnl_next_hop *hop)
{
        struct default_route_search *s = ctx;
        const bool is_usable = hop->gateway.family != IP_NONE && !hop->is_down && !hop->lacks_carrier;
        const bool is_wanted = is_usable && s->metric <= s->best_metric;
        const bool needs_interface = hop->gateway.family == IP_V6 && ip_is_link_local(&hop->gateway);
        struct bgpconf_gateway gateway = { .ip = hop->gateway };

        if (!is_wanted)
                return;
        if (needs_interface)
                s->is_incomplete |= !if_indextoname(hop->ifindex, gateway.interface);
        if (s->metric < s->best_metric)
                s->best.n = 0;
        s->best_metric = s->metric;
        if (s->best.n < DEFAULT_ROUTE_HOPS_MAX)
                s->best.hops[s->best.n++] = gateway;
}

static bool is_live_default_route(const struct rtmsg *m, uint8_t family)
{
        const bool is_default = m->rtm_dst_len == 0 && m->rtm_table == RT_TABLE_MAIN;

        /* A route with one next hop has that hop's flags. */
        return m->rtm_family == family && is_default && !(m->rtm_flags & (RTNH_F_DEAD | RTNH_F_LINKDOWN));
}

static void on_route(void *ctx, const struct rtnl_message *m)
{
        struct default_route_search *s = ctx;
        struct rtnl_span attributes = m->body;
        struct rtmsg head;

        s->is_incomplete |= (m->header.nlmsg_flags & NLM_F_DUMP_INTR) != 0;
        if (!rtnl_take(&head, sizeof(head), &attributes))
                return;
        if (!is_live_default_route(&head, s->family))
                return;
        s->metric = rtnl_u32(rtnl_find(attributes, RTA_PRIORITY));
        rtnl_each_next_hop(attributes, consider_hop, s);
}

int default_route_read(struct default_route *ret, enum ip_family family)
{
        struct default_route_search s = { .family = family == IP_V4 ? AF_INET : AF_INET6,
                .best_metric = UINT32_MAX };
        const int r = rtnl_dump(&(struct rtnl_dump){
                .type = RTM_GETROUTE, .family = s.family, .on_message = on_route, .ctx = &s });

        if (r < 0)
                return r;
        if (s.is_incomplete)
                return -EINTR;
        *ret = s.best;
        return 0;
}
