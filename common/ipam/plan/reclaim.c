/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the condition of reclaim_request.h into a request for addresses, and ends it if it fails. Pure: no I/O, clock or logging. */
#include "common/ipam/plan/internal.h"

/* A reclaim never costs the Service a family. */
static bool fits_family(const struct request *q, const struct condition_ips *l, enum ip_family family)
{
        const bool is_wanted = family == IP_V4 ? q->want4 : q->want6;
        const bool is_optional = q->policy == SERVICE_PREFER_DUAL_STACK &&
                !request_find_family(q->current, q->n_current, family);
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++)
                n += l->v[i].family == family;
        return n == is_wanted || (n == 0 && is_optional);
}

const char *plan_reclaim_apply(struct request *q, const struct service *s, int64_t wall_s)
{
        if (!reclaim_request_exists(s))
                return nullptr;
        const bool accepts_any_ip = q->error == REQUEST_OK && q->n_ips == 0;
        const struct condition_ips l = reclaim_request_parse(s);
        const bool applies =
                l.n > 0 && accepts_any_ip && fits_family(q, &l, IP_V4) && fits_family(q, &l, IP_V6);

        if (wall_s - reclaim_request_time(s) > RECLAIM_REQUEST_EXPIRY_S)
                return "the request is more than an hour old, or the clock of the computer that made it is wrong";
        if (!applies)
                return "the Service has changed since the request";
        for (size_t i = 0; i < l.n; i++)
                q->ips[q->n_ips++] = l.v[i];
        q->is_reclaim = true;
        q->reclaim_s = reclaim_request_time(s);
        q->loss_causes[0] = q->loss_causes[1] = FORMER_RECLAIM;
        return nullptr;
}

void plan_reclaim_drop(struct request *q)
{
        q->n_ips = 0;
        q->is_reclaim = false;
        q->reclaim_s = 0;
        q->loss_causes[0] = q->loss_causes[1] = FORMER_REQUEST;
}

bool plan_reclaim_may_succeed(const struct ipam_rejection_list *rejections)
{
        for (const struct ipam_rejection *r = rejections->v; r < rejections->v + rejections->n; r++) {
                const bool holder_may_leave =
                        ipam_reason_is_conflict(r->reason) || r->reason == IPAM_PENDING_RELEASE;

                if (!holder_may_leave)
                        return false;
        }
        return true;
}

static void report_unreclaimed(struct plan_builder *b, const char *cause)
{
        plan_add_event(b, true, "IPNotReclaimed",
                plan_format_message(b->a, "the Service does not get its former IP: %s", cause));
        plan_add_fix_to_last_event(b, "Run `kubectl metallb status` to see which changes can be undone");
}

int plan_allocate(struct plan_builder *b, uint64_t now_ms)
{
        const bool is_status_current = plan_same_ips(&b->q, &b->assigned);
        const int r = ipam_allocate(b->m, &b->q, now_ms, &b->rejections);
        const bool reclaim_fails = r < 0 && b->q.is_reclaim;
        char reasons[IPAM_MESSAGE_MAX];

        if (!reclaim_fails)
                return r;
        b->p->keeps_reclaim = !b->conf->is_reclaim_overdue && plan_reclaim_may_succeed(&b->rejections);
        if (!b->p->keeps_reclaim)
                report_unreclaimed(b, ipam_format_rejections(&b->rejections, reasons));
        else if (is_status_current)
                return r;
        plan_reclaim_drop(&b->q);
        return ipam_allocate(b->m, &b->q, now_ms, &b->rejections);
}

void plan_begin_reclaim(struct plan_builder *b)
{
        const char *refusal = plan_reclaim_apply(&b->q, b->s, b->conf->wall_s);

        if (refusal)
                report_unreclaimed(b, refusal);
}
