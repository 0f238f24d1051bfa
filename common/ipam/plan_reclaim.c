/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the condition of reclaim_request.h into a request for addresses. Pure: no I/O, clock or logging. */
#include "common/ipam/plan.h"

static bool is_or_was_own(const struct request *q, const struct former_ips *former, const struct ip *ip)
{
        const struct ip *current = request_find_family(q->current, q->n_current, ip->family);

        return (current && ip_equal(current, ip)) || former_ips_find(former, ip);
}

/* A reclaim never costs the Service a family. */
static bool fits_family(const struct request *q, const struct condition_ips *l, uint8_t family)
{
        const bool is_wanted = family == IP_V4 ? q->want4 : q->want6;
        const bool is_optional = q->policy == SERVICE_PREFER_DUAL_STACK &&
                !request_find_family(q->current, q->n_current, family);
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++)
                n += l->v[i].family == family;
        return n == is_wanted || (n == 0 && is_optional);
}

static bool is_valid(const struct request *q, const struct condition_ips *l)
{
        const struct former_ips former = former_ips_parse(q->former_message);

        for (size_t i = 0; i < l->n; i++)
                if (!is_or_was_own(q, &former, &l->v[i]))
                        return false;
        return fits_family(q, l, IP_V4) && fits_family(q, l, IP_V6);
}

void plan_reclaim_apply(struct request *q, const struct service *s)
{
        const bool accepts_any_ip = q->error == REQUEST_OK && q->n_ips == 0;
        const struct condition_ips l = reclaim_request_parse(s);
        const bool applies = l.n > 0 && accepts_any_ip && is_valid(q, &l);

        if (!applies)
                return;
        for (size_t i = 0; i < l.n; i++)
                q->ips[q->n_ips++] = l.v[i];
        q->is_reclaim = true;
        q->loss_causes[0] = q->loss_causes[1] = FORMER_RECLAIM;
}

void plan_reclaim_drop(struct request *q)
{
        q->n_ips = 0;
        q->is_reclaim = false;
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
