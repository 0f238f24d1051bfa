/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* thread - the only boundary between the control loop and the thread that runs BGP and BFD. A busy control loop
 * therefore delays no KEEPALIVE and no BFD packet.
 *
 * Call every function on the control loop. The callbacks run there too, never from inside one of these functions,
 * and may call any of them. All arguments are copied.
 *
 * Changes to peers and routes take effect together at bgp_thread_commit(). Only the last change to a peer or a prefix
 * counts, and only the last status of a peer is delivered, so a slow side costs bounded memory. The caller limits
 * the numbers of peers and prefixes. Each prefix of each peer takes about 100 bytes.
 *
 * Logs, metrics and events about the sessions are left to the caller. */
#include <uv.h>

#include "speaker/bgp/shared/attributes.h"
#include "speaker/bgp/shared/settings.h"
#include "speaker/bgp/shared/status.h"

struct bgp_thread;
struct bgp_thread_peer;

struct bgp_thread_conf {
        /* The node's name, from which a node without an IPv4 address derives its router ID. */
        const char *node;
        /* Reports a changed status. A change of the counters alone is reported within a second. */
        void (*on_status)(void *ctx, void *peer_ctx, const struct bgp_session_status *status);
        void (*on_left)(void *ctx); /* See bgp_thread_leave(). */
        void *ctx;
};

/* Starts the thread. Returns 0, or a negative error code with a message. */
int bgp_thread_new(struct bgp_thread **ret, uv_loop_t *control, const struct bgp_thread_conf *conf,
        struct err *e) MUST_CHECK;
/* Commits, and ends the thread within two seconds. Removed peers still get their Cease. The other connections close
 * as in a crash, and their handles become invalid. No callback but @closed runs afterwards. */
void bgp_thread_close(struct bgp_thread *t, void (*closed)(void *ctx), void *ctx);
bool bgp_thread_is_alive(const struct bgp_thread *t); /* False if the thread has not responded for 30 s. */

/* Adds a peer without routes. Its session starts at once, and is retried for ever. */
struct bgp_thread_peer *bgp_thread_add_peer(
        struct bgp_thread *t, const struct bgp_settings *settings, void *peer_ctx);
/* Keeps the routes. Resets the session only if the connection or the OPEN would differ, and then with a graceful restart
 * if the router is certain to accept the new settings. */
void bgp_thread_update_peer(struct bgp_thread_peer *peer, const struct bgp_settings *settings);
/* Sends a Cease, so that the router drops the routes at once. @peer becomes invalid, and gets no more status. */
void bgp_thread_remove_peer(struct bgp_thread_peer *peer);

/* Announces or replaces a route, or withdraws it if @attributes is nullptr, in O(log n). Repeating a call
 * sends nothing. A route of a family that the session lacks is kept, but not sent. */
void bgp_thread_set_route(struct bgp_thread_peer *peer, const struct ip_prefix *prefix,
        const struct bgp_attributes *attributes);
/* Declares that @peer has been given all its routes. Until then the speaker sends no End-of-RIB, at which the router
 * drops what it has kept from the previous speaker. Idempotent. */
void bgp_thread_set_complete(struct bgp_thread_peer *peer);
void bgp_thread_commit(struct bgp_thread *t); /* Cheap if nothing has changed. */

/* Commits, ends all sessions for good, and calls on_left() within two seconds. Later changes are ignored.
 * @being_replaced says that another speaker is about to start on this node. Together with each peer's enum
 * bgp_restart, that decides whether the router keeps the routes or gets a Cease. */
void bgp_thread_leave(struct bgp_thread *t, bool being_replaced);
