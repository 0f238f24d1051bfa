/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* The state that the files of a session share. session.c handles the administrative, timer and TCP events, receive.c
 * the router's messages, and send.c produces the speaker's. idle.c ends a connection and schedules the next. */
#include "common/base/backoff.h"
#include "speaker/bgp/session/rib.h"
#include "speaker/bgp/session/session.h"

struct bgp_session_connection { /* Starts anew with each connection. */
        struct bgp_link link;
        struct bgp_open open; /* The speaker's. */
        struct bgp_negotiated negotiated; /* From OpenConfirm on. */
        struct bgp_next_hop next_hops[BGP_AFI_IPV6 + 1];
        uint64_t established_at;
        struct bgp_framer framer;

        bool open_due, keepalive_due;
        unsigned end_of_rib_due, refresh_due; /* bgp_afi bits */
        bool end_of_rib_sent;
};

struct bgp_session {
        struct bgp_settings settings;
        enum bgp_fsm_state state;
        struct bgp_session_connection conn;
        struct bgp_error notification; /* To be sent in Idle, unless its code is 0. */
        struct bgp_history history;
        struct bgp_rib rib;
        bool is_complete;

        /* The times at which the timers expire. The ConnectRetryTimer ends the states Idle and Connect. */
        uint64_t connect_retry_timer, hold_timer, keepalive_timer, send_hold_timer;
        struct backoff backoff;
        bool is_shut_down; /* The router has sent an Administrative Shutdown since the last session. */
        uint64_t connections_paid_at; /* See bgp_session_count_connection(). */
        struct rng rng;

        struct bgp_failure last_failure;
        uint64_t last_failure_at;
        uint32_t failures, times_established;
        bool suspects_other_daemon, waits_for_other_daemon; /* Only meaningful in Idle. */
        uint64_t retry_at; /* When Idle ends, unless the session waits for another daemon. */
        uint64_t other_daemon_until; /* Until then, the last search explains a rejection. */
        struct bgp_message_counts sent, received;
};

/* Returns the expiry time of a timer that a duration of 0 turns off. */
static inline uint64_t bgp_timer_after(uint64_t now, uint64_t ms)
{
        return ms > 0 ? now + ms : BGP_SESSION_NEVER;
}

/* ---- idle.c ---- */

void bgp_session_count_connection(struct bgp_session *s, uint64_t now);
/* Each of the others enters Idle. @notification may be nullptr. */
void bgp_session_enter_idle(struct bgp_session *s, const struct bgp_error *notification, uint64_t retry_at);
/* For a connection that ends only because the next one will differ. */
void bgp_session_restart(struct bgp_session *s, const struct bgp_error *notification, uint64_t now);
void bgp_session_fail(struct bgp_session *s, const struct bgp_error *notification, struct bgp_failure failure,
        uint64_t now);
/* For a failure that another BGP daemon on the node would explain. */
void bgp_session_rejected(struct bgp_session *s, struct bgp_failure failure, uint64_t now);

/* ---- send.c ---- */

void bgp_message_counts_add(struct bgp_message_counts *counts, enum bgp_message_type type);
void bgp_session_send_keepalive(struct bgp_session *s, uint64_t now); /* Also restarts the KeepaliveTimer. */
void bgp_session_choose_next_hops(struct bgp_session *s); /* Queues the routes whose next hop changes. */
