/* SPDX-License-Identifier: Apache-2.0 */
/* Reference-counted copies of route attributes. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/attribute_pool.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct bgp_pooled_attributes {
        struct tree_node node;
        size_t refs;
        struct bgp_attributes attributes;
        uint32_t numbers[]; /* Both lists of communities. */
};

static struct bgp_pooled_attributes *entry_of(struct tree_node *node)
{
        return container_of(node, struct bgp_pooled_attributes, node);
}

static int cmp_numbers(const uint32_t *a, size_t n_a, const uint32_t *b, size_t n_b)
{
        if (n_a != n_b)
                return n_a < n_b ? -1 : 1;
        return n_a > 0 ? memcmp(a, b, n_a * sizeof(*a)) : 0;
}

int bgp_attributes_cmp(const struct bgp_attributes *a, const struct bgp_attributes *b)
{
        int order;

        if (a == b)
                return 0;
        if (a->local_pref != b->local_pref)
                return a->local_pref < b->local_pref ? -1 : 1;
        if (a->weight != b->weight)
                return a->weight < b->weight ? -1 : 1;
        if (a->prepends != b->prepends)
                return a->prepends < b->prepends ? -1 : 1;
        if (a->is_last_resort != b->is_last_resort)
                return a->is_last_resort ? 1 : -1;
        order = cmp_numbers(a->communities, a->n_communities, b->communities, b->n_communities);
        if (order != 0)
                return order;
        return cmp_numbers(a->large_communities, 3 * a->n_large_communities, b->large_communities,
                3 * b->n_large_communities);
}

static int cmp_key(const void *key, struct tree_node *node)
{
        return bgp_attributes_cmp(key, &entry_of(node)->attributes);
}

static int cmp_nodes(struct tree_node *a, struct tree_node *b)
{
        return cmp_key(&entry_of(a)->attributes, b);
}

static const uint32_t *copy_numbers(uint32_t *to, const uint32_t *from, size_t n)
{
        return n > 0 ? memcpy(to, from, n * sizeof(*to)) : nullptr;
}

static struct bgp_pooled_attributes *add_entry(struct tree *pool, const struct bgp_attributes *a)
{
        size_t n = a->n_communities, n_large = 3 * a->n_large_communities;
        struct bgp_pooled_attributes *entry = xcalloc(1, sizeof(*entry) + (n + n_large) * sizeof(uint32_t));

        entry->attributes = *a;
        entry->attributes.communities = copy_numbers(entry->numbers, a->communities, n);
        entry->attributes.large_communities = copy_numbers(entry->numbers + n, a->large_communities, n_large);
        (void)tree_insert(pool, &entry->node, cmp_nodes);
        return entry;
}

struct bgp_attributes *bgp_attributes_intern(struct tree *pool, const struct bgp_attributes *a)
{
        struct bgp_pooled_attributes *entry;
        struct tree_node *node;

        if (!a)
                return nullptr;
        node = tree_find(pool, a, cmp_key);
        entry = node ? entry_of(node) : add_entry(pool, a);
        entry->refs++;
        return &entry->attributes;
}

void bgp_attributes_release(struct tree *pool, struct bgp_attributes *interned)
{
        struct bgp_pooled_attributes *entry;

        if (!interned)
                return;
        entry = container_of(interned, struct bgp_pooled_attributes, attributes);
        if (--entry->refs > 0)
                return;
        tree_remove(pool, &entry->node);
        free(entry);
}
