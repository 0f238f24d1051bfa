/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out what has become of the moves of a job: whether the controller has made them, and whether the speakers can announce
 * the IPs. Pure: no I/O, clock or logging. */
#include <string.h>

#include "cli/reclaim/job.h"
#include "common/api/used_ips.h"
#include "common/base/fnv.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/layer2/layer2.h"

static bool has_ips(const struct service *s, const struct reclaim_task *task)
{
        struct ip ips[2];

        for (size_t i = reclaim_task_ips(task, ips); i-- > 0;)
                if (!service_find_ingress(s->ingress, s->n_ingress, &ips[i]))
                        return false;
        return true;
}

static bool is_announced(const struct service *s, const struct reclaim_task *task)
{
        const struct condition *c = condition_get(&s->conditions, USED_IPS_TYPE);
        const struct used_ips used = used_ips_parse(c ? c->message : "", s->meta.uid);
        const struct ip_pair announced = ip_pair_intersect(&used.layer2, &task->probed);

        return ip_pair_equal(&announced, &task->probed);
}

static bool is_from_before_the_run(const struct reclaim_task *task, const struct conflict_entry *e)
{
        struct conflict_history h;

        plan_conflict_history(&h, task->move->service);
        for (const struct conflict_entry *old = h.v; old < h.v + h.n; old++) {
                const bool is_same = ip_equal(&old->ip, &e->ip) && old->at.wall_s == e->at.wall_s;

                if (is_same)
                        return true;
        }
        return false;
}

/* Returns true if the controller has found that another host uses a new IP. */
static bool read_history(struct reclaim_task *task, const struct service *s)
{
        struct conflict_history h;

        plan_conflict_history(&h, s);
        task->may_be_skipped = false;
        for (const struct conflict_entry *e = h.v; e < h.v + h.n; e++) {
                const bool is_about_move =
                        ip_pair_has(&task->probed, &e->ip) && !is_from_before_the_run(task, e);

                if (!is_about_move)
                        continue;
                if (e->step == CONFLICT_ASSIGNED) {
                        task->may_be_skipped = true;
                        continue;
                }
                task->occupied = e->ip;
                memcpy(task->mac, e->mac, sizeof(task->mac));
                return true;
        }
        return false;
}

/* @s has no request. It is nullptr if the Service no longer exists. */
static void read_service(struct reclaim_task *task, const struct service *s)
{
        const bool was_open = task->is_open;

        task->is_open = task->is_probing = false;
        task->is_done = s && has_ips(s, task);
        if (!s) {
                task->error = "the Service was deleted";
                return;
        }
        if (read_history(task, s))
                return;
        if (!task->is_done) {
                task->error = was_open
                        ? "the controller has refused it. The event IPNotReclaimed of the Service gives the cause"
                        : "it has lost the IP again. Its events give the cause";
                return;
        }
        task->is_probing = !is_announced(s, task);
        if (!task->is_probing)
                task->occupied = (struct ip){};
}

uint64_t reclaim_job_read_services(struct reclaim_job *job, const struct snapshot *now)
{
        uint64_t hash = 0;

        for (struct reclaim_task *task = job->tasks; task < job->tasks + job->n_tasks; task++) {
                const struct object *old = &task->move->service->meta;
                const struct object *o = snapshot_find(now, SNAP_SERVICE, old->ns, old->name);
                const bool is_unanswered = task->is_open && o && reclaim_request_exists(service_of(o));
                const bool is_unsettled = task->is_open || task->is_probing;

                if (is_unanswered)
                        hash = fnv_text(hash, o->resource_version) | 1;
                else if (is_unsettled)
                        read_service(task, service_of(o));
        }
        return hash;
}

static void note_conflict(struct reclaim_job *job, const struct nodereport_address *x)
{
        for (struct reclaim_task *task = job->tasks; task < job->tasks + job->n_tasks; task++) {
                const bool is_affected = task->is_probing && ip_pair_has(&task->probed, &x->ip);

                if (!is_affected)
                        continue;
                task->occupied = x->ip;
                mac_format(x->mac, task->mac);
                task->is_probing = task->may_be_skipped;
        }
}

static void read_report(struct reclaim_job *job, const struct object *state)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const char *text = kv_get(&state->annotations, NODEREPORT_ANNOTATION);
        struct nodereport report;
        const bool has_report = text && nodereport_decode(&report, a, text) == 0;

        for (size_t i = 0; has_report && i < report.n_blocked; i++)
                if (diagnose_is_ip_conflict(job->model, &report.blocked[i]))
                        note_conflict(job, &report.blocked[i]);
}

void reclaim_job_read_reports(struct reclaim_job *job, const struct snapshot *now)
{
        SNAPSHOT_FOREACH (o, now, SNAP_CONFSTATE) {
                const char *node = announced_state_node_name(o);
                const struct model_speaker *speaker = node ? model_find_speaker(job->model, node) : nullptr;
                const bool is_current = speaker && speaker->alive;

                if (is_current)
                        read_report(job, o);
        }
}

size_t reclaim_job_count_probing(const struct reclaim_job *job)
{
        size_t n = 0;

        for (size_t i = 0; i < job->n_tasks; i++)
                n += job->tasks[i].is_probing;
        return n;
}
