/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* line - which nodes may announce an address, first come first, each with the interfaces it may use. Pure.
 * Thousands of addresses have the same few lines, and those hardly ever change. So a line is never altered, kept once, counted,
 * and shared by both loops: who has an address's line of before and that of now knows by the pointers whether they differ. */
#include "common/base/base.h"

#define LINE_PLACES 6 /* nodes kept of one line: more do not die before the next election */

struct line_place { /* one node that may announce the address */
        const char *node;
        const char *const *interfaces; /* sorted and unique; n_interfaces 0: every one */
        size_t n_interfaces;
};

struct line { /* NULL stands for no place at all */
        uint64_t digest; /* the same for the same places, wherever they are kept */
        size_t n;
        struct line_place places[];
};

static inline size_t line_count(const struct line *l)
{
        return l ? l->n : 0;
}

struct lines { /* those of one loop; all zero: none */
        struct kept_line *table;
        size_t kept; /* when those that nobody else has were let go last */
};

/* The line of @places, which are copied, at most LINE_PLACES of them: the one that is in @known, or a new one. @known NULL: a new
 * one. The reference is the caller's. 0 or -ENOMEM. */
int line_get(struct line **ret, struct lines *known, const struct line_place *places, size_t n) MUST_CHECK;
struct line *line_ref(struct line *l);
void line_unref(struct line *l); /* from any thread */
void lines_fini(struct lines *known);
