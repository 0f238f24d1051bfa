/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether a Service may get one specific address, and says why not. Pure: no I/O, clock or logging. */
#include "common/base/fnv.h"
#include "common/ipam/internal.h"

static enum ipam_reason check_reserved_on_request(
        const struct ipam *m, const struct request *q, const struct ipam_pool *p, const struct ip *ip)
{
        const bool is_refused = q->node_ip_is_refused && ipam_is_node_ip(m, ip);

        if (is_refused)
                return IPAM_NODE_IP;
        return ipam_pool_reserves(p, ip) ? IPAM_RESERVED_BY_POOL : 0;
}

/* The delay protects others from the clients of the last owners, so it does not apply to those. Services that
 * shared the address have left it one by one. With a reclaim, the user prefers the clients of an earlier
 * owner. @alloc may be nullptr. */
static bool is_in_reuse_delay(
        const struct ipam_alloc *alloc, const struct ipam_svc *s, const struct request *q)
{
        const bool is_delayed = alloc && alloc->reuse_at_ms > 0 && !q->is_reclaim;
        const bool has_shared_it = is_delayed &&
                alloc->last_share_hash == fnv_text(FNV_BASIS, q->share_key) &&
                ipam_svc_remembers(s, &alloc->ip);

        return is_delayed && !has_shared_it && alloc->last_owner_hash != fnv_text(FNV_BASIS, q->key);
}

/* Checks whether a Service that does not own the address of @to may get it. @alloc is its allocation, or
 * nullptr. */
static enum ipam_reason check_new_address(const struct ipam *m, const struct ipam_svc *s,
        const struct request *q, const struct ipam_target *to, const struct ipam_alloc *alloc,
        struct ipam_rejection *rejection)
{
        const struct ipam_reservation *reservation =
                ipam_reserved_for_ports(m, &to->ip, q->key, q->ports, q->n_ports);
        const struct ipam_svc *blocker = nullptr;
        enum ipam_reason reason;

        if (to->pool->error)
                return IPAM_INVALID_POOL;
        if (to->pool->spec->avoid_buggy && ip_is_buggy(&to->ip))
                return IPAM_BUGGY_IP;
        reason = ipam_pool_check_allowed(to->pool, q);
        if (!reason)
                reason = check_reserved_on_request(m, q, to->pool, &to->ip);
        if (reason)
                return reason;
        if (is_in_reuse_delay(alloc, s, q))
                return IPAM_IN_REUSE_DELAY;
        if (alloc)
                reason = ipam_share_check_request(m, alloc, s, q, &blocker, &rejection->port);
        if (blocker) {
                rejection->other = blocker->key;
                return reason;
        }
        if (!reservation)
                return 0;
        rejection->other = reservation->key;
        return ipam_reservation_reason(reservation);
}

enum ipam_reason ipam_check_address(const struct ipam *m, struct ipam_svc *s, const struct request *q,
        const struct ip *ip, struct ipam_target *to, struct ipam_rejection *rejection)
{
        const struct ipam_range *r = ipam_range_at(m, ip);
        struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        bool is_owner = ipam_svc_slot_for(s, alloc) != nullptr;

        *rejection = (struct ipam_rejection){ .ip = *ip };
        *to = (struct ipam_target){ .ip = *ip };
        if (is_owner)
                to->pool = alloc->pool;
        else
                to->pool = r ? r->pool : ipam_invalid_pool_at(m, ip);
        if (!to->pool) {
                rejection->pool = ipam_pool_nearest(m, ip);
                return IPAM_NOT_COVERED;
        }
        rejection->pool = to->pool->spec->name;
        if (*q->pool && strcmp(rejection->pool, q->pool) != 0) {
                rejection->other = q->pool;
                return IPAM_OTHER_POOL;
        }
        return is_owner ? 0 : check_new_address(m, s, q, to, alloc, rejection);
}
