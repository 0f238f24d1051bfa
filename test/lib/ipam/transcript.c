/* SPDX-License-Identifier: Apache-2.0 */
/* Implements transcript.h. A script is written out again with its actual output, and then compared with its text
 * in the file. */
#include "test/lib/ipam/transcript.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "test/lib/files.h"

#define TITLE     "== "
#define INDENT    "    "
#define CONTINUED INDENT INDENT INDENT
constexpr int OUTPUT_MAX = 140; /* A longer line of output is wrapped at a space. */

/* A file that cannot be opened counts as empty. */
static void read_text(struct buf *ret, const char *path)
{
        FILE *f = fopen(path, "re");
        char chunk[4096];
        size_t n;

        if (!f)
                return;
        while ((n = fread(chunk, 1, sizeof(chunk), f)) > 0)
                buf_add(ret, chunk, n);
        (void)fclose(f);
}

static int line_len(const char *line)
{
        return (int)strcspn(line, "\n");
}

static const char *next_line(const char *line)
{
        line += line_len(line);
        return *line ? line + 1 : line;
}

static bool is_title(const char *line)
{
        return strncmp(line, TITLE, strlen(TITLE)) == 0;
}

static bool is_comment_or_blank(const char *line)
{
        return *line == '#' || *line == '\n';
}

/* Returns the title of the script number @row, or the end of @text. */
static const char *find_script(const char *text, int row)
{
        for (; *text; text = next_line(text))
                if (is_title(text) && row-- == 0)
                        break;
        return text;
}

int transcript_rows(const char *path)
{
        CLEANUP(buf_fini) struct buf text = {};
        int n = 0;

        read_text(&text, path);
        for (const char *line = buf_str(&text); *line; line = next_line(line))
                n += is_title(line);
        return MAX(n, 1);
}

static void add_output_line(struct buf *out, const char *line)
{
        const char *indent = INDENT, *space;

        while (line_len(line) > OUTPUT_MAX && (space = memrchr(line, ' ', OUTPUT_MAX))) {
                buf_addf(out, "%s%.*s\n", indent, (int)(space - line), line);
                line = space + 1;
                indent = CONTINUED;
        }
        buf_addf(out, "%s%.*s\n", indent, line_len(line), line);
}

/* Appends the script from @start to @end to @out, with its actual output. */
static void run_script(struct buf *out, const char *start, const char *end,
        void (*run_step)(struct ipam_fixture *w, const char *line))
{
        CLEANUP(freep) struct ipam_fixture *w = xcalloc(1, sizeof(*w));
        bool has_output = false;

        ipam_fixture_init(w, 0);
        for (const char *line = start; line < end; line = next_line(line)) {
                CLEANUP(freep) char *step = xstrndup(line, (size_t)line_len(line));

                if (*line == ' ')
                        continue;
                buf_addf(out, "%s\n", step);
                if (is_title(line) || is_comment_or_blank(line))
                        continue;
                buf_reset(&w->out);
                run_step(w, step);
                for (const char *output = buf_str(&w->out); *output; output = next_line(output))
                        add_output_line(out, output);
                has_output |= w->out.len > 0;
        }
        ipam_fixture_fini(w);
        ck_assert_msg(
                has_output, "the script prints nothing, so it checks nothing: %.*s", line_len(start), start);
}

/* Fails the test at the first line in which @got differs from @want. */
static void report_difference(const char *path, const char *want, const char *got)
{
        const char *title = want;
        int number = 1;

        while (*want && strncmp(want, got, (size_t)line_len(want) + 1) == 0) {
                title = is_title(want) ? want : title;
                want = next_line(want);
                got = next_line(got);
                number++;
        }
        ck_abort_msg(
                "\n%s:%d: %.*s\n-%.*s\n+%.*s\nIf the change is intended, run the test with UPDATE_GOLDEN=1 and "
                "review the diff.",
                path, number, line_len(title), title, line_len(want), want, line_len(got), got);
}

void transcript_check(const char *path, int row, void (*run_step)(struct ipam_fixture *w, const char *line))
{
        CLEANUP(buf_fini) struct buf want = {}, got = {};
        const char *update = getenv("UPDATE_GOLDEN"), *text, *start, *end;

        read_text(&want, path);
        text = buf_str(&want);
        start = find_script(text, row);
        end = find_script(start, 1);
        ck_assert_msg(*start != '\0',
                "%s is missing or has no script; run the test in the root of the source tree", path);
        for (const char *line = text; !is_title(line); line = next_line(line))
                ck_assert_msg(is_comment_or_blank(line), "%s has a step before its first title", path);
        buf_addf(&got, "%.*s", (int)(start - text), text);
        run_script(&got, start, end, run_step);
        buf_adds(&got, end);
        if (strcmp(buf_str(&got), text) == 0)
                return;
        if (update && strcmp(update, "1") == 0)
                files_replace(path, buf_str(&got));
        else
                report_difference(path, text, buf_str(&got));
}
