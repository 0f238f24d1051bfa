/* SPDX-License-Identifier: Apache-2.0 */
/* Ends a session's connection, records why, and schedules the next attempt. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/internal.h"

constexpr int RETRY_FIRST_MS = 250;
constexpr int RETRY_MAX_MS = 3000;
constexpr int RETRY_MAX_SHUT_DOWN_MS = 30000;
/* A token bucket limits the connections that open: five at once, and 29 in any minute. */
constexpr int CONNECTION_COST_MS = 2500;
constexpr int CONNECTION_CREDIT_MS = 10000;
/* A session that ends sooner keeps its backoff, so that a router that rejects an UPDATE is not flooded. */
constexpr int STABLE_MS = 10000;
/* Routers refuse connections for a moment after a reset, and an attempt in that time would cost a whole connectTime. */
constexpr unsigned ROUTER_RESET_MS = 3000;
constexpr int OTHER_DAEMON_PAUSE_MS = 30000;
constexpr int OTHER_DAEMON_EVIDENCE_MS = 30000;

void bgp_session_count_connection(struct bgp_session *s, uint64_t now)
{
        s->connections_paid_at = MAX(s->connections_paid_at, now) + CONNECTION_COST_MS;
}

static uint64_t next_connection_allowed_at(const struct bgp_session *s)
{
        return MAX(s->connections_paid_at, (uint64_t)CONNECTION_CREDIT_MS) - CONNECTION_CREDIT_MS;
}

void bgp_session_enter_idle(struct bgp_session *s, const struct bgp_error *notification, uint64_t retry_at)
{
        bool can_notify = notification && s->state >= BGP_FSM_OPEN_SENT;
        uint64_t allowed_at = next_connection_allowed_at(s);

        if (can_notify)
                s->notification = *notification;
        if (s->state == BGP_FSM_ESTABLISHED)
                bgp_rib_reset(&s->rib);
        s->state = BGP_FSM_IDLE;
        s->suspects_other_daemon = false;
        s->waits_for_other_daemon = false;
        s->retry_at = MAX(retry_at, allowed_at);
        s->connect_retry_timer = s->retry_at;
        s->hold_timer = BGP_SESSION_NEVER;
        s->keepalive_timer = BGP_SESSION_NEVER;
        s->send_hold_timer = BGP_SESSION_NEVER;
}

static uint64_t pause_ms(struct bgp_session *s, bool is_first_attempt)
{
        uint32_t connect_time_ms = 1000u * s->settings.connect_time_s;

        s->backoff.base_ms = RETRY_FIRST_MS;
        s->backoff.cap_ms = s->is_shut_down ? RETRY_MAX_SHUT_DOWN_MS : RETRY_MAX_MS;
        if (is_first_attempt)
                backoff_reset(&s->backoff);
        if (connect_time_ms == 0)
                return backoff_next(&s->backoff, &s->rng);
        if (is_first_attempt)
                return MIN(connect_time_ms, ROUTER_RESET_MS);
        return connect_time_ms;
}

void bgp_session_restart(struct bgp_session *s, const struct bgp_error *notification, uint64_t now)
{
        bgp_session_enter_idle(s, notification, now + pause_ms(s, true));
}

static void record(struct bgp_session *s, const struct bgp_failure *failure, uint64_t now)
{
        bool is_explained = s->failures > 0 &&
                bgp_failure_follows_from(failure->kind, s->last_failure.kind, now - s->last_failure_at);

        s->failures++;
        if (is_explained)
                return;
        s->last_failure = *failure;
        s->last_failure_at = now;
}

void bgp_session_fail(
        struct bgp_session *s, const struct bgp_error *notification, struct bgp_failure failure, uint64_t now)
{
        bool was_stable = s->state == BGP_FSM_ESTABLISHED && now - s->conn.established_at >= STABLE_MS;

        record(s, &failure, now);
        bgp_session_enter_idle(s, notification, now + pause_ms(s, was_stable));
}

/* ---- another BGP daemon on the node ---- */

static void wait_for_other_daemon(struct bgp_session *s, uint64_t now)
{
        if (s->waits_for_other_daemon)
                return;
        s->waits_for_other_daemon = true;
        s->last_failure = bgp_failure_other_daemon(&s->conn.link.local);
        s->connect_retry_timer = MAX(s->connect_retry_timer, now + OTHER_DAEMON_PAUSE_MS);
}

void bgp_session_rejected(struct bgp_session *s, struct bgp_failure failure, uint64_t now)
{
        bgp_session_fail(s, nullptr, failure, now);
        s->suspects_other_daemon = true;
        if (now < s->other_daemon_until)
                wait_for_other_daemon(s, now);
}

bool bgp_session_suspects_other_daemon(const struct bgp_session *s)
{
        return s->state == BGP_FSM_IDLE && s->suspects_other_daemon;
}

void bgp_session_set_other_daemon(struct bgp_session *s, bool exists, uint64_t now)
{
        s->other_daemon_until = exists ? now + OTHER_DAEMON_EVIDENCE_MS : 0;
        if (!bgp_session_suspects_other_daemon(s))
                return;
        if (exists)
                wait_for_other_daemon(s, now);
        else
                s->connect_retry_timer = s->retry_at;
}
