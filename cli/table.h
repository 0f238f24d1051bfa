/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* page - what people see: aligned columns and, on a terminal, colours. Pure.
 * Foreign text is made harmless: control characters become '?', so that no object can steer a terminal. */
#include "common/base/arena.h"
#include "common/base/buf.h"

enum tint { TINT_NONE, TINT_GOOD, TINT_WARN, TINT_BAD, TINT_DIM, TINT_BOLD };

struct page {
        struct buf *out; /* borrowed */
        struct arena *a; /* for cells; borrowed */
        bool colour;
        bool wide;
};

/* The same in place, for texts that go elsewhere. */
char *page_clean(char *text);

/* One text, without a line end. */
void page_say(struct page *p, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);
void page_line(struct page *p, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);

#define GRID_COLUMNS 10

struct grid {
        struct page *p;
        struct grid_row *first, *last;
        size_t n; /* rows */
};

#define GRID_INIT(page) \
        { \
                .p = (page) \
        }

void grid_row(struct grid *g); /* begins one */
void grid_cell(struct grid *g, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Columns as wide as their widest cell, three blanks between; @indent blanks before. Nothing for no rows. */
void grid_print(struct grid *g, unsigned indent);

/* "5s", "3m10s", "7h", "12d": as kubectl says ages. */
#define AGE_MAX 16
const char *page_age(int64_t seconds, char out[static AGE_MAX]);
