/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* parser - parses HTTP/1.1 requests and formats response heads (RFC 9112, RFC 9110). A head is the start line
 * plus the header fields. Pure: no I/O, clock or logging.
 *
 * The parser is strict wherever leniency could make two parsers read a request differently. Lines must end in
 * CRLF. Folded fields, whitespace before a colon, a repeated Host or Content-Length, and Content-Length
 * together with Transfer-Encoding are rejected. Upgrade and unknown fields are ignored. */
#include "common/base/buf.h"
#include "common/base/err.h"

/* Maximum size in bytes of the request line and header fields that a server should accept. */
constexpr int HTTP_HEAD_MAX = 8192;

enum http_body { HTTP_BODY_NONE, HTTP_BODY_LENGTH, HTTP_BODY_CHUNKED };

/* A parsed request head. The strings are NUL-terminated and point into the parsed bytes. */
struct http_head {
        const char *method;
        /* The path as sent, without the query. For an absolute URL this is only the path part; for OPTIONS it
         * may be "*". */
        const char *path;
        const char *query; /* "" if there is no query. */
        const char *bearer; /* Token from "Authorization: Bearer"; nullptr if absent. */
        enum http_body body;
        uint64_t length; /* Content-Length, if body is HTTP_BODY_LENGTH. */
        bool keep_alive; /* The client wants to reuse the connection after this response. */
        bool expect_continue; /* The client waits for "100 Continue" before sending the body. */
};

/* Returns the length of the head, including the empty line that ends it, or 0 if the head is still
 * incomplete. Empty lines before the request line count as part of the head (RFC 9112 section 2.2). @from is
 * the number of bytes that an earlier call has already searched. */
size_t http_head_end(const char *bytes, size_t len, size_t from);

/* Parses a head of exactly @len bytes, as measured by http_head_end(), and writes NUL terminators into
 * @bytes. Returns 0, ERR_MALFORMED (respond with 400), or ERR_REJECTED (respond with 501) for an unsupported
 * version, transfer coding or Expect value, or an absolute URL without a path. On failure *ret is
 * unchanged. */
int http_head_parse(struct http_head *ret, char *bytes, size_t len) MUST_CHECK;

/* State of the decoder for the chunked transfer coding (RFC 9112 section 7.1). Must be zero-initialized.
 * Trailer fields are discarded. */
struct http_chunks {
        int state;
        uint64_t left; /* Remaining bytes of the current chunk. */
        unsigned n; /* Digits of the chunk size, or bytes of the line, read so far. */
};

/* Decodes up to @len bytes and appends the chunk data to @body, whose max must be set. Returns the number of
 * bytes consumed. That is less than @len only if the body has ended; the remaining bytes belong to the next
 * request. On failure returns ERR_MALFORMED or ERR_TOO_BIG (the data exceeds body->max). */
int http_chunks_read(struct http_chunks *c, struct buf *body, const char *bytes, size_t len);
bool http_chunks_done(const struct http_chunks *c);

/* Appends the status line and header fields of a response whose body has @len bytes. @date is a Unix time.
 * @content_type may be nullptr if there is no body. */
void http_response_head(
        struct buf *out, int status, const char *content_type, size_t len, bool keep_alive, int64_t date);
/* Returns the reason phrase, such as "Not Found", or "" for a status that the server never sends. */
const char *http_reason(int status);
