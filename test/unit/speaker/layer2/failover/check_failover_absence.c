/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a standby does, and when, while the owner's speaker is away. */
#include "test/lib/speaker/failover_script.h"

#define FIRST        "n0,n1,n2"
#define SECOND       "n0,n2,n1,n3"
#define THIRD        "n0,n2,n3,n1"
#define STAGGER_MS   (T_MS / 3)
#define HEARTBEAT_MS (T_MS / 7)
#define GRACE_MS     10000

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

START_TEST(only_better_standbys_are_asked_at_once_about_a_silent_owner)
{
        const bool silent = _i;

        start_as_standby(SECOND);
        if (silent) {
                fall_silent(0);
                run(HEARTBEAT_MS - 1);
        }
        END_TEST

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

START_TEST(standbys_follow_each_other_closely_only_when_it_matters)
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
END_TEST

START_TEST(absent_owner_is_assessed_less_often_while_its_node_answers)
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
        END_TEST

        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(vip()->due_ms - t.now_ms, _i ? T_MS / 16 : STAGGER_MS);
}

START_TEST(pod_is_read_only_by_the_first_standbys_and_the_proxy)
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
                { NULL, false, false, false, 0 },
        };

        if (!rows[_i].list)
                t.conf.read_pod = NULL;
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
END_TEST

START_TEST(pod_is_proof_only_if_it_changes_during_the_silence)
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
        END_TEST

        run(1);
        forget();
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), (rows[_i].proof ? GRACE_MS : M_MS) - 500, 5);
        EXPECT_EQ(t.seen.pod_reads > 0, !rows[_i].proof);
}

/* ---- Answering on the owner's behalf ---- */

START_TEST(proxy_starts_by_rank_and_at_once_after_an_announced_restart)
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
END_TEST

START_TEST(proxy_gives_way_only_to_a_better_one_that_answers)
{
        start_as_standby(SECOND);
        restart_speaker(0);
        say(_i == 0 ? 3 : 2, OWNERSHIP_PROXY, 3, 0);
        if (_i == 2)
                lose(2);
        run(200);
        EXPECT_EQ(state(), _i == 1 ? FAILOVER_CHECKING_OWNER : FAILOVER_PROXYING);
}
END_TEST

START_TEST(nobody_is_proxied_without_a_grace_an_epoch_or_a_fresh_ping)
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
        END_TEST

        restart_speaker(0);
        EXPECT_EQ(run_until(FAILOVER_PROXYING, 500), 500);
}

START_TEST(proxy_stops_when_the_node_has_not_answered_for_t)
{
        start_as_standby(THIRD);
        restart_speaker(0);
        run(500);
        EXPECT_EQ(state(), FAILOVER_PROXYING);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        EXPECT_NEAR(run_until(FAILOVER_CHECKING_OWNER, 2000), T_MS - 50, 70);
}
END_TEST

START_TEST(restarted_proxy_is_no_longer_waited_for)
{
        start_as_standby(SECOND);
        say(2, OWNERSHIP_PROXY, 3, 0);
        restart_speaker(2);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 3000), T_MS, 5);
}
END_TEST

START_TEST(proxy_covers_a_starting_legacy_speaker_for_a_moment)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        set_status(0, FAILOVER_PEER_LEFT);
        run(500);
        t.hosts[0].speaker = _i == 1 ? SPEAKER_EARLIER : SPEAKER_LEGACY;
        set_status(0, FAILOVER_PEER_ALIVE);
        if (_i == 2)
                set_status(0, FAILOVER_PEER_DEAD);
        run(1);
        EXPECT_EQ(state() == FAILOVER_PROXYING, _i == 0);
        if (_i == 0)
                EXPECT_NEAR(run_until(FAILOVER_BACKUP, 5000), FAILOVER_SKEW_MS, 2);
}
END_TEST

/* ---- How long the VIP stays ---- */

START_TEST(mute_candidate_that_runs_ends_the_restart_grace)
{
        t.hosts[2].speaker = _i == 0 ? SPEAKER_CURRENT : SPEAKER_EARLIER;
        start_with_short_grace(FIRST);
        if (_i == 2)
                set_status(2, FAILOVER_PEER_DEAD);
        restart_speaker(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), _i == 1 ? T_MS : GRACE_MS, 5);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_LEFT);
        EXPECT_EQ(t.seen.event.move, _i == 1 ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_SPEAKER_DOWN);
}
END_TEST

START_TEST(stopped_speaker_is_replaced_at_once_and_needs_no_witness)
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
END_TEST

START_TEST(speaker_has_not_stopped_if_there_is_later_news)
{
        start_with_short_grace(FIRST);
        if (_i == 0) { /* It is heard after it has left. */
                set_status(0, FAILOVER_PEER_LEFT);
                run(300);
        } else if (_i == 1) { /* The statement is that of its predecessor. */
                set_fitness(0, FITNESS_LEAVING);
                slot(0)->known = false;
        }
        END_TEST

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

START_TEST(owner_that_is_no_longer_a_candidate_is_replaced_after_a_second)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        set_lists("n1,n2");
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 3000), FAILOVER_RETRY_MS, 5);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_INELIGIBLE);
}
END_TEST

START_TEST(grace_needs_a_standby_that_reaches_the_owner)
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
        END_TEST

        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), T_MS, 60);
}

START_TEST(standby_defers_to_a_proxy_with_better_evidence_for_a_limited_time)
{
        static const uint64_t stays_ms[] = { GRACE_MS + FAILOVER_SKEW_MS + STAGGER_MS,
                GRACE_MS + FAILOVER_SKEW_MS, M_MS };

        start_with_short_grace(_i == 0 ? SECOND : FIRST);
        say(2, OWNERSHIP_PROXY, 3, 0);
        if (_i == 1)
                power_off(0);
        else
                fall_silent(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), stays_ms[_i], 5);
}
END_TEST

START_TEST(resuming_speaker_gets_t_more_and_is_not_down)
{
        t.conf.forwarding = FAILOVER_FORWARDING_OFF;
        start_as_standby("n1,n0,n2");
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        say(0, OWNERSHIP_RECHECKING, 3, 0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 20000), M_MS + T_MS, 5);
        EXPECT_NEAR(t.seen.event.detected_ms, M_MS + T_MS, 5);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_OWNER_DIED);
}
END_TEST

START_TEST(replies_to_probes_keep_the_vip_only_for_a_silent_speaker)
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
        END_TEST

        EXPECT_EQ(state() == FAILOVER_ACTIVE, _i != 0);
}

START_TEST(node_that_falls_silent_at_the_end_of_the_stay_is_reported_as_down)
{
        start_as_standby(FIRST);
        fall_silent(0);
        run(M_MS - 600);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2000), T_MS - 60, 60);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NODE_DOWN);
}
END_TEST

START_TEST(convicted_owner_without_a_speaker_is_replaced_after_t)
{
        start_as_standby(FIRST);
        t.hosts[0].no_forwarding = true;
        run(3000);
        if (_i)
                say(2, OWNERSHIP_STANDBY, 3, OWNERSHIP_FAILED); /* This node would do no better. */
        restart_speaker(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2000), _i ? 2000 : T_MS, 5);
        if (!_i)
                EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NOT_FORWARDING);
}
END_TEST

/* ---- Taking over ---- */

START_TEST(takeover_follows_the_rank)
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
END_TEST

START_TEST(detection_time_counts_from_the_first_unanswered_request)
{
        start_as_standby(FIRST);
        restart_speaker(0);
        t.hosts[0].silent = false;
        run(2000);
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_NEAR(t.seen.event.detected_ms, T_MS, 5);
}
END_TEST

START_TEST(takeover_waits_for_a_socket_that_is_opening)
{
        start_as_standby(FIRST);
        set_link(0, FITNESS_FIT);
        power_off(0);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 7000), 7000);
}
END_TEST

START_TEST(takeover_from_another_subnet_is_provisional_if_the_owner_was_on_it)
{
        t.links[0].fitness = _i == 0 ? FITNESS_FIT : FITNESS_OFF_SUBNET;
        t.hosts[0].says.fitness = _i == 2 ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        start_as_standby("n0,n1");
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_EQ(vip()->epoch, _i == 1 ? 2 : 5);
}
END_TEST

START_TEST(owners_node_is_a_final_witness)
{
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        fall_silent(0);
        run_until(FAILOVER_ACTIVE, 6000);
        EXPECT_EQ(vip()->epoch, 5);
}
END_TEST

START_TEST(takeover_without_a_witness_waits_for_m)
{
        const bool never_answered = _i;

        if (never_answered)
                cut_lan();
        start_as_standby("n0,n1");
        cut_lan();
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 8000), M_MS + 2 * STAGGER_MS, 5);
        EXPECT_EQ(vip()->epoch, 2);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], never_answered);
        ck_assert(failover_should_reply(t.fo, 0, t.hosts[FOREIGN].mac));
}
END_TEST

START_TEST(provisional_owner_is_quiet_until_m)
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
END_TEST

START_TEST(provisional_move_is_reported_once_a_client_asks)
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
END_TEST

START_TEST(provisional_owner_asks_for_the_gateway_often_only_while_it_answers)
{
        t.hosts[GATEWAY].no_pings = _i == 2;
        start_as_standby("n0,n1");
        cut_lan();
        power_off(0);
        run(8000);
        if (_i > 0) {
                t.hosts[GATEWAY].no_pings = _i == 2;
                t.hosts[NEIGHBOR].no_pings = _i == 1;
        }
        END_TEST

        forget();
        run(2500);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_MOVED], _i > 0);
        EXPECT_EQ(t.seen.announcements, _i > 0);
        EXPECT_NEAR(t.seen.checks[FAILOVER_CHECK_WITNESSES], _i ? 4 : 2, 1);
}

int main(void)
{
        Suite *s = suite_create("failover_absence");
        TCase *tc = tcase_create("failover_absence");

        tcase_add_checked_fixture(tc, setup, teardown);
        tcase_add_loop_test(tc, only_better_standbys_are_asked_at_once_about_a_silent_owner, 0, 2);
        tcase_add_loop_test(tc, standbys_follow_each_other_closely_only_when_it_matters, 0, 4);
        tcase_add_loop_test(tc, absent_owner_is_assessed_less_often_while_its_node_answers, 0, 3);
        tcase_add_loop_test(tc, pod_is_read_only_by_the_first_standbys_and_the_proxy, 0, 7);
        tcase_add_loop_test(tc, pod_is_proof_only_if_it_changes_during_the_silence, 0, 6);
        tcase_add_loop_test(tc, proxy_starts_by_rank_and_at_once_after_an_announced_restart, 0, 4);
        tcase_add_loop_test(tc, proxy_gives_way_only_to_a_better_one_that_answers, 0, 3);
        tcase_add_loop_test(tc, nobody_is_proxied_without_a_grace_an_epoch_or_a_fresh_ping, 0, 3);
        tcase_add_test(tc, proxy_stops_when_the_node_has_not_answered_for_t);
        tcase_add_test(tc, restarted_proxy_is_no_longer_waited_for);
        tcase_add_loop_test(tc, proxy_covers_a_starting_legacy_speaker_for_a_moment, 0, 3);
        tcase_add_loop_test(tc, mute_candidate_that_runs_ends_the_restart_grace, 0, 3);
        tcase_add_loop_test(tc, stopped_speaker_is_replaced_at_once_and_needs_no_witness, 0, 2);
        tcase_add_loop_test(tc, speaker_has_not_stopped_if_there_is_later_news, 0, 5);
        tcase_add_test(tc, owner_that_is_no_longer_a_candidate_is_replaced_after_a_second);
        tcase_add_loop_test(tc, grace_needs_a_standby_that_reaches_the_owner, 0, 2);
        tcase_add_loop_test(tc, standby_defers_to_a_proxy_with_better_evidence_for_a_limited_time, 0, 3);
        tcase_add_test(tc, resuming_speaker_gets_t_more_and_is_not_down);
        tcase_add_loop_test(tc, replies_to_probes_keep_the_vip_only_for_a_silent_speaker, 0, 3);
        tcase_add_test(tc, node_that_falls_silent_at_the_end_of_the_stay_is_reported_as_down);
        tcase_add_loop_test(tc, convicted_owner_without_a_speaker_is_replaced_after_t, 0, 2);
        tcase_add_loop_test(tc, takeover_follows_the_rank, 0, 3);
        tcase_add_test(tc, detection_time_counts_from_the_first_unanswered_request);
        tcase_add_test(tc, takeover_waits_for_a_socket_that_is_opening);
        tcase_add_loop_test(tc, takeover_from_another_subnet_is_provisional_if_the_owner_was_on_it, 0, 3);
        tcase_add_test(tc, owners_node_is_a_final_witness);
        tcase_add_loop_test(tc, takeover_without_a_witness_waits_for_m, 0, 2);
        tcase_add_test(tc, provisional_owner_is_quiet_until_m);
        tcase_add_loop_test(tc, provisional_move_is_reported_once_a_client_asks, 0, 4);
        tcase_add_loop_test(tc, provisional_owner_asks_for_the_gateway_often_only_while_it_answers, 0, 3);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
