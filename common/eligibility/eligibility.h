/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* eligibility - the rules for announcing an IP that hold for every protocol: which IPs a Service claims, which
 * pool they belong to, which endpoints count, and which nodes may announce at all. A Service "claims" each IP
 * in its status.loadBalancer.ingress. Advertisements play no part here.
 *
 * Pure: no I/O, clock or logging. The speaker and the diagnostics (common/diagnose) share this code. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"
#include "common/eligibility/inventory.h"
#include "common/eligibility/reason.h"

/* Copies the IPs in the status of @s to @ips, in order and without duplicates. @ips must have room for
 * s->n_ingress entries. @s is nullptr for a deleted Service. Returns REASON_ANNOUNCED if the Service claims
 * at least one IP, otherwise the reason why it claims none. */
enum announce_reason eligibility_addresses(
        const struct service *s, const char *lb_class, struct ip *ips, size_t *ret_n) MUST_CHECK;

/* Counts the usable endpoints (see endpointslice.h) of @eps on @node, or anywhere if @node is nullptr. */
size_t eligibility_count_endpoints(const struct endpointslice *eps, const char *node);

/* Checks a Node's conditions and labels, which apply to every IP. Returns the status that disqualifies the node,
 * or NODE_ELIGIBLE. */
enum eligibility_status eligibility_of_node(bool network_unavailable, bool excluded);

/* Returns the first of the keys that an advertisement avoids with which @node is tainted, or nullptr. A node
 * with such a taint gets the traffic of the advertisement's IPs only if no other node can. */
const char *eligibility_avoided_taint(const struct inventory_node *node, const struct str_list *avoided);

/* Returns the index of the pool whose advertisements apply to @ip, or SIZE_MAX. inventory_pool_of() describes
 * @advertised. @next iterates over the Services that claim @ip and returns nullptr at the end. Two special
 * cases exist:
 * - If no pool contains @ip, an invalid pool is used if a Service names it in its ip-allocated-from-pool
 *   annotation. A configuration error in a pool must not stop the announcement of IPs that were already
 *   allocated from it.
 * - A node's own IP has no pool unless the controller allocated it, even if a pool contains it. Such an IP
 *   was written to the status by k3s ServiceLB or by hand, and only that node may reply for it. */
size_t eligibility_pool_of(const struct inventory *inv, const bool *advertised, const struct ip *ip,
        const struct service *(*next)(void *ctx), void *ctx);
