/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check - internal interface of `kubectl metallb check`, which looks for anything in the cluster that would
 * prevent layer 2 mode from working and prints one row per result. check_ranges.c checks the pool ranges;
 * check.c has all other checks. Pure: no I/O, clock or logging.
 *
 * Anything that the API cannot show is reported as unknown and is never guessed. */
#include "cli/commands.h"

enum check_level { CHECK_OK, CHECK_UNKNOWN, CHECK_WARN, CHECK_FAIL };

struct check_report {
        struct model *model;
        struct cli_table table;
        enum check_level worst;
        bool not_installed; /* MetalLB is not installed yet: the API server does not serve its CRDs. */
};

void check_add_row(struct check_report *c, enum check_level level, const char *topic, const char *fmt, ...)
        PRINTF_LIKE(4, 5);
void check_ranges(struct check_report *c);
