/* SPDX-License-Identifier: Apache-2.0 */
/* Swaps the addresses of Services that request each other's addresses. Pure: no I/O, clock or logging.
 *
 * A Service keeps its addresses until the requested ones are available, so two Services that request each
 * other's addresses would deadlock. A swap cycle consists of the rejected Service, the Services that block
 * it, the Services that block those, and so on. If all members wait for specific addresses and would release
 * their current ones, they all move in one step, so that no other Service can take an address in between. */
#include <string.h>

#include "common/ipam/internal.h"

struct ring {
        struct ipam *m;
        struct ring_member v[IPAM_RING_MAX];
        size_t n;
};

static bool asks_for(const struct ipam_need *need, const struct ip *ip)
{
        for (size_t i = 0; i < need->n_ips; i++)
                if (ip_equal(&need->ips[i], ip))
                        return true;
        return false;
}

/* True if @s waits for other addresses and would then release @ip. A dirty Service does not qualify: its
 * request may have changed, and it will be planned soon anyway. */
static bool would_leave(const struct ipam_svc *s, const struct ip *ip)
{
        return s->wait && s->wait->line->need.n_ips > 0 && !s->wait->is_past && !s->is_touched &&
                !asks_for(&s->wait->line->need, ip);
}

static bool is_in(const struct ring *r, const struct ipam_svc *s)
{
        for (size_t i = 0; i < r->n; i++)
                if (r->v[i].svc == s)
                        return true;
        return false;
}

/* Adds all Services that block @s at @ip to the cycle. Returns false if one of them would keep the address,
 * or if the address cannot be allocated at all. */
static bool clear_address(struct ring *r, struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_hold *h = hold_find(r->m, ip);
        const struct ipam_range *range = pool_range_at(r->m, ip);

        if (svc_slot_on(s, h))
                return true;
        if (!range || pool_withholds(r->m, range->pool, ip) || (h && !h->users) ||
                uses_sum(r->m, ip, s->key) > 0)
                return false;
        for (const struct ipam_slot *u = h ? h->users : NULL; u; u = u->next) {
                if (share_fits(s, u->svc) || is_in(r, u->svc))
                        continue;
                if (!would_leave(u->svc, ip) || r->n == IPAM_RING_MAX)
                        return false;
                r->v[r->n++] = (struct ring_member){ u->svc, &u->svc->wait->line->need };
        }
        return true;
}

/* Checks that any two members that request the same address can share it. */
static bool fits_together(const struct ring *r)
{
        for (size_t i = 0; i < r->n; i++)
                for (size_t j = 0; j < i; j++)
                        for (size_t k = 0; k < r->v[i].need->n_ips; k++)
                                if (asks_for(r->v[j].need, &r->v[i].need->ips[k]) &&
                                        !share_fits(r->v[i].svc, r->v[j].svc))
                                        return false;
        return true;
}

/* Makes all members except the oldest clear their status first. Otherwise each member would wait for its new
 * address to disappear from another member's status. Clearing all statuses but one breaks every circular
 * wait, whatever the shape of the cycle. */
static void choose_who_pauses(struct ring *r)
{
        const struct ipam_svc *oldest = r->v[0].svc;

        for (size_t i = 1; i < r->n; i++)
                if (svc_cmp_age(r->v[i].svc, oldest) < 0)
                        oldest = r->v[i].svc;
        for (size_t i = 0; i < r->n; i++)
                r->v[i].svc->pauses = r->v[i].svc != oldest;
}

static bool find_ring(struct ring *r)
{
        for (size_t i = 0; i < r->n; i++) /* r->n grows as blockers are added. */
                for (size_t k = 0; k < r->v[i].need->n_ips; k++)
                        if (!clear_address(r, r->v[i].svc, &r->v[i].need->ips[k]))
                                return false;
        return r->n > 1 && fits_together(r);
}

int ring_exchange(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, uint64_t now_ms)
{
        struct ring r = { .m = m, .v = { { s, need } }, .n = 1 };
        int e;

        if (need->n_ips == 0 || !find_ring(&r))
                return 0;
        e = svc_exchange(m, r.v, r.n, now_ms);
        if (e < 0)
                return e;
        choose_who_pauses(&r);
        m->n_moved = 0;
        for (size_t i = 0; i < r.n; i++) {
                m->moved[m->n_moved++] = r.v[i].svc;
                wait_remove(m, r.v[i].svc);
                svc_touch(m, r.v[i].svc); /* ipam_allocate() clears the flag again for @s. */
        }
        return 1;
}

void ring_forget(struct ipam *m, const struct ipam_svc *s)
{
        for (size_t i = 0; i < m->n_moved; i++)
                if (m->moved[i] == s)
                        m->moved[i--] = m->moved[--m->n_moved];
}

const char *ipam_moved(struct ipam *m)
{
        return m->n_moved > 0 ? m->moved[--m->n_moved]->key : NULL;
}

bool ipam_pauses(struct ipam *m, const char *key, bool shows_old)
{
        struct ipam_svc *s = svc_find(m, key);

        if (!s || !s->pauses)
                return false;
        s->pauses = shows_old;
        if (shows_old)
                svc_touch(m, s);
        return shows_old;
}

void ipam_pause(struct ipam *m, const char *key)
{
        struct ipam_svc *s = svc_find(m, key);

        if (s)
                s->pauses = true;
}

void ipam_asks_anew(struct ipam *m, const char *key)
{
        struct ipam_svc *s = svc_find(m, key);

        if (s && s->wait)
                s->wait->is_past = true;
}
