/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool_namespaces - finds the parts of a pool's spec.serviceAllocation that match no namespace. The pool's condition
 * and the plugin's warning both report them. Pure: no I/O, clock or logging. */
#include "common/api/pool.h"
#include "common/diagnose/snapshot.h"

struct pool_namespaces_source { /* All Namespaces of a cluster. */
        const void *ctx;
        /* Returns nullptr if there is none. */
        const struct object *(*find)(const void *ctx, const char *name);
        /* Calls @fn for each Namespace until it returns something other than 0, and returns that. */
        int (*each)(const void *ctx, int (*fn)(void *arg, const struct object *o), void *arg);
};

/* Returns the source for the Namespaces of @s, which snapshot_seal() must have sorted. */
struct pool_namespaces_source pool_namespaces_source_of(const struct snapshot *s);

struct pool_namespaces_unmatched {
        struct str_list names; /* The named namespaces that do not exist. The strings belong to the pool. */
        bool selectors; /* The pool has namespaceSelectors, and they match no namespace. */
};

struct pool_namespaces_unmatched pool_namespaces_find_unmatched(
        const struct pool *p, const struct pool_namespaces_source *source);
void pool_namespaces_unmatched_fini(struct pool_namespaces_unmatched *u);
