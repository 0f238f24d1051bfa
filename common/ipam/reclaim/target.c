/* SPDX-License-Identifier: Apache-2.0 */
/* Implements target.h. Pure: no I/O, clock or logging. */
#include "common/ipam/reclaim/target.h"

static bool counts(const struct former_ip *x, struct reclaim_period period)
{
        if (x->is_temporary)
                return false;
        if (x->cause == FORMER_UNKNOWN)
                return period.includes_undated;
        return x->cause == FORMER_CONFIGURATION && x->lost_s >= period.since_s;
}

bool reclaim_has_loss(const struct service *s, struct reclaim_period period)
{
        const struct former_ips l = former_ips_parse(former_ips_message(s));

        for (size_t i = 0; i < l.n; i++)
                if (counts(&l.v[i], period))
                        return true;
        return false;
}

bool reclaim_is_allowed(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        const bool accepts_any_ip = q->error == REQUEST_OK && q->n_ips == 0;
        const bool has_family = ip->family == IP_V4 ? q->want4 : q->want6;
        const enum ipam_reason r = ipam_check_former(m, q, ip).reason;

        return accepts_any_ip && has_family &&
                (!r || ipam_reason_is_conflict(r) || reclaim_is_foreign_use(r));
}

bool reclaim_find_target(struct former_ip *ret, const struct ipam *m, const struct request *q, uint8_t family,
        struct reclaim_period period)
{
        const struct former_ips l = former_ips_parse(q->former_message);

        for (size_t i = l.n; i-- > 0;) {
                const struct former_ip *x = &l.v[i];
                const bool is_target =
                        x->ip.family == family && counts(x, period) && reclaim_is_allowed(m, q, &x->ip);

                if (!is_target)
                        continue;
                *ret = *x;
                return true;
        }
        return false;
}
