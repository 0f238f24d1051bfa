/* SPDX-License-Identifier: Apache-2.0 */
/* The periodic probe of one member per interval, and pings relayed for other members. Pure: no I/O, clock or
 * logging. Source: memberlist's state.go (probeNode) and net.go (handleIndirectPing).
 *
 * A probe's timer fires twice: when the direct ack is overdue, and when the probe ends. */
#include "speaker/layer2/memberlist/swim/swim_internal.h"

constexpr int VSN_PMAX = 1;
/* A member supports TCP pings if its maximum protocol version is at least this. */
constexpr int PMAX_STREAM = 3;
constexpr int PMAX_CRC = 5;

/* ---- Probes ---- */

void swim_probe(struct swim *s, struct swim_node *n, bool periodic)
{
        const struct tuning *t = s->tuning;
        uint64_t ends = s->now_ms + (uint64_t)t->probe_interval * (s->health + 1);
        struct swim_ping *p = swim_ping_new(s, SWIM_PING_PROBE, MIN(s->now_ms + t->probe_timeout, ends));
        struct memberlist_msg ping, suspect;
        struct swim_addr addr;

        assert(n != s->self);
        assert(!periodic || !s->periodic_probe);
        p->node = n;
        n->refs++;
        p->ends_ms = ends;
        p->periodic = periodic;
        if (periodic)
                s->periodic_probe = p;
        s->stats.probes++;
        if (!swim_node_addr(n, &addr))
                return;
        ping = swim_ping_msg(s, p->seq, swim_name_of(n));
        if (n->state != SWIM_SUSPECT) {
                swim_send(s, &addr, &ping, true);
                return;
        }
        /* Include the suspect message, so that the member can refute at once. */
        suspect = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        swim_send_pair(s, &addr, &ping, &suspect, n->vsn[VSN_PMAX] >= PMAX_CRC);
}

static struct swim_node *next_probe_target(struct swim *s)
{
        for (size_t scanned = 0; scanned < 2 * s->n_nodes; scanned++) {
                struct swim_node *n;

                if (s->probe_index >= s->n_nodes) {
                        swim_nodes_reap(s);
                        swim_nodes_shuffle(s);
                        s->probe_index = 0;
                }
                n = s->nodes[s->probe_index++];
                if (n != s->self && !swim_is_dead_or_left(n))
                        return n;
        }
        return nullptr;
}

/* Starts the next periodic probe. If the previous probe is still in flight, the next one is deferred until it
 * ends. At most one probe is deferred. */
void swim_probe_due(struct swim *s)
{
        struct swim_node *n;

        swim_timer_arm(s, &s->probe_timer, s->now_ms + s->tuning->probe_interval);
        if (s->periodic_probe) {
                s->probe_deferred = true;
                return;
        }
        n = next_probe_target(s);
        if (n)
                swim_probe(s, n, true);
}

void swim_probe_end(struct swim *s, struct swim_ping *p, int health_delta)
{
        bool periodic = p->periodic;

        if (periodic)
                swim_adjust_health(s, health_delta);
        swim_ping_drop(s, p);
        if (periodic && s->probe_deferred) {
                s->probe_deferred = false;
                swim_probe_due(s);
        }
}

void swim_probe_timeout(struct swim *s, struct swim_ping *p)
{
        struct swim_node *n = p->node;
        struct swim_addr addr;

        assert(p->kind == SWIM_PING_PROBE && n->refs > 0);
        if (!p->indirect_sent && s->now_ms < p->ends_ms) {
                p->indirect_sent = true;
                swim_timer_arm(s, &p->timer, p->ends_ms);
                p->nacks_expected = swim_send_indirect_pings(s, n, p->seq);
                if (!s->tuning->no_tcp_pings && n->vsn[VSN_PMAX] >= PMAX_STREAM && swim_node_addr(n, &addr))
                        s->conf.stream_ping(
                                s->conf.ctx, &addr, n->name, p->seq, (uint32_t)(p->ends_ms - s->now_ms));
                return;
        }
        if (p->stream_acked) { /* The member is alive, although no datagram got through. */
                swim_probe_end(s, p, -1);
                return;
        }
        s->stats.probe_failures++;
        /* Suspect the member. Each missing nack also worsens the local health score (see swim_stats.health),
         * because it suggests a local problem. */
        swim_handle_suspect(s,
                &(struct memberlist_msg){ .type = MEMBERLIST_MSG_SUSPECT,
                        .incarnation = n->incarnation,
                        .node = swim_name_of(n),
                        .from = swim_name_of(s->self) });
        swim_probe_end(s, p,
                p->nacks_expected > 0 ? (int)(p->nacks_expected - MIN(p->nacks, p->nacks_expected)) : 1);
}

/* ---- Pings relayed for other members ---- */

void swim_handle_indirect_ping(struct swim *s, const struct swim_addr *from, const struct memberlist_msg *m)
{
        struct swim_addr target, requester = *from;
        struct memberlist_msg ping;
        struct swim_ping *p;

        if (!swim_addr_of(&target, m->addr, m->port ? m->port : s->self->port) ||
                s->n_relays >= SWIM_RELAYS_MAX) {
                s->stats.ignored++;
                return;
        }
        if (m->source_addr.n > 0 && m->source_port != 0)
                /* If the source address in the message is invalid, reply to the datagram's sender. */
                (void)swim_addr_of(&requester, m->source_addr, m->source_port);
        p = swim_ping_new(s, SWIM_PING_RELAY, s->now_ms + s->tuning->probe_timeout);
        s->n_relays++;
        p->requester = requester;
        p->requester_seq = m->seq;
        p->nack_requested = m->nack;
        ping = swim_ping_msg(s, p->seq, m->node);
        swim_send(s, &target, &ping, true);
}

void swim_relay_end(struct swim *s, struct swim_ping *p, enum memberlist_msg_type type)
{
        struct memberlist_msg m = { .type = type, .seq = p->requester_seq };
        struct swim_addr requester = p->requester;

        swim_ping_drop(s, p);
        swim_send(s, &requester, &m, true);
}
