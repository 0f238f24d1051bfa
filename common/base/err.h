/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* err - negative error codes, and a human-readable message to go with a code.
 *
 * Every function that can fail returns 0 (or a count) on success and a negative code on failure. All codes
 * share one number space: -errno for system errors, libuv's codes unchanged (on Linux these are -errno, plus
 * a few below -3000), and the project's ERR_* codes from -2000 down to -2099. An ERR_* code is an expected
 * result that the caller must handle; each function's header lists the codes that the function returns.
 *
 * Pure: messages are formatted into the caller's storage. */
#include "common/base/base.h"

enum {
        ERR_MALFORMED = -2000, /* The input violates its format. */
        ERR_TOO_BIG = -2001, /* The input exceeds a documented limit. */
        ERR_FULL = -2002, /* A pool, queue or table has no room left. */
        ERR_CONFLICT = -2003, /* The resource has another owner; HTTP 409. */
        ERR_GONE = -2004, /* HTTP 410: the server no longer has the requested history. */
        ERR_DENIED = -2005, /* HTTP 403. */
        ERR_MISSING = -2006, /* HTTP 404, or an unknown name. */
        ERR_REJECTED = -2007, /* HTTP 400, 422 and other permanent rejections. */
        ERR_BUSY = -2008, /* HTTP 429 or 5xx: the same request may succeed later. */
        ERR_UNAUTHENTICATED = -2009, /* HTTP 401: the server could not authenticate the client. */
};

constexpr int ERR_TEXT_MAX = 256;

struct buf;

struct err { /* Must be initialized, usually with {}. */
        /* The start of the message. Always NUL-terminated; "" if no message was set. */
        char text[ERR_TEXT_MAX];
        /* An optional buffer that grows to hold the whole message. A caller that shows the message to a user provides one
         * if the message may contain a path, because the advice comes last. */
        struct buf *whole;
};

/* err_set() replaces the message in @e. err_wrap() prefixes the existing message with "<formatted text>: ".
 * Both accept nullptr for @e, and return @code, so a function can fail with: return err_set(e, -EINVAL,
 * "...", ...); */
int err_set(struct err *e, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);
int err_wrap(struct err *e, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);
char *err_message(struct err *e); /* Returns as much of the message as @e has. */

/* Returns a short description of any error code; never nullptr. The string is static, except for unknown
 * codes: their text is in a thread-local buffer that is valid until the next call. */
const char *err_name(int code);
