/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* prefixes - the table of what this node announces. Several claims and BGPAdvertisements may yield one prefix, which
 * stays while any of them does. A change of one claim costs O(log n), however many claims share its prefixes.
 * Pure: no I/O, clock or logging. */
#include <sys/queue.h>

#include "common/base/tree.h"
#include "common/bgp/decide.h"
#include "speaker/bgp/shared/attributes.h"

constexpr int BGP_PREFIXES_MAX = 65536;
/* A prefix changes its weight only after the weight has been wrong for this long, because each change moves some
 * connections to another node. */
constexpr int BGP_PREFIXES_DAMPING_MS = 5000;

struct bgp_prefixes { /* Only prefixes.c writes the fields. */
        const struct bgpconf_node *node;
        uint64_t partners[BGPCONF_NODE_PEERS_MAX]; /* For each peer, the set of the others on its session. */
        struct tree claims, prefixes;
        struct bgp_prefixes_entry *dirty; /* Stack of the prefixes that the next flush sends. */
        TAILQ_HEAD(, bgp_prefixes_entry) damped; /* Ordered by time, because all delays are equal. */
        size_t n_sources, n_flushed_sources;
        size_t n_refused; /* The claims whose routes exceed a limit. */
};

/* Receives the route for node->peers[@peer], or its withdrawal if @attributes is nullptr. Either may be a
 * repetition. */
typedef void (*bgp_prefixes_send_fn)(
        void *ctx, size_t peer, const struct ip_prefix *prefix, const struct bgp_attributes *attributes);

void bgp_prefixes_init(struct bgp_prefixes *t, const struct bgpconf_node *node); /* Borrows @node. */
void bgp_prefixes_fini(struct bgp_prefixes *t);

/* Forgets all claims. Call this when the node's configuration changes, and set each claim again before the next
 * flush. A prefix that is set again is not withdrawn. */
void bgp_prefixes_reset(struct bgp_prefixes *t);
/* Gives the peers @a and @b, which share a session, the united routes of both until the next reset. Call this for each
 * such pair before a claim is set. */
void bgp_prefixes_share(struct bgp_prefixes *t, size_t a, size_t b);
/* Replaces the routes of @claim, which is only a key. @weight must not be 0. Returns 0, ERR_FULL for too many
 * prefixes, or ERR_TOO_BIG if a route would have too many communities. After an error the claim has no route. */
int bgp_prefixes_set(struct bgp_prefixes *t, const void *claim, const struct bgpconf_route *routes, size_t n,
        uint32_t weight) MUST_CHECK;
void bgp_prefixes_remove(struct bgp_prefixes *t, const void *claim); /* Does nothing for an unknown claim. */

/* Sends the prefixes that may have changed. Returns true if the refused claims may fit now. */
bool bgp_prefixes_flush(struct bgp_prefixes *t, uint64_t now_ms, bgp_prefixes_send_fn send, void *ctx);
/* Returns the time at which a flush must send a new weight, or UINT64_MAX. */
uint64_t bgp_prefixes_deadline(const struct bgp_prefixes *t);
