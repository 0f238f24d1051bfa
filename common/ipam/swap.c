/* SPDX-License-Identifier: Apache-2.0 */
/* Swaps the addresses of Services that request each other's addresses. Pure: no I/O, clock or logging.
 *
 * A Service keeps its addresses until the requested ones are available, so two Services that request each
 * other's addresses would deadlock. A swap cycle consists of the rejected Service, the Services that block
 * it, the Services that block those, and so on. If all members wait for specific addresses and would release
 * their current ones, they all move in one step, so that no other Service can take an address in between. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/ipam/internal.h"

struct swap_cycle {
        struct ipam *m;
        struct ipam_swap_member *v;
        size_t n, cap, n_max;
        bool is_too_long; /* The search has ended at @n_max members. */
};

static void swap_cycle_fini(struct swap_cycle *cycle)
{
        for (size_t i = 0; i < cycle->n; i++)
                cycle->v[i].svc->is_in_swap = false;
        free(cycle->v);
}

static void add_member(struct swap_cycle *cycle, struct ipam_svc *s, const struct ipam_need *need)
{
        ARRAY_RESERVE(cycle->v, cycle->cap, cycle->n + 1);
        cycle->v[cycle->n++] = (struct ipam_swap_member){ s, need };
        s->is_in_swap = true;
}

/* Returns false if the cycle is full. */
static bool add_waiter(void *ctx, struct ipam_svc *s)
{
        struct swap_cycle *cycle = ctx;

        if (s->is_in_swap)
                return true;
        cycle->is_too_long = cycle->n == cycle->n_max;
        if (!cycle->is_too_long)
                add_member(cycle, s, &s->waiter->queue->need);
        return !cycle->is_too_long;
}

static bool is_reclaim(const struct ipam_need *need)
{
        return need->loss_cause == FORMER_RECLAIM;
}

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

/* Adds all Services that block @s at @ip to the cycle. Returns false if one of them would keep the address,
 * or if the address cannot be allocated at all. */
static bool add_blockers(struct swap_cycle *cycle, struct ipam_swap_member member, const struct ip *ip)
{
        struct ipam_svc *s = member.svc;
        const struct ipam_alloc *alloc = ipam_alloc_find(cycle->m, ip);
        const struct ipam_range *range = ipam_range_at(cycle->m, ip);
        const bool is_delayed = alloc && !alloc->owners && !is_reclaim(member.need);

        if (ipam_svc_slot_for(s, alloc))
                return true;
        if (!range || ipam_pool_reserves(range->pool, ip) || is_delayed ||
                ipam_reserved_hash(cycle->m, ip, s->key) > 0)
                return false;
        for (const struct ipam_slot *slot = alloc ? alloc->owners : nullptr; slot; slot = slot->next) {
                if (ipam_can_share(s, slot->svc) || slot->svc->is_in_swap)
                        continue;
                if (!would_release(slot->svc, ip))
                        return false;
                if (!add_waiter(cycle, slot->svc))
                        return false;
        }
        return true;
}

struct swap_request {
        const struct ip *ip;
        const struct ipam_svc *svc;
};

static int request_cmp(const void *a, const void *b)
{
        return ip_cmp(((const struct swap_request *)a)->ip, ((const struct swap_request *)b)->ip);
}

/* Checks that any two members that request the same address can share it. */
static bool requests_are_compatible(const struct swap_cycle *cycle)
{
        CLEANUP(freep) struct swap_request *v = xcalloc(2 * cycle->n, sizeof(*v));
        size_t n = 0;

        for (size_t i = 0; i < cycle->n; i++)
                for (size_t k = 0; k < cycle->v[i].need->n_ips; k++)
                        v[n++] = (struct swap_request){ &cycle->v[i].need->ips[k], cycle->v[i].svc };
        qsort(v, n, sizeof(*v), request_cmp);
        for (size_t i = 0; i < n; i++)
                for (size_t j = i + 1; j < n && ip_equal(v[i].ip, v[j].ip); j++)
                        if (!ipam_can_share(v[i].svc, v[j].svc))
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
                        if (!add_blockers(cycle, cycle->v[i], &cycle->v[i].need->ips[k]))
                                return false;
        return cycle->n > 1 && requests_are_compatible(cycle);
}

/* Searches backwards, through up to @n_max Services that wait for @s or for each other. Returns false if those are all, and
 * none has an address that @s needs. */
static bool may_close_cycle(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, size_t n_max)
{
        CLEANUP(swap_cycle_fini) struct swap_cycle waiters = { .m = m, .n_max = n_max };

        add_member(&waiters, s, need);
        for (size_t i = 0; i < 2 * waiters.n; i++) { /* waiters.n grows. */
                const struct ipam_alloc *alloc = waiters.v[i / 2].svc->slot[i % 2].alloc;
                const bool closes = alloc && i >= 2 && requests_ip(need, &alloc->ip);

                if (closes)
                        return true;
                if (alloc)
                        ipam_wait_each_requester(m, &alloc->ip, add_waiter, &waiters);
                if (waiters.is_too_long)
                        return true;
        }
        return false;
}

/* The requests of a reclaim arrive one by one, and each would follow the whole chain of those before it. Searching in both
 * directions by turns ends with the shorter one, so n requests take O(n log n) steps in any order. */
static bool find_cycle_of(struct swap_cycle *cycle, struct ipam_svc *s, const struct ipam_need *need)
{
        struct ipam *m = cycle->m;

        for (size_t n_max = IPAM_SWAP_MAX;; n_max *= 2) {
                *cycle = (struct swap_cycle){ .m = m, .n_max = n_max };
                add_member(cycle, s, need);
                if (find_cycle(cycle))
                        return true;
                const bool may_be_longer = cycle->is_too_long && is_reclaim(need);

                swap_cycle_fini(cycle);
                *cycle = (struct swap_cycle){};
                if (!may_be_longer)
                        return false;
                if (!may_close_cycle(m, s, need, n_max))
                        return false;
        }
}

bool ipam_swap_try(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, uint64_t now_ms)
{
        CLEANUP(swap_cycle_fini) struct swap_cycle cycle = { .m = m };

        if (need->n_ips == 0)
                return false;
        if (!find_cycle_of(&cycle, s, need))
                return false;
        ipam_svc_swap(m, cycle.v, cycle.n, now_ms);
        choose_status_clears(&cycle);
        m->n_swapped = 0;
        ARRAY_RESERVE(m->swapped, m->swapped_cap, cycle.n);
        for (size_t i = 0; i < cycle.n; i++) {
                m->swapped[m->n_swapped++] = cycle.v[i].svc;
                ipam_wait_remove(m, cycle.v[i].svc);
                ipam_svc_mark_dirty(m, cycle.v[i].svc); /* ipam_allocate() clears the flag again for @s. */
        }
        return true;
}

const char *ipam_next_swapped(struct ipam *m)
{
        return m->n_swapped > 0 ? m->swapped[--m->n_swapped]->key : nullptr;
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
