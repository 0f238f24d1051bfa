/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* commands - the CLI commands. Each one writes its report about a cluster model to a struct cli_output. Pure:
 * no I/O, clock or logging.
 *
 * Every command returns an enum cli_exit_code, or a negative error code with a message in @e. */
#include "cli/check_rbac.h"
#include "cli/table.h"
#include "common/base/err.h"
#include "common/diagnose/service.h"

enum answer { /* Process exit codes. */
        ANSWER_FINE = 0,
        ANSWER_ERROR = 1, /* The command failed. */
        ANSWER_FOUND = 2, /* `plan` found changes, or `check` found a failure. */
};

/* Maximum number of speaker pairs to list that cannot reach each other. There may be thousands of such
 * pairs. */
#define ANSWER_APART 5

enum format { FORMAT_TEXT, FORMAT_WIDE, FORMAT_JSON, FORMAT_YAML };

int answer_why(struct page *p, struct outlook *w, const char *ns, const char *name, struct err *e) MUST_CHECK;
int answer_who(struct page *p, struct outlook *w, const char *address, struct err *e) MUST_CHECK;
int answer_status(struct page *p, struct outlook *w, enum format f, struct err *e) MUST_CHECK;
int answer_pools(struct page *p, struct outlook *w, struct err *e) MUST_CHECK;
int answer_speakers(struct page *p, struct outlook *w, struct err *e) MUST_CHECK;
/* Shows what would happen if the pools and L2Advertisements in @change were applied to @current. @change must
 * not be sealed, because the order of the files matters. */
int answer_plan(struct page *p, const struct snapshot *now, const struct snapshot *change, bool prune,
        enum format f, struct err *e) MUST_CHECK;

struct check_asked { /* Results of the requests that `check` sends to the API server in addition to lists. */
        /* Results of the SubjectAccessReviews, parallel to check_rbac_rules[]. Bit i stands for verb i of the
         * rule. */
        struct {
                unsigned known, allowed;
        } rights[RIGHTS];
        /* HTTP status of the dry run that creates an invalid pool (nothing is stored); 0 if there was no
         * response, -1 if the request was not sent. */
        int offered;
        char refusal[512]; /* Error message from the response to the dry run. */
};
/* Runs the preflight checks. @probes is NULL if the snapshot was loaded from files. */
int answer_check(
        struct page *p, struct outlook *w, const struct check_asked *asked, struct err *e) MUST_CHECK;

/* Prints one line for each kind of data that the command needed but did not have, such as "(not allowed to
 * read pods: ...)". @kinds is the bitmask (1u << enum snapshot_kind) of the kinds that the command uses. */
void answer_gaps(struct page *p, const struct snapshot *s, unsigned kinds);
#define ANSWER_GAPS (SNAP_KINDS + 2)
/* Returns note number @i of cli_print_missing_data(), or NULL if that data is not missing. @i must be less
 * than CLI_N_MISSING_DATA_NOTES. */
const char *answer_gap(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i);
