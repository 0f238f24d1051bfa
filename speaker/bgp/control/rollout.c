/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rollout.h. The best evidence decides: the report of this node's last speaker, then those of the
 * other speakers, and then how the router answers. A peer of nullptr stands for any. Pure: no I/O, clock or
 * logging. */
#include "speaker/bgp/control/rollout.h"

#include <string.h>

struct bgp_rollout_findings { /* What some reports say about a peer. */
        bool is_incomplete, is_listed, is_connecting;
        bool was_up; /* A session is established, or has ended after the given time. */
        bool has_routes;
};

static struct bgp_rollout_findings search(
        struct bgp_rollout_reports reports, const char *peer, int64_t after_s)
{
        struct bgp_rollout_findings f = {};

        for (size_t i = 0; i < reports.n; i++) {
                f.is_incomplete |= !reports.v[i];
                for (size_t k = 0; reports.v[i] && k < reports.v[i]->n_sessions; k++) {
                        const struct nodereport_session *s = &reports.v[i]->sessions[k];
                        const bool is_wanted = !peer || strcmp(s->peer, peer) == 0;

                        f.is_listed |= is_wanted;
                        f.is_connecting |= is_wanted && s->state == NODEREPORT_SESSION_CONNECTING;
                        f.was_up |= is_wanted &&
                                (s->state == NODEREPORT_SESSION_ESTABLISHED || s->since_s > after_s);
                        f.has_routes |= is_wanted && s->n_prefixes > 0;
                }
        }
        return f;
}

static struct bgp_rollout_findings search_one(const struct nodereport_bgp *report, const char *peer)
{
        return search((struct bgp_rollout_reports){ &report, 1 }, peer, INT64_MAX);
}

/* A speaker that was still waiting for its sessions proves nothing. */
bool bgp_rollout_had_no_session(const struct nodereport_bgp *previous, const char *peer)
{
        const struct bgp_rollout_findings f = search_one(previous, peer);

        return previous && !previous->expects_session && !f.was_up && !f.is_connecting;
}

/* A restart of the speaker continues the wait. */
static int64_t start_of_wait(const struct bgp_rollout *r)
{
        const size_t n = r->previous ? r->previous->n_sessions : 0;
        int64_t start_s = r->started_s;

        for (size_t i = 0; i < n; i++)
                if (r->previous->sessions[i].since_s > 0)
                        start_s = MIN(start_s, r->previous->sessions[i].since_s);
        return start_s;
}

/* A session that has ended during the wait still counts, because its router may only be rebooting. */
static bool older_speakers_may_lose(const struct bgp_rollout *r, const struct bgp_rollout_lack *lack)
{
        const struct bgp_rollout_findings peer = search(r->older, lack->peer, start_of_wait(r));
        const bool any_was_up = search(r->older, nullptr, start_of_wait(r)).was_up;
        const bool was_down = !peer.is_incomplete && (peer.is_listed || !any_was_up);
        const bool is_delivered = lack->serves_another || search(r->updated, nullptr, 0).has_routes;

        if (peer.was_up)
                return true;
        if (was_down)
                return false;
        return lack->has_routes && !(lack->is_silent && is_delivered);
}

bool bgp_rollout_must_pause(const struct bgp_rollout *r, const struct bgp_rollout_lack *lack)
{
        const bool is_harmless =
                lack->peer && (!lack->has_routes || search(r->updated, lack->peer, 0).has_routes);

        if (r->older.n == 0)
                return false;
        if (search_one(r->previous, lack->peer).was_up)
                return true;
        if (bgp_rollout_had_no_session(r->previous, lack->peer))
                return false;
        return !is_harmless && older_speakers_may_lose(r, lack);
}
