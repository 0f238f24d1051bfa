/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* http_handler - a test fixture that runs an HTTP server with a simple request handler.
 *
 * By default the response repeats the request as "METHOD /path?query [token] body". These paths are special:
 * - "/big" returns HTTP_HANDLER_BIG_SIZE letters.
 * - "/taken" returns the same letters through http_server_reply_take().
 * - "/later" gets a reply when the test calls http_handler_reply_all().
 * - "/never" is for requests that the test leaves without a reply. */
#include "common/http/server.h"
#include "test/lib/tcp_client.h"

constexpr size_t HTTP_HANDLER_BIG_SIZE = 1024 * 1024;
#define GET(path) "GET " path " HTTP/1.1\r\nHost: x\r\n\r\n"

struct http_handler {
        uv_loop_t loop;
        struct http_server *s;
        struct metrics *reg;
        struct http_server_request *pending[64];
        unsigned n_pending, n_requests, n_aborted, n_closed;
        bool close_in_request, close_in_abort;
        char *big;
};

/* Starts the server, on 127.0.0.1 unless @conf has an address. The fixture replaces the callbacks in
 * @conf. */
void http_handler_start(struct http_handler *h, struct http_server_conf conf);
/* Starts the server with a self-signed certificate. */
void http_handler_start_tls(struct http_handler *h, struct http_server_conf conf, struct http_server_tls tls);
/* Closes the server if it is still open, runs the loop until it ends, and asserts that no request or handle
 * remains. */
void http_handler_stop(struct http_handler *h);
void http_handler_reply_all(struct http_handler *h); /* Replies to all pending requests. */
/* Sends @request, such as GET("/big"), and runs @iterations loop iterations without reading. Then reads the
 * large response and verifies it. */
void http_handler_read_big(
        struct http_handler *h, struct tcp_client *c, const char *request, size_t iterations);

void http_handler_on_request(void *ctx, struct http_server_request *r);
void http_handler_on_closed(void *ctx);
/* Predicates for tcp_client_run_until(). */
bool http_handler_one_pending(void *ctx);
bool http_handler_one_aborted(void *ctx);

/* Returns the value of one of the server's counters. @label is nullptr for a counter without labels. */
double http_handler_counter(struct http_handler *h, const char *family, const char *label, const char *value);
double http_handler_dropped(struct http_handler *h, const char *reason);

struct http_handler_keypair { /* A self-signed certificate and its key, as PEM. */
        char *cert, *key;
};
struct http_handler_keypair http_handler_keypair_new(void);
void http_handler_keypair_free(struct http_handler_keypair *p);
