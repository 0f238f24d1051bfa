/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the consistency checks for allocations, free ranges, pool counters, share groups and wait
 * queues. */
#include "test/lib/ipam/audit.h"

#include "common/ipam/internal.h"

static void audit_alloc(const struct ipam *m, const struct ipam_alloc *alloc)
{
        const struct ipam_range *r = ipam_range_at(m, &alloc->ip);
        char ip[IP_TEXT_MAX];

        ip_format(&alloc->ip, ip);
        MUST_MSG(alloc->owners || alloc->reuse_at_ms > 0, "%s has no users and does not cool", ip);
        MUST_MSG(!alloc->owners || alloc->reuse_at_ms == 0, "%s has users and cools", ip);
        MUST_MSG(r ? r->pool == alloc->pool : alloc->pool->error != nullptr, "%s is held from the wrong pool",
                ip);
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next) {
                MUST(slot->alloc == alloc);
                MUST(*slot->prev == slot);
                if (slot->next || slot != alloc->owners)
                        MUST_MSG(alloc->group && slot->svc->group == alloc->group,
                                "%s: users without a common key", ip);
                MUST(slot->svc->group == alloc->group);
                for (const struct ipam_slot *v = slot->next; v; v = v->next) {
                        const struct ipam_svc *blocker;
                        uint32_t port;

                        MUST(slot->svc != v->svc);
                        if (v->next == nullptr)
                                MUST_MSG(!ipam_share_check(alloc, slot->svc, slot->svc->group,
                                                 slot->svc->ports, slot->svc->n_ports, &blocker, &port) ||
                                                port == REQUEST_PORT_UNREAD,
                                        "%s: %s and %s collide", ip, slot->svc->key, blocker->key);
                }
        }
}

/* A free range has only former addresses, or none. */
static void audit_former_order(const struct ipam *m, const struct ipam_pool *p,
        const struct ipam_free_range *range, const struct ip *first, const struct ip *end)
{
        const struct ip *previous = nullptr;
        uint64_t n = 0;

        for (struct tree_node *u = ipam_former_search(m, first); u; u = tree_next(u)) {
                const struct ip *ip = &ipam_former_of(u)->loss.ip;

                if (ip_cmp(ip, end) > 0)
                        break;
                n += !(p->spec->avoid_buggy && ip_is_buggy(ip)) && !(previous && ip_equal(ip, previous));
                previous = ip;
        }
        if (range->order & IPAM_ORDER_FORMER)
                MUST(n == ipam_count_usable(p->spec, first->family, range->first, range->last).lo);
        else
                MUST_MSG(n == 0, "a former address is not among the last");
}

static void audit_free_ranges(const struct ipam *m, const struct ipam_pool *p, size_t f)
{
        struct u128 sum = {};
        const struct ipam_free_range *last = nullptr;

        TREE_FOREACH (n, &p->free[f]) {
                const struct ipam_free_range *range = container_of(n, struct ipam_free_range, node);
                struct ip first = ip_from_u128(ipam_family_at(f), range->first),
                          end = ip_from_u128(ipam_family_at(f), range->last);
                const struct ipam_range *r = ipam_range_at(m, &first);

                MUST(ipam_u128_cmp(range->first, range->last) <= 0);
                MUST_MSG(r && r->pool == p && r->order == (range->order & ~IPAM_ORDER_FORMER) &&
                                ipam_range_at(m, &end) == r,
                        "span outside its range");
                MUST_MSG(!p->spec->avoid_buggy || (!ip_is_buggy(&first) && !ip_is_buggy(&end)),
                        "span ends buggy");
                MUST_MSG(!ipam_pool_check_reserved(m, p, &first) && !ipam_pool_check_reserved(m, p, &end),
                        "span ends withheld");
                for (struct tree_node *u = ipam_reserved_search(m, &first); u; u = tree_next(u)) {
                        const struct ip *ip = &container_of(u, struct ipam_reserved_ip, by_ip)->ip;

                        if (ip_cmp(ip, &end) > 0)
                                break;
                        MUST_MSG(p->spec->avoid_buggy && ip_is_buggy(ip), "free and used");
                }
                audit_former_order(m, p, range, &first, &end);
                if (last && last->order == range->order)
                        MUST_MSG(ipam_u128_cmp(ipam_u128_add(last->last, ipam_u128_of(1)), range->first) < 0,
                                "spans not joined");
                sum = ipam_u128_add_sat(
                        sum, ipam_count_usable(p->spec, ipam_family_at(f), range->first, range->last));
                last = range;
        }
        /* The size of ::/0 does not fit into 128 bits, so its count is not checked. */
        if (p->spec->capacity[f].hi == UINT64_MAX)
                return;
        MUST_MSG(ipam_u128_cmp(sum, p->n_free[f]) == 0, "pool %s: free count is wrong", p->spec->name);
}

static size_t count_services(const struct ipam *m, const struct ipam_pool *p)
{
        size_t n = 0;

        for (size_t i = 0; i < m->n_buckets; i++)
                for (const struct ipam_svc *s = m->buckets[i]; s; s = s->next)
                        n += (s->slot[0].alloc && s->slot[0].alloc->pool == p) ||
                                (s->slot[1].alloc && s->slot[1].alloc->pool == p);
        return n;
}

static void audit_pool(const struct ipam *m, const struct ipam_pool *p)
{
        uint64_t assigned[2] = {};

        TREE_FOREACH (n, &m->allocs) {
                const struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);
                struct u128 at = ip_to_u128(&alloc->ip);
                size_t f = ipam_family_index(alloc->ip.family);

                if (alloc->pool != p)
                        continue;
                assigned[f] += alloc->owners != nullptr;
                TREE_FOREACH (k, &p->free[f]) {
                        const struct ipam_free_range *range = container_of(k, struct ipam_free_range, node);

                        MUST_MSG(ipam_u128_cmp(at, range->first) < 0 || ipam_u128_cmp(at, range->last) > 0,
                                "held and free");
                }
        }
        MUST(count_services(m, p) == p->n_services);
        for (size_t f = 0; f < 2; f++) {
                struct u128 used = ipam_u128_add_sat(p->n_free[f], ipam_u128_of(p->n_assigned[f]));

                MUST(assigned[f] == p->n_assigned[f]);
                audit_free_ranges(m, p, f);
                if (p->error)
                        MUST(p->free[f].root == nullptr);
                else
                        MUST(ipam_u128_cmp(used, p->spec->capacity[f]) <= 0);
        }
}

static bool audit_svc(const struct ipam_svc *s)
{
        MUST_MSG(s->slot[0].alloc || !s->slot[1].alloc, "%s: second slot without the first", s->key);
        if (s->slot[1].alloc)
                MUST(s->slot[0].alloc->ip.family != s->slot[1].alloc->ip.family);
        if (s->waiter)
                MUST(s->waiter->svc == s);
        return s->group != nullptr;
}

void ipam_audit(const struct ipam *m)
{
        size_t n_reuse_delayed = 0, n_awake = 0, n_watches = 0, n_groups = 0, n_svcs = 0, n_waiters = 0;

        TREE_FOREACH (n, &m->allocs) {
                audit_alloc(m, container_of(n, struct ipam_alloc, by_ip));
                n_reuse_delayed += container_of(n, struct ipam_alloc, by_ip)->owners == nullptr;
        }
        MUST(n_reuse_delayed == m->n_reuse_delayed);
        for (size_t i = 0; i < m->n_pools; i++)
                audit_pool(m, m->by_name[i]);
        for (size_t i = 0; i < m->n_buckets; i++) {
                for (const struct ipam_svc *s = m->buckets[i]; s; s = s->next) {
                        MUST(ipam_svc_find(m, s->key) == s);
                        n_groups += audit_svc(s);
                        n_svcs++;
                }
        }
        MUST(n_svcs == m->n_svcs);
        TREE_FOREACH (n, &m->groups)
                n_groups -= container_of(n, struct ipam_share_group, by_key)->n_refs;
        MUST(n_groups == 0);
        TREE_FOREACH (n, &m->queues_by_age) {
                const struct ipam_waitqueue *queue = container_of(n, struct ipam_waitqueue, by_age);

                MUST(tree_first(&queue->waiters) == &queue->oldest->waiter->by_age);
                TREE_FOREACH (k, &queue->waiters) {
                        const struct ipam_waiter *w = container_of(k, struct ipam_waiter, by_age);

                        MUST(w->svc->waiter == w && w->queue == queue);
                        MUST(w->svc->group == queue->oldest->group &&
                                w->svc->n_ports == queue->oldest->n_ports);
                        n_waiters++;
                }
                n_awake += queue->wake_state != IPAM_QUEUE_IDLE;
                for (size_t i = 0; i < ARRAY_LEN(queue->watches); i++)
                        n_watches += queue->watches[i].ip->family != IP_NONE;
        }
        MUST(n_waiters == m->n_waiters);
        MUST(n_awake == m->awake_queues.n);
        MUST(n_watches == m->watches.n);
        MUST(m->queues_by_age.n == m->queues_by_need.n);
}

size_t ipam_audit_n_checked_queues(const struct ipam *m)
{
        size_t n = 0;

        TREE_FOREACH (l, &m->queues_by_age)
                n += container_of(l, struct ipam_waitqueue, by_age)->checked_seq == m->event_seq;
        return n;
}
