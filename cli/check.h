/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check - what in this cluster would keep layer 2 from working, one row a question: check.c, and check_ranges.c for what pools
 * overlap. Pure. What the API cannot show is said to be unknown, never guessed. */
#include "cli/commands.h"

enum mark { MARK_OK, MARK_UNKNOWN, MARK_WARN, MARK_FAIL };

struct check {
        struct outlook *w;
        struct grid g;
        enum mark worst;
        bool is_early; /* nothing is installed: the API server does not know the kinds */
};

void check_row(struct check *c, enum mark mark, const char *what, const char *fmt, ...) PRINTF_LIKE(4, 5);
void check_ranges(struct check *c);
