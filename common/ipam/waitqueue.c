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
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

/* Maximum number of Services that are planned after one event (see ipam.event_seq) only because their
 * rejection message must name a different blocking Service. The others are updated after later events. */
constexpr int BLOCKER_UPDATES_MAX = 16;

static struct ipam_waiter *waiter_of(struct tree_node *n)
{
        return container_of(n, struct ipam_waiter, by_age);
}

static struct ipam_waitqueue *queue_of(struct tree_node *n)
{
        return container_of(n, struct ipam_waitqueue, by_age);
}

static int waiter_cmp(struct tree_node *a, struct tree_node *b)
{
        return ipam_svc_cmp_age(waiter_of(a)->svc, waiter_of(b)->svc);
}

static int bytes_cmp(const void *a, size_t n_a, const void *b, size_t n_b)
{
        if (n_a != n_b)
                return n_a < n_b ? -1 : 1;
        return n_a > 0 ? memcmp(a, b, n_a) : 0;
}

static int acceptable_pools_cmp(const struct ipam_waitqueue *a, const struct ipam_waitqueue *b)
{
        int c = bytes_cmp(&a->epoch, sizeof(a->epoch), &b->epoch, sizeof(b->epoch));

        if (c == 0)
                c = bytes_cmp(a->need.family, sizeof(a->need.family), b->need.family, sizeof(b->need.family));
        if (c == 0)
                c = a->need.all_families - b->need.all_families;
        return c ? c
                 : bytes_cmp(a->pools, a->bitmap_len * sizeof(*a->pools), b->pools,
                           b->bitmap_len * sizeof(*b->pools));
}

static int queue_age_cmp(struct tree_node *a, struct tree_node *b)
{
        int c = acceptable_pools_cmp(queue_of(a), queue_of(b));

        return c ? c : ipam_svc_cmp_age(queue_of(a)->oldest, queue_of(b)->oldest);
}

/* Search function that finds the first queue after all queues that accept the same pools and families as the
 * queue @key. */
static int next_pool_set_cmp(const void *key, struct tree_node *node)
{
        int c = acceptable_pools_cmp(key, queue_of(node));

        return c ? c : 1;
}

static struct ipam_waitqueue *awake_queue_of(struct tree_node *n)
{
        return container_of(n, struct ipam_waitqueue, by_wake_state);
}

static enum ipam_rank queue_rank(const struct ipam_waitqueue *queue)
{
        const bool may_get_request = queue->wake_state == IPAM_QUEUE_RUNNABLE && queue->need.n_ips > 0;

        return may_get_request ? IPAM_RANK_REQUEST : IPAM_RANK_OTHER;
}

static bool comes_before(const struct ipam_waiter *w, enum ipam_rank rank, const struct ipam_svc *other)
{
        return queue_rank(w->queue) != rank ? queue_rank(w->queue) < rank
                                            : ipam_svc_cmp_age(w->svc, other) < 0;
}

static int awake_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_waitqueue *x = awake_queue_of(a), *y = awake_queue_of(b);

        if (x->wake_state != y->wake_state)
                return (int)y->wake_state - (int)x->wake_state;
        if (queue_rank(x) != queue_rank(y))
                return (int)queue_rank(x) - (int)queue_rank(y);
        return ipam_svc_cmp_age(x->oldest, y->oldest);
}

static int watch_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_ip_cmp(key, container_of(node, struct ipam_ip_watch, by_ip)->ip);
}

static int watch_cmp(struct tree_node *a, struct tree_node *b)
{
        int c = watch_key_cmp(container_of(a, struct ipam_ip_watch, by_ip)->ip, b);

        return c ? c : ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

static int group_key_cmp(const void *key, struct tree_node *node)
{
        const struct ipam_share_group *g = container_of(node, struct ipam_waitqueue, by_need)->oldest->group;

        return ((uintptr_t)key > (uintptr_t)g) - ((uintptr_t)key < (uintptr_t)g);
}

static int need_cmp(struct tree_node *x, struct tree_node *y)
{
        const struct ipam_waitqueue *a = container_of(x, struct ipam_waitqueue, by_need);
        const struct ipam_waitqueue *b = container_of(y, struct ipam_waitqueue, by_need);
        const struct ipam_svc *s = a->oldest, *t = b->oldest;
        int c = group_key_cmp(s->group, y);

        if (c == 0)
                c = bytes_cmp(&a->blockers_hash, sizeof(a->blockers_hash), &b->blockers_hash,
                        sizeof(b->blockers_hash));
        if (c == 0)
                c = bytes_cmp(&a->private_to, sizeof(a->private_to), &b->private_to, sizeof(b->private_to));
        if (c == 0)
                c = bytes_cmp(&a->need, sizeof(a->need), &b->need, sizeof(b->need));
        if (c == 0)
                c = bytes_cmp(
                        s->ports, s->n_ports * sizeof(*s->ports), t->ports, t->n_ports * sizeof(*t->ports));
        return c ? c : acceptable_pools_cmp(a, b);
}

static bool has_bit(const uint64_t *bitmap, size_t bitmap_len, size_t bit)
{
        return bit / 64 < bitmap_len && (bitmap[bit / 64] >> bit % 64 & 1);
}

static bool waits_for(const struct ipam *m, const struct ipam_waitqueue *queue, const struct ipam_pool *p)
{
        return queue->epoch == m->epoch && has_bit(queue->pools, queue->bitmap_len, p->index);
}

/* Returns a hash of the Services that block @s at @ip. It covers the blocker that the rejection message
 * names, and the number of blockers. */
static uint64_t blockers_hash_at(const struct ipam *m, const struct ipam_svc *s, const struct ip *ip)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_range *r = ipam_range_at(m, ip);
        const struct ipam_svc *blocker;
        uint64_t sum = 2 * ipam_reserved_hash(m, ip, s->key) + ipam_is_node_ip(m, ip);
        uint32_t port;

        if ((alloc && !alloc->owners) || (r && ipam_pool_reserves(r->pool, ip)))
                /* The address is in its reuse delay or is reserved by its pool. */
                return 1;
        if (!alloc || !ipam_share_check(alloc, s, s->group, s->ports, s->n_ports, &blocker, &port))
                return sum;
        sum += ((uint64_t)blocker->hash << 32 | port) + 1;
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                sum += !ipam_can_share(s, slot->svc);
        return sum;
}

static uint64_t blockers_hash(const struct ipam *m, const struct ipam_waitqueue *queue)
{
        uint64_t sum =
                queue->need.hint_ip.family ? blockers_hash_at(m, queue->oldest, &queue->need.hint_ip) : 0;

        for (size_t i = 0; i < queue->need.n_ips; i++)
                sum = sum * 31 + blockers_hash_at(m, queue->oldest, &queue->need.ips[i]);
        return sum;
}

static void set_wake_state(struct ipam *m, struct ipam_waitqueue *queue, enum ipam_wake_state state)
{
        if (queue->wake_state != IPAM_QUEUE_IDLE)
                tree_remove(&m->awake_queues, &queue->by_wake_state);
        queue->wake_state = state;
        if (state != IPAM_QUEUE_IDLE)
                /* Cannot collide: a Service is in only one queue. */
                ipam_tree_add(&m->awake_queues, &queue->by_wake_state, awake_cmp);
}

static void wake_queue(struct ipam *m, struct ipam_waitqueue *queue, enum ipam_wake_state state)
{
        if (queue->epoch == m->epoch && queue->wake_state < state)
                set_wake_state(m, queue, state);
}

/* Creates a queue that accepts the pools with ipam_pool.marked set. It is in no index yet. */
static struct ipam_waitqueue *queue_new(const struct ipam *m, const struct ipam_need *need)
{
        struct ipam_waitqueue *queue = xcalloc(1, sizeof(*queue) + m->bitmap_len * sizeof(*queue->pools));

        queue->need = *need;
        queue->epoch = m->epoch;
        queue->bitmap_len = need->family[0] || need->family[1] ? m->bitmap_len : 0;
        for (size_t i = 0; queue->bitmap_len > 0 && i < m->n_pools; i++)
                if (m->by_order[i]->marked)
                        queue->pools[i / 64] |= (uint64_t)1 << i % 64;
        return queue;
}

/* Repositions @queue in the indexes that are sorted by oldest waiter, if its oldest waiter has changed. */
static void queue_update_oldest(struct ipam *m, struct ipam_waitqueue *queue)
{
        struct ipam_svc *first = waiter_of(tree_first(&queue->waiters))->svc;
        enum ipam_wake_state state = queue->wake_state;

        if (first == queue->oldest)
                return;
        set_wake_state(m, queue, IPAM_QUEUE_IDLE);
        tree_remove(&m->queues_by_age, &queue->by_age);
        queue->oldest = first;
        /* Cannot collide: a Service is in only one queue. */
        ipam_tree_add(&m->queues_by_age, &queue->by_age, queue_age_cmp);
        set_wake_state(m, queue, state);
}

static void queue_link(struct ipam *m, struct ipam_waitqueue *queue)
{
        const struct ip *ips[] = { &queue->need.ips[0], &queue->need.ips[1], &queue->need.hint_ip };

        /* Cannot collide: a Service is in only one queue. */
        ipam_tree_add(&m->queues_by_age, &queue->by_age, queue_age_cmp);
        for (size_t i = 0; i < ARRAY_LEN(ips); i++) {
                queue->watches[i] = (struct ipam_ip_watch){ .queue = queue, .ip = ips[i] };
                if (ips[i]->family != IP_NONE)
                        /* Cannot collide: watches of the same IP are ordered by memory address. */
                        ipam_tree_add(&m->watches, &queue->watches[i].by_ip, watch_cmp);
        }
}

static void queue_free(struct ipam *m, struct ipam_waitqueue *queue)
{
        set_wake_state(m, queue, IPAM_QUEUE_IDLE);
        tree_remove(&m->queues_by_age, &queue->by_age);
        tree_remove(&m->queues_by_need, &queue->by_need);
        for (size_t i = 0; i < ARRAY_LEN(queue->watches); i++)
                if (queue->watches[i].ip->family != IP_NONE)
                        tree_remove(&m->watches, &queue->watches[i].by_ip);
        free(queue);
}

void ipam_wait_remove(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_waiter *w = TAKE(s->waiter);
        struct ipam_waitqueue *queue = w ? w->queue : nullptr;

        if (!w)
                return;
        assert(w->svc == s && queue->waiters.n > 0 && m->n_waiters >= queue->waiters.n);
        /* ipam.queues_by_need is sorted by the share group, so a waiting Service must not change it. */
        assert(s->group == queue->oldest->group);
        tree_remove(&queue->waiters, &w->by_age);
        m->n_waiters--;
        free(w);
        if (queue->waiters.n > 0)
                queue_update_oldest(m, queue);
        else
                queue_free(m, queue);
        assert((m->n_waiters == 0) == (m->queues_by_age.n == 0));
}

void ipam_wait_add(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need)
{
        /* The Service may get one of its own external IPs, which no other Service can. */
        bool has_external_ips = ipam_has_external_ips(m, s->key);
        struct ipam_waitqueue *queue = queue_new(m, need);
        struct ipam_waiter *w = xcalloc(1, sizeof(*w));
        struct tree_node *same;

        ipam_wait_remove(m, s);
        queue->oldest = s;
        queue->private_to = has_external_ips || (queue->need.n_ips > 0 && s->slot[0].alloc) ? s : nullptr;
        queue->blockers_hash = blockers_hash(m, queue);
        same = tree_insert(&m->queues_by_need, &queue->by_need, need_cmp);
        if (same) {
                free(queue);
                queue = container_of(same, struct ipam_waitqueue, by_need);
        } else {
                queue_link(m, queue);
        }
        w->svc = s;
        w->queue = queue;
        s->waiter = w;
        ipam_tree_add(&queue->waiters, &w->by_age, waiter_cmp);
        m->n_waiters++;
        assert(m->queues_by_age.n == m->queues_by_need.n);
        queue_update_oldest(m, queue);
        queue->checked_seq = m->event_seq; /* The request was just rejected in the current state. */
        set_wake_state(m, queue, IPAM_QUEUE_IDLE);
}

void ipam_stop_waiting(struct ipam *m, const char *key)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (!s)
                return;
        ipam_svc_clear_dirty(m, s);
        ipam_wait_remove(m, s);
}

static bool begin_event(struct ipam *m, const struct ipam_pool *p)
{
        m->event_seq++;
        m->n_blocker_updates = 0;
        if (m->n_waiters == 0 || ipam_pool_is_orphan(p))
                return false;
        assert(p->index < m->n_pools && m->by_order[p->index] == p);
        m->freed_pools[p->index / 64] |= (uint64_t)1 << p->index % 64;
        m->any_pool_freed = true;
        return true;
}

static void wake_share_group(struct ipam *m, const struct ipam_share_group *g)
{
        for (struct tree_node *n = tree_at_least(&m->queues_by_need, g, group_key_cmp); n; n = tree_next(n)) {
                struct ipam_waitqueue *queue = container_of(n, struct ipam_waitqueue, by_need);

                if (queue->oldest->group != g)
                        return;
                wake_queue(m, queue, IPAM_QUEUE_RUNNABLE);
        }
}

/* Wakes the waiting Services that have reserved @ip, because they may get an address that no other Service
 * can. */
static void wake_reserving_services(struct ipam *m, const struct ip *ip)
{
        for (struct tree_node *n = ipam_reserved_search(m, ip); n; n = tree_next(n)) {
                const struct ipam_reserved_ip *x = container_of(n, struct ipam_reserved_ip, by_ip);
                const struct ipam_svc *s;

                if (!ip_equal(&x->ip, ip))
                        return;
                s = ipam_svc_find(m, x->reservation->key);
                if (s && s->waiter)
                        wake_queue(m, s->waiter->queue, IPAM_QUEUE_RUNNABLE);
        }
}

void ipam_wait_each_requester(
        const struct ipam *m, const struct ip *ip, bool (*fn)(void *ctx, struct ipam_svc *s), void *ctx)
{
        for (struct tree_node *n = tree_at_least(&m->watches, ip, watch_key_cmp); n; n = tree_next(n)) {
                const struct ipam_ip_watch *w = container_of(n, struct ipam_ip_watch, by_ip);

                if (!ip_equal(w->ip, ip))
                        return;
                if (w->ip == &w->queue->need.hint_ip)
                        continue;
                TREE_FOREACH (waiter, &w->queue->waiters)
                        if (!fn(ctx, container_of(waiter, struct ipam_waiter, by_age)->svc))
                                return;
        }
}

void ipam_wait_notify_ip(struct ipam *m, const struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_alloc *alloc;

        if (!begin_event(m, p))
                return;
        for (struct tree_node *n = tree_at_least(&m->watches, ip, watch_key_cmp); n; n = tree_next(n)) {
                const struct ipam_ip_watch *w = container_of(n, struct ipam_ip_watch, by_ip);

                if (!ip_equal(w->ip, ip))
                        break;
                wake_queue(m, w->queue,
                        w->ip == &w->queue->need.hint_ip ? IPAM_QUEUE_BLOCKER_CHANGED : IPAM_QUEUE_RUNNABLE);
        }
        alloc = ipam_alloc_find(m, ip);
        if (alloc && alloc->group)
                wake_share_group(m, alloc->group);
        wake_reserving_services(m, ip);
}

void ipam_wait_notify_pool(struct ipam *m, const struct ipam_pool *p)
{
        if (begin_event(m, p))
                TREE_FOREACH (n, &m->queues_by_age)
                        wake_queue(m, queue_of(n), IPAM_QUEUE_RUNNABLE);
}

void ipam_wait_mark_all_dirty(struct ipam *m)
{
        TREE_FOREACH (n, &m->queues_by_age)
                TREE_FOREACH (w, &queue_of(n)->waiters)
                        ipam_svc_mark_dirty(m, waiter_of(w)->svc);
}

void ipam_wait_mark_oldest_dirty(struct ipam *m, const struct ipam_pool *p)
{
        TREE_FOREACH (n, &m->queues_by_age)
                if (waits_for(m, queue_of(n), p))
                        ipam_svc_mark_dirty(m, queue_of(n)->oldest);
}

void ipam_wait_pools_changed(struct ipam *m)
{
        free(m->freed_pools);
        m->bitmap_len = (m->n_pools + 63) / 64;
        m->freed_pools = xcalloc(m->bitmap_len + 1, sizeof(*m->freed_pools));
        m->any_pool_freed = false;
        m->event_seq++;
        m->epoch++;
        ipam_wait_mark_all_dirty(m);
}

/* Returns the first pool of @queue from the index *@i on, and advances *@i past it. Returns nullptr at the
 * end. */
static const struct ipam_pool *next_pool(const struct ipam *m, const struct ipam_waitqueue *queue, size_t *i)
{
        for (; *i / 64 < queue->bitmap_len; *i += 64 - *i % 64) {
                const uint64_t rest = queue->pools[*i / 64] >> *i % 64;

                if (rest == 0)
                        continue;
                *i += (size_t)__builtin_ctzll(rest);
                return m->by_order[(*i)++];
        }
        return nullptr;
}

static bool lacks_family(const struct ipam *m, const struct ipam_waitqueue *queue, size_t f)
{
        const struct ipam_pool *p;

        if (queue->epoch != m->epoch)
                return false;
        if (!queue->need.family[f])
                return false;
        for (size_t i = 0; (p = next_pool(m, queue, &i));)
                if (p->free[f].root)
                        return false;
        return true;
}

/* One queue stands for all that accept the same pools and families, so the cost does not grow with their number. */
void ipam_each_awaited_pool(const struct ipam *m, void (*fn)(void *ctx, const char *pool), void *ctx)
{
        for (struct tree_node *n = tree_first(&m->queues_by_age); n;
                n = tree_at_least(&m->queues_by_age, queue_of(n), next_pool_set_cmp)) {
                for (size_t f = 0; f < 2; f++) {
                        const struct ipam_pool *p;

                        if (!lacks_family(m, queue_of(n), f))
                                continue;
                        for (size_t i = 0; (p = next_pool(m, queue_of(n), &i));)
                                if (p->spec->has_family[f])
                                        fn(ctx, p->spec->name);
                }
        }
}

static bool family_available(const struct ipam *m, const struct ipam_waitqueue *queue, size_t f)
{
        struct ip own;

        for (size_t i = 0; i < m->n_pools; i++) {
                const struct ipam_pool *p = m->by_order[i];

                if (waits_for(m, queue, p) &&
                        (p->free[f].root || ipam_own_external_ip(m, queue->oldest, p, f, &own)))
                        return true;
        }
        for (const struct ipam_alloc *alloc = queue->oldest->group ? queue->oldest->group->allocs : nullptr;
                alloc; alloc = alloc->next)
                if (ipam_family_index(alloc->ip.family) == f && waits_for(m, queue, alloc->pool) &&
                        !ipam_svc_slot_for(queue->oldest, alloc) &&
                        !ipam_reserved_by_other(m, &alloc->ip, queue->oldest->key) &&
                        ipam_can_join(m, queue->oldest, alloc))
                        return true;
        return false;
}

static bool may_succeed(const struct ipam *m, const struct ipam_waitqueue *queue)
{
        bool all = true, any = false;

        for (size_t i = 0; i < queue->need.n_ips; i++)
                if (!ipam_available_on_request(m, queue->oldest, &queue->need.ips[i]))
                        return false;
        if (queue->need.n_ips > 0)
                return true;
        for (size_t f = 0; f < 2; f++) {
                bool can = queue->need.family[f] && family_available(m, queue, f);

                any |= can;
                all &= can || !queue->need.family[f];
        }
        return queue->need.all_families ? any && all : any;
}

/* True if another Service is about to release @ip. That needs no new rejection message unless the release
 * fails. */
static bool is_pending_release(const struct ipam *m, const struct ipam_waitqueue *queue, const struct ip *ip)
{
        const struct ipam_reservation *reservation = ipam_reserved_by_other(m, ip, queue->oldest->key);

        return reservation && ipam_reservation_reason(reservation) == IPAM_PENDING_RELEASE;
}

/* True if the Services that block @queue differ from those that its rejection message was based on. */
static bool blockers_changed(struct ipam *m, const struct ipam_waitqueue *queue)
{
        for (size_t i = 0; i < queue->need.n_ips; i++)
                if (is_pending_release(m, queue, &queue->need.ips[i]))
                        return false;
        return queue->blockers_hash != blockers_hash(m, queue) &&
                !is_pending_release(m, queue, &queue->need.hint_ip);
}

/* Returns the oldest waiter that ipam_next_runnable() has not returned since ipam.event_seq last changed.
 * Older waiters were returned already, and were either not planned or rejected again. */
static struct ipam_waiter *next_waiter(const struct ipam *m, const struct ipam_waitqueue *queue)
{
        TREE_FOREACH (n, &queue->waiters)
                if (waiter_of(n)->returned_seq != m->event_seq)
                        return waiter_of(n);
        return nullptr;
}

/* Returns the next waiter of @queue if its request may succeed now. A queue that was found unsatisfiable
 * since ipam.event_seq last changed is not checked again. */
static struct ipam_waiter *check_queue(struct ipam *m, struct ipam_waitqueue *queue)
{
        struct ipam_waiter *w =
                queue->checked_seq != m->event_seq && may_succeed(m, queue) ? next_waiter(m, queue) : nullptr;

        if (!w)
                queue->checked_seq = m->event_seq;
        return w;
}

/* Returns the next waiter from the queues that were made runnable because they request a released address or
 * have its sharing key. After those come the waiters whose rejection message must name a different
 * blocker. */
static struct ipam_waiter *next_from_awake_queues(struct ipam *m)
{
        struct tree_node *n;

        while ((n = tree_first(&m->awake_queues))) {
                struct ipam_waitqueue *queue = awake_queue_of(n);
                bool is_runnable = queue->wake_state == IPAM_QUEUE_RUNNABLE;
                bool is_current = queue->epoch == m->epoch;
                struct ipam_waiter *w = nullptr;

                if (!is_runnable && m->n_blocker_updates >= BLOCKER_UPDATES_MAX)
                        return nullptr;
                if (is_current && is_runnable)
                        w = check_queue(m, queue);
                else if (is_current && blockers_changed(m, queue))
                        w = next_waiter(m, queue);
                if (w)
                        return w;
                set_wake_state(m, queue, is_runnable ? IPAM_QUEUE_BLOCKER_CHANGED : IPAM_QUEUE_IDLE);
        }
        return nullptr;
}

/* True if a pool that @queue accepts is flagged in ipam.freed_pools and has a free address of a needed
 * family. */
static bool has_freed_pool(const struct ipam *m, const struct ipam_waitqueue *queue)
{
        for (size_t i = 0; queue->epoch == m->epoch && i < queue->bitmap_len; i++)
                for (uint64_t both = queue->pools[i] & m->freed_pools[i]; both; both &= both - 1) {
                        const struct ipam_pool *p = m->by_order[64 * i + (size_t)__builtin_ctzll(both)];

                        if ((queue->need.family[0] && p->free[0].root) ||
                                (queue->need.family[1] && p->free[1].root))
                                return true;
                }
        return false;
}

/* Returns the oldest runnable waiter among the queues that accept any address. Of the queues that accept the
 * same pools, a newer queue is checked only if the older one yields no waiter. */
static struct ipam_waiter *next_from_freed_pools(struct ipam *m)
{
        struct tree_node *n = m->any_pool_freed ? tree_first(&m->queues_by_age) : nullptr;
        struct ipam_waiter *best = nullptr;

        while (n) {
                struct ipam_waitqueue *queue = queue_of(n);
                bool has_free = has_freed_pool(m, queue);
                struct ipam_waiter *w = has_free ? check_queue(m, queue) : nullptr;

                if (w && (!best || ipam_svc_cmp_age(w->svc, best->svc) < 0))
                        best = w;
                n = has_free && !w ? tree_next(n)
                                   : tree_at_least(&m->queues_by_age, queue, next_pool_set_cmp);
        }
        if (!best && m->any_pool_freed)
                memset(m->freed_pools, 0, m->bitmap_len * sizeof(*m->freed_pools));
        m->any_pool_freed = best != nullptr;
        return best;
}

/* Returns the key of the first waiting Service that should be planned now, or nullptr. If @before is set,
 * only a Service that comes before that dirty Service qualifies. */
static const char *next_runnable_waiter(struct ipam *m, const struct ipam_svc *before)
{
        struct ipam_waiter *w = next_from_awake_queues(m), *any = next_from_freed_pools(m);
        bool is_blocker_update = w && w->queue->wake_state == IPAM_QUEUE_BLOCKER_CHANGED;

        if (any && (!w || is_blocker_update || comes_before(any, queue_rank(w->queue), w->svc))) {
                w = any;
                is_blocker_update = false;
        }
        if (!w || (before && !comes_before(w, before->rank, before)))
                return nullptr;
        m->n_blocker_updates += is_blocker_update;
        assert(w->svc->waiter == w);
        w->returned_seq = m->event_seq;
        return w->svc->key;
}

/* Waiting Services that a pool change marked dirty, and waiting Services for which an address was released,
 * are merged by rank, then age. */
const char *ipam_next_runnable(struct ipam *m)
{
        struct tree_node *n = tree_first(&m->dirty);
        struct ipam_svc *s = n ? container_of(n, struct ipam_svc, by_dirty) : nullptr;
        const char *older = nullptr;

        if (m->any_pool_freed || m->awake_queues.root)
                older = next_runnable_waiter(m, s);
        if (older || !s)
                return older;
        ipam_svc_clear_dirty(m, s);
        return s->key;
}
