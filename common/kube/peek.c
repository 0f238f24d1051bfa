/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peek.h by scanning tokens without checking the JSON grammar. The most recent member name at each
 * depth is enough to know the path of a string value. Pure: no I/O, clock or logging. */
#include "common/kube/peek.h"

#include <string.h>

constexpr int MAX_DEPTH = 3; /* The deepest path of interest is object.metadata.name. */

struct peek_span {
        const char *p;
        size_t len;
};

struct peek_scanner {
        const char *p;
        size_t left;
        size_t depth; /* Number of open brackets and braces. */
        struct peek_span path[MAX_DEPTH + 1]; /* path[d] is the most recent member name at depth d. */
        bool after_colon; /* The next string is a member's value. */
};

static bool span_equals(struct peek_span span, const char *word)
{
        return span.len == strlen(word) && memcmp(span.p, word, span.len) == 0;
}

/* Copies @span only if @out is still empty, @span and a NUL fit into @size bytes, and @span contains no
 * escapes. Valid Kubernetes names never need escapes. */
static void span_copy(char *out, size_t size, struct peek_span span)
{
        if (span.len >= size || memchr(span.p, '\\', span.len) || out[0] != '\0')
                return;
        memcpy(out, span.p, span.len);
        out[span.len] = '\0';
}

/* Reads the string whose opening quote is at scan->p. Returns false if the input ends before the closing
 * quote. */
static bool scan_string(struct peek_scanner *scan, struct peek_span *ret)
{
        size_t n = 1;

        while (n < scan->left && scan->p[n] != '"')
                n += scan->p[n] == '\\' ? 2 : 1;
        if (n >= scan->left)
                return false;
        *ret = (struct peek_span){ scan->p + 1, n - 1 };
        scan->p += n + 1;
        scan->left -= n + 1;
        return true;
}

static void on_value(struct peek *ret, const struct peek_scanner *scan, struct peek_span value)
{
        const struct peek_span *path = scan->path + 1;
        size_t depth = scan->depth;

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

static bool is_complete(const struct peek *p, const struct peek_scanner *scan)
{
        return p->rv[0] && p->name[0] && p->ns[0] && (p->type[0] || span_equals(scan->path[1], "metadata"));
}

/* Reads a member name or a string value. Returns false if the input ends inside the string. */
static bool take_string(struct peek *ret, struct peek_scanner *scan)
{
        struct peek_span span;

        if (!scan_string(scan, &span))
                return false;
        if (scan->after_colon)
                on_value(ret, scan, span);
        else if (scan->depth <= MAX_DEPTH)
                scan->path[scan->depth] = span;
        scan->after_colon = false;
        return true;
}

/* Reads one byte outside of strings. Returns false at the end of the outermost object. */
static bool take_byte(struct peek_scanner *scan)
{
        char c = *scan->p++;

        scan->left--;
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t')
                return true;
        scan->after_colon = c == ':';
        if (c == '}' || c == ']')
                return scan->depth-- > 1;
        if (c == '{' || c == '[') {
                scan->depth++;
                if (scan->depth <= MAX_DEPTH)
                        scan->path[scan->depth] = (struct peek_span){ "", 0 };
        }
        return true;
}

void peek_names(struct peek *ret, const char *bytes, size_t len)
{
        struct peek_scanner scan = { .p = bytes, .left = len };
        bool more = true;

        *ret = (struct peek){ .type = "" };
        for (size_t i = 0; i <= MAX_DEPTH; i++)
                scan.path[i] = (struct peek_span){ "", 0 };
        while (more && scan.left > 0 && !is_complete(ret, &scan))
                more = *scan.p == '"' ? take_string(ret, &scan) : take_byte(&scan);
}
