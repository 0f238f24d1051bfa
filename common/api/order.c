/* SPDX-License-Identifier: Apache-2.0 */
/* Implements order.h. */
#include "common/api/order.h"

#include <stdlib.h>
#include <string.h>

static int compare_names(const void *a, const void *b)
{
        return strcmp((*(const struct object *const *)a)->name, (*(const struct object *const *)b)->name);
}

void object_sort_by_name(const struct object **v, size_t n)
{
        if (n > 1)
                qsort(v, n, sizeof(const struct object *), compare_names);
}

int object_compare_age(const struct object *a, const struct object *b)
{
        int order;

        if (a->created_s != b->created_s)
                return a->created_s < b->created_s ? -1 : 1;
        order = strcmp(a->ns, b->ns);
        return order != 0 ? order : strcmp(a->name, b->name);
}
