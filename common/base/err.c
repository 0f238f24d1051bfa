/* SPDX-License-Identifier: Apache-2.0 */
/* Implements error messages and the names of error codes. */
#include "common/base/err.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/buf.h"

#define SHORT_PATH_MAX 40 /* Leaves room for a caller that adds its own advice. */

static const struct {
        int code;
        const char *name;
} code_names[] = {
        { ERR_MALFORMED, "malformed" },
        { ERR_TOO_BIG, "too big" },
        { ERR_FULL, "full" },
        { ERR_CONFLICT, "conflict" },
        { ERR_GONE, "gone" },
        { ERR_DENIED, "denied" },
        { ERR_MISSING, "not found" },
        { ERR_REJECTED, "rejected" },
        { ERR_BUSY, "server busy" },
        { ERR_UNAUTHENTICATED, "credentials not accepted" },
        /* libuv codes (include/uv/errno.h) that have no errno equivalent. */
        { -3001, "temporary failure in name resolution" },
        { -3003, "permanent failure in name resolution" },
        { -3007, "no address for this name" },
        { -3008, "unknown name" },
        { -4095, "end of file" },
};

static size_t utf8_sequence_len(unsigned char lead)
{
        if (lead >= 0xf0)
                return 4;
        return lead >= 0xe0 ? 3 : 2;
}

/* Removes an incomplete UTF-8 sequence that truncation left at the end of @text, so that JSON encoders pass
 * the message through unchanged. */
static void drop_truncated_utf8(char *text)
{
        size_t len = strlen(text), at = len;

        while (at > 0 && len - at < 3 && ((unsigned char)text[at - 1] & 0xc0) == 0x80)
                at--;
        if (at > 0 && (unsigned char)text[at - 1] >= 0xc0) {
                size_t want = utf8_sequence_len((unsigned char)text[at - 1]);

                if (len - at + 1 < want)
                        text[at - 1] = '\0';
        }
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
        struct err result; /* Format into a copy, because an argument may point into *e. */
        va_list ap;
        int n;

        if (!e)
                return code;
        va_start(ap, fmt);
        n = vsnprintf(result.text, sizeof(result.text), fmt, ap);
        va_end(ap);
        if (n >= (int)sizeof(result.text))
                drop_truncated_utf8(result.text);
        *e = result;
        return code;
}

int err_wrap(struct err *e, int code, const char *fmt, ...)
{
        struct err result;
        va_list ap;
        size_t len;
        int n;

        if (!e)
                return code;
        va_start(ap, fmt);
        n = vsnprintf(result.text, sizeof(result.text), fmt, ap);
        va_end(ap);
        len = strlen(result.text);
        if (e->text[0] != '\0' && n >= 0)
                n = (int)len + snprintf(result.text + len, sizeof(result.text) - len, ": %s", e->text);
        if (n >= (int)sizeof(result.text))
                drop_truncated_utf8(result.text);
        *e = result;
        return code;
}

/* Returns the last SHORT_PATH_MAX bytes or fewer, starting at a character. */
static const char *end_of_path(const char *path)
{
        const size_t len = strlen(path);
        const char *end = path + len - MIN(len, (size_t)SHORT_PATH_MAX);

        while (((unsigned char)*end & 0xc0) == 0x80)
                end++;
        return end;
}

int err_set_with_path(struct err *e, int code, const char *path, const char *fmt, ...)
{
        CLEANUP(buf_fini) struct buf whole = BUF_INIT;
        const size_t n_omitted = (size_t)(end_of_path(path) - path);
        const char *text, *at;
        bool must_shorten;
        va_list ap;

        va_start(ap, fmt);
        buf_addv(&whole, fmt, ap);
        va_end(ap);
        text = buf_str(&whole);
        at = strstr(text, path);
        must_shorten = whole.len >= sizeof(e->text) && at && n_omitted > strlen("...");
        if (!must_shorten)
                return err_set(e, code, "%s", text);
        return err_set(e, code, "%.*s...%s", (int)(at - text), text, at + n_omitted);
}

int err_wrap_path(struct err *e, int code, const char *path)
{
        if (!e)
                return code;
        return err_set_with_path(e, code, path, "%s%s%s", path, e->text[0] ? ": " : "", e->text);
}

const char *err_name(int code)
{
        static _Thread_local char text[96];

        for (size_t i = 0; i < ARRAY_LEN(code_names); i++)
                if (code_names[i].code == code)
                        return code_names[i].name;
        if (code < 0 && code > -2000)
                /* The GNU strerror_r() never returns NULL, but may return a static string instead of the
                 * buffer. */
                return strerror_r(-code, text, sizeof(text));
        (void)snprintf(text, sizeof(text), "error %d", code);
        return text;
}
