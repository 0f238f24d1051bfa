/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for whom a speaker waits before it uses a VIP that no peer owns, how it probes, and what a reply means. */
#include "test/lib/speaker/failover_script.h"

#define BEST   "n1,n0,n2"
#define SECOND "n0,n1,n2"
constexpr int USUAL_MS = FAILOVER_CONFLICT_PROBES * FAILOVER_PROBE_GAP_MS;
constexpr int QUICK_MS = 2 * FAILOVER_QUICK_GAP_MS;
constexpr int MUTE_MS = FAILOVER_CONFLICT_PROBES * 2 * FAILOVER_QUICK_GAP_MS;
constexpr int WAIT_MS = FAILOVER_API_TIMEOUT_MS + T_MS / 3;

static void start_probing(const char *lists)
{
        start(lists);
        ck_assert(run_until(FAILOVER_PROBING, 2 * WAIT_MS) < 2 * WAIT_MS);
}

static void start_blocked_by(int host, const char *lists)
{
        t.hosts[host].claims = true;
        start(lists);
        run(FAILOVER_API_DELAY_MS + 500);
        ck_assert(run_until(FAILOVER_BLOCKED, 2000) < 2000);
}

/* n0 is mute and the best candidate, so n1 takes it for the owner. */
static void start_behind_mute_owner(enum script_speaker speaker, const char *lists)
{
        t.hosts[0].speaker = speaker;
        start(lists);
        run(1);
        claim(0);
        run(M_MS);
        EXPECT_EQ(owner(), 0);
        forget();
}

static void miss_fast_pings(int i, uint64_t ms)
{
        for (uint64_t waited_ms = 0; waited_ms < ms && state() != FAILOVER_ACTIVE; waited_ms += 50) {
                failover_on_fast_ping(t.fo, t.hosts[i].name, false, t.now_ms);
                run(50);
        }
}

static struct failover_blocked_vip blocked(void)
{
        struct failover_blocked_vip b;

        EXPECT_EQ(failover_get_blocked(t.fo, &b, 1), 1);
        return b;
}

/* ---- Waiting for other nodes ---- */

static const struct {
        const char *list;
        enum ownership_role role;
        enum fitness fitness;
        bool leaving;
        uint64_t wait_ms;
        enum failover_watch watch;
} waits[] = {
        { BEST, OWNERSHIP_STANDBY, FITNESS_FIT, false, 0, WATCH_NONE },
        { SECOND, OWNERSHIP_STANDBY, FITNESS_FIT, false, WAIT_MS, WATCH_SECOND },
        { SECOND, OWNERSHIP_STANDBY, FITNESS_NO_LINK, false, 0, WATCH_NONE },
        { SECOND, OWNERSHIP_STANDBY, FITNESS_UNKNOWN_VIP, false, FAILOVER_API_TIMEOUT_MS, WATCH_NONE },
        { SECOND, OWNERSHIP_STANDBY, FITNESS_UNKNOWN_VIP, true, 0, WATCH_NONE },
        { BEST, OWNERSHIP_STANDBY, FITNESS_UNKNOWN_VIP, false, 0, WATCH_NONE },
        { SECOND, OWNERSHIP_CLAIMING, FITNESS_FIT, false, M_MS, WATCH_SECOND },
        { BEST, OWNERSHIP_CLAIMING, FITNESS_FIT, false, 0, WATCH_NONE },
        { BEST, OWNERSHIP_RECHECKING, FITNESS_FIT, false, M_MS, WATCH_SECOND },
};

TEST(first_use_waits_for_a_peer_that_works_on_the_vip_or_is_about_to, .rows = ARRAY_LEN(waits))
{
        t.hosts[0].says.role = waits[_i].role;
        t.hosts[0].says.fitness = waits[_i].fitness;
        t.hosts[0].meta.leaving = waits[_i].leaving;
        start(waits[_i].list);
        EXPECT_NEAR(run_until(FAILOVER_PROBING, M_MS), waits[_i].wait_ms, 5);
        failover_on_links(t.fo);
        run(1);
        EXPECT_EQ(peer(0)->watch, waits[_i].watch);
}

TEST(first_use_waits_for_a_statement_until_the_peer_is_lost)
{
        t.hosts[2].silent = true;
        start(BEST);
        EXPECT_NEAR(run_until(FAILOVER_PROBING, M_MS), T_MS / 2, 5);
}

TEST(probing_ends_for_a_better_node_and_is_reported_only_if_this_one_was_blocked, .rows = 2)
{
        t.hosts[0].says.fitness = FITNESS_NO_LINK;
        t.hosts[FOREIGN].claims = _i;
        t.conf.probe_gap_ms = FAILOVER_RFC5227_GAP_MS;
        start_probing(SECOND);
        run(WAIT_MS + 100);
        t.hosts[0].says.fitness = FITNESS_FIT;
        say(0, OWNERSHIP_CLAIMING, 0, 0);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_REASSIGNED], _i);
}

TEST(probing_goes_on_if_a_new_candidate_is_silent_but_the_vip_waits_for_it)
{
        start_probing(BEST);
        t.hosts[3].silent = true;
        set_lists(BEST ",n3");
        run(USUAL_MS + 50);
        EXPECT_EQ(state(), FAILOVER_PROBING);
        EXPECT_EQ(t.seen.probes, FAILOVER_CONFLICT_PROBES);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), T_MS / 2 - USUAL_MS - 50, 5);
}

TEST(vip_that_its_owner_has_dropped_is_taken_only_by_a_node_that_is_up_to_date, .rows = 3)
{
        start_as_standby(SECOND);
        t.no_api = _i == 1;
        t.hosts[0].says.fitness = _i == 2 ? FITNESS_INELIGIBLE : FITNESS_UNKNOWN_VIP;
        say(0, OWNERSHIP_STANDBY, 3, 0);
        EXPECT_NEAR(run_until(FAILOVER_PROBING, M_MS),
                _i == 0 ? FAILOVER_API_DELAY_MS
                        : _i == 1 ? M_MS
                                  : 0,
                5);
        t.no_api = true;
        failover_on_api_result(t.fo, false, t.now_ms);
        if (_i == 1)
                return;
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), USUAL_MS, 5);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_HANDOVER);
}

TEST(former_owner_that_restarts_is_waited_for_until_it_states_again)
{
        struct ownership_message m;

        start_as_standby(BEST);
        t.hosts[0].says.fitness = FITNESS_UNKNOWN_VIP;
        say(0, OWNERSHIP_STANDBY, 0, 0);
        run(FAILOVER_API_DELAY_MS - 100);
        t.hosts[0].session++;
        m = request_from(0);
        m.n_entries = 0;
        deliver(0, &m, true);
        t.hosts[0].silent = true;
        EXPECT_NEAR(run_until(FAILOVER_PROBING, 1000), T_MS / 2, 5);
}

/* ---- The probes ---- */

static const struct {
        const char *list;
        enum script_speaker n0;
        enum failover_peer_status status;
        bool saved;
        unsigned probes;
        uint64_t ms;
} plans[] = {
        { BEST, SPEAKER_CURRENT, FAILOVER_PEER_ALIVE, false, 5, 5 * 200 },
        { BEST, SPEAKER_CURRENT, FAILOVER_PEER_ALIVE, false, 0, 0 },
        { BEST, SPEAKER_CURRENT, FAILOVER_PEER_ALIVE, true, 0, USUAL_MS },
        { BEST, SPEAKER_LEGACY, FAILOVER_PEER_ALIVE, false, 5, QUICK_MS },
        { BEST, SPEAKER_LEGACY, FAILOVER_PEER_ALIVE, true, 5, MUTE_MS },
        { BEST, SPEAKER_LEGACY, FAILOVER_PEER_DEAD, false, 5, 5 * 200 },
        { "n1,n2,n0", SPEAKER_LEGACY, FAILOVER_PEER_ALIVE, false, 5, 5 * 200 },
};

TEST(probes_are_quick_only_if_a_legacy_speaker_is_about_to_stop, .rows = ARRAY_LEN(plans))
{
        t.hosts[0].speaker = plans[_i].n0;
        t.conf.probes = plans[_i].probes;
        t.conf.probe_gap_ms = 200;
        t.vips[0].probe_first = plans[_i].saved;
        start(plans[_i].list);
        set_status(0, plans[_i].status);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), plans[_i].ms + 2, 2);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_FIRST_USE);
}

TEST(mute_owner_that_is_gone_is_replaced_with_the_right_cause, .rows = 3)
{
        const bool left = _i > 0;

        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        set_status(0, left ? FAILOVER_PEER_LEFT : FAILOVER_PEER_DEAD);
        if (_i == 2)
                peer(0)->status_ms -= FAILOVER_API_DELAY_MS;
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, M_MS), _i == 1 ? QUICK_MS : MUTE_MS, 3);
        EXPECT_EQ(t.seen.event.cause, left ? FAILOVER_CAUSE_OWNER_LEFT : FAILOVER_CAUSE_OWNER_DIED);
        EXPECT_EQ(t.seen.event.move, left ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_NODE_DOWN);
        EXPECT_EQ(t.seen.event.detected_ms, t.seen.event.probed_ms);
}

TEST(many_vips_get_one_probe_each_unless_the_probe_is_full_or_was_answered, .rows = 3)
{
        t.conf.probe_gap_ms = _i == 1 ? FAILOVER_RFC5227_GAP_MS : FAILOVER_PROBE_GAP_MS;
        if (_i == 2) {
                start_blocked_by(FOREIGN, BEST);
                t.hosts[FOREIGN].claims = false;
                run(vip()->in.blocked.until_ms - t.now_ms - 1);
        } else {
                start(BEST);
                run(1);
        }

        t.fo->tokens = 10;
        t.fo->tokens_ms = t.now_ms;
        forget();
        run_until(FAILOVER_ACTIVE, 2 * M_MS);
        EXPECT_EQ(t.seen.probes, _i == 0 ? 1 : FAILOVER_CONFLICT_PROBES);
        EXPECT_EQ(t.seen.event.cause, _i == 2 ? FAILOVER_CAUSE_UNBLOCKED : FAILOVER_CAUSE_FIRST_USE);
}

TEST(vip_is_not_used_while_no_probe_can_be_sent, .rows = 2)
{
        t.hosts[0].speaker = _i ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        t.no_probes = true;
        start(BEST);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 3000), 3000);
        ck_assert(t.seen.ticks < 100);
}

TEST(rate_limit_delays_the_probes_unless_clients_wait, .rows = 2)
{
        t.hosts[0].speaker = _i ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        start_probing(BEST);
        vip()->in.probing.sent = 0;
        t.now_ms = vip()->in.probing.next_ms;
        t.fo->tokens = 0;
        t.fo->tokens_ms = t.now_ms;
        forget();
        for (size_t i = 0; i < vip()->n_slots; i++)
                failover_slot_confirm(vip(), &vip()->slots[i]);
        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(t.seen.probes, 0);
        EXPECT_EQ(state(), _i ? FAILOVER_ACTIVE : FAILOVER_PROBING);
}

TEST(probe_of_a_host_with_a_lower_mac_address_starts_the_probes_anew_once, .rows = 5)
{
        static const uint8_t lower[6] = { 0, 0, 0, 0, 0, 1 };

        if (_i >= 3) {
                start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
                set_status(0, FAILOVER_PEER_DEAD);
                run_until(FAILOVER_PROBING, 100);
        } else {
                t.no_probes = _i == 2;
                start_probing(BEST);
        }

        failover_on_probe(t.fo, 0,
                _i == 1 ? t.hosts[FOREIGN].mac
                        : _i == 3 ? t.hosts[0].mac
                                  : lower,
                t.now_ms);
        EXPECT_EQ(vip()->in.probing.repeated, _i == 0 || _i == 4);
        t.no_probes = false;
        run(FAILOVER_QUICK_GAP_MS * 2 + 1);
        failover_on_probe(t.fo, 0, _i == 0 ? lower : t.hosts[FOREIGN].mac, t.now_ms);
        run_until(FAILOVER_ACTIVE, 1000);
        EXPECT_EQ(t.seen.probes, FAILOVER_CONFLICT_PROBES + (_i == 0 || _i == 4));
}

TEST(probe_of_another_host_does_not_disturb_a_verification)
{
        t.hosts[FOREIGN].claims = t.hosts[FOREIGN].no_pings = t.hosts[FOREIGN].no_forwarding = true;
        start(BEST);
        run(200);
        EXPECT_EQ(state(), FAILOVER_VERIFYING);
        vip()->in.verifying.n_resolved = 0;
        failover_on_probe(t.fo, 0, t.hosts[0].mac, t.now_ms);
        EXPECT_EQ(vip()->in.verifying.round, 2);
}

/* ---- A mute owner ---- */

TEST(only_the_first_standby_watches_a_mute_owner, .rows = 2)
{
        const char *name;

        start_behind_mute_owner(SPEAKER_LEGACY, _i ? SECOND : "n0,n2,n1");
        EXPECT_EQ(is_on_list(FAILOVER_LIST_FAST_PING, 0), _i);
        EXPECT_EQ(failover_should_selftest(t.fo, 0, &name), _i);
        run(1000);
        EXPECT_EQ(t.seen.pings[0] + t.seen.checks[FAILOVER_CHECK_WITNESSES] + t.seen.n_events + t.seen.ticks,
                0);
}

TEST(silent_mute_owner_is_replaced_after_t_with_a_witness_and_after_m_without, .rows = 3)
{
        uint64_t start_ms;

        start_behind_mute_owner(SPEAKER_LEGACY, "n0,n1");
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        t.hosts[GATEWAY].no_pings = t.hosts[NEIGHBOR].no_pings = _i > 0;
        start_ms = t.now_ms;
        miss_fast_pings(0, 2000);
        if (_i == 2)
                set_status(0, FAILOVER_PEER_DEAD);
        miss_fast_pings(0, M_MS);
        EXPECT_NEAR(t.now_ms - start_ms, _i == 0 ? T_MS : _i == 1 ? M_MS : 2000, 100);
        if (_i < 2)
                EXPECT_NEAR(t.seen.event.detected_ms, t.now_ms - start_ms, 100);
        ck_assert(t.seen.pings[0] > 0);
}

TEST(missed_fast_ping_counts_until_it_is_answered_or_expires, .rows = 3)
{
        start_behind_mute_owner(SPEAKER_LEGACY, "n0,n2,n1");
        failover_on_fast_ping(t.fo, "n0", false, t.now_ms);
        run(T_MS / 2);
        EXPECT_EQ(peer(0)->contact, CONTACT_LATE);
        ck_assert(is_on_list(FAILOVER_LIST_FAST_PING, 0));
        peer(0)->node.rounds = 3;
        if (_i == 0)
                failover_on_fast_ping(t.fo, "n0", true, t.now_ms);
        if (_i == 1)
                run(FAILOVER_API_DELAY_MS);
        if (_i == 2)
                set_status(0, FAILOVER_PEER_LEFT);
        EXPECT_EQ(peer(0)->contact, CONTACT_OK);
        EXPECT_EQ(peer(0)->node.rounds, _i == 0 ? 0 : 3);
}

TEST(better_mute_candidate_ends_the_probing_and_becomes_the_owner, .rows = 2)
{
        t.hosts[0].speaker = t.hosts[2].speaker = SPEAKER_LEGACY;
        if (_i)
                start_blocked_by(0, BEST);
        else
                start_probing(BEST);
        set_lists(SECOND);
        run(1);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
        EXPECT_EQ(owner(), 0);
        set_lists("n2,n0,n1");
        run(1);
        EXPECT_EQ(owner(), 2);
}

TEST(node_that_cannot_announce_stops_probing)
{
        start_probing(BEST);
        set_link(0, FITNESS_NO_LINK);
        run(2 * WAIT_MS);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
}

TEST(mute_owner_that_still_answers_is_reported_after_a_while, .rows = 4)
{
        const bool seems_down = _i == 1 || _i == 2;

        if (_i == 3)
                t.conf.policy = FAILOVER_POLICY_YIELD;
        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        t.hosts[_i >= 2 ? FOREIGN : 0].claims = true; /* Its MAC address need not be known. */
        if (_i == 0)
                set_lists(BEST);
        else
                set_status(0, seems_down ? FAILOVER_PEER_DEAD : FAILOVER_PEER_LEFT);
        run(200);
        EXPECT_EQ(t.seen.n_events, seems_down);
        run(FAILOVER_API_DELAY_MS + 200);
        EXPECT_EQ(t.seen.n_events, 1);
        EXPECT_EQ(t.seen.event.type, _i == 3 ? FAILOVER_EVENT_CONFLICT : FAILOVER_EVENT_BLOCKED);
        EXPECT_EQ(t.seen.event.cause,
                _i == 3 ? FAILOVER_CAUSE_FOREIGN_HOST
                        : seems_down ? FAILOVER_CAUSE_OWNER_DIED
                                     : FAILOVER_CAUSE_PEER_CONFLICT);
        EXPECT_EQ(node_number(blocked().node), _i == 3 ? -1 : 0);
        ck_assert(!blocked().first_use);
        if (_i == 0)
                EXPECT_EQ(t.seen.pings[0], 0);
        t.hosts[0].claims = t.hosts[FOREIGN].claims = false;
        run_until(FAILOVER_BLOCKED, 1000);
        run_until(FAILOVER_PROBING, 3000);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 1000), USUAL_MS, 5);
}

TEST(vip_of_a_mute_owner_that_has_left_is_defended)
{
        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        t.hosts[FOREIGN].claims = true;
        set_status(0, FAILOVER_PEER_LEFT);
        run(FAILOVER_API_DELAY_MS + 400);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], 1);
}

TEST(unknown_host_is_foreign_if_the_mute_owner_runs)
{
        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        t.hosts[FOREIGN].claims = true;
        set_lists(BEST);
        run(FAILOVER_API_DELAY_MS + 500);
        EXPECT_EQ(t.seen.event.type, FAILOVER_EVENT_CONFLICT);
}

TEST(running_mute_owner_is_not_pinged)
{
        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        run(M_MS);
        EXPECT_EQ(t.seen.pings[0] + t.seen.syns[0], 0);
        EXPECT_EQ(peer(0)->node.ping_ms, 0);
}

TEST(mute_owner_that_has_never_claimed_the_vip_is_replaced_after_t)
{
        uint64_t start_ms;

        t.hosts[0].speaker = SPEAKER_LEGACY;
        start("n0,n1");
        run(M_MS);
        start_ms = t.now_ms;
        miss_fast_pings(0, 2 * M_MS);
        EXPECT_NEAR(t.now_ms - start_ms, T_MS, 100);
}

TEST(mute_owner_that_memberlist_has_declared_dead_is_replaced_without_a_witness)
{
        t.hosts[GATEWAY].no_pings = t.hosts[NEIGHBOR].no_pings = t.hosts[0].no_pings =
                t.hosts[0].no_forwarding = true;
        start_behind_mute_owner(SPEAKER_LEGACY, "n0,n1");
        t.hosts[0].claims = true;
        set_status(0, FAILOVER_PEER_DEAD);
        miss_fast_pings(0, 1500);
        EXPECT_EQ(state(), FAILOVER_BLOCKED);
        t.hosts[0].claims = false;
        miss_fast_pings(0, 1500);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        ck_assert(t.seen.checks[FAILOVER_CHECK_WITNESSES] <= 1);
}

TEST(change_in_the_api_takes_the_vip_from_a_mute_owner_without_a_witness, .rows = 2)
{
        t.hosts[GATEWAY].no_pings = t.hosts[NEIGHBOR].no_pings = t.hosts[0].no_pings =
                t.hosts[0].no_forwarding = true;
        start_behind_mute_owner(SPEAKER_LEGACY, "n0,n1");
        miss_fast_pings(0, 200); /* It is late, but not lost. */
        set_lists(_i ? "n1" : "n1,n0");
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 1000), QUICK_MS, 3);
        EXPECT_EQ(t.seen.event.move, _i ? FAILOVER_MOVE_INELIGIBLE : FAILOVER_MOVE_PREFERRED);
}

TEST(mute_owner_that_is_about_to_stop_gets_no_self_test)
{
        const char *name;

        start_behind_mute_owner(SPEAKER_LEGACY, "n0,n1");
        ck_assert(failover_should_selftest(t.fo, 0, &name));
        t.hosts[2].silent = true;
        set_lists(BEST);
        run(10);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
        ck_assert(!failover_should_selftest(t.fo, 0, &name));
}

/* ---- Replies to the probes ---- */

TEST(saved_vip_is_verified_at_once_and_never_announced_against_a_host, .rows = 2)
{
        t.conf.policy = FAILOVER_POLICY_WARN;
        t.conf.use_memberlist = _i;
        t.vips[0].probe_first = true;
        t.hosts[0].speaker = SPEAKER_LEGACY;
        t.hosts[FOREIGN].claims = true;
        start(BEST);
        run(300);
        EXPECT_EQ(state(), FAILOVER_BLOCKED);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], 1);
        EXPECT_EQ(t.seen.frames[FOREIGN], _i);
}

TEST(confirmed_vip_is_probed_again_at_once, .rows = 4)
{
        t.vips[0].probe_first = _i != 1;
        if (_i == 3)
                start_probing(BEST);
        else
                start_blocked_by(FOREIGN, BEST);
        t.vips[0].probe_first = _i == 2;
        forget();
        set_lists(BEST);
        run(1);
        EXPECT_EQ(t.seen.probes, _i == 0);
}

TEST(vip_that_is_only_probed_reports_no_conflict_with_the_policy_warn)
{
        t.conf.policy = FAILOVER_POLICY_WARN;
        t.vips[0].probe_only = t.hosts[FOREIGN].claims = true;
        start(NO_LIST);
        run(3000);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
        EXPECT_EQ(t.seen.n_events, 0);
}

TEST(host_is_verified_again_only_if_it_is_new_or_answers_pings, .rows = 5)
{
        const int host = _i == 3 ? 0 : FOREIGN;

        t.hosts[0].speaker = SPEAKER_LEGACY;
        t.hosts[host].no_pings = t.hosts[host].no_forwarding = _i != 0;
        t.vips[0].probe_first = true;
        start_blocked_by(host, BEST);
        EXPECT_EQ(blocked().first_use, _i != 3);
        if (_i == 2) {
                t.hosts[FOREIGN].claims = false;
                t.hosts[NEIGHBOR].claims = true;
        }

        if (_i == 4)
                vip()->rival.foreign = false;
        run(vip()->in.blocked.until_ms - t.now_ms - 1);
        forget();
        run(3);
        EXPECT_EQ(state(), _i == 1 || _i == 3 ? FAILOVER_BLOCKED : FAILOVER_VERIFYING);
        EXPECT_EQ(t.seen.frames[host] + t.seen.frames[NEIGHBOR], _i != 1 && _i != 3);
}

TEST(mute_peer_is_not_asked_whether_it_is_a_speaker)
{
        t.hosts[0].speaker = SPEAKER_LEGACY;
        t.hosts[0].claims = t.vips[0].probe_first = true;
        start(BEST);
        ck_assert(run_until(FAILOVER_VERIFYING, 100) < 100);
        EXPECT_EQ(t.seen.frames[0], 0);
}

TEST(only_the_rivals_replies_count_for_a_verification, .rows = 3)
{
        start_probing(BEST);
        t.hosts[FOREIGN].no_pings = t.hosts[FOREIGN].no_forwarding = true;
        claim(FOREIGN);
        claim(FOREIGN);
        run(1);
        claim(_i == 0 ? FOREIGN : _i == 1 ? NEIGHBOR : 2);
        EXPECT_EQ(vip()->in.verifying.replies, _i == 0);
        EXPECT_EQ(state(), FAILOVER_VERIFYING);
        reply(_i == 0 ? FOREIGN : NEIGHBOR, t.seen.check.token + (_i == 2) * 2);
        EXPECT_EQ(vip()->rival.pinged, _i == 0);
}

TEST(peer_that_claims_a_new_vip_is_asked_or_else_believed, .rows = 4)
{
        const bool lost = _i % 2, probing = _i / 2;

        t.conf.probe_gap_ms = FAILOVER_RFC5227_GAP_MS;
        if (probing)
                start_probing(BEST);
        else
                start(SECOND);
        run(5);
        if (lost)
                lose(3);
        forget();
        claim(3);
        EXPECT_EQ(slot(3)->known, false);
        EXPECT_EQ(owner(), lost && probing ? 3 : -1);
        EXPECT_EQ(state(), probing && !lost ? FAILOVER_PROBING : FAILOVER_STANDBY);
        EXPECT_EQ(mac_is_set(slot(3)->mac), lost && probing);
}

TEST(candidate_that_claims_a_new_vip_is_asked_for_its_statement, .rows = 2)
{
        t.conf.probe_gap_ms = FAILOVER_RFC5227_GAP_MS;
        if (_i)
                start_probing(BEST);
        else
                start(SECOND);
        run(5);
        claim(2);
        ck_assert(slot(2)->dirty);
}

TEST(rival_that_turns_out_to_be_a_peer_is_no_conflict, .rows = 3)
{
        t.vips[0].probe_only = _i == 2;
        t.hosts[FOREIGN].claims = true;
        start(_i == 2 ? NO_LIST : BEST);
        run_until(FAILOVER_VERIFYING, 100);
        if (_i > 0)
                lose(3);
        t.hosts[FOREIGN].claims = false;
        failover_add_peer_macs(t.fo, "n3", &t.hosts[FOREIGN].mac, 1);
        run(1);
        EXPECT_EQ(owner(), _i == 1 ? 3 : -1);
        EXPECT_EQ(state(), _i == 1 ? FAILOVER_CHECKING_OWNER : FAILOVER_PROBING);
        if (_i == 1)
                return;
        run(USUAL_MS + 10);
        EXPECT_EQ(state(), _i ? FAILOVER_STANDBY : FAILOVER_ACTIVE);
}

TEST(claim_for_a_vip_that_was_just_added_is_not_lost)
{
        t.conf.use_memberlist = false;
        start("n1");
        claim(FOREIGN);
        EXPECT_EQ(state(), FAILOVER_BLOCKED);
}

TEST(vip_that_was_this_nodes_is_no_move_and_no_first_use, .rows = 2)
{
        t.conf.policy = FAILOVER_POLICY_YIELD;
        start_as_owner(BEST);
        t.hosts[FOREIGN].claims = true;
        claim(FOREIGN);
        run(1000);
        if (_i)
                vip()->last_owner = nullptr; /* It has been forgotten. */
        ck_assert(blocked().foreign && !blocked().first_use);
        t.hosts[FOREIGN].claims = false;
        run_until(FAILOVER_ACTIVE, M_MS);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_UNBLOCKED);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NONE);
        ck_assert(!t.seen.event.node);
}

TEST(first_use_after_a_withdrawal_is_no_handover_from_itself)
{
        start_as_owner("n1");
        set_lists("n7");
        run(10);
        set_lists("n1");
        run(1000);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_FIRST_USE);
}

TEST(saved_vip_that_a_peer_owns_is_reported_once, .rows = 3)
{
        t.vips[0].probe_first = _i != 1;
        start_probing(NO_LIST);
        if (_i == 2)
                set_lists("");
        else {
                say(0, OWNERSHIP_OWNER, 3, 0);
                say(2, OWNERSHIP_OWNER, 5, 0);
        }

        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_REASSIGNED], _i == 0);
}

TEST(another_host_that_answers_during_a_block_is_verified_anew, .rows = 2)
{
        const int other = _i ? 3 : NEIGHBOR;
        struct failover_blocked_vip blocked;

        t.hosts[3].speaker = SPEAKER_LEGACY;
        start_blocked_by(FOREIGN, BEST);
        set_status(3, FAILOVER_PEER_DEAD);
        t.hosts[FOREIGN].claims = false;
        t.hosts[other].claims = true;
        ck_assert(run_until(FAILOVER_VERIFYING, 3000) < 3000);
        EXPECT_EQ(failover_get_blocked(t.fo, &blocked, 1), 1);
        EXPECT_EQ(node_number(blocked.node), _i ? 3 : -1);
        ck_assert(!blocked.foreign && !blocked.first_use);
}

/* Without memberlist, any host that answers may be a speaker that is about to stop. */
TEST(host_that_blocked_the_vip_earlier_is_judged_anew)
{
        t.conf.use_memberlist = false;
        start_blocked_by(FOREIGN, "n1");
        set_link(0, FITNESS_NO_LINK);
        run(10);
        forget();
        set_link(LAN, FITNESS_FIT);
        run(FAILOVER_API_DELAY_MS - 100);
        EXPECT_EQ(t.seen.n_events, 0);
}

TEST(only_candidate_defends_a_vip_that_it_knows_as_used)
{
        t.conf.policy = FAILOVER_POLICY_DEFEND;
        t.vips[0].was_used = t.hosts[FOREIGN].claims = true;
        start("n1");
        ck_assert(run_until(FAILOVER_ACTIVE, 5000) < 5000);
}

/* This speaker has just replaced MetalLB's, so only its peers remember the VIP. */
TEST(vip_is_defended_if_a_peer_knows_it_as_used)
{
        t.conf.policy = FAILOVER_POLICY_DEFEND;
        start_blocked_by(FOREIGN, BEST);
        (void)say(2, OWNERSHIP_STANDBY, 0, OWNERSHIP_USED);
        ck_assert(run_until(FAILOVER_ACTIVE, 5000) < 5000);
}

TEST(only_a_claiming_peer_is_told_that_the_vip_was_used, .rows = 3)
{
        t.vips[0].was_used = _i != 1;
        start(SECOND);
        EXPECT_EQ(say(0, _i == 2 ? OWNERSHIP_OWNER : OWNERSHIP_CLAIMING, _i == 2, 0).flags & OWNERSHIP_USED,
                _i == 0 ? OWNERSHIP_USED : 0);
}

TEST(successor_of_a_legacy_speaker_is_told_that_the_vip_was_used)
{
        start_behind_mute_owner(SPEAKER_LEGACY, SECOND);
        t.hosts[0].speaker = SPEAKER_CURRENT;
        set_status(0, FAILOVER_PEER_ALIVE);
        EXPECT_EQ(say(0, OWNERSHIP_CLAIMING, 0, 0).flags & OWNERSHIP_USED, OWNERSHIP_USED);
}

TEST(speaker_is_no_conflict_for_a_vip_that_is_only_probed)
{
        t.vips[0].probe_only = true;
        t.hosts[3].speaker = SPEAKER_LEGACY;
        t.hosts[3].claims = true;
        start("n1");
        run(M_MS);
        EXPECT_EQ(t.seen.probes, FAILOVER_CONFLICT_PROBES);
        EXPECT_EQ(t.seen.n_events, 0);
}

/* ---- Verifying ---- */

static const struct {
        const char *name;
        int host;
        unsigned rounds;
        unsigned neighbors;
        enum failover_host is;
        bool warns;
} hosts[] = {
        { "host with a firewall", FOREIGN, 0x107, 0, HOST_REAL, false },
        { "one stray reply to a decoy", FOREIGN, 0x117, 3, HOST_REAL, false },
        { "host that has gone", FOREIGN, 0x007, 0, HOST_NOT_REAL, false },
        { "stale entry", FOREIGN, 0x100, 0, HOST_NOT_REAL, true },
        { "answers decoys", FOREIGN, 0x137, 0, HOST_NOT_REAL, true },
        { "answers for the neighbors", FOREIGN, 0x107, 4, HOST_NOT_REAL, true },
        { "gateway", GATEWAY, 0x107, 0, HOST_NOT_REAL, true },
};

TEST(host_that_ignores_pings_is_judged_by_its_replies_to_probes, .rows = 2 * ARRAY_LEN(hosts))
{
        const int row = _i / 2, host = hosts[row].host;
        const bool has_port = _i % 2;

        t.vips[0].tcp_port = has_port ? 80 : 0;
        t.conf.find_node = has_port ? t.conf.find_node : nullptr;
        t.hosts[host].no_pings = t.hosts[host].no_forwarding = true;
        start_probing(BEST);
        forget();
        claim(host);
        run(1);
        for (unsigned round = 0; round < 9; round++) {
                if (hosts[row].rounds >> round & 1)
                        claim(host);
                if (round >= 1 && round <= hosts[row].neighbors)
                        reply(host, t.seen.check.token);
                run(FAILOVER_VERIFY_GAP_MS - (round == 8));
        }

        EXPECT_EQ(t.seen.probes, 7);
        EXPECT_EQ(t.seen.decoys, 3);
        EXPECT_EQ(t.seen.checks[FAILOVER_CHECK_RESOLVE], 4);
        EXPECT_EQ(t.seen.syns[host], has_port ? 4 : 0);
        run(1);
        ck_assert_msg(state() == (hosts[row].is == HOST_REAL ? FAILOVER_BLOCKED : FAILOVER_PROBING), "%s",
                hosts[row].name);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_PROXY_ARP], hosts[row].warns);
}

TEST(verification_waits_while_no_probe_can_be_sent)
{
        start_probing(BEST);
        claim(FOREIGN);
        t.no_probes = true;
        run(3000);
        EXPECT_EQ(state(), FAILOVER_VERIFYING);
}

TEST(ping_reply_counts_only_during_a_verification)
{
        uint32_t token;

        t.hosts[FOREIGN].no_pings = t.hosts[FOREIGN].no_forwarding = true;
        start_blocked_by(FOREIGN, BEST);
        token = t.seen.check.token;
        reply(FOREIGN, token);
        ck_assert(!vip()->rival.pinged);
}

TEST(node_that_is_identified_during_the_verification_is_reported_once)
{
        t.hosts[FOREIGN].claims = true;
        start(BEST);
        run_until(FAILOVER_VERIFYING, 100);
        t.foreign_node = "n7";
        run(1000);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NODE_ANSWERS], 1);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], 0);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
