/* SPDX-License-Identifier: Apache-2.0 */
/* Implements datagram_reader.h. uv_udp_t cannot be used, because it does not report the TTL. */
#include "speaker/bgp/net/datagram_reader.h"

#include <stdlib.h>

#include "common/base/alloc.h"

/* A flood must not keep the loop from its timers. A receive buffer of the default size holds fewer. */
constexpr int DRAIN_MAX = 512;

struct datagram_reader {
        uv_poll_t poll;
        int fd;
        datagram_fn *on_datagram;
        void *ctx;
};

void datagram_reader_drain(struct datagram_reader *r)
{
        struct datagram d;

        for (int i = 0; i < DRAIN_MAX && datagram_receive(r->fd, &d) == 0; i++)
                r->on_datagram(r->ctx, &d);
}

/* The socket is not connected, so the kernel reports no errors on it. */
static void on_readable(uv_poll_t *poll, int, int)
{
        datagram_reader_drain(container_of(poll, struct datagram_reader, poll));
}

struct datagram_reader *datagram_reader_new(uv_loop_t *loop, int fd, datagram_fn *on_datagram, void *ctx)
{
        struct datagram_reader *r = xmalloc(sizeof(*r));

        *r = (struct datagram_reader){ .fd = fd, .on_datagram = on_datagram, .ctx = ctx };
        if (uv_poll_init(loop, &r->poll, fd) < 0)
                alloc_failed(); /* epoll refuses a new socket only for lack of memory. */
        (void)uv_poll_start(&r->poll, UV_READABLE, on_readable);
        return r;
}

static void on_closed(uv_handle_t *poll)
{
        free(container_of(poll, struct datagram_reader, poll));
}

struct datagram_reader *datagram_reader_free(struct datagram_reader *r)
{
        if (r) {
                uv_close((uv_handle_t *)&r->poll, on_closed);
                datagram_close(&r->fd);
        }
        return nullptr;
}
