/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* router_discovery - finds the link-local address of an unnumbered peer in its router advertisements (RFC
 * 4861 section 6), and advertises the node, because FRR refuses a connection from a neighbor that it has not
 * heard. The node's advertisements have a router lifetime of 0, so no host uses the node as a router.
 *
 * The interface may be absent, down or re-created at any time. The socket needs the capability NET_RAW. */
#include <uv.h>

#include "common/base/ip.h"

struct router_discovery;

/* @on_change is called when the result of router_discovery_get() has changed, and never inside a function of
 * this header. Keep an established connection in that case, and use the result for the next one. */
struct router_discovery *router_discovery_new(
        uv_loop_t *loop, const char *interface, void (*on_change)(void *ctx), void *ctx) MUST_CHECK;
/* No call of on_change follows. */
void router_discovery_close(struct router_discovery *d, void (*closed)(void *ctx), void *ctx);

/* Returns the index of the interface, and stores the router's address. Without a router, returns -EINPROGRESS
 * during the first seconds, and otherwise ERR_MISSING with a message that gives the problem and the fix. */
int router_discovery_get(const struct router_discovery *d, struct ip *ret, struct err *e) MUST_CHECK;
/* Advertises and solicits now, but at most once a second. Call this before each connection attempt, because
 * the router may have been restarted or replaced. */
void router_discovery_refresh(struct router_discovery *d);
