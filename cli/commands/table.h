/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* table - human-readable output: text, aligned columns and, on a terminal, colors. Pure: no I/O, clock or
 * logging.
 *
 * Control characters are replaced with '?', so that text from an API object cannot send escape sequences to
 * the terminal. */
#include "common/base/arena.h"
#include "common/base/buf.h"

enum cli_color {
        CLI_COLOR_NONE,
        CLI_COLOR_GOOD,
        CLI_COLOR_WARN,
        CLI_COLOR_BAD,
        CLI_COLOR_DIM,
        CLI_COLOR_BOLD
};

/* The order matters: the formats after CLI_FORMAT_WIDE are machine-readable. */
enum cli_format { CLI_FORMAT_TEXT, CLI_FORMAT_WIDE, CLI_FORMAT_JSON, CLI_FORMAT_YAML };

struct cli_output {
        struct buf *buf; /* Receives the output. Borrowed. */
        struct arena *arena; /* Holds formatted text and table cells. Borrowed. */
        bool use_color;
        enum cli_format format;
        /* `status` shows only the Services in this namespace, and `pools` marks the pools that it may use.
         * May be nullptr. */
        const char *service_ns;
};

static inline bool cli_is_document(const struct cli_output *out)
{
        return out->format > CLI_FORMAT_WIDE;
}

/* Replaces control characters with '?' in place, for text that is not printed through struct cli_output. */
char *cli_sanitize(char *text);

/* Prints text without a trailing newline. */
void cli_print(struct cli_output *out, enum cli_color color, const char *fmt, ...) PRINTF_LIKE(3, 4);
void cli_print_line(struct cli_output *out, enum cli_color color, const char *fmt, ...) PRINTF_LIKE(3, 4);

constexpr int CLI_TABLE_COLUMNS_MAX = 11;

struct cli_table {
        struct cli_output *out;
        struct cli_table_row *first, *last;
        size_t n; /* Number of rows. */
};

#define CLI_TABLE_INIT(output) { .out = (output) }

void cli_table_add_row(struct cli_table *table); /* Starts a new row. */
void cli_table_add_cell(struct cli_table *table, enum cli_color color, const char *fmt, ...)
        PRINTF_LIKE(3, 4);
/* Adds a row with the @n column titles in @names. */
void cli_table_add_header(struct cli_table *table, const char *const *names, size_t n);
/* Prints the table, indented by @indent spaces. Each column is as wide as its widest cell, and columns are
 * three spaces apart. An empty table prints nothing. */
void cli_table_print(struct cli_table *table, unsigned indent);

/* Buffer size for cli_format_age(), which formats an age as kubectl does: "5s", "3m10s", "7h", "12d". */
constexpr int CLI_AGE_MAX = 16;
const char *cli_format_age(int64_t seconds, char out[static CLI_AGE_MAX]);
