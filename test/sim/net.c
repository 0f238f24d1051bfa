/* SPDX-License-Identifier: Apache-2.0 */
/* The simulator's virtual clock and network. Packets in flight are kept in a timing wheel with one slot per
 * millisecond. A TCP connection is modelled as one request packet and one response packet. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/sim/internal.h"

void *sim_alloc(size_t n, size_t size)
{
        void *p = calloc(n ? n : 1, size);

        if (!p) {
                fputs("sim: no memory\n", stderr);
                exit(2);
        }
        return p;
}

bool sim_is_running(const struct sim *s, unsigned k)
{
        return s->nodes[k].swim && !s->nodes[k].paused;
}

bool sim_reaches(const struct sim *s, unsigned from, unsigned to, bool stream)
{
        for (size_t i = 0; i < SIM_CUTS; i++) {
                const struct sim_cut *c = &s->cuts[i];

                /* A stream needs both directions, so a one-way cut blocks it too. */
                if (c->on && (stream ? c->streams : c->datagrams) && c->in_a[from] != c->in_a[to] &&
                        (c->both_ways || c->in_a[from] || stream))
                        return false;
        }
        return true;
}

static bool lan_reaches(const struct sim *s, unsigned from, unsigned to)
{
        for (size_t i = 0; i < SIM_CUTS; i++) {
                const struct sim_cut *c = &s->cuts[i];

                if (c->on && c->lan && c->in_a[from] != c->in_a[to] && (c->both_ways || c->in_a[from]))
                        return false;
        }
        return true;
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

        p->next = NULL;
        *s->wheel_end[slot] = p;
        s->wheel_end[slot] = &p->next;
        s->n_in_flight++;
}

static struct sim_packet *packet_new(
        struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, const void *bytes, size_t n)
{
        struct sim_packet *p = malloc(sizeof(*p) + n);

        if (!p)
                sim_alloc(SIZE_MAX, 1);
        p->kind = kind;
        p->from = from;
        p->to = to;
        p->to_generation = s->nodes[to].generation;
        p->from_generation = s->nodes[from].generation;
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
                        enqueue_packet(s, packet_new(s, SIM_DATAGRAM, from, to, bytes, n), delay(s));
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
                kind == SIM_PUSH_PULL_REPLY || kind == SIM_TCP_ACK ? stream_delay(s)
                                                                   : 2 * delay(s) + stream_delay(s));
}

void sim_lan_send(struct sim *s, unsigned from, int to, const void *bytes, size_t n)
{
        for (unsigned k = 0; k < s->conf.n; k++)
                if (k != from && (to < 0 || k == (unsigned)to) && s->nodes[k].layer &&
                        lan_reaches(s, from, k) && rng_below(&s->rng, 1000) >= s->loss)
                        enqueue_packet(s, packet_new(s, SIM_FRAME, from, k, bytes, n),
                                s->delay_min + rng_below(&s->rng, s->delay_max - s->delay_min + 1));
}

int sim_cut(struct sim *s, const bool *in_a, bool both_ways, bool datagrams, bool streams, bool lan)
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
                        .lan = lan,
                        .in_a = sim_alloc(s->conf.n, sizeof(bool)) };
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

/* ---- Packet arrival ---- */

static void arrive(struct sim *s, struct sim_packet *p)
{
        struct sim_node *n = &s->nodes[p->to];
        bool is_response = p->kind == SIM_PUSH_PULL_REPLY || p->kind == SIM_TCP_ACK;

        if (!n->swim || (is_response && p->to_generation != n->generation)) {
                /* A restarted process receives datagrams sent to its predecessor, but not stream
                 * responses. */
                free(p);
                return;
        }
        if (n->paused) {
                if (n->n_inbox++ >= SIM_INBOX) {
                        free(p);
                        return;
                }
                p->next = NULL;
                *n->inbox_end = p;
                n->inbox_end = &p->next;
                return;
        }
        sim_deliver(s, n, p);
        free(p);
}

void sim_drain_inbox(struct sim *s, struct sim_node *n)
{
        struct sim_packet *p = n->inbox, *next;

        n->inbox = NULL;
        n->inbox_end = &n->inbox;
        n->n_inbox = 0;
        for (; p; p = next) {
                next = p->next;
                arrive(s, p);
        }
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

static uint64_t next_arrival(const struct sim *s, uint64_t limit)
{
        if (s->n_in_flight == 0)
                return UINT64_MAX;
        for (uint64_t t = s->now_ms; t <= limit && t < s->now_ms + SIM_WHEEL; t++)
                if (s->wheel[t % SIM_WHEEL])
                        return t;
        return UINT64_MAX;
}

void sim_run(struct sim *s, uint64_t until_ms)
{
        for (;;) {
                uint64_t wake = s->heap[0]->wake_ms, limit = MIN(wake, until_ms), at = next_arrival(s, limit);
                size_t slot;

                if (MIN(at, wake) > until_ms)
                        break;
                s->now_ms = MAX(s->now_ms, MIN(at, wake));
                slot = s->now_ms % SIM_WHEEL;
                while (s->wheel[slot]) {
                        struct sim_packet *p = s->wheel[slot];

                        s->wheel[slot] = p->next;
                        if (!p->next)
                                s->wheel_end[slot] = &s->wheel[slot];
                        s->n_in_flight--;
                        arrive(s, p);
                }
                while (s->heap[0]->wake_ms <= s->now_ms)
                        sim_tick(s, s->heap[0]);
        }
        s->now_ms = until_ms;
}
