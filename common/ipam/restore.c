/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a Service may have an address that it brings along, in its annotation or its status, and how long
 * a restore lasts. Pure: no I/O, clock or logging. */
#include "common/ipam/internal.h"

/* Like a request, except that no reservation gives way. A Service that has had the address waits for its release, though. */
struct ipam_rejection ipam_check_former(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        struct ipam_svc *s = ipam_svc_find(m, q->key);
        const bool waits = ipam_svc_remembers(s, ip) && ipam_is_being_released(m, ip, q->key);
        const struct ipam_reservation *reservation = waits ? nullptr : ipam_reserved_by_other(m, ip, q->key);
        struct ipam_rejection r;
        struct ipam_target to;
        const enum ipam_reason reason = ipam_check_address(m, s, q, ip, &to, &r);
        const bool is_usable = !reason || (waits && reason == IPAM_PENDING_RELEASE);

        r.reason = is_usable ? ipam_pool_check_reserved(m, to.pool, ip) : reason;
        if (r.reason == IPAM_ANYCAST) /* The Service has had the address, and its clients know no other. */
                r.reason = 0;
        if (r.reason)
                return r;
        if (!reservation)
                return r;
        r.reason = ipam_reservation_reason(reservation);
        r.other = reservation->kind == IPAM_KIND_SET_ASIDE ? reservation->mac : reservation->key;
        return r;
}

/* True if the Service has lost @ip and has had no other address of that family since. It would still have @ip
 * otherwise, with or without autoAssign. The record alone proves nothing, because users can write it. */
static bool was_taken_away(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        const struct ip *recorded = request_recorded_ip(q, ip->family);

        return recorded && ip_equal(recorded, ip) && ipam_svc_remembers(ipam_svc_find(m, q->key), ip);
}

struct ipam_rejection ipam_check_recorded(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        struct ipam_rejection r = ipam_check_former(m, q, ip);
        const struct ipam_range *range = ipam_range_at(m, ip);
        const bool is_automatic = range && range->pool->spec->auto_assign;
        const bool needs_request = !r.reason && !*q->pool && !is_automatic && !was_taken_away(m, q, ip);

        if (needs_request)
                r.reason = IPAM_NO_AUTO_ASSIGN;
        return r;
}

/* Writing a status takes more permissions than annotating, so autoAssign does not count, as at startup. Other load
 * balancers write the nodes' addresses. */
bool ipam_may_accept(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        const bool accepts_any_ip = q->error == REQUEST_OK && q->n_ips == 0;

        return accepts_any_ip && !ipam_is_node_ip(m, ip) && !ipam_check_former(m, q, ip).reason;
}

void ipam_restore_note_arrival(struct ipam *m, uint64_t now_ms)
{
        const uint64_t wait_ms = m->conf.orphan_grace_ms;

        if (now_ms >= m->restore_until_ms)
                m->restore_since_ms = now_ms;
        m->restore_until_ms = MIN(now_ms + wait_ms, m->restore_since_ms + IPAM_RESTORE_WAITS_MAX * wait_ms);
}

void ipam_restore_track(struct ipam *m, struct ipam_svc *s, const struct request *q, uint64_t now_ms)
{
        const bool lacks_recorded_ips = q->n_recorded > 0 && !s->slot[0].alloc;
        const bool arrives = lacks_recorded_ips && q->n_current == 0 && !s->is_restoring;

        if (arrives)
                ipam_restore_note_arrival(m, now_ms);
        s->has_had_ip |= q->n_current > 0 || s->slot[0].alloc;
        s->is_restoring = arrives || (s->is_restoring && lacks_recorded_ips);
        for (size_t i = 0; i < q->n_recorded; i++)
                if (!ipam_svc_has_family(s, q->recorded[i].family))
                        ipam_svc_set_recorded_ip(s, &q->recorded[i]);
}
