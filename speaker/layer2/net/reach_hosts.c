/* SPDX-License-Identifier: Apache-2.0 */
/* Dumps the routes and neighbors of one interface over rtnetlink. */
#include "speaker/layer2/net/reach_hosts.h"

#include <string.h>
#include <sys/socket.h>

#include "speaker/layer2/net/eth.h"
#include "speaker/layer2/net/neigh.h"
#include "speaker/net/rtnl_dump.h"

/* Datagrams read per dump, so that a full BGP table cannot stall the loop. This is about 8,000 entries. */
constexpr int DATAGRAMS_MAX = 16;

struct reach_host *reach_hosts_gateway(struct reach_hosts *h, const struct ip *ip)
{
        for (size_t i = 0; i < h->n_gateways; i++)
                if (ip_equal(&h->gateways[i].ip, ip))
                        return &h->gateways[i];
        return nullptr;
}

static void add_gateway(void *ctx, const struct rtnl_next_hop *hop)
{
        struct reach_hosts *h = ctx;
        const bool is_wanted = hop->ifindex == h->ifindex && hop->gateway.family != IP_NONE;

        if (!is_wanted || reach_hosts_gateway(h, &hop->gateway))
                return;
        if (h->n_gateways < REACH_GATEWAYS_MAX)
                h->gateways[h->n_gateways++] = (struct reach_host){ .ip = hop->gateway };
}

static void parse_route(struct reach_hosts *h, struct rtnl_span s)
{
        struct rtmsg m;

        if (!rtnl_take(&m, sizeof(m), &s))
                return;
        if (m.rtm_dst_len == 0 && m.rtm_type == RTN_UNICAST)
                rtnl_each_next_hop(s, add_gateway, h);
}

static void add_neighbor(struct reach_hosts *h, const struct reach_host *host)
{
        size_t at = h->n_neighbors;

        while (at > 0 && h->neighbors[at - 1].age > host->age)
                at--;
        if (at == REACH_NEIGHBORS_MAX)
                return;
        h->n_neighbors = MIN(h->n_neighbors + 1, (size_t)REACH_NEIGHBORS_MAX);
        memmove(h->neighbors + at + 1, h->neighbors + at, (h->n_neighbors - at - 1) * sizeof(*host));
        h->neighbors[at] = *host;
}

static void parse_neighbor(struct reach_hosts *h, const struct neigh_entry *entry)
{
        struct reach_host host = { .ip = entry->ip, .age = entry->age }, *gateway;

        if (entry->ifindex != h->ifindex || !eth_mac_is_unicast(entry->mac))
                return;
        memcpy(host.mac, entry->mac, 6);
        gateway = reach_hosts_gateway(h, &host.ip);
        if (gateway)
                *gateway = host;
        else
                add_neighbor(h, &host);
}

static void on_message(void *ctx, const struct rtnl_message *m)
{
        struct neigh_entry entry;

        if (m->header.nlmsg_type == RTM_NEWROUTE)
                parse_route(ctx, m->body);
        else if (neigh_parse_entry(&entry, m))
                parse_neighbor(ctx, &entry);
}

bool reach_hosts_parse(struct reach_hosts *h, const void *bytes, size_t len)
{
        return rtnl_dump_apply(&(struct rtnl_dump){ .on_message = on_message, .ctx = h }, bytes, len) != 0;
}

/* A kernel may lack IPv6, which leaves the other tables usable. */
static int dump(struct reach_hosts *h, uint16_t type, uint8_t family)
{
        const int r =
                rtnl_dump(&(struct rtnl_dump){ type, family, h->ifindex, DATAGRAMS_MAX, on_message, h });

        return family == AF_INET6 ? 0 : r;
}

int reach_hosts_read(struct reach_hosts *ret, unsigned ifindex)
{
        struct reach_hosts h = { .ifindex = ifindex };
        int r = dump(&h, RTM_GETROUTE, AF_INET);

        if (r == 0)
                r = dump(&h, RTM_GETROUTE, AF_INET6);
        if (r == 0)
                r = dump(&h, RTM_GETNEIGH, AF_UNSPEC);
        if (r == 0)
                *ret = h;
        return r;
}
