/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peers - keeps a session for each BGPPeer that selects this node, and reports on it. The BGP thread runs only
 * while there is a session. */
#include "common/report/nodereport_bgp.h"
#include "speaker/bgp/control/peer_settings.h"
#include "speaker/bgp/control/prefixes.h"
#include "speaker/bgp/control/readiness.h"
#include "speaker/bgp/control/rollout.h"
#include "speaker/bgp/net/gateways.h"
#include "speaker/bgp/transport/sharing.h"
#include "speaker/control/announcer.h"

struct bgp_peers_conf {
        const struct control_host *host;
        struct bgp_options options;
        const struct gateways *gateways;
        void (*on_status)(void *ctx); /* The status of a session has changed. */
        void (*on_left)(void *ctx); /* See bgp_peers_leave(). */
        void *ctx;
};

struct bgp_peers { /* Set `conf`, and the rest to zero. The other fields are private. */
        struct bgp_peers_conf conf;
        struct bgp_thread *thread;
        struct bgp_sharing sessions;
        struct tree all; /* By name, including the ignored peers. */
        struct bgp_peer *active[BGPCONF_NODE_PEERS_MAX]; /* In the order of bgpconf_node.peers. */
        size_t n_active;
        bool has_left;
};

/* Starts, changes and ends sessions at the next bgp_peers_send(). Borrows @conf until the next call has returned.
 * Returns false if the thread could not be started, so that the call should be repeated. */
bool bgp_peers_configure(
        struct bgp_peers *ps, const struct bgpconf *conf, const struct bgpconf_node *node) MUST_CHECK;
/* Tells @table, which has just been reset, which peers share a session. */
void bgp_peers_share_routes(const struct bgp_peers *ps, struct bgp_prefixes *table);
/* Flushes @table to the sessions, and returns the result of bgp_prefixes_flush(). @is_complete allows End-of-RIB. */
bool bgp_peers_send(struct bgp_peers *ps, struct bgp_prefixes *table, bool is_complete) MUST_CHECK;

bool bgp_peers_has_sessions(const struct bgp_peers *ps);
/* Returns the set of the peers whose session is established and can send routes of @afi. See bgp_outcome.peers. */
uint64_t bgp_peers_carrying(const struct bgp_peers *ps, enum bgp_afi afi);
bool bgp_peers_awaits_secret(const struct bgp_peers *ps);
bool bgp_peers_is_alive(const struct bgp_peers *ps);
void bgp_peers_count(const struct bgp_peers *ps, struct bgp_readiness *readiness); /* Sets the two counts. */
/* Writes an entry for each peer that has not been sent its routes, and returns their number. @has_routes stands in for
 * the routes of a peer that has not tried to connect, which are unknown. */
size_t bgp_peers_find_lacks(
        const struct bgp_peers *ps, bool has_routes, struct bgp_rollout_lack *ret, struct arena *a);
/* Appends one line for each valid BGPPeer that this node cannot use. */
void bgp_peers_format_errors(const struct bgp_peers *ps, struct buf *errors);
void bgp_peers_report(const struct bgp_peers *ps, struct nodereport_bgp *report, struct arena *a);

/* See bgp_thread_leave(). Requires a session. The end of the sessions is not reported as a failure. */
void bgp_peers_leave(struct bgp_peers *ps, bool being_replaced);
void bgp_peers_close(struct bgp_peers *ps);
