/* SPDX-License-Identifier: Apache-2.0 */
/* review - the primitives that all validators use: recording a review's denial and warnings, reading its
 * fields (the accessors of validate.h), and sorting the objects of a webhook_snapshot. Pure: no I/O, clock or
 * logging. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "controller/webhook/internal.h"

/* ---- denials and warnings ---- */

static void PRINTF_LIKE(3, 0) deny(struct webhook_review *review, int code, const char *fmt, va_list ap)
{
        if (review->code)
                return;
        review->code = code;
        /* Truncates a long message. */
        (void)vsnprintf(review->denial, sizeof(review->denial), fmt, ap);
}

void webhook_deny(struct webhook_review *review, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        deny(review, 403, fmt, ap);
        va_end(ap);
}

void webhook_bad_request(struct webhook_review *review, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        deny(review, 400, fmt, ap);
        va_end(ap);
}

/* Returns the length of the first warning of @text: all of the text if it fits, otherwise its complete
 * sentences or, failing that, its complete words. */
static size_t first_part_len(const char *text)
{
        size_t len = strlen(text), word_end = WEBHOOK_WARNING_BYTES - 1;

        if (len < WEBHOOK_WARNING_BYTES)
                return len;
        for (size_t i = WEBHOOK_WARNING_BYTES - 1; i > 0; i--) {
                if (text[i] == ' ' && text[i - 1] == '.')
                        return i;
                if (text[i] == ' ' && text[word_end] != ' ')
                        word_end = i;
        }
        return word_end;
}

void webhook_warn(struct webhook_review *review, const char *fmt, ...)
{
        char text[3 * WEBHOOK_WARNING_BYTES];
        const char *rest = text;
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        while (*rest && review->n_warnings < WEBHOOK_WARNINGS_MAX) {
                size_t len = first_part_len(rest);

                (void)err_set(&review->warnings[review->n_warnings++], 0, "%.*s", (int)len, rest);
                rest += len + (rest[len] == ' ');
        }
}

/* ---- accessors ---- */

const char *webhook_review_path(const struct webhook_review *review)
{
        return review->validator->path;
}

const char *webhook_review_kind(const struct webhook_review *review)
{
        return review->validator->kind;
}

const char *webhook_review_operation(const struct webhook_review *review)
{
        return review->op_text;
}

const char *webhook_review_name(const struct webhook_review *review)
{
        return review->name;
}

const char *webhook_review_denial(const struct webhook_review *review)
{
        return review->code ? review->denial : nullptr;
}

bool webhook_is_about_pool(const struct webhook_review *review)
{
        return review->validator->decode == pool_decode;
}

/* ---- snapshot lists ---- */

const struct object **webhook_sort_by_name(const struct webhook_object_list *list)
{
        const struct object **v = xcalloc(list->n + 1, sizeof(const struct object *));

        for (size_t i = 0; i < list->n; i++)
                v[i] = list->v[i];
        object_sort_by_name(v, list->n);
        return v;
}
