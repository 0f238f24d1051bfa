/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ipam_claim(): decides which of its existing addresses a Service may keep. Pure: no I/O, clock or
 * logging. */
#include <errno.h>

#include "common/ipam/internal.h"

/* Returns the invalid pool under which the Service may keep @ip, or NULL. The Service's
 * ip-allocated-from-pool annotation names only the pool of its first address. */
static struct ipam_pool *invalid_pool_for(
        const struct ipam *m, const struct ipam_svc *s, const struct request *q, const struct ip *ip)
{
        struct ipam_pool *named = *q->current_pool ? ipam_pool_find(m, q->current_pool) : NULL, *any = NULL;

        if (named && !named->error)
                named = NULL;
        if (named && q->n_current > 0 && ip_equal(&q->current[0], ip))
                return named;
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (p->error &&
                        ((p->last_valid_spec && ipam_spec_covers(p->last_valid_spec, ip)) ||
                                ipam_spec_covers(p->spec, ip)))
                        return p;
                if (p->error && !any)
                        any = p;
        }
        if (named)
                return named;
        /* After a restart, the ranges that an invalid pool had while it was valid are unknown, and the
         * annotation does not name the pool of the second address. Assume any invalid pool in that case. */
        return !s && *q->current_pool && q->n_current == 2 ? any : NULL;
}

/* True if @ip is a node's address that another load balancer may have written into the status. */
static bool is_foreign_node_ip(const struct ipam *m, struct ipam_svc *s, const struct request *q,
        const struct ipam_alloc *alloc, const struct ip *ip)
{
        bool is_assigned = *q->current_pool || q->current_is_confirmed || ipam_svc_slot_for(s, alloc);

        return !is_assigned && !request_has_ip(q, ip) && ipam_is_node_ip(m, ip);
}

/* Checks whether the Service may keep @ip. Returns 0 with @to filled in, or the reason for the rejection. */
static enum ipam_reason check_claim(struct ipam *m, struct ipam_svc *s, const struct request *q,
        const struct ip *ip, struct ipam_target *to, struct ipam_rejection *rejection)
{
        const struct ipam_range *r = ipam_range_at(m, ip);
        struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_svc *blocker = NULL;
        enum ipam_reason reason = 0;

        for (size_t i = 0; alloc && i < q->n_current; i++)
                alloc->is_new &= !ip_equal(&q->current[i], ip);
        *to = (struct ipam_target){ .ip = *ip };
        to->pool = r ? r->pool : ipam_svc_slot_for(s, alloc) ? alloc->pool : invalid_pool_for(m, s, q, ip);
        *rejection = (struct ipam_rejection){ .ip = *ip };
        if (!to->pool) {
                rejection->pool = ipam_pool_nearest(m, ip);
                return IPAM_NOT_COVERED;
        }
        rejection->pool = to->pool->spec->name;
        if (is_foreign_node_ip(m, s, q, alloc, ip))
                return IPAM_NODE_IP;
        if (r && r->pool->spec->avoid_buggy && ip_is_buggy(ip))
                return IPAM_BUGGY_IP;
        if (r)
                reason = ipam_pool_check_may_keep(r->pool, q);
        if (!reason && alloc)
                reason = ipam_share_check_request(m, alloc, s, q, &blocker, &rejection->port);
        if (blocker)
                rejection->other = blocker->key;
        return reason;
}

/* Claims @ip, which is in no pool, for a Service that is not registered yet. After a restart it is unknown
 * whether the pool of @ip was deleted permanently or is being replaced. Returns 1 if the Service may keep @ip
 * for the orphan grace period, 0 if not, or -ENOMEM. */
static int claim_orphan(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_target *to, uint64_t now_ms)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_svc *blocker;
        struct ipam_orphan_pool *orphan;
        uint32_t port;

        if (m->conf.orphan_grace_ms == 0 || !*q->current_pool ||
                (alloc && ipam_share_check_request(m, alloc, NULL, q, &blocker, &port)))
                return 0;
        orphan = ipam_orphan_find(m, q->current_pool);
        if (!orphan) {
                orphan = ipam_orphan_new(q->current_pool, now_ms + m->conf.orphan_grace_ms);
                if (!orphan)
                        return -ENOMEM;
                ipam_orphan_add(m, orphan);
        }
        to->pool = alloc ? alloc->pool : &orphan->pool;
        return 1;
}

int ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_rejection_list *rejections)
{
        struct ipam_svc *s = ipam_svc_find(m, q->key);
        struct ipam_target to[2];
        struct ipam_rejection rejection;
        size_t n_kept = 0;
        int r;

        for (size_t i = 0; i < MIN(n, ARRAY_LEN(to)); i++) {
                assert(n_kept == 0 || to[0].ip.family != ips[i].family);
                rejection.reason = check_claim(m, s, q, &ips[i], &to[n_kept], &rejection);
                r = !s && rejection.reason == IPAM_NOT_COVERED
                        ? claim_orphan(m, q, &ips[i], &to[n_kept], now_ms)
                        : 0;
                if (r < 0)
                        return r;
                if (r > 0 || !rejection.reason)
                        n_kept++;
                else
                        ipam_rejections_add(rejections, &rejection);
        }
        r = ipam_svc_assign(&s, m, q, to, n_kept, now_ms);
        return r < 0 ? r : (int)n_kept;
}
