/* SPDX-License-Identifier: Apache-2.0 */
/* Implements index.h. Pure: no I/O, clock or logging. */
#include "controller/announced/index.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

static int compare_key(const void *key, struct tree_node *n)
{
        const char *const *service = key; /* The namespace, then the name. */
        const struct announced_entry *entry = announced_entry_at(n);
        const int order = strcmp(service[0], entry->ns);

        return order != 0 ? order : strcmp(service[1], entry->name);
}

int announced_entry_compare(struct announced_entry *x, struct announced_entry *y)
{
        return compare_key((const char *[]){ x->ns, x->name }, &y->node);
}

static int compare_nodes(struct tree_node *x, struct tree_node *y)
{
        return announced_entry_compare(announced_entry_at(x), announced_entry_at(y));
}

struct announced_entry *announced_entry_find(const struct tree *index, const char *ns, const char *name)
{
        return announced_entry_at(tree_find(index, (const char *[]){ ns, name }, compare_key));
}

struct announced_entry *announced_entry_get(struct tree *index, const char *ns, const char *name)
{
        struct announced_entry *entry = announced_entry_find(index, ns, name);
        const size_t n_ns = strlen(ns) + 1, n_name = strlen(name) + 1;

        if (entry)
                return entry;
        entry = xcalloc(1, sizeof(*entry) + n_ns + n_name);
        memcpy(entry->ns, ns, n_ns);
        entry->name = memcpy(entry->ns + n_ns, name, n_name);
        (void)tree_insert(index, &entry->node, compare_nodes); /* The key is not in the tree. */
        return entry;
}

void announced_entry_free(struct tree *index, struct announced_entry *entry)
{
        tree_remove(index, &entry->node);
        announced_objects_clear(&entry->l2_statuses);
        announced_objects_clear(&entry->bgp_statuses);
        announced_objects_clear(&entry->slices);
        (void)object_free(entry->spread_member);
        free(entry->diagnosis);
        free(entry);
}

void announced_objects_add(struct announced_objects *l, const struct object *o)
{
        l->v = xreallocarray(l->v, l->n + 1, sizeof(const struct object *));
        l->v[l->n++] = o;
}

void announced_objects_remove(struct announced_objects *l, const struct object *o)
{
        size_t i = 0;

        while (i < l->n && l->v[i] != o)
                i++;
        assert(i < l->n);
        l->v[i] = l->v[--l->n];
}

void announced_objects_clear(struct announced_objects *l)
{
        free(l->v);
        *l = (struct announced_objects){};
}
