/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* change_list - prints the changes that have cost Services their IPs, each with the command that undoes it. Pure: no I/O, clock
 * or logging. */
#include "cli/commands/encode.h"
#include "cli/reclaim/find.h"

struct change_list {
        struct model *model;
        struct reclaim_changes changes;
        const char *selection; /* From reclaim_format_selection(). */
};

/* Returns the changes of the last 24 hours in the namespace @ns, or in all if that is nullptr. */
struct change_list change_list_recent(struct model *m, const char *ns);
/* Prints a table, and the lost IPs that another Service now has. Each is cut short unless the format is wide. */
void change_list_print(struct cli_output *out, const struct change_list *l, unsigned indent);
void change_list_encode(struct encode_doc *d, const struct change_list *l); /* Adds the member "changes". */
/* Describes one loss for the owner of its Service. The text is allocated in the model's arena. */
const char *change_list_describe_loss(const struct change_list *l, const struct reclaim_loss *x);
