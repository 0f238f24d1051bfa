/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_metallb - the rows of `check` about MetalLB's permissions during a migration, and about a return to MetalLB.
 * Pure: no I/O, clock or logging. */
#include "cli/commands/internal.h"

/* Tells whether MetalLB's speakers lack their permissions, or whether those can be removed. @probes may be
 * nullptr. */
void check_metallb_permissions(struct check_report *c, const struct cli_check_probes *probes);
/* Lists the settings that MetalLB would reject or ignore. If one of them may be rejected, and the cluster could be read, at
 * least one row is about MetalLB 0.16.2, so that `make migrate-back` can tell an answer from none. */
void check_metallb_return(struct check_report *c);
