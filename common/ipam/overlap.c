/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the overlap check. It uses union-find to collect the pools that overlap the checked pool
 * directly or transitively, and compares allocators built from these pools before and after the change. */
#include "common/ipam/overlap.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct pool_range_ref {
        const struct ip_range *range;
        size_t pool_index; /* 0 for the checked pool, otherwise 1 + the index among the stored pools. */
};

static int range_ref_cmp(const void *a, const void *b)
{
        return ip_cmp(&((const struct pool_range_ref *)a)->range->first,
                &((const struct pool_range_ref *)b)->range->first);
}

static void add_range_refs(struct pool_range_ref *v, size_t *n, const struct pool *p, size_t pool_index)
{
        for (size_t i = 0; i < p->n_ranges; i++)
                v[(*n)++] = (struct pool_range_ref){ &p->ranges[i], pool_index };
}

/* Union-find lookup: returns the root of the set that contains @i, and shortens the path to it. */
static size_t find_root(size_t *parent, size_t i)
{
        while (parent[i] != i)
                i = parent[i] = parent[parent[i]];
        return i;
}

/* Merges the sets of pools whose ranges overlap. With the ranges sorted by first address, a range that
 * overlaps any earlier range also overlaps the earlier range that ends last. Ten thousand ranges therefore
 * need one pass instead of a hundred million comparisons. */
static void union_overlapping(size_t *parent, struct pool_range_ref *v, size_t n)
{
        size_t farthest = 0;

        if (n > 1)
                qsort(v, n, sizeof(*v), range_ref_cmp);
        for (size_t i = 1; i < n; i++) {
                if (ip_range_overlaps(v[farthest].range, v[i].range))
                        parent[find_root(parent, v[i].pool_index)] =
                                find_root(parent, v[farthest].pool_index);
                if (ip_cmp(&v[i].range->last, &v[farthest].range->last) > 0)
                        farthest = i;
        }
}

/* Collects in @v the stored pools that overlap one of the (one or two) pools in @p, directly or transitively.
 * The validity of no other pool can depend on @p. @v must have room for all stored pools. The result may
 * include a stored pool with the same name as @p. Returns the number of pools in @v. */
static size_t collect_related_pools(const struct pool **v, const struct object *const *stored, size_t n,
        const struct pool *const p[static 2])
{
        CLEANUP(freep) size_t *parent = xcalloc(n + 1, sizeof(*parent));
        CLEANUP(freep) struct pool_range_ref *refs = nullptr;
        size_t capacity = (p[0] ? p[0]->n_ranges : 0) + (p[1] ? p[1]->n_ranges : 0), n_refs = 0,
               n_related = 0;

        for (size_t i = 0; i < n; i++)
                capacity += pool_of(stored[i])->n_ranges;
        refs = xcalloc(capacity + 1, sizeof(*refs));
        for (size_t i = 0; i < 2; i++)
                if (p[i])
                        add_range_refs(refs, &n_refs, p[i], 0);
        for (size_t i = 0; i < n; i++) {
                parent[i + 1] = i + 1;
                if (!pool_of(stored[i])->error)
                        add_range_refs(refs, &n_refs, pool_of(stored[i]), i + 1);
        }
        union_overlapping(parent, refs, n_refs);
        for (size_t i = 0; i < n; i++)
                if (find_root(parent, i + 1) == find_root(parent, 0))
                        v[n_related++] = pool_of(stored[i]);
        return n_related;
}

/* Creates an allocator with the pools in @v, minus the pool named @except, plus @with (may be nullptr). */
static struct ipam *make_ipam(
        const struct pool *const *v, size_t n, const char *except, const struct pool *with)
{
        CLEANUP(freep) const struct pool **all = xcalloc(n + 1, sizeof(const struct pool *));
        struct ipam *m;
        const struct ipam_conf conf = {};
        size_t kept = 0;

        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, except) != 0)
                        all[kept++] = v[i];
        if (with)
                all[kept++] = with;
        m = ipam_new(&conf);
        ipam_set_pools(m, all, kept, 0);
        return m;
}

struct ipam *overlap_build_ipam(
        const struct object *const *stored, size_t n, const struct pool *old, const struct pool *p)
{
        CLEANUP(freep) const struct pool **v = xcalloc(n + 1, sizeof(const struct pool *));
        size_t n_related = collect_related_pools(v, stored, n, (const struct pool *const[2]){ old, p });

        return make_ipam(v, n_related, (p ? p : old)->meta.name, p);
}

/* ---- overlaps that are tolerated until the other pool is updated ---- */

static int range_cmp(const void *a, const void *b)
{
        return ip_cmp(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

/* Returns the index of the first range in @v (ascending, disjoint) that does not end before @ip. */
static size_t search_ranges(const struct ip_range *v, size_t n, const struct ip *ip)
{
        size_t lo = 0, hi = n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&v[mid].last, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* True if every entry of @ranges that overlaps @other is a single address, and @other has further
 * addresses. */
static bool overlaps_only_single_ips(const struct ip_range *ranges, size_t n, const struct pool *other)
{
        size_t n_taken = 0;
        bool more = false;

        for (size_t i = 0; i < other->n_ranges; i++) {
                const struct ip_range *r = &other->ranges[i];
                size_t before = n_taken;

                for (size_t k = search_ranges(ranges, n, &r->first);
                        k < n && ip_range_overlaps(&ranges[k], r); k++) {
                        if (!ip_equal(&ranges[k].first, &ranges[k].last))
                                return false;
                        n_taken++;
                }
                more |= ip_range_count(r) > n_taken - before;
        }
        return more;
}

static bool carves_out_single_ips(const struct pool *const *v, size_t n, const struct pool *p)
{
        CLEANUP(freep) struct ip_range *ranges = xcalloc(p->n_ranges + 1, sizeof(*ranges));

        memcpy(ranges, p->ranges, p->n_ranges * sizeof(*ranges));
        qsort(ranges, p->n_ranges, sizeof(*ranges), range_cmp);
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, p->meta.name) != 0 &&
                        !overlaps_only_single_ips(ranges, p->n_ranges, v[i]))
                        return false;
        return true;
}

/* True if @p has exactly the same ranges as the pool named @other. */
static bool is_renamed(const struct pool *const *v, size_t n, const char *other, const struct pool *p)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, other) == 0)
                        return pool_same_ranges(v[i], p);
        return false;
}

/* ---- the check ---- */

/* Finds a pool other than @except that was valid before the change and is invalid after it. */
static bool find_invalidated_pool(struct overlap *o, const char *except)
{
        struct ipam_pool_info was, is;

        for (size_t i = 0; ipam_pool_at(o->after, i, &is); i++) {
                if (!is.error || strcmp(is.name, except) == 0 || !ipam_pool_get(o->before, is.name, &was) ||
                        was.error)
                        continue;
                o->invalidated_pool = is.name;
                o->error = is.error;
                o->overlaps_with = is.overlaps_with;
                return true;
        }
        return false;
}

void overlap_check(struct overlap *ret, const struct object *const *stored, size_t n, const struct pool *p)
{
        CLEANUP(freep) const struct pool **v = xcalloc(n + 1, sizeof(const struct pool *));
        const struct pool *old = nullptr;
        struct ipam_pool_info info, was;
        size_t n_v;

        *ret = (struct overlap){};
        for (size_t i = 0; i < n; i++)
                if (strcmp(stored[i]->name, p->meta.name) == 0)
                        old = pool_of(stored[i]);
        n_v = collect_related_pools(v, stored, n, (const struct pool *const[2]){ p, old });
        if (n_v == 0)
                return;
        ret->before = make_ipam(v, n_v, "", nullptr);
        ret->after = make_ipam(v, n_v, p->meta.name, p);
        if (!ipam_pool_get(ret->after, p->meta.name, &info) || !info.error) {
                /* The change is acceptable unless it invalidates another pool. */
                (void)find_invalidated_pool(ret, p->meta.name);
                return;
        }
        ret->error = info.error;
        ret->overlaps_with = info.overlaps_with;
        /* An edit that makes a valid pool invalid is never tolerated. */
        if (ipam_pool_get(ret->before, p->meta.name, &was) && !was.error)
                return;
        if (!info.overlaps_with || p->error)
                return;
        ret->is_tolerable = is_renamed(v, n_v, info.overlaps_with, p) || carves_out_single_ips(v, n_v, p);
}

void overlap_fini(struct overlap *o)
{
        o->before = ipam_free(o->before);
        o->after = ipam_free(o->after);
}
