/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* session - the finite state machine of one peer (RFC 4271 section 8), for a speaker that connects and never listens.
 * Pure: no I/O, clock or logging. Times are in milliseconds.
 *
 *     Idle -> Connect -> OpenSent -> OpenConfirm -> Established      Every failure leads back to Idle.
 *
 * The caller reports events, and after each one makes its connection match the state:
 * - Idle: send what bgp_session_output() still has, which is at most a NOTIFICATION, and close.
 * - Connect: open a connection.
 * - Otherwise: whenever the previous output has left, send the next.
 *
 * No event of the router or of BFD shortens a pause between attempts, and at most 29 connections open in a minute. */
#include "speaker/bgp/session/failure.h"

constexpr uint64_t BGP_SESSION_NEVER = UINT64_MAX;

struct bgp_session;

struct bgp_session *bgp_session_new(const struct bgp_settings *settings, uint64_t seed) MUST_CHECK;
struct bgp_session *bgp_session_free(struct bgp_session *s);

const struct bgp_settings *bgp_session_settings(const struct bgp_session *s);
enum bgp_fsm_state bgp_session_state(const struct bgp_session *s);
/* Leaves @since, @remote and the status of BFD zero. */
void bgp_session_get_status(const struct bgp_session *s, struct bgp_session_status *ret);

/* ---- administrative events ---- */

void bgp_session_configure(struct bgp_session *s, const struct bgp_settings *settings, uint64_t now);
void bgp_session_set_route(
        struct bgp_session *s, const struct ip_prefix *prefix, const struct bgp_attributes *attributes);
void bgp_session_set_complete(struct bgp_session *s); /* Allows End-of-RIB. */
/* Returns whether bgp_session_stop() would leave the routes with the router, by sending no Cease. */
bool bgp_session_keeps_routes(const struct bgp_session *s, enum bgp_stop why);
void bgp_session_stop(struct bgp_session *s, enum bgp_stop why); /* ManualStop. No event may follow. */

/* ---- timer events ---- */

uint64_t bgp_session_deadline(const struct bgp_session *s); /* When to call bgp_session_tick(). */
void bgp_session_tick(struct bgp_session *s, uint64_t now);

/* ---- events of the connection and the node ---- */

/* One of these three ends the state Connect. A postponed attempt does not count as a failure. */
void bgp_session_connected(struct bgp_session *s, const struct bgp_link *link, uint64_t now);
void bgp_session_connect_failed(struct bgp_session *s, struct bgp_failure failure, uint64_t now);
void bgp_session_postpone(struct bgp_session *s, uint64_t now);

void bgp_session_receive(struct bgp_session *s, const uint8_t *data, size_t len, uint64_t now);
/* TcpConnectionFails. @error is -errno, or 0 for the end of the stream. */
void bgp_session_disconnected(struct bgp_session *s, int error, uint64_t now);
/* In Established, tells for how long TCP has been unable to reach the router. Past the negotiated hold time the router
 * has ended the session, and a new connection brings the routes back sooner than TCP's next retransmission. */
void bgp_session_path_outage(struct bgp_session *s, uint32_t outage_ms, uint64_t now);
/* Tells that BFD has failed. @last_up is when the router last confirmed the state Up. The failure counts only if that
 * was during this session, because some routers drop BFD with each session, and without AdminDown. */
void bgp_session_bfd_down(struct bgp_session *s, uint64_t last_up, uint64_t now);
/* In Established, sends the routes again whose next hop has changed. */
void bgp_session_set_link(struct bgp_session *s, const struct bgp_link *link);

/* Returns true in Idle if the router has ended the last connection as it would if the node had another
 * session with it. */
bool bgp_session_suspects_other_daemon(const struct bgp_session *s);
/* Tells whether the node has such a session. While it does, attempts are 30 s apart, because on some
 * routers each one displaces that session. */
void bgp_session_set_other_daemon(struct bgp_session *s, bool exists, uint64_t now);

/* Appends the messages that are due, up to about 32 KiB. The call also tells that all earlier output has left. */
void bgp_session_output(struct bgp_session *s, struct buf *out, uint64_t now);
