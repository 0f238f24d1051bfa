/* SPDX-License-Identifier: Apache-2.0 */
/* In-flight pings and their outcomes: the periodic probe of one member per interval, and pings relayed for
 * other members. Pure: no I/O, clock or logging. Source: memberlist's state.go (probeNode) and net.go
 * (handleIndirectPing).
 *
 * Each ping is stored in a table by sequence number and has one timer. A probe's timer fires twice: when the
 * direct ack is overdue, and when the probe ends. */
#include <stdlib.h>

#include "speaker/memberlist/swim_internal.h"

#define VSN_PMAX       1
#define PMAX_STREAM    3 /* lowest maximum protocol version that supports TCP pings */
#define PMAX_NACK      4
#define PMAX_CRC       5
#define ASK_OTHERS_MAX 16

static struct swim_ping **slot_of(struct swim *s, uint32_t seq)
{
        return &s->pings[seq % SWIM_PINGS_SLOTS];
}

struct swim_ping *swim_ping_find(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = *slot_of(s, seq);

        while (p && p->seq != seq)
                p = p->next;
        return p;
}

struct swim_ping *swim_ping_new(struct swim *s, enum swim_ping_kind kind, uint64_t due_ms)
{
        struct swim_ping *p = calloc(1, sizeof(*p)), **slot;

        if (!p)
                return NULL;
        p->kind = (uint8_t)kind;
        p->seq = ++s->seq;
        p->sent_ms = s->now_ms;
        p->timer.kind = TIMER_PING;
        slot = slot_of(s, p->seq);
        p->next = *slot;
        *slot = p;
        swim_arm(s, &p->timer, due_ms);
        return p;
}

void swim_ping_drop(struct swim *s, struct swim_ping *p)
{
        struct swim_ping **at = slot_of(s, p->seq);

        while (*at != p)
                at = &(*at)->next;
        *at = p->next;
        swim_disarm(s, &p->timer);
        if (p->of)
                p->of->refs--;
        if (p->kind == PING_RELAY)
                s->n_relays--;
        if (s->probing == p)
                s->probing = NULL;
        free(p);
}

static bool at_of(const struct swim_node *n, struct swim_addr *ret)
{
        return swim_addr_of(ret, (struct gossip_bytes){ n->addr, n->n_addr }, n->port);
}

/* ---- Probes ---- */

void swim_probe(struct swim *s, struct swim_node *n, bool by_turn)
{
        const struct tuning *t = s->tuning;
        uint64_t ends = s->now_ms + (uint64_t)t->probe_interval * (s->health + 1);
        struct swim_ping *p = swim_ping_new(s, PING_PROBE, MIN(s->now_ms + t->probe_timeout, ends));
        struct gossip_msg ping, suspect;
        struct swim_addr at;

        if (!p)
                return;
        p->of = n;
        n->refs++;
        p->ends_ms = ends;
        p->by_turn = by_turn;
        if (by_turn)
                s->probing = p;
        s->counts.probes++;
        if (!at_of(n, &at))
                return;
        ping = swim_ping_msg(s, p->seq, swim_name_of(n));
        if (n->state != SWIM_SUSPECT) {
                swim_send(s, &at, &ping, true);
                return;
        }
        /* Include the suspect message, so that the member can refute at once. */
        suspect = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        swim_send_pair(s, &at, &ping, &suspect, n->vsn[VSN_PMAX] >= PMAX_CRC);
}

/* The ping is not tracked, because only a refutation ends a suspicion; an ack does not. */
void swim_ask_suspect(struct swim *s, const struct swim_node *n)
{
        struct gossip_msg ping = swim_ping_msg(s, ++s->seq, swim_name_of(n));
        struct gossip_msg suspect = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        struct swim_addr at;

        if (at_of(n, &at))
                swim_send_pair(s, &at, &ping, &suspect, n->vsn[VSN_PMAX] >= PMAX_CRC);
}

static struct swim_node *next_in_turn(struct swim *s)
{
        for (size_t looked = 0; looked < 2 * s->n_nodes; looked++) {
                struct swim_node *n;

                if (s->probe_index >= s->n_nodes) {
                        swim_nodes_reap(s);
                        swim_nodes_shuffle(s);
                        s->probe_index = 0;
                }
                n = s->nodes[s->probe_index++];
                if (n != s->self && !swim_is_gone(n))
                        return n;
        }
        return NULL;
}

/* Starts the next periodic probe. If the previous probe is still in flight, the next one is deferred until it
 * ends. At most one probe is deferred. */
void swim_probe_due(struct swim *s)
{
        struct swim_node *n;

        swim_arm(s, &s->probe_timer, s->now_ms + s->tuning->probe_interval);
        if (s->probing) {
                s->probe_held = true;
                return;
        }
        n = next_in_turn(s);
        if (n)
                swim_probe(s, n, true);
}

static void probe_end(struct swim *s, struct swim_ping *p, int health)
{
        bool by_turn = p->by_turn;

        if (by_turn)
                swim_health(s, health);
        swim_ping_drop(s, p);
        if (by_turn && s->probe_held) {
                s->probe_held = false;
                swim_probe_due(s);
        }
}

unsigned swim_ask_others(struct swim *s, const struct swim_node *n, uint32_t seq)
{
        struct swim_node *via[ASK_OTHERS_MAX];
        size_t n_via =
                swim_nodes_pick(s, MIN(s->tuning->indirect_checks, ASK_OTHERS_MAX), swim_is_alive, n, via);
        unsigned nacks = 0;

        for (size_t i = 0; i < n_via; i++) {
                struct gossip_msg ask = swim_ping_msg(s, seq, swim_name_of(n));
                struct swim_addr at;

                ask.type = GOSSIP_INDIRECT_PING;
                ask.addr = (struct gossip_bytes){ n->addr, n->n_addr };
                ask.port = n->port;
                ask.nack = via[i]->vsn[VSN_PMAX] >= PMAX_NACK;
                nacks += ask.nack;
                if (at_of(via[i], &at))
                        swim_send(s, &at, &ask, true);
        }
        return nacks;
}

static void probe_due(struct swim *s, struct swim_ping *p)
{
        struct swim_node *n = p->of;
        struct swim_addr at;

        if (!p->asked_others && s->now_ms < p->ends_ms) {
                p->asked_others = true;
                swim_arm(s, &p->timer, p->ends_ms);
                p->nacks_due = swim_ask_others(s, n, p->seq);
                if (!s->tuning->no_tcp_pings && n->vsn[VSN_PMAX] >= PMAX_STREAM && at_of(n, &at))
                        s->conf.stream_ping(
                                s->conf.ctx, &at, n->name, p->seq, (uint32_t)(p->ends_ms - s->now_ms));
                return;
        }
        if (p->stream_ok) { /* The member is alive, although no datagram got through. */
                probe_end(s, p, -1);
                return;
        }
        s->counts.probe_failures++;
        /* Suspect the member. Each missing nack also worsens the local health score, because it suggests a
         * local problem. */
        swim_suspect(s,
                &(struct gossip_msg){ .type = GOSSIP_SUSPECT,
                        .incarnation = n->incarnation,
                        .node = swim_name_of(n),
                        .from = swim_name_of(s->self) });
        probe_end(s, p, p->nacks_due > 0 ? (int)(p->nacks_due - MIN(p->nacks, p->nacks_due)) : 1);
}

/* ---- Pings relayed for other members ---- */

void swim_relay(struct swim *s, const struct swim_addr *from, const struct gossip_msg *m)
{
        struct swim_addr target, asker = *from;
        struct gossip_msg ping;
        struct swim_ping *p;

        if (!swim_addr_of(&target, m->addr, m->port ? m->port : s->self->port) ||
                s->n_relays >= SWIM_RELAYS_MAX) {
                s->counts.ignored++;
                return;
        }
        if (m->source_addr.n > 0 && m->source_port != 0)
                /* If the source address is invalid, reply to the datagram's sender. */
                (void)swim_addr_of(&asker, m->source_addr, m->source_port);
        p = swim_ping_new(s, PING_RELAY, s->now_ms + s->tuning->probe_timeout);
        if (!p)
                return;
        s->n_relays++;
        p->asker = asker;
        p->asker_seq = m->seq;
        p->nack = m->nack;
        ping = swim_ping_msg(s, p->seq, m->node);
        swim_send(s, &target, &ping, true);
}

static void relay_end(struct swim *s, struct swim_ping *p, enum gossip_type type)
{
        struct gossip_msg m = { .type = type, .seq = p->asker_seq };
        struct swim_addr asker = p->asker;

        swim_ping_drop(s, p);
        swim_send(s, &asker, &m, true);
}

/* ---- Acks, nacks and timeouts ---- */

void swim_ping_due(struct swim *s, struct swim_ping *p)
{
        switch ((enum swim_ping_kind)p->kind) {
        case PING_PROBE: probe_due(s, p); break;
        case PING_RELAY:
                if (p->nack)
                        relay_end(s, p, GOSSIP_NACK);
                else
                        swim_ping_drop(s, p);
                break;
        case PING_WATCH:
        case PING_WATCH_VIA: swim_watch_missed(s, p); break;
        }
}

void swim_ack(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = swim_ping_find(s, seq);

        if (!p) {
                s->counts.ignored++;
                return;
        }
        s->counts.acks++;
        switch ((enum swim_ping_kind)p->kind) {
        case PING_PROBE: probe_end(s, p, -1); break;
        case PING_RELAY: relay_end(s, p, GOSSIP_ACK); break;
        case PING_WATCH:
        case PING_WATCH_VIA: swim_watch_acked(s, p); break;
        }
}

void swim_nack(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = swim_ping_find(s, seq);

        s->counts.nacks += p != NULL;
        if (p)
                p->nacks++;
}
