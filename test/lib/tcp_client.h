/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tcp_client - a raw TCP or TLS client on loopback. The client runs the loop of the server under test in the
 * same thread, so a test controls every interleaving. Any wait longer than 20 s fails the test. */
#include <openssl/ssl.h>
#include <uv.h>

#include "common/base/buf.h"

struct client {
        uv_loop_t *loop;
        int fd; /* -1 after closing. */
        SSL *ssl;
        struct buf in; /* Received bytes that have not been consumed yet. */
        bool eof; /* The server closed or reset the connection. */
};

struct client_tls { /* Client TLS settings. Zero values select OpenSSL's defaults. */
        int max_version;
        const char *alpn; /* A single ALPN protocol name. */
        const char *ciphers;
};

void client_open(struct client *c, uv_loop_t *loop, uint16_t port);
/* Performs the TLS handshake. Returns false if the server rejects the handshake. */
bool client_handshake(struct client *c, const struct client_tls *tls);
void client_send(struct client *c, const char *bytes, size_t len);
void client_say(struct client *c, const char *text);
/* Runs the loop until a complete response has arrived, according to its Content-Length. If @head is true, no
 * body is expected. Returns the response as a NUL-terminated string that the caller frees, or NULL if the
 * connection ended first. */
char *client_response(struct client *c, bool head);
/* Sends @text and asserts that the response starts with "HTTP/1.1 <status>" and has exactly @body (NULL
 * accepts any body). A NULL @text means that a HEAD request has already been sent. */
void client_expect(struct client *c, const char *text, int status, const char *body);
/* Runs the loop until the server has closed the connection. */
void client_wait_closed(struct client *c);
void client_close(struct client *c); /* Idempotent. */

/* Runs one loop iteration and reads any data that has arrived for @c. */
void client_pump(struct client *c);
/* Runs the loop until @done(@ctx) returns true. */
void client_run_until(uv_loop_t *loop, bool (*done)(void *ctx), void *ctx);
