/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rule "Paused node": which silence counts as a pause, how the node learns of it, and how long a standby waits. */
#include "test/lib/speaker/failover_script.h"

#define OWNED "n1,n0,n2"
#define FIRST "n0,n1,n2"
constexpr int PAUSE_MS = 2000;
constexpr uint64_t DAY_MS = 24 * 3600000;

/* The node n0 and its speaker answer again. Returns true if n1 tells it that it has paused. */
static bool resume_owner(void)
{
        t.hosts[0].silent = t.hosts[0].no_pings = t.hosts[0].no_forwarding = false;
        (void)tell(0);
        return t.seen.message[0].flags & OWNERSHIP_YOU_PAUSED;
}

static void cut_off_witnesses(bool is_cut)
{
        for (int i = 2; i < HOSTS; i++)
                t.hosts[i].no_pings = is_cut;
}

static void start_behind_paused_owner(void)
{
        t.hosts[0].flags = OWNERSHIP_PAUSES;
        start_as_standby(FIRST);
}

/* ---- What counts as a pause ---- */

TEST(node_that_was_down_has_paused_if_it_returns_within_m, .rows = 4)
{
        static const struct {
                uint64_t ms;
                bool has_paused;
        } rows[] = { { T_MS - 50, false }, { T_MS + 50, true }, { M_MS - 50, true }, { M_MS + 50, false } };

        start_as_standby(FIRST);
        power_off(0);
        run(rows[_i].ms);
        EXPECT_EQ(resume_owner(), rows[_i].has_paused);
        ck_assert(!(t.seen.message[2].flags & OWNERSHIP_YOU_PAUSED));
}

TEST(standby_repeats_the_notice_only_briefly)
{
        start_as_standby(FIRST);
        power_off(0);
        run(PAUSE_MS);
        ck_assert(resume_owner());
        run(FAILOVER_RECENT_MS - 10);
        ck_assert(resume_owner());
        run(20);
        ck_assert(!resume_owner());
}

TEST(speaker_that_stalls_on_a_running_node_has_not_paused, .rows = 2)
{
        start_as_standby(FIRST);
        fall_silent(0);
        /* The witnesses are asked once the node misses a ping. */
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = _i;
        run(_i ? T_MS - 100 : PAUSE_MS);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = false;
        run(T_MS);
        ck_assert(!resume_owner());
}

TEST(earlier_outage_does_not_make_a_stall_a_pause)
{
        start_as_standby(FIRST);
        power_off(0);
        run(2 * M_MS);
        ck_assert(!resume_owner());
        fall_silent(0);
        run(PAUSE_MS);
        ck_assert(!resume_owner());
}

TEST(new_speaker_is_not_told_of_a_pause, .rows = 2)
{
        start_as_standby(FIRST);
        power_off(0);
        run(PAUSE_MS);
        if (_i)
                ck_assert(resume_owner());
        t.hosts[0].session++;
        ck_assert(!resume_owner());
}

/* In the second row, the switch brings the owner's port back last. */
TEST(standby_that_was_cut_off_itself_sees_no_pause, .rows = 2)
{
        start_behind_paused_owner();
        cut_off_witnesses(true);
        power_off(0);
        run(T_MS);
        cut_off_witnesses(!_i);
        run(PAUSE_MS);
        ck_assert(!resume_owner());
}

TEST(other_host_is_witness_enough_only_without_a_gateway, .rows = 2)
{
        t.hosts[GATEWAY].no_pings = _i;
        start_as_standby(FIRST);
        t.hosts[GATEWAY].no_pings = true;
        power_off(0);
        run(PAUSE_MS);
        EXPECT_EQ(resume_owner(), _i);
}

/* ---- The node that has paused ---- */

static bool states_pauses(void)
{
        (void)tell(2);
        return t.seen.message[2].flags & OWNERSHIP_PAUSES;
}

static void get_notice(void)
{
        t.hosts[0].flags = OWNERSHIP_YOU_PAUSED;
        (void)tell(0);
        t.hosts[0].flags = 0;
}

TEST(node_states_its_pause_to_all_peers_for_eight_days)
{
        start_as_owner(OWNED);
        ck_assert(!states_pauses());
        EXPECT_EQ(failover_get_pause(t.fo).since_ms + failover_get_pause(t.fo).until_ms, 0);
        get_notice();
        ck_assert(failover_status_changed(t.fo));
        t.now_ms += 8 * DAY_MS - 1;
        ck_assert(states_pauses());
        t.now_ms++;
        ck_assert(!states_pauses());
}

TEST(further_pause_postpones_the_end_and_a_later_one_begins_anew, .rows = 2)
{
        uint64_t first_ms;

        start_as_owner(OWNED);
        first_ms = t.now_ms;
        get_notice();
        t.now_ms += (_i ? 9 : 7) * DAY_MS;
        get_notice();
        EXPECT_EQ(failover_get_pause(t.fo).since_ms, _i ? t.now_ms : first_ms);
        EXPECT_EQ(failover_get_pause(t.fo).until_ms, t.now_ms + 8 * DAY_MS);
}

/* After a long pause the peers' requests are stale, and the empty reply is the first message that they get. */
TEST(reply_to_a_stale_request_states_the_pause_too)
{
        struct ownership_message m;

        start_as_owner(OWNED);
        get_notice();
        m = header_from(2, 0);
        m.flags |= OWNERSHIP_REQUEST;
        deliver(2, &m, true);
        ck_assert(t.seen.message[2].flags & OWNERSHIP_PAUSES);
}

/* ---- The wait ---- */

TEST(standby_waits_for_m_only_while_the_owner_states_that_it_pauses, .rows = 2)
{
        start_behind_paused_owner();
        t.hosts[0].flags = _i ? OWNERSHIP_PAUSES : 0;
        (void)tell(0);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), _i ? M_MS : T_MS, 5);
        EXPECT_EQ(t.seen.event.move, FAILOVER_MOVE_NODE_DOWN);
}

TEST(second_pause_moves_nothing_and_is_noticed_too)
{
        start_behind_paused_owner();
        power_off(0);
        run(M_MS - 50);
        ck_assert(resume_owner());
        run(M_MS);
        EXPECT_EQ(owner(), 0);
        EXPECT_EQ(t.seen.n_events + t.seen.answering_calls, 0);
}

/* The time counts until the node falls silent again. */
TEST(node_that_goes_down_soon_after_a_pause_gets_no_more_time, .rows = 3)
{
        static const struct {
                uint64_t up_ms, wait_ms;
        } rows[] = { { 1000, T_MS }, { 30000 - 50, T_MS }, { 30000 + 50, M_MS } };

        start_behind_paused_owner();
        power_off(0);
        run(PAUSE_MS);
        ck_assert(resume_owner());
        run(rows[_i].up_ms);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), rows[_i].wait_ms, 5);
}

TEST(outage_below_the_failover_time_does_not_shorten_the_wait)
{
        start_behind_paused_owner();
        power_off(0);
        run(T_MS - 50);
        ck_assert(!resume_owner());
        run(1000);
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), M_MS, 5);
}

/* MetalLB's time counts from the silence of the speaker. */
TEST(wait_is_not_prolonged_by_a_late_death_or_by_a_stall_of_the_standby, .rows = 2)
{
        start_behind_paused_owner();
        fall_silent(0);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = _i;
        run(PAUSE_MS);
        t.hosts[0].no_pings = t.hosts[0].no_forwarding = true;
        if (_i)
                failover_on_stall(t.fo, t.now_ms);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), M_MS - PAUSE_MS, 5);
}

TEST(wait_counts_from_when_another_peer_last_heard_the_owner)
{
        start_behind_paused_owner();
        t.hosts[2].about_age = 0;
        power_off(0);
        run(PAUSE_MS);
        t.hosts[2].about_age = OWNERSHIP_AGE_NONE;
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), M_MS, T_MS / 2);
}

/* MetalLB would have moved the VIP when the speaker stopped. */
TEST(node_that_dies_while_its_speaker_is_replaced_gets_no_more_time)
{
        start_behind_paused_owner();
        t.hosts[0].flags |= OWNERSHIP_RESTARTING;
        (void)tell(0);
        power_off(0);
        ck_assert_uint_le(run_until(FAILOVER_ACTIVE, 2 * M_MS), T_MS + T_MS / 7);
}

TEST(node_that_the_api_makes_ineligible_gets_no_more_time)
{
        start_behind_paused_owner();
        power_off(0);
        run(PAUSE_MS);
        set_lists("n1,n2");
        ck_assert_uint_le(run_until(FAILOVER_ACTIVE, 2 * M_MS), 5);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
