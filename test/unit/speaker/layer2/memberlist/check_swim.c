/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the SWIM state changes: alive, suspect and dead messages, merges, refutation, name conflicts and
 * limits. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/rng.h"
#include "test/lib/speaker/swim_fixture.h"
#include "test/lib/unit.h"

constexpr int NO_EVENT = 99;

/* Member n1 starts in state @initial with incarnation 5 (or is unknown). Then n2 sends a message of @type
 * about it. */
static const struct rule {
        const char *name;
        int initial; /* enum swim_status; -1: unknown */
        enum memberlist_msg_type type;
        uint32_t incarnation;
        bool from_itself; /* the dead message comes from n1 itself, meaning that it left */
        int status; /* expected status; -1: unknown */
        uint32_t want_incarnation;
        int event;
        bool forwarded; /* the message is expected to be gossiped on */
} rules[] = {
        { "alive, unknown", -1, MEMBERLIST_MSG_ALIVE, 1, false, SWIM_ALIVE, 1, SWIM_JOIN, true },
        { "alive, unknown, incarnation 0", -1, MEMBERLIST_MSG_ALIVE, 0, false, -1, 0, NO_EVENT, false },
        { "alive again, older", SWIM_ALIVE, MEMBERLIST_MSG_ALIVE, 4, false, SWIM_ALIVE, 5, NO_EVENT, false },
        { "alive again, same", SWIM_ALIVE, MEMBERLIST_MSG_ALIVE, 5, false, SWIM_ALIVE, 5, NO_EVENT, false },
        { "alive again, newer", SWIM_ALIVE, MEMBERLIST_MSG_ALIVE, 6, false, SWIM_ALIVE, 6, NO_EVENT, true },
        { "suspect says alive, same", SWIM_SUSPECT, MEMBERLIST_MSG_ALIVE, 5, false, SWIM_SUSPECT, 5, NO_EVENT,
                false },
        { "suspect says alive, newer", SWIM_SUSPECT, MEMBERLIST_MSG_ALIVE, 6, false, SWIM_ALIVE, 6, NO_EVENT,
                true },
        { "dead says alive, same", SWIM_DEAD, MEMBERLIST_MSG_ALIVE, 5, false, SWIM_DEAD, 5, NO_EVENT, false },
        { "dead says alive, newer", SWIM_DEAD, MEMBERLIST_MSG_ALIVE, 6, false, SWIM_ALIVE, 6, SWIM_JOIN,
                true },
        { "gone says alive, same", SWIM_LEFT, MEMBERLIST_MSG_ALIVE, 5, false, SWIM_LEFT, 5, NO_EVENT, false },
        { "gone says alive, newer", SWIM_LEFT, MEMBERLIST_MSG_ALIVE, 6, false, SWIM_ALIVE, 6, SWIM_JOIN,
                true },
        { "suspect, unknown", -1, MEMBERLIST_MSG_SUSPECT, 1, false, -1, 0, NO_EVENT, false },
        { "suspect, older", SWIM_ALIVE, MEMBERLIST_MSG_SUSPECT, 4, false, SWIM_ALIVE, 5, NO_EVENT, false },
        { "suspect, same", SWIM_ALIVE, MEMBERLIST_MSG_SUSPECT, 5, false, SWIM_SUSPECT, 5, SWIM_SUSPECTED,
                true },
        { "suspect, newer", SWIM_ALIVE, MEMBERLIST_MSG_SUSPECT, 9, false, SWIM_SUSPECT, 9, SWIM_SUSPECTED,
                true },
        { "suspect, suspected", SWIM_SUSPECT, MEMBERLIST_MSG_SUSPECT, 5, false, SWIM_SUSPECT, 5, NO_EVENT,
                true },
        { "suspect, suspected, older", SWIM_SUSPECT, MEMBERLIST_MSG_SUSPECT, 4, false, SWIM_SUSPECT, 5,
                NO_EVENT, false },
        { "suspect, dead", SWIM_DEAD, MEMBERLIST_MSG_SUSPECT, 6, false, SWIM_DEAD, 5, NO_EVENT, false },
        { "suspect, gone", SWIM_LEFT, MEMBERLIST_MSG_SUSPECT, 6, false, SWIM_LEFT, 5, NO_EVENT, false },
        { "dead, unknown", -1, MEMBERLIST_MSG_DEAD, 1, false, -1, 0, NO_EVENT, false },
        { "dead, older", SWIM_ALIVE, MEMBERLIST_MSG_DEAD, 4, false, SWIM_ALIVE, 5, NO_EVENT, false },
        { "dead, same", SWIM_ALIVE, MEMBERLIST_MSG_DEAD, 5, false, SWIM_DEAD, 5, SWIM_LEAVE, true },
        { "dead, newer", SWIM_ALIVE, MEMBERLIST_MSG_DEAD, 7, false, SWIM_DEAD, 7, SWIM_LEAVE, true },
        { "dead, suspected", SWIM_SUSPECT, MEMBERLIST_MSG_DEAD, 5, false, SWIM_DEAD, 5, SWIM_LEAVE, true },
        { "dead, dead", SWIM_DEAD, MEMBERLIST_MSG_DEAD, 6, false, SWIM_DEAD, 5, NO_EVENT, false },
        { "left, alive", SWIM_ALIVE, MEMBERLIST_MSG_DEAD, 5, true, SWIM_LEFT, 5, SWIM_LEAVE, true },
        { "left, older", SWIM_ALIVE, MEMBERLIST_MSG_DEAD, 4, true, SWIM_ALIVE, 5, NO_EVENT, false },
        { "left, suspected", SWIM_SUSPECT, MEMBERLIST_MSG_DEAD, 5, true, SWIM_LEFT, 5, SWIM_LEAVE, true },
        { "left, dead stays dead", SWIM_DEAD, MEMBERLIST_MSG_DEAD, 6, true, SWIM_DEAD, 5, NO_EVENT, false },
};

static struct swim_fixture *cluster_of_five(int initial)
{
        struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        for (unsigned k = 2; k < 5; k++)
                swim_fixture_alive(b, k, 1);
        if (initial >= 0)
                swim_fixture_alive(b, 1, 5);
        if (initial == SWIM_SUSPECT)
                swim_fixture_suspect(b, 1, 5, 3);
        else if (initial == SWIM_DEAD || initial == SWIM_LEFT)
                swim_fixture_dead(b, 1, 5, initial == SWIM_LEFT ? 1 : 3);
        swim_fixture_run(b, 20); /* Run until the pending broadcasts have been sent. */
        while (b->n_datagrams == 0 || swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n4", -1) < 4)
                swim_fixture_run(b, 200);
        swim_fixture_run(b, 400);
        swim_fixture_clear(b);
        return b;
}

TEST(message_updates_member_state, .rows = ARRAY_LEN(rules))
{
        const struct rule *t = &rules[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = cluster_of_five(t->initial);
        struct memberlist_msg m = swim_fixture_alive_msg(1, t->incarnation);
        struct swim_member now;

        m.type = t->type;
        m.from = swim_fixture_bytes(t->from_itself ? "n1" : "n2");
        swim_fixture_deliver(b, 2, &m);
        now = swim_fixture_member(b, 1);
        ck_assert_msg((now.name != nullptr) == (t->status >= 0), "%s", t->name);
        if (now.name) {
                ck_assert_msg((int)now.status == t->status, "%s: is %d", t->name, (int)now.status);
                ck_assert_msg(now.incarnation == t->want_incarnation, "%s: has %u", t->name, now.incarnation);
        }
        ck_assert_msg(b->n_events == (t->event == NO_EVENT ? 0 : 1), "%s: %zu events", t->name, b->n_events);
        if (b->n_events > 0)
                ck_assert_msg((int)b->events[0].type == t->event, "%s", t->name);
        swim_fixture_run(b, 450);
        ck_assert_msg((swim_fixture_n_sent(b, t->type, "n1", -1) > 0) == t->forwarded, "%s: told", t->name);
        if (t->forwarded)
                ck_assert_uint_eq(
                        swim_fixture_find_sent(b, 0, t->type, "n1", -1)->m.incarnation, t->incarnation);
}

/* A claim about the local member is refuted with a higher incarnation. */
static const struct self_rule {
        const char *name;
        enum memberlist_msg_type type;
        uint32_t incarnation;
        bool other_meta;
        uint32_t want_incarnation;
} self_rules[] = {
        { "suspect", MEMBERLIST_MSG_SUSPECT, 1, false, 2 },
        { "suspect, far ahead", MEMBERLIST_MSG_SUSPECT, 50, false, 51 },
        { "suspect, older", MEMBERLIST_MSG_SUSPECT, 0, false, 1 },
        { "dead", MEMBERLIST_MSG_DEAD, 1, false, 2 },
        { "dead, far ahead", MEMBERLIST_MSG_DEAD, 7, false, 8 },
        { "dead, so far ahead that nothing is newer", MEMBERLIST_MSG_DEAD, UINT32_MAX, false, 2 },
        { "the echo of our own", MEMBERLIST_MSG_ALIVE, 1, false, 1 },
        { "alive of a life before", MEMBERLIST_MSG_ALIVE, 9, false, 10 },
        { "alive, same incarnation, other meta", MEMBERLIST_MSG_ALIVE, 1, true, 2 },
        { "alive, older, other meta", MEMBERLIST_MSG_ALIVE, 0, true, 1 },
};

TEST(claims_about_self_are_refuted, .rows = ARRAY_LEN(self_rules))
{
        const struct self_rule *t = &self_rules[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = cluster_of_five(-1);
        struct memberlist_msg m = swim_fixture_alive_msg(0, t->incarnation);
        struct swim_stats counts;

        m.type = t->type;
        m.from = swim_fixture_bytes("n2");
        if (t->other_meta)
                m.meta = swim_fixture_bytes("x");
        swim_fixture_deliver(b, 2, &m);
        swim_get_stats(b->s, &counts);
        ck_assert_uint_eq(swim_fixture_member(b, 0).incarnation, t->want_incarnation);
        ck_assert_int_eq(swim_fixture_member(b, 0).status, SWIM_ALIVE);
        ck_assert_uint_eq(swim_fixture_member(b, 0).n_meta, 0);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_REFUTED, "n0"), t->want_incarnation > 1);
        ck_assert_uint_eq(counts.refutations, t->want_incarnation > 1);
        ck_assert_uint_eq(counts.health, t->want_incarnation > 1);
        /* The accuser gets an alive message at once, even if its accusation was outdated. */
        ck_assert_uint_eq(
                swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n0", 2), t->type != MEMBERLIST_MSG_ALIVE);
        swim_fixture_clear(b);
        swim_fixture_run(b, 450);
        ck_assert_uint_eq(
                swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n0", -1) > 0, t->want_incarnation > 1);
        if (t->want_incarnation > 1)
                ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ALIVE, "n0", -1)->m.incarnation,
                        t->want_incarnation);
}

TEST(unrefuted_suspect_is_declared_dead)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        const struct swim_fixture_event *dead;
        uint64_t began;

        swim_fixture_add_members(b, 10);
        began = b->now_ms;
        swim_fixture_suspect(b, 1, 1, 2);
        /* A repeat by the same accuser is not a confirmation and is not gossiped again. */
        swim_fixture_suspect(b, 1, 1, 2);
        swim_fixture_run(b, 2000);
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_SUSPECT);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_SUSPECTED, "n1"), 1);
        swim_fixture_suspect(b, 1, 1, 3);
        swim_fixture_run(b, 200);
        swim_fixture_clear(b);
        swim_fixture_suspect(b, 1, 1, 4);
        while (!(dead = swim_fixture_find_event(b, 0, SWIM_LEAVE, "n1")))
                swim_fixture_run(b, 10);
        ck_assert_int_eq(dead->status, SWIM_DEAD);
        ck_assert_uint_ge(dead->at_ms - began, 4000);
        ck_assert_uint_le(dead->at_ms - began, 4050);
        swim_fixture_run(b, 500);
        ck_assert_uint_gt(swim_fixture_n_sent(b, MEMBERLIST_MSG_SUSPECT, "n1", -1), 0);
        ck_assert_uint_gt(swim_fixture_n_sent(b, MEMBERLIST_MSG_DEAD, "n1", -1), 0);
        ck_assert_int_eq(
                memcmp(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_DEAD, "n1", -1)->m.from.p, "n0", 2), 0);
}

TEST(refutation_ends_suspicion)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_fixture_add_members(b, 3);
        swim_fixture_suspect(b, 1, 1, 2);
        for (int i = 0; i < 100; i++) {
                swim_fixture_run(b, 100);
                swim_fixture_ack_all(b);
                if (i == 30)
                        swim_fixture_alive(b, 1, 2);
        }
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_ALIVE);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_LEAVE, "n1"), 0);
}

static const struct validity_case {
        const char *name;
        uint8_t vsn[6];
        size_t n_addr, n_meta, n_name;
        bool known;
} validity_cases[] = {
        { "as it should be", { 1, 5, 2, 0, 0, 0 }, 4, 0, 3, true },
        { "sixteen bytes", { 1, 5, 2, 0, 0, 0 }, 16, 0, 3, true },
        { "greatest meta", { 1, 5, 2, 0, 0, 0 }, 4, 512, 3, true },
        { "other delegate versions", { 1, 5, 2, 2, 5, 4 }, 4, 0, 3, true },
        { "pmin 0", { 0, 5, 2, 0, 0, 0 }, 4, 0, 3, false },
        { "pmax 0", { 1, 0, 2, 0, 0, 0 }, 4, 0, 3, false },
        { "pmin above pmax", { 4, 3, 2, 0, 0, 0 }, 4, 0, 3, false },
        { "address of 5 bytes", { 1, 5, 2, 0, 0, 0 }, 5, 0, 3, false },
        { "no address", { 1, 5, 2, 0, 0, 0 }, 0, 0, 3, false },
        { "meta too long", { 1, 5, 2, 0, 0, 0 }, 4, 513, 3, false },
        { "no name", { 1, 5, 2, 0, 0, 0 }, 4, 0, 0, false },
        { "longest name", { 1, 5, 2, 0, 0, 0 }, 4, 0, 255, true },
        { "name too long", { 1, 5, 2, 0, 0, 0 }, 4, 0, 256, false },
};

TEST(invalid_alive_is_ignored, .rows = ARRAY_LEN(validity_cases))
{
        const struct validity_case *t = &validity_cases[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        uint8_t bytes[600];
        struct memberlist_msg m = swim_fixture_alive_msg(1, 1);

        memset(bytes, 'z', sizeof(bytes));
        m.node = (struct memberlist_bytes){ bytes, t->n_name };
        m.addr = (struct memberlist_bytes){ bytes, t->n_addr };
        m.meta = (struct memberlist_bytes){ bytes, t->n_meta };
        m.vsn = (struct memberlist_bytes){ t->vsn, 6 };
        swim_fixture_deliver(b, 1, &m);
        ck_assert_msg(swim_member_count(b->s) == (t->known ? 2 : 1), "%s", t->name);
}

TEST(nul_in_name_is_rejected_and_port_defaults)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg m = swim_fixture_alive_msg(1, 1);

        /* As a C string, this name would equal "a". */
        m.node = (struct memberlist_bytes){ (const uint8_t *)"a\0b", 3 };
        swim_fixture_deliver(b, 1, &m);
        ck_assert_uint_eq(swim_member_count(b->s), 1);
        m = swim_fixture_alive_msg(1, 1);
        m.port = 0; /* port 0 means the local port */
        swim_fixture_deliver(b, 1, &m);
        ck_assert_uint_eq(swim_fixture_member(b, 1).addr.port, 7946);
}

/* ---- Names and addresses ---- */

static const struct address_case {
        const char *name;
        int initial;
        bool mapped; /* The same address in its 16-byte IPv4-mapped form, which Go treats as different. */
        bool taken;
} address_cases[] = {
        { "of one that lives", SWIM_ALIVE, false, false },
        { "of a suspect", SWIM_SUSPECT, false, false },
        { "of a dead one", SWIM_DEAD, false, false },
        { "of one that left", SWIM_LEFT, false, true },
        { "the same, mapped", SWIM_ALIVE, true, false },
};

TEST(address_change_conflicts_unless_left, .rows = ARRAY_LEN(address_cases))
{
        const struct address_case *t = &address_cases[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = cluster_of_five(t->initial);
        /* After a leave, the incarnation may be lower. */
        struct memberlist_msg m = swim_fixture_alive_msg(1, t->taken ? 3 : 9);
        struct swim_addr other = swim_fixture_addr(77), was = swim_fixture_addr(1);
        uint8_t mapped[16] = { [10] = 0xff, [11] = 0xff };
        struct swim_member now;

        memcpy(mapped + 12, was.ip.b, 4);
        m.addr = t->mapped ? (struct memberlist_bytes){ mapped, 16 }
                           : (struct memberlist_bytes){ other.ip.b, 4 };
        swim_fixture_deliver(b, 2, &m);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_CONFLICT, "n1"), !t->taken);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_JOIN, "n1"), t->taken);
        now = swim_fixture_member(b, 1);
        ck_assert(ip_equal(&now.addr.ip, t->taken ? &other.ip : &was.ip));
        ck_assert_uint_eq(now.incarnation, t->taken ? 3 : 5);
        if (t->taken)
                return;
        ck_assert_ptr_nonnull(strstr(b->events[0].message, t->mapped ? "10.0.0.1 " : "10.0.0.77 "));
        swim_fixture_deliver(b, 2, &m);
        ck_assert_uint_eq(b->n_events, 1); /* at most one conflict event per second */
        b->now_ms += 1000;
        swim_fixture_deliver(b, 2, &m);
        ck_assert_uint_eq(b->n_events, 2);
}

TEST(claim_of_local_name_is_a_conflict)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = cluster_of_five(-1);
        struct memberlist_msg m = swim_fixture_alive_msg(0, 9);
        struct swim_addr other = swim_fixture_addr(77);

        m.addr = (struct memberlist_bytes){ other.ip.b, 4 };
        swim_fixture_deliver(b, 2, &m);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_CONFLICT, "n0"), 1);
        ck_assert_uint_eq(swim_fixture_member(b, 0).incarnation, 1);
}

TEST(dead_members_are_reaped)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg m = swim_fixture_alive_msg(1, 1);
        struct swim_addr other = swim_fixture_addr(77);
        struct swim_member now;

        swim_fixture_add_members(b, 3);
        swim_fixture_dead(b, 1, 1, 2);
        swim_fixture_dead(b, 2, 1, 2);
        ck_assert_uint_eq(swim_member_count(b->s), 3);
        swim_fixture_run(b, 29000);
        ck_assert_uint_eq(swim_member_count(b->s), 3);
        swim_fixture_run(b, 5000); /* Reaping happens when the probe list wraps around after 30 s. */
        ck_assert_uint_eq(swim_member_count(b->s), 1);
        m.addr = (struct memberlist_bytes){ other.ip.b, 4 };
        swim_fixture_deliver(b, 2, &m);
        now = swim_fixture_member(b, 1);
        ck_assert(ip_equal(&now.addr.ip, &other.ip));
}

/* ---- Metadata ---- */

TEST(peer_metadata_needs_newer_incarnation)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_msg m = swim_fixture_alive_msg(1, 1);

        m.meta = swim_fixture_bytes("rack");
        swim_fixture_deliver(b, 1, &m);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_JOIN, "n1"), 1);
        ck_assert_uint_eq(swim_fixture_member(b, 1).n_meta, 4);
        m.meta = swim_fixture_bytes("other");
        swim_fixture_deliver(b, 1, &m); /* ignored, because the incarnation is the same */
        ck_assert_uint_eq(swim_fixture_member(b, 1).n_meta, 4);
        m.incarnation = 2;
        swim_fixture_deliver(b, 1, &m);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_UPDATE, "n1"), 1);
        ck_assert_int_eq(memcmp(swim_fixture_member(b, 1).meta, "other", 5), 0);
        m.incarnation = 3;
        m.meta = (struct memberlist_bytes){ nullptr, 0 };
        swim_fixture_deliver(b, 1, &m);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_UPDATE, "n1"), 2);
        ck_assert_uint_eq(swim_fixture_member(b, 1).n_meta, 0);
}

TEST(local_metadata_change_raises_incarnation)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        uint8_t long_meta[513] = { 1 };
        const struct swim_fixture_msg *m;

        swim_fixture_add_members(b, 3);
        ck_assert_int_eq(swim_set_meta(b->s, long_meta, 513, b->now_ms), -E2BIG);
        ck_assert_int_eq(swim_set_meta(b->s, (const uint8_t *)"ours", 4, b->now_ms), 0);
        ck_assert_int_eq(swim_set_meta(b->s, (const uint8_t *)"ours", 4, b->now_ms), 0);
        ck_assert_uint_eq(swim_fixture_member(b, 0).incarnation, 2);
        swim_fixture_run(b, 300);
        m = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_ALIVE, "n0", -1);
        ck_assert_ptr_nonnull(m);
        ck_assert_uint_eq(m->m.incarnation, 2);
        ck_assert_uint_eq(m->m.meta.n, 4);
        ck_assert_int_eq(swim_set_meta(b->s, nullptr, 0, b->now_ms), 0);
        ck_assert_int_eq(swim_set_meta(b->s, long_meta, 512, b->now_ms), 0);
        ck_assert_uint_eq(swim_fixture_member(b, 0).incarnation, 4);
}

TEST(small_cluster_gets_metadata_directly)
{
        static const struct {
                unsigned members, forwarded;
        } cases[] = { { 3, 2 }, { 99, 98 }, { 100, 0 } };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

                swim_fixture_add_members(b, cases[i].members);
                swim_fixture_clear(b);
                for (int again = 0; again < 2; again++)
                        ck_assert_int_eq(swim_set_meta(b->s, (const uint8_t *)"ours", 4, b->now_ms), 0);
                ck_assert_uint_eq(b->n_datagrams, cases[i].forwarded);
                for (unsigned k = 1; k <= cases[i].forwarded; k++)
                        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n0", (int)k), 1);
        }
}

/* ---- Leave ---- */

TEST(leave_is_broadcast_and_final)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        const struct swim_fixture_msg *m;

        swim_fixture_add_members(b, 2);
        ck_assert(!swim_leave_done(b->s));
        swim_leave(b->s, b->now_ms);
        swim_leave(b->s, b->now_ms);
        ck_assert(!swim_leave_done(b->s));
        ck_assert_int_eq(swim_fixture_member(b, 0).status, SWIM_LEFT);
        /* The leave is sent four times, in gossip rounds every 200 ms and piggybacked on pings. */
        swim_fixture_run(b, 1000);
        ck_assert(swim_leave_done(b->s));
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_DEAD, "n0", -1), 4);
        m = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_DEAD, "n0", -1);
        ck_assert_int_eq(memcmp(m->m.from.p, "n0", 2), 0);
        swim_fixture_clear(b);
        swim_fixture_alive(b, 0, 9); /* nothing is refuted after a leave */
        swim_fixture_suspect(b, 0, 9, 1);
        swim_fixture_dead(b, 0, 9, 1);
        ck_assert_int_eq(swim_fixture_member(b, 0).status, SWIM_LEFT);
        ck_assert_uint_eq(b->n_events, 0);
        swim_fixture_deliver(b, 1,
                &(struct memberlist_msg){
                        .type = MEMBERLIST_MSG_PING, .seq = 77, .node = swim_fixture_bytes("n0") });
        /* Pings are still answered until the process exits. */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_ACK, nullptr, 1), 1);
}

TEST(leave_without_peers_completes_at_once)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);

        swim_leave(b->s, b->now_ms);
        ck_assert(swim_leave_done(b->s)); /* there is no member to notify */
        ck_assert_uint_eq(b->n_events, 0);
}

/* ---- Push/pull ---- */

static int merge(struct swim_fixture *b, const struct memberlist_entry *e, size_t n)
{
        CLEANUP(buf_fini) struct buf out = {};

        memberlist_push_pull_encode(&out, false, n);
        for (size_t i = 0; i < n; i++)
                memberlist_entry_encode(&out, &e[i]);
        return swim_merge(b->s, (const uint8_t *)out.p, out.len, b->now_ms);
}

static struct memberlist_entry entry(unsigned k, uint32_t incarnation, int state)
{
        struct memberlist_msg m = swim_fixture_alive_msg(k, incarnation);

        return (struct memberlist_entry){ .name = m.node,
                .addr = m.addr,
                .vsn = m.vsn,
                .port = m.port,
                .incarnation = incarnation,
                .state = state };
}

static const struct merge_rule {
        const char *name;
        int initial, state;
        uint32_t incarnation;
        int status;
} merge_rules[] = {
        { "alive, unknown", -1, MEMBERLIST_STATE_ALIVE, 3, SWIM_ALIVE },
        { "suspect, unknown", -1, MEMBERLIST_STATE_SUSPECT, 3, -1 },
        { "dead, unknown", -1, MEMBERLIST_STATE_DEAD, 3, -1 },
        { "left, unknown", -1, MEMBERLIST_STATE_LEFT, 3, -1 },
        { "dead is a suspicion", SWIM_ALIVE, MEMBERLIST_STATE_DEAD, 5, SWIM_SUSPECT },
        { "suspect", SWIM_ALIVE, MEMBERLIST_STATE_SUSPECT, 5, SWIM_SUSPECT },
        { "left is left", SWIM_ALIVE, MEMBERLIST_STATE_LEFT, 5, SWIM_LEFT },
        { "left, older", SWIM_ALIVE, MEMBERLIST_STATE_LEFT, 4, SWIM_ALIVE },
        { "alive after death", SWIM_DEAD, MEMBERLIST_STATE_ALIVE, 6, SWIM_ALIVE },
        { "some other state", SWIM_ALIVE, 7, 9, SWIM_ALIVE },
};

TEST(merged_entry_updates_member_state, .rows = ARRAY_LEN(merge_rules))
{
        const struct merge_rule *t = &merge_rules[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = cluster_of_five(t->initial);
        struct memberlist_entry e = entry(1, t->incarnation, t->state);
        struct swim_member now;

        ck_assert_int_eq(merge(b, &e, 1), 0);
        now = swim_fixture_member(b, 1);
        ck_assert_msg((now.name ? (int)now.status : -1) == t->status, "%s", t->name);
        if (t->status == SWIM_SUSPECT) { /* The local member is named as the accuser. */
                swim_fixture_run(b, 450);
                ck_assert_int_eq(
                        memcmp(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", -1)->m.from.p, "n0",
                                2),
                        0);
        }
}

/* A restarted member learns from a push/pull what the cluster knows about it, and refutes that. */
TEST(merge_refutes_stale_local_state)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_entry e[] = { entry(0, 7, MEMBERLIST_STATE_LEFT),
                entry(1, 1, MEMBERLIST_STATE_ALIVE) };

        ck_assert_int_eq(merge(b, e, 2), 0);
        ck_assert_uint_eq(swim_fixture_member(b, 0).incarnation, 8);
        ck_assert_int_eq(swim_fixture_member(b, 0).status, SWIM_ALIVE);
}

static const struct versions {
        const char *name;
        uint8_t vsn[6];
        int state, want;
} versions[] = {
        { "ours", { 1, 5, 2, 0, 0, 0 }, MEMBERLIST_STATE_ALIVE, 0 },
        { "newer, but speaks 2", { 2, 9, 2, 0, 0, 0 }, MEMBERLIST_STATE_ALIVE, 0 },
        { "too new", { 3, 9, 3, 0, 0, 0 }, MEMBERLIST_STATE_ALIVE, -EPROTO },
        { "too old", { 1, 1, 1, 0, 0, 0 }, MEMBERLIST_STATE_ALIVE, -EPROTO },
        { "delegates do not meet", { 1, 5, 2, 2, 5, 4 }, MEMBERLIST_STATE_ALIVE, -EPROTO },
        { "dead, and too new", { 3, 9, 6, 0, 0, 0 }, MEMBERLIST_STATE_DEAD, -EPROTO },
        { "dead, narrow but fitting", { 3, 9, 2, 0, 0, 0 }, MEMBERLIST_STATE_DEAD, 0 },
        { "none at all is passed over", { 0, 0, 0, 0, 0, 0 }, MEMBERLIST_STATE_ALIVE, 0 },
};

TEST(merge_requires_compatible_versions, .rows = ARRAY_LEN(versions))
{
        const struct versions *t = &versions[_i];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct memberlist_entry e[] = { entry(1, 1, MEMBERLIST_STATE_ALIVE), entry(2, 1, t->state) };

        e[1].vsn = (struct memberlist_bytes){ t->vsn, 6 };
        ck_assert_msg(merge(b, e, 2) == t->want, "%s", t->name);
        /* either all entries are merged or none */
        ck_assert_uint_eq(swim_fixture_member(b, 1).name != nullptr, t->want == 0);
        if (t->vsn[0] == 0)
                ck_assert_ptr_null(swim_fixture_member(b, 2).name);
}

TEST(local_state_lists_all_members)
{
        CLEANUP(swim_fixture_freep)
        struct swim_fixture *a = cluster_of_five(SWIM_LEFT), *b = swim_fixture_new(nullptr, 0);
        CLEANUP(buf_fini) struct buf out = {};
        struct memberlist_push_pull head;
        struct memberlist_reader r;
        unsigned seen = 0;

        ck_assert_int_eq(swim_set_meta(a->s, (const uint8_t *)"ours", 4, a->now_ms), 0);
        swim_local_state(a->s, true, &out);
        r = (struct memberlist_reader){ (const uint8_t *)out.p, out.len, 1 };
        ck_assert_int_eq(memberlist_push_pull_decode(&head, &r), 0);
        ck_assert(head.join);
        ck_assert_uint_eq(head.n_entries, 5);
        for (size_t i = 0; i < head.n_entries; i++) {
                struct memberlist_entry e;

                ck_assert_int_eq(memberlist_entry_decode(&e, &r), 0);
                seen |= 1u << (e.name.p[1] - '0');
                ck_assert_int_eq(
                        e.state, e.name.p[1] == '1' ? MEMBERLIST_STATE_LEFT : MEMBERLIST_STATE_ALIVE);
                ck_assert_uint_eq(e.meta.n, e.name.p[1] == '0' ? 4 : 0);
        }
        ck_assert_uint_eq(seen, 31);
        ck_assert_int_eq(swim_merge(b->s, (const uint8_t *)out.p, out.len, b->now_ms), 0);
        ck_assert_uint_eq(swim_member_count(b->s), 4); /* the member that left is not added */
        for (size_t n = 0; n < out.len; n++) /* truncated at every length */
                ck_assert_int_eq(swim_merge(b->s, (const uint8_t *)out.p, n, b->now_ms), -EBADMSG);
}

/* ---- Property: message order does not matter ---- */

/* Alive and dead messages arrive in any order and with duplicates. A member's highest incarnation wins, and
 * dead wins over alive at the same incarnation. Suspicion depends on time, and dead versus left depends on
 * order, so neither is tested here. */
TEST(any_message_order_converges, .rows = 50)
{
        struct rng rng = { .state = (uint64_t)_i + 1 };
        struct {
                unsigned k;
                uint32_t incarnation;
                bool dead;
        } messages[40], swap;
        CLEANUP(swim_fixture_freep) struct swim_fixture *first = swim_fixture_new(nullptr, 0);
        uint32_t alive[5] = {}, dead[5] = {};

        for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
                messages[i].k = 1 + (unsigned)rng_below(&rng, 4);
                messages[i].incarnation = 1 + (uint32_t)rng_below(&rng, 8);
                messages[i].dead = rng_below(&rng, 3) == 0;
        }
        for (unsigned k = 1; k < 5;
                k++) /* Add the members first, because a dead message about an unknown member is ignored. */
                swim_fixture_alive(first, k, 1);
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
                        size_t j = rng_below(&rng, ARRAY_LEN(messages));

                        if (messages[i].dead)
                                swim_fixture_dead(first, messages[i].k, messages[i].incarnation, 9);
                        else
                                swim_fixture_alive(first, messages[i].k, messages[i].incarnation);
                        swap = messages[i];
                        messages[i] = messages[j];
                        messages[j] = swap;
                }
        /* Deliver everything twice more, because a dead message is ignored while the member is already dead
         * at an older incarnation. */
        for (size_t k = 0; k < 2 * ARRAY_LEN(messages); k++) {
                size_t i = k % ARRAY_LEN(messages);
                uint32_t *max = messages[i].dead ? dead : alive;

                if (messages[i].dead)
                        swim_fixture_dead(first, messages[i].k, messages[i].incarnation, 9);
                else
                        swim_fixture_alive(first, messages[i].k, messages[i].incarnation);
                max[messages[i].k] = MAX(max[messages[i].k], messages[i].incarnation);
        }
        for (unsigned k = 1; k < 5; k++) {
                struct swim_member m = swim_fixture_member(first, k);
                uint32_t a = MAX(alive[k], 1);

                ck_assert_int_eq(m.status, a > dead[k] ? SWIM_ALIVE : SWIM_DEAD);
                if (m.status == SWIM_ALIVE)
                        ck_assert_uint_eq(m.incarnation, a);
        }
}

/* ---- Limits ---- */

TEST(full_table_evicts_only_dead_members, .timeout_s = 60)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 50);
        struct swim_stats c;

        for (unsigned k = 1; k < 50; k++)
                swim_fixture_alive(b, k, 1);
        for (unsigned k = 100; k < 10100; k++) /* no live member is evicted */
                swim_fixture_alive(b, k, 1);
        swim_get_stats(b->s, &c);
        ck_assert_uint_eq(c.members, 50);
        ck_assert_uint_eq(c.rejected_members, 10000);
        for (unsigned k = 1; k < 50; k++)
                ck_assert_int_eq(swim_fixture_member(b, k).status, SWIM_ALIVE);
        swim_fixture_dead(b, 7, 1, 3);
        swim_fixture_dead(b, 8, 1, 3);
        swim_fixture_alive(b, 100, 1); /* evicts the member that has been dead longest */
        ck_assert_ptr_null(swim_fixture_member(b, 7).name);
        ck_assert_ptr_nonnull(swim_fixture_member(b, 8).name);
        ck_assert_ptr_nonnull(swim_fixture_member(b, 100).name);
}

/* An attacker announces 10,000 names. The broadcast queue stays bounded, and a refutation is still sent at
 * once. */
TEST(refutation_is_sent_despite_flood, .timeout_s = 60)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_stats c;

        swim_fixture_add_members(b, 5);
        for (unsigned k = 100; k < 10100; k++)
                swim_fixture_alive(b, k, 1);
        swim_get_stats(b->s, &c);
        ck_assert_uint_le(c.broadcasts, 4096);
        ck_assert_uint_ge(c.dropped_broadcasts, 5000);
        swim_fixture_clear(b);
        swim_fixture_suspect(b, 0, 1, 2);
        swim_fixture_run(b, 200);
        /* The refutation is in every packet of the gossip round. */
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_ALIVE, "n0", -1), 3);
}

TEST(malformed_packets_are_counted, .timeout_s = 60)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        static const struct {
                const char *bytes;
                size_t n;
        } bad[] = { { "", 0 }, { "\x00", 1 }, { "\x04\x81", 2 }, { "\x63", 1 }, { "\x07\x02\x00\x01", 4 },
                { "\x06\x83", 2 }, { "\xf4\x01x", 3 }, { "\x0d\x80", 2 }, { "\x08", 1 }, { "\x02\x80", 2 } };
        struct swim_addr from = swim_fixture_addr(1);
        struct swim_stats c;

        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                swim_handle_packet(b->s, &from, (const uint8_t *)bad[i].bytes, bad[i].n, b->now_ms);
        swim_get_stats(b->s, &c);
        ck_assert_uint_ge(c.bad_messages, 5);
        ck_assert_uint_eq(swim_member_count(b->s), 1);
        ck_assert_uint_eq(b->n_datagrams, 0);
}

TEST(accusation_from_an_overlong_name_is_not_forwarded, .rows = 3)
{
        static const size_t lengths[] = { 255, 256, 100000 };
        static const uint8_t accuser[100000];
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_stats stats;

        swim_fixture_alive(b, 1, 1);
        swim_fixture_deliver(b, 2,
                &(struct memberlist_msg){ .type = MEMBERLIST_MSG_SUSPECT,
                        .incarnation = 1,
                        .node = swim_fixture_bytes("n1"),
                        .from = { accuser, lengths[_i] } });
        swim_get_stats(b->s, &stats);
        ck_assert_int_eq(swim_fixture_member(b, 1).status, SWIM_SUSPECT);
        ck_assert_uint_eq(stats.dropped_broadcasts, _i > 0);
}

/* ---- Construction ---- */

TEST(new_validates_config, .timeout_s = 60)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(nullptr, 0);
        struct swim_conf ok = swim_fixture_conf(b, "n9", 0), c;
        struct swim *s = nullptr;
        char name[300];

        memset(name, 'x', 299);
        name[299] = 0;
        c = ok, c.name = "";
        ck_assert_int_eq(swim_new(&s, &c, 0), -EINVAL);
        c = ok, c.name = name;
        ck_assert_int_eq(swim_new(&s, &c, 0), -EINVAL);
        c = ok, c.advertise.port = 0;
        ck_assert_int_eq(swim_new(&s, &c, 0), -EINVAL);
        c = ok, c.advertise.ip.family = IP_NONE;
        ck_assert_int_eq(swim_new(&s, &c, 0), -EINVAL);
        c = ok, c.tuning = nullptr;
        ck_assert_int_eq(swim_new(&s, &c, 0), -EINVAL);
        ck_assert_ptr_null(s);
        ck_assert_int_eq(swim_new(&s, &ok, 0), 0);
        ck_assert_ptr_null(swim_free(s));
        ck_assert_ptr_null(swim_free(nullptr));
}

UNIT_MAIN();
