/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool_lint - finds entries of an IPAddressPool that are valid but probably not what the user meant. The
 * webhook and the plugin both report them as warnings. Pure: no I/O, clock or logging.
 *
 * Each message starts with the entry of spec.addresses, does not name the pool, and ends without a period. */
#include "common/api/pool.h"
#include "common/report/nodereport.h"

constexpr int POOL_LINT_TEXT_MAX = 448;
/* With more distinct subnets than this, the nodes' subnets count as unknown. */
constexpr int POOL_LINT_SUBNETS_MAX = 16384;

struct pool_lint_subnet {
        struct ip_prefix prefix;
        size_t n_links; /* Number of interfaces on this subnet, over all nodes. */
};

struct pool_lint_subnets { /* The distinct subnets of all nodes. Zero-initialize before use. */
        struct pool_lint_subnet *v; /* Sorted by prefix. */
        size_t n, cap;
        bool is_incomplete; /* Some node may have a subnet that is not in @v. */
};

/* Adds the subnets of one speaker's node. Pass nullptr for a speaker that has published no report. That and a
 * truncated report make the subnets unknown. */
void pool_lint_subnets_add(struct pool_lint_subnets *s, const struct nodereport *report);
/* True if at least one subnet was added and none is missing. */
bool pool_lint_subnets_known(const struct pool_lint_subnets *s);
/* Returns the first subnet that contains @ip, or nullptr. */
const struct ip_prefix *pool_lint_find_subnet(const struct pool_lint_subnets *s, const struct ip *ip);
/* Finds the broadcast address of @subnet. IPv6 has none, and neither has a /31 (RFC 3021) or a /32. */
bool pool_lint_broadcast(const struct pool_lint_subnet *subnet, struct ip *ret);
void pool_lint_subnets_fini(struct pool_lint_subnets *s); /* Idempotent; usable with CLEANUP(). */

/* Returns true, and writes a message that names the nodes' subnets to @out, if p->ranges[@range] is wholly or
 * partly outside every node's subnet. Returns false if the subnets are unknown or the pool is routed. */
bool pool_lint_off_subnet(char out[static POOL_LINT_TEXT_MAX], const struct pool *p, size_t range,
        const struct pool_lint_subnets *subnets);

/* Returns true, and writes a message that shows the resulting range to @out, if @entry of spec.addresses is
 * a CIDR with host bits set, such as "192.0.2.240/24". As in MetalLB, such an entry means the whole subnet. */
bool pool_lint_host_bits(char out[static POOL_LINT_TEXT_MAX], const char *entry);
