/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peer_events.h. Where MetalLB logs the same change, the message and the field `event` are MetalLB's. */
#include "speaker/bgp/status/peer_events.h"

#include "common/base/fnv.h"
#include "common/runtime/log.h"

constexpr int EXCUSED_FAILURES = 2;

struct bgp_peer_subject { /* What the messages are about. */
        const char *node, *name, *address;
        struct events *events;
        struct event_object object;
};

/* Remembers @text, which may be nullptr or "". Returns true if it is a problem other than the last one. */
static bool note_problem(uint64_t *last, const char *text)
{
        const uint64_t before = *last;
        const bool is_problem = text && text[0] != '\0';

        *last = is_problem ? fnv_text(FNV_BASIS, text) : 0;
        return is_problem && *last != before;
}

/* Remembers the cause of a failure. Returns true if it is new. */
static bool note_cause(struct bgp_peer_events *reported, const char *text)
{
        const uint64_t hash = fnv_text(FNV_BASIS, text);

        for (size_t i = 0; i < MIN(reported->n_causes, ARRAY_LEN(reported->causes)); i++)
                if (reported->causes[i] == hash)
                        return false;
        reported->causes[reported->n_causes++ % ARRAY_LEN(reported->causes)] = hash;
        return true;
}

static void report_config(
        struct bgp_peer_events *reported, const struct bgp_peer_state *peer, const struct bgp_peer_subject *s)
{
        const char *why_ignored = bgp_peer_state_why_ignored(peer);
        const char *error = why_ignored ? why_ignored : peer->entry->error;

        if (!note_problem(&reported->config_error, error))
                return;
        if (error == peer->refusal.text) /* config_problems.c logs the other errors. */
                log_warn("this node ignores a BGPPeer", F_STR("name", s->name), F_STR("error", error));
        events_record(s->events, &s->object, EVENT_WARNING, "BGPPeerIgnored",
                "node \"%s\" %s this BGPPeer: %s", s->node,
                why_ignored ? "ignores" : "keeps the last valid version of", error);
}

static void report_unused_hop(
        struct bgp_peer_events *reported, const char *text, const struct bgp_peer_subject *s)
{
        if (!note_problem(&reported->unused_hop, text))
                return;
        log_warn("a default gateway has no BGP session", F_STR("name", s->name), F_STR("reason", text));
        events_record(s->events, &s->object, EVENT_WARNING, "BGPGatewayUnused",
                "node \"%s\" peers with %s, but %s", s->node, s->address, text);
}

/* The first attempts of a healthy session may fail in these ways, while the router clears the previous speaker's
 * session. */
static bool is_usual_at_first(enum bgp_failure_kind kind)
{
        return kind == BGP_FAILURE_CLOSED_AT_ONCE || kind == BGP_FAILURE_NOTIFICATION;
}

static bool is_failing(const struct bgp_session_status *session)
{
        const bool is_excused =
                session->times_established == 0 && is_usual_at_first(session->last_failure.kind);

        return session->failures > (is_excused ? EXCUSED_FAILURES : 0);
}

static void report_failure(
        struct bgp_peer_events *reported, const char *cause, const struct bgp_peer_subject *s)
{
        if (!note_cause(reported, cause))
                return;
        log_warn("BGP session down", F_STR("event", "sessionDown"), F_STR("name", s->name),
                F_STR("peer", s->address), F_STR("error", cause));
        events_record(s->events, &s->object, EVENT_WARNING, "BGPSessionFailed",
                "the session of node \"%s\" with %s is down: %s", s->node, s->address, cause);
}

static void report_established(struct bgp_peer_events *reported, const struct bgp_session_status *session,
        const struct bgp_peer_subject *s)
{
        if (session->times_established == reported->times_established)
                return;
        log_info("BGP session established", F_STR("event", "sessionUp"), F_STR("name", s->name),
                F_STR("peer", s->address), F_UINT("peerASN", session->remote_asn),
                F_UINT("holdTime", session->hold_time_s), F_UINT("restartTime", session->restart_time_s));
        if (reported->n_causes > 0)
                events_record(s->events, &s->object, EVENT_NORMAL, "BGPSessionEstablished",
                        "the session of node \"%s\" with %s is established", s->node, s->address);
        reported->n_causes = 0;
}

static void report_unsent(
        struct bgp_peer_events *reported, const char *cause, const struct bgp_peer_subject *s)
{
        if (!note_problem(&reported->unsent, cause))
                return;
        log_warn("a BGP session cannot carry some routes", F_STR("name", s->name), F_STR("peer", s->address),
                F_STR("error", cause));
        events_record(s->events, &s->object, EVENT_WARNING, "BGPSessionFailed",
                "the session of node \"%s\" with %s cannot carry some routes: %s", s->node, s->address,
                cause);
}

static void report_bfd(
        struct bgp_peer_events *reported, const struct bfd_status *bfd, const struct bgp_peer_subject *s)
{
        const bool is_up = bfd->state == BFD_UP;

        if (is_up != reported->is_bfd_up)
                log_info("a BFD session changed its state", F_STR("name", s->name), F_STR("peer", s->address),
                        F_STR("state", bfd_state_name(bfd->state)));
        reported->is_bfd_up = is_up;
        if (!note_problem(&reported->bfd_problem, bfd->problem))
                return;
        log_warn("a BFD session has a problem", F_STR("name", s->name), F_STR("peer", s->address),
                F_STR("error", bfd->problem));
        events_record(s->events, &s->object, EVENT_WARNING, "BFDSessionFailed",
                "BFD between node \"%s\" and %s: %s", s->node, s->address, bfd->problem);
}

void bgp_peer_events_report(
        struct bgp_peer_events *reported, const struct bgp_peer_state *peer, const struct announcements *to)
{
        const struct bgp_session_status *session = &peer->session;
        const struct object *o = peer->entry->latest;
        char address[IP_TEXT_MAX];
        const struct bgp_peer_subject s = { .node = to->node,
                .name = o->name,
                .address = bgp_peer_state_address(peer, address),
                .events = to->events,
                .object = { "metallb.io/v1beta2", resource_bgp_peers.kind, o->ns, o->name, o->uid } };

        report_config(reported, peer, &s);
        report_unused_hop(reported, peer->unused_hop.text, &s);
        if (session->state == BGP_FSM_ESTABLISHED)
                report_established(reported, session, &s);
        else if (is_failing(session))
                report_failure(reported, session->last_failure.text, &s);
        reported->times_established = session->times_established;
        report_unsent(reported, session->unsent.text, &s);
        report_bfd(reported, &session->bfd, &s);
}
