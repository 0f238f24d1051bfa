/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the wait queues, and decides which waiting Service to plan again after an address is released.
 * Pure: no I/O, clock or logging.
 *
 * Services that wait for the same resources share one queue. Releasing an address, a port or a sharing key
 * makes the queues runnable that request this address or have this key, and flags the address's pool in
 * ipam.freed_pools. Among queues that accept any address from the same pools, only the oldest needs to be
 * checked: if it cannot use the address, the others cannot either.
 *
 * ipam_next_runnable() returns the oldest Service whose request can be satisfied at that moment, and then the
 * Services whose rejection message names a Service that no longer blocks them. The caller plans each Service
 * before it fetches the next, so one released address wakes one Service, and the others are not even
 * examined. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/ipam/internal.h"

/* Maximum number of Services planned after one event only to update the blocker named in their message. The
 * others are updated after later events. */
#define TELL_MAX 16

static struct ipam_wait *wait_of(struct tree_node *n)
{
        return container_of(n, struct ipam_wait, by_age);
}

static struct ipam_line *line_of(struct tree_node *n)
{
        return container_of(n, struct ipam_line, by_age);
}

static int wait_cmp(struct tree_node *a, struct tree_node *b)
{
        return svc_cmp_age(wait_of(a)->svc, wait_of(b)->svc);
}

static int bytes_cmp(const void *a, size_t n_a, const void *b, size_t n_b)
{
        if (n_a != n_b)
                return n_a < n_b ? -1 : 1;
        return n_a > 0 ? memcmp(a, b, n_a) : 0;
}

static int takes_cmp(const struct ipam_line *a, const struct ipam_line *b)
{
        int c = bytes_cmp(&a->epoch, sizeof(a->epoch), &b->epoch, sizeof(b->epoch));

        if (c == 0)
                c = bytes_cmp(a->need.family, sizeof(a->need.family), b->need.family, sizeof(b->need.family));
        if (c == 0)
                c = a->need.all - b->need.all;
        return c ? c
                 : bytes_cmp(a->pools, a->n_words * sizeof(*a->pools), b->pools,
                           b->n_words * sizeof(*b->pools));
}

static int line_cmp(struct tree_node *a, struct tree_node *b)
{
        int c = takes_cmp(line_of(a), line_of(b));

        return c ? c : svc_cmp_age(line_of(a)->first, line_of(b)->first);
}

/* Search function that finds the first queue after all queues that accept the same pools and families as the
 * queue @key. */
static int behind_cmp(const void *key, struct tree_node *node)
{
        int c = takes_cmp(key, line_of(node));

        return c ? c : 1;
}

static struct ipam_line *hot_of(struct tree_node *n)
{
        return container_of(n, struct ipam_line, by_heat);
}

static int hot_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_line *x = hot_of(a), *y = hot_of(b);

        return x->heat != y->heat ? (int)y->heat - (int)x->heat : svc_cmp_age(x->first, y->first);
}

static int watch_key_cmp(const void *key, struct tree_node *node)
{
        return ip_order(key, container_of(node, struct ipam_watch, by_ip)->ip);
}

static int watch_cmp(struct tree_node *a, struct tree_node *b)
{
        int c = watch_key_cmp(container_of(a, struct ipam_watch, by_ip)->ip, b);

        return c ? c : ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

static int group_key_cmp(const void *key, struct tree_node *node)
{
        const struct ipam_group *g = container_of(node, struct ipam_line, by_want)->first->group;

        return ((uintptr_t)key > (uintptr_t)g) - ((uintptr_t)key < (uintptr_t)g);
}

static int want_cmp(struct tree_node *x, struct tree_node *y)
{
        const struct ipam_line *a = container_of(x, struct ipam_line, by_want);
        const struct ipam_line *b = container_of(y, struct ipam_line, by_want);
        const struct ipam_svc *s = a->first, *t = b->first;
        int c = group_key_cmp(s->group, y);

        if (c == 0)
                c = bytes_cmp(&a->told, sizeof(a->told), &b->told, sizeof(b->told));
        if (c == 0)
                c = bytes_cmp(&a->alone, sizeof(a->alone), &b->alone, sizeof(b->alone));
        if (c == 0)
                c = bytes_cmp(&a->need, sizeof(a->need), &b->need, sizeof(b->need));
        if (c == 0)
                c = bytes_cmp(
                        s->ports, s->n_ports * sizeof(*s->ports), t->ports, t->n_ports * sizeof(*t->ports));
        return c ? c : takes_cmp(a, b);
}

static bool has_bit(const uint64_t *words, size_t n_words, size_t bit)
{
        return bit / 64 < n_words && (words[bit / 64] >> bit % 64 & 1);
}

static bool waits_for(const struct ipam *m, const struct ipam_line *l, const struct ipam_pool *p)
{
        return l->epoch == m->epoch && has_bit(l->pools, l->n_words, p->bit);
}

/* Returns a hash of the Services that block @s at @ip. It covers the blocker that the rejection message
 * names, and the number of blockers. */
static uint64_t in_the_way_at(const struct ipam *m, const struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_hold *h = hold_find(m, ip);
        const struct ipam_range *r = pool_range_at(m, ip);
        const struct ipam_svc *who;
        uint64_t sum = uses_sum(m, ip, s->key);
        uint32_t port;

        if ((h && !h->users) || (r && pool_withholds(m, r->pool, ip)))
                return 1; /* No Service owns the address, but it is reserved. */
        if (!h || !share_refuses(h, s, s->group, s->ports, s->n_ports, &who, &port))
                return sum;
        sum += ((uint64_t)who->hash << 32 | port) + 1;
        for (const struct ipam_slot *u = h->users; u; u = u->next)
                sum += !share_fits(s, u->svc);
        return sum;
}

static uint64_t in_the_way(const struct ipam *m, const struct ipam_line *l)
{
        uint64_t sum = l->need.near.family ? in_the_way_at(m, l->first, &l->need.near) : 0;

        for (size_t i = 0; i < l->need.n_ips; i++)
                sum = sum * 31 + in_the_way_at(m, l->first, &l->need.ips[i]);
        return sum;
}

static void set_heat(struct ipam *m, struct ipam_line *l, enum ipam_heat heat)
{
        if (l->heat != IPAM_COLD)
                tree_remove(&m->hot, &l->by_heat);
        l->heat = heat;
        if (heat != IPAM_COLD)
                /* Cannot collide: a Service is in only one queue. */
                (void)tree_insert(&m->hot, &l->by_heat, hot_cmp);
}

static void warm(struct ipam *m, struct ipam_line *l, enum ipam_heat heat)
{
        if (l->epoch == m->epoch && l->heat < heat)
                set_heat(m, l, heat);
}

int wait_new(struct ipam_wait **ret, const struct ipam *m, const struct ipam_need *need)
{
        CLEANUP(wait_freep) struct ipam_wait *w = calloc(1, sizeof(*w));
        struct ipam_line *l = calloc(1, sizeof(*l) + m->n_words * sizeof(*l->pools));

        if (!w || !l) {
                free(l);
                return -ENOMEM;
        }
        w->line = l;
        l->need = *need;
        l->epoch = m->epoch;
        l->n_words = need->family[0] || need->family[1] ? m->n_words : 0;
        for (size_t i = 0; l->n_words > 0 && i < m->n_pools; i++)
                if (m->by_order[i]->flag)
                        l->pools[i / 64] |= (uint64_t)1 << i % 64;
        *ret = TAKE(w);
        return 0;
}

struct ipam_wait *wait_free(struct ipam_wait *w)
{
        if (w)
                free(w->line);
        free(w);
        return NULL;
}

/* Repositions @l in the indexes that are sorted by oldest waiter, if its oldest waiter has changed. */
static void line_place(struct ipam *m, struct ipam_line *l)
{
        struct ipam_svc *first = wait_of(tree_first(&l->waits))->svc;
        enum ipam_heat heat = l->heat;

        if (first == l->first)
                return;
        set_heat(m, l, IPAM_COLD);
        tree_remove(&m->waiting, &l->by_age);
        l->first = first;
        /* Cannot collide: a Service is in only one queue. */
        (void)tree_insert(&m->waiting, &l->by_age, line_cmp);
        set_heat(m, l, heat);
}

static void line_open(struct ipam *m, struct ipam_line *l)
{
        const struct ip *ips[] = { &l->need.ips[0], &l->need.ips[1], &l->need.near };

        /* Cannot collide: a Service is in only one queue. */
        (void)tree_insert(&m->waiting, &l->by_age, line_cmp);
        for (size_t i = 0; i < ARRAY_LEN(ips); i++) {
                l->watches[i] = (struct ipam_watch){ .line = l, .ip = ips[i] };
                if (ips[i]->family != IP_NONE)
                        /* Cannot collide: watches of the same IP are ordered by memory address. */
                        (void)tree_insert(&m->watches, &l->watches[i].by_ip, watch_cmp);
        }
}

static void line_close(struct ipam *m, struct ipam_line *l)
{
        set_heat(m, l, IPAM_COLD);
        tree_remove(&m->waiting, &l->by_age);
        tree_remove(&m->wants, &l->by_want);
        for (size_t i = 0; i < ARRAY_LEN(l->watches); i++)
                if (l->watches[i].ip->family != IP_NONE)
                        tree_remove(&m->watches, &l->watches[i].by_ip);
        free(l);
}

void wait_remove(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_wait *w = TAKE(s->wait);
        struct ipam_line *l = w ? w->line : NULL;

        if (!w)
                return;
        tree_remove(&l->waits, &w->by_age);
        m->n_waits--;
        free(w);
        if (l->waits.n > 0)
                line_place(m, l);
        else
                line_close(m, l);
}

void wait_add(struct ipam *m, struct ipam_svc *s, struct ipam_wait *w)
{
        /* The Service may get one of its own external IPs, which no other Service can. */
        bool has_own = has_external(m, s->key);
        struct ipam_line *l = w->line;
        struct tree_node *same;

        wait_remove(m, s);
        l->first = s;
        l->alone = has_own || (l->need.n_ips > 0 && s->slot[0].hold) ? s : NULL;
        l->told = in_the_way(m, l);
        same = tree_insert(&m->wants, &l->by_want, want_cmp);
        if (same) {
                free(l);
                l = container_of(same, struct ipam_line, by_want);
        } else {
                line_open(m, l);
        }
        w->svc = s;
        w->line = l;
        s->wait = w;
        (void)tree_insert(&l->waits, &w->by_age, wait_cmp);
        m->n_waits++;
        line_place(m, l);
        l->tried = m->change; /* The request was just rejected in the current state. */
        set_heat(m, l, IPAM_COLD);
}

void ipam_stop_waiting(struct ipam *m, const char *key)
{
        struct ipam_svc *s = svc_find(m, key);

        if (!s)
                return;
        svc_untouch(m, s);
        wait_remove(m, s);
}

static bool event_in(struct ipam *m, const struct ipam_pool *p)
{
        m->change++;
        m->n_told = 0;
        if (m->n_waits == 0 || pool_is_former(p))
                return false;
        m->hot_pools[p->bit / 64] |= (uint64_t)1 << p->bit % 64;
        m->is_hot = true;
        return true;
}

static void warm_key(struct ipam *m, const struct ipam_group *g)
{
        for (struct tree_node *n = tree_at_least(&m->wants, g, group_key_cmp); n; n = tree_next(n)) {
                struct ipam_line *l = container_of(n, struct ipam_line, by_want);

                if (l->first->group != g)
                        return;
                warm(m, l, IPAM_HOT);
        }
}

/* Wakes the waiting Services that have reserved @ip, because they may get an address that no other Service
 * can. */
static void warm_external(struct ipam *m, const struct ip *ip)
{
        for (struct tree_node *n = use_from(m, ip); n; n = tree_next(n)) {
                const struct ipam_use *x = container_of(n, struct ipam_use, by_ip);
                const struct ipam_svc *s;

                if (!ip_equal(&x->ip, ip))
                        return;
                s = svc_find(m, x->user->key);
                if (s && s->wait)
                        warm(m, s->wait->line, IPAM_HOT);
        }
}

void wait_event(struct ipam *m, const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_hold *h;

        if (!event_in(m, p))
                return;
        for (struct tree_node *n = tree_at_least(&m->watches, ip, watch_key_cmp); n; n = tree_next(n)) {
                const struct ipam_watch *w = container_of(n, struct ipam_watch, by_ip);

                if (!ip_equal(w->ip, ip))
                        break;
                warm(m, w->line, w->ip == &w->line->need.near ? IPAM_NEWS : IPAM_HOT);
        }
        h = hold_find(m, ip);
        if (h && h->group)
                warm_key(m, h->group);
        warm_external(m, ip);
}

void wait_event_any(struct ipam *m, const struct ipam_pool *p)
{
        if (event_in(m, p))
                TREE_FOREACH (n, &m->waiting)
                        warm(m, line_of(n), IPAM_HOT);
}

void wait_touch_all(struct ipam *m)
{
        TREE_FOREACH (n, &m->waiting)
                TREE_FOREACH (w, &line_of(n)->waits)
                        svc_touch(m, wait_of(w)->svc);
}

void wait_touch_first(struct ipam *m, const struct ipam_pool *p)
{
        TREE_FOREACH (n, &m->waiting)
                if (waits_for(m, line_of(n), p))
                        svc_touch(m, line_of(n)->first);
}

void wait_reset(struct ipam *m, uint64_t *hot, size_t n_words)
{
        free(m->hot_pools);
        m->hot_pools = hot;
        m->n_words = n_words;
        m->is_hot = false;
        m->change++;
        m->epoch++;
        wait_touch_all(m);
}

static bool may_stand(const struct ipam *m, const struct ipam_svc *s, const struct ipam_hold *h)
{
        const struct ipam_svc *who;
        uint32_t port;

        return h->users && !h->pool->error && !pool_withholds(m, h->pool, &h->ip) &&
                !share_refuses(h, s, s->group, s->ports, s->n_ports, &who, &port);
}

/* The allocator knows the ports of a Service only if it has a sharing key. For other Services the result may
 * be too optimistic, and the next plan decides. */
bool can_have_address(const struct ipam *m, struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_hold *h = hold_find(m, ip);
        const struct ipam_range *r = pool_range_at(m, ip);

        if (svc_slot_on(s, h))
                return true;
        if (used_by_port(m, ip, s->key, s->ports, s->n_ports))
                return false;
        return h ? may_stand(m, s, h) : r && !pool_withholds(m, r->pool, ip);
}

bool can_be_given(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_range *r = pool_range_at(m, ip);

        return r && r->pool == p && !(p->def->avoid_buggy && ip_is_buggy(ip)) && !used_by(m, ip, s->key) &&
                can_have_address(m, s, ip);
}

static bool can_have_family(const struct ipam *m, const struct ipam_line *l, size_t f)
{
        struct ip own;

        for (size_t i = 0; i < m->n_pools; i++) {
                const struct ipam_pool *p = m->by_order[i];

                if (waits_for(m, l, p) && (p->free[f].root || used_own(m, l->first, p, f, &own)))
                        return true;
        }
        for (const struct ipam_hold *h = l->first->group ? l->first->group->holds : NULL; h; h = h->next)
                if (fam_index(h->ip.family) == f && waits_for(m, l, h->pool) && !svc_slot_on(l->first, h) &&
                        !used_by(m, &h->ip, l->first->key) && may_stand(m, l->first, h))
                        return true;
        return false;
}

static bool may_succeed(const struct ipam *m, const struct ipam_line *l)
{
        bool all = true, any = false;

        for (size_t i = 0; i < l->need.n_ips; i++)
                if (!can_have_address(m, l->first, &l->need.ips[i]))
                        return false;
        if (l->need.n_ips > 0)
                return true;
        for (size_t f = 0; f < 2; f++) {
                bool can = l->need.family[f] && can_have_family(m, l, f);

                any |= can;
                all &= can || !l->need.family[f];
        }
        return l->need.all ? any && all : any;
}

/* True if another Service is about to release @ip. That needs no new rejection message unless the release
 * fails. */
static bool is_leaving(const struct ipam *m, const struct ipam_line *l, const struct ip *ip)
{
        const struct ipam_user *u = used_by(m, ip, l->first->key);

        return u && used_reason(u) == IPAM_IS_LEAVING;
}

/* True if the Services that block @l differ from those that its rejection message was based on. */
static bool is_news(struct ipam *m, const struct ipam_line *l)
{
        for (size_t i = 0; i < l->need.n_ips; i++)
                if (is_leaving(m, l, &l->need.ips[i]))
                        return false;
        return l->told != in_the_way(m, l) && !is_leaving(m, l, &l->need.near);
}

/* Returns the oldest waiter that has not been returned since the last event. Older waiters were returned
 * already, and were either not planned or rejected again. */
static struct ipam_wait *next_of(const struct ipam *m, const struct ipam_line *l)
{
        TREE_FOREACH (n, &l->waits)
                if (wait_of(n)->reported != m->change)
                        return wait_of(n);
        return NULL;
}

/* Returns the next waiter of @l if its request may succeed now. A queue that was found unsatisfiable since
 * the last event is not checked again. */
static struct ipam_wait *ask(struct ipam *m, struct ipam_line *l)
{
        struct ipam_wait *w = l->tried != m->change && may_succeed(m, l) ? next_of(m, l) : NULL;

        if (!w)
                l->tried = m->change;
        return w;
}

/* Returns the next waiter from the queues that request an affected address or have its sharing key. After
 * those come the waiters whose rejection message must name a different blocker. */
static struct ipam_wait *first_hot(struct ipam *m)
{
        struct tree_node *n;

        while ((n = tree_first(&m->hot))) {
                struct ipam_line *l = hot_of(n);
                bool is_hot = l->heat == IPAM_HOT;
                struct ipam_wait *w = NULL;

                if (!is_hot && m->n_told >= TELL_MAX)
                        return NULL;
                if (l->epoch == m->epoch)
                        w = is_hot ? ask(m, l) : is_news(m, l) ? next_of(m, l) : NULL;
                if (w)
                        return w;
                set_heat(m, l, is_hot ? IPAM_NEWS : IPAM_COLD);
        }
        return NULL;
}

/* True if a pool that @l accepts is flagged in ipam.freed_pools and has a free address of a needed family. */
static bool is_served(const struct ipam *m, const struct ipam_line *l)
{
        for (size_t i = 0; l->epoch == m->epoch && i < l->n_words; i++)
                for (uint64_t both = l->pools[i] & m->hot_pools[i]; both; both &= both - 1) {
                        const struct ipam_pool *p = m->by_order[64 * i + (size_t)__builtin_ctzll(both)];

                        if ((l->need.family[0] && p->free[0].root) || (l->need.family[1] && p->free[1].root))
                                return true;
                }
        return false;
}

/* Returns the oldest runnable waiter among the queues that accept any address. Of the queues that accept the
 * same pools, a newer queue is checked only if the older one yields no waiter. */
static struct ipam_wait *first_served(struct ipam *m)
{
        struct tree_node *n = m->is_hot ? tree_first(&m->waiting) : NULL;
        struct ipam_wait *best = NULL;

        while (n) {
                struct ipam_line *l = line_of(n);
                bool served = is_served(m, l);
                struct ipam_wait *w = served ? ask(m, l) : NULL;

                if (w && (!best || svc_cmp_age(w->svc, best->svc) < 0))
                        best = w;
                n = served && !w ? tree_next(n) : tree_at_least(&m->waiting, l, behind_cmp);
        }
        if (!best && m->is_hot)
                memset(m->hot_pools, 0, m->n_words * sizeof(*m->hot_pools));
        m->is_hot = best != NULL;
        return best;
}

/* Returns the key of the oldest waiting Service that should be planned now, or NULL. If @before is set, only
 * a Service older than @before qualifies. */
static const char *woken_waiting(struct ipam *m, const struct ipam_svc *before)
{
        struct ipam_wait *w = first_hot(m), *any = first_served(m);
        bool is_told = w && w->line->heat == IPAM_NEWS;

        if (any && (!w || is_told || svc_cmp_age(any->svc, w->svc) < 0)) {
                w = any;
                is_told = false;
        }
        if (!w || (before && svc_cmp_age(w->svc, before) >= 0))
                return NULL;
        m->n_told += is_told;
        w->reported = m->change;
        return w->svc->key;
}

/* Waiting Services that a pool change marked dirty, and waiting Services for which an address was released,
 * are merged in order of age. */
const char *ipam_woken(struct ipam *m)
{
        struct tree_node *n = tree_first(&m->touched);
        struct ipam_svc *s = n ? container_of(n, struct ipam_svc, by_touch) : NULL;
        const char *older = NULL;

        if ((m->is_hot || m->hot.root) && !(s && s->touched_first))
                older = woken_waiting(m, s);
        if (older || !s)
                return older;
        svc_untouch(m, s);
        return s->key;
}
