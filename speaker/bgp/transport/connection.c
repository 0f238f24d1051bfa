/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, writes and closes one TCP connection. */
#include "speaker/bgp/transport/connection.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "speaker/bgp/transport/tcp.h"

constexpr int READ_SIZE = 32768;
constexpr int LINGER_STEP_MS = 250;
constexpr int LINGER_MS = 10000;
constexpr int EXIT_LINGER_MS = 1000;

enum bgp_connection_phase { CONNECTING, OPEN, BROKEN, LINGERING };

struct bgp_connection {
        struct bgp_context *context;
        const struct bgp_connection_ops *ops;
        void *ctx;

        enum bgp_connection_phase phase;
        int fd;
        struct buf output;
        size_t written; /* The part of @output that the socket has taken. */
        bool is_drained;
        uint64_t lingering_since;

        uv_poll_t poll;
        uv_timer_t linger;
        struct closer closer;
};

static void on_poll(uv_poll_t *poll, int status, int events);

static void destroy(void *object)
{
        struct bgp_connection *c = object;

        (void)close(c->fd);
        buf_fini(&c->output);
        free(c);
}

static void finish(struct bgp_connection *c)
{
        if (!closer_begin(&c->closer, closer_unref, &c->context->closer))
                return;
        closer_close_handle(&c->closer, &c->poll);
        closer_close_last(&c->closer, &c->linger);
}

static void watch(struct bgp_connection *c)
{
        if (!c->closer.closing)
                (void)uv_poll_start(
                        &c->poll, c->is_drained ? UV_READABLE : UV_READABLE | UV_WRITABLE, on_poll);
}

/* Leaves errors to the reading side, which first delivers the NOTIFICATION that may explain them. */
static void write_output(struct bgp_connection *c)
{
        ssize_t n = send(c->fd, c->output.p + c->written, c->output.len - c->written, MSG_NOSIGNAL);

        if (n > 0)
                c->written += (size_t)n;
        if (c->written < c->output.len)
                return;
        buf_fini(&c->output);
        c->written = 0;
}

static void fail(struct bgp_connection *c, int error)
{
        if (c->phase == LINGERING) {
                finish(c);
                return;
        }
        c->phase = BROKEN;
        c->ops->failed(c->ctx, error);
        assert(c->closer.closing);
}

static void on_connect_done(struct bgp_connection *c)
{
        int r = bgp_tcp_connect_result(c->fd);

        if (r < 0) {
                fail(c, r);
                return;
        }
        c->phase = OPEN;
        c->is_drained = true;
        c->ops->connected(c->ctx);
}

static void on_readable(struct bgp_connection *c)
{
        uint8_t data[READ_SIZE];
        ssize_t n = read(c->fd, data, sizeof(data));
        int error = n < 0 ? -errno : 0;

        if (error == -EAGAIN)
                return;
        if (n <= 0)
                fail(c, error);
        else if (c->phase == OPEN)
                c->ops->received(c->ctx, data, (size_t)n);
}

static void on_writable(struct bgp_connection *c)
{
        if (c->output.len > 0) {
                write_output(c);
                return;
        }
        c->is_drained = true;
        if (c->phase == OPEN)
                c->ops->drained(c->ctx);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
        struct bgp_connection *c = container_of(poll, struct bgp_connection, poll);
        bool has_input_or_error = status < 0 || (events & UV_READABLE);

        if (c->phase == CONNECTING) {
                on_connect_done(c);
        } else {
                if (events & UV_WRITABLE)
                        on_writable(c);
                if (has_input_or_error)
                        on_readable(c);
        }
        watch(c); /* libuv stops polling at an error, when input may still be unread. */
}

static void send_fin(struct bgp_connection *c)
{
        if (c->output.len == 0)
                (void)shutdown(c->fd, SHUT_WR);
}

/* After a NOTIFICATION, the FIN waits for the first step. A router that gets it together with a Cease may notice it first, and then keeps
 * the routes for a graceful restart. */
static void on_linger(uv_timer_t *timer)
{
        struct bgp_connection *c = container_of(timer, struct bgp_connection, linger);
        uint64_t limit = c->context->closer.closing ? EXIT_LINGER_MS : LINGER_MS;

        if (uv_now(timer->loop) - c->lingering_since >= limit)
                finish(c);
        else
                send_fin(c);
}

int bgp_connection_new(struct bgp_connection **ret, struct bgp_context *context, int fd,
        const struct bgp_connection_ops *ops, void *ctx)
{
        struct bgp_connection *c = xmalloc(sizeof(*c));
        int r;

        *c = (struct bgp_connection){ .context = context, .ops = ops, .ctx = ctx, .fd = fd };
        r = uv_poll_init(context->loop, &c->poll, fd);
        if (r < 0) {
                destroy(c);
                return r;
        }
        (void)uv_timer_init(context->loop, &c->linger);
        closer_init(&c->closer, destroy, c);
        watch(c);
        *ret = c;
        return 0;
}

void bgp_connection_close(struct bgp_connection *c, const struct buf *notification)
{
        (void)closer_ref(&c->context->closer);
        if (c->phase != OPEN) {
                finish(c);
                return;
        }
        c->phase = LINGERING;
        c->lingering_since = uv_now(c->context->loop);
        bgp_tcp_allow_backlog(c->fd); /* The kernel goes on sending after the process has exited. */
        bgp_connection_send(c, notification);
        if (notification->len == 0)
                send_fin(c);
        (void)uv_timer_start(&c->linger, on_linger, LINGER_STEP_MS, LINGER_STEP_MS);
}

int bgp_connection_fd(const struct bgp_connection *c)
{
        return c->fd;
}

bool bgp_connection_is_drained(const struct bgp_connection *c)
{
        return c->is_drained;
}

void bgp_connection_send(struct bgp_connection *c, const struct buf *data)
{
        if (data->len == 0)
                return;
        buf_add(&c->output, data->p, data->len);
        c->is_drained = false;
        write_output(c);
        watch(c);
}
