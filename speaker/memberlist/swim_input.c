/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes received datagrams and push/pull messages and dispatches them to the SWIM rules. Also encodes the
 * local state for a push/pull. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <string.h>

#include "speaker/memberlist/packet.h"
#include "speaker/memberlist/swim_internal.h"

struct arrived {
        struct swim *s;
        const struct swim_addr *from;
};

static bool is_us(const struct swim *s, struct gossip_bytes name)
{
        return name.n == s->self->hh.keylen && memcmp(name.p, s->self->name, name.n) == 0;
}

#define TELL_EVERY_MS 1000

/* Sends a suspect message to a member that pings us while it is marked dead or left, so that it can refute.
 * The member would not find out otherwise: gossip to dead members stops after a while, and members that left
 * get none. */
static void tell_gone(struct swim *s, const struct swim_addr *to, struct gossip_bytes name)
{
        struct swim_node *n = swim_node_find(s, name.p, name.n);
        struct gossip_msg accused;

        if (!n || n == s->self || !swim_is_gone(n) || (n->told_ms && s->now_ms - n->told_ms < TELL_EVERY_MS))
                return;
        n->told_ms = s->now_ms;
        accused = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        swim_send(s, to, &accused, false);
}

static void on_ping(struct swim *s, const struct swim_addr *from, const struct gossip_msg *m)
{
        struct swim_addr to = *from;
        struct gossip_msg ack = { .type = GOSSIP_ACK, .seq = m->seq };

        if (m->node.n > 0 && !is_us(s, m->node)) {
                /* The ping is meant for an earlier member at this address. */
                s->counts.ignored++;
                return;
        }
        if (m->source_addr.n > 0 && m->source_port != 0)
                /* If the source address is invalid, reply to the datagram's sender. */
                (void)swim_addr_of(&to, m->source_addr, m->source_port);
        swim_send(s, &to, &ack, true);
        tell_gone(s, &to, m->source_node);
}

/* Handles a suspect or dead message. If the message is about the local member, an alive message goes directly
 * to the sender, even if the accusation was refuted before. Gossip alone might not reach the sender, which
 * would then declare us dead although we answer its pings. */
static void on_accusation(struct swim *s, const struct swim_addr *from, const struct gossip_msg *m)
{
        struct gossip_msg answer;

        if (m->type == GOSSIP_SUSPECT)
                swim_suspect(s, m);
        else
                swim_dead(s, m);
        if (s->leaving || !is_us(s, m->node))
                return;
        answer = swim_self_msg(s);
        swim_send(s, from, &answer, false);
}

static void on_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct arrived *a = ctx;
        struct swim *s = a->s;
        struct gossip_msg m;

        if (gossip_msg_get(&m, bytes, n) < 0) {
                s->counts.bad_messages++;
                return;
        }
        switch (m.type) {
        case GOSSIP_PING: on_ping(s, a->from, &m); break;
        case GOSSIP_INDIRECT_PING: swim_relay(s, a->from, &m); break;
        case GOSSIP_ACK: swim_ack(s, m.seq); break;
        case GOSSIP_NACK: swim_nack(s, m.seq); break;
        case GOSSIP_ALIVE:
                if (m.port == 0)
                        m.port = s->self->port;
                swim_alive(s, &m);
                break;
        case GOSSIP_SUSPECT:
        case GOSSIP_DEAD: on_accusation(s, a->from, &m); break;
        default: s->counts.ignored++; break; /* for example user messages, which speakers do not use */
        }
}

void swim_packet(
        struct swim *s, const struct swim_addr *from, const uint8_t *bytes, size_t n, uint64_t now_ms)
{
        struct arrived a = { s, from };
        unsigned bad = 0;

        s->now_ms = MAX(s->now_ms, now_ms);
        if (n == 0)
                return;
        if (packet_each(bytes, n, on_message, &a, &bad) < 0)
                bad++;
        s->counts.bad_messages += bad;
}

/* ---- Push/pull ---- */

#define VERSIONS 6
enum { PMIN, PMAX, PCUR, DMIN, DMAX, DCUR };

/* The protocol and delegate version ranges that every member's current versions must lie in. */
struct spans {
        uint8_t pmin, pmax, dmin, dmax;
};

static void spans_narrow(struct spans *v, const uint8_t vsn[static VERSIONS])
{
        v->pmin = MAX(v->pmin, vsn[PMIN]);
        v->pmax = MIN(v->pmax, vsn[PMAX]);
        v->dmin = MAX(v->dmin, vsn[DMIN]);
        v->dmax = MIN(v->dmax, vsn[DMAX]);
}

static bool spans_have(const struct spans *v, const uint8_t vsn[static VERSIONS])
{
        return v->pmin <= vsn[PCUR] && vsn[PCUR] <= v->pmax && v->dmin <= vsn[DCUR] && vsn[DCUR] <= v->dmax;
}

/* Some Go members forward entries without a version vector, and then reject each other's state because of
 * them. Such entries are skipped here. */
static bool entry_is_sane(const struct gossip_entry *e)
{
        return e->vsn.n == VERSIONS && e->vsn.p[PMIN] != 0 && e->vsn.p[PMAX] != 0;
}

/* Equivalent to memberlist's verifyProtocol(). Returns -EPROTO if the members' versions are incompatible, in
 * which case nothing is merged. */
static int verify(const struct swim *s, struct gossip_reader r, size_t n)
{
        struct spans v = { 0, 255, 0, 255 };
        struct gossip_reader again = r;
        struct gossip_entry e;

        for (size_t i = 0; i < n; i++) {
                if (gossip_entry_get(&e, &r) < 0)
                        return -EBADMSG;
                if (e.state == GOSSIP_STATE_ALIVE && entry_is_sane(&e))
                        spans_narrow(&v, e.vsn.p);
        }
        for (size_t i = 0; i < s->n_nodes; i++)
                if (s->nodes[i]->state == SWIM_ALIVE)
                        spans_narrow(&v, s->nodes[i]->vsn);
        for (size_t i = 0; i < n; i++) {
                if (gossip_entry_get(&e, &again) < 0)
                        return -EBADMSG;
                if (entry_is_sane(&e) && !spans_have(&v, e.vsn.p))
                        return -EPROTO;
        }
        for (size_t i = 0; i < s->n_nodes; i++)
                if (!spans_have(&v, s->nodes[i]->vsn))
                        return -EPROTO;
        return 0;
}

static void merge_entry(struct swim *s, const struct gossip_entry *e)
{
        struct gossip_msg m = {
                .incarnation = e->incarnation,
                .node = e->name,
                .from = swim_name_of(s->self),
                .addr = e->addr,
                .port = e->port ? e->port : s->self->port,
                .meta = e->meta,
                .vsn = e->vsn,
        };

        switch (e->state) {
        case GOSSIP_STATE_ALIVE:
                m.type = GOSSIP_ALIVE;
                swim_alive(s, &m);
                break;
        case GOSSIP_STATE_LEFT:
                m.type = GOSSIP_DEAD;
                m.from = e->name;
                swim_dead(s, &m);
                break;
        case GOSSIP_STATE_DEAD:
                /* A dead entry only makes the member suspect, which gives it a chance to refute. */
        case GOSSIP_STATE_SUSPECT:
                m.type = GOSSIP_SUSPECT;
                swim_suspect(s, &m);
                break;
        default: s->counts.ignored++; break;
        }
}

int swim_merge(struct swim *s, const uint8_t *bytes, size_t n, uint64_t now_ms)
{
        struct gossip_reader r = { bytes, n, 1 };
        struct gossip_push_pull head;
        int err;

        s->now_ms = MAX(s->now_ms, now_ms);
        if (n < 1 || bytes[0] != GOSSIP_PUSH_PULL || gossip_push_pull_get(&head, &r) < 0)
                return -EBADMSG;
        err = verify(s, r, head.n_entries);
        if (err < 0)
                return err;
        for (size_t i = 0; i < head.n_entries; i++) {
                struct gossip_entry e;

                if (gossip_entry_get(&e, &r) < 0)
                        return -EBADMSG;
                if (entry_is_sane(&e))
                        merge_entry(s, &e);
        }
        return 0;
}

int swim_local_state(const struct swim *s, bool join, struct buf *out)
{
        if (gossip_push_pull_put(out, join, s->n_nodes) < 0)
                return -ENOMEM;
        for (size_t i = 0; i < s->n_nodes; i++) {
                const struct swim_node *n = s->nodes[i];
                const struct gossip_entry e = {
                        .name = swim_name_of(n),
                        .addr = { n->addr, n->n_addr },
                        .port = n->port,
                        .meta = { n->meta, n->n_meta },
                        .vsn = { n->vsn, sizeof(n->vsn) },
                        .incarnation = n->incarnation,
                        .state = n->state,
                };

                if (gossip_entry_put(out, &e) < 0)
                        return -ENOMEM;
        }
        return 0;
}
