/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the router's messages in each state of a session. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/internal.h"

static void reject_message(struct bgp_session *s, const struct bgp_error *e, uint64_t now)
{
        bgp_session_fail(s, e, bgp_failure_invalid_message(e), now);
}

static void reject_unexpected(struct bgp_session *s, uint16_t code, const struct bgp_message *m, uint64_t now)
{
        const struct bgp_error e = { .code = code, .data_len = 1, .data = { m->type } };

        reject_message(s, &e, now);
}

static void restart_hold_timer(struct bgp_session *s, uint64_t now)
{
        s->hold_timer = bgp_timer_after(now, bgp_policy_hold_ms(&s->settings, &s->conn.negotiated));
}

static void on_notification(struct bgp_session *s, const struct bgp_message *m, uint64_t now)
{
        struct bgp_error e = bgp_notification_decode(m->body);
        struct bgp_failure failure = bgp_failure_received(&e, &s->conn.open);
        bool is_rejection = e.code == BGP_CEASE_CONNECTION_REJECTED || e.code == BGP_CEASE_COLLISION;

        s->history.capabilities_refused = e.code == BGP_ERROR_UNSUPPORTED_PARAMETER;
        s->is_shut_down |= e.code == BGP_CEASE_SHUTDOWN;
        if (is_rejection)
                bgp_session_rejected(s, failure, now);
        else
                bgp_session_fail(s, nullptr, failure, now);
}

/* Compares the router's OPEN with the settings. Returns a failure of the kind BGP_FAILURE_NONE if they match. */
static struct bgp_failure check_open(
        const struct bgp_session *s, const struct bgp_open *open, struct bgp_error *e)
{
        unsigned families = bgp_policy_families(&s->settings);
        /* RFC 6286 section 2.2 */
        bool identifiers_collide =
                s->conn.negotiated.is_internal && open->identifier == s->conn.open.identifier;

        if (!bgp_policy_accepts_asn(&s->settings, open->asn)) {
                *e = (struct bgp_error){ .code = BGP_ERROR_BAD_PEER_AS };
                return bgp_failure_wrong_as(&s->settings, open->asn);
        }
        if (identifiers_collide) {
                *e = (struct bgp_error){ .code = BGP_ERROR_BAD_IDENTIFIER };
                return bgp_failure_of(BGP_FAILURE_PROTOCOL,
                        "the router has the same router ID as the node, which iBGP forbids; set another routerID");
        }
        if (s->conn.negotiated.families == 0) {
                *e = bgp_open_missing_families(families);
                return bgp_failure_no_common_family(families);
        }
        return (struct bgp_failure){ .kind = BGP_FAILURE_NONE };
}

static void in_open_sent(struct bgp_session *s, const struct bgp_message *m, uint64_t now)
{
        struct bgp_failure failure;
        struct bgp_open open;
        struct bgp_error e;

        if (m->type != BGP_OPEN) {
                reject_unexpected(s, BGP_ERROR_UNEXPECTED_IN_OPEN_SENT, m, now);
                return;
        }
        if (bgp_open_decode(&open, m->body, &e) < 0) {
                reject_message(s, &e, now);
                return;
        }
        s->conn.negotiated = bgp_policy_negotiate(&s->conn.open, &open);
        failure = check_open(s, &open, &e);
        if (failure.kind != BGP_FAILURE_NONE) {
                bgp_session_fail(s, &e, failure, now);
                return;
        }
        s->state = BGP_FSM_OPEN_CONFIRM;
        bgp_session_send_keepalive(s, now);
        /* Without a hold time the timer of OpenSent keeps running, so that OpenConfirm cannot last for ever. */
        if (s->conn.negotiated.hold_time_s > 0)
                restart_hold_timer(s, now);
}

static void in_open_confirm(struct bgp_session *s, const struct bgp_message *m, uint64_t now)
{
        if (m->type != BGP_KEEPALIVE) {
                reject_unexpected(s, BGP_ERROR_UNEXPECTED_IN_OPEN_CONFIRM, m, now);
                return;
        }
        s->state = BGP_FSM_ESTABLISHED;
        s->times_established++;
        s->failures = 0;
        s->is_shut_down = false;
        s->history.was_established = true;
        s->history.capabilities_refused = false;
        s->conn.established_at = now;
        s->conn.end_of_rib_due = s->conn.negotiated.families;
        restart_hold_timer(s, now);
        bgp_session_choose_next_hops(s);
}

static void in_established(struct bgp_session *s, const struct bgp_message *m, uint64_t now)
{
        struct bgp_error e;

        restart_hold_timer(s, now);
        switch (m->type) {
        case BGP_KEEPALIVE: break;
        case BGP_UPDATE:
                if (bgp_update_check(m->body, &e) < 0)
                        reject_message(s, &e, now);
                break;
        case BGP_ROUTE_REFRESH: s->conn.refresh_due |= bgp_route_refresh_decode(m->body); break;
        default: reject_unexpected(s, BGP_ERROR_UNEXPECTED_IN_ESTABLISHED, m, now); break;
        }
}

static void on_message(struct bgp_session *s, const struct bgp_message *m, uint64_t now)
{
        bgp_message_counts_add(&s->received, m->type);
        if (m->type == BGP_NOTIFICATION)
                on_notification(s, m, now);
        else if (s->state == BGP_FSM_OPEN_SENT)
                in_open_sent(s, m, now);
        else if (s->state == BGP_FSM_OPEN_CONFIRM)
                in_open_confirm(s, m, now);
        else
                in_established(s, m, now);
}

void bgp_session_receive(struct bgp_session *s, const uint8_t *data, size_t len, uint64_t now)
{
        struct bgp_reader input = { .p = data, .len = len };
        struct bgp_message m;
        struct bgp_error e;

        assert(s->state >= BGP_FSM_OPEN_SENT);
        while (s->state != BGP_FSM_IDLE) {
                int r = bgp_framer_next(&s->conn.framer, &input, &m, &e);

                if (r == 0)
                        return;
                if (r < 0)
                        reject_message(s, &e, now);
                else
                        on_message(s, &m, now);
        }
}
