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

#define OWNER_BIG ((size_t)1024 * 1024)
#define GET(path) "GET " path " HTTP/1.1\r\nHost: x\r\n\r\n"

struct owner {
        uv_loop_t loop;
        struct http_server *s;
        struct metrics *reg;
        struct http_server_request *waiting[64];
        unsigned n_waiting, n_requests, n_gone, n_closed;
        bool close_in_request, close_in_gone;
        char *big;
};

/* Starts the server, on 127.0.0.1 unless @conf has an address. The fixture replaces the callbacks in
 * @conf. */
void owner_start(struct owner *o, struct http_server_conf conf);
/* Starts the server with a self-signed certificate. */
void owner_start_tls(struct owner *o, struct http_server_conf conf, struct http_server_tls tls);
/* Closes the server if it is still open, runs the loop until it ends, and asserts that no request or handle
 * remains. */
void owner_stop(struct owner *o);
void owner_answer(struct owner *o); /* Replies to all pending requests. */
/* Sends @request, such as GET("/big"), and runs @iterations loop iterations without reading. Then reads the
 * large response and verifies it. */
void owner_read_big(struct owner *o, struct client *c, const char *before, size_t turns);

void owner_on_request(void *ctx, struct http_server_request *r);
void owner_on_closed(void *ctx);
bool owner_one_waits(void *ctx); /* This function and the next are predicates for tcp_client_run_until(). */
bool owner_one_is_gone(void *ctx);

/* Returns the value of one of the server's counters. @label is NULL for a counter without labels. */
double owner_counted(struct owner *o, const char *family, const char *label, const char *value);
double owner_dropped(struct owner *o, const char *reason);

struct pair { /* A self-signed certificate and its key, as PEM. */
        char *cert, *key;
};
struct pair pair_new(void);
void pair_free(struct pair *p);
