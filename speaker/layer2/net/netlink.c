/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the rtnetlink interface monitor and the route lookups.
 *
 * A dump consists of two requests, for interfaces and then for addresses. They use the socket that also
 * receives the notifications, so no change is missed. Old entries stay usable during a dump and are removed
 * at its end if the dump did not contain them. A failed or interrupted dump is repeated after a delay.
 *
 * If messages were lost because the socket was read too slowly (ENOBUFS), the interfaces are dumped again
 * before returning to the loop, so that no frame is sent with an outdated MAC. If that takes longer than
 * BATCH_TIME_MAX_MS, the dump continues in the next iteration. */
#include "speaker/layer2/net/netlink.h"

#include <errno.h>
#include <limits.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "speaker/net/rtnl_dump.h"

constexpr int RETRY_MS = 100;
/* Datagrams read before returning to the loop. This is more than the socket buffer holds. */
constexpr int BATCH = 500;
/* Replaces BATCH during an address dump. kube-ipvs0 may have thousands of addresses, none of them
 * relevant. */
constexpr int BATCH_ADDRS = 16;
constexpr int BATCH_TIME_MAX_MS = 20; /* Time limit of one batch, because the kernel may delay each read. */
constexpr int ROUTE_SAMPLES = 16; /* The most addresses of one prefix that are looked up. */

enum netlink_dump_phase { DUMP_NONE, DUMP_LINKS, DUMP_ADDRS };

struct netlink_monitor {
        uv_poll_t poll;
        uv_timer_t timer;
        int fd; /* the rtnetlink socket */
        struct linktab *tab;
        enum netlink_dump_phase dump;
        bool needs_dump, ready;
        bool messages_lost; /* messages were lost since the last dump started */
        void (*on_change)(void *ctx);
        void *ctx;
        struct closer closer;
        uint8_t bytes[RTNL_DATAGRAM_MAX];
};

const struct linktab *netlink_monitor_table(const struct netlink_monitor *l)
{
        return l->ready ? l->tab : nullptr;
}

static void on_timer(uv_timer_t *t);

static void schedule_dump_retry(struct netlink_monitor *l)
{
        l->dump = DUMP_NONE;
        (void)uv_timer_start(&l->timer, on_timer, RETRY_MS, 0); /* fails only for a closing handle */
}

static int request_dump(struct netlink_monitor *l, uint16_t type)
{
        struct {
                struct nlmsghdr h;
                struct ifinfomsg body; /* the larger of the two request bodies */
        } req = { .h = { .nlmsg_len = sizeof(req),
                          .nlmsg_type = type,
                          .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
        struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };

        req.body.ifi_family = AF_UNSPEC;
        return sendto(l->fd, &req, sizeof(req), 0, (struct sockaddr *)&kernel, sizeof(kernel)) < 0 ? -errno
                                                                                                   : 0;
}

static void start_dump(struct netlink_monitor *l, enum netlink_dump_phase phase)
{
        /* One dump runs at a time, and links come before addresses. */
        assert(l->dump == (phase == DUMP_LINKS ? DUMP_NONE : DUMP_LINKS));
        if (phase == DUMP_LINKS) {
                l->needs_dump = l->messages_lost = false;
                linktab_mark(l->tab);
        }
        l->dump = phase;
        if (request_dump(l, phase == DUMP_LINKS ? RTM_GETLINK : RTM_GETADDR) < 0)
                schedule_dump_retry(l);
}

static void on_timer(uv_timer_t *t)
{
        struct netlink_monitor *l = container_of(t, struct netlink_monitor, timer);

        if (!l->closer.closing && l->dump == DUMP_NONE)
                start_dump(l, DUMP_LINKS);
}

/* Handles the end of a dump phase. Returns true if the table is now complete and on_change must be called. */
static bool dump_done(struct netlink_monitor *l)
{
        if (l->dump == DUMP_LINKS && !l->needs_dump) {
                start_dump(l, DUMP_ADDRS);
                return false;
        }
        if (l->needs_dump) {
                schedule_dump_retry(l);
                return false;
        }
        l->dump = DUMP_NONE;
        (void)linktab_sweep(l->tab);
        l->ready = true;
        return true;
}

/* Applies the datagram in l->bytes, and advances the dump. Returns true if on_change must be called. */
static bool apply_datagram(struct netlink_monitor *l, size_t len)
{
        struct linktab_result result;
        bool changed;

        linktab_apply(l->tab, l->bytes, len, &result);
        l->needs_dump |= result.needs_dump;
        changed = result.changed && l->ready;
        if (l->dump == DUMP_NONE)
                return changed;
        if (result.error < 0)
                schedule_dump_retry(l);
        else if (result.dump_done)
                changed |= dump_done(l);
        return changed;
}

/* Receives and applies one datagram. Returns -EAGAIN if none is waiting. */
static int receive(struct netlink_monitor *l, bool *changed)
{
        struct sockaddr_nl from = { .nl_family = AF_NETLINK };
        struct iovec iov = { l->bytes, sizeof(l->bytes) };
        struct msghdr msg = {
                .msg_name = &from, .msg_namelen = sizeof(from), .msg_iov = &iov, .msg_iovlen = 1
        };
        ssize_t len = recvmsg(l->fd, &msg, MSG_DONTWAIT);

        if (len < 0 && (errno == EAGAIN || errno == EINTR))
                return -EAGAIN;
        if (len < 0 || (msg.msg_flags & MSG_TRUNC)) {
                /* ENOBUFS or truncation means that messages were lost. */
                l->needs_dump = l->messages_lost = true;
                return 0;
        }
        if (from.nl_pid != 0) /* accept messages from the kernel only */
                return 0;
        *changed |= apply_datagram(l, (size_t)len);
        return 0;
}

static void on_readable(uv_poll_t *p, int status, int)
{
        struct netlink_monitor *l = container_of(p, struct netlink_monitor, poll);
        uint64_t until_ns = uv_hrtime() + BATCH_TIME_MAX_MS * 1000000u;
        bool changed = false;

        if (l->closer.closing)
                return;
        if (status < 0) {
                /* libuv stops polling on a socket error. Here the error is ENOBUFS, and the next read clears
                 * it. */
                l->needs_dump = l->messages_lost = true;
                (void)uv_poll_start(&l->poll, UV_READABLE, on_readable);
        }
        for (unsigned i = 0; i < (l->dump == DUMP_ADDRS ? BATCH_ADDRS : BATCH) && uv_hrtime() < until_ns;
                i++) {
                if (receive(l, &changed) == 0)
                        continue;
                if (!l->messages_lost || l->dump != DUMP_NONE || uv_is_active((uv_handle_t *)&l->timer))
                        break;
                start_dump(l, DUMP_LINKS); /* The kernel produces the dump as fast as this loop reads it. */
        }
        if (l->needs_dump && l->dump == DUMP_NONE && !uv_is_active((uv_handle_t *)&l->timer))
                schedule_dump_retry(l);
        if (changed) {
                linktab_propagate_notify(l->tab);
                l->on_change(l->ctx);
        }
}

static struct netlink_monitor *monitor_free(struct netlink_monitor *l)
{
        if (!l)
                return nullptr;
        if (l->fd >= 0)
                (void)close(l->fd); /* a failure cannot be handled */
        (void)linktab_free(l->tab);
        free(l);
        return nullptr;
}
DEFINE_CLEANUP(struct netlink_monitor, monitor_free);

static void destroy(void *object)
{
        (void)monitor_free(object);
}

int netlink_monitor_new(
        struct netlink_monitor **ret, uv_loop_t *loop, void (*on_change)(void *ctx), void *ctx, struct err *e)
{
        CLEANUP(monitor_freep) struct netlink_monitor *l = xcalloc(1, sizeof(*l));
        struct sockaddr_nl local = { .nl_family = AF_NETLINK,
                .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR };
        int r;

        l->tab = linktab_new();
        l->on_change = on_change;
        l->ctx = ctx;
        l->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
        if (l->fd < 0 || bind(l->fd, (struct sockaddr *)&local, sizeof(local)) < 0) {
                r = -errno;
                return err_set(e, r, "cannot watch the interfaces (rtnetlink): %s", err_name(r));
        }
        r = uv_poll_init(loop, &l->poll, l->fd);
        if (r < 0)
                return err_set(e, r, "cannot watch the interfaces: %s", err_name(r));
        (void)uv_timer_init(loop, &l->timer); /* cannot fail */
        closer_init(&l->closer, destroy, l);
        (void)uv_poll_start(&l->poll, UV_READABLE, on_readable); /* fails only for a closing handle */
        start_dump(l, DUMP_LINKS);
        *ret = TAKE(l);
        return 0;
}

void netlink_monitor_close(struct netlink_monitor *l, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&l->closer, closed, ctx))
                return;
        closer_close_handle(&l->closer, &l->poll);
        closer_close_last(&l->closer, &l->timer);
}

/* ---- Route lookups (without a monitor) ---- */

/* Returns the socket, or -errno. */
static int open_lookup_socket(void)
{
        const struct sockaddr_nl kernel = { .nl_family = AF_NETLINK };
        const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
        int r;

        if (fd < 0)
                return -errno;
        if (connect(fd, (const struct sockaddr *)&kernel, sizeof(kernel)) == 0)
                return fd;
        r = -errno;
        (void)close(fd); /* a failure cannot be handled */
        return r;
}

static struct linktab_route look_up(int fd, const struct ip *ip)
{
        const unsigned ip_len = ip_bits(ip) / 8;
        struct {
                struct nlmsghdr h;
                struct rtmsg body;
                struct rtattr to;
                uint8_t ip[16];
        } req = { .h = { .nlmsg_len = (uint32_t)(sizeof(req) - sizeof(req.ip) + ip_len),
                          .nlmsg_type = RTM_GETROUTE,
                          .nlmsg_flags = NLM_F_REQUEST },
                .body = { .rtm_family = ip->family == IP_V4 ? AF_INET : AF_INET6,
                        .rtm_dst_len = (uint8_t)ip_bits(ip),
                        .rtm_flags = RTM_F_FIB_MATCH },
                .to = { .rta_len = (uint16_t)RTA_LENGTH(ip_len), .rta_type = RTA_DST } };
        uint8_t bytes[2048];
        ssize_t len;

        memcpy(req.ip, ip->b, ip_len);
        /* The kernel queues the response before send() returns. */
        len = send(fd, &req, req.h.nlmsg_len, 0) < 0 ? 0 : recv(fd, bytes, sizeof(bytes), 0);
        return linktab_parse_route(bytes, len > 0 ? (size_t)len : 0);
}

int netlink_find_local(unsigned *ret, const struct ip *ips, size_t n)
{
        const int fd = open_lookup_socket();

        if (fd < 0)
                return fd;
        for (size_t i = 0; i < n; i++) {
                const struct linktab_route route = look_up(fd, &ips[i]);

                ret[i] = route.type == RTN_LOCAL ? route.ifindex : 0;
        }
        (void)close(fd); /* a failure cannot be handled */
        return 0;
}

/* Returns an address of the prefix. @sample fills the highest host bits, so that the addresses are far apart. */
static struct ip sample_address(const struct ip_prefix *prefix, unsigned sample)
{
        struct ip ip = prefix->ip;

        for (unsigned bit = prefix->len; bit < ip_bits(&ip); bit++, sample >>= 1)
                if (sample & 1)
                        ip.b[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
        return ip;
}

/* The kernel looks up only single addresses. One may be local, as IPVS makes every VIP, or have a route of its own. So
 * the least specific route of several addresses counts. */
unsigned netlink_find_route(const struct ip_prefix *prefix)
{
        struct linktab_route best = { .prefix_len = UINT_MAX };
        const int fd = open_lookup_socket();

        if (fd < 0)
                return 0;
        for (unsigned i = 0; i < ROUTE_SAMPLES && best.prefix_len > prefix->len; i++) {
                const struct ip ip = sample_address(prefix, i);
                const struct linktab_route route = look_up(fd, &ip);
                const bool is_better = route.type == RTN_UNICAST && route.prefix_len < best.prefix_len;

                if (is_better)
                        best = route;
        }
        (void)close(fd); /* a failure cannot be handled */
        return best.ifindex;
}
