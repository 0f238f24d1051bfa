/* SPDX-License-Identifier: Apache-2.0 */
/* The result table of the `check` command, to which every check adds its rows. Pure: no I/O, clock or
 * logging. */
#include <stdarg.h>
#include <stdio.h>

#include "cli/internal.h"

void check_add_row(struct check_report *c, enum check_level level, const char *topic, const char *fmt, ...)
{
        static const char *const labels[] = { "ok", "note", "unknown", "warning", "FAIL" };
        static const enum cli_color colors[] = { CLI_COLOR_GOOD, CLI_COLOR_NONE, CLI_COLOR_DIM,
                CLI_COLOR_WARN, CLI_COLOR_BAD };
        struct err text;
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(text.text, sizeof(text.text), fmt, ap); /* A message that is too long is truncated. */
        va_end(ap);
        cli_table_add_row(&c->table);
        cli_table_add_cell(&c->table, colors[level], "%s", labels[level]);
        cli_table_add_cell(&c->table, CLI_COLOR_NONE, "%s", topic);
        cli_table_add_cell(&c->table, CLI_COLOR_NONE, "%s", text.text);
        c->worst = MAX(c->worst, level);
}
