/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the free addresses of one pool as intervals, sorted by (position of the range in the spec, address).
 * Both ends of each interval are allocatable. Pure: no I/O, clock or logging.
 *
 * Former addresses have intervals of their own, which sort after all others. So no search has to step over them.
 *
 * avoidBuggyIPs never requires a scan. An interval may contain buggy addresses (IPv4 addresses that end in .0
 * or .255), but they are trimmed from its ends. At most two buggy addresses are adjacent, so trimming takes
 * at most two steps. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

struct free_range_key {
        uint32_t order;
        struct u128 at;
};

static int free_range_key_cmp(const void *key, struct tree_node *node)
{
        const struct free_range_key *k = key;
        const struct ipam_free_range *range = container_of(node, struct ipam_free_range, node);

        if (k->order != range->order)
                return k->order < range->order ? -1 : 1;
        return ipam_u128_cmp(k->at, range->first);
}

static int free_range_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_free_range *range = container_of(a, struct ipam_free_range, node);
        const struct free_range_key k = { range->order, range->first };

        return free_range_key_cmp(&k, b);
}

static bool is_buggy(const struct ipam_pool_spec *spec, enum ip_family family, struct u128 at)
{
        return spec->avoid_buggy && family == IP_V4 && ((at.lo & 0xff) == 0 || (at.lo & 0xff) == 0xff);
}

/* Moves both ends inwards past buggy addresses. Returns false if the interval has no usable address. */
static bool trim_buggy_ends(
        const struct ipam_pool_spec *spec, enum ip_family family, struct u128 *first, struct u128 *last)
{
        while (is_buggy(spec, family, *first)) {
                if (ipam_u128_cmp(*first, *last) >= 0)
                        return false;
                *first = ipam_u128_add(*first, ipam_u128_of(1));
        }
        /* The loop stops at @first at the latest, because @first is not a buggy address. */
        while (is_buggy(spec, family, *last))
                *last = ipam_u128_sub(*last, ipam_u128_of(1));
        return true;
}

void ipam_free_ranges_clear(struct ipam_pool *p)
{
        struct tree_node *n;

        for (size_t f = 0; f < 2; f++) {
                while ((n = tree_pop_any(&p->free[f])))
                        free(container_of(n, struct ipam_free_range, node));
                p->free[f] = (struct tree){};
                p->n_free[f] = ipam_u128_of(0);
        }
}

static int ip_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_ip_cmp(key, &container_of(node, struct ipam_alloc, by_ip)->ip);
}

/* Iterator that merges four sorted lists of addresses which cannot be allocated: allocations, reservations by
 * Services, node addresses, and ranges reserved by the pool. */
struct blocked_iter {
        enum ip_family family;
        struct tree_node *alloc, *reserved_ip;
        const struct ip *nodes;
        size_t i_node, n_nodes;
        const struct ipam_bounds *reserved;
        size_t i_reserved, n_reserved;
};

/* Returns the index of the first entry of the ascending list @ips that is not below @ip. */
static size_t search_ips(const struct ip *ips, size_t n, const struct ip *ip)
{
        size_t lo = 0, hi = n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&ips[mid], ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

static struct blocked_iter blocked_iter_start(
        const struct ipam *m, const struct ipam_pool *p, const struct ipam_range *r)
{
        const struct ipam_pool_spec *spec = p->spec;
        size_t f = ipam_family_index(r->family);
        struct ip first = ip_from_u128(r->family, r->first);
        struct blocked_iter b = {
                .family = r->family,
                .alloc = tree_at_least(&m->allocs, &first, ip_key_cmp),
                .reserved_ip = ipam_reserved_search(m, &first),
                .nodes = m->nodes,
                .i_node = search_ips(m->nodes, m->n_nodes, &first),
                .n_nodes = p->has_only_node_ips[f] ? 0 : m->n_nodes,
                .reserved = spec->reserved[f],
                .n_reserved = spec->n_reserved[f],
        };

        b.i_reserved = ipam_bounds_search(b.reserved, b.n_reserved, r->first);
        return b;
}

/* Returns @ip if it is of @family and below @lowest, and otherwise @lowest. Either may be nullptr. */
static const struct ip *lower_of(enum ip_family family, const struct ip *lowest, const struct ip *ip)
{
        if (!ip || ip->family != family)
                return lowest;
        return !lowest || ip_cmp(ip, lowest) < 0 ? ip : lowest;
}

/* Stores the blocked interval with the lowest start in @ret and advances past it. Returns false if none of
 * this family is left. */
static bool blocked_iter_next(struct blocked_iter *b, struct ipam_bounds *ret)
{
        const struct ip *allocated =
                b->alloc ? &container_of(b->alloc, struct ipam_alloc, by_ip)->ip : nullptr;
        const struct ip *node = b->i_node < b->n_nodes ? &b->nodes[b->i_node] : nullptr;
        const struct ip *reserved_ip =
                b->reserved_ip ? &container_of(b->reserved_ip, struct ipam_reserved_ip, by_ip)->ip : nullptr;
        const struct ip *lowest = lower_of(b->family, nullptr, allocated);

        lowest = lower_of(b->family, lowest, node);
        lowest = lower_of(b->family, lowest, reserved_ip);
        if (b->i_reserved < b->n_reserved &&
                (!lowest || ipam_u128_cmp(b->reserved[b->i_reserved].first, ipam_ip_to_u128(lowest)) < 0)) {
                *ret = b->reserved[b->i_reserved++];
                return true;
        }
        if (!lowest)
                return false;
        ret->first = ret->last = ipam_ip_to_u128(lowest);
        if (lowest == node)
                b->i_node++;
        else if (lowest == reserved_ip)
                b->reserved_ip = tree_next(b->reserved_ip);
        else
                b->alloc = tree_next(b->alloc);
        return true;
}

/* The new range must be disjoint from the free ranges of @p. */
static struct ipam_free_range *insert_range(
        struct ipam_pool *p, size_t f, uint32_t order, struct u128 first, struct u128 last)
{
        struct ipam_free_range *range = xmalloc(sizeof(*range));

        *range = (struct ipam_free_range){ .first = first, .last = last, .order = order };
        ipam_tree_add(&p->free[f], &range->node, free_range_cmp);
        return range;
}

static void add_free_range(
        struct ipam_pool *p, const struct ipam_range *r, struct u128 first, struct u128 last)
{
        size_t f = ipam_family_index(r->family);

        if (!trim_buggy_ends(p->spec, r->family, &first, &last))
                return;
        insert_range(p, f, r->order, first, last);
        p->n_free[f] = ipam_u128_add_sat(p->n_free[f], ipam_count_usable(p->spec, r->family, first, last));
}

static void build_range(const struct ipam *m, struct ipam_pool *p, const struct ipam_range *r)
{
        struct blocked_iter b = blocked_iter_start(m, p, r);
        struct u128 at = r->first;
        struct ipam_bounds x;

        while (blocked_iter_next(&b, &x) && ipam_u128_cmp(x.first, r->last) <= 0) {
                if (ipam_u128_cmp(x.first, at) > 0)
                        add_free_range(p, r, at, ipam_u128_sub(x.first, ipam_u128_of(1)));
                if (ipam_u128_cmp(x.last, r->last) >= 0)
                        return;
                if (ipam_u128_cmp(x.last, at) >= 0)
                        at = ipam_u128_add(x.last, ipam_u128_of(1));
        }
        add_free_range(p, r, at, r->last);
}

static bool has_only_node_ips(const struct ipam *m, const struct ipam_pool_spec *spec, size_t f)
{
        const struct u128 capacity = spec->capacity[f];
        uint64_t n = 0;

        if (ipam_u128_cmp(capacity, ipam_u128_of(m->n_nodes)) > 0)
                return false;
        for (size_t i = 0; i < m->n_nodes; i++) {
                const struct ip *ip = &m->nodes[i];

                if (ipam_family_index(ip->family) == f)
                        n += ipam_spec_covers(spec, ip) && !is_buggy(spec, ip->family, ipam_ip_to_u128(ip));
        }
        return n > 0 && n == capacity.lo;
}

bool ipam_free_ranges_first(const struct ipam_pool *p, size_t f, struct ip *ret)
{
        struct tree_node *n = tree_first(&p->free[f]);

        if (!n)
                return false;
        *ret = ip_from_u128(ipam_family_at(f), container_of(n, struct ipam_free_range, node)->first);
        return true;
}

static bool is_end_of_subnet(struct u128 at, unsigned size)
{
        return at.lo % size == 0 || at.lo % size == size - 1;
}

/* Finds the last free address that is no former address, and neither the first nor the last of a subnet of @size
 * addresses. */
static bool find_last_inner(const struct ipam_pool *p, size_t f, unsigned size, struct ip *ret)
{
        const struct free_range_key end = { .order = IPAM_ORDER_FORMER - 1 };

        for (struct tree_node *n = tree_at_most(&p->free[f], &end, free_range_key_cmp); n; n = tree_prev(n)) {
                const struct ipam_free_range *range = container_of(n, struct ipam_free_range, node);
                struct u128 at = range->last;

                while (is_end_of_subnet(at, size) && ipam_u128_cmp(at, range->first) > 0)
                        at = ipam_u128_sub(at, ipam_u128_of(1));
                if (is_end_of_subnet(at, size))
                        continue;
                *ret = ip_from_u128(ipam_family_at(f), at);
                return true;
        }
        return false;
}

bool ipam_free_ranges_last(const struct ipam_pool *p, size_t f, struct ip *ret)
{
        /* The smallest subnet with room for a node, a client and a Service is a /29. Its ends include those of all
         * larger subnets. */
        for (unsigned size = 8; size <= 256; size *= 2)
                if (find_last_inner(p, f, size, ret))
                        return true;
        return ipam_free_ranges_first(p, f, ret);
}

/* Returns the free range with this @order that contains @ip, or nullptr. */
static struct ipam_free_range *free_range_at(const struct ipam_pool *p, uint32_t order, const struct ip *ip)
{
        struct free_range_key k = { order, ipam_ip_to_u128(ip) };
        struct tree_node *n = tree_at_most(&p->free[ipam_family_index(ip->family)], &k, free_range_key_cmp);
        struct ipam_free_range *range = n ? container_of(n, struct ipam_free_range, node) : nullptr;

        return range && range->order == k.order && ipam_u128_cmp(k.at, range->last) <= 0 ? range : nullptr;
}

/* Removes the first address of @range. The tree order stays valid, because the start only moves within the
 * range. Trimming stops at the last address at the latest, because that address is usable. */
static void take_first_of(struct ipam_pool *p, size_t f, struct ipam_free_range *range)
{
        if (ipam_u128_cmp(range->first, range->last) == 0) {
                tree_remove(&p->free[f], &range->node);
                free(range);
                return;
        }
        range->first = ipam_u128_add(range->first, ipam_u128_of(1));
        (void)trim_buggy_ends(p->spec, ipam_family_at(f), &range->first, &range->last);
}

void ipam_free_ranges_take_first(struct ipam_pool *p, size_t f)
{
        assert(p->free[f].root);
        p->n_free[f] = ipam_u128_sub(p->n_free[f], ipam_u128_of(1));
        take_first_of(p, f, container_of(tree_first(&p->free[f]), struct ipam_free_range, node));
}

static bool take(struct ipam_pool *p, uint32_t order, const struct ip *ip)
{
        struct ipam_free_range *range = free_range_at(p, order, ip);
        struct u128 at = ipam_ip_to_u128(ip), one = ipam_u128_of(1), first, last;
        size_t f = ipam_family_index(ip->family);

        if (!range)
                return false;
        if (is_buggy(p->spec, ip->family, at))
                return false;
        p->n_free[f] = ipam_u128_sub(p->n_free[f], one);
        last = range->last;
        if (ipam_u128_cmp(range->first, at) == 0) {
                take_first_of(p, f, range);
                return true;
        }
        range->last = ipam_u128_sub(at, one);
        (void)trim_buggy_ends(p->spec, ip->family, &range->first, &range->last);
        if (ipam_u128_cmp(at, last) == 0)
                return true;
        first = ipam_u128_add(at, one);
        (void)trim_buggy_ends(p->spec, ip->family, &first, &last);
        insert_range(p, f, range->order, first, last);
        return true;
}

static uint32_t order_of(const struct ipam *m, const struct ipam_range *r, const struct ip *ip)
{
        return ipam_is_former(m, ip) ? r->order | IPAM_ORDER_FORMER : r->order;
}

bool ipam_free_ranges_take(struct ipam *m, struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        return r && r->pool == p && take(p, order_of(m, r, ip), ip);
}

/* True if there is no usable address between @low and @high. */
static bool are_adjacent(
        const struct ipam_pool_spec *spec, enum ip_family family, struct u128 low, struct u128 high)
{
        do
                low = ipam_u128_add(low, ipam_u128_of(1));
        while (ipam_u128_cmp(low, high) < 0 && is_buggy(spec, family, low));
        return ipam_u128_cmp(low, high) == 0;
}

static void put(struct ipam_pool *p, uint32_t order, const struct ip *ip)
{
        size_t f = ipam_family_index(ip->family);
        struct u128 at = ipam_ip_to_u128(ip);
        struct ipam_free_range *low, *high, *range;
        struct tree_node *n;

        p->n_free[f] = ipam_u128_add_sat(p->n_free[f], ipam_u128_of(1)); /* ::/0 has 2^128 addresses. */
        range = insert_range(p, f, order, at, at);
        n = tree_prev(&range->node);
        low = n ? container_of(n, struct ipam_free_range, node) : nullptr;
        if (low && low->order == range->order && are_adjacent(p->spec, ip->family, low->last, range->first)) {
                tree_remove(&p->free[f], &range->node);
                free(range);
                low->last = at;
                range = low;
        }
        n = tree_next(&range->node);
        high = n ? container_of(n, struct ipam_free_range, node) : nullptr;
        if (high && high->order == range->order &&
                are_adjacent(p->spec, ip->family, range->last, high->first)) {
                tree_remove(&p->free[f], &high->node);
                range->last = high->last;
                free(high);
        }
}

void ipam_free_ranges_put(struct ipam *m, struct ipam_pool *p, const struct ip *ip)
{
        const struct ipam_range *r = ipam_range_at(m, ip);

        if (p->error || !r || r->pool != p || is_buggy(p->spec, ip->family, ipam_ip_to_u128(ip)) ||
                ipam_pool_check_reserved(m, p, ip) || ipam_has_reservation(m, ip))
                return;
        put(p, order_of(m, r, ip), ip);
}

static void move_former_ips_to_end(const struct ipam *m, struct ipam_pool *p, const struct ipam_range *r)
{
        const struct ip first = ip_from_u128(r->family, r->first), last = ip_from_u128(r->family, r->last);

        for (struct tree_node *n = ipam_former_search(m, &first); n; n = tree_next(n)) {
                const struct ip *ip = &ipam_former_of(n)->loss.ip;

                if (ipam_ip_cmp(ip, &last) > 0)
                        return;
                if (take(p, r->order, ip))
                        put(p, r->order | IPAM_ORDER_FORMER, ip);
        }
}

static void take_anycast_ips(const struct ipam *m, struct ipam_pool *p, const struct ipam_range *r)
{
        const struct ip first = ip_from_u128(r->family, r->first), last = ip_from_u128(r->family, r->last);

        for (size_t i = search_ips(m->anycast_ips, m->n_anycast_ips, &first); i < m->n_anycast_ips; i++) {
                if (ipam_ip_cmp(&m->anycast_ips[i], &last) > 0)
                        return;
                (void)take(p, r->order, &m->anycast_ips[i]); /* It may have an owner. */
        }
}

void ipam_free_ranges_rebuild(const struct ipam *m, struct ipam_pool *p)
{
        ipam_free_ranges_clear(p);
        for (size_t f = 0; f < 2; f++)
                p->has_only_node_ips[f] = !p->error && has_only_node_ips(m, p->spec, f);
        if (p->error)
                return;
        for (size_t i = 0; i < p->spec->n_ranges; i++) {
                build_range(m, p, &p->spec->ranges[i]);
                take_anycast_ips(m, p, &p->spec->ranges[i]);
                move_former_ips_to_end(m, p, &p->spec->ranges[i]);
        }
}
