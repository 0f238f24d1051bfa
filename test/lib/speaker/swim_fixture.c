/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the SWIM test fixture; see swim_fixture.h. */
#include "test/lib/speaker/swim_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/packet.h"

const char *swim_fixture_name(unsigned k)
{
        static thread_local char names[16][16];
        static thread_local unsigned next;
        char *name = names[next++ % ARRAY_LEN(names)];

        (void)snprintf(name, sizeof(names[0]), "n%u", k);
        return name;
}

struct swim_addr swim_fixture_addr(unsigned k)
{
        return (struct swim_addr){
                .ip = { .family = IP_V4, .b = { 10, (uint8_t)(k >> 16), (uint8_t)(k >> 8), (uint8_t)k } },
                .port = 7946,
        };
}

struct memberlist_bytes swim_fixture_bytes(const char *text)
{
        return (struct memberlist_bytes){ (const uint8_t *)text, strlen(text) };
}

struct record_ctx {
        struct swim_fixture *b;
        const struct swim_addr *to;
        bool crc;
};

static void record_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct record_ctx *k = ctx;
        struct swim_fixture *b = k->b;
        struct swim_fixture_msg *m = &b->msgs[b->n_msgs];

        if (b->n_msgs == SWIM_FIXTURE_RECORD_MAX)
                return;
        ck_assert_int_eq(memberlist_msg_decode(&m->m, bytes, n), 0);
        m->to = *k->to;
        m->at_ms = b->now_ms;
        m->datagram = b->n_datagrams;
        m->n_datagram = b->bytes[b->n_datagrams].len;
        m->crc = k->crc;
        b->n_msgs++;
}

static void on_send(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc)
{
        struct swim_fixture *b = ctx;
        unsigned bad = 0;

        b->n_bytes += n;
        if (b->n_datagrams < SWIM_FIXTURE_RECORD_MAX) {
                struct buf *copy = &b->bytes[b->n_datagrams];

                buf_reset(copy);
                buf_add(copy, bytes, n);
                ck_assert(buf_ok(copy));
                packet_for_each_message((const uint8_t *)copy->p, copy->len, record_message,
                        &(struct record_ctx){ b, to, crc }, &bad);
                ck_assert_uint_eq(bad, 0);
                b->n_datagrams++;
        }
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool)
{
        struct swim_fixture *b = ctx;

        /* The SWIM core treats joins and periodic syncs alike. */
        if (b->n_push_pulls < SWIM_FIXTURE_RECORD_MAX)
                b->push_pulls[b->n_push_pulls++] = *to;
}

static void on_stream_ping(
        void *ctx, const struct swim_addr *to, const char *, uint32_t seq, uint32_t timeout_ms)
{
        struct swim_fixture *b = ctx;

        /* The sequence number is enough to identify a ping. */
        if (b->n_streams == SWIM_FIXTURE_RECORD_MAX)
                return;
        b->streams[b->n_streams].to = *to;
        b->streams[b->n_streams].seq = seq;
        b->streams[b->n_streams++].timeout_ms = timeout_ms;
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        struct swim_fixture *b = ctx;
        struct swim_fixture_event *e = &b->events[b->n_events];

        if (b->n_events == SWIM_FIXTURE_RECORD_MAX)
                return;
        e->type = ev->type;
        e->status = ev->member->status;
        e->n_missed = ev->n_missed;
        e->at_ms = b->now_ms;
        (void)snprintf(e->name, sizeof(e->name), "%s", ev->member->name);
        (void)snprintf(e->message, sizeof(e->message), "%s", ev->message ? ev->message : "");
        b->n_events++;
}

struct swim_conf swim_fixture_conf(struct swim_fixture *b, const char *name, size_t max_members)
{
        return (struct swim_conf){
                .name = name,
                .advertise = swim_fixture_addr(0),
                .tuning = &b->tuning,
                .seed = 1,
                .max_members = max_members,
                .send = on_send,
                .push_pull = on_push_pull,
                .stream_ping = on_stream_ping,
                .event = on_event,
                .ctx = b,
        };
}

struct swim_fixture *swim_fixture_new(const struct tuning *t, size_t max_members)
{
        struct swim_fixture *b = calloc(1, sizeof(*b));
        struct swim_conf conf;

        ck_assert_ptr_nonnull(b);
        b->tuning = t ? *t : tuning_lan;
        b->now_ms = 1000;
        conf = swim_fixture_conf(b, "n0", max_members);
        ck_assert_int_eq(swim_new(&b->s, &conf, b->now_ms), 0);
        return b;
}

struct swim_fixture *swim_fixture_free(struct swim_fixture *b)
{
        if (!b)
                return nullptr;
        swim_free(b->s);
        for (size_t i = 0; i < SWIM_FIXTURE_RECORD_MAX; i++)
                buf_fini(&b->bytes[i]);
        free(b);
        return nullptr;
}

void swim_fixture_clear(struct swim_fixture *b)
{
        b->n_datagrams = b->n_msgs = b->n_events = b->n_push_pulls = b->n_streams = b->n_bytes = 0;
}

void swim_fixture_run(struct swim_fixture *b, uint64_t ms)
{
        uint64_t end = b->now_ms + ms;

        while (swim_deadline(b->s) <= end) {
                b->now_ms = MAX(b->now_ms, swim_deadline(b->s));
                swim_tick(b->s, b->now_ms);
        }
        b->now_ms = end;
}

void swim_fixture_deliver(struct swim_fixture *b, unsigned from, const struct memberlist_msg *m)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct swim_addr at = swim_fixture_addr(from);

        memberlist_msg_encode(&out, m);
        swim_handle_packet(b->s, &at, (const uint8_t *)out.p, out.len, b->now_ms);
}

struct memberlist_msg swim_fixture_alive_msg(unsigned k, uint32_t incarnation)
{
        static const uint8_t vsn[] = { 1, 5, 2, 0, 0, 0 };
        static thread_local struct swim_addr at[16];
        static thread_local unsigned next;
        struct swim_addr *a = &at[next++ % ARRAY_LEN(at)];

        *a = swim_fixture_addr(k);
        return (struct memberlist_msg){
                .type = MEMBERLIST_MSG_ALIVE,
                .incarnation = incarnation,
                .node = swim_fixture_bytes(swim_fixture_name(k)),
                .addr = { a->ip.b, 4 },
                .port = a->port,
                .vsn = { vsn, sizeof(vsn) },
        };
}

void swim_fixture_alive(struct swim_fixture *b, unsigned k, uint32_t incarnation)
{
        struct memberlist_msg m = swim_fixture_alive_msg(k, incarnation);

        swim_fixture_deliver(b, k, &m);
}

static void deliver_accusation(struct swim_fixture *b, enum memberlist_msg_type type, unsigned k,
        uint32_t incarnation, unsigned from)
{
        swim_fixture_deliver(b, from,
                &(struct memberlist_msg){ .type = type,
                        .incarnation = incarnation,
                        .node = swim_fixture_bytes(swim_fixture_name(k)),
                        .from = swim_fixture_bytes(swim_fixture_name(from)) });
}

void swim_fixture_suspect(struct swim_fixture *b, unsigned k, uint32_t incarnation, unsigned from)
{
        deliver_accusation(b, MEMBERLIST_MSG_SUSPECT, k, incarnation, from);
}

void swim_fixture_dead(struct swim_fixture *b, unsigned k, uint32_t incarnation, unsigned from)
{
        deliver_accusation(b, MEMBERLIST_MSG_DEAD, k, incarnation, from);
}

void swim_fixture_ack(struct swim_fixture *b, unsigned from, uint32_t seq)
{
        swim_fixture_deliver(b, from, &(struct memberlist_msg){ .type = MEMBERLIST_MSG_ACK, .seq = seq });
}

void swim_fixture_ack_all(struct swim_fixture *b)
{
        for (size_t k = 0; k < b->n_msgs; k++)
                if (b->msgs[k].m.type == MEMBERLIST_MSG_PING) {
                        const uint8_t *at = b->msgs[k].to.ip.b;

                        swim_fixture_ack(b, (unsigned)(at[1] << 16 | at[2] << 8 | at[3]), b->msgs[k].m.seq);
                }
        b->n_msgs = b->n_datagrams = 0;
}

void swim_fixture_add_members(struct swim_fixture *b, unsigned n)
{
        for (unsigned k = 1; k < n; k++)
                swim_fixture_alive(b, k, 1);
        swim_fixture_clear(b);
}

const struct swim_fixture_msg *swim_fixture_find_sent(
        const struct swim_fixture *b, size_t i, enum memberlist_msg_type type, const char *node, int to)
{
        struct swim_addr at = swim_fixture_addr((unsigned)to);

        for (size_t k = 0; k < b->n_msgs; k++) {
                const struct swim_fixture_msg *m = &b->msgs[k];

                if (m->m.type == type && (to < 0 || ip_equal(&m->to.ip, &at.ip)) &&
                        (!node ||
                                (m->m.node.n == strlen(node) &&
                                        memcmp(m->m.node.p, node, m->m.node.n) == 0)) &&
                        i-- == 0)
                        return m;
        }
        return nullptr;
}

size_t swim_fixture_n_sent(
        const struct swim_fixture *b, enum memberlist_msg_type type, const char *node, int to)
{
        size_t n = 0;

        while (swim_fixture_find_sent(b, n, type, node, to))
                n++;
        return n;
}

const struct swim_fixture_event *swim_fixture_find_event(
        const struct swim_fixture *b, size_t i, enum swim_event_type type, const char *name)
{
        for (size_t k = 0; k < b->n_events; k++)
                if (b->events[k].type == type && (!name || strcmp(b->events[k].name, name) == 0) && i-- == 0)
                        return &b->events[k];
        return nullptr;
}

size_t swim_fixture_n_events(const struct swim_fixture *b, enum swim_event_type type, const char *name)
{
        size_t n = 0;

        while (swim_fixture_find_event(b, n, type, name))
                n++;
        return n;
}

struct swim_member swim_fixture_member(const struct swim_fixture *b, unsigned k)
{
        struct swim_member m = {};

        (void)swim_find_member(b->s, swim_fixture_name(k), &m);
        return m;
}
