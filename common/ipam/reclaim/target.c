/* SPDX-License-Identifier: Apache-2.0 */
/* Implements target.h. Pure: no I/O, clock or logging. */
#include "common/ipam/reclaim/target.h"

static bool counts(const struct former_ip *x, struct reclaim_period period)
{
        if (period.scope == RECLAIM_AT)
                return x->cause != FORMER_UNKNOWN && x->lost_s == period.time_s;
        if (x->is_temporary)
                return false;
        if (x->cause == FORMER_UNKNOWN)
                return period.includes_undated;
        return former_ips_was_taken(x) && x->lost_s >= period.time_s;
}

static bool ends_earlier_losses(const struct former_ip *x, enum reclaim_scope scope)
{
        if (x->cause == FORMER_RECLAIM)
                return scope == RECLAIM_NEW;
        return x->cause == FORMER_REQUEST || x->cause == FORMER_TYPE || x->cause == FORMER_STATUS;
}

struct former_ips reclaim_losses(const char *former_message, struct reclaim_period period)
{
        const struct former_ips all = former_ips_parse(former_message);
        struct former_ips l = {};
        bool has_ended[2] = {};

        for (const struct former_ip *x = all.v; x < all.v + all.n; x++) {
                const size_t f = x->ip.family == IP_V6;

                has_ended[f] |= ends_earlier_losses(x, period.scope);
                if (has_ended[f])
                        continue;
                if (counts(x, period))
                        l.v[l.n++] = *x;
        }
        return l;
}

bool reclaim_has_loss(const struct service *s, struct reclaim_period period)
{
        return reclaim_losses(former_ips_message(s), period).n > 0;
}

bool reclaim_is_allowed(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        const bool accepts_any_ip = q->error == REQUEST_OK && q->n_ips == 0;
        const bool has_family = ip->family == IP_V4 ? q->want4 : q->want6;
        const enum ipam_reason r = ipam_check_former(m, q, ip).reason;

        return accepts_any_ip && has_family &&
                (!r || ipam_reason_is_conflict(r) || reclaim_is_foreign_use(r));
}

bool reclaim_is_reverted(const struct ipam *m, const struct request *q, const struct former_ip *loss)
{
        const bool still_cannot_share = loss->cause == FORMER_SHARING &&
                ipam_reason_is_conflict(ipam_check_former(m, q, &loss->ip).reason);

        return !still_cannot_share && reclaim_is_allowed(m, q, &loss->ip);
}

bool reclaim_find_target(struct former_ip *ret, const struct ipam *m, const struct request *q,
        enum ip_family family, struct reclaim_period period)
{
        const struct former_ips l = reclaim_losses(q->former_message, period);

        for (size_t i = l.n; i-- > 0;) {
                const struct former_ip *x = &l.v[i];
                const bool is_target = x->ip.family == family && reclaim_is_reverted(m, q, x);

                if (!is_target)
                        continue;
                *ret = *x;
                return true;
        }
        return false;
}
