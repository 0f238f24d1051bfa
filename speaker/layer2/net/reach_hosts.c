/* SPDX-License-Identifier: Apache-2.0 */
/* Dumps the routes and neighbors of one interface over rtnetlink. */
#include "speaker/layer2/net/reach_hosts.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>

#include "speaker/layer2/net/eth.h"

#define DATAGRAM_MAX 32768 /* the largest datagram that the kernel sends in a dump */
/* Datagrams read per dump, so that a full BGP table cannot stall the loop. This is about 8,000 entries. */
#define DATAGRAMS_MAX 16
#define USABLE_STATES (NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE | NUD_PERMANENT)

struct span {
        const uint8_t *p;
        size_t n;
};

/* Returns the bytes of @s after the first @n, rounded up to the netlink alignment. */
static struct span skip(struct span s, size_t n)
{
        n = MIN((size_t)RTA_ALIGN(n), s.n);
        return (struct span){ s.p + n, s.n - n };
}

/* Copies the first @n bytes of @s. Returns false if @s is shorter. */
static bool peek(void *ret, struct span s, size_t n)
{
        if (s.n < n)
                return false;
        memcpy(ret, s.p, n);
        return true;
}

/* Returns the payload of the first attribute of @type, which is empty if there is none. */
static struct span attribute(struct span s, unsigned type)
{
        struct rtattr a;

        for (; peek(&a, s, sizeof(a)) && a.rta_len >= sizeof(a) && a.rta_len <= s.n; s = skip(s, a.rta_len))
                if ((a.rta_type & NLA_TYPE_MASK) == (int)type)
                        return (struct span){ s.p + sizeof(a), a.rta_len - sizeof(a) };
        return (struct span){ s.p, 0 };
}

static bool parse_ip(struct ip *ret, struct span s)
{
        *ret = (struct ip){ .family = s.n == 4 ? IP_V4 : IP_V6 };
        return (s.n == 4 || s.n == 16) && peek(ret->b, s, s.n);
}

struct reach_host *reach_hosts_gateway(struct reach_hosts *h, const struct ip *ip)
{
        for (size_t i = 0; i < h->n_gateways; i++)
                if (ip_equal(&h->gateways[i].ip, ip))
                        return &h->gateways[i];
        return NULL;
}

static void add_gateway(struct reach_hosts *h, struct span attributes)
{
        struct span address = attribute(attributes, RTA_GATEWAY), via = attribute(attributes, RTA_VIA);
        struct ip ip;

        if (via.n > sizeof(struct rtvia)) /* an IPv4 route with an IPv6 next hop */
                address = (struct span){ via.p + sizeof(struct rtvia), via.n - sizeof(struct rtvia) };
        if (parse_ip(&ip, address) && !reach_hosts_gateway(h, &ip) && h->n_gateways < REACH_GATEWAYS_MAX)
                h->gateways[h->n_gateways++] = (struct reach_host){ .ip = ip };
}

static void parse_route(struct reach_hosts *h, struct span s)
{
        struct rtnexthop hop;
        struct rtmsg m;
        uint32_t ifindex;

        if (!peek(&m, s, sizeof(m)) || m.rtm_dst_len != 0 || m.rtm_type != RTN_UNICAST)
                return;
        s = skip(s, sizeof(m));
        if (peek(&ifindex, attribute(s, RTA_OIF), sizeof(ifindex)) && ifindex == h->ifindex)
                add_gateway(h, s);
        for (s = attribute(s, RTA_MULTIPATH);
                peek(&hop, s, sizeof(hop)) && hop.rtnh_len >= sizeof(hop) && hop.rtnh_len <= s.n;
                s = skip(s, hop.rtnh_len))
                if ((unsigned)hop.rtnh_ifindex == h->ifindex)
                        add_gateway(h, skip((struct span){ s.p, hop.rtnh_len }, sizeof(hop)));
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

static void parse_neighbor(struct reach_hosts *h, struct span s)
{
        struct reach_host host = { .age = UINT32_MAX }, *gateway;
        struct nda_cacheinfo times;
        struct span mac;
        struct ndmsg m;

        if (!peek(&m, s, sizeof(m)) || (unsigned)m.ndm_ifindex != h->ifindex ||
                !(m.ndm_state & USABLE_STATES))
                return;
        s = skip(s, sizeof(m));
        mac = attribute(s, NDA_LLADDR);
        if (mac.n != 6 || !eth_mac_is_unicast(mac.p) || !parse_ip(&host.ip, attribute(s, NDA_DST)))
                return;
        memcpy(host.mac, mac.p, 6);
        if (peek(&times, attribute(s, NDA_CACHEINFO), sizeof(times)))
                host.age = times.ndm_confirmed;
        gateway = reach_hosts_gateway(h, &host.ip);
        if (gateway)
                *gateway = host;
        else
                add_neighbor(h, &host);
}

bool reach_hosts_parse(struct reach_hosts *h, const void *bytes, size_t len)
{
        struct nlmsghdr m;

        for (struct span s = { bytes, len };
                peek(&m, s, sizeof(m)) && m.nlmsg_len >= sizeof(m) && m.nlmsg_len <= s.n;
                s = skip(s, m.nlmsg_len)) {
                const struct span body = { s.p + sizeof(m), m.nlmsg_len - sizeof(m) };

                if (m.nlmsg_type == NLMSG_DONE || m.nlmsg_type == NLMSG_ERROR)
                        return true;
                if (m.nlmsg_type == RTM_NEWROUTE)
                        parse_route(h, body);
                else if (m.nlmsg_type == RTM_NEWNEIGH)
                        parse_neighbor(h, body);
        }
        return false;
}

/* Runs one dump on its own socket, because a dump that is not read to its end blocks the next one. */
static int dump(struct reach_hosts *h, uint16_t type, uint8_t family)
{
        const struct {
                struct nlmsghdr h;
                struct rtmsg body; /* struct ndmsg has the same size and also starts with the family */
                struct rtattr filter;
                uint32_t ifindex;
        } request = { { .nlmsg_len = sizeof(request),
                              .nlmsg_type = type,
                              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
                { .rtm_family = family },
                { RTA_LENGTH(sizeof(uint32_t)), type == RTM_GETROUTE ? RTA_OIF : NDA_IFINDEX }, h->ifindex };
        const struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE), on = 1, r = 0;
        uint8_t bytes[DATAGRAM_MAX];

        if (fd < 0)
                return -errno;
        /* This option makes the kernel filter routes by interface. The parser also filters, for older kernels. */
        (void)setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof(on));
        /* A connected socket accepts messages from the kernel only. */
        if (connect(fd, (const struct sockaddr *)&kernel, sizeof(kernel)) < 0 ||
                send(fd, &request, sizeof(request), 0) < 0)
                r = -errno;
        for (unsigned i = 0; i < DATAGRAMS_MAX && r == 0; i++) {
                ssize_t len = recv(fd, bytes, sizeof(bytes), 0);

                r = len < 0 ? -errno : reach_hosts_parse(h, bytes, (size_t)len);
        }
        (void)close(fd); /* a failure cannot be handled */
        return MIN(r, 0);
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
