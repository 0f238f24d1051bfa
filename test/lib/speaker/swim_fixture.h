/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_fixture - runs one SWIM instance on a virtual clock, and records every message and event that the
 * instance emits. Members are numbered: member k is named "n<k>" and has the address 10.0.x.y:7946. Member 0
 * is the instance under test. */
#include "common/base/buf.h"
#include "speaker/memberlist/swim.h"

#define BOX_KEEP 4096

struct box_msg { /* One message from a sent datagram. */
        struct memberlist_msg m;
        struct swim_addr to;
        uint64_t at_ms;
        size_t datagram; /* Index of the datagram, starting at 0. */
        size_t n_datagram; /* Size of the datagram in bytes. */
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
        /* Copies of the datagrams. The recorded messages point into these copies. */
        struct buf bytes[BOX_KEEP];
        struct box_msg msgs[BOX_KEEP];
        struct box_event events[BOX_KEEP];
        struct swim_addr push_pulls[BOX_KEEP];
        struct {
                struct swim_addr to;
                uint32_t seq, timeout_ms;
        } streams[BOX_KEEP];
        size_t n_datagrams, n_msgs, n_events, n_push_pulls, n_streams, n_bytes;
};

/* Creates the fixture with its clock at 1000 ms, without joining any member. If @t is NULL, the LAN profile
 * is used. */
struct swimbox *box_new(const struct tuning *t, size_t max_members);
struct swimbox *box_free(struct swimbox *b);
DEFINE_CLEANUP(struct swimbox, box_free);
void box_clear(struct swimbox *b); /* Discards the recorded messages and events. */
/* Advances the clock by @ms and runs all timers that fall due. */
void box_run(struct swimbox *b, uint64_t ms);
struct swim_conf box_conf(struct swimbox *b, const char *name, size_t max_members);

const char *box_name(unsigned k); /* Returns the name of member @k in one of 16 rotating static buffers. */
struct swim_addr box_at(unsigned k);
/* Delivers a datagram that contains the single message @m. */
void box_give(struct swimbox *b, unsigned from, const struct memberlist_msg *m);
void box_alive(struct swimbox *b, unsigned k, uint32_t incarnation);
void box_suspect(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from);
void box_dead(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from);
void box_ack(struct swimbox *b, unsigned from, uint32_t seq);
/* Acknowledges every recorded ping, then discards the recorded messages. */
void box_ack_all(struct swimbox *b);
/* Makes members 1 to n-1 alive with incarnation 1, then calls swim_fixture_clear(). */
void box_ring(struct swimbox *b, unsigned n);
struct memberlist_bytes box_bytes(const char *text);
struct memberlist_msg box_alive_msg(unsigned k, uint32_t incarnation);

/* Returns the i-th sent message of @type that is about @node (NULL for any) and addressed to member @to (-1
 * for any). Returns NULL if there is no such message. */
const struct box_msg *box_sent(
        const struct swimbox *b, size_t i, enum memberlist_msg_type type, const char *node, int to);
size_t box_n_sent(const struct swimbox *b, enum memberlist_msg_type type, const char *node, int to);
size_t box_n_events(const struct swimbox *b, enum swim_event_type type, const char *name);
const struct box_event *box_event(
        const struct swimbox *b, size_t i, enum swim_event_type type, const char *name);
/* Returns member @k. The result's name is NULL if the member is unknown. */
struct swim_member box_member(const struct swimbox *b, unsigned k);
