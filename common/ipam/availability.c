/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a registered Service could get a given address now. Pure: no I/O, clock or logging. */
#include "common/ipam/internal.h"

static bool can_join_on_request(const struct ipam_svc *s, const struct ipam_alloc *alloc)
{
        const struct ipam_svc *blocker;
        uint32_t port;

        return alloc->owners && !alloc->pool->error && !ipam_pool_reserves(alloc->pool, &alloc->ip) &&
                !ipam_share_check(alloc, s, s->group, s->ports, s->n_ports, &blocker, &port);
}

bool ipam_can_join(const struct ipam *m, const struct ipam_svc *s, const struct ipam_alloc *alloc)
{
        return !ipam_pool_check_reserved(m, alloc->pool, &alloc->ip) && can_join_on_request(s, alloc);
}

/* The allocator knows the ports of a Service only if it has a sharing key. For other Services the result may
 * be true although one of their ports conflicts with another Service's spec.externalIPs; ipam_allocate()
 * detects that when the Service is planned. */
bool ipam_available_on_request(const struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_range *r = ipam_range_at(m, ip);

        if (ipam_svc_slot_for(s, alloc))
                return true;
        if (ipam_reserved_for_ports(m, ip, s->key, s->ports, s->n_ports))
                return false;
        return alloc ? can_join_on_request(s, alloc) : r && !ipam_pool_reserves(r->pool, ip);
}

bool ipam_available_from_pool(
        const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        return r && r->pool == p && !(p->spec->avoid_buggy && ip_is_buggy(ip)) &&
                !ipam_pool_check_reserved(m, p, ip) && !ipam_reserved_by_other(m, ip, s->key) &&
                ipam_available_on_request(m, s, ip);
}

bool ipam_own_external_ip(
        const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, size_t f, struct ip *ret)
{
        const struct ipam_reservation *reservation = ipam_reservation_find(m, IPAM_KIND_EXTERNAL_IP, s->key);

        for (const struct ipam_reserved_ip *x = reservation ? reservation->ips : nullptr; x; x = x->next)
                if (ipam_family_index(x->ip.family) == f && ipam_available_from_pool(m, s, p, &x->ip)) {
                        *ret = x->ip;
                        return true;
                }
        return false;
}
