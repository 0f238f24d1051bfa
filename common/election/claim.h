/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* claim - what one Service brings to the elections of its addresses: which it claims, where it has endpoints, which
 * advertisements serve it. Pure. Shared by the speaker and by whoever explains what speakers do. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"
#include "common/election/cluster.h"

/* The addresses of the status without repetition, in its order, into @ips with room for s->n_ingress. ELECT_ANNOUNCED, or
 * why it claims none; @s may be NULL. */
enum elect_reason claim_addresses(
        const struct service *s, const char *lb_class, struct ip *ips, size_t *ret_n) MUST_CHECK;

bool claim_has_usable(const struct slice *slice);
/* Sets the bits of nodes with a usable endpoint. */
void claim_local(const struct cluster *c, const struct slice *slice, uint64_t *map);

/* Everything of @ret but what @local says: that is the caller's to fill, with claim_local(), under policy Local. @ads has
 * room for pool->n_ads. */
void claim_fill(struct elect_claim *ret, const struct service *s, bool any_endpoint,
        const struct cluster_pool *pool, const struct elect_ad **ads, const uint64_t *local);

/* The pool that @ip is from, by which it is announced; NULL: none. @next gives one after another of the Services that claim it,
 * then NULL.
 * A mistake in a pool must not take the addresses off the LAN that are held from it: where no pool covers @ip, one with a mistake
 * counts that the controller says it gave it from. An address of a node that it did not give is there because ServiceLB of k3s,
 * or a hand, wrote it: that is the node's alone to answer for, whatever pool covers it. */
const struct cluster_pool *claim_pool(
        const struct cluster *c, const struct ip *ip, const struct service *(*next)(void *ctx), void *ctx);
