/* SPDX-License-Identifier: Apache-2.0 */
/* Implements command.h. */
#include "cli/reclaim/command.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Nothing moves that the user has not been shown. */
static int show_now(struct cli_output *out, struct err *e)
{
        const bool is_shown = fputs(buf_str(out->buf), stdout) >= 0 && fflush(stdout) == 0;

        buf_reset(out->buf);
        return is_shown
                ? 0
                : err_set(e, -EIO, "cannot write the output, so nothing was changed: %s", strerror(errno));
}

static int ask(struct err *e)
{
        char answer[16] = "";
        bool agrees;

        if (!isatty(STDIN_FILENO))
                return err_set(
                        e, -EINVAL, "there is no terminal to ask on, so nothing was changed. Add --yes");
        (void)fputs("Continue? [y/N] ", stderr);
        agrees = fgets(answer, sizeof(answer), stdin) &&
                (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
        return agrees ? 0 : err_set(e, -ECANCELED, "nothing was changed");
}

static int make_moves(
        struct cli_output *out, struct reclaim_job *job, const struct reclaim_command *c, struct err *e)
{
        int r = show_now(out, e);

        if (r == 0)
                r = reclaim_check_permissions(job, &c->cluster, e);
        if (r == 0 && !c->is_confirmed)
                r = ask(e);
        if (r < 0)
                return r;
        r = reclaim_carry_out(job, &c->cluster, e);
        if (r < 0)
                return err_wrap(e, r, "some Services may not have moved, so run this again");
        if (!cli_is_document(out))
                reclaim_print_result(out, job);
        return 0;
}

int reclaim_run(struct cli_output *out, struct model *m, const struct reclaim_command *c, struct err *e)
{
        struct reclaim_job job;
        int r = reclaim_job_init(&job, m, &c->selection, e);

        if (r < 0)
                return r;
        if (!cli_is_document(out))
                reclaim_print_moves(out, &job);
        const bool writes = job.n_tasks > 0 && !c->is_dry_run;

        r = bounded_check(m->arena);
        if (r == 0 && writes)
                r = make_moves(out, &job, c, e);
        if (r < 0)
                return r;
        if (cli_is_document(out))
                reclaim_print_document(out, &job);
        return (int)reclaim_job_exit_code(&job);
}
