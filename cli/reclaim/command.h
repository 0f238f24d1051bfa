/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* command - the `reclaim` command: it shows the moves, asks the user, and has the controller make them. */
#include "cli/reclaim/requests.h"

struct reclaim_command {
        struct reclaim_selection selection;
        struct reclaim_cluster cluster;
        bool is_dry_run, is_confirmed;
};

/* Like the commands of cli/commands/commands.h, except that it writes the moves to stdout before it makes them. */
int reclaim_run(
        struct cli_output *out, struct model *m, const struct reclaim_command *c, struct err *e) MUST_CHECK;
