/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ipam_claim(): decides which of its existing addresses a Service may keep. Pure: no I/O, clock or
 * logging. */

#include "common/ipam/internal.h"

static struct ipam_pool *first_invalid_pool(const struct ipam *m)
{
        for (size_t i = 0; i < m->n_pools; i++)
                if (m->by_name[i]->error)
                        return m->by_name[i];
        return nullptr;
}

/* Returns the pool that the Service's ip-allocated-from-pool annotation names if it is invalid, or
 * nullptr. */
static struct ipam_pool *annotated_invalid_pool(const struct ipam *m, const struct request *q)
{
        struct ipam_pool *p = *q->current_pool ? ipam_pool_find(m, q->current_pool) : nullptr;

        return p && p->error ? p : nullptr;
}

/* Returns the invalid pool under which the Service may keep @ip, or nullptr. The Service's annotation names
 * only the pool of its first address. */
static struct ipam_pool *invalid_pool_for(
        const struct ipam *m, const struct ipam_svc *s, const struct request *q, const struct ip *ip)
{
        struct ipam_pool *annotated = annotated_invalid_pool(m, q), *covering = ipam_invalid_pool_at(m, ip);
        bool is_first_ip = q->n_current > 0 && ip_equal(&q->current[0], ip);
        bool is_pair_after_restart = !s && *q->current_pool && q->n_current == 2;

        if (annotated && is_first_ip)
                return annotated;
        if (covering)
                return covering;
        if (annotated)
                return annotated;
        /* After a restart, the ranges that an invalid pool had while it was valid are unknown, and the
 * annotation does not name the pool of the second address. Assume any invalid pool in that case. */
        return is_pair_after_restart ? first_invalid_pool(m) : nullptr;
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
        const struct ipam_svc *blocker = nullptr;
        enum ipam_reason reason = 0;

        for (size_t i = 0; alloc && i < q->n_current; i++)
                alloc->is_new &= !ip_equal(&q->current[i], ip);
        *to = (struct ipam_target){ .ip = *ip };
        if (r)
                to->pool = r->pool;
        else if (ipam_svc_slot_for(s, alloc))
                to->pool = alloc->pool;
        else
                to->pool = invalid_pool_for(m, s, q, ip);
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
        return rejection->port == REQUEST_PORT_UNREAD ? 0 : reason;
}

/* Claims @ip, which is in no pool, for a Service that is not registered yet. After a restart it is unknown
 * whether the pool of @ip was deleted permanently or is being replaced. Returns true if the Service may keep
 * @ip for the orphan grace period. */
static bool claim_orphan(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_target *to, uint64_t now_ms)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_svc *blocker;
        struct ipam_orphan_pool *orphan;
        uint32_t port;
        const bool is_taken = alloc && ipam_share_check_request(m, alloc, nullptr, q, &blocker, &port) &&
                port != REQUEST_PORT_UNREAD;
        const bool may_keep = m->conf.orphan_grace_ms > 0 && *q->current_pool && !is_taken;

        if (!may_keep)
                return false;
        orphan = ipam_orphan_find(m, q->current_pool);
        if (!orphan)
                orphan = ipam_orphan_new(m, q->current_pool, now_ms + m->conf.orphan_grace_ms);
        to->pool = alloc ? alloc->pool : &orphan->pool;
        return true;
}

size_t ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_rejection_list *rejections)
{
        struct ipam_svc *s = ipam_svc_find(m, q->key);
        struct ipam_target to[2];
        struct ipam_rejection rejection;
        struct request with_causes = *q;
        size_t n_kept = 0;

        for (size_t i = 0; i < MIN(n, ARRAY_LEN(to)); i++) {
                bool is_orphan;

                assert(n_kept == 0 || to[0].ip.family != ips[i].family);
                rejection.reason = check_claim(m, s, q, &ips[i], &to[n_kept], &rejection);
                is_orphan = !s && rejection.reason == IPAM_NOT_COVERED &&
                        claim_orphan(m, q, &ips[i], &to[n_kept], now_ms);
                if (is_orphan || !rejection.reason) {
                        n_kept++;
                        continue;
                }
                ipam_rejections_add(rejections, &rejection);
                with_causes.loss_causes[ipam_family_index(ips[i].family)] =
                        ipam_reason_is_conflict(rejection.reason) ? FORMER_SHARING : FORMER_CONFIGURATION;
        }
        ipam_svc_assign(m, s, &with_causes, to, n_kept, now_ms);
        return n_kept;
}

void ipam_explain_loss(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_rejection_list *rejections)
{
        struct ipam_rejection rejection;
        struct ipam_target to;

        rejection.reason = check_claim(m, ipam_svc_find(m, q->key), q, ip, &to, &rejection);
        if (rejection.reason)
                ipam_rejections_add(rejections, &rejection);
}
