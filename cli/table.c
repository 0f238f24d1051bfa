/* SPDX-License-Identifier: Apache-2.0 */
/* Implements table.h. Rows are kept in the arena until the table is printed, because the column widths depend
 * on all rows. */
#include "cli/table.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct grid_row {
        struct grid_row *next;
        size_t n;
        struct {
                const char *text;
                enum tint tint;
        } cells[GRID_COLUMNS];
};

static const char *const codes[] = {
        [TINT_NONE] = "",
        [TINT_GOOD] = "\033[32m",
        [TINT_WARN] = "\033[33m",
        [TINT_BAD] = "\033[31m",
        [TINT_DIM] = "\033[2m",
        [TINT_BOLD] = "\033[1m",
};

char *page_clean(char *text)
{
        for (char *c = text; *c; c++) {
                /* Terminals also interpret the C1 controls U+0080 to U+009F. In UTF-8 these are 0xc2 followed
                 * by a byte below 0xa0. */
                bool high = c != text && c[-1] == '\xc2' && (unsigned char)*c < 0xa0;

                if (high)
                        c[-1] = '?';
                if (high || (unsigned char)*c < ' ' || *c == 0x7f)
                        *c = '?';
        }
        return text;
}

static const char *PRINTF_LIKE(2, 0) vtext(struct arena *a, const char *fmt, va_list ap)
{
        char small[512];
        va_list again;
        char *big;
        int n;

        va_copy(again, ap);
        n = vsnprintf(small, sizeof(small), fmt, ap);
        big = n >= 0 ? arena_calloc(a, 1, (size_t)n + 1) : NULL;
        if (big)
                (void)vsnprintf(big, (size_t)n + 1, fmt, again);
        va_end(again);
        return big ? page_clean(big) : "";
}

static void put(struct page *p, enum tint tint, const char *text)
{
        bool dress = p->colour && tint != TINT_NONE && text[0] != '\0';

        if (dress)
                buf_adds(p->out, codes[tint]);
        buf_adds(p->out, text);
        if (dress)
                buf_adds(p->out, "\033[0m");
}

void page_say(struct page *p, enum tint tint, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        put(p, tint, vtext(p->a, fmt, ap));
        va_end(ap);
}

void page_line(struct page *p, enum tint tint, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        put(p, tint, vtext(p->a, fmt, ap));
        va_end(ap);
        buf_addc(p->out, '\n');
}

void grid_row(struct grid *g)
{
        struct grid_row *r = arena_calloc(g->p->a, 1, sizeof(*r));

        if (!r)
                return;
        if (g->last)
                g->last->next = r;
        else
                g->first = r;
        g->last = r;
        g->n++;
}

void grid_cell(struct grid *g, enum tint tint, const char *fmt, ...)
{
        struct grid_row *r = g->last;
        va_list ap;

        if (!r || r->n == GRID_COLUMNS)
                return;
        va_start(ap, fmt);
        r->cells[r->n].text = vtext(g->p->a, fmt, ap);
        r->cells[r->n++].tint = tint;
        va_end(ap);
}

/* Returns the number of characters in a UTF-8 string. */
static size_t width(const char *text)
{
        size_t n = 0;

        for (; *text; text++)
                n += ((unsigned char)*text & 0xc0) != 0x80;
        return n;
}

void grid_print(struct grid *g, unsigned indent)
{
        size_t widest[GRID_COLUMNS] = { 0 };

        for (const struct grid_row *r = g->first; r; r = r->next)
                for (size_t i = 0; i < r->n; i++)
                        widest[i] = MAX(widest[i], width(r->cells[i].text));
        for (const struct grid_row *r = g->first; r; r = r->next) {
                buf_addf(g->p->out, "%*s", (int)indent, "");
                for (size_t i = 0; i < r->n; i++) {
                        put(g->p, r->cells[i].tint, r->cells[i].text);
                        if (i + 1 < r->n)
                                buf_addf(
                                        g->p->out, "%*s", (int)(widest[i] + 3 - width(r->cells[i].text)), "");
                }
                buf_addc(g->p->out, '\n');
        }
}

const char *page_age(int64_t s, char out[static AGE_MAX])
{
        if (s < 0)
                s = 0;
        if (s < 120)
                (void)snprintf(out, AGE_MAX, "%" PRId64 "s", s);
        else if (s < 600)
                (void)snprintf(out, AGE_MAX, "%" PRId64 "m%" PRId64 "s", s / 60, s % 60);
        else if (s < 3 * 3600)
                (void)snprintf(out, AGE_MAX, "%" PRId64 "m", s / 60);
        else if (s < 48 * 3600)
                (void)snprintf(out, AGE_MAX, "%" PRId64 "h", s / 3600);
        else
                (void)snprintf(out, AGE_MAX, "%" PRId64 "d", s / 86400 % 1000000);
        return out;
}
