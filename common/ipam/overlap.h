/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* overlap - may a pool be stored beside the others? Who has a range that two pools claim an allocator decides, so that there
 * is one rule. Pure. */
#include "common/api/pool.h"
#include "common/ipam/ipam.h"

struct overlap {
        const char *error; /* what would be wrong; NULL: nothing */
        const char *hurts; /* the other pool that could no longer be used, or NULL: the new one could not */
        const char *other; /* the pool that it overlaps, or NULL: itself */
        /* A new one (or one that was no better) takes single addresses out of others, and leaves them some, or has exactly the
         * ranges of another: hardly a mistake. Whoever gives an address a pool of its own, or a pool another name, may send the
         * new one first. */
        bool may_wait;
        struct ipam *before, *after; /* own the texts */
};

/* @p beside those IPAddressPools of @stored (any order) that have another name. 0 or -ENOMEM; overlap_fini() in either case. */
int overlap_judge(
        struct overlap *ret, const struct object *const *stored, size_t n, const struct pool *p) MUST_CHECK;
void overlap_fini(struct overlap *o);

/* An allocator with @p and those of @stored whose fate can depend on it: what it meets, what these meet, and so on. @p NULL:
 * with those that can depend on @old, and without it. 0 or -ENOMEM. */
int overlap_ipam(struct ipam **ret, const struct object *const *stored, size_t n, const struct pool *old,
        const struct pool *p) MUST_CHECK;
