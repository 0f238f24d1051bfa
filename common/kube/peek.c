/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peek.h by scanning tokens without checking the JSON grammar. The most recent member name at each
 * depth is enough to know the path of a string value. Pure: no I/O, clock or logging. */
#include "common/kube/peek.h"

#include <string.h>

#define MAX_DEPTH 3 /* The deepest path of interest is object.metadata.name. */

struct peek_span {
        const char *p;
        size_t len;
};

struct peek_scanner {
        const char *p;
        size_t left;
        size_t depth; /* Number of open brackets and braces. */
        struct peek_span path[MAX_DEPTH + 1]; /* path[d] is the most recent member name at depth d. */
};

static bool span_equals(struct peek_span t, const char *word)
{
        return t.len == strlen(word) && memcmp(t.p, word, t.len) == 0;
}

/* Copies @t only if @out is still empty, @t fits, and @t contains no escapes. Valid Kubernetes names never
 * need escapes. */
static void span_copy(char *out, size_t size, struct peek_span t)
{
        if (t.len >= size || memchr(t.p, '\\', t.len) || out[0] != '\0')
                return;
        memcpy(out, t.p, t.len);
        out[t.len] = '\0';
}

/* Reads the string whose opening quote is at w->p. Returns false if the input ends before the closing
 * quote. */
static bool scan_string(struct peek_scanner *w, struct peek_span *ret)
{
        size_t n = 1;

        while (n < w->left && w->p[n] != '"')
                n += w->p[n] == '\\' ? 2 : 1;
        if (n >= w->left)
                return false;
        *ret = (struct peek_span){ w->p + 1, n - 1 };
        w->p += n + 1;
        w->left -= n + 1;
        return true;
}

static void on_value(struct peek *ret, const struct peek_scanner *w, struct peek_span value)
{
        const struct peek_span *path = w->path + 1;
        size_t depth = w->depth;

        if (depth == 1 && span_equals(path[0], "type"))
                span_copy(ret->type, sizeof(ret->type), value);
        if (depth > 1 && span_equals(path[0], "object")) {
                path++;
                depth--;
        }
        if (depth != 2 || !span_equals(path[0], "metadata"))
                return;
        if (span_equals(path[1], "name"))
                span_copy(ret->name, sizeof(ret->name), value);
        if (span_equals(path[1], "namespace"))
                span_copy(ret->ns, sizeof(ret->ns), value);
        if (span_equals(path[1], "resourceVersion"))
                span_copy(ret->rv, sizeof(ret->rv), value);
}

static bool is_complete(const struct peek *p, const struct peek_scanner *w)
{
        return p->rv[0] && p->name[0] && p->ns[0] && (p->type[0] || span_equals(w->path[1], "metadata"));
}

void peek_names(struct peek *ret, const char *bytes, size_t len)
{
        struct peek_scanner w = { .p = bytes, .left = len };
        bool after_colon = false;

        *ret = (struct peek){ .type = "" };
        for (size_t i = 0; i <= MAX_DEPTH; i++)
                w.path[i] = (struct peek_span){ "", 0 };
        while (w.left > 0 && !is_complete(ret, &w)) {
                char c = *w.p;
                struct peek_span t;

                if (c == '"') {
                        if (!scan_string(&w, &t))
                                return;
                        if (after_colon)
                                on_value(ret, &w, t);
                        else if (w.depth <= MAX_DEPTH)
                                w.path[w.depth] = t;
                        after_colon = false;
                        continue;
                }
                if (c == '{' || c == '[') {
                        w.depth++;
                        if (w.depth <= MAX_DEPTH)
                                w.path[w.depth] = (struct peek_span){ "", 0 };
                } else if (c == '}' || c == ']') {
                        if (w.depth-- <= 1)
                                return;
                }
                if (c == ':')
                        after_colon = true;
                else if (c != ' ' && c != '\n' && c != '\r' && c != '\t')
                        after_colon = false;
                w.p++;
                w.left--;
        }
}
