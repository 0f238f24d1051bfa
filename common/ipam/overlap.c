/* SPDX-License-Identifier: Apache-2.0 */
#include "common/ipam/overlap.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct span {
        const struct ip_range *range;
        size_t of; /* 0: the pool in question, else one more than its place among the stored ones */
};

static int by_first(const void *a, const void *b)
{
        return ip_cmp(&((const struct span *)a)->range->first, &((const struct span *)b)->range->first);
}

static void add_spans(struct span *v, size_t *n, const struct pool *p, size_t of)
{
        for (size_t i = 0; i < p->n_ranges; i++)
                v[(*n)++] = (struct span){ &p->ranges[i], of };
}

/* The first of those that belong together; chains get shorter on the way. */
static size_t first_of(size_t *chain, size_t i)
{
        while (chain[i] != i)
                i = chain[i] = chain[chain[i]];
        return i;
}

/* In order of their first addresses, a range that meets any before it meets the one that reaches farthest: pools of ten
 * thousand entries cost no hundred million comparisons. */
static void join(size_t *chain, struct span *v, size_t n)
{
        size_t far = 0;

        if (n > 1)
                qsort(v, n, sizeof(*v), by_first);
        for (size_t i = 1; i < n; i++) {
                if (ip_range_overlaps(v[far].range, v[i].range))
                        chain[first_of(chain, v[i].of)] = first_of(chain, v[far].of);
                if (ip_cmp(&v[i].range->last, &v[far].range->last) > 0)
                        far = i;
        }
}

/* The stored pools that any of @p (one or two) meets, those that these meet, and so on: nobody else's fate can depend on them.
 * Into @v, which has room for all; a pool of their name may be among them. */
static int related(const struct pool **v, size_t *ret_n, const struct object *const *stored, size_t n,
        const struct pool *const p[static 2])
{
        CLEANUP(freep) size_t *chain = calloc(n + 1, sizeof(*chain));
        CLEANUP(freep) struct span *spans = NULL;
        size_t room = (p[0] ? p[0]->n_ranges : 0) + (p[1] ? p[1]->n_ranges : 0), n_spans = 0;

        for (size_t i = 0; i < n; i++)
                room += pool_of(stored[i])->n_ranges;
        spans = calloc(room + 1, sizeof(*spans));
        if (!chain || !spans)
                return -ENOMEM;
        for (size_t i = 0; i < 2; i++)
                if (p[i])
                        add_spans(spans, &n_spans, p[i], 0);
        for (size_t i = 0; i < n; i++) {
                chain[i + 1] = i + 1;
                if (!pool_of(stored[i])->error)
                        add_spans(spans, &n_spans, pool_of(stored[i]), i + 1);
        }
        join(chain, spans, n_spans);
        *ret_n = 0;
        for (size_t i = 0; i < n; i++)
                if (first_of(chain, i + 1) == first_of(chain, 0))
                        v[(*ret_n)++] = pool_of(stored[i]);
        return 0;
}

/* An allocator with the pools in @v, but without the one called @except, and @with. */
static int make_ipam(
        struct ipam **ret, const struct pool *const *v, size_t n, const char *except, const struct pool *with)
{
        CLEANUP(freep) const struct pool **all = calloc(n + 1, sizeof(const struct pool *));
        CLEANUP(ipam_freep) struct ipam *m = NULL;
        const struct ipam_conf conf = { 0 };
        size_t kept = 0;
        int r;

        if (!all)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, except) != 0)
                        all[kept++] = v[i];
        if (with)
                all[kept++] = with;
        r = ipam_new(&m, &conf);
        if (r == 0)
                r = ipam_set_pools(m, all, kept, 0);
        if (r < 0)
                return r;
        *ret = TAKE(m);
        return 0;
}

int overlap_ipam(struct ipam **ret, const struct object *const *stored, size_t n, const struct pool *old,
        const struct pool *p)
{
        CLEANUP(freep) const struct pool **v = calloc(n + 1, sizeof(const struct pool *));
        size_t n_related = 0;
        int r = v ? related(v, &n_related, stored, n, (const struct pool *const[2]){ old, p }) : -ENOMEM;

        return r < 0 ? r : make_ipam(ret, v, n_related, (p ? p : old)->meta.name, p);
}

/* ---- what may come before the other pool makes room ---- */

static int by_range(const void *a, const void *b)
{
        return ip_cmp(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

/* The first of @v (ascending, disjoint) that does not end before @ip. */
static size_t first_from(const struct ip_range *v, size_t n, const struct ip *ip)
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

/* Whatever of @mine the other pool has are single addresses, and it has others. */
static bool leaves_some(const struct ip_range *mine, size_t n, const struct pool *other)
{
        size_t n_taken = 0;
        bool more = false;

        for (size_t i = 0; i < other->n_ranges; i++) {
                const struct ip_range *r = &other->ranges[i];
                size_t before = n_taken;

                for (size_t k = first_from(mine, n, &r->first); k < n && ip_range_overlaps(&mine[k], r);
                        k++) {
                        if (!ip_equal(&mine[k].first, &mine[k].last))
                                return false;
                        n_taken++;
                }
                more |= ip_range_count(r) > n_taken - before;
        }
        return more;
}

static int takes_singles(const struct pool *const *v, size_t n, const struct pool *p)
{
        CLEANUP(freep) struct ip_range *mine = calloc(p->n_ranges + 1, sizeof(*mine));

        if (!mine)
                return -ENOMEM;
        memcpy(mine, p->ranges, p->n_ranges * sizeof(*mine));
        qsort(mine, p->n_ranges, sizeof(*mine), by_range);
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, p->meta.name) != 0 && !leaves_some(mine, p->n_ranges, v[i]))
                        return 0;
        return 1;
}

/* @p has exactly the ranges of the one called @other. */
static bool is_renamed(const struct pool *const *v, size_t n, const char *other, const struct pool *p)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(v[i]->meta.name, other) == 0)
                        return pool_same_ranges(v[i], p);
        return false;
}

/* ---- the verdict ---- */

/* A pool that was good before and is no longer. */
static bool find_hurt(struct overlap *o, const char *except)
{
        struct ipam_pool_info was, is;

        for (size_t i = 0; ipam_pool_at(o->after, i, &is); i++) {
                if (!is.error || strcmp(is.name, except) == 0 || !ipam_pool_get(o->before, is.name, &was) ||
                        was.error)
                        continue;
                o->hurts = is.name;
                o->error = is.error;
                o->other = is.other;
                return true;
        }
        return false;
}

int overlap_judge(struct overlap *ret, const struct object *const *stored, size_t n, const struct pool *p)
{
        CLEANUP(freep) const struct pool **v = calloc(n + 1, sizeof(const struct pool *));
        const struct pool *old = NULL;
        struct ipam_pool_info info, was;
        size_t n_v = 0;
        int r;

        *ret = (struct overlap){ 0 };
        for (size_t i = 0; i < n; i++)
                if (strcmp(stored[i]->name, p->meta.name) == 0)
                        old = pool_of(stored[i]);
        r = v ? related(v, &n_v, stored, n, (const struct pool *const[2]){ p, old }) : -ENOMEM;
        if (r < 0 || n_v == 0)
                return r;
        r = make_ipam(&ret->before, v, n_v, "", NULL);
        if (r == 0)
                r = make_ipam(&ret->after, v, n_v, p->meta.name, p);
        if (r < 0)
                return r;
        if (!ipam_pool_get(ret->after, p->meta.name, &info) || !info.error) {
                (void)find_hurt(ret, p->meta.name); /* then nothing is wrong */
                return 0;
        }
        ret->error = info.error;
        ret->other = info.other;
        if (ipam_pool_get(ret->before, p->meta.name, &was) &&
                !was.error) /* an edit that spoils it is a mistake */
                return 0;
        if (!info.other || p->error)
                return 0;
        r = is_renamed(v, n_v, info.other, p) ? 1 : takes_singles(v, n_v, p);
        ret->may_wait = r > 0;
        return MIN(r, 0);
}

void overlap_fini(struct overlap *o)
{
        o->before = ipam_free(o->before);
        o->after = ipam_free(o->after);
}
