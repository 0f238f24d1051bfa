/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tcp_client - a raw TCP or TLS client on loopback. The client runs the loop of the server under test in the
 * same thread, so a test controls every interleaving. Any wait longer than 20 s fails the test. */
#include <openssl/ssl.h>
#include <uv.h>

#include "common/base/buf.h"

struct tcp_client {
        uv_loop_t *loop;
        int fd; /* -1 after closing. */
        SSL *ssl;
        struct buf in; /* Received bytes that have not been consumed yet. */
        bool eof; /* The server closed or reset the connection. */
};

struct tcp_client_tls { /* Client TLS settings. Zero values select OpenSSL's defaults. */
        int max_version;
        const char *alpn; /* A single ALPN protocol name. */
        const char *ciphers;
};

void tcp_client_open(struct tcp_client *c, uv_loop_t *loop, uint16_t port);
/* Performs the TLS handshake. Returns false if the server rejects the handshake. */
bool tcp_client_handshake(struct tcp_client *c, const struct tcp_client_tls *tls);
void tcp_client_send(struct tcp_client *c, const char *bytes, size_t len);
void tcp_client_send_text(struct tcp_client *c, const char *text);
/* Runs the loop until a complete response has arrived, according to its Content-Length. If @head is true, no
 * body is expected. Returns the response as a NUL-terminated string that the caller frees, or nullptr if the
 * connection ended first. */
char *tcp_client_read_response(struct tcp_client *c, bool head);
/* Sends @text and asserts that the response starts with "HTTP/1.1 <status>" and has exactly @body (nullptr
 * accepts any body). A nullptr @text means that a HEAD request has already been sent. */
void tcp_client_expect(struct tcp_client *c, const char *text, int status, const char *body);
/* Runs the loop until the server has closed the connection. */
void tcp_client_wait_closed(struct tcp_client *c);
void tcp_client_close(struct tcp_client *c); /* Idempotent. */

/* Runs one loop iteration and reads any data that has arrived for @c. */
void tcp_client_poll(struct tcp_client *c);
/* Runs the loop until @done(@ctx) returns true. */
void tcp_client_run_until(uv_loop_t *loop, bool (*done)(void *ctx), void *ctx);
