/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plan_ignored - names the Services and Nodes in the files, which `plan` does not apply although they can change IPs and
 * announcements. Pure: no I/O, clock or logging. */
#include "cli/commands/encode.h"
#include "cli/commands/plan_apply.h"

/* Returns a line such as "ignored in the files: Service shop/web; Node n1" in m->arena, or nullptr if there
 * are none. */
const char *plan_ignored_describe(struct model *m, const struct plan_apply *apply);
/* Adds the member "ignored", which lists all of them, unless there are none. */
void plan_ignored_encode(struct encode_doc *d, const struct plan_apply *apply);
