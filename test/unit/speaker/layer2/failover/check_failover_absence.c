/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a standby does, and when, while the owner's speaker is away. */
#include "test/lib/speaker/failover_script.h"

#define FIRST  "n0,n1,n2"
#define SECOND "n0,n2,n1,n3"
#define THIRD  "n0,n2,n3,n1"
constexpr int STAGGER_MS = T_MS / 3;
constexpr int HEARTBEAT_MS = T_MS / 7;
constexpr int GRACE_MS = 10000;

static void start_with_short_grace(const char *lists)
{
        t.conf.restart_grace_ms = GRACE_MS;
        start_as_standby(lists);
}

static void cut_lan(void)
{
        for (int i = 0; i < HOSTS; i++)
                t.hosts[i].no_pings = t.hosts[i].no_forwarding = true;
}

/* ---- Checking ---- */

TEST(only_better_standbys_are_asked_at_once_about_a_silent_owner, .rows = 2)
{
        const bool silent = _i;

        start_as_standby(SECOND);
        if (silent) {
                fall_silent(0);
                run(HEARTBEAT_MS - 1);
        }

        forget();
        if (silent)
                run(1);
        else
                say(0, OWNERSHIP_RECHECKING, 3, 0);
        EXPECT_EQ(state(), FAILOVER_CHECKING_OWNER);
        EXPECT_EQ(vip()->in.absence.since_ms, t.now_ms - (silent ? HEARTBEAT_MS : 0));
        EXPECT_EQ(vip()->in.absence.noticed_ms, vip()->in.absence.since_ms);
        EXPECT_EQ(t.seen.requests[2] + peer(2)->urgent, 1 * silent);
        EXPECT_EQ(t.seen.requests[3], silent);
}

TEST(standbys_follow_each_other_closely_only_when_it_matters, .rows = 4)
{
        static const struct {
                const char *list;
                bool down;
                enum failover_watch better, worse;
        } rows[] = {
                { SECOND, false, WATCH_FAST, WATCH_NONE },
                { "n0,n2,n4,n1,n3", false, WATCH_SLOW, WATCH_NONE },
                { SECOND, true, WATCH_FAST, WATCH_FAST },
                { "n0,n2,n4,n1,n3", true, WATCH_FAST, WATCH_FAST },
        };

        t.hosts[4].speaker = SPEAKER_CURRENT;
        start_as_standby(rows[_i].list);
        if (rows[_i].down)
                power_off(0);
        else
                fall_silent(0);
        run(600);
        EXPECT_EQ(peer(2)->watch, rows[_i].better);
        EXPECT_EQ(peer(3)->watch, rows[_i].worse);
}

TEST(absent_owner_is_assessed_less_often_while_its_node_answers, .rows = 3)
{
        start_as_standby(FIRST);
        if (_i == 1) {
                t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
                say(0, OWNERSHIP_RECHECKING, 3, 0);
        } else
                fall_silent(0);
        run(_i == 2 ? 1000 : 350);
        if (_i == 2) {
                t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
                run(500);
        }

        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(vip()->due_ms - t.now_ms, _i ? T_MS / 16 : STAGGER_MS);
}

TEST(pod_is_read_only_by_the_first_standbys_and_the_proxy, .rows = 7)
{
        static const struct {
                const char *list;
                bool peer_proxies, announced, unreachable;
                unsigned reads;
        } rows[] = {
                { FIRST, false, false, false, 2 },
                { SECOND, true, false, false, 2 },
                { THIRD, true, false, false, 0 },
                { THIRD, false, false, false, 2 },
                { FIRST, false, true, false, 0 },
                { FIRST, false, false, true, 0 },
                { nullptr, false, false, false, 0 },
        };

        if (!rows[_i].list)
                t.conf.read_pod = nullptr;
        start_as_standby(rows[_i].list ? rows[_i].list : FIRST);
        if (rows[_i].peer_proxies)
                say(2, OWNERSHIP_PROXY, 3, 0);
        if (rows[_i].announced)
                restart_speaker(0);
        else if (rows[_i].unreachable)
                power_off(0);
        else
                fall_silent(0);
        run(FAILOVER_REPLY_MS - 10);
        EXPECT_EQ(t.seen.pod_reads, 0);
        run(1800);
        EXPECT_EQ(t.seen.pod_reads, rows[_i].reads);
}

TEST(pod_is_proof_only_if_it_changes_during_the_silence, .rows = 6)
{
        static const struct {
                struct failover_pod second;
                bool answers, proof;
        } rows[] = {
                { { 1, 7, false }, false, false },
                { { 1, 8, false }, false, true },
                { { 2, 8, false }, false, false },
                { { 1, 7, true }, false, true },
                { { 1, 8, true }, true, false },
                { { 1, 6, false }, false, false },
        };

        start_with_short_grace(FIRST);
        if (!rows[_i].answers)
                fall_silent(0);
        run(rows[_i].answers ? 2 : 500);
        failover_on_pod(t.fo, "n7", &rows[_i].second, t.now_ms);
        failover_on_pod(t.fo, "n0", &(struct failover_pod){ 1, 7, false }, t.now_ms);
        failover_on_pod(t.fo, "n0", &rows[_i].second, t.now_ms);
        if (rows[_i].answers) {
                fall_silent(0);
                run(500);
        }

        run(1);
        forget();
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), (rows[_i].proof ? GRACE_MS : M_MS) - 500, 5);
        EXPECT_EQ(t.seen.pod_reads > 0, !rows[_i].proof);
}

TEST(better_standby_is_asked_about_a_silent_owner_even_if_it_was_just_heard)
{
        start_as_standby(SECOND);
        fall_silent(0);
        run(HEARTBEAT_MS - 20);
        tell(2);
        tell(3);
        run(19);
        forget();
        run(1);
        EXPECT_EQ(state(), FAILOVER_CHECKING_OWNER);
        EXPECT_EQ(t.seen.requests[2], 1);
        EXPECT_EQ(t.seen.requests[3] + t.seen.requests[0], 0);
}

TEST(node_whose_clients_may_be_out_of_reach_of_pings_cannot_be_proven_down, .rows = 2)
{
        const bool down = _i;

        t.hosts[0].says.flags = OWNERSHIP_NO_PROXY;
        start_as_standby(FIRST);
        if (down)
                power_off(0);
        else
                fall_silent(0);
        run(1000);
        forget();
        run(1000);
        /* The other standbys are asked whether they hear the owner only while its node is silent. */
        EXPECT_EQ(t.seen.requests[2] > 0, down);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), M_MS - 2000, 5);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_SPEAKER_DOWN);
}

/* ---- Answering on the owner's behalf ---- */

TEST(proxy_starts_by_rank_and_at_once_after_an_announced_restart, .rows = 4)
{
        const bool announced = _i % 2, second = _i / 2;

        start_as_standby(second ? SECOND : FIRST);
        if (announced)
                restart_speaker(0);
        else
                fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_PROXYING, 2000),
                (announced ? 0 : FAILOVER_REPLY_MS) + (second ? FAILOVER_PROBE_GAP_MS : 0), 5);
}

TEST(proxy_gives_way_only_to_a_better_one_that_answers, .rows = 3)
{
        start_as_standby(SECOND);
        restart_speaker(0);
        say(_i == 0 ? 3 : 2, OWNERSHIP_PROXY, 3, 0);
        if (_i == 2)
                lose(2);
        run(200);
        EXPECT_EQ(state(), _i == 1 ? FAILOVER_CHECKING_OWNER : FAILOVER_PROXYING);
}

TEST(nobody_is_proxied_without_a_grace_an_epoch_or_a_fresh_ping, .rows = 3)
{
        t.conf.restart_grace_ms = _i == 0 ? 0 : GRACE_MS;
        start_as_standby(FIRST);
        if (_i == 1)
                t.hosts[0].says.epoch = vip()->epoch = 0;
        if (_i == 2) {
                say(0, OWNERSHIP_RECHECKING, 3, 0);
                run(200);
                say(0, OWNERSHIP_OWNER, 3, 0);
                run(5);
                t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        }

        restart_speaker(0);
        EXPECT_EQ(run_until(FAILOVER_PROXYING, 500), 500);
}

TEST(proxy_stops_when_the_node_has_not_answered_for_t)
{
        start_as_standby(THIRD);
        restart_speaker(0);
        run(500);
        EXPECT_EQ(state(), FAILOVER_PROXYING);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        EXPECT_NEAR(run_until(FAILOVER_CHECKING_OWNER, 2000), T_MS - 50, 70);
}

TEST(restarted_proxy_is_no_longer_waited_for)
{
        start_as_standby(SECOND);
        say(2, OWNERSHIP_PROXY, 3, 0);
        restart_speaker(2);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 3000), T_MS, 5);
}

TEST(proxy_covers_a_starting_legacy_speaker_for_a_moment, .rows = 2)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        set_status(0, FAILOVER_PEER_LEFT);
        run(500);
        t.hosts[0].speaker = SPEAKER_LEGACY;
        set_status(0, FAILOVER_PEER_ALIVE);
        if (_i == 1)
                set_status(0, FAILOVER_PEER_DEAD);
        run(1);
        EXPECT_EQ(state() == FAILOVER_PROXYING, _i == 0);
        if (_i == 0)
                EXPECT_NEAR(run_until(FAILOVER_STANDBY, 5000), FAILOVER_API_DELAY_MS, 2);
}

TEST(proxy_answers_everyone_but_the_owner)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        run(10);
        ck_assert(ask_for_vip(LAN, true, FOREIGN));
        ck_assert(!ask_for_vip(LAN, true, 0));
}

TEST(responder_is_told_once_when_proxying_or_answering_starts_or_ends)
{
        start_with_short_grace(FIRST);
        restart_speaker(0);
        run(10);
        EXPECT_EQ(t.seen.proxying_calls, 1);
        EXPECT_EQ(t.seen.answering_calls, 0);
        run_until(FAILOVER_ACTIVE, 2 * GRACE_MS);
        EXPECT_EQ(t.seen.proxying_calls, 2);
        EXPECT_EQ(t.seen.answering_calls, 1);
}

/* ---- How long the VIP stays ---- */

TEST(mute_candidate_that_runs_ends_the_restart_grace, .rows = 3)
{
        t.hosts[2].speaker = _i == 0 ? SPEAKER_CURRENT : SPEAKER_LEGACY;
        start_with_short_grace(FIRST);
        if (_i == 2)
                set_status(2, FAILOVER_PEER_DEAD);
        restart_speaker(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), _i == 1 ? T_MS : GRACE_MS, 5);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_LEFT);
        EXPECT_EQ(t.seen.event.move, _i == 1 ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_SPEAKER_DOWN);
}

TEST(stopped_speaker_is_replaced_at_once_and_needs_no_witness, .rows = 2)
{
        start_as_standby(FIRST);
        cut_lan();
        if (_i)
                set_fitness(0, FITNESS_LEAVING);
        fall_silent(0);
        run(1);
        if (!_i)
                set_status(0, FAILOVER_PEER_LEFT);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2000), HEARTBEAT_MS, 2);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_LEFT);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_SHUTDOWN);
        EXPECT_EQ(vip()->epoch, 5);
}

TEST(speaker_has_not_stopped_if_there_is_later_news, .rows = 5)
{
        start_with_short_grace(FIRST);
        if (_i == 0) { /* It is heard after it has left. */
                set_status(0, FAILOVER_PEER_LEFT);
                run(300);
        } else if (_i == 1) { /* The statement is that of its predecessor. */
                set_fitness(0, FITNESS_LEAVING);
                slot(0)->known = false;
        }

        if (_i == 2)
                restart_speaker(0);
        else if (_i == 3)
                t.hosts[0].says.fitness = FITNESS_LEAVING;
        else
                t.hosts[0].silent = true;
        if (_i == 3)
                say(0, OWNERSHIP_RECHECKING, 3, 0);
        if (_i == 2 || _i == 4) {
                run(2);
                set_status(0, _i == 2 ? FAILOVER_PEER_LEFT : FAILOVER_PEER_DEAD);
        }
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 2000), 2000);
}

TEST(owner_that_is_no_longer_a_candidate_is_replaced_after_a_second)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        set_lists("n1,n2");
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 3000), FAILOVER_RETRY_MS, 5);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_INELIGIBLE);
}

TEST(grace_needs_a_standby_that_reaches_the_owner, .rows = 2)
{
        t.hosts[0].no_pings = true;
        t.vips[0].tcp_port = 0;
        start_with_short_grace(FIRST);
        if (_i)
                say(2, OWNERSHIP_PROXY, 3, 0);
        restart_speaker(0);
        if (_i) {
                run(2000);
                say(2, OWNERSHIP_STANDBY, 3, 0);
        }

        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), T_MS, 60);
}

TEST(standby_defers_to_a_proxy_with_better_evidence_for_a_limited_time, .rows = 3)
{
        static const uint64_t stays_ms[] = { GRACE_MS + FAILOVER_API_DELAY_MS + STAGGER_MS,
                GRACE_MS + FAILOVER_API_DELAY_MS, M_MS };

        start_with_short_grace(_i == 0 ? SECOND : FIRST);
        say(2, OWNERSHIP_PROXY, 3, 0);
        if (_i == 1)
                power_off(0);
        else
                fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), stays_ms[_i], 5);
}

TEST(resuming_speaker_gets_t_more_and_is_not_down)
{
        t.conf.forwarding = FAILOVER_FORWARDING_OFF;
        start_as_standby("n1,n0,n2");
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        say(0, OWNERSHIP_RECHECKING, 3, 0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), M_MS + T_MS, 5);
        EXPECT_NEAR(t.seen.event.detected_ms, M_MS + T_MS, 5);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_DIED);
}

TEST(replies_to_probes_keep_the_vip_only_for_a_silent_speaker, .rows = 3)
{
        start_with_short_grace("n1,n0,n2");
        if (_i == 0)
                fall_silent(0);
        else if (_i == 1)
                restart_speaker(0);
        else
                say(0, OWNERSHIP_RECHECKING, 3, 0);
        for (int i = 0; i < 12; i++) {
                run(1000);
                if (state() != FAILOVER_ACTIVE)
                        claim(0);
        }

        EXPECT_EQ(state() == FAILOVER_ACTIVE, _i != 0);
}

TEST(node_that_falls_silent_at_the_end_of_the_stay_is_reported_as_down)
{
        start_as_standby(FIRST);
        fall_silent(0);
        run(M_MS - 600);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2000), T_MS - 60, 60);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NODE_DOWN);
}

TEST(failed_owner_without_a_speaker_is_replaced_after_t, .rows = 2)
{
        start_as_standby(FIRST);
        t.hosts[0].no_forwarding = true;
        run(NOT_FORWARDING_MS);
        if (_i)
                say(2, OWNERSHIP_STANDBY, 3, OWNERSHIP_FAILED); /* This node would do no better. */
        restart_speaker(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2000), _i ? 2000 : T_MS, 5);
        if (!_i)
                EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NOT_FORWARDING);
}

TEST(failed_owner_keeps_the_vip_if_the_first_standby_has_failed_too)
{
        start_as_standby(FIRST);
        t.hosts[0].no_forwarding = true;
        run(NOT_FORWARDING_MS);
        t.hosts[2].says.fitness = FITNESS_NOT_FORWARDING;
        say(2, OWNERSHIP_STANDBY, 3, OWNERSHIP_FAILED);
        restart_speaker(0);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 2000), 2000);
}

TEST(later_standby_lets_the_first_one_read_the_pod_before_the_grace_ends, .rows = 2)
{
        const bool announced = _i;

        start_with_short_grace(SECOND);
        if (announced)
                restart_speaker(0);
        else
                fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * GRACE_MS),
                (announced ? GRACE_MS + FAILOVER_RETRY_MS : M_MS) + STAGGER_MS, 5);
}

TEST(replies_to_probes_keep_a_vip_whose_candidates_are_not_known_yet)
{
        start(NO_LIST);
        say(0, OWNERSHIP_OWNER, 3, 0);
        run(1000);
        t.hosts[0].claims = true;
        fall_silent(0);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 2 * M_MS), 2 * M_MS);
}

TEST(silent_speaker_gets_no_grace_without_proof_just_after_this_node_has_booted)
{
        t.now_ms = 1;
        t.hosts[0].says.role = OWNERSHIP_OWNER;
        t.hosts[0].says.epoch = 3;
        start(FIRST);
        run(50);
        peer(0)->restarted_ms = 0; /* As if another standby had named the owner. */
        fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), M_MS, 5);
}

/* ---- Taking over ---- */

TEST(takeover_follows_the_rank, .rows = 3)
{
        static const char *const lists[] = { FIRST, SECOND, NO_LIST };

        if (_i == 2) {
                start(NO_LIST);
                say(0, OWNERSHIP_OWNER, 3, 0);
                run(1000);
        } else
                start_as_standby(lists[_i]);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 3000), T_MS + _i * STAGGER_MS, 5);
        EXPECT_NEAR(t.seen.event.detected_ms, T_MS + _i * STAGGER_MS, 5);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NODE_DOWN);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_DIED);
        ck_assert(failover_should_reply(t.fo, 0, t.hosts[FOREIGN].mac));
}

TEST(detection_time_counts_from_the_first_unanswered_request)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        t.hosts[0].silent = false;
        run(2000);
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_NEAR(t.seen.event.detected_ms, T_MS, 5);
}

TEST(takeover_waits_for_a_socket_that_is_opening)
{
        start_as_standby(FIRST);
        set_link(0, FITNESS_FIT);
        power_off(0);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 7000), 7000);
}

TEST(takeover_from_another_subnet_is_provisional_if_the_owner_was_on_it, .rows = 3)
{
        t.links[0].fitness = _i == 0 ? FITNESS_FIT : FITNESS_OFF_SUBNET;
        t.hosts[0].says.fitness = _i == 2 ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        start_as_standby("n0,n1");
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_EQ(vip()->epoch, _i == 1 ? 2 : 5);
}

TEST(owners_node_is_a_final_witness)
{
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        fall_silent(0);
        run_until(FAILOVER_ACTIVE, 6000);
        EXPECT_EQ(vip()->epoch, 5);
}

TEST(takeover_without_a_witness_waits_for_m, .rows = 2)
{
        const bool never_answered = _i;

        if (never_answered)
                cut_lan();
        start_as_standby("n0,n1");
        cut_lan();
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 8000), M_MS + 2 * STAGGER_MS, 5);
        EXPECT_EQ(vip()->epoch, 2);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], 0);
        ck_assert(failover_should_reply(t.fo, 0, t.hosts[FOREIGN].mac));
}

TEST(provisional_owner_is_quiet_until_m)
{
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        ck_assert(failover_may_announce(t.fo, 0, t.now_ms));
        run(1500);
        ck_assert(!failover_may_announce(t.fo, 0, t.now_ms));
        ck_assert(!failover_should_reply(t.fo, 0, t.hosts[FOREIGN].mac));
        ck_assert(failover_should_reply(t.fo, 0, t.hosts[2].mac));
        EXPECT_EQ(t.seen.announcements, 0);
        run(M_MS);
        EXPECT_EQ(t.seen.announcements, 1);
        ck_assert(failover_may_announce(t.fo, 0, t.now_ms));
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], 0);
}

TEST(provisional_move_is_reported_once_a_client_asks, .rows = 4)
{
        const struct failover_request request = { .lan = _i == 3 ? 2 : LAN,
                .lan_mac = t.hosts[1].mac,
                .lan_address = &t.vips[9].ip,
                .sender = t.hosts[_i == 1 ? 2 : FOREIGN].mac,
                .is_probe = _i == 2 };

        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        power_off(0);
        run(M_MS + 100);
        ck_assert(failover_on_request(t.fo, 0, &request, t.now_ms) == t.hosts[1].mac);
        run(1);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], _i == 0 || _i == 3);
}

TEST(provisional_owner_asks_for_the_gateway_often_only_while_it_answers, .rows = 3)
{
        t.hosts[GATEWAY].no_pings = _i == 2;
        start_as_standby("n0,n1");
        cut_lan();
        power_off(0);
        run(4 * M_MS); /* It also asks often for 2M after the takeover. */
        if (_i > 0) {
                t.hosts[GATEWAY].no_pings = _i == 2;
                t.hosts[NEIGHBOR].no_pings = _i == 1;
        }

        forget();
        run(2500);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], _i > 0);
        EXPECT_EQ(t.seen.announcements, _i > 0);
        EXPECT_NEAR(t.seen.checks[FAILOVER_CHECK_WITNESSES], _i ? 4 : 2, 1);
}

TEST(vip_of_a_stopped_speaker_also_waits_for_a_socket_that_is_opening)
{
        start_as_standby(FIRST);
        set_link(0, FITNESS_FIT);
        set_fitness(0, FITNESS_LEAVING);
        fall_silent(0);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 1000), 1000);
        set_link(LAN, FITNESS_FIT);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 1000), 1);
}

TEST(takeover_without_a_witness_waits_for_m_unless_the_owner_is_ineligible, .rows = 2)
{
        const bool ineligible = _i;

        start_as_standby("n0,n1");
        cut_lan();
        if (ineligible) {
                fall_silent(0);
                set_lists("n1");
        } else {
                restart_speaker(0);
        }
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS),
                ineligible ? FAILOVER_RETRY_MS : M_MS + 2 * STAGGER_MS, 5);
}

static const struct {
        const char *name;
        bool never_answered, off_subnet, cannot_ask, client_asks, neighbor_returns;
        bool announces;
} unwitnessed[] = {
        { "hosts used to answer", .announces = false },
        { "only the owner used to answer", .cannot_ask = true, .announces = false },
        { "no host has ever answered", .never_answered = true, .announces = true },
        { "this node is off the subnet", .off_subnet = true, .announces = true },
        { "a client asks", .client_asks = true, .announces = true },
        { "a host answers again", .neighbor_returns = true, .announces = true },
};

TEST(owner_without_a_witness_announces_only_once_if_hosts_used_to_answer, .rows = ARRAY_LEN(unwitnessed))
{
        t.links[0].fitness = unwitnessed[_i].off_subnet ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        t.no_source[FAILOVER_CHECK_WITNESSES] = unwitnessed[_i].cannot_ask;
        if (unwitnessed[_i].never_answered)
                cut_lan();
        start_as_standby("n0,n1");
        cut_lan();
        fall_silent(0);
        ck_assert(run_until(FAILOVER_ACTIVE, 2 * M_MS) < 2 * M_MS);

        t.hosts[NEIGHBOR].no_pings = !unwitnessed[_i].neighbor_returns;
        if (unwitnessed[_i].client_asks)
                ask_for_vip(LAN, true, FOREIGN);
        run(2000);
        ck_assert_msg(failover_may_announce(t.fo, 0, t.now_ms) == unwitnessed[_i].announces, "%s",
                unwitnessed[_i].name);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], unwitnessed[_i].client_asks);
}

TEST(owner_with_a_witness_goes_on_announcing_but_off_the_subnet_reports_no_move, .rows = 2)
{
        const bool off_subnet = _i;

        t.links[0].fitness = off_subnet ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        start_as_standby("n0,n1");
        power_off(0);
        run(3000);
        ck_assert(failover_may_announce(t.fo, 0, t.now_ms));
        EXPECT_EQ(t.seen.n_events, 1);
        EXPECT_EQ(t.seen.event.move, off_subnet ? FAILOVER_MOVE_NONE : FAILOVER_MOVE_NODE_DOWN);
}

TEST(provisional_epoch_stays_below_the_old_owners_after_a_tie)
{
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_EQ(say(2, OWNERSHIP_OWNER, 2, 0).epoch, 2);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
}

/* ---- Weak evidence ---- */

TEST(standby_without_the_api_server_waits_longer_unless_it_has_proof, .rows = 4)
{
        const bool node_is_down = _i & 2;
        const uint64_t unproven_ms = M_MS + (_i & 1 ? FAILOVER_NO_API_WAIT_MS : 0);

        start_as_standby(FIRST);
        t.no_api = _i & 1;
        if (node_is_down)
                power_off(0);
        else
                fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), node_is_down ? T_MS : unproven_ms, 10);
        EXPECT_EQ(t.seen.api_checks > 0, !node_is_down);
}

TEST(candidate_that_answers_pings_stays_the_witness)
{
        start_as_standby("n0,n1,n2,n3");
        cut_lan();
        t.hosts[3].no_pings = false;
        fall_silent(0);
        ck_assert(run_until(FAILOVER_ACTIVE, 2 * M_MS) < 2 * T_MS);
}

/* As in IPVS mode without strictARP, the kernel of the hung owner answers probes. */
TEST(replies_to_probes_keep_no_vip_if_they_may_come_from_a_kernel, .rows = 4)
{
        uint64_t took_ms;

        start_as_standby(FIRST);
        t.hosts[0].claims = true;
        t.hosts[2].claims = _i == 1;
        t.set->vips[0].candidates->entries[0].draining = _i == 2;
        if (_i == 3)
                set_lists("n1,n2");
        fall_silent(0);
        took_ms = run_until(FAILOVER_ACTIVE, 4 * M_MS);
        ck_assert(_i == 0 ? took_ms == 4 * M_MS : took_ms < M_MS + T_MS);
}

TEST(takeover_is_reported_at_once_if_no_witness_can_be_asked, .rows = 4)
{
        t.no_source[FAILOVER_CHECK_WITNESSES] = _i & 1;
        t.links[0].fitness = t.hosts[0].says.fitness = t.hosts[2].says.fitness =
                _i & 2 ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        cut_lan();
        start_as_standby(FIRST);
        fall_silent(0);
        run_until(FAILOVER_ACTIVE, 2 * M_MS);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_ACQUIRED], 1);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], _i & 1);
}

TEST(owner_that_returns_just_before_the_takeover_gets_t_to_resume)
{
        start_as_standby(FIRST);
        t.no_api = true; /* The takeover is overdue, but for the longer wait. */
        fall_silent(0);
        run(M_MS + FAILOVER_NO_API_WAIT_MS - 100);
        t.hosts[0].silent = false;
        say(0, OWNERSHIP_RECHECKING, 3, 0);
        t.no_api = false;
        failover_on_api_result(t.fo, true, t.now_ms);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), T_MS + STAGGER_MS / 2, STAGGER_MS / 2);
}

TEST(owner_that_returns_gets_no_more_time_unless_it_resumes_and_keeps_answering, .rows = 2)
{
        const bool resumes = _i;

        start_as_standby(FIRST);
        t.no_api = true;
        fall_silent(0);
        run(M_MS + T_MS + 100);
        t.hosts[0].silent = false;
        say(0, resumes ? OWNERSHIP_RECHECKING : OWNERSHIP_STANDBY, 0, 0);
        t.no_api = false;
        failover_on_api_result(t.fo, true, t.now_ms);
        if (resumes)
                fall_silent(0);
        ck_assert(run_until(FAILOVER_ACTIVE, M_MS) < (resumes ? T_MS / 2 : 5));
}

TEST(proof_that_comes_late_also_ends_the_wait_for_the_api_server, .rows = 3)
{
        static const struct {
                bool announced, loses_power, stops_forwarding;
                enum failover_move move;
        } rows[] = {
                { .announced = true, .move = FAILOVER_MOVE_SPEAKER_DOWN },
                { .loses_power = true, .move = FAILOVER_MOVE_NODE_DOWN },
                { .stops_forwarding = true, .move = FAILOVER_MOVE_NOT_FORWARDING },
        };

        t.conf.restart_grace_ms = M_MS - 500;
        start_as_standby(FIRST);
        t.hosts[0].no_forwarding = rows[_i].stops_forwarding;
        run(rows[_i].stops_forwarding ? 2200 : 0);
        t.no_api = true;
        if (rows[_i].announced)
                restart_speaker(0);
        else
                fall_silent(0);
        run(3000);
        if (rows[_i].loses_power)
                t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        ck_assert(run_until(FAILOVER_ACTIVE, M_MS) < M_MS - 3000);
        EXPECT_EQ(t.seen.event.move, rows[_i].move);
}

TEST(claim_of_a_peer_that_was_not_probed_does_not_discredit_the_owners_replies)
{
        start_as_standby(FIRST);
        t.hosts[0].claims = true;
        fall_silent(0);
        for (int ms = 0; ms < 2 * M_MS; ms += 100) {
                run(100);
                claim(3);
        }

        EXPECT_EQ(owner(), 0);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
