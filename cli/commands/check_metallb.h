/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_metallb - the rows of `check` about MetalLB's permissions during a migration, and about a return to MetalLB.
 * Pure: no I/O, clock or logging. */
#include "cli/commands/internal.h"

/* Tells whether MetalLB's speakers lack their permissions, or whether those can be removed. @probes may be NULL. */
void check_metallb_permissions(struct check_report *c, const struct cli_check_probes *probes);
/* Lists the settings of advertisements and peers that MetalLB would ignore. */
void check_metallb_return(struct check_report *c);
