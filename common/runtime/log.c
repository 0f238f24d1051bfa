/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the logger. Each line is built on the stack and written with one write(2). Nothing here
 * allocates memory, because log_fatal() reports a failed allocation. */
#include "common/runtime/log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/buf.h"

constexpr int MAX_FIELDS = 24; /* Maximum number of caller-supplied fields. */
constexpr int N_STANDARD_FIELDS = 4; /* The fields caller, level, msg and ts. */
/* Bytes of a line that are reserved for the standard fields. The caller's fields share the rest. */
constexpr int STANDARD_FIELDS_ROOM = 1024;
constexpr int VALUE_MAX = 2048; /* Maximum bytes of a string value, before escaping. */

static const char *const level_names[] = { "debug", "info", "warn", "error", "none" };

static atomic_int threshold = LOG_INFO;
static atomic_int out_fd = STDOUT_FILENO;

int log_set_level(const char *name)
{
        if (strcmp(name, "all") == 0)
                name = "debug";
        for (size_t i = 0; i < ARRAY_LEN(level_names); i++) {
                if (strcmp(name, level_names[i]) == 0) {
                        atomic_store(&threshold, (int)i);
                        return 0;
                }
        }
        return -EINVAL;
}

bool log_enabled(enum log_level level)
{
        return (int)level >= atomic_load_explicit(&threshold, memory_order_relaxed);
}

void log_set_fd(int fd)
{
        atomic_store(&out_fd, fd);
}

/* Appends @json with line breaks replaced by spaces. JSON allows raw line breaks only outside strings, so the
 * meaning is unchanged. */
static void add_json_line(struct buf *b, const char *json)
{
        for (; *json; json++)
                buf_addc(b, *json == '\n' || *json == '\r' ? ' ' : *json);
}

static void add_value(struct buf *b, const struct log_field *f, size_t max)
{
        switch (f->type) {
        case LOG_STR:
                if (f->v.str)
                        buf_add_json_n(b, f->v.str, strnlen(f->v.str, max));
                else
                        buf_adds(b, "null");
                break;
        case LOG_INT: buf_addf(b, "%" PRId64, f->v.i); break;
        case LOG_UINT: buf_addf(b, "%" PRIu64, f->v.u); break;
        case LOG_BOOL: buf_adds(b, f->v.b ? "true" : "false"); break;
        case LOG_JSON:
                if (f->v.str)
                        add_json_line(b, f->v.str);
                else
                        buf_adds(b, "null");
                break;
        }
}

static bool is_standard_field(const struct log_field *f)
{
        static const char *const keys[] = { "caller", "level", "msg", "ts" };

        for (size_t i = 0; i < ARRAY_LEN(keys); i++)
                if (strcmp(keys[i], f->key) == 0)
                        return true;
        return false;
}

/* Appends one field. If the field would exceed the size limit of @b, a string value is truncated and any
 * other field is omitted. */
static void add_field(struct buf *b, const struct log_field *f, size_t max)
{
        size_t before = b->len;

        for (; max >= 16; max /= 2) {
                buf_adds(b, before == 0 ? "{" : ",");
                buf_add_json(b, f->key);
                buf_addc(b, ':');
                add_value(b, f, max);
                if (buf_ok(b))
                        return;
                b->failed = false;
                b->len = before;
                if (f->type != LOG_STR)
                        return;
        }
}

static void sort_fields(struct log_field *v, size_t n)
{
        for (size_t i = 1; i < n; i++) { /* Insertion sort, because there are only a few fields. */
                struct log_field f = v[i];
                size_t at = i;

                for (; at > 0 && strcmp(v[at - 1].key, f.key) > 0; at--)
                        v[at] = v[at - 1];
                v[at] = f;
        }
}

static void write_all(int fd, const char *p, size_t remaining)
{
        while (remaining > 0) {
                ssize_t n = write(fd, p, remaining);

                if (n < 0 && errno == EINTR)
                        continue;
                if (n <= 0)
                        return; /* There is nowhere to report a failed log write. */
                p += n;
                remaining -= (size_t)n;
        }
}

void log_write(enum log_level level, const char *file, int line, const char *msg,
        const struct log_field *fields, size_t n_fields)
{
        char storage[LOG_LINE_MAX + 1];
        /* The buffer never tries to grow, because its max stays below its capacity. */
        struct buf out = { .p = storage, .cap = sizeof(storage) };
        char ts[32], caller[128];
        const char *base = strrchr(file, '/');
        struct log_field all[N_STANDARD_FIELDS + MAX_FIELDS];
        time_t now = time(nullptr);
        size_t n = 0;
        struct tm tm;

        (void)gmtime_r(&now, &tm);
        (void)strftime(ts, sizeof(ts), "%Y-%m-%dT%H:%M:%SZ", &tm);
        (void)snprintf(caller, sizeof(caller), "%s:%d", base ? base + 1 : file, line);
        all[n++] = F_STR("caller", caller);
        all[n++] = F_STR("level", level_names[level]);
        all[n++] = F_STR("msg", msg);
        all[n++] = F_STR("ts", ts);
        for (size_t i = 0; i < n_fields && n < ARRAY_LEN(all); i++)
                all[n++] = fields[i];
        sort_fields(all, n);
        for (size_t i = 0; i < n; i++) {
                bool standard = is_standard_field(&all[i]);

                out.max = LOG_LINE_MAX - 2 - (standard ? 0 : STANDARD_FIELDS_ROOM);
                if (out.len <= out.max)
                        add_field(&out, &all[i], standard ? STANDARD_FIELDS_ROOM / 2 : VALUE_MAX);
        }
        out.max = LOG_LINE_MAX;
        buf_adds(&out, "}\n");
        write_all(atomic_load(&out_fd), out.p, out.len);
}

bool log_limit_ok(struct log_limit *state, uint64_t now_ms, uint64_t period_ms, uint64_t *ret_suppressed)
{
        if (now_ms < state->next_ms) {
                state->suppressed++;
                return false;
        }
        if (ret_suppressed)
                *ret_suppressed = state->suppressed;
        state->suppressed = 0;
        state->next_ms = now_ms + period_ms;
        return true;
}

void log_fatal(const char *message)
{
        log_write(LOG_ERROR, __FILE__, __LINE__, message, nullptr, 0);
}
