/* SPDX-License-Identifier: Apache-2.0 */
/* Builds outgoing datagrams with piggybacked broadcasts, and runs the gossip rounds and periodic push/pulls.
 * Pure: no I/O, clock or logging. */
#include <string.h>

#include "speaker/layer2/memberlist/swim/swim_internal.h"

constexpr int COMPOUND_HEADER_LEN = 2; /* type byte and part count */
constexpr int COMPOUND_LEN_SIZE = 2; /* size of each part's length field */
constexpr int VSN_PMAX = 1;
constexpr int PMAX_NACK = 4;
constexpr int PMAX_CRC = 5;
constexpr int INDIRECT_CHECKS_MAX = 16;

struct memberlist_msg swim_ping_msg(const struct swim *s, uint32_t seq, struct memberlist_bytes node)
{
        return (struct memberlist_msg){
                .type = MEMBERLIST_MSG_PING,
                .seq = seq,
                .node = node,
                .source_addr = { s->self->addr, s->self->n_addr },
                .source_port = s->self->port,
                .source_node = swim_name_of(s->self),
        };
}

struct memberlist_msg swim_suspect_msg(
        const struct swim *s, struct memberlist_bytes node, uint32_t incarnation)
{
        return (struct memberlist_msg){ .type = MEMBERLIST_MSG_SUSPECT,
                .incarnation = incarnation,
                .node = node,
                .from = swim_name_of(s->self) };
}

/* Starts a compound message of @n parts in s->out. compound_add() fills in the part lengths. */
static void compound_begin(struct swim *s, size_t n)
{
        static const uint8_t none[COMPOUND_LEN_SIZE * SWIM_COMPOUND_PARTS_MAX];

        assert(n <= SWIM_COMPOUND_PARTS_MAX);
        buf_reset(&s->out);
        buf_addc(&s->out, MEMBERLIST_MSG_COMPOUND);
        buf_addc(&s->out, (char)n);
        buf_add(&s->out, none, COMPOUND_LEN_SIZE * n);
}

static void compound_add(struct swim *s, size_t at, const void *bytes, size_t n)
{
        buf_add(&s->out, bytes, n);
        s->out.p[COMPOUND_HEADER_LEN + COMPOUND_LEN_SIZE * at] = (char)(n >> 8);
        s->out.p[COMPOUND_HEADER_LEN + COMPOUND_LEN_SIZE * at + 1] = (char)n;
}

static void transmit(struct swim *s, const struct swim_addr *to, const struct buf *b, bool crc)
{
        s->conf.send(s->conf.ctx, to, (const uint8_t *)b->p, b->len, crc);
}

/* Sends @first (which may be nullptr), followed by as many queued broadcasts as fit into @budget bytes.
 * Returns false if there was nothing to send. */
static bool send_with_broadcasts(
        struct swim *s, const struct swim_addr *to, const struct buf *first, size_t budget, bool crc)
{
        struct swim_queue_item *items[SWIM_COMPOUND_PARTS_MAX];
        size_t head = first ? 1 : 0;
        size_t n =
                swim_queue_take(&s->queue, budget, COMPOUND_LEN_SIZE, items, SWIM_COMPOUND_PARTS_MAX - head);

        if (n + head == 0)
                return false;
        if (n + head == 1) {
                buf_reset(&s->out);
                if (first)
                        buf_add(&s->out, first->p, first->len);
                else
                        buf_add(&s->out, items[0]->bytes, items[0]->n);
        } else {
                compound_begin(s, n + head);
                if (first)
                        compound_add(s, 0, first->p, first->len);
                for (size_t i = 0; i < n; i++)
                        compound_add(s, head + i, items[i]->bytes, items[i]->n);
        }
        transmit(s, to, &s->out, crc);
        swim_queue_mark_sent(
                &s->queue, items, n, swim_queue_retransmit_limit(s->tuning->retransmit_mult, s->n_nodes));
        return true;
}

static size_t remaining_budget(const struct swim *s, size_t used)
{
        used += COMPOUND_HEADER_LEN + s->conf.label_and_crypt_overhead;
        return s->tuning->udp_buffer > used ? s->tuning->udp_buffer - used : 0;
}

void swim_send(struct swim *s, const struct swim_addr *to, const struct memberlist_msg *m, bool piggyback)
{
        buf_reset(&s->msg);
        memberlist_msg_encode(&s->msg, m);
        if (piggyback)
                (void)send_with_broadcasts(s, to, &s->msg, remaining_budget(s, s->msg.len), false);
        else
                transmit(s, to, &s->msg, false);
}

void swim_send_pair(struct swim *s, const struct swim_addr *to, const struct memberlist_msg *a,
        const struct memberlist_msg *b, bool crc)
{
        const struct memberlist_msg *both[] = { a, b };

        compound_begin(s, ARRAY_LEN(both));
        for (size_t i = 0; i < ARRAY_LEN(both); i++) {
                buf_reset(&s->msg);
                memberlist_msg_encode(&s->msg, both[i]);
                compound_add(s, i, s->msg.p, s->msg.len);
        }
        transmit(s, to, &s->out, crc);
}

/* The ping is not tracked, because only a refutation ends a suspicion; an ack does not. */
void swim_ping_suspect(struct swim *s, const struct swim_node *n)
{
        struct memberlist_msg ping = swim_ping_msg(s, ++s->seq, swim_name_of(n));
        struct memberlist_msg suspect = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        struct swim_addr addr;

        if (swim_node_addr(n, &addr))
                swim_send_pair(s, &addr, &ping, &suspect, n->vsn[VSN_PMAX] >= PMAX_CRC);
}

unsigned swim_send_indirect_pings(struct swim *s, const struct swim_node *n, uint32_t seq)
{
        struct swim_node *via[INDIRECT_CHECKS_MAX];
        size_t n_via = swim_nodes_pick(
                s, MIN(s->tuning->indirect_checks, INDIRECT_CHECKS_MAX), swim_is_alive, n, via);
        unsigned nacks = 0;

        for (size_t i = 0; i < n_via; i++) {
                struct memberlist_msg indirect_ping = swim_ping_msg(s, seq, swim_name_of(n));
                struct swim_addr addr;

                indirect_ping.type = MEMBERLIST_MSG_INDIRECT_PING;
                indirect_ping.addr = (struct memberlist_bytes){ n->addr, n->n_addr };
                indirect_ping.port = n->port;
                indirect_ping.nack = via[i]->vsn[VSN_PMAX] >= PMAX_NACK;
                nacks += indirect_ping.nack;
                if (swim_node_addr(via[i], &addr))
                        swim_send(s, &addr, &indirect_ping, true);
        }
        return nacks;
}

/* The gossip timer is stopped while the queue is empty. This restarts it at the next multiple of the gossip
 * interval, keeping the member's random phase. */
static void schedule_gossip(struct swim *s)
{
        uint64_t interval = s->tuning->gossip_interval, since;

        if (s->gossip_timer.armed || interval == 0)
                return;
        since = s->now_ms - s->gossip_phase_ms;
        swim_timer_arm(s, &s->gossip_timer, s->gossip_phase_ms + (since / interval + 1) * interval);
}

void swim_broadcast(struct swim *s, struct swim_node *about, const struct memberlist_msg *m)
{
        /* The accuser's name is the only field of a broadcast that no rule has checked. Without this limit, a
         * peer could fill the queue with messages that fit into no datagram. */
        if (m->from.n > SWIM_NAME_MAX) {
                s->queue.dropped++;
                return;
        }
        buf_reset(&s->msg);
        memberlist_msg_encode(&s->msg, m);
        swim_queue_add(&s->queue, &about->broadcast, about == s->self, (const uint8_t *)s->msg.p, s->msg.len);
        schedule_gossip(s);
}

struct memberlist_msg swim_self_alive_msg(const struct swim *s)
{
        const struct swim_node *n = s->self;

        return (struct memberlist_msg){ .type = MEMBERLIST_MSG_ALIVE,
                .incarnation = n->incarnation,
                .node = swim_name_of(n),
                .addr = { n->addr, n->n_addr },
                .port = n->port,
                .meta = { n->meta, n->n_meta },
                .vsn = { n->vsn, sizeof(n->vsn) } };
}

static bool is_gossip_target(const struct swim *s, const struct swim_node *n)
{
        return n->state == SWIM_ALIVE || n->state == SWIM_SUSPECT ||
                (n->state == SWIM_DEAD && s->now_ms - n->changed_ms <= s->tuning->gossip_to_dead);
}

bool swim_is_alive(const struct swim *, const struct swim_node *n)
{
        return n->state == SWIM_ALIVE;
}

constexpr int ROUND_NODES_MAX = 32;

void swim_gossip(struct swim *s)
{
        struct swim_node *to[ROUND_NODES_MAX];
        size_t n;

        if (s->queue.order.n == 0)
                return;
        n = swim_nodes_pick(s, MIN(s->tuning->gossip_nodes, ROUND_NODES_MAX), is_gossip_target, nullptr, to);
        for (size_t i = 0; i < n; i++) {
                struct swim_addr at;

                if (swim_addr_of(&at, (struct memberlist_bytes){ to[i]->addr, to[i]->n_addr }, to[i]->port) &&
                        !send_with_broadcasts(
                                s, &at, nullptr, remaining_budget(s, 0), to[i]->vsn[VSN_PMAX] >= PMAX_CRC))
                        break;
        }
        if (s->queue.order.n > 0)
                schedule_gossip(s);
}

/* Returns the push/pull interval multiplier: 1 for up to 32 members, plus 1 for each doubling. */
unsigned swim_push_pull_scale(size_t members)
{
        unsigned f = 1;

        for (size_t n = 32; n < members; n *= 2)
                f++;
        return f;
}

void swim_push_pull_due(struct swim *s)
{
        struct swim_node *to;
        struct swim_addr at;

        swim_timer_arm(s, &s->push_pull_timer,
                s->now_ms + (uint64_t)s->tuning->push_pull_interval * swim_push_pull_scale(s->n_nodes));
        if (swim_nodes_pick(s, 1, swim_is_alive, nullptr, &to) == 1 &&
                swim_addr_of(&at, (struct memberlist_bytes){ to->addr, to->n_addr }, to->port))
                s->conf.push_pull(s->conf.ctx, &at, false);
}
