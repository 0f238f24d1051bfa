/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* job - the moves of one run of `reclaim`, what has become of them, and the output. Pure: no I/O, clock or logging. */
#include "cli/commands/commands.h"
#include "cli/reclaim/change_list.h"
#include "common/base/ip_pair.h"

struct reclaim_task { /* One Service that moves. */
        const struct reclaim_move *move; /* Its first move that is not blocked. */
        struct ip_pair probed; /* Its new IPs that a speaker may probe for another host. */
        bool is_open; /* The Service has the request, and the controller has not answered it. */
        bool is_done; /* The Service has the IPs. */
        bool is_probing; /* It is not known yet whether the Service can use them. */
        struct ip occupied; /* The IP that another host uses, or IP_NONE. */
        char mac[MAC_TEXT_MAX]; /* Of that host. */
        bool may_be_skipped; /* The controller would replace an occupied IP. */
        const char *error; /* Why the move has failed, or nullptr. */
};

struct reclaim_job {
        struct model *model;
        const struct reclaim_selection *selection;
        /* If the user must choose one of several changes: those. There are no moves then. */
        struct change_list choices;
        struct reclaim_moves moves;
        size_t n_blocked;
        struct reclaim_task *tasks; /* In the order of @moves. */
        size_t n_tasks;
        int64_t at_s; /* The time of the requests; see reclaim_job_set_time(). */
};

/* Fails if a named Service does not exist, or if the model lacks what the result depends on. */
int reclaim_job_init(struct reclaim_job *ret, struct model *m, const struct reclaim_selection *selection,
        struct err *e) MUST_CHECK;
/* Stores the IPs that the Service of @task is to have, and returns their number. */
size_t reclaim_task_ips(const struct reclaim_task *task, struct ip ips[static 2]);
/* Sets job->at_s to the first second from @now_s on at which no Service has lost an IP, so that it names only this run. */
void reclaim_job_set_time(struct reclaim_job *job, int64_t now_s);
enum cli_exit_code reclaim_job_exit_code(const struct reclaim_job *job);

/* ---- outcome.c ---- */

/* Updates the tasks from the Services in @now. Returns a hash of the versions of those that the controller has not answered,
 * or 0 if there is none. */
uint64_t reclaim_job_read_services(struct reclaim_job *job, const struct snapshot *now);
/* Updates the tasks from the node reports in @now, which has the ConfigurationStates. */
void reclaim_job_read_reports(struct reclaim_job *job, const struct snapshot *now);
size_t reclaim_job_count_probing(const struct reclaim_job *job);

/* ---- report.c ---- */

void reclaim_print_moves(struct cli_output *out, const struct reclaim_job *job);
void reclaim_print_result(struct cli_output *out, const struct reclaim_job *job);
/* Writes both as JSON or YAML. */
void reclaim_print_document(struct cli_output *out, const struct reclaim_job *job);
