/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated members: starting, stopping and pausing them, and the work that the transport does in the
 * real speaker (stream exchanges, and joining missing peers). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "test/sim/internal.h"

struct owner { /* The context of a member's SWIM callbacks. */
        struct sim *s;
        unsigned k;
};

static struct swim_addr addr_of(unsigned k)
{
        unsigned v = k + 1;

        return (struct swim_addr){ .ip = { .family = IP_V4,
                                           .b = { 10, (uint8_t)(v >> 16), (uint8_t)(v >> 8), (uint8_t)v } },
                .port = 7946 };
}

static unsigned number_at(const struct swim_addr *at)
{
        return ((unsigned)at->ip.b[1] << 16 | (unsigned)at->ip.b[2] << 8 | at->ip.b[3]) - 1;
}

unsigned sim_number(const char *name)
{
        return (unsigned)strtoul(name + 1, NULL, 10);
}

static void rewake(struct sim *s, struct sim_node *n)
{
        uint64_t at = UINT64_MAX;

        if (n->swim && !n->paused) {
                at = MIN(swim_deadline(n->swim), n->peer_ms);
                if (n->layer && s->conf.layer->deadline) {
                        uint64_t layer = s->conf.layer->deadline(n->layer);

                        at = MIN(at, layer);
                }
        }
        if (at != n->wake_ms)
                sim_rewake(s, n, at);
}

void sim_wake(struct sim *s, unsigned k)
{
        rewake(s, &s->nodes[k]);
}

/* ---- Callbacks from the SWIM state machine ---- */

static void on_send(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        const struct owner *o = ctx;
        unsigned k = number_at(to);

        (void)crc; /* The packet layers are not simulated; they have their own tests. */
        if (k < o->s->conf.n)
                sim_datagram(o->s, o->k, k, bytes, n);
}

static void send_state(struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, bool join)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        if (swim_local_state(s->nodes[from].swim, join, &out) == 0)
                sim_stream(s, kind, from, to, 0, out.p, out.len);
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool join)
{
        const struct owner *o = ctx;
        unsigned k = number_at(to);

        if (k < o->s->conf.n)
                send_state(o->s, SIM_STATE, o->k, k, join);
}

static void on_stream_ping(
        void *ctx, const struct swim_addr *to, const char *node, uint32_t seq, uint32_t timeout_ms)
{
        const struct owner *o = ctx;

        (void)node; /* The name is not checked, because an address never moves to another member here. */
        (void)timeout_ms;
        if (number_at(to) < o->s->conf.n)
                sim_stream(o->s, SIM_PROBE, o->k, number_at(to), seq, NULL, 0);
}

static void note_watch(struct sim *s, struct sim_node *n, const struct swim_event *ev)
{
        unsigned x = sim_number(ev->member->name);

        for (unsigned i = 0; i < n->n_watches; i++) {
                if (n->watches[i] != x)
                        continue;
                if (ev->type == SWIM_FAST_PING_MISSED && ev->n_missed == 1)
                        n->missed_ms[i] = s->now_ms;
                else if (ev->type == SWIM_FAST_PING_MISSED && ev->n_missed == 3)
                        n->third_ms[i] = s->now_ms;
                else if (ev->type == SWIM_FAST_PING_RECOVERED || ev->type == SWIM_JOIN)
                        n->missed_ms[i] = n->third_ms[i] = 0;
        }
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        static const char *const types[] = { "join", "leave", "update", "conflict", "suspected", "refuted",
                "miss", "back" };
        const struct owner *o = ctx;
        struct sim *s = o->s;
        struct sim_node *n = &s->nodes[o->k];

        s->n_events++;
        if (s->trace)
                printf("%8.3f %s: %s %s inc %u status %d missed %u\n", (double)s->now_ms / 1000, n->name,
                        types[ev->type], ev->member->name, ev->member->incarnation, (int)ev->member->status,
                        ev->n_missed);
        note_watch(s, n, ev);
        if (s->conf.event)
                s->conf.event(s->conf.ctx, s, n, ev);
        if (n->layer && s->conf.layer->event)
                s->conf.layer->event(n->layer, ev);
}

/* ---- Joining (the peers are all other nodes, running or not, as the API server would list them) ---- */

struct seeker {
        struct sim *s;
        struct sim_node *n;
};

static bool is_member(void *ctx, const struct swim_addr *at)
{
        const struct seeker *by = ctx;
        struct swim_member m;

        return swim_find_member(by->n->swim, by->s->nodes[number_at(at)].name, &m) &&
                (m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT);
}

static void dialled(struct sim *s, struct sim_node *n, unsigned k, bool ok)
{
        struct swim_addr at = addr_of(k);

        if (n->dialled_ms[k] == 0)
                return;
        n->dialled_ms[k] = 0;
        join_done(&n->joins, &at, ok ? JOIN_OK : JOIN_UNREACHABLE, s->now_ms);
}

static void seek_peers(struct sim *s, struct sim_node *n)
{
        struct seeker by = { s, n };
        struct swim_stats c;
        struct swim_addr at;

        swim_get_stats(n->swim, &c);
        n->peer_ms = s->now_ms + JOIN_SCAN_INTERVAL_MS;
        if (c.alive == s->conf.n)
                return;
        for (unsigned k = 0; k < s->conf.n; k++)
                if (s->now_ms - n->dialled_ms[k] >= SIM_DIAL_MS)
                        dialled(s, n, k, false);
        while (join_next(&n->joins, is_member, &by, s->now_ms, &at)) {
                n->dialled_ms[number_at(&at)] = s->now_ms;
                send_state(s, SIM_STATE, n->k, number_at(&at), true);
        }
        n->peer_ms = join_deadline(&n->joins);
}

static void set_peers(struct sim *s, struct sim_node *n)
{
        struct swim_addr *all = sim_alloc(s->conf.n, sizeof(*all));
        unsigned count = 0;

        for (unsigned k = 0; k < s->conf.n; k++)
                if (k != n->k)
                        all[count++] = addr_of(k);
        join_list_fini(&n->joins);
        join_list_init(&n->joins, rng_next(&s->rng));
        if (join_set_peers(&n->joins, all, count, s->now_ms) < 0)
                sim_alloc(SIZE_MAX, 1);
        free(all);
        free(n->dialled_ms);
        n->dialled_ms = sim_alloc(s->conf.n, sizeof(*n->dialled_ms));
        n->peer_ms = s->now_ms + rng_below(&s->rng, JOIN_SCAN_INTERVAL_MS);
}

/* ---- Packet delivery and timers ---- */

void sim_deliver(struct sim *s, struct sim_node *n, struct sim_packet *p)
{
        struct swim_addr from = addr_of(p->from);

        switch (p->kind) {
        case SIM_DATAGRAM: swim_handle_packet(n->swim, &from, p->bytes, p->n, s->now_ms); break;
        case SIM_STATE:
                /* Reply with the state from before the merge. */
                send_state(s, SIM_REPLY, p->to, p->from, false);
                if (swim_merge(n->swim, p->bytes, p->n, s->now_ms) < 0)
                        abort();
                break;
        case SIM_REPLY:
                dialled(s, n, p->from, true);
                if (swim_merge(n->swim, p->bytes, p->n, s->now_ms) < 0)
                        abort();
                break;
        case SIM_PROBE: sim_stream(s, SIM_PONG, p->to, p->from, p->seq, NULL, 0); break;
        case SIM_PONG: swim_stream_acked(n->swim, p->seq, s->now_ms); break;
        case SIM_FRAME:
                if (n->layer && s->conf.layer->frame)
                        s->conf.layer->frame(n->layer, p->from, p->bytes, p->n);
                break;
        }
        rewake(s, n);
}

void sim_tick(struct sim *s, struct sim_node *n)
{
        if (n->peer_ms <= s->now_ms)
                seek_peers(s, n);
        swim_tick(n->swim, s->now_ms);
        if (n->layer && s->conf.layer->tick)
                s->conf.layer->tick(n->layer, s->now_ms);
        rewake(s, n);
}

/* ---- Starting and stopping members ---- */

static void begin(struct sim *s, struct sim_node *n)
{
        struct owner *o = sim_alloc(1, sizeof(*o));
        struct swim_conf conf = {
                .name = n->name,
                .advertise = addr_of(n->k),
                .tuning = &s->tuning,
                .seed = rng_next(&s->rng),
                .send = on_send,
                .push_pull = on_push_pull,
                .stream_ping = on_stream_ping,
                .event = on_event,
                .ctx = o,
        };

        *o = (struct owner){ s, n->k };
        free(n->owner);
        n->owner = o;
        n->life++;
        n->paused = false;
        n->disturbed_ms = s->now_ms;
        set_peers(s, n);
        if (swim_new(&n->swim, &conf, s->now_ms) < 0)
                sim_alloc(SIZE_MAX, 1);
        if (s->conf.layer && s->conf.layer->start)
                n->layer = s->conf.layer->start(s, n->k);
        if (n->n_watches > 0)
                sim_watch(s, n->k, n->watches, n->n_watches);
}

void sim_start(struct sim *s, unsigned k)
{
        struct sim_node *n = &s->nodes[k];

        begin(s, n);
        for (unsigned joins = 0, tries = 0; joins < 3 && tries < 20; tries++) {
                unsigned other = (unsigned)rng_below(&s->rng, s->conf.n);

                if (other != k && s->nodes[other].swim) {
                        send_state(s, SIM_STATE, k, other, true);
                        joins++;
                }
        }
        rewake(s, n);
}

void sim_crash(struct sim *s, unsigned k)
{
        struct sim_node *n = &s->nodes[k];

        if (!n->swim)
                return;
        if (!n->paused)
                n->silent_ms = s->now_ms;
        if (n->layer && s->conf.layer->stop)
                s->conf.layer->stop(n->layer);
        n->layer = NULL;
        n->swim = swim_free(n->swim);
        n->paused = false;
        n->disturbed_ms = s->now_ms;
        sim_inbox(s, n); /* discards the queued packets, because the process is down */
        rewake(s, n);
}

void sim_leave(struct sim *s, unsigned k)
{
        swim_leave(s->nodes[k].swim, s->now_ms);
        s->nodes[k].disturbed_ms = s->now_ms;
        rewake(s, &s->nodes[k]);
}

void sim_pause(struct sim *s, unsigned k, bool paused)
{
        struct sim_node *n = &s->nodes[k];

        if (!n->swim || n->paused == paused)
                return;
        n->paused = paused;
        n->disturbed_ms = s->now_ms;
        if (paused)
                n->silent_ms = s->now_ms;
        if (!paused) { /* Like a libuv loop, run the timers before reading input. */
                swim_tick(n->swim, s->now_ms);
                sim_inbox(s, n);
        }
        rewake(s, n);
}

void sim_watch(struct sim *s, unsigned k, const unsigned *targets, unsigned n)
{
        struct sim_node *at = &s->nodes[k];
        const char *names[SIM_WATCHES];

        for (unsigned i = 0; i < n; i++) {
                at->watches[i] = targets[i];
                at->missed_ms[i] = at->third_ms[i] = 0;
                names[i] = s->nodes[targets[i]].name;
        }
        at->n_watches = n;
        if (at->swim &&
                swim_fast_ping_set(at->swim, &(struct swim_fast_ping_conf){ names, n, SIM_EVERY, SIM_TIMEOUT, 200 },
                        s->now_ms) < 0)
                sim_alloc(SIZE_MAX, 1);
        rewake(s, at);
}

/* ---- Creating and freeing the simulation ---- */

/* Creates a converged cluster, as after minutes of running: every member knows all others and has no pending
 * broadcasts. */
static void form(struct sim *s)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct tuning usual = s->tuning;
        static const uint8_t vsn[MEMBERLIST_VSN_LEN] = { 1, 5, 2, 0, 0, 0 };

        s->tuning.gossip_nodes = 32;
        s->tuning.udp_buffer = 65000;
        s->tuning.retransmit_mult = 0;
        s->mute = true;
        if (memberlist_push_pull_encode(&out, true, s->conf.n) < 0)
                sim_alloc(SIZE_MAX, 1);
        for (unsigned k = 0; k < s->conf.n; k++) {
                struct swim_addr at = addr_of(k);
                struct memberlist_entry e = {
                        .name = { (const uint8_t *)s->nodes[k].name, strlen(s->nodes[k].name) },
                        .addr = { at.ip.b, 4 },
                        .port = at.port,
                        .vsn = { vsn, sizeof(vsn) },
                        .state = MEMBERLIST_STATE_ALIVE,
                };
                struct swim_member own;

                begin(s, &s->nodes[k]);
                if (!swim_find_member(s->nodes[k].swim, s->nodes[k].name, &own))
                        abort();
                e.incarnation = own.incarnation;
                e.meta = (struct memberlist_bytes){ own.meta, own.n_meta };
                if (memberlist_entry_encode(&out, &e) < 0)
                        sim_alloc(SIZE_MAX, 1);
        }
        for (unsigned k = 0; k < s->conf.n; k++) {
                if (swim_merge(s->nodes[k].swim, (const uint8_t *)out.p, out.len, s->now_ms) < 0)
                        abort();
                rewake(s, &s->nodes[k]);
        }
        sim_run(s, s->now_ms + s->tuning.gossip_interval + 1);
        s->mute = false;
        s->tuning = usual;
}

struct sim *sim_new(const struct sim_conf *conf)
{
        struct sim *s = sim_alloc(1, sizeof(*s));

        s->conf = *conf;
        s->tuning = tuning_lan;
        s->rng.state = conf->seed;
        s->now_ms = 1000;
        s->delay_max = 1;
        s->delay_late = 200;
        for (size_t i = 0; i < SIM_WHEEL; i++)
                s->wheel_end[i] = &s->wheel[i];
        s->nodes = sim_alloc(conf->n, sizeof(*s->nodes));
        s->heap = sim_alloc(conf->n, sizeof(*s->heap));
        s->n_heap = conf->n;
        for (unsigned k = 0; k < conf->n; k++) {
                struct sim_node *n = &s->nodes[k];

                n->k = k;
                (void)snprintf(n->name, sizeof(n->name), "n%u", k);
                n->wake_ms = UINT64_MAX;
                n->heap_at = k;
                n->inbox_end = &n->inbox;
                s->heap[k] = n;
        }
        if (!conf->by_join)
                form(s);
        else
                for (unsigned k = 0; k < conf->n; k++)
                        sim_start(s, k);
        return s;
}

struct sim *sim_free(struct sim *s)
{
        for (unsigned k = 0; k < s->conf.n; k++) {
                sim_crash(s, k);
                join_list_fini(&s->nodes[k].joins);
                free(s->nodes[k].dialled_ms);
                free(s->nodes[k].owner);
        }
        for (size_t i = 0; i < SIM_WHEEL; i++)
                for (struct sim_packet *p = s->wheel[i], *next; p; p = next) {
                        next = p->next;
                        free(p);
                }
        for (size_t i = 0; i < SIM_CUTS; i++)
                free(s->cuts[i].a);
        free(s->nodes);
        free(s->heap);
        free(s);
        return NULL;
}
