/* SPDX-License-Identifier: Apache-2.0 */
/* Tests fast pings: misses, indirect pings, recovery of dead targets, and rate limits. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "test/lib/speaker/swim_fixture.h"
#include "test/lib/unit.h"

constexpr int INTERVAL = 100;
constexpr int TIMEOUT = 60;

static const char *const only_n1[] = { "n1" };

static int set_targets(struct swim_fixture *b, const char *const *names, size_t n)
{
        return swim_fast_ping_set(b->s,
                &(struct swim_fast_ping_conf){ .names = names,
                        .n = n,
                        .interval_ms = INTERVAL,
                        .timeout_ms = TIMEOUT,
                        .max_per_s = 200 },
                b->now_ms);
}

/* Returns a cluster of @n that only fast-pings n1. There are no periodic probes and no pending broadcasts. */
static struct swim_fixture *fast_pinging_cluster(unsigned n)
{
        struct tuning t = tuning_lan;
        struct swim_fixture *b;

        t.probe_interval = 10000000;
        t.push_pull_interval = 0;
        b = swim_fixture_new(&t, 0);
        swim_fixture_add_members(b, n);
        swim_fixture_run(b, 20000);
        ck_assert_int_eq(set_targets(b, only_n1, 1), 0);
        swim_fixture_clear(b);
        return b;
}

static const struct swim_fixture_msg *wait_ping(struct swim_fixture *b)
{
        const struct swim_fixture_msg *m;

        swim_fixture_clear(b);
        while (!(m = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n1", 1)))
                swim_fixture_run(b, 1);
        return m;
}

/* For @ms milliseconds, acks each ping to n1 after @rtt milliseconds. */
static void ack_pings_for(struct swim_fixture *b, uint64_t ms, uint64_t rtt)
{
        for (uint64_t t = 0; t < ms; t += INTERVAL) {
                uint32_t seq = wait_ping(b)->m.seq;

                swim_fixture_run(b, rtt);
                swim_fixture_ack(b, 1, seq);
        }
}

TEST(pings_at_configured_interval)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        struct swim_stats c;

        ack_pings_for(b, 2000, 1);
        swim_get_stats(b->s, &c);
        ck_assert_uint_ge(c.fast_pings, 19);
        ck_assert_uint_le(c.fast_pings, 21);
        ck_assert_uint_eq(c.fast_ping_misses, 0);
        ck_assert_uint_eq(c.fast_ping_targets, 1);
        ck_assert_uint_eq(c.probes, 0);
        ck_assert_uint_eq(b->n_events, 0);
}

/* A broadcast is sent only four times in this cluster, and that many pings come before the next gossip round. */
TEST(pings_do_not_use_up_a_broadcast)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(5);
        unsigned n_informed = 0;

        b->tuning.gossip_interval = 60000;
        swim_leave(b->s, b->now_ms);
        ack_pings_for(b, 4 * INTERVAL, 1);
        ck_assert(!swim_leave_done(b->s));
        ck_assert_int_eq(set_targets(b, nullptr, 0), 0);
        swim_fixture_run(b, b->tuning.gossip_interval);
        for (int k = 1; k < 5; k++)
                n_informed += swim_fixture_n_sent(b, MEMBERLIST_MSG_DEAD, "n0", k) > 0;
        ck_assert_uint_ge(n_informed, b->tuning.gossip_nodes);
}

TEST(first_miss_triggers_indirect_pings_and_probe)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(6);
        const struct swim_fixture_event *e;
        uint64_t sent, seq;

        ack_pings_for(b, 500, 1);
        seq = wait_ping(b)->m.seq;
        sent = b->now_ms;
        swim_fixture_run(b, TIMEOUT - 1);
        ck_assert_uint_eq(b->n_events, 0);
        swim_fixture_run(b, 1);
        e = swim_fixture_find_event(b, 0, SWIM_FAST_PING_MISSED, "n1");
        ck_assert_ptr_nonnull(e);
        ck_assert_uint_eq(e->n_missed, 1);
        ck_assert_uint_eq(e->at_ms, sent + TIMEOUT);
        /* indirect pings are sent at once */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_INDIRECT_PING, "n1", -1), 3);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_INDIRECT_PING, "n1", 1), 0);
        /* The missed ping, the next fast ping and an immediate probe. */
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", 1), 3);
        swim_fixture_run(b, TIMEOUT);
        ck_assert_uint_eq(swim_fixture_find_event(b, 1, SWIM_FAST_PING_MISSED, "n1")->n_missed, 2);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_RECOVERED, nullptr), 0);
        swim_fixture_ack(b, 1, (uint32_t)seq); /* a late ack still shows that the target is alive */
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_RECOVERED, "n1"), 1);
        ack_pings_for(b, 300, 1);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, nullptr), 0);
}

/* Three pings are missed within the time that a LAN probe takes. Later pings use the normal interval. */
TEST(first_misses_are_retried_quickly)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(6);
        uint64_t sent;
        size_t n;

        ack_pings_for(b, 500, 1);
        (void)wait_ping(b);
        sent = b->now_ms;
        swim_fixture_run(b, 1000);
        ck_assert_uint_eq(swim_fixture_find_event(b, 2, SWIM_FAST_PING_MISSED, "n1")->n_missed, 3);
        ck_assert_uint_eq(swim_fixture_find_event(b, 2, SWIM_FAST_PING_MISSED, "n1")->at_ms,
                sent + 2 * TIMEOUT + TIMEOUT * 3 / 4);
        swim_fixture_clear(b);
        swim_fixture_run(b, 10 * INTERVAL);
        n = swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1");
        ck_assert_uint_ge(n, 9);
        ck_assert_uint_le(n, 11);
}

TEST(silent_target_is_declared_dead)
{
        struct tuning t = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(&t, 0);
        uint64_t began;
        struct swim_stats c;

        swim_fixture_add_members(b, 3);
        ck_assert_int_eq(set_targets(b, only_n1, 1), 0);
        began = b->now_ms;
        while (swim_fixture_member(b, 1).status != SWIM_DEAD) {
                swim_fixture_run(b, 10);
                if (swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n2", 2))
                        swim_fixture_ack(
                                b, 2, swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n2", 2)->m.seq);
                b->n_msgs = b->n_datagrams = 0;
        }
        /* The first miss triggers a probe and then the suspicion, without waiting for the periodic probe. */
        ck_assert_uint_le(b->now_ms - began, INTERVAL + TIMEOUT + 1000 + 4000 + 50);
        ck_assert_uint_ge(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1"), 45);
        swim_get_stats(b->s, &c);
        swim_fixture_clear(b);
        /* A dead target is pinged at most every 200 ms and causes no more events. */
        swim_fixture_run(b, 5000);
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", 1), 24);
        ck_assert_uint_le(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", 1), 26);
        /* from a probe that was already in flight */
        ck_assert_uint_le(swim_fixture_n_sent(b, MEMBERLIST_MSG_INDIRECT_PING, "n1", -1), 1);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1"), 0);
}

/* Only the direct path to the target is broken. That causes misses once at the start, and none afterwards. */
TEST(indirect_acks_prevent_repeated_misses)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(6);
        size_t misses, recoveries;

        for (int round = 0; round < 40; round++) {
                swim_fixture_clear(b);
                for (int i = 0; i < 20; i++) {
                        const struct swim_fixture_msg *indirect;

                        swim_fixture_run(b, 5);
                        indirect = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_INDIRECT_PING, "n1", -1);
                        if (indirect) {
                                swim_fixture_ack(b, indirect->to.ip.b[3], indirect->m.seq);
                                b->n_msgs = b->n_datagrams = 0;
                        }
                }
                if (round == 2) {
                        misses = swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1");
                        recoveries = swim_fixture_n_events(b, SWIM_FAST_PING_RECOVERED, "n1");
                        ck_assert_uint_le(misses, 1);
                        ck_assert_uint_le(recoveries, 1);
                } else if (round > 2) {
                        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1"), 0);
                }
                ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_SUSPECTED, "n1"), 0);
        }
        ack_pings_for(b, 500, 1); /* The direct path works again, so indirect pings stop. */
        (void)wait_ping(b);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_INDIRECT_PING, nullptr, -1), 0);
}

/* The round-trip time exceeds the timeout. After a few misses, the timeout grows to fit it. */
TEST(timeout_adapts_to_round_trip_time)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(2);
        uint32_t seqs[2] = {};

        for (int round = 0; round < 60; round++) { /* the round-trip time is 90 ms */
                seqs[0] = wait_ping(b)->m.seq;
                swim_fixture_run(b, 90);
                swim_fixture_ack(b, 1, seqs[0]);
                if (round > 20)
                        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, nullptr), 0);
        }
}

TEST(miss_overrides_stretched_interval)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        static char names[100][8];
        const char *all[100];
        uint64_t at;

        for (unsigned k = 1; k <= 100; k++) {
                (void)snprintf(names[k - 1], sizeof(names[0]), "n%u", k);
                all[k - 1] = names[k - 1];
        }
        /* 200 pings per second over 100 targets is one every 500 ms. */
        ck_assert_int_eq(set_targets(b, all, 100), 0);
        ack_pings_for(b, 300, 1);
        swim_fixture_ack(b, 1, wait_ping(b)->m.seq);
        at = b->now_ms;
        swim_fixture_ack(b, 1, wait_ping(b)->m.seq);
        ck_assert_uint_ge(b->now_ms - at, 499);
        (void)wait_ping(b); /* This ping is lost. The next follows at the miss, not 500 ms later. */
        swim_fixture_run(b, TIMEOUT + 1);
        swim_fixture_clear(b);
        at = b->now_ms;
        swim_fixture_ack(b, 1, wait_ping(b)->m.seq);
        ck_assert_uint_le(b->now_ms - at, INTERVAL);
}

TEST(suspect_target_gets_suspect_message)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(3);

        swim_fixture_suspect(b, 1, 1, 2);
        swim_fixture_run(b, 5000);
        (void)wait_ping(b);
        ck_assert_ptr_nonnull(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1));
}

/* ---- Recovery of dead targets ---- */

TEST(ack_from_dead_target_starts_push_pull)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        const struct swim_fixture_msg *ping, *suspect;

        swim_fixture_dead(b, 1, 1, 2);
        swim_fixture_run(b, 5000);
        ping = wait_ping(b);
        swim_fixture_clear(b);
        swim_fixture_ack(b, 1, ping->m.seq);
        ck_assert_uint_eq(b->n_push_pulls, 1); /* the push/pull starts at once */
        ck_assert(ip_equal(&b->push_pulls[0].ip, &(struct ip){ IP_V4, { 10, 0, 0, 1 } }));
        swim_fixture_run(b, 1);
        /* The next ping also follows at once, together with a suspect message. */
        ping = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n1", 1);
        suspect = swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1);
        ck_assert_ptr_nonnull(ping);
        ck_assert_ptr_nonnull(suspect);
        ck_assert_uint_eq(ping->datagram, suspect->datagram);
        ck_assert_uint_eq(suspect->m.incarnation, 1);
        swim_fixture_ack(b, 1, ping->m.seq);
        swim_fixture_alive(b, 1, 2);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_JOIN, "n1"), 1);
        ck_assert_uint_eq(b->n_push_pulls, 1);
        ack_pings_for(b, 300, 1);
        ck_assert_uint_eq(b->n_push_pulls, 0);
}

/* The target acks, but its refutations keep getting lost. The push/pulls must be spaced out. */
TEST(push_pulls_with_dead_target_are_rate_limited)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        size_t push_pulls = 0, pings = 0;

        swim_fixture_dead(b, 1, 1, 2);
        for (int i = 0; i < 1000; i++) {
                swim_fixture_clear(b);
                swim_fixture_run(b, 10);
                pings += swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", 1);
                swim_fixture_ack_all(b);
                push_pulls += b->n_push_pulls;
        }
        ck_assert_uint_ge(push_pulls, 9);
        ck_assert_uint_le(push_pulls, 10);
        ck_assert_uint_le(pings, 60);
}

TEST(reaped_target_is_still_pinged)
{
        struct tuning t = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(&t, 0);

        swim_fixture_add_members(b, 2);
        ck_assert_int_eq(set_targets(b, only_n1, 1), 0);
        swim_fixture_dead(b, 1, 4, 9);
        swim_fixture_run(b, 60000);
        ck_assert_ptr_null(swim_fixture_member(b, 1).name); /* the member has been reaped */
        swim_fixture_clear(b);
        swim_fixture_ack(b, 1, wait_ping(b)->m.seq);
        ck_assert_uint_eq(b->n_push_pulls, 1);
        swim_fixture_run(b, 1);
        ck_assert_uint_eq(swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_SUSPECT, "n1", 1)->m.incarnation, 4);
        swim_fixture_alive(b, 1, 5);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_JOIN, "n1"), 1);
        ack_pings_for(b, 300, 1);
}

/* Dead targets are pinged less often. A target that rejoins is pinged at the fast interval from that moment
 * on. */
TEST(rejoined_target_returns_to_fast_interval, .rows = 18)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        uint64_t begun;

        swim_fixture_dead(b, 1, 1, 9);
        swim_fixture_run(b, 3000);
        (void)wait_ping(b);
        swim_fixture_run(b, 1 + 10 * (uint64_t)_i);
        swim_fixture_alive(b, 1, 2);
        begun = b->now_ms;
        (void)wait_ping(b);
        ck_assert_uint_le(b->now_ms - begun, INTERVAL);
        swim_fixture_ack(b, 1, swim_fixture_find_sent(b, 0, MEMBERLIST_MSG_PING, "n1", 1)->m.seq);
        ack_pings_for(b, 300, 1);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, nullptr), 0);
}

/* A member that takes over the fast pings from another member must also be able to ping a target that it has
 * already reaped. */
TEST(reaped_member_can_become_target, .rows = 2)
{
        struct tuning t = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = swim_fixture_new(&t, 0);
        bool left = _i;

        swim_fixture_add_members(b, 2);
        swim_fixture_dead(b, 1, 4, left ? 1 : 9);
        swim_fixture_run(b, 60000);
        ck_assert_ptr_null(swim_fixture_member(b, 1).name);
        ck_assert_int_eq(set_targets(b, only_n1, 1), 0);
        swim_fixture_clear(b);
        if (left) {
                swim_fixture_run(b, 3000);
                ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", -1), 0);
                return;
        }
        swim_fixture_ack(b, 1, wait_ping(b)->m.seq);
        ck_assert_uint_eq(b->n_push_pulls, 1);
        swim_fixture_alive(b, 1, 5);
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_JOIN, "n1"), 1);
        ack_pings_for(b, 300, 1);
}

TEST(left_target_is_not_pinged)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);

        ack_pings_for(b, 200, 1);
        swim_fixture_dead(b, 1, 1, 1);
        swim_fixture_run(b, 3000);
        swim_fixture_clear(b);
        swim_fixture_run(b, 3000);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, nullptr, -1), 0);
        ck_assert_uint_eq(b->n_events, 0);
        swim_fixture_alive(b, 1, 2);
        ack_pings_for(b, 300, 1);
}

/* ---- The target list ---- */

TEST(unknown_target_is_pinged_once_known)
{
        static const char *const names[] = { "n7", "n0", "n7" };
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(2);

        ck_assert_int_eq(set_targets(b, names, 3), 0);
        swim_fixture_clear(b);
        swim_fixture_run(b, 1000);
        ck_assert_uint_eq(b->n_datagrams, 0); /* Neither an unknown member nor the local member is pinged. */
        swim_fixture_alive(b, 7, 1);
        swim_fixture_run(b, 1000);
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n7", 7), 9);
}

TEST(new_target_list_replaces_old)
{
        static const char *const two[] = { "n2", "n1" };
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        struct swim_stats c;

        ack_pings_for(b, 200, 1);
        (void)wait_ping(b); /* this ping is in flight while the list changes */
        ck_assert_int_eq(set_targets(b, two, 2), 0);
        swim_fixture_run(b, TIMEOUT);
        /* n1 stayed in the list and kept its in-flight ping. */
        ck_assert_uint_eq(swim_fixture_n_events(b, SWIM_FAST_PING_MISSED, "n1"), 1);
        ck_assert_int_eq(set_targets(b, two, 1), 0);
        swim_fixture_run(b, 2000); /* let the earlier in-flight pings expire */
        swim_fixture_clear(b);
        swim_fixture_run(b, 2000);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n1", -1), 0);
        ck_assert_uint_ge(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n2", -1), 19);
        ck_assert_int_eq(set_targets(b, nullptr, 0), 0);
        swim_fixture_clear(b);
        swim_fixture_run(b, 1000);
        ck_assert_uint_eq(swim_fixture_n_sent(b, MEMBERLIST_MSG_PING, "n2", -1), 0);
        swim_get_stats(b->s, &c);
        ck_assert_uint_eq(c.fast_ping_targets, 0);
        ck_assert_int_eq(
                swim_fast_ping_set(b->s, &(struct swim_fast_ping_conf){ two, 2, 0, 60, 0 }, b->now_ms),
                -EINVAL);
}

/* The process stalls for several seconds. The ping in flight must not count as a miss. */
TEST(local_stall_causes_no_miss)
{
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = fast_pinging_cluster(4);
        uint32_t seq;

        ack_pings_for(b, 300, 1);
        seq = wait_ping(b)->m.seq;
        b->now_ms += 5000;
        swim_tick(b->s, b->now_ms);
        swim_fixture_run(b, 10);
        swim_fixture_ack(b, 1, seq);
        swim_fixture_run(b, 45);
        ck_assert_uint_eq(b->n_events, 0);
}

/* Without the limit, 99 targets at 100 ms each would take 990 pings per second. */
TEST(total_ping_rate_is_limited)
{
        static char names[99][8];
        const char *all[99];
        struct tuning t = tuning_lan;
        CLEANUP(swim_fixture_freep) struct swim_fixture *b = nullptr;
        struct swim_stats c;

        t.probe_interval = 10000000;
        b = swim_fixture_new(&t, 0);
        swim_fixture_add_members(b, 100);
        for (unsigned k = 1; k < 100; k++) {
                (void)snprintf(names[k - 1], sizeof(names[0]), "n%u", k);
                all[k - 1] = names[k - 1];
        }
        ck_assert_int_eq(set_targets(b, all, 99), 0);
        for (int i = 0; i < 1000; i++) {
                swim_fixture_run(b, 10);
                swim_fixture_ack_all(b);
        }
        swim_get_stats(b->s, &c);
        ck_assert_uint_ge(c.fast_pings, 1950);
        ck_assert_uint_le(c.fast_pings, 2050);
        swim_fixture_clear(b);
        /* All targets are silent, which points to the local link, so there must be no packet storm. */
        swim_fixture_run(b, 1000);
        ck_assert_uint_le(b->n_datagrams, 1300);
}

UNIT_MAIN();
