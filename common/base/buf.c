/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the growable string buffer and its JSON and URL escaping. */
#include "common/base/buf.h"

#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

void buf_fini(struct buf *b)
{
        free(b->p);
        *b = (struct buf){};
}

void buf_reset(struct buf *b)
{
        b->len = 0;
        b->failed = false;
        if (b->p)
                b->p[0] = '\0';
}

bool buf_ok(const struct buf *b)
{
        return !b->failed;
}

const char *buf_str(const struct buf *b)
{
        return b->p ? b->p : "";
}

char *buf_take(struct buf *b)
{
        char *p;

        buf_add(b, "", 0);
        if (b->failed)
                return nullptr;
        p = b->p;
        *b = (struct buf){ .max = b->max };
        return p;
}

/* Reserves space for @extra more bytes plus the terminating NUL. */
static bool buf_reserve(struct buf *b, size_t extra)
{
        size_t need, cap;
        bool exceeds_max = b->max && extra > b->max - MIN(b->len, b->max);

        if (b->failed)
                return false;
        if (exceeds_max) {
                b->failed = true;
                return false;
        }
        if (ckd_add(&need, b->len + 1, extra))
                alloc_failed();
        if (need <= b->cap)
                return true;
        cap = b->cap ? b->cap : 64;
        while (cap < need)
                if (ckd_mul(&cap, cap, 2))
                        alloc_failed();
        b->p = xrealloc(b->p, cap);
        b->cap = cap;
        return true;
}

void buf_add(struct buf *b, const void *bytes, size_t len)
{
        if (!buf_reserve(b, len))
                return;
        if (len > 0)
                memcpy(b->p + b->len, bytes, len);
        b->len += len;
        b->p[b->len] = '\0';
}

void buf_adds(struct buf *b, const char *text)
{
        buf_add(b, text, strlen(text));
}

void buf_addc(struct buf *b, char c)
{
        buf_add(b, &c, 1);
}

void buf_addv(struct buf *b, const char *fmt, va_list ap)
{
        va_list ap_copy;
        int n;

        va_copy(ap_copy, ap);
        n = vsnprintf(nullptr, 0, fmt, ap);
        if (n >= 0 && buf_reserve(b, (size_t)n)) {
                /* Cannot truncate: the length was measured above. */
                (void)vsnprintf(b->p + b->len, (size_t)n + 1, fmt, ap_copy);
                b->len += (size_t)n;
        } else {
                b->failed = true;
        }
        va_end(ap_copy);
}

void buf_addf(struct buf *b, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        buf_addv(b, fmt, ap);
        va_end(ap);
}

/* The well-formed multi-byte sequences, as in the syntax of RFC 3629 section 4. The range of the second byte
 * excludes overlong forms, surrogates and code points above U+10FFFF. */
static const struct utf8_form {
        unsigned char first_min, first_max, second_min, second_max, len;
} utf8_forms[] = {
        { 0xc2, 0xdf, 0x80, 0xbf, 2 },
        { 0xe0, 0xe0, 0xa0, 0xbf, 3 },
        { 0xe1, 0xec, 0x80, 0xbf, 3 },
        { 0xed, 0xed, 0x80, 0x9f, 3 },
        { 0xee, 0xef, 0x80, 0xbf, 3 },
        { 0xf0, 0xf0, 0x90, 0xbf, 4 },
        { 0xf1, 0xf3, 0x80, 0xbf, 4 },
        { 0xf4, 0xf4, 0x80, 0x8f, 4 },
};

static const struct utf8_form *utf8_form_of(unsigned char first)
{
        for (size_t i = 0; i < ARRAY_LEN(utf8_forms); i++)
                if (first >= utf8_forms[i].first_min && first <= utf8_forms[i].first_max)
                        return &utf8_forms[i];
        return nullptr;
}

size_t buf_utf8_len(const unsigned char *p, size_t remaining)
{
        const struct utf8_form *form;

        if (p[0] < 0x80)
                return 1;
        form = utf8_form_of(p[0]);
        if (!form || form->len > remaining)
                return 0;
        if (p[1] < form->second_min || p[1] > form->second_max)
                return 0;
        for (size_t i = 2; i < form->len; i++)
                if ((p[i] & 0xc0) != 0x80)
                        return 0;
        return form->len;
}

void buf_add_json_n(struct buf *b, const char *text, size_t len)
{
        const unsigned char *p = (const unsigned char *)text;

        buf_addc(b, '"');
        for (size_t i = 0; i < len;) {
                size_t n = buf_utf8_len(p + i, len - i);

                if (n == 0) {
                        buf_adds(b, "\xef\xbf\xbd");
                        i++;
                        continue;
                }
                if (p[i] == '"' || p[i] == '\\')
                        buf_addc(b, '\\');
                if (p[i] == '\n')
                        buf_adds(b, "\\n");
                else if (p[i] < 0x20 || p[i] == 0x7f)
                        buf_addf(b, "\\u%04x", p[i]);
                else if (p[i] == 0xc2 && p[i + 1] < 0xa0) /* U+0080 to U+009F are also control characters. */
                        buf_addf(b, "\\u%04x", p[i + 1]);
                else
                        buf_add(b, p + i, n);
                i += n;
        }
        buf_addc(b, '"');
}

void buf_add_json(struct buf *b, const char *text)
{
        buf_add_json_n(b, text, strlen(text));
}

void buf_add_json_list(struct buf *b, const char *csv)
{
        buf_addc(b, '[');
        for (const char *sep = ""; *csv != '\0'; sep = ",") {
                size_t len = strcspn(csv, ",");

                buf_adds(b, sep);
                buf_add_json_n(b, csv, len);
                csv += len + (csv[len] == ',');
        }
        buf_addc(b, ']');
}

void buf_add_url(struct buf *b, const char *text)
{
        for (const char *p = text; *p; p++) {
                unsigned char c = (unsigned char)*p;

                if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
                        c == '.' || c == '_' || c == '~')
                        buf_addc(b, *p);
                else
                        buf_addf(b, "%%%02X", c);
        }
}
