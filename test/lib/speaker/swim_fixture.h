/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_fixture - runs one SWIM instance on a virtual clock, and records every message and event that the
 * instance emits. Members are numbered: member k is named "n<k>" and has the address 10.0.x.y:7946. Member 0
 * is the instance under test. */
#include "common/base/buf.h"
#include "speaker/layer2/memberlist/swim/swim.h"

constexpr int SWIM_FIXTURE_RECORD_MAX = 4096;

struct swim_fixture_msg { /* One message from a sent datagram. */
        struct memberlist_msg m;
        struct swim_addr to;
        uint64_t at_ms;
        size_t datagram; /* Index of the datagram, starting at 0. */
        size_t n_datagram; /* Size of the datagram in bytes. */
        bool crc;
};

struct swim_fixture_event {
        enum swim_event_type type;
        enum swim_status status;
        unsigned n_missed;
        uint64_t at_ms;
        char name[64], message[128];
};

struct swim_fixture {
        struct swim *s;
        struct tuning tuning;
        uint64_t now_ms;
        /* Copies of the datagrams. The recorded messages point into these copies. */
        struct buf bytes[SWIM_FIXTURE_RECORD_MAX];
        struct swim_fixture_msg msgs[SWIM_FIXTURE_RECORD_MAX];
        struct swim_fixture_event events[SWIM_FIXTURE_RECORD_MAX];
        struct swim_addr push_pulls[SWIM_FIXTURE_RECORD_MAX];
        struct {
                struct swim_addr to;
                uint32_t seq, timeout_ms;
        } streams[SWIM_FIXTURE_RECORD_MAX];
        size_t n_datagrams, n_msgs, n_events, n_push_pulls, n_streams, n_bytes;
};

/* Creates the fixture with its clock at 1000 ms, without joining any member. If @t is nullptr, the LAN
 * profile is used. */
struct swim_fixture *swim_fixture_new(const struct tuning *t, size_t max_members);
struct swim_fixture *swim_fixture_free(struct swim_fixture *b);
DEFINE_CLEANUP(struct swim_fixture, swim_fixture_free);
void swim_fixture_clear(struct swim_fixture *b); /* Discards the recorded messages and events. */
/* Advances the clock by @ms and runs all timers that fall due. */
void swim_fixture_run(struct swim_fixture *b, uint64_t ms);
struct swim_conf swim_fixture_conf(struct swim_fixture *b, const char *name, size_t max_members);

/* Returns the name of member @k in one of 16 rotating static buffers. */
const char *swim_fixture_name(unsigned k);
struct swim_addr swim_fixture_addr(unsigned k);
/* Delivers a datagram that contains the single message @m. */
void swim_fixture_deliver(struct swim_fixture *b, unsigned from, const struct memberlist_msg *m);
void swim_fixture_alive(struct swim_fixture *b, unsigned k, uint32_t incarnation);
void swim_fixture_suspect(struct swim_fixture *b, unsigned k, uint32_t incarnation, unsigned from);
void swim_fixture_dead(struct swim_fixture *b, unsigned k, uint32_t incarnation, unsigned from);
void swim_fixture_ack(struct swim_fixture *b, unsigned from, uint32_t seq);
/* Acknowledges every recorded ping, then discards the recorded messages. */
void swim_fixture_ack_all(struct swim_fixture *b);
/* Makes members 1 to n-1 alive with incarnation 1, then calls swim_fixture_clear(). */
void swim_fixture_add_members(struct swim_fixture *b, unsigned n);
struct memberlist_bytes swim_fixture_bytes(const char *text);
struct memberlist_msg swim_fixture_alive_msg(unsigned k, uint32_t incarnation);

/* Returns the i-th sent message of @type that is about @node (nullptr for any) and addressed to member @to
 * (-1 for any). Returns nullptr if there is no such message. */
const struct swim_fixture_msg *swim_fixture_find_sent(
        const struct swim_fixture *b, size_t i, enum memberlist_msg_type type, const char *node, int to);
size_t swim_fixture_n_sent(
        const struct swim_fixture *b, enum memberlist_msg_type type, const char *node, int to);
size_t swim_fixture_n_events(const struct swim_fixture *b, enum swim_event_type type, const char *name);
const struct swim_fixture_event *swim_fixture_find_event(
        const struct swim_fixture *b, size_t i, enum swim_event_type type, const char *name);
/* Returns member @k. The result's name is nullptr if the member is unknown. */
struct swim_member swim_fixture_member(const struct swim_fixture *b, unsigned k);
