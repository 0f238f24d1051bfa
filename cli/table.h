/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* table - human-readable output: text, aligned columns and, on a terminal, colors. Pure: no I/O, clock or
 * logging.
 *
 * Control characters are replaced with '?', so that text from an API object cannot send escape sequences to
 * the terminal. */
#include "common/base/arena.h"
#include "common/base/buf.h"

enum tint { TINT_NONE, TINT_GOOD, TINT_WARN, TINT_BAD, TINT_DIM, TINT_BOLD };

struct page {
        struct buf *out; /* Receives the output. Borrowed. */
        struct arena *a; /* Holds formatted text and table cells. Borrowed. */
        bool colour;
        bool wide;
};

/* Replaces control characters with '?' in place, for text that is not printed through struct cli_output. */
char *page_clean(char *text);

/* Prints text without a trailing newline. */
void page_say(struct page *p, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);
void page_line(struct page *p, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);

#define GRID_COLUMNS 10

struct grid {
        struct page *p;
        struct grid_row *first, *last;
        size_t n; /* Number of rows. */
};

#define GRID_INIT(page) \
        { \
                .p = (page) \
        }

void grid_row(struct grid *g); /* Starts a new row. */
void grid_cell(struct grid *g, enum tint tint, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Prints the table, indented by @indent spaces. Each column is as wide as its widest cell, and columns are
 * three spaces apart. An empty table prints nothing. */
void grid_print(struct grid *g, unsigned indent);

/* Buffer size for cli_format_age(), which formats an age as kubectl does: "5s", "3m10s", "7h", "12d". */
#define AGE_MAX 16
const char *page_age(int64_t seconds, char out[static AGE_MAX]);
