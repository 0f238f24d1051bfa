/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* server - a small HTTP(S) server for health probes, metrics and webhooks. The server uses
 * common/http/parser.h and OpenSSL, and must be used only from the thread of the caller's libuv loop.
 *
 * The server limits the number of connections, the head and body sizes, and the time to receive a request, to
 * handle the request and to send the response. At the connection limit, the longest-idle connection is
 * evicted first, then the connection that has been sending its response longest. Connections whose request is
 * being handled are never evicted; if only those remain, new connections are refused.
 *
 * Certificate files are checked every 2 s and reloaded on change, without dropping connections. While the
 * files are unusable, the previous certificate stays in use. If there is no previous certificate (as at
 * startup), connections are refused.
 *
 * Side effect: the whole process ignores SIGPIPE. */
#include <uv.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/runtime/metrics.h"

struct http_server;
struct http_server_request; /* A request that is waiting for its response. */

struct http_server_tls { /* TLS settings. A null string means that the setting is not given. */
        /* Paths of PEM files. If the files are missing or invalid, the server starts serving once they are
         * fixed. */
        const char *cert_file, *key_file;
        const char *cert_pem, *key_pem; /* PEM text, as an alternative to the files. */
        int min_version; /* An OpenSSL constant such as TLS1_2_VERSION; 0 for the default. */
        const char *ciphers; /* OpenSSL cipher list for TLS 1.2; nullptr for the default. */
        const char *groups; /* OpenSSL group list; nullptr for the default. */
};

struct http_server_conf { /* Server settings. http_server_new() copies the struct. */
        const char *address; /* Listen address; "" or nullptr means all IPv4 and IPv6 addresses. */
        uint16_t port; /* 0 picks a free port; see http_server_port(). */
        const struct http_server_tls *tls; /* nullptr for plain HTTP. */
        /* Static name of the certificate in logs and metrics. If nullptr, the per-certificate metrics are not
         * exported. */
        const char *name;
        unsigned max_connections; /* 0 selects the default of 256. */
        size_t max_body; /* Size limit of one request body in bytes; 0 selects 64 KiB. */
        /* Size limit of all buffered request and response bodies together, in bytes; 0 means unlimited. Above the
         * limit, requests with a body over 64 KiB get a 503, and a new response closes the older ones that are not
         * being read. */
        size_t max_total_body;
        /* Time allowed to receive a request, and again to respond to it; 0 selects 10000. */
        unsigned request_timeout_ms;
        /* on_request is called for each complete request. The handler must call http_server_reply() exactly
         * once, immediately or later.
         *
         * on_abort (optional) is called if, before the reply, the client disconnects or half-closes, the
         * request times out (the client then gets a 503), or the server closes. The request must not be
         * replied to after that.
         *
         * Neither callback is ever called from inside an http_server_* function. */
        void (*on_request)(void *ctx, struct http_server_request *r);
        void (*on_abort)(void *ctx, struct http_server_request *r);
        void *ctx;
        struct metrics *reg; /* Metrics registry; may be nullptr. */
};

/* Creates a server. Returns 0 once the server is listening. Otherwise returns a negative code with a message,
 * such as -EADDRINUSE, or -EINVAL if the address is not an IP address. */
int http_server_new(struct http_server **ret, uv_loop_t *loop, const struct http_server_conf *conf,
        struct err *e) MUST_CHECK;
/* Closes all connections, then frees @s and calls @closed (optional) once. Until then, repeated calls do
 * nothing. */
void http_server_close(struct http_server *s, void (*closed)(void *ctx), void *ctx);
uint16_t http_server_port(const struct http_server *s);

enum http_server_cert_state {
        HTTP_SERVER_CERT_GOOD, /* The certificate is valid, or the server uses plain HTTP. */
        /* A certificate is in use, but the files now hold a different one that cannot be loaded. */
        HTTP_SERVER_CERT_STALE,
        HTTP_SERVER_CERT_EXPIRED, /* The certificate in use has expired or is not valid yet. */
        HTTP_SERVER_CERT_NONE, /* There is no certificate, so connections are refused. */
};
/* Returns the state of the certificate. Unless the state is HTTP_SERVER_CERT_GOOD, appends an explanation to
 * @reason. */
enum http_server_cert_state http_server_cert_state(const struct http_server *s, struct buf *reason);
/* Replaces the TLS settings for new connections. Files are read synchronously. Returns 0, or a negative code
 * with a message; missing files are an error here (-ENOENT). On failure the previous settings stay in use. */
int http_server_set_tls(struct http_server *s, const struct http_server_tls *tls, struct err *e) MUST_CHECK;

const char *http_server_method(const struct http_server_request *r);
/* Returns the request path without the query. */
const char *http_server_path(const struct http_server_request *r);
/* Returns the query string, or "" if there is none. */
const char *http_server_query(const struct http_server_request *r);
/* Returns the token from "Authorization: Bearer", or nullptr if absent. */
const char *http_server_bearer(const struct http_server_request *r);
const char *http_server_body(const struct http_server_request *r, size_t *ret_len);
void http_server_set_user_data(struct http_server_request *r, void *user);
void *http_server_user_data(const struct http_server_request *r);
/* Sends the response. @content_type and @body are copied. @r must not be used afterwards. */
void http_server_reply(
        struct http_server_request *r, int status, const char *content_type, const void *body, size_t len);
/* Like http_server_reply(), but takes over the memory of @body, which avoids copying megabytes. @body must
 * satisfy buf_ok() and is empty afterwards. */
void http_server_reply_take(
        struct http_server_request *r, int status, const char *content_type, struct buf *body);
