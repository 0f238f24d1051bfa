/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spare_pool - recognises an unadvertised pool for which `autoAssign: false` may be the fix. As in MetalLB, the
 * allocator ignores L2Advertisements, so a spare pool can take the Services that were meant for another. Pure: no
 * I/O, clock or logging. */
#include "common/api/pool.h"
#include "common/api/service.h"

struct spare_pool_config { /* All pools and all L2Advertisements, in any order. */
        const struct object **pools;
        size_t n_pools;
        const struct object **l2advs;
        size_t n_l2advs;
};

/* Returns true if @pool assigns IPs automatically, there are L2Advertisements but none selects it, and another
 * such pool has one of its IP families. */
bool spare_pool_is_likely(const struct pool *pool, const struct spare_pool_config *config);
/* Returns the advice for a Service that has an IP from @pool, as a further sentence, or "" if it does not apply.
 * The string is static. */
const char *spare_pool_advice(
        const struct service *s, const struct pool *pool, const struct spare_pool_config *config);
