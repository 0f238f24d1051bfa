/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_migration - the part of `check` that protects BGP routes when MetalLB is replaced. Pure: no I/O, clock or
 * logging. */
#include "cli/commands/internal.h"

/* While MetalLB's speakers run, fails on each BGP setting that would change with the migration, and on an order that
 * would drop the routes of all nodes at once. Afterwards, reports what remains to be done. Adds no row for an
 * installation that does not use BGP. */
void check_migration(struct check_report *c);
