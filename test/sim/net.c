/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's network, and the heap of node wake-up times. Packets in flight are kept in a timing wheel
 * with one slot per millisecond. A TCP connection is modelled as one request packet and one response packet. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/sim/internal.h"

bool sim_is_running(const struct sim *s, unsigned k)
{
        return s->nodes[k].swim && !s->nodes[k].paused;
}

bool sim_reaches(const struct sim *s, unsigned from, unsigned to, bool stream)
{
        const struct sim_layer *l = s->conf.layer;

        if (l && l->reaches && (!l->reaches(s, from, to) || (stream && !l->reaches(s, to, from))))
                return false;
        for (size_t i = 0; i < SIM_CUTS; i++) {
                const struct sim_cut *c = &s->cuts[i];

                /* A stream needs both directions, so a one-way cut blocks it too. */
                if (c->on && (stream ? c->streams : c->datagrams) && c->in_a[from] != c->in_a[to] &&
                        (c->both_ways || c->in_a[from] || stream))
                        return false;
        }
        return true;
}

static unsigned latency(const struct sim *s, unsigned from, unsigned to)
{
        return (from < s->conf.n ? s->nodes[from].latency_ms : 0) +
                (to < s->conf.n ? s->nodes[to].latency_ms : 0);
}

static uint64_t delay(struct sim *s)
{
        uint64_t ms = s->delay_min + rng_below(&s->rng, s->delay_max - s->delay_min + 1);

        if (rng_below(&s->rng, 1000) < s->late)
                ms += rng_below(&s->rng, s->delay_late + 1);
        return MIN(ms, SIM_WHEEL - 1);
}

static void enqueue_packet(struct sim *s, struct sim_packet *p, uint64_t ms)
{
        size_t slot = (s->now_ms + MIN(ms, SIM_WHEEL - 1)) % SIM_WHEEL;

        p->next = nullptr;
        *s->wheel_end[slot] = p;
        s->wheel_end[slot] = &p->next;
        s->n_in_flight++;
}

static struct sim_packet *packet_new(
        struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, const void *bytes, size_t n)
{
        struct sim_packet *p = xmalloc(sizeof(*p) + n);

        p->kind = kind;
        p->from = from;
        p->to = to;
        p->to_generation = s->nodes[to].generation;
        p->n = n;
        p->seq = 0;
        if (n > 0)
                memcpy(p->bytes, bytes, n);
        return p;
}

void sim_send_datagram(struct sim *s, unsigned from, unsigned to, const void *bytes, size_t n)
{
        unsigned copies = rng_below(&s->rng, 1000) < s->duplicate ? 2 : 1;

        s->n_packets++;
        if (s->forming || !sim_reaches(s, from, to, false))
                return;
        for (unsigned i = 0; i < copies; i++)
                if (rng_below(&s->rng, 1000) >= s->loss)
                        enqueue_packet(s, packet_new(s, SIM_DATAGRAM, from, to, bytes, n),
                                delay(s) + latency(s, from, to));
}

/* Packet loss delays a stream instead of dropping it, as a TCP retransmission would. */
static uint64_t stream_delay(struct sim *s)
{
        return delay(s) + (rng_below(&s->rng, 1000) < 3 * s->loss ? 200 : 0);
}

void sim_send_stream(struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, uint32_t seq,
        const void *bytes, size_t n)
{
        struct sim_packet *p;

        if (s->forming || !sim_reaches(s, from, to, true))
                return;
        p = packet_new(s, kind, from, to, bytes, n);
        p->seq = seq;
        enqueue_packet(s, p,
                kind == SIM_PUSH_PULL_REPLY || kind == SIM_TCP_ACK
                        ? stream_delay(s) + latency(s, from, to)
                        : 2 * delay(s) + stream_delay(s) + 3 * latency(s, from, to));
}

int sim_transit_ms(struct sim *s, unsigned from, unsigned to)
{
        return s->loss && rng_below(&s->rng, 1000) < s->loss ? -1 : (int)(delay(s) + latency(s, from, to));
}

void sim_send_frame(struct sim *s, unsigned from, unsigned to, const void *bytes, size_t n, unsigned delay_ms)
{
        if (s->nodes[to].layer && !s->forming)
                enqueue_packet(s, packet_new(s, SIM_FRAME, from, to, bytes, n), delay_ms);
}

int sim_cut(struct sim *s, const bool *in_a, bool both_ways, bool datagrams, bool streams)
{
        for (int i = 0; i < SIM_CUTS; i++) {
                struct sim_cut *c = &s->cuts[i];

                if (c->on)
                        continue;
                free(c->in_a);
                *c = (struct sim_cut){ .on = true,
                        .both_ways = both_ways,
                        .datagrams = datagrams,
                        .streams = streams,
                        .in_a = xcalloc(s->conf.n, sizeof(bool)) };
                memcpy(c->in_a, in_a, s->conf.n * sizeof(bool));
                s->net_ms = s->now_ms;
                return i;
        }
        return -1;
}

void sim_heal(struct sim *s, int cut)
{
        s->cuts[cut].on = false;
        s->net_ms = s->now_ms;
}

/* ---- Scheduling of node wake-ups ---- */

static void heap_put(struct sim *s, size_t at, struct sim_node *n)
{
        s->heap[at] = n;
        n->heap_at = at;
}

void sim_set_wake_time(struct sim *s, struct sim_node *n, uint64_t at_ms)
{
        size_t at = n->heap_at;

        n->wake_ms = at_ms;
        while (at > 0 && s->heap[(at - 1) / 2]->wake_ms > at_ms) {
                heap_put(s, at, s->heap[(at - 1) / 2]);
                at = (at - 1) / 2;
        }
        for (;;) {
                size_t child = 2 * at + 1;

                if (child + 1 < s->n_heap && s->heap[child + 1]->wake_ms < s->heap[child]->wake_ms)
                        child++;
                if (child >= s->n_heap || s->heap[child]->wake_ms >= at_ms)
                        break;
                heap_put(s, at, s->heap[child]);
                at = child;
        }
        heap_put(s, at, n);
}
