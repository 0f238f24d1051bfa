/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the output of job.h. Pure: no I/O, clock or logging. */
#include "cli/commands/encode.h"
#include "cli/reclaim/job.h"
#include "common/base/json.h"

static const char *plural(size_t n)
{
        return n == 1 ? "" : "s";
}

static const char *describe_obstacle(struct arena *a, const struct reclaim_move *x)
{
        switch (x->obstacle) {
        case RECLAIM_HOLDER_STAYS:
                return bounded_printf(
                        a, "Service %s has it. Give that Service another IP, and run this again", x->other);
        case RECLAIM_HOLDER_NOT_SELECTED:
                return bounded_printf(
                        a, "Service %s has it, and could move too. Name both, or use -A", x->other);
        case RECLAIM_LOST_LATER: return bounded_printf(a, "Service %s had it first", x->other);
        case RECLAIM_SHARER_STAYS:
                return bounded_printf(a, "it shares its IP with Service %s, which cannot move", x->other);
        case RECLAIM_NOT_REVERTED:
                return "the configuration, or the Service's own request or sharing key, still prevents that. Revert the change first";
        case RECLAIM_NOT_ADVERTISED:
                return bounded_printf(a,
                        "no advertisement of pool %s selects the Service, so it would no longer be announced. Create one, and run this again",
                        x->to_pool);
        case RECLAIM_NOT_ALLOWED:
                return bounded_printf(a,
                        "it would move along with Service %s, but its own request or the pool prevents that. Change one of them",
                        x->other);
        case RECLAIM_NEEDS_OTHER_FAMILY:
                return "it also requires an IP of the other family. Add one to a pool";
        case RECLAIM_NONE: break;
        }
        return nullptr;
}

static void add_row(struct cli_table *table, const struct reclaim_job *job, const struct reclaim_move *x)
{
        char ip[IP_TEXT_MAX], age[CLI_AGE_MAX];

        cli_table_add_row(table);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", x->key);
        if (x->from.family == IP_NONE)
                cli_table_add_cell(table, CLI_COLOR_NONE, "<pending>");
        else
                cli_table_add_cell(table, CLI_COLOR_NONE, "%s (%s)", ip_format(&x->from, ip),
                        *x->from_pool ? x->from_pool : "no pool");
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s (%s)", ip_format(&x->to, ip), x->to_pool);
        if (x->lost_s > 0)
                cli_table_add_cell(table, CLI_COLOR_NONE, "%s ago",
                        cli_format_age(job->model->snap->now_s - x->lost_s, age));
        else
                cli_table_add_cell(table, CLI_COLOR_NONE, "-");
}

static const char *describe_period(struct arena *a, const struct reclaim_job *job)
{
        const struct reclaim_period period = job->selection->period;
        char text[32];

        if (period.scope == RECLAIM_AT)
                return bounded_printf(a, "lacks an IP that it lost at %s. `status` lists the changes",
                        json_time_format(period.time_s, text));
        return bounded_printf(a, "can have an IP that the configuration took from it in the last %s",
                cli_format_age(job->model->snap->now_s - period.time_s, text));
}

static void print_nothing_moves(struct cli_output *out, const struct reclaim_job *job)
{
        const struct reclaim_selection *selection = job->selection;
        const bool is_one_namespace = selection->n_names == 0 && selection->ns;

        cli_print_line(out, CLI_COLOR_NONE, "Nothing to do: no %sService%s%s %s.",
                selection->n_names > 0 ? "named " : "", is_one_namespace ? " in namespace " : "",
                is_one_namespace ? selection->ns : "", describe_period(out->arena, job));
}

static void print_choices(struct cli_output *out, const struct reclaim_job *job)
{
        change_list_print(out, &job->choices, 0);
        cli_print_line(out, CLI_COLOR_BAD,
                "Nothing was changed, because %zu changes could be undone, and some may be meant. Run the command of the one that was a mistake.",
                job->choices.changes.n);
}

void reclaim_print_moves(struct cli_output *out, const struct reclaim_job *job)
{
        static const char *const titles[] = { "SERVICE", "NOW", "GETS", "LOST" };
        const struct reclaim_move *end = job->moves.v + job->moves.n;
        const size_t n_others = job->moves.n_unselected;
        struct cli_table table = CLI_TABLE_INIT(out);
        char ip[IP_TEXT_MAX];

        if (job->choices.changes.n > 0)
                print_choices(out, job);
        else if (job->moves.n == 0)
                print_nothing_moves(out, job);
        if (job->n_tasks > 0)
                cli_table_add_header(&table, titles, ARRAY_LEN(titles));
        for (const struct reclaim_move *x = job->moves.v; x < end; x++)
                if (x->obstacle == RECLAIM_NONE)
                        add_row(&table, job, x);
        cli_table_print(&table, 0);
        for (const struct reclaim_move *x = job->moves.v; x < end; x++)
                if (x->obstacle != RECLAIM_NONE)
                        cli_print_line(out, CLI_COLOR_BAD, "%s cannot get %s: %s.", x->key,
                                ip_format(&x->to, ip), describe_obstacle(out->arena, x));
        if (n_others > 0)
                cli_print_line(out, CLI_COLOR_NONE, "-A also selects %zu other Service%s with a lost IP.",
                        n_others, plural(n_others));
        if (job->n_tasks > 0)
                cli_print_line(out, CLI_COLOR_WARN,
                        "This moves %zu Service%s. Open connections to the present IPs are reset.",
                        job->n_tasks, plural(job->n_tasks));
}

/* Returns nullptr if the task has not failed. */
static const char *describe_failure(struct arena *a, const struct reclaim_task *task)
{
        char ip[IP_TEXT_MAX];

        if (task->error)
                return task->error;
        if (task->occupied.family == IP_NONE)
                return nullptr;
        return bounded_printf(a, "another host (MAC %s) uses %s%s", task->mac, ip_format(&task->occupied, ip),
                task->is_done
                        ? ", so it is not announced. Renumber that host, or undo this run"
                        : ", so the controller has skipped it. Renumber that host, and request the IP with the annotation metallb.io/loadBalancerIPs");
}

/* Returns nullptr if no Service has moved. */
static const char *undo_command(const struct reclaim_job *job)
{
        for (size_t i = 0; i < job->n_tasks; i++)
                if (job->tasks[i].is_done)
                        return former_ips_undo_command(job->model->arena, job->choices.selection, job->at_s);
        return nullptr;
}

void reclaim_print_result(struct cli_output *out, const struct reclaim_job *job)
{
        const char *undo = undo_command(job);
        size_t n_moved = 0, n_silent = 0;

        for (const struct reclaim_task *task = job->tasks; task < job->tasks + job->n_tasks; task++) {
                const char *failure = describe_failure(out->arena, task);

                n_moved += !failure;
                n_silent += !failure && task->is_probing;
                if (failure)
                        cli_print_line(out, CLI_COLOR_BAD, "%s %s: %s.", task->move->key,
                                task->is_done ? "has moved, but does not work" : "has not moved", failure);
        }
        cli_print_line(out, n_moved == job->n_tasks ? CLI_COLOR_GOOD : CLI_COLOR_BAD,
                "The controller has moved %zu of %zu Service%s.", n_moved, job->n_tasks,
                plural(job->n_tasks));
        if (n_silent > 0)
                cli_print_line(out, CLI_COLOR_WARN,
                        "No speaker announces %zu of them yet. `status` gives the cause.", n_silent);
        if (undo)
                cli_print_line(out, CLI_COLOR_NONE, "To undo this run: %s", undo);
}

static const char *state_name(const struct reclaim_task *task)
{
        if (!task)
                return "blocked";
        if (task->error)
                return "failed";
        if (task->occupied.family != IP_NONE)
                return "occupied";
        return task->is_done ? "moved" : "planned";
}

/* @task is nullptr if @x is blocked. */
static void encode_move(
        struct encode_doc *d, struct arena *a, const struct reclaim_move *x, const struct reclaim_task *task)
{
        char ip[IP_TEXT_MAX], at[32];

        encode_open(d, nullptr, '{');
        encode_string(d, "namespace", x->service->meta.ns);
        encode_string(d, "name", x->service->meta.name);
        encode_string(d, "from", x->from.family == IP_NONE ? nullptr : ip_format(&x->from, ip));
        encode_string(d, "fromPool", *x->from_pool ? x->from_pool : nullptr);
        encode_string(d, "to", ip_format(&x->to, ip));
        encode_string(d, "toPool", *x->to_pool ? x->to_pool : nullptr);
        encode_string(d, "lost", x->lost_s > 0 ? json_time_format(x->lost_s, at) : nullptr);
        encode_string(d, "state", state_name(task));
        encode_string(d, "message", task ? describe_failure(a, task) : describe_obstacle(a, x));
        encode_close(d, '}');
}

void reclaim_print_document(struct cli_output *out, const struct reclaim_job *job)
{
        struct encode_doc d = { .first = true };
        const struct reclaim_task *task = job->tasks;

        encode_open(&d, nullptr, '{');
        encode_open(&d, "moves", '[');
        for (const struct reclaim_move *x = job->moves.v; x < job->moves.v + job->moves.n; x++) {
                const bool has_task = x->obstacle == RECLAIM_NONE;

                while (has_task && task->move->service != x->service)
                        task++;
                encode_move(&d, out->arena, x, has_task ? task : nullptr);
        }
        encode_close(&d, ']');
        change_list_encode(&d, &job->choices);
        encode_string(&d, "undo", undo_command(job));
        encode_close(&d, '}');
        encode_finish(&d, out->buf, out->format);
}
