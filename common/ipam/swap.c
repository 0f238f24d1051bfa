/* SPDX-License-Identifier: Apache-2.0 */
/* ipam_ring - Services that ask for each other's addresses exchange them. Pure.
 *
 * Each keeps what it has until it can have what it asks for, so two who ask for each other's would wait for ever. A ring is
 * the one who was refused, whoever is in its way, whoever is in theirs, and so on, if all of these wait for addresses
 * and would leave those they have: then all of them move in one step, and nobody else can come between. */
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

/* One that is touched may ask for something else by now; its own turn comes. */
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

/* Takes in all who are in the way of @s at @ip; false: one of them stays, or nobody may have it. */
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

/* Two that ask for one address must be able to share it. */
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

/* Without that each would wait until its new address is gone from another's status. Whatever the ring looks like, no round
 * is left when all but one show nothing for a moment. */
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
        for (size_t i = 0; i < r->n; i++) /* grows on the way */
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
                svc_touch(m, r.v[i].svc); /* ipam_allocate() takes that back for @s */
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
