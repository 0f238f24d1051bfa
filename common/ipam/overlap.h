/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* overlap - checks whether a new or changed pool can be stored alongside the existing pools. The check runs
 * the real allocator, so that a single rule decides which of two overlapping pools is valid. Pure: no I/O,
 * clock or logging. */
#include "common/api/pool.h"
#include "common/ipam/ipam.h"

struct overlap {
        const char *error; /* The error that storing the pool would cause; nullptr if there is none. */
        /* Name of another pool that would become invalid; nullptr if the error applies to the checked pool
         * itself. */
        const char *invalidated_pool;
        /* Name of the pool that the invalid pool overlaps; nullptr if it overlaps itself. */
        const char *overlaps_with;
        /* The overlap is probably intended and temporary. The checked pool is new (or was already invalid),
         * and either it overlaps other pools only with entries that are single addresses, and those pools
         * have further addresses, or it has exactly the ranges of another pool. A user who moves an address
         * to its own pool, or renames a pool, may create the new pool first. */
        bool is_tolerable;
        struct ipam *before, *after; /* Allocators before and after the change. They own the strings above. */
};

/* Checks @p against the IPAddressPools in @stored (any order) that have a different name. Call overlap_fini()
 * afterwards. */
void overlap_check(struct overlap *ret, const struct object *const *stored, size_t n, const struct pool *p);
void overlap_fini(struct overlap *o);

/* Creates an allocator with @p and the pools in @stored whose validity can depend on @p, that is, the pools
 * that overlap it directly or transitively. If @p is nullptr, the allocator has the pools that can depend on
 * @old, without @old itself. */
struct ipam *overlap_build_ipam(
        const struct object *const *stored, size_t n, const struct pool *old, const struct pool *p);
