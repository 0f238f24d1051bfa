/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swimbox - one gossip core in a box: a virtual clock, and everything it sends or says is kept. Members are numbered:
 * number k is "n<k>" at 10.0.x.y:7946. Number 0 is the core itself. */
#include "common/base/buf.h"
#include "speaker/memberlist/swim.h"

#define BOX_KEEP 4096

struct box_msg { /* one message of a datagram */
        struct gossip_msg m;
        struct swim_addr to;
        uint64_t at_ms;
        size_t datagram; /* which; 0: the first */
        size_t n_datagram; /* its bytes */
        bool crc;
};

struct box_event {
        enum swim_event_type type;
        enum swim_status status;
        unsigned n_missed;
        uint64_t at_ms;
        char name[64], words[128];
};

struct swimbox {
        struct swim *s;
        struct tuning tuning;
        uint64_t now_ms;
        struct buf bytes[BOX_KEEP]; /* of datagrams: messages point into them */
        struct box_msg msgs[BOX_KEEP];
        struct box_event events[BOX_KEEP];
        struct swim_addr push_pulls[BOX_KEEP];
        struct {
                struct swim_addr to;
                uint32_t seq, timeout_ms;
        } streams[BOX_KEEP];
        size_t n_datagrams, n_msgs, n_events, n_push_pulls, n_streams, n_bytes;
};

struct swimbox *box_new(
        const struct tuning *t, size_t max_members); /* NULL tuning: LAN, at 1000 ms, without join */
struct swimbox *box_free(struct swimbox *b);
DEFINE_CLEANUP(struct swimbox, box_free);
void box_clear(struct swimbox *b); /* forgets what was sent and said */
void box_run(struct swimbox *b, uint64_t ms); /* so much time passes */
struct swim_conf box_conf(struct swimbox *b, const char *name, size_t max_members);

const char *box_name(unsigned k); /* in a ring of buffers */
struct swim_addr box_at(unsigned k);
void box_give(struct swimbox *b, unsigned from, const struct gossip_msg *m); /* a datagram of one message */
void box_alive(struct swimbox *b, unsigned k, uint32_t incarnation);
void box_suspect(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from);
void box_dead(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from);
void box_ack(struct swimbox *b, unsigned from, uint32_t seq);
void box_ack_all(struct swimbox *b); /* every ping that was sent; forgets what was sent */
void box_ring(
        struct swimbox *b, unsigned n); /* members 1..n-1 are alive with incarnation 1; then box_clear() */
struct gossip_bytes box_bytes(const char *text);
struct gossip_msg box_alive_msg(unsigned k, uint32_t incarnation);

/* The i-th sent message of that type about @node (NULL: any) to member @to (-1: any); NULL: there is none. */
const struct box_msg *box_sent(
        const struct swimbox *b, size_t i, enum gossip_type type, const char *node, int to);
size_t box_n_sent(const struct swimbox *b, enum gossip_type type, const char *node, int to);
size_t box_n_events(const struct swimbox *b, enum swim_event_type type, const char *name);
const struct box_event *box_event(
        const struct swimbox *b, size_t i, enum swim_event_type type, const char *name);
struct swim_member box_member(const struct swimbox *b, unsigned k); /* name NULL: not known */
