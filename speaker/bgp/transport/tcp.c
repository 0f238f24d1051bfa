/* SPDX-License-Identifier: Apache-2.0 */
/* The system calls that set up a peer's TCP connection. */
#include "speaker/bgp/transport/tcp.h"

#include <errno.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "speaker/bgp/net/socket_address.h"

constexpr int NETWORK_CONTROL = 0xc0; /* The traffic class CS6 (RFC 4594). */
/* When Linux ends a connection by default whose data is not acknowledged. */
constexpr int GIVE_UP_MS = 924600;

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44
#endif

/* For options that a session can do without. */
static void try_option(int fd, int level, int name, int value)
{
        (void)setsockopt(fd, level, name, &value, sizeof(value));
}

static void set_options(int fd, enum ip_family family, int ttl)
{
        try_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        /* Otherwise megabytes of outdated UPDATEs could wait in the kernel, and hide that the router reads nothing. */
        try_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, 1);
        if (family == IP_V4) {
                try_option(fd, IPPROTO_IP, IP_TTL, ttl);
                try_option(fd, IPPROTO_IP, IP_TOS, NETWORK_CONTROL);
        } else {
                try_option(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, ttl);
                try_option(fd, IPPROTO_IPV6, IPV6_TCLASS, NETWORK_CONTROL);
        }
}

void bgp_tcp_limit_rto(int fd, uint32_t ms)
{
        const int value = (int)ms;

        if (ms == 0)
                return;
        /* The kernel derives its patience from the limit, and would otherwise give up before the hold timer. */
        if (setsockopt(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &value, sizeof(value)) == 0)
                try_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, GIVE_UP_MS);
}

void bgp_tcp_allow_backlog(int fd)
{
        try_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, INT_MAX);
}

static int bind_device(int fd, const char *device)
{
        if (device[0] == '\0')
                return 0;
        return setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, (socklen_t)strlen(device)) < 0 ? -errno
                                                                                                  : 0;
}

static int set_password(int fd, const struct bgp_settings *s, const union socket_address *remote)
{
        struct tcp_md5sig md5 = { .tcpm_keylen = s->password_len };

        if (s->password_len == 0)
                return 0;
        assert(s->password_len <= sizeof(md5.tcpm_key));
        memcpy(&md5.tcpm_addr, remote, sizeof(*remote));
        memcpy(md5.tcpm_key, s->password, s->password_len);
        return setsockopt(fd, IPPROTO_TCP, TCP_MD5SIG, &md5, sizeof(md5)) < 0 ? -errno : 0;
}

static int bind_source(int fd, const struct ip *source, enum ip_family family)
{
        union socket_address address;

        if (source->family == IP_NONE)
                return 0;
        if (source->family != family)
                return -EAFNOSUPPORT;
        address = socket_address_of(source, 0);
        return bind(fd, &address.any, sizeof(address)) < 0 ? -errno : 0;
}

static int begin_connect(
        int fd, const struct bgp_settings *s, const struct ip *remote, enum bgp_connect_step *step)
{
        union socket_address address = socket_address_of(remote, s->port);
        int r;

        *step = BGP_STEP_DEVICE;
        r = bind_device(fd, bgp_policy_device(s));
        if (r < 0)
                return r;
        *step = BGP_STEP_PASSWORD;
        r = set_password(fd, s, &address);
        if (r < 0)
                return r;
        *step = BGP_STEP_SOURCE;
        r = bind_source(fd, &s->source, remote->family);
        if (r < 0)
                return r;
        *step = BGP_STEP_CONNECT;
        if (connect(fd, &address.any, sizeof(address)) == 0)
                return 0;
        return errno == EINPROGRESS ? 0 : -errno;
}

int bgp_tcp_connect(const struct bgp_settings *s, const struct ip *remote, enum bgp_connect_step *ret_step)
{
        int fd = socket(
                remote->family == IP_V4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        int r;

        *ret_step = BGP_STEP_SOCKET;
        if (fd < 0)
                return -errno;
        set_options(fd, remote->family, bgp_policy_ttl(s));
        r = begin_connect(fd, s, remote, ret_step);
        if (r < 0) {
                (void)close(fd);
                return r;
        }
        return fd;
}

int bgp_tcp_connect_result(int fd)
{
        int error = 0;
        socklen_t len = sizeof(error);
        bool was_accepted;

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0)
                return -errno;
        /* The router has closed the connection again, but its NOTIFICATION may be waiting to be read. */
        was_accepted = error == ECONNRESET || error == EPIPE;
        return was_accepted ? 0 : -error;
}

uint32_t bgp_tcp_outage_ms(int fd)
{
        struct tcp_info info = {};
        socklen_t len = sizeof(info);
        bool is_unanswered;

        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0)
                return 0;
        /* A node without a route counts probes instead. One probe may be on its way to a router with a full window. */
        is_unanswered = info.tcpi_retransmits > 0 || info.tcpi_probes > 1;
        return is_unanswered ? info.tcpi_last_ack_recv : 0;
}

bool bgp_tcp_has_lost_device(int fd)
{
        char name[IF_NAMESIZE];
        socklen_t len = sizeof(name);

        return getsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, &len) < 0 && errno == ENODEV;
}

int bgp_tcp_read_link(struct bgp_link *ret, int fd, const struct bgp_settings *s, const struct ip *remote,
        const struct host_addresses *addresses, const char *node)
{
        struct router_id_query q = { .like_frr = s->frr_defaults, .node_name = node };
        union socket_address local = {};
        socklen_t len = sizeof(local);

        if (getsockname(fd, &local.any, &len) < 0)
                return -errno;
        q.local = socket_address_ip(&local);
        q.ifindex = local.v6.sin6_scope_id; /* Only a link-local address has one. */
        if (q.ifindex == 0)
                q.ifindex = host_addresses_ifindex(addresses, &q.local);
        if (s->vrf[0] != '\0')
                q.vrf_ifindex = if_nametoindex(s->vrf);

        *ret = (struct bgp_link){
                .local = q.local,
                .other_family = host_addresses_next_hop(
                        addresses, q.ifindex, q.local.family == IP_V4 ? IP_V6 : IP_V4),
                .default_router_id = host_addresses_router_id(addresses, &q),
        };
        if (host_addresses_is_connected(addresses, q.ifindex, remote))
                ret->link_local = host_addresses_link_local(addresses, q.ifindex);
        return 0;
}
