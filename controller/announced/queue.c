/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the jobs of all files in this folder from one timer. */
#include "common/runtime/timer.h"
#include "controller/announced/internal.h"

constexpr int BATCH_JOBS = 64; /* Maximum number of jobs in one iteration of the event loop. */

static struct announced_job *job_at(struct tree_node *n)
{
        return n ? container_of(n, struct announced_job, node) : nullptr;
}

/* Jobs with the same time run in the order in which they were queued. */
static int compare_due(struct tree_node *added, struct tree_node *queued)
{
        return job_at(added)->due_ms < job_at(queued)->due_ms ? -1 : 1;
}

static void on_timer(uv_timer_t *t)
{
        struct announced_status *a = container_of(t, struct announced_status, timer);
        const uint64_t now_ms = announced_now(a);

        for (size_t i = 0; !a->is_stopped && a->queue.n > 0; i++) {
                struct announced_job *job = job_at(tree_first(&a->queue));
                const struct announced_job due = *job;
                const bool must_wait = due.due_ms > now_ms || i == BATCH_JOBS;

                if (must_wait) {
                        timer_at(t, on_timer, due.due_ms);
                        return;
                }
                announced_cancel(a, job);
                due.run(a, job);
        }
}

void announced_schedule(struct announced_status *a, struct announced_job *job, uint64_t due_ms,
        void (*run)(struct announced_status *a, struct announced_job *job))
{
        const bool is_sooner = due_ms < (job->run ? job->due_ms : UINT64_MAX);

        if (!is_sooner)
                return;
        announced_cancel(a, job);
        *job = (struct announced_job){ .due_ms = MAX(due_ms, announced_now(a) + 1), .run = run };
        (void)tree_insert(&a->queue, &job->node, compare_due); /* No two jobs are equal. */
        timer_at(&a->timer, on_timer, job_at(tree_first(&a->queue))->due_ms);
}

void announced_cancel(struct announced_status *a, struct announced_job *job)
{
        if (job->run)
                tree_remove(&a->queue, &job->node);
        job->run = nullptr;
}
