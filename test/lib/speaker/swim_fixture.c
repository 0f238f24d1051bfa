/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the SWIM test fixture; see swim_fixture.h. */
#include "test/lib/speaker/swim_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/memberlist/packet.h"
#include "test/lib/alloc_fault.h"

const char *box_name(unsigned k)
{
        static _Thread_local char names[16][16];
        static _Thread_local unsigned next;
        char *name = names[next++ % ARRAY_LEN(names)];

        (void)snprintf(name, sizeof(names[0]), "n%u", k);
        return name;
}

struct swim_addr box_at(unsigned k)
{
        return (struct swim_addr){
                .ip = { .family = IP_V4, .b = { 10, (uint8_t)(k >> 16), (uint8_t)(k >> 8), (uint8_t)k } },
                .port = 7946,
        };
}

struct memberlist_bytes box_bytes(const char *text)
{
        return (struct memberlist_bytes){ (const uint8_t *)text, strlen(text) };
}

struct keep {
        struct swimbox *b;
        const struct swim_addr *to;
        bool crc;
};

static void keep_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct keep *k = ctx;
        struct swimbox *b = k->b;
        struct box_msg *m = &b->msgs[b->n_msgs];

        if (b->n_msgs == BOX_KEEP)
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
        struct swimbox *b = ctx;
        bool paused = alloc_fault_pause();
        unsigned bad = 0;

        b->n_bytes += n;
        if (b->n_datagrams < BOX_KEEP) {
                struct buf *copy = &b->bytes[b->n_datagrams];

                buf_reset(copy);
                buf_add(copy, bytes, n);
                ck_assert(buf_ok(copy));
                ck_assert_int_eq(packet_for_each_message((const uint8_t *)copy->p, copy->len, keep_message,
                                         &(struct keep){ b, to, crc }, &bad),
                        0);
                ck_assert_uint_eq(bad, 0);
                b->n_datagrams++;
        }
        alloc_fault_resume(paused);
}

static void on_push_pull(void *ctx, const struct swim_addr *to, bool join)
{
        struct swimbox *b = ctx;

        (void)join; /* The SWIM core treats joins and periodic syncs alike. */
        if (b->n_push_pulls < BOX_KEEP)
                b->push_pulls[b->n_push_pulls++] = *to;
}

static void on_stream_ping(
        void *ctx, const struct swim_addr *to, const char *node, uint32_t seq, uint32_t timeout_ms)
{
        struct swimbox *b = ctx;

        (void)node; /* The sequence number is enough to identify a ping. */
        if (b->n_streams == BOX_KEEP)
                return;
        b->streams[b->n_streams].to = *to;
        b->streams[b->n_streams].seq = seq;
        b->streams[b->n_streams++].timeout_ms = timeout_ms;
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        struct swimbox *b = ctx;
        struct box_event *e = &b->events[b->n_events];

        if (b->n_events == BOX_KEEP)
                return;
        e->type = ev->type;
        e->status = ev->member->status;
        e->n_missed = ev->n_missed;
        e->at_ms = b->now_ms;
        (void)snprintf(e->name, sizeof(e->name), "%s", ev->member->name);
        (void)snprintf(e->words, sizeof(e->words), "%s", ev->message ? ev->message : "");
        b->n_events++;
}

struct swim_conf box_conf(struct swimbox *b, const char *name, size_t max_members)
{
        return (struct swim_conf){
                .name = name,
                .advertise = box_at(0),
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

struct swimbox *box_new(const struct tuning *t, size_t max_members)
{
        struct swimbox *b = calloc(1, sizeof(*b));
        struct swim_conf conf;

        ck_assert_ptr_nonnull(b);
        b->tuning = t ? *t : tuning_lan;
        b->now_ms = 1000;
        conf = box_conf(b, "n0", max_members);
        ck_assert_int_eq(swim_new(&b->s, &conf, b->now_ms), 0);
        return b;
}

struct swimbox *box_free(struct swimbox *b)
{
        if (!b)
                return NULL;
        swim_free(b->s);
        for (size_t i = 0; i < BOX_KEEP; i++)
                buf_fini(&b->bytes[i]);
        free(b);
        return NULL;
}

void box_clear(struct swimbox *b)
{
        b->n_datagrams = b->n_msgs = b->n_events = b->n_push_pulls = b->n_streams = b->n_bytes = 0;
}

void box_run(struct swimbox *b, uint64_t ms)
{
        uint64_t end = b->now_ms + ms;

        while (swim_deadline(b->s) <= end) {
                b->now_ms = MAX(b->now_ms, swim_deadline(b->s));
                swim_tick(b->s, b->now_ms);
        }
        b->now_ms = end;
}

void box_give(struct swimbox *b, unsigned from, const struct memberlist_msg *m)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct swim_addr at = box_at(from);
        bool paused = alloc_fault_pause();

        ck_assert_int_eq(memberlist_msg_encode(&out, m), 0);
        alloc_fault_resume(paused);
        swim_handle_packet(b->s, &at, (const uint8_t *)out.p, out.len, b->now_ms);
}

struct memberlist_msg box_alive_msg(unsigned k, uint32_t incarnation)
{
        static const uint8_t vsn[] = { 1, 5, 2, 0, 0, 0 };
        static _Thread_local struct swim_addr at[16];
        static _Thread_local unsigned next;
        struct swim_addr *a = &at[next++ % ARRAY_LEN(at)];

        *a = box_at(k);
        return (struct memberlist_msg){
                .type = MEMBERLIST_MSG_ALIVE,
                .incarnation = incarnation,
                .node = box_bytes(box_name(k)),
                .addr = { a->ip.b, 4 },
                .port = a->port,
                .vsn = { vsn, sizeof(vsn) },
        };
}

void box_alive(struct swimbox *b, unsigned k, uint32_t incarnation)
{
        struct memberlist_msg m = box_alive_msg(k, incarnation);

        box_give(b, k, &m);
}

static void give_accusation(
        struct swimbox *b, enum memberlist_msg_type type, unsigned k, uint32_t incarnation, unsigned from)
{
        box_give(b, from,
                &(struct memberlist_msg){ .type = type,
                        .incarnation = incarnation,
                        .node = box_bytes(box_name(k)),
                        .from = box_bytes(box_name(from)) });
}

void box_suspect(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from)
{
        give_accusation(b, MEMBERLIST_MSG_SUSPECT, k, incarnation, from);
}

void box_dead(struct swimbox *b, unsigned k, uint32_t incarnation, unsigned from)
{
        give_accusation(b, MEMBERLIST_MSG_DEAD, k, incarnation, from);
}

void box_ack(struct swimbox *b, unsigned from, uint32_t seq)
{
        box_give(b, from, &(struct memberlist_msg){ .type = MEMBERLIST_MSG_ACK, .seq = seq });
}

void box_ack_all(struct swimbox *b)
{
        for (size_t k = 0; k < b->n_msgs; k++)
                if (b->msgs[k].m.type == MEMBERLIST_MSG_PING) {
                        const uint8_t *at = b->msgs[k].to.ip.b;

                        box_ack(b, (unsigned)(at[1] << 16 | at[2] << 8 | at[3]), b->msgs[k].m.seq);
                }
        b->n_msgs = b->n_datagrams = 0;
}

void box_ring(struct swimbox *b, unsigned n)
{
        for (unsigned k = 1; k < n; k++)
                box_alive(b, k, 1);
        box_clear(b);
}

const struct box_msg *box_sent(
        const struct swimbox *b, size_t i, enum memberlist_msg_type type, const char *node, int to)
{
        struct swim_addr at = box_at((unsigned)to);

        for (size_t k = 0; k < b->n_msgs; k++) {
                const struct box_msg *m = &b->msgs[k];

                if (m->m.type == type && (to < 0 || ip_equal(&m->to.ip, &at.ip)) &&
                        (!node ||
                                (m->m.node.n == strlen(node) &&
                                        memcmp(m->m.node.p, node, m->m.node.n) == 0)) &&
                        i-- == 0)
                        return m;
        }
        return NULL;
}

size_t box_n_sent(const struct swimbox *b, enum memberlist_msg_type type, const char *node, int to)
{
        size_t n = 0;

        while (box_sent(b, n, type, node, to))
                n++;
        return n;
}

const struct box_event *box_event(
        const struct swimbox *b, size_t i, enum swim_event_type type, const char *name)
{
        for (size_t k = 0; k < b->n_events; k++)
                if (b->events[k].type == type && (!name || strcmp(b->events[k].name, name) == 0) && i-- == 0)
                        return &b->events[k];
        return NULL;
}

size_t box_n_events(const struct swimbox *b, enum swim_event_type type, const char *name)
{
        size_t n = 0;

        while (box_event(b, n, type, name))
                n++;
        return n;
}

struct swim_member box_member(const struct swimbox *b, unsigned k)
{
        struct swim_member m = { 0 };

        (void)swim_find_member(b->s, box_name(k), &m);
        return m;
}
