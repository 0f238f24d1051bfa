/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check - internal interface of `kubectl metallb check`, which looks for anything in the cluster that would
 * prevent layer 2 mode from working and prints one row per result. check_ranges.c checks the pool ranges;
 * check.c has all other checks. Pure: no I/O, clock or logging.
 *
 * Anything that the API cannot show is reported as unknown and is never guessed. */
#include "cli/commands.h"

enum mark { MARK_OK, MARK_UNKNOWN, MARK_WARN, MARK_FAIL };

struct check {
        struct outlook *w;
        struct grid g;
        enum mark worst;
        bool is_early; /* MetalLB is not installed yet: the API server does not serve its CRDs. */
};

void check_row(struct check *c, enum mark mark, const char *what, const char *fmt, ...) PRINTF_LIKE(4, 5);
void check_ranges(struct check *c);
