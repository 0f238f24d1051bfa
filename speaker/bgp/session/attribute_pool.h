/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* attribute_pool - keeps one copy of equal attributes, so that routes share memory and compare by pointer. A pool is a
 * struct tree, which is empty again after its last release. Pure: no I/O, clock or logging. */
#include "common/base/tree.h"
#include "speaker/bgp/shared/attributes.h"

/* Returns a reference to the pool's copy of @a, which must not be changed. Both functions accept nullptr. */
struct bgp_attributes *bgp_attributes_intern(struct tree *pool, const struct bgp_attributes *a) MUST_CHECK;
void bgp_attributes_release(struct tree *pool, struct bgp_attributes *interned);
int bgp_attributes_cmp(const struct bgp_attributes *a, const struct bgp_attributes *b);
