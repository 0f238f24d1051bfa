/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* router_discovery - finds the link-local address of an unnumbered peer in its router advertisements (RFC
 * 4861 section 6), and advertises the node, because FRR refuses a connection from a neighbor that it has not
 * heard. The node's advertisements have a router lifetime of 0, so no host uses the node as a router.
 *
 * The node solicits three times when the interface comes up, and advertises every 10 s, never twice within 3 s.
 * The interface may be absent, down or re-created at any time. The socket needs the capability NET_RAW. */
#include <uv.h>

#include "common/base/ip.h"

struct router_discovery;

struct router_discovery *router_discovery_new(uv_loop_t *loop, const char *interface) MUST_CHECK;
void router_discovery_close(struct router_discovery *d, void (*closed)(void *ctx), void *ctx);

/* Returns the index of the interface, and stores the router's address. Without a router, returns -EINPROGRESS
 * during the first seconds, and otherwise ERR_MISSING with a message that gives the problem and the fix. */
int router_discovery_get(const struct router_discovery *d, struct ip *ret, struct err *e) MUST_CHECK;
/* Brings the next advertisement to a known router forward, as far as RFC 4861 allows. Call this before each connection
 * attempt, because the router may have been restarted or replaced. */
void router_discovery_refresh(struct router_discovery *d);
