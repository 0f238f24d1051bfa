/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* job - the moves of one run of `reclaim`, what has become of them, and the output. Pure: no I/O, clock or logging. */
#include "cli/commands/commands.h"
#include "cli/reclaim/find.h"

struct reclaim_task { /* One Service that moves. */
        const struct reclaim_move *move; /* Its first move that is not blocked. */
        bool is_open; /* The Service has the request, and the controller has not answered it. */
        bool is_done;
        const char *error; /* Why the move has failed, or NULL. */
};

struct reclaim_job {
        struct model *model;
        const struct reclaim_selection *selection;
        struct reclaim_moves moves;
        size_t n_blocked;
        struct reclaim_task *tasks; /* In the order of @moves. */
        size_t n_tasks;
};

/* Fails if a named Service does not exist, or if the model lacks what the result depends on. */
int reclaim_job_init(struct reclaim_job *ret, struct model *m, const struct reclaim_selection *selection,
        struct err *e) MUST_CHECK;
/* Stores the IPs that the Service of @task is to have, and returns their number. */
size_t reclaim_task_ips(const struct reclaim_task *task, struct ip ips[static 2]);
/* Closes the tasks that the controller has answered in @now, which has the Services. Returns a hash of the versions of the
 * others, or 0 if there is none. */
uint64_t reclaim_job_update(struct reclaim_job *job, const struct snapshot *now);
enum cli_exit_code reclaim_job_exit_code(const struct reclaim_job *job);

/* ---- report.c ---- */

void reclaim_print_moves(struct cli_output *out, const struct reclaim_job *job);
void reclaim_print_result(struct cli_output *out, const struct reclaim_job *job);
/* Writes both as JSON or YAML. */
void reclaim_print_document(struct cli_output *out, const struct reclaim_job *job);
