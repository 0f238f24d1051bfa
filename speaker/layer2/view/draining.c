/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the names of the nodes that are cordoned or not Ready, for candidate_list_entry.draining. The election does
 * not read that state, so a change marks only the VIPs that list the node. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/view/internal.h"

struct l2view_draining_node {
        struct tree_node node;
        char name[];
};

static struct l2view_draining_node *entry_of(struct tree_node *node)
{
        return container_of(node, struct l2view_draining_node, node);
}

static int compare_name(const void *name, struct tree_node *node)
{
        return strcmp(name, entry_of(node)->name);
}

static int compare_nodes(struct tree_node *a, struct tree_node *b)
{
        return compare_name(entry_of(a)->name, b);
}

static void add(struct l2view *v, const char *name)
{
        const size_t size = strlen(name) + 1;
        struct l2view_draining_node *n = xcalloc(1, sizeof(*n) + size);

        memcpy(n->name, name, size);
        (void)tree_insert(&v->draining_nodes, &n->node, compare_nodes); /* The name is not in the tree. */
}

static void drop(struct l2view *v, struct tree_node *node)
{
        tree_remove(&v->draining_nodes, node);
        free(entry_of(node));
}

static void mark_vips_that_list(struct l2view *v, const char *name)
{
        for (struct l2view_vip *vip = TAILQ_FIRST(&v->vips); vip; vip = TAILQ_NEXT(vip, link))
                for (size_t i = 0; i < candidate_list_count(vip->candidates); i++)
                        if (strcmp(vip->candidates->entries[i].node, name) == 0)
                                l2view_mark_vip(v, vip);
}

void l2view_set_draining(struct l2view *v, const char *node, bool draining)
{
        struct tree_node *found = tree_find(&v->draining_nodes, node, compare_name);

        if (draining == (found != nullptr))
                return;
        mark_vips_that_list(v, node);
        if (draining)
                add(v, node);
        else
                drop(v, found);
}

bool l2view_is_draining(const struct l2view *v, const char *node)
{
        return tree_find(&v->draining_nodes, node, compare_name) != nullptr;
}

void l2view_prune_draining(struct l2view *v)
{
        for (struct tree_node *node = tree_first(&v->draining_nodes), *next; node; node = next) {
                next = tree_next(node);
                if (inventory_node_index(cluster_inventory(v->cluster), entry_of(node)->name) == SIZE_MAX)
                        drop(v, node);
        }
}

void l2view_free_draining(struct l2view *v)
{
        for (struct tree_node *node; (node = tree_pop_any(&v->draining_nodes)) != nullptr;)
                free(entry_of(node));
}
