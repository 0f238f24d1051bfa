/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* connection - moves the bytes of one TCP connection. It reads and writes once in each turn of the loop, so that no
 * router can starve the other sessions or BFD. */
#include "common/base/buf.h"
#include "speaker/bgp/transport/context.h"

struct bgp_connection;

struct bgp_connection_ops { /* Each callback may call any function of this header. */
        void (*connected)(void *ctx);
        void (*received)(void *ctx, const uint8_t *data, size_t len);
        void (*drained)(void *ctx); /* bgp_connection_is_drained() has become true. */
        /* @error is -errno, or 0 for the end of the stream. The callback must close the connection. */
        void (*failed)(void *ctx, int error);
};

/* Takes a socket from bgp_tcp_connect(), even on failure. Returns 0 or -errno. */
int bgp_connection_new(struct bgp_connection **ret, struct bgp_context *context, int fd,
        const struct bgp_connection_ops *ops, void *ctx) MUST_CHECK;
/* Sends @notification, which may be empty, after the queued output. No callback follows.
 * The connection stays open until the router closes its end, because closing a socket with
 * unread input discards the output. The limit is 10 s, or 1 s if the thread exits. */
void bgp_connection_close(struct bgp_connection *c, const struct buf *notification);

int bgp_connection_fd(const struct bgp_connection *c);
bool bgp_connection_is_drained(const struct bgp_connection *c); /* All output has left the node. */
/* Queues what the socket refuses. */
void bgp_connection_send(struct bgp_connection *c, const struct buf *data);
