/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that old, misdirected and forged packets move nothing, and that only the listed transitions are
 * allowed. */
#include <errno.h>
#include <string.h>

#include "common/base/rng.h"
#include "test/lib/speaker/failover_test.h"
#include "test/lib/unit.h"

static struct failover_fixture_packet tape[4096];
static uint8_t tape_bytes[ARRAY_LEN(tape)][256];
static size_t n_tape;

static bool is_message(const struct failover_fixture_packet *p)
{
        return p->type == FAILOVER_FIXTURE_DATAGRAM || p->type == FAILOVER_FIXTURE_FRAME;
}

static bool record(const struct failover_fixture_packet *p)
{
        if (!is_message(p) && p->type != FAILOVER_FIXTURE_CHECK_REPLY)
                return true;
        assert(n_tape < ARRAY_LEN(tape) && p->n <= sizeof(tape_bytes[0]));
        tape[n_tape] = *p;
        tape[n_tape].bytes = p->n > 0 ? memcpy(tape_bytes[n_tape], p->bytes, p->n) : nullptr;
        n_tape++;
        return true;
}

enum replay { IN_ORDER, REVERSED, TO_NEXT_NODE, ON_THE_LAN, N_REPLAYS };

/* Queues the recorded packets, spread over @ms. */
static void replay(enum replay how, uint64_t ms)
{
        w.tap = nullptr;
        ck_assert_uint_gt(n_tape, 0);
        for (size_t i = 0; i < n_tape; i++) {
                struct failover_fixture_packet p = tape[how == REVERSED ? n_tape - 1 - i : i];

                p.at_ms = w.now_ms + 1 + i * ms / n_tape;
                p.to = how == TO_NEXT_NODE ? (p.to + 1) % 3 : p.to;
                p.type = how == ON_THE_LAN && is_message(&p) ? FAILOVER_FIXTURE_FRAME : p.type;
                failover_fixture_inject(&w, &p);
        }
}

static void start_recording(void)
{
        failover_fixture_start_three(&w, A "=n0,n1,n2");
        n_tape = 0;
        w.tap = record;
}

/* The recording has offers and acceptances. In the second half of the cases all speakers have restarted. */
TEST(replayed_handover_moves_nothing, .rows = 2 * N_REPLAYS)
{
        start_recording();
        failover_fixture_set_all(&w, A "=n1,n2");
        failover_fixture_run(&w, 100);
        failover_fixture_set_all(&w, A "=n0,n1,n2");
        failover_fixture_run(&w, 100);
        w.tap = nullptr;
        for (size_t i = 0; _i >= N_REPLAYS && i < 3; i++) {
                failover_fixture_crash(&w, i);
                failover_fixture_start(&w, i);
                failover_fixture_run(&w, 300);
        }
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_measure(&w);
        replay(_i % N_REPLAYS, 1000);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(w.moves[0] + w.silent_ms[0] + w.double_ms[0], 0);
}

/* The recording has heartbeats, and the replies to the pings during a pause of the owner's speaker. */
TEST(replay_keeps_no_dead_owner_alive, .rows = N_REPLAYS)
{
        start_recording();
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, 1000);
        failover_fixture_stop(&w, 0, false);
        failover_fixture_run(&w, 1500);
        failover_fixture_kill(&w, 0);
        replay(_i, 2000);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(w.moves[0], 1);
}

static bool hold_back_n0(const struct failover_fixture_packet *p)
{
        return p->from != 0 || !is_message(p) || !record(p);
}

/* An offer is held back until the owner has withdrawn it. It arrives long after, or just after. */
TEST(held_back_offer_moves_nothing, .rows = 2)
{
        start_recording();
        w.tap = hold_back_n0;
        failover_fixture_set_candidates(&w, 0, A "=n1,n2");
        failover_fixture_run(&w, 100);
        w.tap = nullptr;
        failover_fixture_set_candidates(&w, 0, A "=n0,n1,n2");
        failover_fixture_run(&w, _i ? 10000 : 300);
        replay(IN_ORDER, 10);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(w.moves[0] + w.nodes[1].announced, 0);
}

/* The owner's messages are held back for five seconds, and trickle in after it has died. */
TEST(held_back_messages_keep_no_dead_owner_alive)
{
        start_recording();
        w.tap = hold_back_n0;
        failover_fixture_run(&w, 5000);
        failover_fixture_kill(&w, 0);
        replay(IN_ORDER, 5000);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

static void forge_replies(size_t as, uint64_t ms)
{
        struct failover_fixture_packet p = { .type = FAILOVER_FIXTURE_CHECK_REPLY, .to = 1 };
        struct rng rng = { 7 };

        memcpy(p.mac, w.nodes[as].mac, 6);
        for (p.at_ms = w.now_ms + 1; p.at_ms < w.now_ms + ms; p.at_ms += 2) {
                p.token = (uint32_t)(p.at_ms % 3 ? rng_next(&rng) : rng_below(&rng, 4));
                failover_fixture_inject(&w, &p);
        }
}

TEST(forged_ping_replies_keep_no_dead_owner_alive)
{
        failover_fixture_start_three(&w, A "=n0,n1,n2");
        failover_fixture_kill(&w, 0);
        forge_replies(0, 1000);
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

TEST(false_syn_acks_hide_no_forwarding_failure, .rows = 2)
{
        start_recording();
        failover_fixture_run(&w, 10000);
        w.nodes[0].no_forwarding[0] = true;
        if (_i)
                replay(REVERSED, NOT_FORWARDING_MS);
        else
                forge_replies(0, NOT_FORWARDING_MS);
        failover_fixture_run(&w, NOT_FORWARDING_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

/* All Pods are dead, and the false replies suggest that another node still forwards. */
TEST(false_syn_acks_fail_no_owner, .rows = 3)
{
        start_recording();
        w.dead_pods_percent = 60;
        failover_fixture_run(&w, 10000);
        w.tap = nullptr;
        w.dead_pods_percent = 100;
        if (_i == 0)
                replay(IN_ORDER, NOT_FORWARDING_MS);
        else
                forge_replies((size_t)_i, NOT_FORWARDING_MS);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(w.moves[0] + w.nodes[1].forwarding_warnings, 0);
}

/* One row for each state, with an x for each state that may follow. */
static const char *const transitions[FAILOVER_N_STATES] = {
        [FAILOVER_STANDBY] = "xx.x..x.x",
        [FAILOVER_CHECKING_OWNER] = "xxx...x..",
        [FAILOVER_PROXYING] = "xxx...x..",
        [FAILOVER_PROBING] = "x..xxxx..",
        [FAILOVER_VERIFYING] = "x..xxxx..",
        [FAILOVER_BLOCKED] = "x..x.x...",
        [FAILOVER_ACTIVE] = "x.....xxx",
        [FAILOVER_YIELDING] = "x.....xxx",
        [FAILOVER_RECHECKING] = "x.....x.x",
};
static enum failover_state seen[3];
static unsigned visited;

/* A state can be passed through within one input, so this checks that a path exists. */
static bool can_reach(enum failover_state from, enum failover_state to, unsigned steps)
{
        bool found = transitions[from][to] == 'x';

        for (unsigned via = 0; !found && steps > 1 && via < FAILOVER_N_STATES; via++)
                found = transitions[from][via] == 'x' && can_reach(via, to, steps - 1);
        return found;
}

static void watch_states(uint64_t ms)
{
        while (ms-- > 0) {
                failover_fixture_run(&w, 1);
                for (size_t i = 0; i < 3; i++) {
                        enum failover_state state = w.nodes[i].failover
                                ? failover_get_state(w.nodes[i].failover, 0)
                                : FAILOVER_STANDBY;

                        if (!can_reach(seen[i], state,
                                    seen[i] == FAILOVER_STANDBY || seen[i] == FAILOVER_BLOCKED ? 2 : 1))
                                ck_abort_msg("n%zu: %s to %s", i, failover_state_name(seen[i]),
                                        failover_state_name(state));
                        seen[i] = state;
                        visited |= 1u << state;
                }
        }
}

/* Takes the VIP through every state. */
static void tour(void (*run)(uint64_t ms))
{
        w.foreign_ip = A;
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        run(1500);
        w.foreign_ip = nullptr;
        run(3000);
        failover_fixture_crash(&w, 0);
        run(1000);
        failover_fixture_start(&w, 0);
        run(1000);
        failover_fixture_set_all(&w, A "=n1,n2");
        run(1500);
        failover_fixture_kill(&w, 1);
        run(5000);
}

TEST(states_follow_the_transition_table)
{
        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        tour(watch_states);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        ck_assert_uint_lt(w.double_ms[0], 10);
        ck_assert_int_eq(visited, (1u << FAILOVER_N_STATES) - 1);
        for (unsigned a = 0; a < FAILOVER_N_STATES; a++)
                for (unsigned b = 0; b < a; b++)
                        ck_assert_str_ne(failover_state_name(a), failover_state_name(b));
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
