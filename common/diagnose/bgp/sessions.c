/* SPDX-License-Identifier: Apache-2.0 */
/* Judges the session of one node with one peer, from the liveness of the speaker and its node report. Pure: no I/O,
 * clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/diagnose/bgp/internal.h"

constexpr int FIRST_REPORT_S = 20; /* A speaker that is older than this and has no report never writes one. */

bool diagnose_bgp_has_speaker(const struct model *m, size_t node)
{
        const struct model_speaker *s = &m->speakers[node];

        return s->pod || s->state || m->tables->nodes[node].has_speaker;
}

const struct nodereport_session *diagnose_bgp_find_session(
        const struct model *m, size_t node, const char *peer)
{
        const struct nodereport *r = m->speakers[node].report;

        return r ? nodereport_find_session(&r->bgp, peer) : nullptr;
}

static bool has_just_started(const struct model *m, const struct model_speaker *s)
{
        int64_t pod_s = s->pod ? s->pod->started_s : 0, state_s = s->state ? s->state->created_s : 0;

        return !s->is_legacy && MAX(pod_s, state_s) > m->snap->now_s - FIRST_REPORT_S;
}

/* Only a node that is up reports that its Pod is not ready. */
static bool is_expected_back(const struct model *m, size_t node)
{
        const struct model_speaker *s = &m->speakers[node];

        if (s->is_restarting)
                return true;
        if (inventory_tables(m->inventory)->nodes[node]->unready)
                return false;
        return s->pod && (!s->pod->ready || s->pod->meta.deleting || has_just_started(m, s));
}

/* @last is the session in the speaker's last report. That report is deleted with the Pod, so it may be
 * nullptr. */
static bool router_may_keep_routes(const struct nodereport_session *last)
{
        if (!last)
                return true;
        if (last->state == NODEREPORT_SESSION_ESTABLISHED)
                return last->restart_time_s > 0;
        return last->state == NODEREPORT_SESSION_CONNECTING;
}

static enum diagnose_bgp_state state_in_report(
        const struct nodereport_bgp *bgp, const struct nodereport_session *session)
{
        if (!bgp->mode)
                return DIAGNOSE_BGP_OFF;
        if (!session)
                return bgp->n_omitted > 0 ? DIAGNOSE_BGP_UNREPORTED : DIAGNOSE_BGP_CONNECTING;
        switch (session->state) {
        case NODEREPORT_SESSION_ESTABLISHED: return DIAGNOSE_BGP_SENT;
        case NODEREPORT_SESSION_CONNECTING: return DIAGNOSE_BGP_CONNECTING;
        default: return DIAGNOSE_BGP_SESSION_DOWN;
        }
}

enum diagnose_bgp_state diagnose_bgp_session_state(const struct model *m, size_t node, const char *peer)
{
        const struct model_speaker *s = &m->speakers[node];
        const struct nodereport_session *session = diagnose_bgp_find_session(m, node, peer);

        if (!m->speakers_known)
                return DIAGNOSE_BGP_UNREPORTED;
        if (!s->alive) {
                bool keeps_routes = is_expected_back(m, node) && router_may_keep_routes(session);

                return keeps_routes ? DIAGNOSE_BGP_RESTARTING : DIAGNOSE_BGP_NO_SPEAKER;
        }
        if (m->all_nodes_unready)
                return DIAGNOSE_BGP_UNREPORTED;
        if (!s->report)
                return has_just_started(m, s) ? DIAGNOSE_BGP_CONNECTING : DIAGNOSE_BGP_UNREPORTED;
        return state_in_report(&s->report->bgp, session);
}

const char *diagnose_bgp_describe_session(const struct model *m, size_t node, const char *peer)
{
        const struct nodereport_session *session = diagnose_bgp_find_session(m, node, peer);
        const struct nodereport *r = m->speakers[node].report;

        switch (diagnose_bgp_session_state(m, node, peer)) {
        case DIAGNOSE_BGP_NO_SPEAKER: return "the speaker is not running";
        case DIAGNOSE_BGP_RESTARTING: return "the speaker is restarting or not ready";
        case DIAGNOSE_BGP_OFF:
                return "the speaker does not speak BGP. Set the chart value speaker.bgp.enabled=true";
        case DIAGNOSE_BGP_UNREPORTED:
                return m->all_nodes_unready ? "no Node is Ready, so the speaker's report may be out of date"
                                            : "the speaker does not report the state of the session";
        case DIAGNOSE_BGP_SESSION_DOWN:
                assert(session);
                return session->error[0] != '\0' ? session->error : "the speaker's log has the cause";
        default: break;
        }
        if (session)
                return "the speaker is connecting";
        if (!r)
                return "the speaker is starting";
        if (r->bgp.n_problems > 0)
                return r->bgp.problems[0];
        return r->bgp.is_starting ? "the speaker is still reading the BGP objects"
                                  : "the speaker has not reported the session yet";
}

/* ---- The list of all sessions ---- */

/* Returns the peer with the settings of @node, or else its latest version, or nullptr. */
static const struct bgppeer *find_peer(const struct model *m, size_t node, const char *name)
{
        const struct bgpconf_entry *entry = bgpconf_find(m->bgp.conf, BGPCONF_PEERS, name);
        const struct bgpconf_node *configured = &m->bgp.nodes[node];

        for (size_t i = 0; i < configured->n_peers; i++)
                if (strcmp(configured->peers[i]->latest->name, name) == 0)
                        return bgppeer_of(configured->peers[i]->active);
        return entry ? bgppeer_of(entry->latest) : nullptr;
}

static const char *configured_address(struct model *m, size_t node, const char *name)
{
        const struct bgppeer *peer = find_peer(m, node, name);
        char text[IP_TEXT_MAX];

        if (!peer)
                return "";
        if (peer->address.family == IP_NONE)
                return peer->interface;
        return bounded_dup(m->arena, ip_format(&peer->address, text));
}

static enum diagnose_level level_of(const struct model *m, enum diagnose_bgp_state state)
{
        switch (state) {
        case DIAGNOSE_BGP_SENT: return DIAGNOSE_OK;
        case DIAGNOSE_BGP_UNREPORTED: return m->all_nodes_unready ? DIAGNOSE_WARNING : DIAGNOSE_NOTE;
        case DIAGNOSE_BGP_SESSION_DOWN: return DIAGNOSE_ERROR;
        default: return DIAGNOSE_WARNING;
        }
}

static struct diagnose_bgp_session *new_session(struct model *m, size_t node, const char *peer)
{
        const struct nodereport_bgp *bgp = model_bgp_report(m, &m->speakers[node]);
        const struct nodereport_session *report = bgp ? nodereport_find_session(bgp, peer) : nullptr;
        struct diagnose_bgp_session *s = arena_calloc(m->arena, 1, sizeof(*s));

        *s = (struct diagnose_bgp_session){ .node = m->speakers[node].node,
                .peer = peer,
                .address = report ? report->address : configured_address(m, node, peer),
                .report = report,
                .level = level_of(m, diagnose_bgp_session_state(m, node, peer)),
                .error = report ? report->error : diagnose_bgp_describe_session(m, node, peer) };
        return s;
}

/* Returns the sorted names of the node's configured and reported peers. Most of them appear twice. */
static struct str_list peer_names(const struct model *m, size_t node, struct arena *a)
{
        const struct bgpconf_node *configured = &m->bgp.nodes[node];
        const struct nodereport_bgp *bgp = model_bgp_report(m, &m->speakers[node]);
        size_t n_reported = bgp ? bgp->n_sessions : 0, n = 0;
        const char **names = arena_calloc(a, configured->n_peers + n_reported + 1, sizeof(*names));

        for (size_t i = 0; i < configured->n_peers; i++)
                names[n++] = configured->peers[i]->latest->name;
        for (size_t i = 0; i < n_reported; i++)
                names[n++] = bgp->sessions[i].peer;
        return (struct str_list){ arena_sort(a, names, n), n };
}

const struct diagnose_bgp_session *diagnose_bgp_sessions(struct model *m)
{
        struct diagnose_bgp_session head = {}, *last = &head;

        for (size_t node = 0; node < m->tables->n_nodes && !bounded_is_full(m->arena); node++) {
                CLEANUP(arena_freep) struct arena *scratch = arena_new(256);
                struct str_list names = peer_names(m, node, scratch);

                if (!diagnose_bgp_has_speaker(m, node))
                        continue;
                for (size_t i = 0; i < names.n; i++) {
                        bool is_repeated = i > 0 && strcmp(names.v[i], names.v[i - 1]) == 0;
                        struct diagnose_bgp_session *s;

                        if (is_repeated)
                                continue;
                        s = new_session(m, node, names.v[i]);
                        last->next = s;
                        last = s;
                }
        }
        return head.next;
}
