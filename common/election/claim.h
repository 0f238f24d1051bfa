/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* claim - builds the election input that comes from one Service: the IPs it claims, the nodes where it has
 * endpoints, and the L2Advertisements that apply to it. A Service "claims" each IP in its
 * status.loadBalancer.ingress.
 *
 * Pure: no I/O, clock or logging. The speaker and the diagnostics (common/diagnose) share this code. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"
#include "common/election/cluster.h"

/* Copies the IPs in the status of @s to @ips, in order and without duplicates. @ips must have room for
 * s->n_ingress entries. @s is NULL for a deleted Service. Returns ELECT_ANNOUNCED if the Service claims at
 * least one IP, otherwise the reason why it claims none. */
enum elect_reason claim_addresses(
        const struct service *s, const char *lb_class, struct ip *ips, size_t *ret_n) MUST_CHECK;

bool claim_has_usable_endpoint(const struct endpointslice *eps);
/* Sets the bit in @map of every node that has a usable (ready or serving) endpoint in @eps. */
void claim_mark_local_endpoints(const struct cluster *c, const struct endpointslice *eps, uint64_t *map);

/* Fills @ret for the Service @s. @l2advs receives the L2Advertisements of @pool that select the Service and
 * must have room for pool->n_l2advs entries. Only the pointer @local is stored: under externalTrafficPolicy
 * Local the caller must fill that bitmap with claim_mark_local_endpoints(). */
void claim_fill(struct elect_claim *ret, const struct service *s, bool any_endpoint,
        const struct cluster_pool *pool, const struct elect_l2adv **l2advs, const uint64_t *local);

/* Returns the pool whose L2Advertisements apply to @ip, or NULL if there is none. @next iterates over the
 * Services that claim @ip and returns NULL at the end. Two special cases exist:
 * - If no pool contains @ip, an invalid pool is used if a Service names it in its ip-allocated-from-pool
 *   annotation. A configuration error in a pool must not stop the announcement of IPs that were already
 *   allocated from it.
 * - A node's own IP has no pool unless the controller allocated it, even if a pool contains it. Such an IP
 *   was written to the status by k3s ServiceLB or by hand, and only that node may reply for it. */
const struct cluster_pool *claim_find_pool(
        const struct cluster *c, const struct ip *ip, const struct service *(*next)(void *ctx), void *ctx);
