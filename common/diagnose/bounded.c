/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bounded.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/bounded.h"

#include <stdio.h>

bool bounded_is_full(const struct arena *a)
{
        return arena_size(a) > BOUNDED_ARENA_MAX;
}

int bounded_check(const struct arena *a)
{
        return bounded_is_full(a) ? ERR_TOO_BIG : 0;
}

char *bounded_vprintf(struct arena *a, const char *fmt, va_list ap)
{
        va_list again;
        size_t len;
        char *text;

        if (bounded_is_full(a))
                return nullptr;
        va_copy(again, ap);
        len = (size_t)vsnprintf(nullptr, 0, fmt, ap); /* An overflow gives -1, which counts as too long. */
        len = MIN(len, BOUNDED_TEXT_MAX);
        text = arena_calloc(a, len + 1, 1);
        (void)vsnprintf(text, len + 1, fmt, again);
        va_end(again);
        return text;
}

const char *bounded_printf(struct arena *a, const char *fmt, ...)
{
        const char *text;
        va_list ap;

        va_start(ap, fmt);
        text = bounded_vprintf(a, fmt, ap);
        va_end(ap);
        return text ? text : "";
}

const char *bounded_dup(struct arena *a, const char *text)
{
        return text ? bounded_printf(a, "%s", text) : nullptr;
}
