/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fake_http - an HTTP/1.1 server on 127.0.0.1 that runs in the test's own event loop and misbehaves on
 * demand: it can truncate, stall, reset or send garbage. The server knows nothing about Kubernetes; test/lab
 * exercises a real API server. */
#include <uv.h>

#include "common/base/base.h"
#include "common/base/buf.h"

/* The API server's message for a missing RBAC permission, escaped for use in JSON. */
#define FAKE_RBAC_DENIAL "things is forbidden: User \\\"u\\\" cannot do that"

struct fake_http;
/* Valid until fake_http_close(), even after the client has disconnected; responses are then discarded. */
struct fake_conn;

struct fake_request { /* All pointers are valid only during the handler call. */
        const char *method;
        const char *target; /* Path and query. */
        const char *headers; /* All request headers, as sent. */
        const char *body; /* NUL-terminated. */
        size_t body_len;
};

/* Called for each request. The handler may respond immediately, later or never. */
typedef void (*fake_handler)(void *ctx, struct fake_conn *c, const struct fake_request *req);

/* Aborts the test on failure. */
struct fake_http *fake_http_new(uv_loop_t *loop, fake_handler handler, void *ctx);
/* Closes all connections. The memory is freed once the loop has run. */
void fake_http_close(struct fake_http *f);
const char *fake_http_url(const struct fake_http *f); /* Returns "http://127.0.0.1:port". */
unsigned fake_http_requests(const struct fake_http *f); /* Number of requests received so far. */
unsigned fake_http_connections(const struct fake_http *f); /* Number of connections accepted so far. */
/* Number of connections that the client currently has open. */
unsigned fake_http_open_connections(const struct fake_http *f);
/* While @frozen is true, connections are accepted but nothing is read or answered, as if the server process
 * were stopped. */
void fake_http_freeze(struct fake_http *f, bool frozen);

/* Sends a complete response. @headers holds extra header lines, each ending in "\r\n", and may be "". */
void fake_reply(struct fake_conn *c, int status, const char *headers, const char *body);
/* To send a chunked response (RFC 9112 section 7.1), call fake_begin(), any number of fake_chunk(), and
 * fake_end(). */
void fake_begin(struct fake_conn *c, int status, const char *headers);
void fake_chunk(struct fake_conn *c, const char *text);
void fake_chunk_n(struct fake_conn *c, const char *bytes, size_t len);
void fake_end(struct fake_conn *c);
/* Sends arbitrary bytes without HTTP framing. */
void fake_raw(struct fake_conn *c, const char *bytes, size_t len);
void fake_hang_up(struct fake_conn *c); /* Closes the connection with a TCP FIN. */
void fake_reset(struct fake_conn *c); /* Closes the connection with a TCP RST. */

/* Runs the loop until @cond is true. Returns false if that has not happened after 20 s. */
bool fake_run_until(uv_loop_t *loop, bool (*cond)(void *ctx), void *ctx);
/* Runs the loop for about @ms milliseconds. */
void fake_run_for(uv_loop_t *loop, unsigned ms);
/* Runs the loop until all handles are closed, then closes the loop. Aborts the test if a handle is still open
 * after 20 s. */
void fake_finish_loop(uv_loop_t *loop);
