/* SPDX-License-Identifier: Apache-2.0 */
/* Swaps the addresses of Services that request each other's addresses. Pure: no I/O, clock or logging.
 *
 * A Service keeps its addresses until the requested ones are available, so two Services that request each
 * other's addresses would deadlock. A swap cycle consists of the rejected Service, the Services that block
 * it, the Services that block those, and so on. If all members wait for specific addresses and would release
 * their current ones, they all move in one step, so that no other Service can take an address in between. */
#include <string.h>

#include "common/ipam/internal.h"

struct swap_cycle {
        struct ipam *m;
        struct ipam_swap_member v[IPAM_SWAP_MAX];
        size_t n;
};

static bool requests_ip(const struct ipam_need *need, const struct ip *ip)
{
        for (size_t i = 0; i < need->n_ips; i++)
                if (ip_equal(&need->ips[i], ip))
                        return true;
        return false;
}

/* True if @s waits for other addresses and would then release @ip. A dirty Service does not qualify: its
 * request may have changed, and it will be planned soon anyway. */
static bool would_release(const struct ipam_svc *s, const struct ip *ip)
{
        return s->waiter && s->waiter->queue->need.n_ips > 0 && !s->waiter->request_is_stale &&
                !s->is_dirty && !requests_ip(&s->waiter->queue->need, ip);
}

static bool is_member(const struct swap_cycle *cycle, const struct ipam_svc *s)
{
        for (size_t i = 0; i < cycle->n; i++)
                if (cycle->v[i].svc == s)
                        return true;
        return false;
}

/* Adds all Services that block @s at @ip to the cycle. Returns false if one of them would keep the address,
 * or if the address cannot be allocated at all. */
static bool add_blockers(struct swap_cycle *cycle, struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(cycle->m, ip);
        const struct ipam_range *range = ipam_range_at(cycle->m, ip);

        if (ipam_svc_slot_for(s, alloc))
                return true;
        if (!range || ipam_pool_reserves(range->pool, ip) || (alloc && !alloc->owners) ||
                ipam_reserved_hash(cycle->m, ip, s->key) > 0)
                return false;
        for (const struct ipam_slot *slot = alloc ? alloc->owners : NULL; slot; slot = slot->next) {
                if (ipam_can_share(s, slot->svc) || is_member(cycle, slot->svc))
                        continue;
                if (!would_release(slot->svc, ip) || cycle->n == IPAM_SWAP_MAX)
                        return false;
                cycle->v[cycle->n++] =
                        (struct ipam_swap_member){ slot->svc, &slot->svc->waiter->queue->need };
        }
        return true;
}

/* Checks that any two members that request the same address can share it. */
static bool requests_are_compatible(const struct swap_cycle *cycle)
{
        for (size_t i = 0; i < cycle->n; i++)
                for (size_t j = 0; j < i; j++)
                        for (size_t k = 0; k < cycle->v[i].need->n_ips; k++)
                                if (requests_ip(cycle->v[j].need, &cycle->v[i].need->ips[k]) &&
                                        !ipam_can_share(cycle->v[i].svc, cycle->v[j].svc))
                                        return false;
        return true;
}

/* Makes all members except the oldest clear their status first. Otherwise each member would wait for its new
 * address to disappear from another member's status. Clearing all statuses but one breaks every circular
 * wait, whatever the shape of the cycle. */
static void choose_status_clears(struct swap_cycle *cycle)
{
        const struct ipam_svc *oldest = cycle->v[0].svc;

        for (size_t i = 1; i < cycle->n; i++)
                if (ipam_svc_cmp_age(cycle->v[i].svc, oldest) < 0)
                        oldest = cycle->v[i].svc;
        for (size_t i = 0; i < cycle->n; i++)
                cycle->v[i].svc->must_clear_status = cycle->v[i].svc != oldest;
}

static bool find_cycle(struct swap_cycle *cycle)
{
        for (size_t i = 0; i < cycle->n; i++) /* cycle->n grows as blockers are added. */
                for (size_t k = 0; k < cycle->v[i].need->n_ips; k++)
                        if (!add_blockers(cycle, cycle->v[i].svc, &cycle->v[i].need->ips[k]))
                                return false;
        return cycle->n > 1 && requests_are_compatible(cycle);
}

bool ipam_swap_try(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, uint64_t now_ms)
{
        struct swap_cycle cycle = { .m = m, .v = { { s, need } }, .n = 1 };

        if (need->n_ips == 0 || !find_cycle(&cycle))
                return false;
        ipam_svc_swap(m, cycle.v, cycle.n, now_ms);
        choose_status_clears(&cycle);
        m->n_swapped = 0;
        for (size_t i = 0; i < cycle.n; i++) {
                m->swapped[m->n_swapped++] = cycle.v[i].svc;
                ipam_wait_remove(m, cycle.v[i].svc);
                ipam_svc_mark_dirty(m, cycle.v[i].svc); /* ipam_allocate() clears the flag again for @s. */
        }
        return true;
}

const char *ipam_next_swapped(struct ipam *m)
{
        return m->n_swapped > 0 ? m->swapped[--m->n_swapped]->key : NULL;
}

bool ipam_must_clear_status(struct ipam *m, const char *key, bool status_has_old_ips)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (!s || !s->must_clear_status)
                return false;
        s->must_clear_status = status_has_old_ips;
        if (status_has_old_ips)
                ipam_svc_mark_dirty(m, s);
        return status_has_old_ips;
}

void ipam_require_status_clear(struct ipam *m, const char *key)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (s)
                s->must_clear_status = true;
}

void ipam_invalidate_request(struct ipam *m, const char *key)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (s && s->waiter)
                s->waiter->request_is_stale = true;
}
