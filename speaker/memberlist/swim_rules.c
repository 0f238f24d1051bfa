/* SPDX-License-Identifier: Apache-2.0 */
/* swim_rules - what alive, suspect and dead do to a member. Incarnations decide: only a member raises its own, and a
 * message of an older one is void. Pure. Source: memberlist's state.go (aliveNode, suspectNode, deadNode, refute).
 *
 * Nothing here fails: a message that finds no memory is as if it had been lost, which the protocol survives. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/memberlist/swim_internal.h"

#define CONFLICT_EVERY_MS 1000 /* events of conflicts; the messages come with every gossip */

enum { VSN_PMIN, VSN_PMAX, VSN_PCUR, VSN_DMIN, VSN_DMAX, VSN_DCUR };

static bool bytes_equal(struct gossip_bytes a, const void *p, size_t n)
{
        return a.n == n && (n == 0 || memcmp(a.p, p, n) == 0);
}

void swim_health(struct swim *s, int delta)
{
        int max = s->tuning->awareness_max > 0 ? (int)s->tuning->awareness_max - 1 : 0;
        int now = (int)s->health + delta;

        s->health = (unsigned)(now < 0 ? 0 : now > max ? max : now);
}

void swim_self_changed(struct swim *s)
{
        struct gossip_msg m;

        s->self->incarnation = s->incarnation;
        m = swim_self_msg(s);
        swim_broadcast(s, s->self, &m);
}

static void refute(struct swim *s, uint32_t accused)
{
        s->incarnation++;
        if (accused >= s->incarnation)
                s->incarnation = accused + 1;
        s->counts.refutations++;
        swim_health(s, 1);
        swim_self_changed(s);
        swim_emit(s, SWIM_REFUTED, s->self, 0, NULL);
}

static void suspicion_drop(struct swim *s, struct swim_node *n)
{
        if (!n->accused)
                return;
        swim_disarm(s, &n->accused->timer);
        free(n->accused);
        n->accused = NULL;
}

static void conflict(struct swim *s, const struct swim_node *n, const struct swim_addr *claims)
{
        char text[IP_TEXT_MAX + 64], ip[IP_TEXT_MAX];

        s->counts.conflicts++;
        if (s->conflict_ms && s->now_ms - s->conflict_ms < CONFLICT_EVERY_MS)
                return;
        s->conflict_ms = s->now_ms;
        (void)snprintf(text, sizeof(text), "%s port %u claims the name as well", ip_format(&claims->ip, ip),
                claims->port);
        swim_emit(s, SWIM_CONFLICT, n, 0, text);
}

/* memberlist crashes on shorter vectors and refuses every push/pull over the empty one: neither is kept nor passed on. */
static bool alive_is_sane(const struct gossip_msg *m, struct swim_addr *at)
{
        return m->vsn.n == GOSSIP_VSN_LEN && m->vsn.p[VSN_PMIN] != 0 && m->vsn.p[VSN_PMAX] != 0 &&
                m->vsn.p[VSN_PMIN] <= m->vsn.p[VSN_PMAX] && m->meta.n <= GOSSIP_META_MAX && m->port != 0 &&
                swim_addr_of(at, m->addr, m->port);
}

/* Copies what @m says. False: no memory, nothing changed. */
static bool alive_take(struct swim *s, struct swim_node *n, const struct gossip_msg *m)
{
        bool same_meta = bytes_equal(m->meta, n->meta, n->n_meta);

        if (!same_meta && swim_node_set_meta(n, m->meta.p, m->meta.n) < 0)
                return false;
        suspicion_drop(s, n);
        swim_node_set_addr(n, m->addr, m->port);
        memcpy(n->vsn, m->vsn.p, sizeof(n->vsn));
        n->incarnation = m->incarnation;
        swim_broadcast(s, n, m);
        if (n->state != SWIM_ALIVE) {
                bool joined = swim_is_gone(n);

                swim_node_set_state(s, n, SWIM_ALIVE);
                swim_watch_known(s, n, joined);
                if (joined)
                        swim_emit(s, SWIM_JOIN, n, 0, NULL);
                else if (!same_meta)
                        swim_emit(s, SWIM_UPDATE, n, 0, NULL);
        } else if (!same_meta) {
                swim_emit(s, SWIM_UPDATE, n, 0, NULL);
        }
        return true;
}

void swim_alive(struct swim *s, const struct gossip_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);
        bool created = false, override = false;
        struct swim_addr at;

        if ((n == s->self && s->leaving) || !alive_is_sane(m, &at)) {
                s->counts.ignored++;
                return;
        }
        if (!n) {
                if (m->incarnation == 0) {
                        s->counts.ignored++;
                        return;
                }
                n = swim_node_new(s, m);
                if (!n)
                        return;
                created = true;
        } else if (m->port != n->port || !bytes_equal(m->addr, n->addr, n->n_addr)) {
                if (n->state != SWIM_LEFT) {
                        conflict(s, n, &at);
                        return;
                }
                override = true;
        }
        if (n == s->self) {
                bool echo = m->incarnation == n->incarnation && bytes_equal(m->meta, n->meta, n->n_meta) &&
                        bytes_equal(m->vsn, n->vsn, sizeof(n->vsn));

                if (m->incarnation < n->incarnation || echo)
                        s->counts.ignored++;
                else
                        refute(s, m->incarnation);
                return;
        }
        if (m->incarnation <= n->incarnation && !override) {
                s->counts.ignored++;
                return;
        }
        if (!alive_take(s, n, m) && created)
                swim_node_drop(s, n);
}

/* Until the time is over, or until it is asked again. A confirmation may put the end into the past, where the accused could
 * not answer it any more: it is given the time of one ping then. */
static void suspicion_arm(struct swim *s, struct swim_accused *a, bool confirmed)
{
        uint64_t ends = swim_suspicion_ends(&a->s);

        if (confirmed)
                ends = MAX(ends, s->now_ms + s->tuning->probe_timeout);
        swim_arm(s, &a->timer, MIN(ends, a->ask_ms));
}

void swim_suspect(struct swim *s, const struct gossip_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);
        struct swim_accused *a;

        if (!n || m->incarnation < n->incarnation) {
                s->counts.ignored++;
                return;
        }
        if (n->accused) {
                if (swim_suspicion_confirm(&n->accused->s, swim_hash(s, m->from.p, m->from.n))) {
                        suspicion_arm(s, n->accused, true);
                        swim_broadcast(s, n, m);
                }
                return;
        }
        if (n->state != SWIM_ALIVE) {
                s->counts.ignored++;
                return;
        }
        if (n == s->self) {
                refute(s, m->incarnation);
                return;
        }
        a = calloc(1, sizeof(*a));
        if (!a)
                return;
        a->timer.kind = TIMER_SUSPICION;
        a->of = n;
        swim_suspicion_init(&a->s, s->tuning, s->n_nodes, swim_hash(s, m->from.p, m->from.n), s->now_ms);
        n->accused = a;
        a->gap_ms = s->tuning->probe_interval;
        if (!bytes_equal(
                    m->from, s->self->name, s->self->hh.keylen)) /* later, and not all at the same time */
                a->gap_ms = a->s.min_ms / 4 + rng_below(&s->rng, a->s.min_ms / 2 + 1);
        a->ask_ms = s->now_ms + a->gap_ms;
        suspicion_arm(s, a, false);
        swim_broadcast(s, n, m);
        n->incarnation = m->incarnation;
        swim_node_set_state(s, n, SWIM_SUSPECT);
        s->counts.suspicions++;
        swim_emit(s, SWIM_SUSPECTED, n, 0, NULL);
}

void swim_suspicion_expired(struct swim *s, struct swim_accused *a)
{
        struct swim_node *n = a->of;

        if (s->now_ms < swim_suspicion_ends(&a->s)) { /* what we sent may have been lost, as may its answer */
                swim_ask_suspect(s, n);
                a->gap_ms = MIN(a->gap_ms * 2, MAX(a->s.min_ms, 1u));
                a->ask_ms = s->now_ms + a->gap_ms;
                suspicion_arm(s, a, false);
                return;
        }
        swim_dead(s,
                &(struct gossip_msg){ .type = GOSSIP_DEAD,
                        .incarnation = n->incarnation,
                        .node = swim_name_of(n),
                        .from = swim_name_of(s->self) });
}

void swim_dead(struct swim *s, const struct gossip_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);

        if (!n || m->incarnation < n->incarnation || swim_is_gone(n)) {
                s->counts.ignored++;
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
        swim_watch_known(s, n, false);
        if (n != s->self)
                swim_emit(s, SWIM_LEAVE, n, 0, NULL);
}
