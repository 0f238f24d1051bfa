/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a speaker and its peers notice that its virtual machine was reverted to a snapshot with memory. */
#include "test/lib/speaker/failover_script.h"

#define OWNED "n1,n0,n2"
#define FIRST "n0,n1,n2"
constexpr uint64_t WEEK = 7ull * 24 * 3600 * 1000 << STAMP_SHIFT;

/* Returns a request of n0 that echoes @stamp, and states that n0 has taken the VIP over. */
static struct ownership_message echo_of(uint64_t stamp)
{
        struct ownership_message m = header_from(0, stamp);

        t.hosts[0].says.role = OWNERSHIP_OWNER;
        t.hosts[0].says.epoch = 5;
        m.flags |= OWNERSHIP_REQUEST;
        add_statement(&m, 0, &t.vips[0].ip);
        return m;
}

TEST(echo_of_an_undone_stamp_begins_a_new_session_in_which_the_owner_asks_again)
{
        struct ownership_message m;
        uint64_t session;

        start_as_owner(OWNED);
        tell(0);
        session = t.seen.message[0].session;
        m = echo_of(t.stamp + WEEK);
        deliver(0, &m, true);
        EXPECT_EQ(state(), FAILOVER_RECHECKING);
        ck_assert(t.seen.message[0].session != session && t.seen.message[0].stamp > m.echo);
        run(5);
        EXPECT_EQ(owner(), 0);
}

TEST(echo_of_an_old_stamp_or_of_another_session_changes_nothing, .rows = 3)
{
        struct ownership_message m;
        uint64_t session;

        start_as_owner(OWNED);
        session = t.fo->session;
        m = echo_of((uint64_t[]){ 0, t.fo->stamp_base + 1, t.stamp + 1000 * WEEK }[_i]);
        deliver(0, &m, true);
        EXPECT_EQ(state(), FAILOVER_ACTIVE);
        EXPECT_EQ(t.seen.message[0].session, session);
}

/* The last two messages echo stamps that the speaker's clock reaches, or would have reached, after the revert. */
TEST(replayed_message_of_the_undone_time_neither_counts_nor_begins_another_session)
{
        struct ownership_message undone[3];
        uint64_t session;

        start_as_owner(OWNED);
        undone[0] = echo_of(t.stamp + 1);
        undone[1] = echo_of(t.stamp + (2000 << STAMP_SHIFT));
        undone[2] = echo_of(t.stamp + WEEK);
        t.hosts[0].says = t.hosts[2].says;
        deliver(0, &undone[0], true);
        session = t.fo->session;
        run(3000);
        for (size_t i = 0; i < ARRAY_LEN(undone); i++) {
                undone[i].stamp += WEEK;
                deliver(0, &undone[i], true);
                EXPECT_EQ(state(), FAILOVER_ACTIVE);
        }
        EXPECT_EQ(t.fo->session, session);
}

TEST(pause_without_a_revert_keeps_the_session)
{
        uint64_t session;

        start_as_standby(FIRST);
        session = t.fo->session;
        t.now_ms += WEEK >> STAMP_SHIFT;
        failover_on_stall(t.fo, t.now_ms);
        run(M_MS);
        EXPECT_EQ(t.seen.message[0].session, session);
        EXPECT_EQ(owner(), 0);
}

TEST(peer_with_a_new_echo_and_an_old_stamp_is_told_its_last_stamp_but_a_duplicate_is_ignored, .rows = 2)
{
        struct ownership_message m;

        start_as_owner(OWNED);
        t.hosts[0].stamp += WEEK;
        m = request_from(0);
        deliver(0, &m, true);
        if (_i) {
                t.hosts[0].stamp -= WEEK;
                m = request_from(0);
        }
        forget();
        deliver(0, &m, true);
        run(1);
        EXPECT_EQ(t.seen.requests[0], _i);
        EXPECT_EQ(t.seen.message[0].echo > WEEK, _i);
}

/* Until a peer notices its revert, each of its replies has a new echo and an old stamp. */
TEST(stale_reply_causes_no_request)
{
        start_as_standby(FIRST);
        t.hosts[0].stamp += WEEK;
        tell(0);
        t.hosts[0].stamp -= WEEK;
        forget();
        run(T_MS / 2);
        ck_assert(t.seen.requests[0] > 0);
        ck_assert_uint_le(t.seen.requests[0], T_MS / 2 / t.fo->ms.round);
}

TEST(owner_asks_a_candidate_only_if_that_sends_no_heartbeats, .rows = 2)
{
        const unsigned more_peers = _i ? 246 : 0; /* Then a distant standby may ask only every 10 s. */

        start_as_owner(OWNED);
        t.fo->peers->hh.tbl->num_items += more_peers;
        for (int i = 0; i < 20; i++) {
                tell(0);
                run(1000);
        }
        t.fo->peers->hh.tbl->num_items -= more_peers;
        EXPECT_EQ(t.seen.requests[0] + t.seen.requests[3], 0);
        EXPECT_EQ(t.seen.requests[2], _i ? 2 : 4);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
