/* SPDX-License-Identifier: Apache-2.0 */
/* The state changes caused by alive, suspect and dead messages. Pure: no I/O, clock or logging. Source:
 * memberlist's state.go (aliveNode, suspectNode, deadNode, refute).
 *
 * Incarnation numbers order the messages. Only a member itself raises its incarnation, and a message with an
 * older incarnation is ignored. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/swim/swim_internal.h"

/* Minimum time between conflict events. The conflicting messages arrive with every gossip round. */
constexpr int CONFLICT_INTERVAL_MS = 1000;

enum { VSN_PMIN, VSN_PMAX, VSN_PCUR, VSN_DMIN, VSN_DMAX, VSN_DCUR };

static bool bytes_equal(struct memberlist_bytes a, const void *p, size_t n)
{
        return a.n == n && (n == 0 || memcmp(a.p, p, n) == 0);
}

void swim_adjust_health(struct swim *s, int delta)
{
        int max = s->tuning->awareness_max > 0 ? (int)s->tuning->awareness_max - 1 : 0;
        int score = (int)s->health + delta;

        s->health = score < 0 ? 0 : (unsigned)MIN(score, max);
}

void swim_self_changed(struct swim *s)
{
        struct memberlist_msg m;

        s->self->incarnation = s->incarnation;
        m = swim_self_alive_msg(s);
        swim_broadcast(s, s->self, &m);
}

static void refute(struct swim *s, uint32_t accused_incarnation)
{
        /* Nothing is newer than UINT32_MAX. Wrapping around to 0 would also make the members that have not heard
         * the accusation ignore this one. */
        bool can_overtake = accused_incarnation < UINT32_MAX;

        assert(!s->leaving); /* A refutation would replace the queued leave message. */
        s->incarnation++;
        if (can_overtake)
                s->incarnation = MAX(s->incarnation, accused_incarnation + 1);
        s->stats.refutations++;
        swim_adjust_health(s, 1);
        swim_self_changed(s);
        swim_emit(s, SWIM_REFUTED, s->self, 0, nullptr);
}

static void suspicion_drop(struct swim *s, struct swim_node *n)
{
        if (!n->suspect)
                return;
        swim_timer_disarm(s, &n->suspect->timer);
        free(n->suspect);
        n->suspect = nullptr;
}

static void report_conflict(struct swim *s, const struct swim_node *n, const struct swim_addr *claimant)
{
        char text[IP_TEXT_MAX + 64], ip[IP_TEXT_MAX];

        s->stats.conflicts++;
        if (s->conflict_ms && s->now_ms - s->conflict_ms < CONFLICT_INTERVAL_MS)
                return;
        s->conflict_ms = s->now_ms;
        (void)snprintf(text, sizeof(text), "%s port %u also claims the name", ip_format(&claimant->ip, ip),
                claimant->port);
        swim_emit(s, SWIM_CONFLICT, n, 0, text);
}

/* Invalid alive messages are neither stored nor forwarded. Go's memberlist crashes on a short version vector,
 * and rejects every push/pull that contains an empty one. */
static bool alive_is_valid(const struct memberlist_msg *m, struct swim_addr *at)
{
        return m->vsn.n == MEMBERLIST_VSN_LEN && m->vsn.p[VSN_PMIN] != 0 && m->vsn.p[VSN_PMAX] != 0 &&
                m->vsn.p[VSN_PMIN] <= m->vsn.p[VSN_PMAX] && m->meta.n <= MEMBERLIST_META_MAX &&
                m->port != 0 && swim_addr_of(at, m->addr, m->port);
}

/* Applies the alive message @m to @n. */
static void apply_alive(struct swim *s, struct swim_node *n, const struct memberlist_msg *m)
{
        bool same_meta = bytes_equal(m->meta, n->meta, n->n_meta);

        assert(n != s->self);
        if (!same_meta)
                swim_node_set_meta(n, m->meta.p, m->meta.n);
        suspicion_drop(s, n);
        swim_node_set_addr(n, m->addr, m->port);
        memcpy(n->vsn, m->vsn.p, sizeof(n->vsn));
        n->incarnation = m->incarnation;
        swim_broadcast(s, n, m);
        if (n->state != SWIM_ALIVE) {
                bool joined = swim_is_dead_or_left(n);

                swim_node_set_state(s, n, SWIM_ALIVE);
                swim_target_node_changed(s, n, joined);
                if (joined)
                        swim_emit(s, SWIM_JOIN, n, 0, nullptr);
                else if (!same_meta)
                        swim_emit(s, SWIM_UPDATE, n, 0, nullptr);
        } else if (!same_meta) {
                swim_emit(s, SWIM_UPDATE, n, 0, nullptr);
        }
}

static void handle_alive_about_unknown(struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n;

        if (m->incarnation == 0) {
                s->stats.ignored++;
                return;
        }
        n = swim_node_new(s, m);
        if (n)
                apply_alive(s, n, m);
}

static void handle_alive_about_self(struct swim *s, const struct memberlist_msg *m)
{
        const struct swim_node *n = s->self;
        bool is_current = m->incarnation == n->incarnation && bytes_equal(m->meta, n->meta, n->n_meta) &&
                bytes_equal(m->vsn, n->vsn, sizeof(n->vsn));

        if (m->incarnation < n->incarnation || is_current)
                s->stats.ignored++;
        else
                refute(s, m->incarnation);
}

void swim_handle_alive(struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);
        struct swim_addr at;
        bool has_moved;

        if ((n == s->self && s->leaving) || !alive_is_valid(m, &at)) {
                s->stats.ignored++;
                return;
        }
        if (!n) {
                handle_alive_about_unknown(s, m);
                return;
        }
        /* Only a member that has left may return at another address, and then with any incarnation. */
        has_moved = m->port != n->port || !bytes_equal(m->addr, n->addr, n->n_addr);
        if (has_moved && n->state != SWIM_LEFT)
                report_conflict(s, n, &at);
        else if (n == s->self)
                handle_alive_about_self(s, m);
        else if (has_moved || m->incarnation > n->incarnation)
                apply_alive(s, n, m);
        else
                s->stats.ignored++;
}

/* Arms the timer for the end of the suspicion or the next ping to the suspect, whichever comes first. A
 * confirmation (another member's suspect message) can move the end into the past, which would leave the
 * suspect no time to refute, so at least one probe timeout is allowed after a confirmation. */
static void suspicion_arm(struct swim *s, struct swim_suspect_state *suspect, bool confirmed)
{
        uint64_t ends = swim_suspicion_deadline(&suspect->suspicion);

        if (confirmed)
                ends = MAX(ends, s->now_ms + s->tuning->probe_timeout);
        swim_timer_arm(s, &suspect->timer, MIN(ends, suspect->next_ping_ms));
}

void swim_handle_suspect(struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);
        struct swim_suspect_state *suspect;

        if (!n || m->incarnation < n->incarnation) {
                s->stats.ignored++;
                return;
        }
        if (n->suspect) {
                if (swim_suspicion_confirm(&n->suspect->suspicion, swim_hash(s, m->from.p, m->from.n))) {
                        suspicion_arm(s, n->suspect, true);
                        swim_broadcast(s, n, m);
                }
                return;
        }
        if (n->state != SWIM_ALIVE) {
                s->stats.ignored++;
                return;
        }
        if (n == s->self) {
                refute(s, m->incarnation);
                return;
        }
        suspect = xcalloc(1, sizeof(*suspect));
        suspect->timer.kind = SWIM_TIMER_SUSPICION;
        suspect->node = n;
        swim_suspicion_init(
                &suspect->suspicion, s->tuning, s->n_nodes, swim_hash(s, m->from.p, m->from.n), s->now_ms);
        n->suspect = suspect;
        suspect->ping_interval_ms = s->tuning->probe_interval;
        /* If another member raised the suspicion, ping the suspect after a random delay, so that not all
         * members ping it at once. */
        if (!bytes_equal(m->from, s->self->name, s->self->hh.keylen))
                suspect->ping_interval_ms =
                        suspect->suspicion.min_ms / 4 + rng_below(&s->rng, suspect->suspicion.min_ms / 2 + 1);
        suspect->next_ping_ms = s->now_ms + suspect->ping_interval_ms;
        suspicion_arm(s, suspect, false);
        swim_broadcast(s, n, m);
        n->incarnation = m->incarnation;
        swim_node_set_state(s, n, SWIM_SUSPECT);
        s->stats.suspicions++;
        swim_emit(s, SWIM_SUSPECTED, n, 0, nullptr);
}

void swim_suspicion_due(struct swim *s, struct swim_suspect_state *suspect)
{
        struct swim_node *n = suspect->node;

        assert(n->state == SWIM_SUSPECT && n->suspect == suspect);
        if (s->now_ms < swim_suspicion_deadline(&suspect->suspicion)) {
                /* The suspicion has not expired yet. Ping the suspect again, because the suspect message or
                 * its refutation may have been lost. */
                swim_ping_suspect(s, n);
                suspect->ping_interval_ms =
                        MIN(suspect->ping_interval_ms * 2, MAX(suspect->suspicion.min_ms, 1u));
                suspect->next_ping_ms = s->now_ms + suspect->ping_interval_ms;
                suspicion_arm(s, suspect, false);
                return;
        }
        swim_handle_dead(s,
                &(struct memberlist_msg){ .type = MEMBERLIST_MSG_DEAD,
                        .incarnation = n->incarnation,
                        .node = swim_name_of(n),
                        .from = swim_name_of(s->self) });
}

void swim_handle_dead(struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);

        if (!n || m->incarnation < n->incarnation || swim_is_dead_or_left(n)) {
                s->stats.ignored++;
                return;
        }
        if (n == s->self && !s->leaving) {
                refute(s, m->incarnation);
                return;
        }
        suspicion_drop(s, n);
        swim_broadcast(s, n, m);
        n->incarnation = m->incarnation;
        swim_node_set_state(s, n, bytes_equal(m->from, n->name, n->hh.keylen) ? SWIM_LEFT : SWIM_DEAD);
        swim_target_node_changed(s, n, false);
        if (n != s->self)
                swim_emit(s, SWIM_LEAVE, n, 0, nullptr);
}
