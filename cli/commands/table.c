/* SPDX-License-Identifier: Apache-2.0 */
/* Implements table.h. Rows are kept in the arena until the table is printed, because the column widths depend
 * on all rows. */
#include "cli/commands/table.h"
#include "common/diagnose/bounded.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct cli_table_row {
        struct cli_table_row *next;
        size_t n;
        struct {
                const char *text;
                enum cli_color color;
        } cells[CLI_TABLE_COLUMNS_MAX];
};

static const char *const ansi_codes[] = {
        [CLI_COLOR_NONE] = "",
        [CLI_COLOR_GOOD] = "\033[32m",
        [CLI_COLOR_WARN] = "\033[33m",
        [CLI_COLOR_BAD] = "\033[31m",
        [CLI_COLOR_DIM] = "\033[2m",
        [CLI_COLOR_BOLD] = "\033[1m",
};

char *cli_sanitize(char *text)
{
        for (char *c = text; *c; c++) {
                /* Terminals also interpret the C1 controls U+0080 to U+009F. In UTF-8 these are 0xc2 followed
                 * by a byte below 0xa0. */
                bool is_c1_control = c != text && c[-1] == '\xc2' && (unsigned char)*c < 0xa0;

                if (is_c1_control)
                        c[-1] = '?';
                if (is_c1_control || (unsigned char)*c < ' ' || *c == 0x7f)
                        *c = '?';
        }
        return text;
}

static const char *PRINTF_LIKE(2, 0) format_sanitized(struct arena *a, const char *fmt, va_list ap)
{
        char *text = bounded_vprintf(a, fmt, ap);

        return text ? cli_sanitize(text) : "";
}

static void write_colored(struct cli_output *out, enum cli_color color, const char *text)
{
        bool colored = out->use_color && color != CLI_COLOR_NONE && text[0] != '\0';

        if (colored)
                buf_adds(out->buf, ansi_codes[color]);
        buf_adds(out->buf, text);
        if (colored)
                buf_adds(out->buf, "\033[0m");
}

void cli_print(struct cli_output *out, enum cli_color color, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        write_colored(out, color, format_sanitized(out->arena, fmt, ap));
        va_end(ap);
}

void cli_print_line(struct cli_output *out, enum cli_color color, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        write_colored(out, color, format_sanitized(out->arena, fmt, ap));
        va_end(ap);
        buf_addc(out->buf, '\n');
}

void cli_table_add_row(struct cli_table *table)
{
        struct cli_table_row *r;

        if (bounded_is_full(table->out->arena))
                return;
        r = arena_calloc(table->out->arena, 1, sizeof(*r));
        if (table->last)
                table->last->next = r;
        else
                table->first = r;
        table->last = r;
        table->n++;
}

void cli_table_add_cell(struct cli_table *table, enum cli_color color, const char *fmt, ...)
{
        struct cli_table_row *r = table->last;
        va_list ap;

        if (!r || r->n == CLI_TABLE_COLUMNS_MAX)
                return;
        va_start(ap, fmt);
        r->cells[r->n].text = format_sanitized(table->out->arena, fmt, ap);
        r->cells[r->n++].color = color;
        va_end(ap);
}

void cli_table_add_header(struct cli_table *table, const char *const *names, size_t n)
{
        assert(n <= CLI_TABLE_COLUMNS_MAX);
        cli_table_add_row(table);
        for (size_t i = 0; i < n; i++)
                cli_table_add_cell(table, CLI_COLOR_DIM, "%s", names[i]);
}

/* Returns the number of characters in a UTF-8 string. */
static size_t display_width(const char *text)
{
        size_t n = 0;

        for (; *text; text++)
                n += ((unsigned char)*text & 0xc0) != 0x80;
        return n;
}

void cli_table_print(struct cli_table *table, unsigned indent)
{
        size_t widest[CLI_TABLE_COLUMNS_MAX] = {};

        for (const struct cli_table_row *r = table->first; r; r = r->next)
                for (size_t i = 0; i < r->n; i++)
                        widest[i] = MAX(widest[i], display_width(r->cells[i].text));
        for (const struct cli_table_row *r = table->first; r; r = r->next) {
                buf_addf(table->out->buf, "%*s", (int)indent, "");
                for (size_t i = 0; i < r->n; i++) {
                        write_colored(table->out, r->cells[i].color, r->cells[i].text);
                        if (i + 1 < r->n)
                                buf_addf(table->out->buf, "%*s",
                                        (int)(widest[i] + 3 - display_width(r->cells[i].text)), "");
                }
                buf_addc(table->out->buf, '\n');
        }
}

const char *cli_format_age(int64_t s, char out[static CLI_AGE_MAX])
{
        if (s < 0)
                s = 0;
        if (s < 120)
                (void)snprintf(out, CLI_AGE_MAX, "%" PRId64 "s", s);
        else if (s < 600)
                (void)snprintf(out, CLI_AGE_MAX, "%" PRId64 "m%" PRId64 "s", s / 60, s % 60);
        else if (s < 3 * 3600)
                (void)snprintf(out, CLI_AGE_MAX, "%" PRId64 "m", s / 60);
        else if (s < 48 * 3600)
                (void)snprintf(out, CLI_AGE_MAX, "%" PRId64 "h", s / 3600);
        else
                (void)snprintf(out, CLI_AGE_MAX, "%" PRId64 "d", s / 86400 % 1000000);
        return out;
}
