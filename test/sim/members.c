/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated members: starting, stopping and pausing them, and the work that the transport does in the
 * real speaker (stream exchanges, and joining missing peers). Also the main loop, which advances the virtual clock. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "test/sim/internal.h"

struct callback_ctx { /* The context of a member's SWIM callbacks. */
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

static unsigned index_of_addr(const struct swim_addr *at)
{
        return ((unsigned)at->ip.b[1] << 16 | (unsigned)at->ip.b[2] << 8 | at->ip.b[3]) - 1;
}

unsigned sim_member_index(const char *name)
{
        return (unsigned)strtoul(name + 1, nullptr, 10);
}

static void update_wake_time(struct sim *s, struct sim_node *n)
{
        uint64_t at = UINT64_MAX;

        if (n->swim && !n->paused) {
                at = MIN(swim_deadline(n->swim), n->next_join_ms);
                if (n->layer && s->conf.layer->deadline) {
                        uint64_t layer = s->conf.layer->deadline(n->layer);

                        at = MIN(at, layer);
                }
        }
        if (at != n->wake_ms)
                sim_set_wake_time(s, n, at);
}

void sim_wake(struct sim *s, unsigned k)
{
        update_wake_time(s, &s->nodes[k]);
}

/* ---- Callbacks from the SWIM state machine ---- */

static void on_send(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool)
{
        const struct callback_ctx *o = ctx;
        unsigned k = index_of_addr(to);

        /* The packet layers are not simulated; they have their own tests. */
        if (k < o->s->conf.n)
                sim_send_datagram(o->s, o->k, k, bytes, n);
}

static void send_state(struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, bool join)
{
        CLEANUP(buf_fini) struct buf out = {};

        swim_local_state(s->nodes[from].swim, join, &out);
        sim_send_stream(s, kind, from, to, 0, out.p, out.len);
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool join)
{
        const struct callback_ctx *o = ctx;
        unsigned k = index_of_addr(to);

        if (k < o->s->conf.n)
                send_state(o->s, SIM_PUSH_PULL, o->k, k, join);
}

static void on_stream_ping(void *ctx, const struct swim_addr *to, const char *, uint32_t seq, uint32_t)
{
        const struct callback_ctx *o = ctx;

        /* The name is not checked, because an address never moves to another member here. */
        if (index_of_addr(to) < o->s->conf.n)
                sim_send_stream(o->s, SIM_TCP_PING, o->k, index_of_addr(to), seq, nullptr, 0);
}

static void record_fast_ping_event(struct sim *s, struct sim_node *n, const struct swim_event *ev)
{
        unsigned x = sim_member_index(ev->member->name);

        for (unsigned i = 0; i < n->n_targets; i++) {
                if (n->targets[i] != x)
                        continue;
                if (ev->type == SWIM_FAST_PING_MISSED && ev->n_missed == 1)
                        n->first_miss_ms[i] = s->now_ms;
                else if (ev->type == SWIM_FAST_PING_MISSED && ev->n_missed == 3)
                        n->third_miss_ms[i] = s->now_ms;
                else if (ev->type == SWIM_FAST_PING_RECOVERED || ev->type == SWIM_JOIN)
                        n->first_miss_ms[i] = n->third_miss_ms[i] = 0;
        }
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        static const char *const types[] = { "join", "leave", "update", "conflict", "suspected", "refuted",
                "miss", "back" };
        const struct callback_ctx *o = ctx;
        struct sim *s = o->s;
        struct sim_node *n = &s->nodes[o->k];

        s->n_events++;
        if (s->trace)
                printf("%8.3f %s: %s %s inc %u status %d missed %u\n", (double)s->now_ms / 1000, n->name,
                        types[ev->type], ev->member->name, ev->member->incarnation, (int)ev->member->status,
                        ev->n_missed);
        record_fast_ping_event(s, n, ev);
        if (s->conf.event)
                s->conf.event(s->conf.ctx, s, n, ev);
        if (n->layer && s->conf.layer->event)
                s->conf.layer->event(n->layer, ev);
}

/* ---- Joining (the peers are all other nodes, running or not, as the API server would list them) ---- */

struct join_ctx {
        struct sim *s;
        struct sim_node *n;
};

static bool is_member(void *ctx, const struct swim_addr *at)
{
        const struct join_ctx *by = ctx;
        struct swim_member m;

        return swim_find_member(by->n->swim, by->s->nodes[index_of_addr(at)].name, &m) &&
                (m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT);
}

static void finish_dial(struct sim *s, struct sim_node *n, unsigned k, bool ok)
{
        struct swim_addr at = addr_of(k);

        if (n->dialed_ms[k] == 0)
                return;
        n->dialed_ms[k] = 0;
        join_done(&n->joins, &at, ok ? JOIN_OK : JOIN_UNREACHABLE, s->now_ms);
}

static void run_joins(struct sim *s, struct sim_node *n)
{
        struct join_ctx by = { s, n };
        struct swim_stats c;
        struct swim_addr at;

        swim_get_stats(n->swim, &c);
        n->next_join_ms = s->now_ms + JOIN_SCAN_INTERVAL_MS;
        if (c.alive == s->conf.n)
                return;
        for (unsigned k = 0; k < s->conf.n; k++)
                if (s->now_ms - n->dialed_ms[k] >= SIM_DIAL_MS)
                        finish_dial(s, n, k, false);
        while (join_next(&n->joins, is_member, &by, s->now_ms, &at)) {
                n->dialed_ms[index_of_addr(&at)] = s->now_ms;
                send_state(s, SIM_PUSH_PULL, n->k, index_of_addr(&at), true);
        }
        n->next_join_ms = join_deadline(&n->joins);
}

static void set_peers(struct sim *s, struct sim_node *n)
{
        struct swim_addr *all = xcalloc(s->conf.n, sizeof(*all));
        unsigned count = 0;

        for (unsigned k = 0; k < s->conf.n; k++)
                if (k != n->k)
                        all[count++] = addr_of(k);
        join_list_fini(&n->joins);
        join_list_init(&n->joins, rng_next(&s->rng));
        join_set_peers(&n->joins, all, count, s->now_ms);
        free(all);
        free(n->dialed_ms);
        n->dialed_ms = xcalloc(s->conf.n, sizeof(*n->dialed_ms));
        n->next_join_ms = s->now_ms + rng_below(&s->rng, JOIN_SCAN_INTERVAL_MS);
}

/* ---- Packet delivery and timers ---- */

static void sim_deliver(struct sim *s, struct sim_node *n, struct sim_packet *p)
{
        struct swim_addr from = addr_of(p->from);

        switch (p->kind) {
        case SIM_DATAGRAM: swim_handle_packet(n->swim, &from, p->bytes, p->n, s->now_ms); break;
        case SIM_PUSH_PULL:
                /* Reply with the state from before the merge. */
                send_state(s, SIM_PUSH_PULL_REPLY, p->to, p->from, false);
                if (swim_merge(n->swim, p->bytes, p->n, s->now_ms) < 0)
                        abort();
                break;
        case SIM_PUSH_PULL_REPLY:
                finish_dial(s, n, p->from, true);
                if (swim_merge(n->swim, p->bytes, p->n, s->now_ms) < 0)
                        abort();
                break;
        case SIM_TCP_PING: sim_send_stream(s, SIM_TCP_ACK, p->to, p->from, p->seq, nullptr, 0); break;
        case SIM_TCP_ACK: swim_stream_acked(n->swim, p->seq, s->now_ms); break;
        case SIM_FRAME:
                if (n->layer && s->conf.layer->frame)
                        s->conf.layer->frame(n->layer, p->from, p->bytes, p->n);
                break;
        }
        update_wake_time(s, n);
}

static void sim_tick(struct sim *s, struct sim_node *n)
{
        if (n->next_join_ms <= s->now_ms)
                run_joins(s, n);
        swim_tick(n->swim, s->now_ms);
        if (n->layer && s->conf.layer->tick)
                s->conf.layer->tick(n->layer, s->now_ms);
        update_wake_time(s, n);
}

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
                p->next = nullptr;
                *n->inbox_end = p;
                n->inbox_end = &p->next;
                return;
        }
        sim_deliver(s, n, p);
        free(p);
}

/* Delivers the packets that arrived while the node was paused. */
static void sim_drain_inbox(struct sim *s, struct sim_node *n)
{
        struct sim_packet *p = n->inbox, *next;

        n->inbox = nullptr;
        n->inbox_end = &n->inbox;
        n->n_inbox = 0;
        for (; p; p = next) {
                next = p->next;
                arrive(s, p);
        }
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
                if (s->interrupted)
                        return;
        }
        s->now_ms = until_ms;
}

/* ---- Starting and stopping members ---- */

static void create_member(struct sim *s, struct sim_node *n)
{
        struct callback_ctx *o = xcalloc(1, sizeof(*o));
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

        *o = (struct callback_ctx){ s, n->k };
        free(n->callback_ctx);
        n->callback_ctx = o;
        n->generation++;
        n->paused = false;
        n->disturbed_ms = s->now_ms;
        set_peers(s, n);
        if (swim_new(&n->swim, &conf, s->now_ms) < 0)
                abort();
        if (s->conf.layer && s->conf.layer->start)
                n->layer = s->conf.layer->start(s, n->k);
        if (n->n_targets > 0)
                sim_set_fast_ping(s, n->k, n->targets, n->n_targets);
}

void sim_start(struct sim *s, unsigned k)
{
        struct sim_node *n = &s->nodes[k];

        create_member(s, n);
        for (unsigned joins = 0, tries = 0; joins < 3 && tries < 20; tries++) {
                unsigned other = (unsigned)rng_below(&s->rng, s->conf.n);

                if (other != k && s->nodes[other].swim) {
                        send_state(s, SIM_PUSH_PULL, k, other, true);
                        joins++;
                }
        }
        update_wake_time(s, n);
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
        n->layer = nullptr;
        n->swim = swim_free(n->swim);
        n->paused = false;
        n->disturbed_ms = s->now_ms;
        sim_drain_inbox(s, n); /* discards the queued packets, because the process is down */
        update_wake_time(s, n);
}

void sim_leave(struct sim *s, unsigned k)
{
        swim_leave(s->nodes[k].swim, s->now_ms);
        s->nodes[k].disturbed_ms = s->now_ms;
        update_wake_time(s, &s->nodes[k]);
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
                sim_drain_inbox(s, n);
        }
        update_wake_time(s, n);
}

void sim_set_fast_ping(struct sim *s, unsigned k, const unsigned *targets, unsigned n)
{
        struct sim_node *at = &s->nodes[k];
        const char *names[SIM_FAST_PING_TARGETS];

        for (unsigned i = 0; i < n; i++) {
                at->targets[i] = targets[i];
                at->first_miss_ms[i] = at->third_miss_ms[i] = 0;
                names[i] = s->nodes[targets[i]].name;
        }
        at->n_targets = n;
        if (at->swim &&
                swim_fast_ping_set(at->swim,
                        &(struct swim_fast_ping_conf){
                                names, n, SIM_FAST_PING_MS, SIM_FAST_PING_TIMEOUT_MS, 200 },
                        s->now_ms) < 0)
                abort();
        update_wake_time(s, at);
}

/* ---- Creating and freeing the simulation ---- */

/* Creates a converged cluster, as after minutes of running: every member knows all others and has no pending
 * broadcasts. */
static void form_cluster(struct sim *s)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct tuning saved_tuning = s->tuning;
        static const uint8_t vsn[MEMBERLIST_VSN_LEN] = { 1, 5, 2, 0, 0, 0 };

        s->tuning.gossip_nodes = 32;
        s->tuning.udp_buffer = 65000;
        s->tuning.retransmit_mult = 0;
        s->forming = true;
        memberlist_push_pull_encode(&out, true, s->conf.n);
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

                create_member(s, &s->nodes[k]);
                if (!swim_find_member(s->nodes[k].swim, s->nodes[k].name, &own))
                        abort();
                e.incarnation = own.incarnation;
                e.meta = (struct memberlist_bytes){ own.meta, own.n_meta };
                memberlist_entry_encode(&out, &e);
        }
        for (unsigned k = 0; k < s->conf.n; k++) {
                if (swim_merge(s->nodes[k].swim, (const uint8_t *)out.p, out.len, s->now_ms) < 0)
                        abort();
                update_wake_time(s, &s->nodes[k]);
        }
        sim_run(s, s->now_ms + s->tuning.gossip_interval + 1);
        s->forming = false;
        s->tuning = saved_tuning;
}

struct sim *sim_new(const struct sim_conf *conf)
{
        struct sim *s = xcalloc(1, sizeof(*s));

        s->conf = *conf;
        s->tuning = tuning_lan;
        s->rng.state = conf->seed;
        s->now_ms = 1000;
        s->delay_max = 1;
        s->delay_late = 200;
        for (size_t i = 0; i < SIM_WHEEL; i++)
                s->wheel_end[i] = &s->wheel[i];
        s->nodes = xcalloc(conf->n, sizeof(*s->nodes));
        s->heap = xcalloc(conf->n, sizeof(*s->heap));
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
                form_cluster(s);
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
                free(s->nodes[k].dialed_ms);
                free(s->nodes[k].callback_ctx);
        }
        for (size_t i = 0; i < SIM_WHEEL; i++)
                for (struct sim_packet *p = s->wheel[i], *next; p; p = next) {
                        next = p->next;
                        free(p);
                }
        for (size_t i = 0; i < SIM_CUTS; i++)
                free(s->cuts[i].in_a);
        free(s->nodes);
        free(s->heap);
        free(s);
        return nullptr;
}
