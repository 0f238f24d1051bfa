/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes received datagrams and push/pull messages and dispatches them to the SWIM rules. Also encodes the
 * local state for a push/pull. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <string.h>

#include "speaker/layer2/memberlist/swim/swim_internal.h"
#include "speaker/layer2/memberlist/wire/packet.h"

struct swim_receive_ctx {
        struct swim *s;
        const struct swim_addr *from;
};

static bool is_local_name(const struct swim *s, struct memberlist_bytes name)
{
        return name.n == s->self->hh.keylen && memcmp(name.p, s->self->name, name.n) == 0;
}

constexpr int NOTIFY_INTERVAL_MS = 1000;

/* Sends a suspect message to a member that pings us while it is marked dead or left, so that it can refute.
 * The member would not find out otherwise: gossip to dead members stops after a while, and members that left
 * get none. */
static void notify_if_dead_or_left(struct swim *s, const struct swim_addr *to, struct memberlist_bytes name)
{
        struct swim_node *n = swim_node_find(s, name.p, name.n);
        struct memberlist_msg suspect;

        if (!n || n == s->self || !swim_is_dead_or_left(n) ||
                (n->notified_ms && s->now_ms - n->notified_ms < NOTIFY_INTERVAL_MS))
                return;
        n->notified_ms = s->now_ms;
        suspect = swim_suspect_msg(s, swim_name_of(n), n->incarnation);
        swim_send(s, to, &suspect, false);
}

static void on_ping(struct swim *s, const struct swim_addr *from, const struct memberlist_msg *m)
{
        struct swim_addr to = *from;
        struct memberlist_msg ack = { .type = MEMBERLIST_MSG_ACK, .seq = m->seq };

        if (m->node.n > 0 && !is_local_name(s, m->node)) {
                /* The ping names another member, such as an earlier member at this address. */
                s->stats.ignored++;
                return;
        }
        if (m->source_addr.n > 0 && m->source_port != 0)
                /* If the source address in the message is invalid, reply to the datagram's sender. */
                (void)swim_addr_of(&to, m->source_addr, m->source_port);
        swim_send(s, &to, &ack, true);
        notify_if_dead_or_left(s, &to, m->source_node);
}

/* Handles a suspect or dead message. If the message is about the local member, an alive message goes directly
 * to the sender, even if the accusation was refuted before. Gossip alone might not reach the sender, which
 * would then declare us dead although we answer its pings. */
static void on_suspect_or_dead(struct swim *s, const struct swim_addr *from, const struct memberlist_msg *m)
{
        struct memberlist_msg alive;

        if (m->type == MEMBERLIST_MSG_SUSPECT)
                swim_handle_suspect(s, m);
        else
                swim_handle_dead(s, m);
        if (s->leaving || !is_local_name(s, m->node))
                return;
        alive = swim_self_alive_msg(s);
        swim_send(s, from, &alive, false);
}

static void on_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct swim_receive_ctx *rx = ctx;
        struct swim *s = rx->s;
        struct memberlist_msg m;

        if (memberlist_msg_decode(&m, bytes, n) < 0) {
                s->stats.bad_messages++;
                return;
        }
        switch (m.type) {
        case MEMBERLIST_MSG_PING: on_ping(s, rx->from, &m); break;
        case MEMBERLIST_MSG_INDIRECT_PING: swim_handle_indirect_ping(s, rx->from, &m); break;
        case MEMBERLIST_MSG_ACK: swim_handle_ack(s, m.seq); break;
        case MEMBERLIST_MSG_NACK: swim_handle_nack(s, m.seq); break;
        case MEMBERLIST_MSG_ALIVE:
                if (m.port == 0)
                        m.port = s->self->port;
                swim_handle_alive(s, &m);
                break;
        case MEMBERLIST_MSG_SUSPECT:
        case MEMBERLIST_MSG_DEAD: on_suspect_or_dead(s, rx->from, &m); break;
        default: s->stats.ignored++; break; /* for example a message that belongs on a stream */
        }
}

void swim_handle_packet(
        struct swim *s, const struct swim_addr *from, const uint8_t *bytes, size_t n, uint64_t now_ms)
{
        struct swim_receive_ctx rx = { s, from };
        unsigned bad = 0;

        s->now_ms = MAX(s->now_ms, now_ms);
        if (n == 0)
                return;
        packet_for_each_message(bytes, n, on_message, &rx, &bad);
        s->stats.bad_messages += bad;
}

/* ---- Push/pull ---- */

constexpr int VERSIONS = 6;
enum { PMIN, PMAX, PCUR, DMIN, DMAX, DCUR };

/* The protocol and delegate version ranges that every member's current versions must lie in. */
struct version_range {
        uint8_t pmin, pmax, dmin, dmax;
};

static void version_range_narrow(struct version_range *v, const uint8_t vsn[static VERSIONS])
{
        v->pmin = MAX(v->pmin, vsn[PMIN]);
        v->pmax = MIN(v->pmax, vsn[PMAX]);
        v->dmin = MAX(v->dmin, vsn[DMIN]);
        v->dmax = MIN(v->dmax, vsn[DMAX]);
}

static bool version_range_contains(const struct version_range *v, const uint8_t vsn[static VERSIONS])
{
        return v->pmin <= vsn[PCUR] && vsn[PCUR] <= v->pmax && v->dmin <= vsn[DCUR] && vsn[DCUR] <= v->dmax;
}

/* Some Go members forward entries without a version vector, and then reject each other's state because of
 * them. Such entries are skipped here. */
static bool entry_has_versions(const struct memberlist_entry *e)
{
        return e->vsn.n == VERSIONS && e->vsn.p[PMIN] != 0 && e->vsn.p[PMAX] != 0;
}

/* Equivalent to memberlist's verifyProtocol(). Returns -EPROTO if the members' versions are incompatible, in
 * which case nothing is merged. */
static int verify_protocol(const struct swim *s, struct memberlist_reader r, size_t n)
{
        struct version_range v = { 0, 255, 0, 255 };
        struct memberlist_reader second_pass = r;
        struct memberlist_entry e;

        for (size_t i = 0; i < n; i++) {
                if (memberlist_entry_decode(&e, &r) < 0)
                        return -EBADMSG;
                if (e.state == MEMBERLIST_STATE_ALIVE && entry_has_versions(&e))
                        version_range_narrow(&v, e.vsn.p);
        }
        for (size_t i = 0; i < s->n_nodes; i++)
                if (s->nodes[i]->state == SWIM_ALIVE)
                        version_range_narrow(&v, s->nodes[i]->vsn);
        for (size_t i = 0; i < n; i++) {
                if (memberlist_entry_decode(&e, &second_pass) < 0)
                        return -EBADMSG;
                if (entry_has_versions(&e) && !version_range_contains(&v, e.vsn.p))
                        return -EPROTO;
        }
        for (size_t i = 0; i < s->n_nodes; i++)
                if (!version_range_contains(&v, s->nodes[i]->vsn))
                        return -EPROTO;
        return 0;
}

static void merge_entry(struct swim *s, const struct memberlist_entry *e)
{
        struct memberlist_msg m = {
                .incarnation = e->incarnation,
                .node = e->name,
                .from = swim_name_of(s->self),
                .addr = e->addr,
                .port = e->port ? e->port : s->self->port,
                .meta = e->meta,
                .vsn = e->vsn,
        };

        switch (e->state) {
        case MEMBERLIST_STATE_ALIVE:
                m.type = MEMBERLIST_MSG_ALIVE;
                swim_handle_alive(s, &m);
                break;
        case MEMBERLIST_STATE_LEFT:
                m.type = MEMBERLIST_MSG_DEAD;
                m.from = e->name;
                swim_handle_dead(s, &m);
                break;
        case MEMBERLIST_STATE_DEAD:
                /* An entry in state dead makes the member suspect instead of dead, which gives the member a
                 * chance to refute. */
        case MEMBERLIST_STATE_SUSPECT:
                m.type = MEMBERLIST_MSG_SUSPECT;
                swim_handle_suspect(s, &m);
                break;
        default: s->stats.ignored++; break;
        }
}

int swim_merge(struct swim *s, const uint8_t *bytes, size_t n, uint64_t now_ms)
{
        struct memberlist_reader r = { bytes, n, 1 };
        struct memberlist_push_pull head;
        int err;

        s->now_ms = MAX(s->now_ms, now_ms);
        if (n < 1 || bytes[0] != MEMBERLIST_MSG_PUSH_PULL || memberlist_push_pull_decode(&head, &r) < 0)
                return -EBADMSG;
        err = verify_protocol(s, r, head.n_entries);
        if (err < 0)
                return err;
        for (size_t i = 0; i < head.n_entries; i++) {
                struct memberlist_entry e;

                if (memberlist_entry_decode(&e, &r) < 0)
                        return -EBADMSG;
                if (entry_has_versions(&e))
                        merge_entry(s, &e);
        }
        return 0;
}

void swim_local_state(const struct swim *s, bool join, struct buf *out)
{
        memberlist_push_pull_encode(out, join, s->n_nodes);
        for (size_t i = 0; i < s->n_nodes; i++) {
                const struct swim_node *n = s->nodes[i];
                const struct memberlist_entry e = {
                        .name = swim_name_of(n),
                        .addr = { n->addr, n->n_addr },
                        .port = n->port,
                        .meta = { n->meta, n->n_meta },
                        .vsn = { n->vsn, sizeof(n->vsn) },
                        .incarnation = n->incarnation,
                        .state = n->state,
                };

                memberlist_entry_encode(out, &e);
        }
}
