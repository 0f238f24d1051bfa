/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* order - the orders in which objects are processed and shown. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

/* Sorts objects of one namespace, or of a cluster-scoped kind. @v may be nullptr if @n is 0. */
void object_sort_by_name(const struct object **v, size_t n);
/* Compares by creation time, oldest first, and then by namespace and name. */
int object_compare_age(const struct object *a, const struct object *b);
