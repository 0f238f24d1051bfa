/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* commands - the CLI commands. Each one writes its report about a cluster model (common/diagnose/model.h) to
 * a struct cli_output. Pure: no I/O, clock or logging.
 *
 * Every command returns an enum cli_exit_code, or a negative error code with a message in @e. ERR_TOO_BIG has
 * no message. The caller must discard the output if the arena of the model is full
 * (common/diagnose/bounded.h). */
#include "cli/commands/check_rbac.h"
#include "cli/commands/table.h"
#include "common/base/err.h"
#include "common/diagnose/bgp/bgp.h"
#include "common/diagnose/describe.h"
#include "common/diagnose/layer2/layer2.h"
#include "common/diagnose/service.h"

enum cli_exit_code { /* Process exit codes. */
        CLI_EXIT_OK = 0,
        CLI_EXIT_ERROR = 1, /* The command failed. */
        CLI_EXIT_FINDINGS = 2, /* `plan` found changes, `reclaim` an obstacle, or `check` a failure. */
};

/* Limit on the listed pairs of speakers in which one cannot reach the other. There may be thousands of such
 * pairs. */
constexpr int CLI_UNREACHABLE_PAIRS_MAX = 5;

/* `why`, `who`, `pools`, `speakers`, `bgp` and `check` write in the format out->format.
 *
 * cli_cmd_why() explains the Services in @ns that have the name or IP @name. If @ns is nullptr, it searches
 * all namespaces. */
int cli_cmd_why(
        struct cli_output *out, struct model *m, const char *ns, const char *name, struct err *e) MUST_CHECK;
int cli_cmd_who(struct cli_output *out, struct model *m, const char *address, struct err *e) MUST_CHECK;
int cli_cmd_status(struct cli_output *out, struct model *m, enum cli_format f, struct err *e) MUST_CHECK;
int cli_cmd_pools(struct cli_output *out, struct model *m, struct err *e) MUST_CHECK;
int cli_cmd_speakers(struct cli_output *out, struct model *m, struct err *e) MUST_CHECK;
int cli_cmd_bgp(struct cli_output *out, struct model *m) MUST_CHECK;
/* Shows what would happen if the configuration objects in @change were applied to @current. @change must
 * not have been sorted by snapshot_seal(), because the order of the files matters. */
int cli_cmd_plan(struct cli_output *out, const struct snapshot *current, const struct snapshot *change,
        bool prune, enum cli_format f, struct err *e) MUST_CHECK;

/* Results of the requests that `check` sends to the API server in addition to lists. */
struct cli_check_probes {
        /* Results of the SubjectAccessReviews, parallel to check_rbac_rules[]. Bit i stands for verb i of the
         * rule. */
        struct {
                unsigned known, allowed;
        } permissions[CHECK_RBAC_N_PROBES];
        /* HTTP status of the dry run that creates an invalid pool (nothing is stored); 0 if there was no
         * response, -1 if the request was not sent. */
        int dry_run_status;
        char dry_run_message[512]; /* Error message from the response to the dry run. */
};
/* Runs the `check` command, which looks for anything that would prevent MetalLB from working. @probes is
 * nullptr if the snapshot was loaded from files. */
int cli_cmd_check(struct cli_output *out, struct model *m, const struct cli_check_probes *probes,
        struct err *e) MUST_CHECK;

/* Returns true if `check` reports the Deployment or DaemonSet @o as a load balancer or as a user of the memberlist
 * port. That port comes from the speakers' DaemonSet in @s. */
bool cli_check_reports_workload(const struct snapshot *s, const struct object *o);

/* Prints one line for each kind of data that the command needed but did not have, such as "(not allowed to
 * read pods: ...)". @kinds is the bitmask (1u << enum snapshot_kind) of the kinds that the command uses. */
void cli_print_missing_data(struct cli_output *out, const struct snapshot *s, unsigned kinds);
constexpr int CLI_N_MISSING_DATA_NOTES = SNAP_KINDS + 2;
/* Returns the text of line @i among those that cli_print_missing_data() can print, or nullptr if that line
 * does not apply. @i must be less than CLI_N_MISSING_DATA_NOTES. */
const char *cli_missing_data_note(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i);
