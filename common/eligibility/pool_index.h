/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool_index - finds the pools that an advertisement selects. The pools that it names are looked up, because there may be thousands
 * of both. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct pool_index {
        const struct object *const *pools; /* Borrowed. Several versions of a pool may have the same name. */
        const struct object *const **by_name; /* Pointers into pools. */
        size_t n;
};

struct pool_index pool_index_new(struct arena *a, const struct object *const *pools, size_t n);

struct pool_selection {
        size_t *v; /* Positions in pool_index.pools, in ascending order. */
        size_t n, cap;
};

/* Returns the pools for which object_is_selected() is true. */
struct pool_selection pool_index_select(
        const struct pool_index *index, const struct str_list *names, const struct selector_list *selectors);
void pool_selection_fini(struct pool_selection *s);
