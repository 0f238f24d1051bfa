/* SPDX-License-Identifier: Apache-2.0 */
/* Implements gateways.h. */
#include "speaker/bgp/net/gateways.h"

#include <net/if.h>
#include <string.h>
#include <sys/socket.h>

#include "speaker/net/rtnl_dump.h"

#define DATAGRAMS_MAX 64 /* About 30,000 routes, so that a full BGP table cannot stall the loop. */

struct gateways_search {
        uint8_t family;
        struct rtnl_next_hop best;
        uint32_t best_metric, metric; /* The latter is that of the route that is being read. */
};

static void consider_hop(void *ctx, const struct rtnl_next_hop *hop)
{
        struct gateways_search *s = ctx;
        const bool is_usable = hop->gateway.family != IP_NONE && !hop->is_down;
        const bool is_better = s->best.gateway.family == IP_NONE || s->metric < s->best_metric;

        if (!is_usable || !is_better)
                return;
        s->best = *hop;
        s->best_metric = s->metric;
}

static bool is_default_route(const struct rtmsg *m, uint8_t family)
{
        return m->rtm_family == family && m->rtm_table == RT_TABLE_MAIN && m->rtm_dst_len == 0;
}

static void on_route(void *ctx, const struct rtnl_message *m)
{
        struct gateways_search *s = ctx;
        struct rtnl_span attributes = m->body;
        struct rtmsg head;

        if (!rtnl_take(&head, sizeof(head), &attributes))
                return;
        if (!is_default_route(&head, s->family))
                return;
        s->metric = rtnl_u32(rtnl_find(attributes, RTA_PRIORITY));
        rtnl_each_next_hop(attributes, consider_hop, s);
}

static int read_gateway(struct bgpconf_gateway *ret, uint8_t family)
{
        struct gateways_search s = { .family = family };
        const int r = rtnl_dump(&(struct rtnl_dump){ RTM_GETROUTE, family, 0, DATAGRAMS_MAX, on_route, &s });
        const bool needs_interface = s.best.gateway.family == IP_V6 && ip_is_link_local(&s.best.gateway);

        *ret = (struct bgpconf_gateway){ .ip = s.best.gateway };
        if (needs_interface && !if_indextoname(s.best.ifindex, ret->interface))
                ret->ip.family = IP_NONE;
        return r;
}

int gateways_read(struct bgpconf_gateways *ret)
{
        struct bgpconf_gateways found;
        int r = read_gateway(&found.v4, AF_INET);

        if (r == 0)
                r = read_gateway(&found.v6, AF_INET6);
        if (r == 0)
                *ret = found;
        return r;
}

static bool gateway_equals(const struct bgpconf_gateway *a, const struct bgpconf_gateway *b)
{
        return ip_equal(&a->ip, &b->ip) && strcmp(a->interface, b->interface) == 0;
}

bool gateways_equal(const struct bgpconf_gateways *a, const struct bgpconf_gateways *b)
{
        return gateway_equals(&a->v4, &b->v4) && gateway_equals(&a->v6, &b->v6);
}
