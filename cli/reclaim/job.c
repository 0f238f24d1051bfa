/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the state of job.h. Pure: no I/O, clock or logging. */
#include "cli/reclaim/job.h"

#include <string.h>

#include "common/base/fnv.h"
#include "common/diagnose/completeness.h"

static int check_name(const struct model *m, const struct reclaim_name *name, struct err *e)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_SERVICE)
                if (reclaim_name_matches(name, o))
                        return 0;
        if (!name->ns)
                return err_set(e, ERR_MISSING, "there is no Service %s in any namespace", name->name);
        return err_set(e, ERR_MISSING,
                "there is no Service %s in namespace %s. Use -n NAMESPACE, or NAMESPACE/NAME", name->name,
                name->ns);
}

static int check_input(const struct model *m, const struct reclaim_selection *selection, struct err *e)
{
        int r = completeness_check_class(m->snap, e);

        if (r == 0)
                r = completeness_check_namespace_labels(m->snap, e);
        for (size_t i = 0; i < selection->n_names && r == 0; i++)
                r = check_name(m, &selection->names[i], e);
        return r;
}

int reclaim_job_init(
        struct reclaim_job *ret, struct model *m, const struct reclaim_selection *selection, struct err *e)
{
        struct reclaim_job job = { .model = m, .selection = selection };
        const struct service *last = NULL;
        const int r = check_input(m, selection, e);

        if (r < 0)
                return r;
        job.moves = reclaim_find(m, selection);
        job.tasks = arena_calloc(m->arena, job.moves.n + 1, sizeof(*job.tasks));
        for (const struct reclaim_move *x = job.moves.v; x < job.moves.v + job.moves.n; x++) {
                if (x->obstacle != RECLAIM_NONE) {
                        job.n_blocked++;
                } else if (x->service != last) {
                        job.tasks[job.n_tasks++].move = x;
                        last = x->service;
                }
        }
        *ret = job;
        return 0;
}

/* Two new IPs get the order of the request, so the primary family comes first. */
size_t reclaim_task_ips(const struct reclaim_task *task, struct ip ips[static 2])
{
        const struct reclaim_move *x = task->move;
        const size_t n = x->other_family.family == IP_NONE ? 1 : 2;
        const bool is_second = n == 2 && (x->to.family == IP_V6) != x->service->ipv6_first;

        ips[is_second] = x->to;
        ips[!is_second] = x->other_family;
        return n;
}

static bool has_ips(const struct service *s, const struct reclaim_task *task)
{
        struct ip ips[2];

        for (size_t i = reclaim_task_ips(task, ips); i-- > 0;)
                if (!service_find_ingress(s->ingress, s->n_ingress, &ips[i]))
                        return false;
        return true;
}

/* @o is NULL if the Service no longer exists. */
static void close_task(struct reclaim_task *task, const struct object *o)
{
        task->is_open = false;
        task->is_done = o && has_ips(service_of(o), task);
        if (!task->is_done)
                task->error = o
                        ? "the controller has refused it. The event IPNotReclaimed of the Service gives the cause"
                        : "the Service was deleted";
}

uint64_t reclaim_job_update(struct reclaim_job *job, const struct snapshot *now)
{
        uint64_t hash = 0;

        for (struct reclaim_task *task = job->tasks; task < job->tasks + job->n_tasks; task++) {
                const struct object *old = &task->move->service->meta;
                const struct object *o = snapshot_find(now, SNAP_SERVICE, old->ns, old->name);
                const bool is_unanswered = o && reclaim_request_exists(service_of(o));

                if (!task->is_open)
                        continue;
                if (is_unanswered)
                        hash = fnv_text(hash, o->resource_version) | 1;
                else
                        close_task(task, o);
        }
        return hash;
}

enum cli_exit_code reclaim_job_exit_code(const struct reclaim_job *job)
{
        for (size_t i = 0; i < job->n_tasks; i++)
                if (job->tasks[i].error)
                        return CLI_EXIT_ERROR;
        return job->n_blocked > 0 ? CLI_EXIT_FINDINGS : CLI_EXIT_OK;
}
