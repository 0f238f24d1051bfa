/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* claim - builds the election input that comes from one Service: the nodes where it has endpoints, and the
 * L2Advertisements that apply to it.
 *
 * Pure: no I/O, clock or logging. The speaker and the diagnostics (common/diagnose) share this code. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"
#include "common/election/cluster.h"
#include "common/eligibility/eligibility.h"

/* Sets the bit in @map of every node that has a usable (ready or serving) endpoint in @eps. */
void claim_mark_local_endpoints(const struct cluster *c, const struct endpointslice *eps, uint64_t *map);

/* Fills @ret for the Service @s. @l2advs receives the L2Advertisements of @pool that select the Service and
 * must have room for pool->n_l2advs entries. Only the pointer @local is stored: under externalTrafficPolicy
 * Local the caller must fill that bitmap with claim_mark_local_endpoints(). */
void claim_fill(struct elect_claim *ret, const struct service *s, bool any_endpoint,
        const struct cluster_pool *pool, const struct elect_l2adv **l2advs, const uint64_t *local);

/* Returns the pool whose L2Advertisements apply to @ip, or nullptr if there is none; see
 * eligibility_pool_of(). */
const struct cluster_pool *claim_find_pool(
        const struct cluster *c, const struct ip *ip, const struct service *(*next)(void *ctx), void *ctx);
