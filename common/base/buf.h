/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* buf - a growable string buffer for building paths, HTTP bodies and other output. Pure: no I/O, clock or
 * logging.
 *
 * Only a buffer with a @max can fail, and the error is sticky. After an append would have exceeded @max,
 * buf_ok() is false and further appends do nothing. A caller can therefore append everything and check for
 * failure once. The content written before the error stays readable. */
#include <stdarg.h>

#include "common/base/base.h"

struct buf {
        char *p; /* Owned content; nullptr before the first append, NUL-terminated afterwards. */
        size_t len; /* Length in bytes, without the terminating NUL. */
        size_t cap;
        size_t max; /* Maximum length in bytes; 0 means unlimited. */
        bool failed;
};

void buf_fini(struct buf *b); /* Frees the content. Idempotent; usable as CLEANUP(buf_fini). */
void buf_reset(struct buf *b); /* Empties the buffer and clears the error, but keeps the memory. */
bool buf_ok(const struct buf *b);
const char *buf_str(const struct buf *b); /* Returns the content (borrowed), or "" if empty. */
/* Returns the content and leaves the buffer empty. The caller must free the result. After an error, returns
 * nullptr and the buffer keeps its content. */
char *buf_take(struct buf *b);

void buf_add(struct buf *b, const void *bytes, size_t len);
void buf_adds(struct buf *b, const char *text);
void buf_addc(struct buf *b, char c);
void buf_addf(struct buf *b, const char *fmt, ...) PRINTF_LIKE(2, 3);
void buf_addv(struct buf *b, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);

/* Appends @text as a quoted JSON string (RFC 8259 section 7). Bytes that are not valid UTF-8 become
 * U+FFFD. */
void buf_add_json(struct buf *b, const char *text);
void buf_add_json_n(struct buf *b, const char *text, size_t len);
/* Appends a comma-separated list as a JSON array of strings: "a,b" becomes ["a","b"]. */
void buf_add_json_list(struct buf *b, const char *csv);
/* Appends @text, percent-encoding everything except unreserved characters (RFC 3986 section 2.3). */
void buf_add_url(struct buf *b, const char *text);
/* Returns the length of the well-formed UTF-8 sequence at @p (RFC 3629 section 4), or 0 if the sequence is
 * invalid. @remaining is the number of readable bytes and must be at least 1. */
size_t buf_utf8_len(const unsigned char *p, size_t remaining);
