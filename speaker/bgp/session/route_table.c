/* SPDX-License-Identifier: Apache-2.0 */
/* Maps prefixes to interned attributes. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/route_table.h"

#include <stdlib.h>

#include "common/base/alloc.h"

int bgp_table_cmp_prefixes(const struct ip_prefix *a, const struct ip_prefix *b)
{
        int order = ip_cmp(&a->ip, &b->ip);

        return order != 0 ? order : a->len - b->len;
}

static int cmp_key(const void *prefix, struct tree_node *node)
{
        return bgp_table_cmp_prefixes(prefix, &bgp_table_entry_of(node)->prefix);
}

static int cmp_nodes(struct tree_node *a, struct tree_node *b)
{
        return cmp_key(&bgp_table_entry_of(a)->prefix, b);
}

static void free_entry(struct bgp_table *t, struct bgp_table_entry *entry)
{
        bgp_attributes_release(&t->attribute_pool, entry->attributes);
        free(entry);
}

void bgp_table_fini(struct bgp_table *t)
{
        struct tree_node *node;

        while ((node = tree_pop_any(&t->entries)))
                free_entry(t, bgp_table_entry_of(node));
        assert(t->attribute_pool.n == 0);
}

struct bgp_table_entry *bgp_table_get(struct bgp_table *t, const struct ip_prefix *prefix)
{
        struct tree_node *node = tree_find(&t->entries, prefix, cmp_key);
        struct bgp_table_entry *entry;

        if (node)
                return bgp_table_entry_of(node);
        entry = xcalloc(1, sizeof(*entry));
        entry->prefix = *prefix;
        (void)tree_insert(&t->entries, &entry->node, cmp_nodes);
        return entry;
}

void bgp_table_assign(
        struct bgp_table *t, struct bgp_table_entry *entry, const struct bgp_attributes *attributes)
{
        struct bgp_attributes *old = entry->attributes;

        entry->attributes = bgp_attributes_intern(&t->attribute_pool, attributes);
        bgp_attributes_release(&t->attribute_pool, old);
}

void bgp_table_remove(struct bgp_table *t, struct bgp_table_entry *entry)
{
        tree_remove(&t->entries, &entry->node);
        free_entry(t, entry);
}

void bgp_table_merge(struct bgp_table *t, struct bgp_table *newer)
{
        if (t->entries.n == 0) {
                *t = *newer;
                *newer = (struct bgp_table){};
                return;
        }
        TREE_FOREACH (node, &newer->entries) {
                const struct bgp_table_entry *entry = bgp_table_entry_of(node);

                bgp_table_assign(t, bgp_table_get(t, &entry->prefix), entry->attributes);
        }
        bgp_table_fini(newer);
}
