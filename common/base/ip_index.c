/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ip_index.h as an interval tree in a sorted array: the middle entry of each part of the array is the root of that
 * part. Pure: no I/O, clock or logging. */
#include "common/base/ip_index.h"

#include <stdlib.h>

#include "common/base/array.h"

struct ip_index_entry {
        const struct ip_range *range;
        const void *owner;
        const struct ip *highest; /* The highest address in the part whose root this is. */
};

void ip_index_add(struct ip_index *index, const struct ip_range *range, const void *owner)
{
        ARRAY_RESERVE(index->v, index->cap, index->n + 1);
        index->v[index->n++] = (struct ip_index_entry){ range, owner, &range->last };
}

static int by_first(const void *a, const void *b)
{
        const struct ip_index_entry *x = a, *y = b;

        return ip_cmp(&x->range->first, &y->range->first);
}

static const struct ip *higher(const struct ip *a, const struct ip *b)
{
        return ip_cmp(a, b) > 0 ? a : b;
}

static const struct ip *set_highest(struct ip_index_entry *v, size_t n)
{
        static const struct ip lowest = { .family = IP_NONE };
        struct ip_index_entry *root = v + n / 2;

        if (n == 0)
                return &lowest;
        root->highest = higher(root->highest, set_highest(v, n / 2));
        root->highest = higher(root->highest, set_highest(root + 1, (n - 1) / 2));
        return root->highest;
}

void ip_index_seal(struct ip_index *index)
{
        if (index->n == 0)
                return;
        qsort(index->v, index->n, sizeof(*index->v), by_first);
        (void)set_highest(index->v, index->n);
}

void ip_index_fini(struct ip_index *index)
{
        free(index->v);
}

static void search(const struct ip_index_entry *v, size_t n, const struct ip_range *range,
        void (*fn)(void *ctx, const void *owner), void *ctx)
{
        const struct ip_index_entry *root;

        if (n == 0)
                return;
        root = v + n / 2;
        if (ip_cmp(root->highest, &range->first) < 0)
                return;
        search(v, n / 2, range, fn, ctx);
        if (ip_cmp(&root->range->first, &range->last) > 0)
                return;
        if (ip_range_overlaps(root->range, range))
                fn(ctx, root->owner);
        search(root + 1, (n - 1) / 2, range, fn, ctx);
}

void ip_index_each_overlap(const struct ip_index *index, const struct ip_range *range,
        void (*fn)(void *ctx, const void *owner), void *ctx)
{
        search(index->v, index->n, range, fn, ctx);
}
