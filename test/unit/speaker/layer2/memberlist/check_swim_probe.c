/* SPDX-License-Identifier: Apache-2.0 */
/* Tests SWIM probes, relayed pings, the health score, gossip rounds and the push/pull interval. */
#include <string.h>

#include "test/lib/speaker/swim_fixture.h"
#include "test/lib/unit.h"

/* Clears the recorded messages, then runs until a ping is sent and returns it. */
static struct swim_fixture_msg next_ping(struct swim_fixture *b)
{
        const struct swim_fixture_msg *m;

        swim_fixture_clear(b);
        while (!(m = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, nullptr, -1)))
                swim_fixture_run(b, 1);
        return *m;
}

static void drain_broadcasts(struct swim_fixture *b) /* Runs until the broadcast queue is empty. */
{
        struct swim_stats c;

        do {
                swim_fixture_run(b, 100);
                swim_fixture_ack_all(b);
                swim_get_stats(b->s, &c);
        } while (c.broadcasts > 0);
        swim_fixture_clear(b);
}

static size_t health(const struct swim_fixture *b)
{
        struct swim_stats c;

        swim_get_stats(b->s, &c);
        return c.health;
}

TEST(acks_pings_addressed_to_self)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_addr source = swim_fixture_addr(7);
        struct memberlist_msg ping = {
                .type = MEMBERLIST_MSG_PING, .seq = 5, .node = swim_fixture_bytes("n0")
        };

        swim_fixture_add_members(b, 3);
        drain_broadcasts(b);
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ACK, nullptr, 1)->m.seq, 5);
        ck_assert_uint_eq(b->n_msgs, 1);
        swim_fixture_clear(b);
        ping.node = swim_fixture_bytes(""); /* old memberlist versions send no node name */
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 1), 1);
        ping.source_addr = (struct memberlist_bytes){ source.ip.b, 4 };
        ping.source_port = 999;
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 7), 1);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ACK, nullptr, 7)->to.port, 999);
        ping.source_port = 0; /* a source address without a port is ignored */
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 1), 2);
        swim_fixture_clear(b);
        ping.node = swim_fixture_bytes("n1"); /* a ping for an earlier member at this address */
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(b->n_msgs, 0);
}

/* A member that is marked dead or left and pings us gets a suspect message, at most once per second, so that
 * it can refute. */
TEST(dead_or_left_sender_gets_suspect_message, .rows = 2)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg ping = { .type = MEMBERLIST_MSG_PING,
                .seq = 5,
                .node = swim_fixture_bytes("n0"),
                .source_node = swim_fixture_bytes("n1") };

        swim_fixture_add_members(b, 4);
        drain_broadcasts(b);
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_SUSPECT, nullptr, -1), 0);
        swim_fixture_dead(b, 1, 3, _i ? 1 : 2); /* n1 is dead in one iteration and has left in the other */
        swim_fixture_clear(b);
        swim_fixture_deliver(b, 1, &ping);
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_SUSPECT, "n1", 1), 1);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1)->m.incarnation, 3);
        b->now_ms += 1000;
        swim_fixture_deliver(b, 1, &ping);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_SUSPECT, "n1", 1), 2);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 1), 3);
}

TEST(probes_each_live_member_once_per_pass)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 5);
        swim_fixture_dead(b, 4, 1, 2);
        drain_broadcasts(b);
        for (int round = 0; round < 10; round++) { /* Each member is probed once per pass through the list. */
                unsigned seen = 0;

                for (int i = 0; i < 3; i++) {
                        struct swim_fixture_msg m = next_ping(b);
                        unsigned k = m.to.ip.b[3];

                        ck_assert_uint_eq(seen & 1u << k, 0);
                        seen |= 1u << k;
                        ck_assert(m.m.node.n == 2 && m.m.node.p[1] == '0' + (int)k);
                        ck_assert_uint_eq(m.m.source_addr.n, 4);
                        ck_assert_uint_eq(m.m.source_port, 7946);
                        swim_fixture_ack(b, k, m.m.seq);
                }
                ck_assert_uint_eq(seen, 2 + 4 + 8);
        }
        ck_assert_uint_eq(b->n_events, 0);
        ck_assert_uint_eq(health(b), 0);
}

TEST(indirect_ack_completes_probe)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_fixture_msg m;
        unsigned k;

        swim_fixture_add_members(b, 5);
        drain_broadcasts(b);
        m = next_ping(b);
        k = m.to.ip.b[3];
        swim_fixture_run(b, 500);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_INDIRECT_PING, nullptr, -1), 3);
        for (size_t i = 0; i < 3; i++) {
                const struct swim_fixture_msg *request =
                        swim_fixture_find_sent(b, i, MEMBERLIST_MSG_INDIRECT_PING, nullptr, -1);

                ck_assert_uint_eq(request->m.seq, m.m.seq);
                ck_assert(request->m.nack);
                ck_assert_uint_eq(request->m.port, 7946);
                ck_assert_int_eq(memcmp(request->m.addr.p, m.to.ip.b, 4), 0);
                ck_assert_uint_ne(request->to.ip.b[3], k);
        }
        ck_assert_uint_eq(b->n_streams, 1);
        ck_assert_uint_eq(b->streams[0].seq, m.m.seq);
        ck_assert_uint_eq(b->streams[0].timeout_ms, 500);
        swim_fixture_run(b, 400);
        swim_fixture_ack(b, k == 1 ? 2 : 1, m.m.seq); /* an ack from any member counts */
        swim_fixture_run(b, 101);
        ck_assert_uint_eq(b->n_events, 0);
        ck_assert_uint_eq(health(b), 0);
}

/* Each case gives the responses in the second half of a probe, and the expected outcome. */
static const struct probe_case {
        const char *name;
        unsigned others, nacks;
        bool stream, no_tcp;
        size_t health;
        bool suspected;
} probe_cases[] = {
        { "no ack and no nack", 4, 0, false, false, 3, true },
        { "one nack of three", 4, 1, false, false, 2, true },
        { "three nacks of three", 4, 3, false, false, 0, true },
        { "more nacks than indirect probes", 4, 9, false, false, 0, true },
        { "only TCP gets through", 4, 0, true, false, 0, false },
        { "no peer for indirect probes", 0, 0, false, false, 1, true },
        { "no peer for indirect probes, TCP", 0, 0, true, false, 0, false },
        { "TCP pings are off", 0, 0, false, true, 1, true },
};

TEST(probe_outcome_sets_health_and_suspicion, .rows = ARRAY_LEN(probe_cases))
{
        const struct probe_case *t = &probe_cases[_i];
        struct tuning tuning = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = nullptr;
        struct swim_fixture_msg m;
        const struct swim_fixture_event *e;
        uint64_t began;
        char name[] = "n?";

        tuning.no_tcp_pings = t->no_tcp;
        b = swim_fixture_new(&tuning, 0);
        swim_fixture_add_members(b, t->others + 2);
        drain_broadcasts(b);
        m = next_ping(b);
        name[1] = (char)m.m.node.p[1];
        began = b->now_ms;
        swim_fixture_run(b, 600);
        ck_assert_uint_eq(b->n_streams, !t->no_tcp);
        for (unsigned i = 0; i < t->nacks; i++)
                swim_fixture_deliver(
                        b, 1, &(struct memberlist_msg){ .type = MEMBERLIST_MSG_NACK, .seq = m.m.seq });
        if (t->stream)
                swim_stream_acked(b->s, m.m.seq, b->now_ms);
        ck_assert_uint_eq(b->n_events, 0);
        swim_fixture_run(b, 410);
        ck_assert_msg(health(b) == t->health, "%s: %zu", t->name, health(b));
        e = swim_fixture_find_event(b, 0, SWIM_SUSPECTED, name);
        ck_assert_msg((e != nullptr) == t->suspected, "%s", t->name);
        if (e)
                ck_assert_uint_eq(e->at_ms - began, 1000);
}

/* A worse health score lengthens the probe. The next probe, which became due meanwhile, starts immediately
 * afterwards and only once. */
TEST(poor_health_lengthens_probes)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_fixture_msg m;
        uint64_t began;

        swim_fixture_add_members(b, 2);
        drain_broadcasts(b);
        for (unsigned i = 0; i < 9; i++)
                swim_fixture_suspect(b, 0, i + 1, 1); /* each refutation worsens the health score */
        ck_assert_uint_eq(health(b), 7); /* the maximum score */
        drain_broadcasts(b);
        while (health(b) > 2) {
                swim_fixture_run(b, 100);
                swim_fixture_ack_all(b);
        }
        m = next_ping(b);
        began = b->now_ms;
        ck_assert_ptr_null(swim_fixture_find_event(b, 0, SWIM_SUSPECTED, "n1"));
        while (!swim_fixture_find_event(b, 0, SWIM_SUSPECTED, "n1"))
                swim_fixture_run(b, 1);
        ck_assert_uint_eq(b->now_ms - began, 3000);
        ck_assert_uint_eq(b->streams[0].timeout_ms, 2500);
        /* the next probe started at once */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, nullptr, -1), 2);
        swim_fixture_run(b, 900);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, nullptr, -1), 2);
        (void)m; /* this ping is never acked */
}

TEST(probe_of_suspect_includes_suspect_message)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        const struct swim_fixture_msg *ping, *suspect;

        swim_fixture_add_members(b, 2);
        swim_fixture_suspect(b, 1, 1, 9);
        drain_broadcasts(b);
        swim_fixture_suspect(b, 1, 1, 9);
        (void)next_ping(b);
        ping = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n1", 1);
        suspect = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1);
        ck_assert_ptr_nonnull(suspect);
        ck_assert_uint_eq(ping->datagram, suspect->datagram);
        ck_assert(ping < suspect);
        ck_assert(ping->crc);
        ck_assert_int_eq(memcmp(suspect->m.from.p, "n0", 2), 0);
        ck_assert_uint_eq(suspect->m.incarnation, 1);
}

/* A member that we suspect is pinged again at growing intervals, because the earlier messages may have been
 * lost, for example in a short partition. */
TEST(own_suspects_are_pinged_with_backoff)
{
        static const uint64_t after[] = { 1000, 3000, 7000, 11000 };
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        uint64_t began;

        swim_fixture_add_members(b, 10);
        drain_broadcasts(b);
        began = b->now_ms;
        swim_fixture_suspect(b, 1, 1, 0);
        b->tuning.probe_interval = 100000; /* no periodic probes during the test */
        for (size_t i = 0; i < ARRAY_LEN(after); i++) {
                const struct swim_fixture_msg *request;

                swim_fixture_clear(b);
                while (!(request = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1)) ||
                        !swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n1", 1)) {
                        swim_fixture_ack_all(b);
                        swim_fixture_run(b, 10);
                        ck_assert_uint_le(b->now_ms - began, 24000);
                }
                ck_assert_uint_ge(b->now_ms - began, after[i]);
                ck_assert_uint_le(b->now_ms - began, after[i] + 20);
        }
        swim_fixture_suspect(b, 1, 1, 2);
        /* Both confirmations arrive long after the minimum timeout, but the suspect still gets time to
         * refute. */
        swim_fixture_suspect(b, 1, 1, 3);
        swim_fixture_run(b, 450);
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_SUSPECT);
        swim_fixture_run(b, 60);
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_DEAD);
}

/* ---- Pings relayed for other members ---- */

static struct memberlist_msg indirect_ping_for(unsigned k, bool nack)
{
        static struct swim_addr at;

        at = swim_fixture_addr(k);
        return (struct memberlist_msg){ .type = MEMBERLIST_MSG_INDIRECT_PING,
                .seq = 4711,
                .node = swim_fixture_bytes(swim_fixture_name(k)),
                .addr = { at.ip.b, 4 },
                .port = 7946,
                .nack = nack };
}

TEST(indirect_ping_is_relayed)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg request = indirect_ping_for(2, true);
        const struct swim_fixture_msg *ping;
        struct swim_addr source = swim_fixture_addr(9);

        swim_fixture_add_members(b, 3);
        drain_broadcasts(b);
        swim_fixture_deliver(b, 1, &request);
        ping = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n2", 2);
        ck_assert_ptr_nonnull(ping);
        ck_assert_uint_ne(ping->m.seq, 4711);
        swim_fixture_ack(b, 2, ping->m.seq);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ACK, nullptr, 1)->m.seq, 4711);
        swim_fixture_run(b, 600);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_NACK, nullptr, -1), 0);

        /* Without an ack, a nack goes to the requester's stated source address after the probe timeout. */
        swim_fixture_clear(b);
        request.source_addr = (struct memberlist_bytes){ source.ip.b, 4 };
        request.source_port = 7946;
        swim_fixture_deliver(b, 1, &request);
        ping = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n2", 2);
        swim_fixture_run(b, 499);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_NACK, nullptr, -1), 0);
        swim_fixture_run(b, 1);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_NACK, nullptr, 9)->m.seq, 4711);
        swim_fixture_ack(b, 2, ping->m.seq); /* too late */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 9), 0);

        swim_fixture_clear(b); /* No nack is sent unless requested. Port 0 means the local port. */
        request.nack = false;
        request.port = 0;
        swim_fixture_deliver(b, 1, &request);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n2", 2)->to.port, 7946);
        swim_fixture_run(b, 600);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_NACK, nullptr, -1), 0);
}

TEST(relayed_pings_are_limited)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg request = indirect_ping_for(2, false);

        swim_fixture_add_members(b, 2);
        drain_broadcasts(b);
        for (unsigned i = 0; i < 3000; i++)
                swim_fixture_deliver(b, 1, &request);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n2", -1), 1024);
        swim_fixture_run(b, 501);
        swim_fixture_clear(b);
        swim_fixture_deliver(b, 1, &request);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n2", -1), 1);
        request.addr.n = 3;
        swim_fixture_deliver(b, 1, &request);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n2", -1), 1);
}

TEST(unknown_sequence_numbers_are_ignored)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 3);
        for (uint32_t seq = 0; seq < 5000; seq++) {
                swim_fixture_ack(b, 1, seq);
                swim_fixture_deliver(
                        b, 1, &(struct memberlist_msg){ .type = MEMBERLIST_MSG_NACK, .seq = seq });
                swim_stream_acked(b->s, seq, b->now_ms);
        }
        ck_assert_uint_eq(b->n_msgs, 0);
}

/* ---- Gossip ---- */

static size_t longest_datagram(const struct swim_fixture *b)
{
        size_t max = 0;

        for (size_t i = 0; i < b->n_datagrams; i++)
                max = MAX(max, b->bytes[i].len);
        return max;
}

TEST(gossip_fills_packets_up_to_retransmit_limit)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        bool to[64] = {};

        for (unsigned k = 1; k < 60; k++)
                swim_fixture_alive(b, k, 1);
        swim_fixture_dead(b, 5, 1, 6);
        swim_fixture_clear(b);
        swim_fixture_run(b, 200);
        ck_assert_uint_ge(b->n_datagrams, 3);
        ck_assert_uint_le(b->n_datagrams, 4); /* one probe may fall into the interval */
        ck_assert_uint_le(longest_datagram(b), 1400);
        ck_assert_uint_ge(longest_datagram(b), 1300); /* the packets are nearly full */
        for (size_t i = 0; i < b->n_msgs; i++)
                if (b->msgs[i].m.type != MEMBERLIST_MSG_PING && b->msgs[i].crc)
                        to[b->msgs[i].to.ip.b[3]] = true;
        ck_assert(to[0] == false);
        swim_fixture_run(b, 20000);
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n7", -1), 4);
        /* 4 * ceil(log10(61)) */
        ck_assert_uint_le(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n7", -1), 8);
        /* the dead message replaced the alive message */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n5", -1), 0);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_DEAD, "n5", -1), 8);
}

TEST(packets_leave_room_for_overhead)
{
        struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_conf c = swim_fixture_conf(b, "n0", 0);

        swim_free(b->s);
        c.label_and_crypt_overhead = 200;
        ck_assert_int_eq(swim_new(&b->s, &c, b->now_ms), 0);
        for (unsigned k = 1; k < 60; k++)
                swim_fixture_alive(b, k, 1);
        swim_fixture_run(b, 3000);
        ck_assert_uint_le(longest_datagram(b), 1200);
        ck_assert_uint_ge(longest_datagram(b), 1100);
        swim_fixture_free(b);
}

TEST(acks_piggyback_broadcasts)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 3);
        drain_broadcasts(b);
        swim_fixture_suspect(b, 0, 1, 1);
        swim_fixture_clear(b);
        swim_fixture_deliver(b, 1,
                &(struct memberlist_msg){
                        .type = MEMBERLIST_MSG_PING, .seq = 5, .node = swim_fixture_bytes("n0") });
        ck_assert_uint_eq(b->n_datagrams, 1);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ACK, nullptr, 1)->datagram, 0);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ALIVE, "n0", 1)->datagram, 0);
}

TEST(dead_members_get_gossip_for_limited_time)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 2);
        drain_broadcasts(b);
        swim_fixture_dead(b, 1, 1, 9);
        swim_fixture_run(b, 300);
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_DEAD, "n1", 1), 1);
        swim_fixture_run(b, 30100);
        swim_fixture_clear(b);
        swim_fixture_suspect(b, 0, 1, 9);
        swim_fixture_clear(b);
        swim_fixture_run(b, 600);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n0", -1), 0);
}

TEST(left_members_get_no_gossip)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 2);
        drain_broadcasts(b);
        swim_fixture_dead(b, 1, 1, 1);
        swim_fixture_run(b, 3000);
        ck_assert_uint_eq(b->n_datagrams, 0);
}

/* ---- Push/pull ---- */

static const struct push_pull_case {
        unsigned members;
        uint64_t interval_ms;
} push_pull_cases[] = { { 2, 30000 }, { 32, 30000 }, { 33, 60000 }, { 64, 60000 }, { 65, 90000 },
        { 128, 90000 }, { 1000, 180000 } };

TEST(push_pull_interval_scales_with_cluster_size, .rows = ARRAY_LEN(push_pull_cases))
{
        const struct push_pull_case *t = &push_pull_cases[_i];
        struct tuning tuning = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = nullptr;
        uint64_t first = 0;

        tuning.probe_interval = 100000000; /* so that no member is declared dead during the test */
        b = swim_fixture_new(&tuning, 0);
        swim_fixture_add_members(b, t->members);
        while (b->n_push_pulls == 0)
                swim_fixture_run(b, 10);
        ck_assert_uint_ge(b->now_ms, 31000);
        ck_assert_uint_le(b->now_ms, 61010);
        first = b->now_ms;
        while (b->n_push_pulls < 2)
                swim_fixture_run(b, 10);
        ck_assert_uint_le(b->now_ms - first, t->interval_ms + 10);
        ck_assert_uint_ge(b->now_ms - first, t->interval_ms - 10);
}

TEST(no_push_pull_when_alone_or_disabled)
{
        struct tuning tuning = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = nullptr, *none = nullptr;

        b = swim_fixture_new(nullptr, 0);
        swim_fixture_run(b, 200000);
        ck_assert_uint_eq(b->n_push_pulls, 0); /* there is no peer */
        tuning.push_pull_interval = 0;
        none = swim_fixture_new(&tuning, 0);
        swim_fixture_add_members(none, 3);
        swim_fixture_run(none, 200000);
        ck_assert_uint_eq(none->n_push_pulls, 0); /* push/pull is disabled */
}

/* ---- Stalls ---- */

/* The process was stalled while the acks waited in the socket. No member may be suspected before they are
 * read. */
TEST(local_stall_causes_no_suspicion)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_fixture_msg m;

        swim_fixture_add_members(b, 3);
        drain_broadcasts(b);
        m = next_ping(b);
        b->now_ms += 30000;
        swim_tick(b->s, b->now_ms); /* the loop runs the timers first */
        ck_assert_uint_eq(b->n_events, 0);
        ck_assert_uint_le(b->n_push_pulls, 1); /* missed timers run only once */
        swim_fixture_run(b, 5);
        swim_fixture_ack(b, m.to.ip.b[3], m.m.seq); /* then the loop reads the received ack */
        swim_fixture_run(b, 200);
        ck_assert_uint_eq(b->n_events, 0);
        ck_assert_uint_le(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, nullptr, -1), 2);

        /* A suspicion that expired during the stall also waits for its refutation. */
        swim_fixture_suspect(b, 1, 1, 2);
        b->now_ms += 30000;
        swim_tick(b->s, b->now_ms);
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_SUSPECT);
        swim_fixture_run(b, 300);
        swim_fixture_alive(b, 1, 2);
        swim_fixture_run(b, 400);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_LEAVE, "n1"), 0);
}

UNIT_MAIN();
