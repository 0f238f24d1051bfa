/* SPDX-License-Identifier: Apache-2.0 */
/* Implements yaml_errors.h. It relies on two parts of the parser's message: the prefix "line N:", and libyaml's
 * token name "<document start>". */
#include "cli/input/yaml_errors.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define SEPARATOR "put a line \"---\" between two objects"

/* ---- Line-based checks ---- */

struct yaml_line_reader { /* Iterates over the lines of a text. */
        const char *next, *end, *start;
        size_t len, number;
};

static bool next_line(struct yaml_line_reader *l)
{
        const char *stop;

        if (l->next == l->end)
                return false;
        l->start = l->next;
        stop = memchr(l->start, '\n', (size_t)(l->end - l->start));
        l->len = (size_t)((stop ? stop : l->end) - l->start);
        l->next = stop ? stop + 1 : l->end;
        l->number++;
        return true;
}

static bool starts_with(const struct yaml_line_reader *l, const char *word)
{
        size_t n = strlen(word);

        return l->len >= n && memcmp(l->start, word, n) == 0;
}

/* Detects a missing "---". Every object has exactly one "apiVersion:" and one "kind:", and in a top-level
 * object they start in the first column, so a repeated key marks a second object. */
static bool find_second_object(struct err *e, const char *text, size_t len)
{
        static const char *const keys[] = { "apiVersion:", "kind:" };
        struct yaml_line_reader l = { .next = text, .end = text + len };
        bool seen[ARRAY_LEN(keys)] = {};

        while (next_line(&l)) {
                if (starts_with(&l, "---"))
                        memset(seen, 0, sizeof(seen));
                for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
                        if (!starts_with(&l, keys[i]))
                                continue;
                        if (seen[i]) {
                                (void)err_set(
                                        e, 0, "line %zu: a second object begins here: " SEPARATOR, l.number);
                                return true;
                        }
                        seen[i] = true;
                }
        }
        return false;
}

/* Checks whether the line named in the parser's message is indented with a tab or contains an unrendered
 * template. */
static bool find_tab_or_template(struct err *e, const char *text, size_t len)
{
        struct yaml_line_reader l = { .next = text, .end = text + len };
        size_t number = 0, spaces = 0;

        if (sscanf(e->text, "line %zu:", &number) != 1)
                return false;
        while (l.number < number)
                if (!next_line(&l))
                        return false;
        while (spaces < l.len && l.start[spaces] == ' ')
                spaces++;
        if (spaces < l.len && l.start[spaces] == '\t')
                (void)err_set(e, 0, "line %zu: indented with a tab: use spaces", number);
        else if (memmem(l.start, l.len, "{{", 2))
                (void)err_set(e, 0, "line %zu: this is a template: render it first (helm template)", number);
        else
                return false;
        return true;
}

/* ---- Text that was copied from a web page or a chat ---- */

static const struct {
        const char *bytes, *name;
} odd_spaces[] = {
        { "\xc2\xa0", "a no-break space (U+00A0)" },
        { "\xe2\x80\x8b", "a zero-width space (U+200B)" },
        { "\xe2\x80\xaf", "a narrow no-break space (U+202F)" },
        { "\xe3\x80\x80", "an ideographic space (U+3000)" },
};

/* Returns the name of an odd space in the first @len bytes of @text, or nullptr. */
static const char *find_odd_space(const char *text, size_t len)
{
        for (size_t i = 0; i < ARRAY_LEN(odd_spaces); i++)
                if (memmem(text, len, odd_spaces[i].bytes, strlen(odd_spaces[i].bytes)))
                        return odd_spaces[i].name;
        return nullptr;
}

bool yaml_errors_has_odd_key(const cJSON *tree)
{
        const cJSON *item;

        /* The recursion is bounded, because the parser limits the nesting depth. */
        cJSON_ArrayForEach (item, tree) {
                bool is_odd = item->string && find_odd_space(item->string, strlen(item->string));

                if (is_odd)
                        return true;
                if (yaml_errors_has_odd_key(item))
                        return true;
        }
        return false;
}

/* Returns the length of the line before its first quote or comment, where any character is allowed. */
static size_t unquoted_len(const struct yaml_line_reader *l)
{
        size_t n = 0;

        while (n < l->len && !strchr("'\"#", l->start[n]))
                n++;
        return n;
}

static bool explain_odd_space(struct err *e, const struct yaml_line_reader *l)
{
        const char *name = find_odd_space(l->start, unquoted_len(l));

        if (name)
                (void)err_set(e, 0, "line %zu contains %s, which YAML reads as text: type ordinary spaces",
                        l->number, name);
        return name != nullptr;
}

static bool explain_wrapper(struct err *e, const struct yaml_line_reader *l)
{
        static const char fence[] = "a Markdown code fence: keep only the lines between the fences",
                          shell[] = "part of a shell command: keep only the YAML";
        static const char *const starts[][2] = { { "```", fence }, { "~~~", fence }, { "cat <<", shell },
                { "kubectl ", shell }, { "$ ", shell }, { "EOF", shell } };

        for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
                if (!starts_with(l, starts[i][0]))
                        continue;
                (void)err_set(e, 0, "line %zu: this is %s", l->number, starts[i][1]);
                return true;
        }
        return false;
}

static bool explain_json_comment(struct err *e, const struct yaml_line_reader *l)
{
        struct yaml_line_reader rest = *l;

        for (; rest.len > 0 && isblank((unsigned char)*rest.start); rest.len--)
                rest.start++;
        if (!starts_with(&rest, "//"))
                return false;
        (void)err_set(e, 0, "line %zu: this is a comment, which JSON does not allow: remove it", l->number);
        return true;
}

bool yaml_errors_explain_pasted(struct err *e, const char *text, size_t len)
{
        struct yaml_line_reader l = { .next = text, .end = text + len };
        const bool is_json = len > 0 && strchr("{[/", text[0]);

        while (next_line(&l)) {
                bool is_comment = is_json && explain_json_comment(e, &l);

                if (is_comment)
                        return true;
                if (explain_wrapper(e, &l))
                        return true;
                if (explain_odd_space(e, &l))
                        return true;
        }
        return false;
}

/* ---- The explanation ---- */

int yaml_errors_explain(struct err *e, const char *text, size_t len)
{
        if (find_tab_or_template(e, text, len))
                return ERR_MALFORMED;
        if (yaml_errors_explain_pasted(e, text, len))
                return ERR_MALFORMED;
        if (strstr(e->text, "<document start>"))
                (void)err_set(e, 0, "%s: " SEPARATOR, e->text);
        else
                (void)find_second_object(e, text, len);
        return ERR_MALFORMED;
}
