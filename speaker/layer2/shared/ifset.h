/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ifset - interned sets of interface names. Each distinct set is stored once, however many VIPs use it. A
 * nullptr set means all interfaces. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

struct ifset; /* Reference counted. Equal sets in the same table have the same pointer. */
struct ifset_table {
        struct ifset *sets;
};

/* Returns a reference to the set of @names, or nullptr if @n is 0. Sorts @names in place. */
struct ifset *ifset_get(struct ifset_table *t, const char **names, size_t n);
struct ifset *ifset_ref(struct ifset *s);
void ifset_unref(struct ifset_table *t, struct ifset *s); /* Accepts a null set. */
/* Frees every set in the table, regardless of its reference count. */
void ifset_table_fini(struct ifset_table *t);

size_t ifset_count(const struct ifset *s); /* Returns 0 for a null set. */
/* Returns the names, sorted and without duplicates, or nullptr for a null set. */
const char *const *ifset_names(const struct ifset *s);
