/* SPDX-License-Identifier: Apache-2.0 */
/* Implements error messages and the names of error codes. */
#include "common/base/err.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/buf.h"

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

char *err_message(struct err *e)
{
        return e->whole && e->text[0] != '\0' ? e->whole->p : e->text;
}

/* Formats into copies, because @cause and the arguments may point into @e. Allocates only for e->whole. */
static void PRINTF_LIKE(3, 0) store(struct err *e, const char *cause, const char *fmt, va_list ap)
{
        const char *separator = cause[0] != '\0' ? ": " : "";
        struct buf whole = {};
        char text[ERR_TEXT_MAX];
        size_t len;
        va_list again;

        va_copy(again, ap);
        len = (size_t)vsnprintf(text, sizeof(text), fmt, again);
        va_end(again);
        if (len < sizeof(text))
                len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", separator, cause);
        if (len >= sizeof(text))
                drop_truncated_utf8(text);
        if (e->whole) {
                buf_addv(&whole, fmt, ap);
                buf_addf(&whole, "%s%s", separator, cause);
                buf_fini(e->whole);
                *e->whole = whole;
        }
        memcpy(e->text, text, sizeof(text));
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        if (e)
                store(e, "", fmt, ap);
        va_end(ap);
        return code;
}

int err_wrap(struct err *e, int code, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        if (e)
                store(e, err_message(e), fmt, ap);
        va_end(ap);
        return code;
}

const char *err_name(int code)
{
        static thread_local char text[96];

        for (size_t i = 0; i < ARRAY_LEN(code_names); i++)
                if (code_names[i].code == code)
                        return code_names[i].name;
        if (code < 0 && code > -2000)
                /* The GNU strerror_r() never returns nullptr, but may return a static string instead of the
                 * buffer. */
                return strerror_r(-code, text, sizeof(text));
        (void)snprintf(text, sizeof(text), "error %d", code);
        return text;
}
