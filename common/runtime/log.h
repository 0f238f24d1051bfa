/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* log - structured logging to stdout: one JSON object per line, with sorted keys, like MetalLB's logs.
 *
 * Every line has four standard fields: ts (RFC 3339, UTC, whole seconds), level, caller (file.c:line) and
 * msg. Variable data goes into typed fields:
 *     log_warn("pool ignored", F_STR("pool", name), F_INT("free", n), F_ERR(r));
 * The message must be a string literal; passing a variable is a compile error.
 *
 * Logging is thread-safe. Each line is a single write(2) of at most LOG_LINE_MAX bytes, which is atomic on a
 * pipe. Long values are truncated in a way that keeps the line valid JSON. The standard fields are always
 * present, and at most 24 other fields are kept.
 *
 * Log an event once, in the code that handles the event. Pure files never log.
 *
 * These keys are stable: service, pool, ip, node, interface, peer, error, event, op, reason. */
#include "common/base/base.h"

constexpr int LOG_LINE_MAX = 4096; /* Equals PIPE_BUF, so lines from different threads never interleave. */

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG_NONE };

struct log_field {
        const char *key;
        enum { LOG_STR, LOG_INT, LOG_UINT, LOG_BOOL, LOG_JSON } type;
        union {
                /* nullptr is printed as null. A LOG_JSON value is printed verbatim, on one line. */
                const char *str;
                int64_t i;
                uint64_t u;
                bool b;
        } v;
};

#define F_STR(k, x)  ((struct log_field){ (k), LOG_STR, { .str = (x) } })
#define F_INT(k, x)  ((struct log_field){ (k), LOG_INT, { .i = (x) } })
#define F_UINT(k, x) ((struct log_field){ (k), LOG_UINT, { .u = (x) } })
#define F_BOOL(k, x) ((struct log_field){ (k), LOG_BOOL, { .b = (x) } })
#define F_JSON(k, x) ((struct log_field){ (k), LOG_JSON, { .str = (x) } })
#define F_ERR(code)  F_STR("error", err_name(code)) /* Requires common/base/err.h. */

/* Sets the log level to "debug" (or its alias "all"), "info", "warn", "error" or "none". Returns 0, or
 * -EINVAL for any other name. */
int log_set_level(const char *name) MUST_CHECK;
bool log_enabled(enum log_level level);
/* Redirects the log to @fd (the default is stdout). For tests. */
void log_set_fd(int fd);

void log_write(enum log_level level, const char *file, int line, const char *msg,
        const struct log_field *fields, size_t n_fields);

/* Logs @message as an error without allocating memory. Pass this function to alloc_init(). */
void log_fatal(const char *message);

#define log_at(level, msg, ...) \
        do { \
                if (log_enabled(level)) { \
                        const struct log_field fields_[] = { {}, __VA_ARGS__ }; \
                        log_write(level, __FILE__, __LINE__, "" msg, fields_ + 1, ARRAY_LEN(fields_) - 1); \
                } \
        } while (0)

#define log_debug(...) log_at(LOG_DEBUG, __VA_ARGS__)
#define log_info(...)  log_at(LOG_INFO, __VA_ARGS__)
#define log_warn(...)  log_at(LOG_WARN, __VA_ARGS__)
#define log_error(...) log_at(LOG_ERROR, __VA_ARGS__)

/* Rate limiter for log lines that would otherwise repeat. Zero-initialize the state and use it from one
 * thread only. log_limit_ok() returns true at most once per @period_ms. On true, *@ret_suppressed (optional)
 * is set to the number of calls that returned false since the previous true. */
struct log_limit {
        uint64_t next_ms;
        uint64_t suppressed;
};
bool log_limit_ok(struct log_limit *state, uint64_t now_ms, uint64_t period_ms, uint64_t *ret_suppressed);
