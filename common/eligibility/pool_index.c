/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool_index.h. Pure: no I/O, clock or logging. */
#include "common/eligibility/pool_index.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

static int by_name(const void *a, const void *b)
{
        const struct object *const *const *x = a, *const *const *y = b;

        return strcmp((**x)->name, (**y)->name);
}

struct pool_index pool_index_new(struct arena *a, const struct object *const *pools, size_t n)
{
        struct pool_index index = { pools, arena_calloc(a, n + 1, sizeof(*index.by_name)), n };

        for (size_t i = 0; i < n; i++)
                index.by_name[i] = &pools[i];
        qsort(index.by_name, n, sizeof(*index.by_name), by_name);
        return index;
}

static void add(struct pool_selection *s, size_t position)
{
        ARRAY_RESERVE(s->v, s->cap, s->n + 1);
        s->v[s->n++] = position;
}

/* Returns the number of pools whose names come before @name. */
static size_t count_before(const struct pool_index *index, const char *name)
{
        size_t low = 0, high = index->n;

        while (low < high) {
                const size_t middle = low + (high - low) / 2;

                if (strcmp((*index->by_name[middle])->name, name) < 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

static void add_versions(struct pool_selection *s, const struct pool_index *index, const char *name)
{
        for (size_t i = count_before(index, name);
                i < index->n && strcmp((*index->by_name[i])->name, name) == 0; i++)
                add(s, (size_t)(index->by_name[i] - index->pools));
}

static int by_position(const void *a, const void *b)
{
        const size_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

/* An invalid advertisement can name a pool twice. */
static void sort_without_repeats(struct pool_selection *s)
{
        size_t n = 1;

        if (s->n == 0)
                return;
        qsort(s->v, s->n, sizeof(*s->v), by_position);
        for (size_t i = 1; i < s->n; i++)
                if (s->v[i] != s->v[n - 1])
                        s->v[n++] = s->v[i];
        s->n = n;
}

struct pool_selection pool_index_select(
        const struct pool_index *index, const struct str_list *names, const struct selector_list *selectors)
{
        const bool has_only_names = names->n > 0 && selectors->n == 0;
        struct pool_selection s = {};

        if (has_only_names) {
                for (size_t i = 0; i < names->n; i++)
                        add_versions(&s, index, names->v[i]);
                sort_without_repeats(&s);
                return s;
        }
        for (size_t i = 0; i < index->n; i++)
                if (object_is_selected(index->pools[i], names, selectors))
                        add(&s, i);
        return s;
}

void pool_selection_fini(struct pool_selection *s)
{
        free(s->v);
}
