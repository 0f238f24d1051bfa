/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a speaker weighs the statements and the claims of other hosts about who owns a VIP. */
#include "test/lib/speaker/failover_script.h"

#define OWNED    "n1,n0,n2"
#define FOLLOWED "n0,n1,n2"

static void start_yielding_to_n0(void)
{
        start_as_owner("n1,n2");
        set_lists(FOLLOWED);
        ck_assert(run_until(FAILOVER_YIELDING, 1000) < 1000);
        run(5);
        forget();
}

/* ---- Statements ---- */

TEST(higher_epoch_wins_and_then_the_lower_name, .rows = 4)
{
        static const struct {
                uint32_t epoch_n2, epoch_n3;
                int winner;
        } rows[] = { { 7, 9, 3 }, { 9, 7, 2 }, { 7, 7, 2 }, { 1, 1, 0 } };

        start_as_standby("n0,n1,n3,n2");
        t.hosts[2].says.role = t.hosts[3].says.role = OWNERSHIP_OWNER;
        t.hosts[2].says.epoch = rows[_i].epoch_n2;
        t.hosts[3].says.epoch = rows[_i].epoch_n3;
        tell(3);
        tell(2);
        EXPECT_EQ(owner(), rows[_i].winner);
}

TEST(standby_follows_a_lower_epoch_only_if_the_owner_is_lost, .rows = 2)
{
        start_as_standby(FOLLOWED);
        if (_i)
                lose(0);
        else
                say(0, OWNERSHIP_RECHECKING, 3, 0);
        say(2, OWNERSHIP_OWNER, 2, 0);
        EXPECT_EQ(owner(), _i ? 2 : 0);
}

TEST(standby_follows_a_higher_epoch_of_the_same_owner_without_starting_anew)
{
        start_as_standby(FOLLOWED);
        restart_speaker(0);
        run(10);
        EXPECT_EQ(say(0, OWNERSHIP_OWNER, 5, 0).epoch, 5);
        EXPECT_EQ(state(), FAILOVER_PROXYING);
        ck_assert(vip()->since_ms < t.now_ms);
}

TEST(owner_raises_its_epoch_only_after_a_tie, .rows = 2)
{
        start_as_owner(OWNED);
        EXPECT_EQ(say(2, OWNERSHIP_OWNER, _i ? 3 : 1, 0).epoch, _i ? 5 : 3);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
}

TEST(statement_of_a_lost_peer_does_not_count, .rows = 2)
{
        start_as_standby(FOLLOWED);
        lose(2);
        slot(2)->role = _i ? OWNERSHIP_OWNER : OWNERSHIP_STANDBY;
        slot(2)->flags = OWNERSHIP_YOURS;
        slot(2)->epoch = 9;
        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(owner(), 0);
}

TEST(speaker_resumes_a_vip_that_a_peer_attributes_to_it, .rows = 3)
{
        t.links[0].fitness = _i == 2 ? FITNESS_NO_LINK : FITNESS_FIT;
        start(FOLLOWED);
        say(2, OWNERSHIP_STANDBY, 7, _i ? OWNERSHIP_YOURS : 0);
        EXPECT_EQ(state(), _i == 1 ? FAILOVER_RECHECKING : FAILOVER_STANDBY);
}

TEST(owner_adopts_a_higher_epoch_that_is_attributed_to_it_without_a_gap)
{
        start_as_owner(OWNED);
        EXPECT_EQ(say(2, OWNERSHIP_STANDBY, 7, OWNERSHIP_YOURS).epoch, 7);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        EXPECT_EQ(t.seen.n_events, 0);
}

TEST(loss_is_a_conflict_unless_the_vip_was_being_handed_over, .rows = 3)
{
        t.conf.failback_ms = 1000;
        if (_i == 0)
                start_as_owner(OWNED);
        else
                start_yielding_to_n0();
        run(1000);
        if (_i == 2) { /* The offer is withdrawn, but has been accepted already. */
                t.hosts[0].silent = true;
                set_lists(OWNED);
                run(1);
                EXPECT_EQ(state(), FAILOVER_ACTIVE);
        }

        say(_i == 1 ? 2 : 0, OWNERSHIP_OWNER, 5, 0);
        EXPECT_EQ(t.seen.event.type, FAILOVER_EVENT_LOST);
        EXPECT_EQ(t.seen.event.cause, _i ? FAILOVER_CAUSE_PEER_ELECTED : FAILOVER_CAUSE_PEER_CONFLICT);
        EXPECT_EQ(t.seen.event.handover_ms != UINT32_MAX, _i == 1);
        EXPECT_EQ(failover_failback_deadline(t.fo) != 0, _i == 0);
        ck_assert(mac_equal(t.seen.event.mac, t.hosts[_i == 1 ? 2 : 0].mac));
}

TEST(winner_announces_again_when_the_loser_has_stopped, .rows = 4)
{
        start_as_owner(OWNED);
        if (_i == 3) {
                set_lists(FOLLOWED);
                run_until(FAILOVER_YIELDING, 1000);
        }

        say(2, OWNERSHIP_OWNER, 1, _i == 1 ? OWNERSHIP_OFFER : 0);
        EXPECT_EQ(t.seen.announcements, 0);
        say(2, _i == 2 ? OWNERSHIP_OWNER : OWNERSHIP_STANDBY, 1, 0);
        EXPECT_EQ(t.seen.announcements, _i == 0);
}

TEST(claiming_ends_when_the_mute_owner_turns_out_to_make_statements)
{
        t.hosts[0].speaker = SPEAKER_LEGACY;
        t.hosts[0].claims = true;
        start(OWNED);
        run(3000);
        EXPECT_EQ(state(), FAILOVER_BLOCKED);
        t.hosts[0].speaker = SPEAKER_CURRENT;
        t.hosts[0].says.role = OWNERSHIP_OWNER;
        set_status(0, FAILOVER_PEER_ALIVE);
        run(10);
        EXPECT_EQ(state(), FAILOVER_STANDBY);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_REASSIGNED], 1);
}

TEST(best_claim_wins_whatever_the_rank_of_its_node)
{
        start_as_standby("n0,n1,n3,n2");
        say(2, OWNERSHIP_OWNER, 7, 0);
        say(3, OWNERSHIP_OWNER, 9, 0);
        EXPECT_EQ(owner(), 3);
}

TEST(statement_that_a_claim_has_made_void_does_not_count)
{
        start_as_standby(FOLLOWED);
        slot(2)->known = false;
        slot(2)->role = OWNERSHIP_OWNER;
        slot(2)->epoch = 9;
        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(owner(), 0);
}

TEST(loser_of_a_conflict_says_so_until_the_winner_has_confirmed_it, .rows = 2)
{
        const bool conflict = _i;

        if (conflict)
                start_as_owner(OWNED);
        else
                start_yielding_to_n0();
        EXPECT_EQ(
                say(0, OWNERSHIP_OWNER, 5, 0).flags, OWNERSHIP_YOURS | (conflict ? OWNERSHIP_STOOD_DOWN : 0));
        run(10);
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS);
}

TEST(winner_announces_once_when_a_loser_that_it_never_heard_says_so)
{
        start_as_owner(OWNED);
        say(2, OWNERSHIP_STANDBY, 3, OWNERSHIP_STOOD_DOWN);
        EXPECT_EQ(t.seen.announcements, 1);
        tell(2);
        EXPECT_EQ(t.seen.announcements, 1);
}

TEST(loser_of_a_conflict_claims_the_vip_again_when_the_winner_gives_it_up)
{
        start_as_owner(OWNED);
        claim(0);
        say(0, OWNERSHIP_OWNER, 5, 0);
        EXPECT_EQ(owner(), 0);
        say(0, OWNERSHIP_STANDBY, 5, 0);
        ck_assert(run_until(FAILOVER_ACTIVE, 1000) < 1000);
}

/* ---- Claims against the owner ---- */

TEST(claim_of_a_peer_is_settled_by_a_message_and_corrected_once, .rows = 2)
{
        start_as_owner(_i ? "n1,n0" : OWNED);
        t.hosts[2].silent = true;
        claim(2);
        run(20);
        EXPECT_EQ(t.seen.requests[2], 1);
        EXPECT_EQ(t.seen.message[2].n_entries, 1);
        EXPECT_EQ(t.seen.announcements, 0);
        t.hosts[2].silent = false;
        run(100);
        EXPECT_EQ(t.seen.announcements, 1);
        claim(2);
        run(100);
        EXPECT_EQ(t.seen.announcements, 1);
        run(FAILOVER_REPLY_MS);
        EXPECT_EQ(t.seen.announcements, 1);
        claim(2);
        run(10);
        EXPECT_EQ(t.seen.announcements, 2);
}

static const struct {
        int by;
        enum script_speaker speaker;
        bool persists, yields;
        uint64_t patience_ms;
} rivals[] = {
        { 0, SPEAKER_CURRENT, true, true, T_MS },
        { 2, SPEAKER_CURRENT, true, false, T_MS },
        { 0, SPEAKER_CURRENT, false, false, T_MS },
        { 2, SPEAKER_LEGACY, true, true, FAILOVER_API_DELAY_MS },
        { 2, SPEAKER_LEGACY, false, false, FAILOVER_API_DELAY_MS },
};

TEST(without_messages_a_persistent_claim_wins_if_the_peer_is_mute_or_has_the_lower_name,
        .rows = ARRAY_LEN(rivals))
{
        const int by = rivals[_i].by;

        t.hosts[by].speaker = rivals[_i].speaker;
        start_as_owner(OWNED);
        lose(by);
        t.hosts[by].claims = rivals[_i].persists;
        forget();
        claim(by);
        run(rivals[_i].patience_ms - 1);
        EXPECT_EQ(t.seen.probes, 0);
        run(1);
        EXPECT_EQ(t.seen.probes, 1);
        run(rivals[_i].persists ? 2 : FAILOVER_REPLY_MS); /* A peer with statements is probed twice. */
        EXPECT_EQ(owner(), rivals[_i].yields ? by : SELF);
        EXPECT_EQ(t.seen.announcements, !rivals[_i].yields);
        if (!rivals[_i].yields)
                return;
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_PEER_CONFLICT);
        EXPECT_EQ(node_number(t.seen.event.node), by);
        EXPECT_EQ(failover_role(vip()), by == 0 ? OWNERSHIP_STANDBY : OWNERSHIP_CLAIMING);
        EXPECT_EQ(slot(by)->known, false);
}

TEST(mute_peer_that_is_no_longer_a_member_gets_the_same_time)
{
        t.hosts[2].speaker = SPEAKER_LEGACY;
        start_as_owner(OWNED);
        set_status(2, FAILOVER_PEER_DEAD);
        run(FAILOVER_API_DELAY_MS);
        forget();
        claim(2);
        run(FAILOVER_API_DELAY_MS - 1);
        EXPECT_EQ(t.seen.probes + t.seen.frames[2], 0);
}

TEST(reply_of_another_host_does_not_confirm_a_claim)
{
        t.hosts[2].speaker = SPEAKER_LEGACY;
        start_as_owner(OWNED);
        claim(2);
        run(FAILOVER_API_DELAY_MS + 10);
        claim(FOREIGN);
        run(1000);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_LOST], 0);
}

TEST(conflict_policy_decides_what_follows_a_foreign_claim, .rows = 3)
{
        t.conf.policy = _i;
        start_as_owner(OWNED);
        t.hosts[FOREIGN].claims = true;
        claim(FOREIGN);
        run(FAILOVER_VERIFY_GAP_MS - 1);
        EXPECT_EQ(t.seen.frames[FOREIGN], 1);
        EXPECT_EQ(t.seen.n_events, 0);
        run(1);
        EXPECT_EQ(t.seen.announcements, _i == FAILOVER_POLICY_DEFEND);
        EXPECT_EQ(state() == FAILOVER_ACTIVE, _i != FAILOVER_POLICY_YIELD);
        EXPECT_EQ(t.seen.event.type,
                _i == FAILOVER_POLICY_YIELD ? FAILOVER_EVENT_LOST : FAILOVER_EVENT_CONFLICT);
        EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_FOREIGN_HOST);
}

TEST(known_foreign_host_is_answered_at_once_until_it_turns_out_to_be_a_peer, .rows = 2)
{
        start_as_owner(OWNED);
        claim(FOREIGN);
        run(FAILOVER_DEFEND_MS + 1000);
        if (_i)
                failover_add_peer_macs(t.fo, "n2", &t.hosts[FOREIGN].mac, 1);
        forget();
        claim(FOREIGN);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_CONFLICT], !_i);
        EXPECT_EQ(t.seen.frames[FOREIGN], 0);
}

TEST(unknown_host_may_be_a_mute_speaker_until_it_persists, .rows = 2)
{
        t.conf.policy = FAILOVER_POLICY_YIELD;
        t.hosts[3].speaker = SPEAKER_LEGACY;
        start_as_owner(OWNED);
        t.hosts[FOREIGN].claims = _i;
        claim(FOREIGN);
        run(FAILOVER_API_DELAY_MS - 1);
        ck_assert(!failover_is_foreign_host(t.fo, 0, t.hosts[FOREIGN].mac, t.now_ms));
        run(1);
        ck_assert(failover_is_foreign_host(t.fo, 0, t.hosts[FOREIGN].mac, t.now_ms));
        ck_assert(!failover_is_foreign_host(t.fo, 0, t.hosts[NEIGHBOR].mac, t.now_ms));
        run(_i ? 1 : FAILOVER_REPLY_MS);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_LOST], _i);
        ck_assert(!failover_is_foreign_host(t.fo, 0, t.hosts[FOREIGN].mac, t.now_ms));
        if (_i)
                EXPECT_EQ(t.seen.event.cause, FAILOVER_CAUSE_FOREIGN_HOST);
}

TEST(node_that_is_identified_late_is_no_foreign_host)
{
        start_as_owner(OWNED);
        claim(FOREIGN);
        t.foreign_node = "n7";
        run(1000);
        claim(FOREIGN);
        EXPECT_EQ(t.seen.n_events, 1);
        EXPECT_EQ(t.seen.event.type, FAILOVER_EVENT_NODE_ANSWERS);
}

TEST(peer_is_never_taken_for_a_node_without_a_speaker)
{
        t.hosts[3].speaker = SPEAKER_LEGACY;
        start_as_owner(OWNED);
        failover_add_peer_macs(t.fo, "n3", &t.hosts[FOREIGN].mac, 1);
        t.foreign_node = "n3";
        claim(FOREIGN);
        run(1000);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NODE_ANSWERS], 0);
}

TEST(claim_of_a_node_does_not_disturb_a_standby_that_answers_for_the_owner)
{
        union failover_state_data before;

        start_as_standby("n0,n1,n2");
        lose(0);
        EXPECT_EQ(state(), FAILOVER_PROXYING);
        t.foreign_node = "n7";
        memcpy(&before, &vip()->in, sizeof(before));
        failover_on_claim(t.fo, 0, t.hosts[FOREIGN].mac, t.hosts[FOREIGN].mac, t.now_ms);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NODE_ANSWERS], 1);
        ck_assert_mem_eq(&vip()->in, &before, sizeof(before));
}

TEST(impersonated_peer_that_is_lost_can_claim_only_by_message, .rows = 4)
{
        t.hosts[0].speaker = _i == 3 ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        start_as_owner(OWNED);
        if (_i == 3) {
                failover_on_fast_ping(t.fo, "n0", false, t.now_ms);
                run(T_MS);
        } else if (_i != 1)
                lose(0);
        peer(0)->decoy.score = _i == 2 ? 2 : 3;
        claim(0);
        EXPECT_EQ(vip()->in.active.decide_ms != 0, _i != 0);
}

TEST(only_a_mute_successor_takes_the_vip_by_a_claim, .rows = 6)
{
        static const struct {
                enum script_speaker successor;
                int by;
                bool met_foreign_host, ends;
        } rows[] = {
                { SPEAKER_LEGACY, 0, false, true },
                { SPEAKER_LEGACY, 2, false, false },
                { SPEAKER_LEGACY, FOREIGN, true, false },
                { SPEAKER_LEGACY, NEIGHBOR, true, true },
                { SPEAKER_LEGACY, FOREIGN, false, true },
                { SPEAKER_CURRENT, FOREIGN, false, false },
        };

        t.hosts[0].speaker = rows[_i].successor;
        start_yielding_to_n0();
        memcpy(vip()->rival.mac, t.hosts[FOREIGN].mac, 6);
        vip()->rival.foreign = rows[_i].met_foreign_host;
        claim(rows[_i].by);
        EXPECT_EQ(state(), rows[_i].ends ? FAILOVER_STANDBY : FAILOVER_YIELDING);
}

TEST(rechecking_owner_gives_way_to_a_claim_that_no_message_will_settle, .rows = 5)
{
        static const struct {
                int by;
                bool has_mute_peer, stays;
                enum failover_cause cause;
        } rows[] = {
                { 2, false, true, 0 },
                { 3, true, false, FAILOVER_CAUSE_PEER_CONFLICT },
                { FOREIGN, true, false, FAILOVER_CAUSE_PEER_CONFLICT },
                { FOREIGN, false, false, FAILOVER_CAUSE_FOREIGN_HOST },
                { 0, false, false, FAILOVER_CAUSE_PEER_CONFLICT },
        };

        t.hosts[3].speaker = rows[_i].has_mute_peer ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        start_as_owner(OWNED);
        lose(0);
        failover_on_stall(t.fo, t.now_ms);
        claim(rows[_i].by);
        EXPECT_EQ(state() == FAILOVER_RECHECKING, rows[_i].stays);
        EXPECT_EQ(t.seen.event.cause, rows[_i].cause);
}

TEST(rechecking_owner_ignores_a_known_foreign_host)
{
        start_as_owner(OWNED);
        claim(FOREIGN);
        run(1000);
        failover_on_stall(t.fo, t.now_ms);
        claim(FOREIGN);
        EXPECT_EQ(state(), FAILOVER_RECHECKING);
}

TEST(claim_of_a_known_proxy_counts_only_for_a_peer_that_answers, .rows = 5)
{
        const int by = _i < 2 ? FOREIGN : 2;

        start_as_owner(OWNED);
        if (_i >= 3)
                lose(2);
        if (_i == 4)
                failover_on_stall(t.fo, t.now_ms);
        peer(2)->urgent = false;
        memcpy(vip()->rival.proxy_macs[_i % 2], t.hosts[by].mac, 6);
        claim(by);
        EXPECT_EQ(owner(), SELF);
        EXPECT_EQ(peer(2)->urgent, _i == 2 || _i == 4);
        EXPECT_EQ(mac_is_set(vip()->rival.mac), _i == 2);
        ck_assert(!failover_is_foreign_host(t.fo, 0, t.hosts[by].mac, t.now_ms));
}

TEST(rechecking_owner_ignores_a_foreign_proxy)
{
        start_as_owner(OWNED);
        failover_on_stall(t.fo, t.now_ms);
        memcpy(vip()->rival.proxy_macs[0], t.hosts[FOREIGN].mac, 6);
        claim(FOREIGN);
        EXPECT_EQ(state(), FAILOVER_RECHECKING);
}

TEST(reply_on_another_nodes_behalf_is_no_claim, .rows = 3)
{
        static const int senders[] = { 2, 0, GATEWAY };

        start_as_owner(OWNED);
        failover_on_claim(t.fo, 0, t.hosts[0].mac, t.hosts[senders[_i]].mac, t.now_ms);
        EXPECT_EQ(peer(0)->urgent, _i > 0);
}

TEST(reply_on_another_nodes_behalf_makes_a_rechecking_owner_ask_nobody)
{
        start_as_owner(OWNED);
        t.hosts[2].silent = true;
        failover_on_stall(t.fo, t.now_ms);
        run(10);
        forget();
        failover_on_claim(t.fo, 0, t.hosts[0].mac, t.hosts[2].mac, t.now_ms);
        run(5);
        EXPECT_EQ(state(), FAILOVER_RECHECKING);
        EXPECT_EQ(t.seen.requests[0], 0);
}

/* A single frame may be an announcement of a peer that receives nothing. */
TEST(one_reply_to_a_probe_wins_a_conflict_only_for_a_mute_peer, .rows = 2)
{
        const bool mute = _i;

        t.hosts[0].speaker = mute ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        start_as_owner(OWNED);
        lose(0);
        claim(0);
        run(mute ? FAILOVER_API_DELAY_MS : T_MS);
        EXPECT_EQ(t.seen.probes, 1);
        claim(0);
        run(FAILOVER_REPLY_MS + 10);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_LOST], mute);
}

TEST(claim_of_a_peer_that_sends_but_does_not_receive_is_corrected_at_once, .rows = 4)
{
        const bool lost = _i & 1, sends = _i & 2;
        struct ownership_message without_echo;

        start_as_owner(OWNED);
        if (lost)
                lose(2);
        without_echo = header_from(2, 0);
        without_echo.flags = OWNERSHIP_REQUEST;
        if (sends)
                deliver(2, &without_echo, true);
        claim(2);
        EXPECT_EQ(t.seen.announcements, lost && sends);
}

TEST(winner_of_a_conflict_keeps_the_vip_while_it_replies_even_if_cordoned_or_without_pings, .rows = 2)
{
        start_as_owner("n1,n0");
        t.set->vips[0].candidates->entries[1].draining = true;
        lose(0);
        t.hosts[0].claims = true;
        claim(0);
        run(2000);
        EXPECT_EQ(owner(), 0);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = _i;
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 2 * M_MS), 2 * M_MS);
        t.hosts[0].claims = false;
        ck_assert(run_until(FAILOVER_ACTIVE, 2 * M_MS) <= M_MS);
}

/* ---- Claims that a standby hears ---- */

TEST(standby_asks_a_peer_that_claims_the_vip, .rows = 3)
{
        static const int claimers[] = { 3, 0, FOREIGN };

        start_as_standby(FOLLOWED);
        claim(claimers[_i]);
        EXPECT_EQ(peer(0)->urgent, false);
        run(1);
        EXPECT_EQ(t.seen.requests[3], _i == 0);
        EXPECT_EQ(owner(), 0);
}

TEST(standby_follows_a_mute_claimer_only_while_the_owner_is_away, .rows = 3)
{
        t.hosts[3].speaker = SPEAKER_LEGACY;
        start_as_standby(FOLLOWED);
        if (_i)
                restart_speaker(0);
        claim(_i == 2 ? 2 : 3);
        EXPECT_EQ(owner(), _i == 1 ? 3 : 0);
}

TEST(claim_for_an_impersonated_owner_is_no_sign_of_its_speaker, .rows = 2)
{
        start_as_standby(FOLLOWED);
        peer(0)->decoy.score = _i ? 3 : 0;
        claim(0);
        EXPECT_EQ(peer(0)->node.claim_ms, _i ? 0 : t.now_ms);
}

/* ---- Offers ---- */

TEST(offer_is_accepted_only_by_a_better_node_from_a_running_owner, .rows = 7)
{
        start_as_standby(FOLLOWED);
        if (_i != 1)
                set_lists("n1,n0,n2");
        if (_i == 2)
                set_link(0, FITNESS_FIT);
        run(1);
        if (_i == 3 || _i == 4) {
                fall_silent(0);
                run(200);
        }

        if (_i >= 5)
                vip()->recovering_until_ms = t.now_ms + M_MS;
        if (_i >= 5)
                t.hosts[0].says.fitness = _i == 5 ? FITNESS_NO_LINK : FITNESS_LEAVING;
        if (_i == 3) {
                slot(0)->flags = OWNERSHIP_OFFER;
                failover_evaluate(t.fo, vip(), t.now_ms);
        } else
                say(0, _i == 4 ? OWNERSHIP_RECHECKING : OWNERSHIP_OWNER, 3, OWNERSHIP_OFFER);
        EXPECT_EQ(state() == FAILOVER_ACTIVE, _i == 0 || _i == 6);
}

TEST(offer_of_a_cut_off_owner_is_accepted_only_with_the_api_server, .rows = 2)
{
        start_as_standby(FOLLOWED);
        t.no_api = !_i;
        t.hosts[0].says.fitness = FITNESS_CUT_OFF;
        say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_OFFER);
        run(100);
        EXPECT_EQ(state() == FAILOVER_ACTIVE, _i);
}

TEST(handover_reports_why_the_owner_gave_the_vip_up, .rows = 4)
{
        static const struct {
                const char *list;
                enum fitness fitness;
                enum failover_move move;
        } rows[] = {
                { OWNED, FITNESS_FIT, FAILOVER_MOVE_PREFERRED },
                { FOLLOWED, FITNESS_NO_LINK, FAILOVER_MOVE_LINK_DOWN },
                { "n1,n2", FITNESS_FIT, FAILOVER_MOVE_PREFERRED },
                { "n1,n2", FITNESS_INELIGIBLE, FAILOVER_MOVE_INELIGIBLE },
        };

        start_as_standby(FOLLOWED);
        set_lists(rows[_i].list);
        t.hosts[0].says.fitness = rows[_i].fitness;
        say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_OFFER);
        EXPECT_EQ(t.seen.event.move, rows[_i].move);
        EXPECT_EQ(node_number(t.seen.event.node), 0);
}

TEST(owner_has_given_the_vip_up_only_if_it_knows_the_epoch, .rows = 6)
{
        static const struct {
                enum fitness fitness;
                uint32_t epoch;
                uint8_t flags;
                bool released;
        } rows[] = {
                { FITNESS_FIT, 3, 0, true },
                { FITNESS_FIT, 0, 0, false },
                { FITNESS_UNKNOWN_VIP, 0, 0, true },
                { FITNESS_UNKNOWN_VIP, 0, OWNERSHIP_STARTING, false },
                { FITNESS_FIT, 3, OWNERSHIP_STARTING, true },
                { FITNESS_FIT, 3, 0, false },
        };

        start_as_standby(FOLLOWED);
        t.hosts[0].flags = rows[_i].flags;
        t.hosts[0].says.fitness = rows[_i].fitness;
        say(0, _i == 5 ? OWNERSHIP_RECHECKING : OWNERSHIP_STANDBY, rows[_i].epoch, 0);
        EXPECT_EQ(owner(), rows[_i].released ? -1 : 0);
}

TEST(restarted_owner_that_has_stated_nothing_yet_keeps_the_vip)
{
        struct ownership_message m;

        start_as_standby(FOLLOWED);
        t.hosts[0].session++;
        m = request_from(0);
        m.n_entries = 0;
        deliver(0, &m, true);
        failover_tick(t.fo, t.now_ms);
        EXPECT_EQ(owner(), 0);
        EXPECT_EQ(state(), FAILOVER_CHECKING_OWNER);
        ck_assert(slot(0)->dirty && !slot(2)->dirty);
}

TEST(better_standby_tells_the_owner_that_it_wants_the_vip, .rows = 5)
{
        start_as_standby(FOLLOWED);
        t.no_api = _i == 1;
        if (_i == 2 || _i == 3)
                set_status(0, FAILOVER_PEER_DEAD);
        if (_i >= 3)
                set_fitness(0, FITNESS_CUT_OFF);
        set_lists(_i == 4 ? "n2,n1,n0" : OWNED);
        run(FAILOVER_REPLY_MS - 10);
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS);
        EXPECT_EQ(t.seen.api_checks, 0);
        run(15);
        EXPECT_EQ(t.seen.message[0].entries[0].flags,
                OWNERSHIP_YOURS | (_i == 0 || _i == 3 ? OWNERSHIP_WANTED : 0));
        EXPECT_EQ(tell(2).flags, 0);
}

TEST(offer_of_a_cut_off_owner_is_left_to_the_best_node)
{
        start_as_standby("n0,n2,n1");
        t.hosts[0].says.fitness = FITNESS_CUT_OFF;
        say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_OFFER);
        EXPECT_EQ(run_until(FAILOVER_ACTIVE, 1000), 1000);
}

TEST(owner_in_its_failback_delay_is_not_asked_for_the_vip)
{
        t.hosts[0].says.flags = OWNERSHIP_HELD;
        start_as_standby(FOLLOWED);
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS);
}

enum removal { STEADY_MEMBER, JUST_JOINED, DEAD_MEMBER, NEW_VIP, ACQUIRES_AGAIN, N_REMOVALS };

TEST(standby_insists_only_if_the_api_has_removed_the_owner_since_the_vip_moved, .rows = N_REMOVALS)
{
        const bool by_memberlist = _i == JUST_JOINED || _i == DEAD_MEMBER;

        if (_i == NEW_VIP) {
                start("");
                run(M_MS);
        } else {
                start_as_standby(FOLLOWED);
        }
        if (by_memberlist) {
                set_status(0, FAILOVER_PEER_DEAD);
                run(FAILOVER_API_DELAY_MS);
        }
        if (_i == JUST_JOINED)
                set_status(0, FAILOVER_PEER_ALIVE);
        if (_i == DEAD_MEMBER)
                set_fitness(0, FITNESS_CUT_OFF);
        set_lists("n1,n2");
        if (_i == ACQUIRES_AGAIN)
                say(0, OWNERSHIP_STANDBY, 3, 0);
        say(0, OWNERSHIP_OWNER, 5, 0);

        run(FAILOVER_REPLY_MS + 100);
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS | OWNERSHIP_WANTED);
        run(FAILOVER_REPLY_MS);
        EXPECT_EQ(
                tell(0).flags, OWNERSHIP_YOURS | OWNERSHIP_WANTED | (by_memberlist ? 0 : OWNERSHIP_REMOVED));
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
