/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan_namespaces - computes the Namespaces that a cluster would have after a set of files is applied. Pure: no I/O,
 * clock or logging.
 *
 * A Namespace gets exactly the labels in its file. Whether another label stays depends on the tool that applies the
 * file, so the plan shows the case that can cost an IP, and adds a note. No Namespace is pruned. */
#include "cli/commands/plan_apply.h"

/* Applies the Namespaces in apply->files to @l, which is the sorted list of the current ones. Does nothing if those are
 * unknown. Call it after plan_apply_files(). Returns 0 or ERR_TOO_BIG. */
int plan_namespaces_apply(struct plan_apply *apply, struct snapshot_list *l) MUST_CHECK;
