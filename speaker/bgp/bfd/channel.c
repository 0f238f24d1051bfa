/* SPDX-License-Identifier: Apache-2.0 */
/* Implements channel.h. */
#include "speaker/bgp/bfd/channel.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/bgp/net/socket_address.h"

/* RFC 5881 section 4 */
constexpr unsigned SOURCE_PORT_MIN = 49152;
constexpr unsigned SOURCE_PORTS = 16384;

struct bfd_listener {
        struct bfd_endpoint at;
        struct datagram_reader *reader;
        LIST_HEAD(, bfd_channel) channels;
        LIST_ENTRY(bfd_listener) of_loop;
};

static bool endpoint_equal(const struct bfd_endpoint *a, const struct bfd_endpoint *b)
{
        return ip_equal(&a->ip, &b->ip) && a->port == b->port && a->device_ifindex == b->device_ifindex;
}

static int open_socket(const struct bfd_target *t)
{
        return datagram_open(t->peer.family, IPPROTO_UDP, t->device);
}

/* Connecting a UDP socket makes the kernel choose the source address, and sends nothing. */
static int ask_kernel_for_source(struct ip *ret, const struct bfd_target *t)
{
        union socket_address address = socket_address_of(&t->peer, bfd_control_port(t->multihop));
        socklen_t len = sizeof(address);
        CLEANUP(datagram_close) int fd = open_socket(t);

        if (fd < 0)
                return fd;
        if (connect(fd, &address.any, len) < 0)
                return -errno;
        if (getsockname(fd, &address.any, &len) < 0)
                return -errno;
        *ret = socket_address_ip(&address);
        return 0;
}

static int find_local_endpoint(struct bfd_endpoint *ret, const struct bfd_target *t)
{
        *ret = (struct bfd_endpoint){
                .ip = t->source,
                .port = bfd_control_port(t->multihop),
                .device_ifindex = t->device[0] ? if_nametoindex(t->device) : 0,
        };
        return t->source.family == IP_NONE ? ask_kernel_for_source(&ret->ip, t) : 0;
}

/* Returns a socket on the channel's local address, or -errno. SO_REUSEADDR stays off, because with it the
 * speaker would take the packets of another BFD daemon. */
static int open_port(const struct bfd_channel *c, uint16_t port)
{
        int fd = open_socket(&c->target);
        int r;

        if (fd < 0)
                return fd;
        r = datagram_bind(fd, &c->local.ip, port);
        if (r < 0) {
                datagram_close(&fd);
                return r;
        }
        return fd;
}

/* A session must keep its source port. The search starts at a hash, so the next speaker finds the same. */
static int open_source_port(const struct bfd_channel *c)
{
        const uint32_t first = ip_hash(&c->target.peer) % SOURCE_PORTS;
        int fd = -EADDRINUSE;

        for (uint32_t i = 0; i < SOURCE_PORTS && fd == -EADDRINUSE; i++)
                fd = open_port(c, (uint16_t)(SOURCE_PORT_MIN + (first + i) % SOURCE_PORTS));
        return fd;
}

static void deliver(void *ctx, const struct datagram *d)
{
        struct bfd_listener *l = ctx;
        struct bfd_channel *c;

        LIST_FOREACH (c, &l->channels, of_listener)
                c->on_datagram(c->ctx, d);
}

static struct bfd_listener *find_listener(const struct bfd_channel *c)
{
        struct bfd_listener *l;

        LIST_FOREACH (l, c->listeners, of_loop)
                if (endpoint_equal(&l->at, &c->local))
                        return l;
        return nullptr;
}

static int join_listener(struct bfd_channel *c)
{
        struct bfd_listener *l = find_listener(c);

        if (!l) {
                const int fd = open_port(c, c->local.port);

                if (fd < 0)
                        return fd;
                l = xcalloc(1, sizeof(*l));
                l->at = c->local;
                l->reader = datagram_reader_new(c->loop, fd, deliver, l);
                LIST_INSERT_HEAD(c->listeners, l, of_loop);
        }
        LIST_INSERT_HEAD(&l->channels, c, of_listener);
        c->listener = l;
        return 0;
}

void bfd_channel_close(struct bfd_channel *c)
{
        struct bfd_listener *l = TAKE(c->listener);

        if (!l)
                return;
        datagram_close(&c->send_fd);
        LIST_REMOVE(c, of_listener);
        if (!LIST_EMPTY(&l->channels))
                return;
        LIST_REMOVE(l, of_loop);
        (void)datagram_reader_free(l->reader);
        free(l);
}

int bfd_channel_open(struct bfd_channel *c)
{
        struct bfd_endpoint local;
        int r = find_local_endpoint(&local, &c->target);
        const bool is_current = c->listener && endpoint_equal(&local, &c->local);

        if (is_current)
                return 0;
        bfd_channel_close(c);
        if (r < 0)
                return r;
        c->local = local;
        c->send_fd = open_source_port(c);
        if (c->send_fd < 0)
                return c->send_fd;
        r = join_listener(c);
        if (r < 0)
                datagram_close(&c->send_fd);
        return r;
}

bool bfd_channel_serves(const struct bfd_channel *c, const struct bfd_target *target)
{
        const struct bfd_target *own = &c->target;
        const bool has_same_peer = ip_equal(&own->peer, &target->peer) && own->multihop == target->multihop &&
                strcmp(own->device, target->device) == 0;
        struct bfd_endpoint a, b;

        if (!has_same_peer)
                return false;
        if (ip_equal(&own->source, &target->source))
                return true;
        /* One target may name the source address that the kernel chooses for the other. */
        return find_local_endpoint(&a, own) == 0 && find_local_endpoint(&b, target) == 0 &&
                endpoint_equal(&a, &b);
}

int bfd_channel_send(const struct bfd_channel *c, const struct bfd_packet *p)
{
        uint8_t bytes[BFD_PACKET_LEN];

        if (!c->listener)
                return -ENOTCONN;
        bfd_packet_build(bytes, p);
        return datagram_send(c->send_fd, &c->target.peer, c->local.port, bytes, sizeof(bytes));
}

void bfd_channel_drain(const struct bfd_channel *c)
{
        if (c->listener)
                datagram_reader_drain(c->listener->reader);
}
