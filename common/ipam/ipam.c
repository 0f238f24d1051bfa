/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the registry of Services and their allocations. Pure: no I/O, clock or logging.
 *
 * Changes to a Service's addresses go through ipam_svc_assign(). It first allocates all the memory that it
 * may need, and then applies the change in steps that cannot fail. */
#include "common/ipam/ipam.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/ipam/internal.h"

int ipam_new(struct ipam **ret, const struct ipam_conf *conf)
{
        struct ipam *m = calloc(1, sizeof(*m));

        if (!m)
                return -ENOMEM;
        m->conf = *conf;
        m->cooling_end = &m->cooling;
        *ret = m;
        return 0;
}

struct ipam *ipam_free(struct ipam *m)
{
        if (!m)
                return NULL;
        ipam_forget(m);
        pools_drop(m);
        free(m->nodes);
        free(m->hot_pools);
        free(m->buckets);
        free(m);
        return NULL;
}

/* Keys that differ only in their last digits hash to adjacent buckets, which improves cache locality. */
static uint32_t hash_key(const char *key)
{
        uint32_t h = 0;

        for (; *key; key++)
                h = h * 31 + (unsigned char)*key;
        return h;
}

struct ipam_svc *svc_find(const struct ipam *m, const char *key)
{
        uint32_t hash = hash_key(key);
        struct ipam_svc *s = m->n_buckets ? m->buckets[hash & (m->n_buckets - 1)] : NULL;

        while (s && (s->hash != hash || strcmp(s->key, key) != 0))
                s = s->next;
        return s;
}

static void grow_buckets(struct ipam *m)
{
        size_t n = m->n_buckets ? m->n_buckets * 4 : 64;
        struct ipam_svc **now = calloc(n, sizeof(struct ipam_svc *));

        if (!now)
                return;
        for (size_t i = 0; i < m->n_buckets; i++) {
                struct ipam_svc *s = m->buckets[i], *next;

                for (; s; s = next) {
                        next = s->next;
                        s->next = now[s->hash & (n - 1)];
                        now[s->hash & (n - 1)] = s;
                }
        }
        free(m->buckets);
        m->buckets = now;
        m->n_buckets = n;
}

static void svc_insert(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_svc **b = &m->buckets[s->hash & (m->n_buckets - 1)];

        s->next = *b;
        *b = s;
        m->n_svcs++;
}

static void svc_remove(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_svc **b = &m->buckets[s->hash & (m->n_buckets - 1)];

        while (*b != s)
                b = &(*b)->next;
        *b = s->next;
        m->n_svcs--;
}

int svc_cmp_age(const struct ipam_svc *a, const struct ipam_svc *b)
{
        if (a->created_s != b->created_s)
                return a->created_s < b->created_s ? -1 : 1;
        return strcmp(a->key, b->key);
}

/* Orders the dirty Services. Services that own an address come first, because their addresses may need to be
 * confirmed before other Services choose. Services whose previous address is available again have the same
 * priority. */
static int touch_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_svc *x = container_of(a, struct ipam_svc, by_touch);
        const struct ipam_svc *y = container_of(b, struct ipam_svc, by_touch);

        if (x->touched_first != y->touched_first)
                return x->touched_first ? -1 : 1;
        return svc_cmp_age(x, y);
}

bool svc_last(const struct ipam_svc *s, size_t f, struct ip *ret)
{
        static const struct ip none[2] = { { .family = IP_V4 }, { .family = IP_V6 } };

        *ret = none[f];
        memcpy(ret->b, f ? s->last6 : s->last4, f ? sizeof(s->last6) : sizeof(s->last4));
        return !ip_equal(ret, &none[f]);
}

static void remember(struct ipam_svc *s, const struct ip *ip)
{
        memcpy(ip->family == IP_V6 ? s->last6 : s->last4, ip->b,
                ip->family == IP_V6 ? sizeof(s->last6) : sizeof(s->last4));
}

static bool can_return(const struct ipam *m, struct ipam_svc *s)
{
        struct ip last;

        for (size_t f = 0; f < 2; f++)
                if (svc_last(s, f, &last) && can_have_address(m, s, &last))
                        return true;
        return false;
}

void svc_touch(struct ipam *m, struct ipam_svc *s)
{
        svc_untouch(m, s);
        s->is_touched = true;
        s->touched_first = s->slot[0].hold || can_return(m, s);
        /* Cannot collide, because keys are unique. */
        (void)tree_insert(&m->touched, &s->by_touch, touch_cmp);
}

void svc_untouch(struct ipam *m, struct ipam_svc *s)
{
        if (s->is_touched)
                tree_remove(&m->touched, &s->by_touch);
        s->is_touched = false;
}

/* This lookup and alloc_insert() run on every allocation, so both inline the comparison. */
struct ipam_hold *hold_find(const struct ipam *m, const struct ip *ip)
{
        for (struct tree_node *n = m->held.root; n;) {
                struct ipam_hold *h = container_of(n, struct ipam_hold, by_ip);
                int c = ip_order(ip, &h->ip);

                if (c == 0)
                        return h;
                n = n->child[c > 0];
        }
        return NULL;
}

/* Links @h directly after the last inserted allocation if it belongs there, and returns false otherwise. This
 * usually saves the search, because most addresses are allocated in ascending order. */
static bool hold_insert_behind(struct ipam *m, struct ipam_hold *h)
{
        struct ipam_hold *last = m->last_hold, *next = m->behind_last;

        if (!last || ip_order(&h->ip, &last->ip) < 0 || (next && ip_order(&h->ip, &next->ip) > 0))
                return false;
        /* If @last has a right subtree, its successor is in that subtree and has no left child. */
        if (last->by_ip.child[1])
                tree_link(&m->held, &h->by_ip, &next->by_ip, 0);
        else
                tree_link(&m->held, &h->by_ip, &last->by_ip, 1);
        m->last_hold = h;
        return true;
}

/* The address of @h must not be in the tree yet. */
static void hold_insert(struct ipam *m, struct ipam_hold *h)
{
        struct tree_node *parent = NULL, *next;
        int side = 0;

        if (hold_insert_behind(m, h))
                return;
        for (struct tree_node *n = m->held.root; n; n = n->child[side]) {
                parent = n;
                side = ip_order(&h->ip, &container_of(n, struct ipam_hold, by_ip)->ip) > 0;
        }
        tree_link(&m->held, &h->by_ip, parent, side);
        next = tree_next(&h->by_ip);
        m->last_hold = h;
        m->behind_last = next ? container_of(next, struct ipam_hold, by_ip) : NULL;
}

static void hold_unlink(struct ipam *m, struct ipam_hold *h)
{
        if (m->last_hold == h || m->behind_last == h)
                m->last_hold = NULL;
        tree_remove(&m->held, &h->by_ip);
}

struct ipam_slot *svc_slot_on(struct ipam_svc *s, const struct ipam_hold *h)
{
        for (size_t i = 0; s && h && i < ARRAY_LEN(s->slot); i++)
                if (s->slot[i].hold == h)
                        return &s->slot[i];
        return NULL;
}

/* Removes @h from the tree and returns its address to the pool's free ranges. */
static void hold_remove(struct ipam *m, struct ipam_hold *h)
{
        struct ipam_pool *p = h->pool;
        struct ip ip = h->ip;

        hold_unlink(m, h);
        space_give(m, p, &ip, container_of(h, union ipam_cell, hold));
        wait_event(m, p, &ip);
}

/* Releases @h after its last owner @s has been removed. Starts the reuse delay if one applies. */
static void hold_free_up(struct ipam *m, const struct ipam_svc *s, struct ipam_hold *h, uint64_t now_ms)
{
        group_unlink(h);
        h->pool->n_assigned[fam_index(h->ip.family)]--;
        pool_touch_counts(m, h->pool);
        if (m->conf.reuse_delay_ms == 0 || h->pool->error) {
                hold_remove(m, h);
                return;
        }
        h->until_ms = now_ms + m->conf.reuse_delay_ms;
        h->last_user = fnv_text(FNV_BASIS, s->key);
        h->next = NULL;
        h->prev = m->cooling_end;
        *m->cooling_end = h;
        m->cooling_end = &h->next;
        m->n_cooling++;
}

void cooling_unlink(struct ipam *m, struct ipam_hold *h)
{
        *h->prev = h->next;
        if (h->next)
                h->next->prev = h->prev;
        else
                m->cooling_end = h->prev;
        m->n_cooling--;
}

uint64_t ipam_deadline(const struct ipam *m)
{
        uint64_t due = m->cooling ? m->cooling->until_ms : UINT64_MAX;

        for (const struct ipam_former *f = m->former; f; f = f->next)
                due = MIN(due, f->until_ms);
        return due;
}

void ipam_tick(struct ipam *m, uint64_t now_ms)
{
        while (m->cooling && m->cooling->until_ms <= now_ms) {
                struct ipam_hold *h = m->cooling;

                cooling_unlink(m, h);
                pool_touch_counts(m, h->pool);
                hold_remove(m, h);
        }
        if (m->former)
                former_tick(m, now_ms);
}

/* Adds @delta to the Service count of the slot's pool. A Service counts once per pool, even if both its
 * addresses are from that pool. */
static void count_service(struct ipam *m, const struct ipam_slot *u, size_t by)
{
        const struct ipam_svc *s = u->svc;
        const struct ipam_hold *other = s->slot[u == &s->slot[0]].hold;
        struct ipam_pool *p = u->hold->pool;

        if (other && other->pool == p)
                return;
        p->n_services += by;
        pool_touch_counts(m, p);
}

void svc_recount(struct ipam *m)
{
        for (size_t i = 0; i < m->n_pools; i++)
                m->by_name[i]->n_services = 0;
        for (size_t i = 0; i < m->n_buckets; i++)
                for (const struct ipam_svc *s = m->buckets[i]; s; s = s->next) {
                        const struct ipam_hold *a = s->slot[0].hold, *b = s->slot[1].hold;

                        if (a)
                                a->pool->n_services++;
                        if (b && b->pool != a->pool)
                                b->pool->n_services++;
                }
}

static void slot_detach(struct ipam *m, struct ipam_slot *u)
{
        count_service(m, u, (size_t)-1);
        *u->prev = u->next;
        if (u->next)
                u->next->prev = u->prev;
        u->hold = NULL;
}

static void slot_attach(struct ipam *m, struct ipam_slot *u, struct ipam_hold *h)
{
        u->hold = h;
        u->next = h->users;
        u->prev = &h->users;
        if (u->next)
                u->next->prev = &u->next;
        h->users = u;
        remember(u->svc, &(struct ip){ .family = h->ip.family });
        count_service(m, u, 1);
}

void hold_drop(struct ipam *m, struct ipam_hold *h)
{
        if (h->until_ms > 0)
                cooling_unlink(m, h);
        while (h->users) {
                struct ipam_slot *u = h->users;
                struct ipam_svc *s = u->svc;

                svc_touch(m, s);
                slot_detach(m, u);
                remember(s, &h->ip);
                if (u == &s->slot[0] && s->slot[1].hold) {
                        /* Move the remaining address to slot[0], which must be filled first. */
                        struct ipam_hold *other = s->slot[1].hold;

                        slot_detach(m, &s->slot[1]);
                        slot_attach(m, &s->slot[0], other);
                }
        }
        group_unlink(h);
        hold_unlink(m, h);
        free(container_of(h, union ipam_cell, hold));
}

/* ---- ipam_svc_assign(): allocate all memory first, then apply changes that cannot fail ---- */

struct change {
        struct ipam_svc *svc, *new_svc;
        struct ipam_group *group;
        bool has_group; /* This struct owns a reference to @group. */
        uint32_t *ports;
        bool same_sharing; /* The share group and the ports do not change. */
        /* Existing allocations of the new addresses; NULL where one must be created. */
        struct ipam_hold *hold[2];
        union ipam_cell *cell[2], *spare[2];
};

static void change_fini(struct ipam *m, struct change *c)
{
        if (c->has_group)
                group_put(m, c->group);
        free(c->new_svc);
        free(c->ports);
        for (size_t i = 0; i < 2; i++) {
                free(c->cell[i]);
                free(c->spare[i]);
        }
}

static int change_svc(struct ipam *m, struct change *c, const struct request *q)
{
        size_t len = strlen(q->key) + 1;
        struct ipam_svc *s;

        if (c->svc)
                return 0;
        if (2 * m->n_svcs >= m->n_buckets)
                grow_buckets(m);
        if (m->n_buckets == 0)
                return -ENOMEM;
        s = calloc(1, sizeof(*s) + len);
        if (!s)
                return -ENOMEM;
        memcpy(s->key, q->key, len);
        s->hash = hash_key(s->key);
        s->slot[0].svc = s->slot[1].svc = s;
        c->svc = c->new_svc = s;
        return 0;
}

static int change_sharing(struct ipam *m, struct change *c, const struct request *q)
{
        const struct ipam_svc *s = c->svc;
        int r;

        c->same_sharing = !c->new_svc && s->group == group_find(m, q) && !s->group == !*q->share_key &&
                (!s->group ||
                        (s->n_ports == q->n_ports &&
                                (q->n_ports == 0 ||
                                        memcmp(s->ports, q->ports, q->n_ports * sizeof(*q->ports)) == 0)));
        if (c->same_sharing)
                return 0;
        r = group_get(&c->group, m, q);
        if (r < 0)
                return r;
        c->has_group = true;
        if (!c->group || q->n_ports == 0)
                return 0;
        c->ports = malloc(q->n_ports * sizeof(*c->ports));
        if (!c->ports)
                return -ENOMEM;
        memcpy(c->ports, q->ports, q->n_ports * sizeof(*c->ports));
        return 0;
}

static int change_cells(struct ipam *m, struct change *c, const struct ipam_place *to, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                c->hold[i] = to[i].is_first ? NULL : hold_find(m, &to[i].ip);
                if (c->hold[i])
                        continue;
                c->cell[i] = malloc(sizeof(*c->cell[i]));
                if (!c->cell[i])
                        return -ENOMEM;
                if (to[i].is_first || !space_splits(m, to[i].pool, &to[i].ip))
                        continue;
                c->spare[i] = malloc(sizeof(*c->spare[i]));
                if (!c->spare[i])
                        return -ENOMEM;
        }
        return 0;
}

static struct ipam_hold *hold_new(
        struct ipam *m, const struct ipam_place *to, union ipam_cell **cell, union ipam_cell **spare)
{
        struct ipam_hold *h = &(*cell)->hold;

        *cell = NULL;
        *h = (struct ipam_hold){ .pool = to->pool, .ip = to->ip };
        if (to->is_first)
                space_take_first(to->pool, fam_index(to->ip.family));
        else
                space_take(m, to->pool, &to->ip, spare);
        hold_insert(m, h);
        to->pool->n_assigned[fam_index(to->ip.family)]++;
        pool_touch_counts(m, to->pool);
        return h;
}

/* Moves @h to the share group @g, which all its owners have in common, after one of the owners changed. */
static void hold_regroup(struct ipam *m, struct ipam_hold *h, struct ipam_group *g)
{
        if (h->group == g)
                return;
        group_unlink(h);
        if (g)
                group_link(g, h);
        wait_event(m, h->pool, &h->ip);
}

static void slots_clear(struct ipam *m, struct ipam_svc *s, struct ipam_hold *old[static 2])
{
        for (size_t i = 0; i < 2; i++) {
                old[i] = s->slot[i].hold;
                if (old[i])
                        slot_detach(m, &s->slot[i]);
        }
}

/* Moves @h from an orphan placeholder to the real pool @p. The first Service to claim the address did not
 * know its pool (see claim_orphan()), but a later Service does, and the pool then applies to both. */
static void hold_settle(struct ipam *m, struct ipam_hold *h, struct ipam_pool *p)
{
        size_t f = fam_index(h->ip.family);

        if (!former_is(h->pool) || former_is(p))
                return;
        for (const struct ipam_slot *u = h->users; u; u = u->next)
                count_service(m, u, (size_t)-1);
        h->pool->n_assigned[f]--;
        h->pool = p;
        p->n_assigned[f]++;
        for (const struct ipam_slot *u = h->users; u; u = u->next)
                count_service(m, u, 1);
        pool_touch_counts(m, p);
}

static void slots_fill(struct ipam *m, struct change *c, const struct ipam_place *to, size_t n)
{
        struct ipam_svc *s = c->svc;

        for (size_t i = 0; i < n; i++) {
                struct ipam_hold *h = c->hold[i];

                if (!h) {
                        h = hold_new(m, &to[i], &c->cell[i], &c->spare[i]);
                } else if (h->until_ms > 0) {
                        /* The last owner takes the address back during its reuse delay. */
                        cooling_unlink(m, h);
                        h->until_ms = 0;
                        h->pool->n_assigned[fam_index(h->ip.family)]++;
                        pool_touch_counts(m, h->pool);
                } else {
                        hold_settle(m, h, to[i].pool);
                }
                slot_attach(m, &s->slot[i], h);
                hold_regroup(m, h, s->group);
        }
}

/* Call after @s was detached from @h. Releases @h if it has no owner left. */
static void hold_left(struct ipam *m, struct ipam_svc *s, struct ipam_hold *h, uint64_t now_ms)
{
        if (!h->users)
                hold_free_up(m, s, h, now_ms);
        /* The ports of @s on this address are free now. */
        else if (!svc_slot_on(s, h))
                wait_event(m, h->pool, &h->ip);
}

static bool has_family(const struct ipam_svc *s, uint8_t family)
{
        return (s->slot[0].hold && s->slot[0].hold->ip.family == family) ||
                (s->slot[1].hold && s->slot[1].hold->ip.family == family);
}

/* Takes the new addresses before releasing the old ones. Releasing first could merge free ranges, and taking
 * an address might then need a spare cell that was not prepared. */
static void change_slots(
        struct ipam *m, struct change *c, const struct ipam_place *to, size_t n, uint64_t now_ms)
{
        struct ipam_hold *old[2];

        slots_clear(m, c->svc, old);
        slots_fill(m, c, to, n);
        for (size_t i = 0; i < 2; i++) {
                if (!old[i])
                        continue;
                if (!has_family(c->svc, old[i]->ip.family))
                        remember(c->svc, &old[i]->ip);
                hold_left(m, c->svc, old[i], now_ms);
        }
}

static bool holds_exactly(const struct ipam_svc *s, const struct ipam_place *to, size_t n)
{
        for (size_t i = 0; i < 2; i++) {
                const struct ipam_hold *h = s->slot[i].hold;

                if ((h != NULL) != (i < n) || (h && !ip_equal(&h->ip, &to[i].ip)))
                        return false;
        }
        return true;
}

static void change_keys(struct ipam *m, struct change *c, const struct request *q)
{
        struct ipam_svc *s = c->svc;

        wait_remove(m, s); /* All Services in a wait queue must have the same keys. */
        free(s->ports);
        s->group = c->group;
        s->ports = TAKE(c->ports);
        s->n_ports = s->group ? (uint32_t)q->n_ports : 0;
        c->has_group = false;
        for (size_t i = 0; i < 2 && s->slot[i].hold; i++)
                wait_event(m, s->slot[i].hold->pool, &s->slot[i].hold->ip); /* A port may have become free. */
}

static void change_commit(struct ipam *m, struct change *c, const struct request *q,
        const struct ipam_place *to, size_t n, uint64_t now_ms)
{
        struct ipam_svc *s = c->svc;
        struct ipam_group *old = c->same_sharing ? NULL : s->group;
        bool same = c->same_sharing && holds_exactly(s, to, n);

        if (c->new_svc)
                svc_insert(m, s);
        c->new_svc = NULL;
        if (s->created_s != q->created_s) { /* The Service is new, or was recreated under the same name. */
                svc_untouch(m, s);
                wait_remove(m, s);
                s->created_s = q->created_s;
        }
        if (!c->same_sharing)
                change_keys(m, c, q);
        if (!same)
                change_slots(m, c, to, n, now_ms);
        group_put(m, old);
}

int svc_set(struct ipam_svc **s, struct ipam *m, const struct request *q, const struct ipam_place *to,
        size_t n, uint64_t now_ms)
{
        struct change c = { .svc = *s };
        int r = change_svc(m, &c, q);

        if (r == 0)
                r = change_sharing(m, &c, q);
        if (r == 0)
                r = change_cells(m, &c, to, n);
        if (r == 0) {
                change_commit(m, &c, q, to, n, now_ms);
                *s = c.svc;
        }
        change_fini(m, &c);
        return r;
}

struct exchange { /* The prepared update for one member of a swap. */
        struct change change;
        struct ipam_place to[2];
        struct ipam_hold *old[2];
};

static int exchange_prepare(struct ipam *m, struct exchange *x, const struct ring_member *v)
{
        x->change.svc = v->svc;
        for (size_t i = 0; i < v->need->n_ips; i++) {
                const struct ip *ip = &v->need->ips[i];
                const struct ipam_hold *h = hold_find(m, ip);

                x->to[i] = (struct ipam_place){ .ip = *ip, .pool = h ? h->pool : pool_range_at(m, ip)->pool };
        }
        return change_cells(m, &x->change, x->to, v->need->n_ips);
}

/* Releases the previous addresses that have no new owner. An address that several members shared is released
 * only once. */
static void exchange_settle(struct ipam *m, struct exchange *x, size_t n, uint64_t now_ms)
{
        for (size_t i = 0; i < 2 * n; i++) {
                struct ipam_hold *h = x[i / 2].old[i % 2];

                for (size_t j = i + 1; h && !h->users && j < 2 * n; j++)
                        if (x[j / 2].old[j % 2] == h)
                                x[j / 2].old[j % 2] = NULL;
                if (h)
                        hold_left(m, x[i / 2].change.svc, h, now_ms);
        }
}

int svc_exchange(struct ipam *m, const struct ring_member *v, size_t n, uint64_t now_ms)
{
        CLEANUP(freep) struct exchange *x = calloc(n, sizeof(*x));
        int r = x ? 0 : -ENOMEM;

        for (size_t i = 0; r == 0 && i < n; i++)
                r = exchange_prepare(m, &x[i], &v[i]);
        for (size_t i = 0; r == 0 && i < n; i++)
                slots_clear(m, v[i].svc, x[i].old);
        for (size_t i = 0; r == 0 && i < n; i++) {
                for (size_t k = 0; k < v[i].need->n_ips;
                        /* Look the address up again: an earlier member that shares it may have allocated it
                         * by now. */
                        k++)
                        x[i].change.hold[k] = hold_find(m, &x[i].to[k].ip);
                slots_fill(m, &x[i].change, x[i].to, v[i].need->n_ips);
        }
        if (r == 0)
                exchange_settle(m, x, n, now_ms);
        for (size_t i = 0; x && i < n; i++)
                change_fini(m, &x[i].change);
        return r;
}

/* ---- claiming existing addresses ---- */

/* Returns the invalid pool under which the Service may keep @ip, or NULL. The Service's annotation names only
 * the pool of its first address. */
static struct ipam_pool *bad_pool_for(
        const struct ipam *m, const struct ipam_svc *s, const struct request *q, const struct ip *ip)
{
        struct ipam_pool *named = *q->current_pool ? pool_find(m, q->current_pool) : NULL, *any = NULL;

        if (named && !named->error)
                named = NULL;
        if (named && q->n_current > 0 && ip_equal(&q->current[0], ip))
                return named;
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (p->error && ((p->last && def_covers(p->last, ip)) || def_covers(p->def, ip)))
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

/* Checks whether the Service may keep @ip. Returns 0 with @to filled in, or the reason for the rejection. */
static enum ipam_reason keep(struct ipam *m, struct ipam_svc *s, const struct request *q, const struct ip *ip,
        struct ipam_place *to, struct ipam_refusal *why)
{
        const struct ipam_range *r = pool_range_at(m, ip);
        struct ipam_hold *h = hold_find(m, ip);
        const struct ipam_svc *who = NULL;
        enum ipam_reason reason = 0;

        *to = (struct ipam_place){ .ip = *ip };
        to->pool = r ? r->pool : svc_slot_on(s, h) ? h->pool : bad_pool_for(m, s, q, ip);
        *why = (struct ipam_refusal){ .ip = *ip };
        if (!to->pool) {
                why->pool = pool_nearest(m, ip);
                return IPAM_NOT_COVERED;
        }
        why->pool = to->pool->def->name;
        if (!*q->current_pool && !q->current_is_ours && !svc_slot_on(s, h) && ipam_is_node(m, ip))
                return IPAM_IS_NODE;
        if (r && r->pool->def->avoid_buggy && ip_is_buggy(ip))
                return IPAM_BUGGY;
        if (r)
                reason = pool_refuses(r->pool, q);
        if (!reason && h)
                reason = share_refuses_request(m, h, s, q, &who, &why->port);
        if (who)
                why->other = who->key;
        return reason;
}

/* After a restart it is unknown whether the pool of @ip was deleted permanently or is being replaced. Returns
 * 1 if the Service may keep @ip for the grace period, 0 if not, or -ENOMEM. */
static int keep_orphan(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_place *to, uint64_t now_ms)
{
        const struct ipam_hold *h = hold_find(m, ip);
        const struct ipam_svc *who;
        struct ipam_former *f;
        uint32_t port;

        if (m->conf.orphan_ms == 0 || !*q->current_pool ||
                (h && share_refuses_request(m, h, NULL, q, &who, &port)))
                return 0;
        f = former_find(m, q->current_pool);
        if (!f) {
                f = former_new(q->current_pool, now_ms + m->conf.orphan_ms);
                if (!f)
                        return -ENOMEM;
                former_add(m, f);
        }
        to->pool = h ? h->pool : &f->pool;
        return 1;
}

int ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_why *why)
{
        struct ipam_svc *s = svc_find(m, q->key);
        struct ipam_place to[2];
        struct ipam_refusal refusal;
        size_t kept = 0;
        int r;

        for (size_t i = 0; i < MIN(n, ARRAY_LEN(to)); i++) {
                assert(kept == 0 || to[0].ip.family != ips[i].family);
                refusal.reason = keep(m, s, q, &ips[i], &to[kept], &refusal);
                r = !s && refusal.reason == IPAM_NOT_COVERED ? keep_orphan(m, q, &ips[i], &to[kept], now_ms)
                                                             : 0;
                if (r < 0)
                        return r;
                if (r > 0 || !refusal.reason)
                        kept++;
                else
                        why_add(why, &refusal);
        }
        r = svc_set(&s, m, q, to, kept, now_ms);
        return r < 0 ? r : (int)kept;
}

/* ---- querying and removing Services ---- */

bool ipam_get(const struct ipam *m, const char *key, struct ipam_held *ret)
{
        const struct ipam_svc *s = svc_find(m, key);

        *ret = (struct ipam_held){ 0 };
        for (size_t i = 0; s && i < 2 && s->slot[i].hold; i++) {
                ret->ips[i] = s->slot[i].hold->ip;
                ret->pools[i] = s->slot[i].hold->pool->def->name;
                ret->n++;
        }
        return s != NULL;
}

bool ipam_holds(const struct ipam *m, const char *key, const struct ip *ip)
{
        struct ipam_held held;

        (void)ipam_get(m, key, &held); /* An unknown Service has no addresses. */
        return (held.n > 0 && ip_equal(ip, &held.ips[0])) || (held.n > 1 && ip_equal(ip, &held.ips[1]));
}

const char *ipam_holder(const struct ipam *m, const struct ip *ip, const char *self)
{
        const struct ipam_hold *h = hold_find(m, ip);

        for (const struct ipam_slot *u = h ? h->users : NULL; u; u = u->next)
                if (strcmp(u->svc->key, self) != 0)
                        return u->svc->key;
        return NULL;
}

static void svc_free(struct ipam *m, struct ipam_svc *s, uint64_t now_ms)
{
        wait_remove(m, s);
        svc_untouch(m, s);
        ring_forget(m, s);
        for (size_t i = 0; i < 2; i++) {
                struct ipam_hold *h = s->slot[i].hold;

                if (!h)
                        continue;
                slot_detach(m, &s->slot[i]);
                if (h->users)
                        wait_event(m, h->pool, &h->ip);
                else
                        hold_free_up(m, s, h, now_ms);
        }
        group_put(m, s->group);
        free(s->ports);
        svc_remove(m, s);
        free(s);
}

bool ipam_release(struct ipam *m, const char *key, uint64_t now_ms)
{
        struct ipam_svc *s = svc_find(m, key);

        if (s)
                svc_free(m, s, now_ms);
        return s != NULL;
}

void ipam_forget(struct ipam *m)
{
        uint64_t delay = m->conf.reuse_delay_ms;

        /* Start no reuse delays: they are part of the state that is being discarded. */
        m->conf.reuse_delay_ms = 0;
        ipam_tick(m, UINT64_MAX);
        for (size_t i = 0; i < m->n_buckets; i++)
                while (m->buckets[i])
                        svc_free(m, m->buckets[i], 0);
        uses_drop(m);
        former_sweep(m);
        m->conf.reuse_delay_ms = delay;
}

uint64_t ipam_mark(const struct ipam *m, const char *key)
{
        const struct ipam_svc *s = svc_find(m, key);

        return s ? s->mark : 0;
}

void ipam_set_mark(struct ipam *m, const char *key, uint64_t mark)
{
        struct ipam_svc *s = svc_find(m, key);

        if (s)
                s->mark = mark;
}

void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret)
{
        *ret = (struct ipam_stats){
                .n_services = m->n_svcs,
                .n_waiting = m->n_waits,
                .n_held = m->held.n - m->n_cooling,
                .n_cooling = m->n_cooling,
        };
}
