/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peer_state.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/status/peer_state.h"

const struct bgppeer *bgp_peer_state_spec(const struct bgp_peer_state *p)
{
        return bgppeer_of(p->entry->active ? p->entry->active : p->entry->latest);
}

bool bgp_peer_state_has_address(const struct bgp_peer_state *p)
{
        const struct bgppeer *spec = bgp_peer_state_spec(p);

        return spec->address.family != IP_NONE && spec->interface[0] == '\0';
}

const char *bgp_peer_state_address(const struct bgp_peer_state *p, char text[static IP_TEXT_MAX])
{
        const struct bgppeer *spec = bgp_peer_state_spec(p);

        return bgp_peer_state_has_address(p) ? ip_format(&spec->address, text) : spec->interface;
}

const char *bgp_peer_state_why_ignored(const struct bgp_peer_state *p)
{
        if (!p->entry->active)
                return p->entry->error;
        return p->refusal.text[0] != '\0' ? p->refusal.text : nullptr;
}

static enum nodereport_session_state state_of(const struct bgp_peer_state *p)
{
        if (bgp_peer_state_why_ignored(p))
                return NODEREPORT_SESSION_IGNORED;
        if (p->session.state == BGP_FSM_ESTABLISHED)
                return NODEREPORT_SESSION_ESTABLISHED;
        return p->session.failures > 0 ? NODEREPORT_SESSION_DOWN : NODEREPORT_SESSION_CONNECTING;
}

static enum nodereport_bfd bfd_of(const struct bgp_session_status *s)
{
        if (!s->has_bfd)
                return NODEREPORT_BFD_OFF;
        return s->bfd.state == BFD_UP ? NODEREPORT_BFD_UP : NODEREPORT_BFD_DOWN;
}

/* Returns 0 if the router has no timer for the session. */
static uint32_t detection_ms_of(const struct bgp_session_status *s)
{
        const uint32_t hold_ms = 1000u * s->hold_time_s, bfd_ms = s->bfd.remote_detection_ms;

        if (s->state != BGP_FSM_ESTABLISHED)
                return 0;
        if (hold_ms == 0)
                return bfd_ms;
        return bfd_ms == 0 ? hold_ms : MIN(hold_ms, bfd_ms);
}

static void add_clause(struct buf *b, const char *clause)
{
        if (clause[0] != '\0')
                buf_addf(b, "%s%s", b->len > 0 ? "; " : "", clause);
}

static const char *warning_of(const struct bgp_peer_state *p, struct arena *a)
{
        CLEANUP(buf_fini) struct buf b = {};
        const bool is_outdated = p->entry->active && p->entry->error;

        if (is_outdated)
                buf_addf(&b, "the last valid version of the BGPPeer applies: %s", p->entry->error);
        add_clause(&b, p->unused_hop.text);
        add_clause(&b, p->session.unsent.text);
        add_clause(&b, p->session.bfd.problem);
        if (p->entry->warning)
                add_clause(&b, p->entry->warning);
        return arena_dup(a, buf_str(&b));
}

struct nodereport_session bgp_peer_state_report(
        const struct bgp_peer_state *p, int64_t since_s, struct arena *a)
{
        const struct bgp_session_status *s = &p->session;
        const char *why_ignored = bgp_peer_state_why_ignored(p);
        char address[IP_TEXT_MAX];

        return (struct nodereport_session){ .peer = arena_dup(a, p->entry->latest->name),
                .address = arena_dup(a, bgp_peer_state_address(p, address)),
                .state = state_of(p),
                .since_s = since_s,
                .has_ipv4 = s->families & BGP_AFI_IPV4,
                .has_ipv6 = s->families & BGP_AFI_IPV6,
                .n_prefixes = s->prefixes_sent,
                .restart_time_s = s->restart_time_s,
                .detection_ms = detection_ms_of(s),
                .has_no_detection = s->state == BGP_FSM_ESTABLISHED && detection_ms_of(s) == 0,
                .bfd = bfd_of(s),
                .error = arena_dup(a, why_ignored ? why_ignored : s->last_failure.text),
                .warning = warning_of(p, a) };
}
