/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the state of the HTTP server and its connections, shared by the server*.c files.
 *
 * The files of this folder form layers. A file calls only files on the lines below its own:
 *
 *     telemetry.c                       health and metrics endpoints
 *     server.c, authz.c                 listener, limits and timer; bearer token checks
 *     server_conn.c, server_cert.c      one connection; the certificate in use
 *     parser.c, tlsctx.c, tlsopt.c      HTTP syntax, OpenSSL contexts and TLS flags */
#include <openssl/ssl.h>
#include <sys/queue.h>

#include "common/http/parser.h"
#include "common/http/server.h"
#include "common/http/tlsctx.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

enum http_server_drop_reason {
        HTTP_DROP_EVICTED,
        HTTP_DROP_REFUSED,
        HTTP_DROP_TIMEOUT,
        HTTP_DROP_TLS,
        HTTP_DROP_MALFORMED,
        HTTP_N_DROPS
};

enum http_server_conn_state {
        HTTP_CONN_HANDSHAKE, /* The TLS handshake is in progress. */
        HTTP_CONN_HEAD, /* Idle between requests, or receiving a head (request line and header fields). */
        HTTP_CONN_BODY,
        HTTP_CONN_HANDLING, /* The handler has the request and has not replied yet. */
        HTTP_CONN_WRITING,
        /* The last response is sent. The connection waits for the client to close, because a TCP reset could
         * destroy the response before the client reads it. */
        HTTP_CONN_LINGER,
};

/* Bytes of the input buffer that remain for body data after the longest possible head. */
constexpr int HTTP_CONN_BODY_WINDOW = 4096;

TAILQ_HEAD(http_server_conn_list, http_server_request);

/* A connection together with the single request that is in progress on the connection. */
struct http_server_request {
        /* Entry in http_server.conns; removed when the connection starts closing. */
        TAILQ_ENTRY(http_server_request) link;
        struct http_server *s;
        uv_poll_t poll;
        int fd;
        SSL *ssl; /* nullptr for plain HTTP. */
        enum http_server_conn_state state;
        bool closing;
        bool running; /* conn_run() is on the call stack. */
        bool keep_alive; /* The connection stays open after the current response. */
        bool is_head_method; /* The method is HEAD, so the response has no body. */
        /* The event (UV_READABLE or UV_WRITABLE) that the last blocked socket or TLS operation needs in order
         * to continue, and the event that is currently being polled. */
        int wanted_events, polled_events;
        uint64_t deadline_ms;
        /* Input buffer of HTTP_HEAD_MAX + HTTP_CONN_BODY_WINDOW bytes: the head, followed by a window that is
         * reused for each piece of the body. Allocated only while there is input. */
        char *in;
        /* Bytes in the input buffer, bytes of the head, and bytes consumed so far. */
        size_t in_len, head_len, in_pos;
        size_t scanned; /* Input bytes that have been searched for the end of the head. */
        struct http_head head;
        struct http_chunks chunks;
        struct buf body, out;
        size_t n_buffered; /* Bytes of the request body or, once that is handled, of the response. */
        struct buf out_body; /* Response body from http_server_reply_take(), sent after @out. */
        size_t out_pos; /* Bytes of @out that have been sent. */
        void *user_data;
};

struct http_server {
        uv_loop_t *loop;
        uv_poll_t listener;
        /* Timer for connection deadlines and certificate checks. Runs while there are connections or
         * certificate files, or while the listener is paused. */
        uv_timer_t tick;
        int fd;
        uint16_t port;
        bool paused; /* File descriptors ran out; accepting resumes at the next tick. */
        unsigned max_connections, request_timeout_ms;
        /* total_body is the sum of the connections' n_buffered. */
        size_t max_body, max_total_body, total_body;
        void (*on_request)(void *ctx, struct http_server_request *r);
        void (*on_abort)(void *ctx, struct http_server_request *r);
        void *ctx;
        struct closer closer;
        struct http_server_conn_list conns; /* The connection that has been idle longest comes first. */
        unsigned n_conns;
        struct tlsctx_config *tls_config; /* nullptr for plain HTTP. */
        struct tlsctx_stamp stamp; /* Identifies the version of the certificate files in use. */
        SSL_CTX *tls; /* nullptr until a usable certificate has been loaded. */
        int64_t not_before, not_after; /* Validity period of the certificate in use, as Unix times. */
        struct buf tls_error; /* Why the certificate files cannot be used; empty if the files are in use. */
        const char *name;
        bool logged_expired;
        bool checking; /* A worker thread is checking the certificate files. */
        uint64_t next_check_ms;
        struct log_limit read_errors; /* Limits the warnings about unusable certificate files. */
        struct metrics_family *m_responses;
        struct series *m_drops[HTTP_N_DROPS], *m_reads, *m_read_errors, *m_expiry, *m_good;
};

/* ---- server_cert.c ---- */

/* Loads the first certificate. Missing or invalid certificate files are logged, and are not an error. */
int http_server_load_tls(struct http_server *s, const struct http_server_tls *tls, struct err *e);
/* Uses @tls for new connections and takes ownership of @tls. @stamp identifies the files that were loaded. */
void http_server_install_tls(struct http_server *s, SSL_CTX *tls, const struct tlsctx_stamp *stamp);
/* Updates the certificate metrics, and logs one warning when the certificate is outside its validity
 * period. */
void http_server_report_cert_state(struct http_server *s);

/* ---- server_conn.c ---- */

/* Creates a connection for @fd and adds it to the server's list. Takes ownership of @fd, even on failure. */
int http_server_conn_new(struct http_server *s, int fd) MUST_CHECK;
/* Closes a connection; idempotent. @drop is the HTTP_DROP_* reason to count, or -1 for none. */
void http_server_conn_close(struct http_server_request *c, int drop);
/* Handles a connection whose deadline has passed. */
void http_server_conn_expire(struct http_server_request *c);
