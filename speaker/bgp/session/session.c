/* SPDX-License-Identifier: Apache-2.0 */
/* A session's status, and its administrative, timer and TCP events. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/bgp/session/internal.h"

constexpr int POSTPONE_MS = 250;
/* Long enough for three SYNs and for ARP to give up. A new attempt then comes sooner than TCP's later SYNs. */
constexpr int CONNECT_TIMEOUT_MS = 5000;
constexpr int OPEN_TIMEOUT_MS = 10000;

struct bgp_session *bgp_session_new(const struct bgp_settings *settings, uint64_t seed)
{
        struct bgp_session *s = xcalloc(1, sizeof(*s));

        s->settings = *settings;
        s->rng.state = seed;
        bgp_session_enter_idle(s, nullptr, 0);
        return s;
}

struct bgp_session *bgp_session_free(struct bgp_session *s)
{
        if (!s)
                return nullptr;
        bgp_rib_fini(&s->rib);
        free(s);
        return nullptr;
}

const struct bgp_settings *bgp_session_settings(const struct bgp_session *s)
{
        return &s->settings;
}

enum bgp_fsm_state bgp_session_state(const struct bgp_session *s)
{
        return s->state;
}

void bgp_session_get_status(const struct bgp_session *s, struct bgp_session_status *ret)
{
        unsigned configured = bgp_policy_families(&s->settings);
        unsigned unsent = configured & ~s->rib.families;

        *ret = (struct bgp_session_status){
                .state = s->state,
                .times_established = s->times_established,
                .failures = s->failures,
                .last_failure = s->last_failure,
                .prefixes_wanted = bgp_rib_count(&s->rib, configured),
                .sent = s->sent,
                .received = s->received,
        };
        if (s->state != BGP_FSM_ESTABLISHED)
                return;
        ret->local = s->conn.link.local;
        ret->remote_asn = s->conn.negotiated.remote_asn;
        ret->hold_time_s = s->conn.negotiated.hold_time_s;
        if (s->conn.negotiated.graceful_restart)
                ret->restart_time_s = s->conn.open.capabilities.restart_time_s;
        ret->families = s->rib.families;
        ret->prefixes_sent = s->rib.n_advertised;
        ret->end_of_rib_sent = s->conn.end_of_rib_sent;
        for (unsigned afi = BGP_AFI_IPV4; afi <= BGP_AFI_IPV6; afi++)
                if (bgp_rib_count(&s->rib, unsent & afi) > 0)
                        ret->unsent = bgp_failure_unsent(afi, s->conn.negotiated.families & afi);
}

/* ---- administrative events ---- */

/* Before its OPEN is known, the router may still have the routes of an earlier connection. */
static bool router_may_keep_routes(const struct bgp_session *s)
{
        return s->state < BGP_FSM_OPEN_CONFIRM || s->conn.negotiated.graceful_restart;
}

static bool rejects_router(const struct bgp_session *s, const struct bgp_settings *next)
{
        return s->state >= BGP_FSM_OPEN_CONFIRM &&
                !bgp_policy_accepts_asn(next, s->conn.negotiated.remote_asn);
}

static bool needs_restart(const struct bgp_session *s, const struct bgp_settings *next)
{
        const struct bgp_settings *old = &s->settings;
        bool expects_other_as = old->remote_as != next->remote_as || old->peer_asn != next->peer_asn;

        if (bgp_policy_needs_reset(old, next))
                return true;
        if (s->state >= BGP_FSM_OPEN_CONFIRM)
                return rejects_router(s, next);
        /* A session that is down has nothing to lose, and should not sit out a pause from its old settings. */
        return expects_other_as || old->connect_time_s != next->connect_time_s;
}

void bgp_session_configure(struct bgp_session *s, const struct bgp_settings *settings, uint64_t now)
{
        static const struct bgp_error cease = { .code = BGP_CEASE_CONFIGURATION_CHANGE };
        bool restarts = needs_restart(s, settings);
        /* Without a NOTIFICATION, the router keeps the routes until the next End-of-RIB (RFC 4724 section 4.2). */
        bool is_graceful = router_may_keep_routes(s) &&
                bgp_policy_resets_gracefully(&s->settings, settings) && !rejects_router(s, settings);
        bool changes_pace = s->state >= BGP_FSM_OPEN_CONFIRM &&
                s->settings.keepalive_time_s != settings->keepalive_time_s;

        s->settings = *settings;
        if (restarts) {
                s->history = (struct bgp_history){ .was_established = s->history.was_established };
                s->failures = 0;
                s->is_shut_down = false;
                s->other_daemon_until = 0;
                bgp_session_restart(s, is_graceful ? nullptr : &cease, now);
        } else if (changes_pace) {
                bgp_session_send_keepalive(s, now);
        }
}

void bgp_session_set_route(
        struct bgp_session *s, const struct ip_prefix *prefix, const struct bgp_attributes *attributes)
{
        bgp_rib_set(&s->rib, prefix, attributes);
}

void bgp_session_set_complete(struct bgp_session *s)
{
        s->is_complete = true;
}

bool bgp_session_keeps_routes(const struct bgp_session *s, enum bgp_stop why)
{
        return router_may_keep_routes(s) && bgp_policy_keeps_routes(&s->settings, why);
}

static struct bgp_error cease_for(enum bgp_stop why)
{
        switch (why) {
        case BGP_STOP_REMOVED: return (struct bgp_error){ .code = BGP_CEASE_PEER_DECONFIGURED };
        case BGP_STOP_REPLACED:
                return bgp_error_shutdown("The MetalLB speaker on this node is being replaced");
        default: return bgp_error_shutdown("The MetalLB speaker on this node is shutting down");
        }
}

void bgp_session_stop(struct bgp_session *s, enum bgp_stop why)
{
        struct bgp_error cease = cease_for(why);

        bgp_session_enter_idle(s, bgp_session_keeps_routes(s, why) ? nullptr : &cease, BGP_SESSION_NEVER);
}

/* ---- timer events ---- */

uint64_t bgp_session_deadline(const struct bgp_session *s)
{
        uint64_t deadline = MIN(s->connect_retry_timer, s->hold_timer);

        deadline = MIN(deadline, s->keepalive_timer);
        return MIN(deadline, s->send_hold_timer);
}

static void connect_retry_timer_expires(struct bgp_session *s, uint64_t now)
{
        if (s->state == BGP_FSM_CONNECT) {
                bgp_session_fail(
                        s, nullptr, bgp_failure_connecting(&s->settings, BGP_STEP_CONNECT, -ETIMEDOUT), now);
                return;
        }
        assert(s->state == BGP_FSM_IDLE);
        s->state = BGP_FSM_CONNECT;
        s->connect_retry_timer = now + CONNECT_TIMEOUT_MS;
}

static void hold_timer_expires(struct bgp_session *s, uint64_t now)
{
        static const struct bgp_error e = { .code = BGP_ERROR_HOLD_TIMER_EXPIRED };
        struct bgp_failure failure;

        if (s->state == BGP_FSM_ESTABLISHED)
                failure = bgp_failure_of(BGP_FAILURE_HOLD_TIMER,
                        "the hold timer expired, because the router sent nothing for %u s; check the router and the "
                        "network",
                        bgp_policy_hold_ms(&s->settings, &s->conn.negotiated) / 1000);
        else
                failure = bgp_failure_of(BGP_FAILURE_HOLD_TIMER,
                        "the router accepted the connection, but did not answer the OPEN before the hold timer "
                        "expired; check peerPort and the router's log. For eBGP with a router in another subnet, "
                        "set ebgpMultiHop, and enable multihop on the router");
        bgp_session_fail(s, &e, failure, now);
}

static void send_hold_timer_expires(struct bgp_session *s, uint64_t now)
{
        static const struct bgp_error e = { .code = BGP_ERROR_SEND_HOLD_TIMER_EXPIRED };
        struct bgp_failure failure = bgp_failure_of(BGP_FAILURE_SEND_HOLD_TIMER,
                "the send hold timer expired, because the router stopped reading for %u s; check the router's load and "
                "the MTU of the path",
                bgp_policy_send_hold_ms(&s->settings, &s->conn.negotiated) / 1000);

        bgp_session_fail(s, &e, failure, now);
}

void bgp_session_tick(struct bgp_session *s, uint64_t now)
{
        if (now >= s->connect_retry_timer)
                connect_retry_timer_expires(s, now);
        else if (now >= s->hold_timer)
                hold_timer_expires(s, now);
        else if (now >= s->send_hold_timer)
                send_hold_timer_expires(s, now);
        else if (now >= s->keepalive_timer)
                bgp_session_send_keepalive(s, now);
}

/* ---- events of the connection and the node ---- */

void bgp_session_connected(struct bgp_session *s, const struct bgp_link *link, uint64_t now)
{
        assert(s->state == BGP_FSM_CONNECT);
        bgp_session_count_connection(s, now);
        s->state = BGP_FSM_OPEN_SENT;
        s->conn = (struct bgp_session_connection){
                .link = *link,
                .open = bgp_policy_open(&s->settings, link, &s->history),
                .open_due = true,
        };
        s->connect_retry_timer = BGP_SESSION_NEVER;
        s->hold_timer = now + OPEN_TIMEOUT_MS;
}

void bgp_session_connect_failed(struct bgp_session *s, struct bgp_failure failure, uint64_t now)
{
        assert(s->state == BGP_FSM_CONNECT);
        bgp_session_fail(s, nullptr, failure, now);
}

void bgp_session_postpone(struct bgp_session *s, uint64_t now)
{
        assert(s->state == BGP_FSM_CONNECT);
        bgp_session_enter_idle(s, nullptr, now + POSTPONE_MS);
}

void bgp_session_disconnected(struct bgp_session *s, int error, uint64_t now)
{
        assert(s->state != BGP_FSM_IDLE);
        if (s->state == BGP_FSM_CONNECT)
                bgp_session_fail(
                        s, nullptr, bgp_failure_connecting(&s->settings, BGP_STEP_CONNECT, error), now);
        else if (s->state == BGP_FSM_ESTABLISHED)
                bgp_session_rejected(s, bgp_failure_lost(error), now);
        else
                bgp_session_rejected(s, bgp_failure_closed_at_once(&s->settings, &s->conn.link.local), now);
}

void bgp_session_path_outage(struct bgp_session *s, uint32_t outage_ms, uint64_t now)
{
        unsigned hold_time_s = s->conn.negotiated.hold_time_s;
        bool router_has_given_up = hold_time_s > 0 && outage_ms > 1000 * hold_time_s;
        struct bgp_failure failure;

        assert(s->state == BGP_FSM_ESTABLISHED);
        if (!router_has_given_up)
                return;
        failure = bgp_failure_of(BGP_FAILURE_CONNECTION_LOST,
                "the router acknowledged no packet for the hold time of %u s; check the router and the network",
                hold_time_s);
        bgp_session_fail(s, nullptr, failure, now);
}

void bgp_session_bfd_down(struct bgp_session *s, uint64_t last_up, uint64_t now)
{
        static const struct bgp_error cease = { .code = BGP_CEASE_BFD_DOWN };
        struct bgp_failure failure = bgp_failure_of(BGP_FAILURE_BFD_DOWN,
                "BFD declared the path to the router down; check the router and the network, or use longer intervals "
                "in the BFDProfile");

        if (s->state != BGP_FSM_ESTABLISHED)
                return;
        if (last_up > s->conn.established_at)
                bgp_session_fail(s, &cease, failure, now);
}

void bgp_session_set_link(struct bgp_session *s, const struct bgp_link *link)
{
        assert(s->state == BGP_FSM_ESTABLISHED);
        s->conn.link = *link;
        bgp_session_choose_next_hops(s);
}
