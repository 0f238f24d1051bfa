/* SPDX-License-Identifier: Apache-2.0 */
/* review - the primitives that all validators use: recording a review's denial and warnings, reading its
 * fields (the accessors of validate.h), and sorting the objects of a webhook_snapshot. Pure: no I/O, clock or
 * logging. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/webhook/internal.h"

/* ---- denials and warnings ---- */

static int PRINTF_LIKE(3, 0) deny(struct webhook_review *review, int code, const char *fmt, va_list ap)
{
        if (review->code)
                return 0;
        review->code = code;
        /* Truncates a long message. */
        (void)vsnprintf(review->denial.text, sizeof(review->denial.text), fmt, ap);
        return 0;
}

int webhook_deny(struct webhook_review *review, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        (void)deny(review, 403, fmt, ap);
        va_end(ap);
        return 0;
}

int webhook_bad_request(struct webhook_review *review, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        (void)deny(review, 400, fmt, ap);
        va_end(ap);
        return 0;
}

void webhook_warn(struct webhook_review *review, const char *fmt, ...)
{
        struct err *to = &review->warnings[review->n_warnings];
        va_list ap;

        if (review->n_warnings == WEBHOOK_WARNINGS_MAX)
                return;
        va_start(ap, fmt);
        (void)vsnprintf(to->text, MIN(sizeof(to->text), (size_t)WEBHOOK_WARNING_BYTES), fmt, ap);
        va_end(ap);
        review->n_warnings++;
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
        return review->code ? review->denial.text : NULL;
}

/* ---- snapshot lists ---- */

static int compare_names(const void *a, const void *b)
{
        return strcmp((*(const struct object *const *)a)->name, (*(const struct object *const *)b)->name);
}

const struct object **webhook_sort_by_name(const struct webhook_object_list *list)
{
        const struct object **v = calloc(list->n + 1, sizeof(const struct object *));

        for (size_t i = 0; v && i < list->n; i++)
                v[i] = list->v[i];
        if (v && list->n > 1)
                qsort(v, list->n, sizeof(*v), compare_names);
        return v;
}
