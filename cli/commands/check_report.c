/* SPDX-License-Identifier: Apache-2.0 */
/* The results of the `check` command, to which every check adds its rows. Pure: no I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>

#include "cli/commands/internal.h"

constexpr int ROW_TEXT_MAX = 1024;

static const struct {
        const char *label, *json_name;
        enum cli_color color;
} levels[] = {
        [CHECK_OK] = { "ok", "ok", CLI_COLOR_GOOD },
        [CHECK_NOTE] = { "note", "note", CLI_COLOR_NONE },
        [CHECK_UNKNOWN] = { "unknown", "unknown", CLI_COLOR_DIM },
        [CHECK_WARN] = { "warning", "warning", CLI_COLOR_WARN },
        [CHECK_FAIL] = { "FAIL", "fail", CLI_COLOR_BAD },
};

void check_add_row(struct check_report *c, enum check_level level, const char *topic, const char *fmt, ...)
{
        struct check_row *row;
        char text[ROW_TEXT_MAX];
        va_list ap;

        if (bounded_is_full(c->model->arena))
                return;
        row = arena_calloc(c->model->arena, 1, sizeof(*row));
        va_start(ap, fmt);
        (void)vsnprintf(text, sizeof(text), fmt, ap); /* A message that is too long is truncated. */
        va_end(ap);
        *row = (struct check_row){ level, topic, bounded_dup(c->model->arena, text), nullptr };
        *(c->last ? &c->last->next : &c->first) = row;
        c->last = row;
        c->worst = MAX(c->worst, level);
}

static void print_document(struct cli_output *out, const struct check_report *c)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, nullptr, '{');
        encode_string(&d, "namespace", c->model->snap->ns);
        encode_bool(&d, "failed", c->worst == CHECK_FAIL);
        encode_open(&d, "checks", '[');
        for (const struct check_row *row = c->first; row; row = row->next) {
                encode_open(&d, nullptr, '{');
                encode_string(&d, "result", levels[row->level].json_name);
                encode_string(&d, "topic", row->topic);
                encode_string(&d, "text", row->text);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        cli_finish_document(out, &d, c->model);
}

void check_print(struct cli_output *out, const struct check_report *c)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        if (cli_is_document(out)) {
                print_document(out, c);
                return;
        }
        /* The last pass takes all rows below CHECK_WARN. */
        for (enum check_level pass = CHECK_FAIL; pass >= CHECK_UNKNOWN; pass--)
                for (const struct check_row *row = c->first; row; row = row->next) {
                        if (MAX(row->level, CHECK_UNKNOWN) != pass)
                                continue;
                        cli_table_add_row(&table);
                        cli_table_add_cell(&table, levels[row->level].color, "%s", levels[row->level].label);
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", row->topic);
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", row->text);
                }
        cli_table_print(&table, 0);
}

const char *check_append_name(struct check_report *c, const char *list, const char *name)
{
        return bounded_printf(c->model->arena, "%s%s%s", list, list[0] ? ", " : "", name);
}
