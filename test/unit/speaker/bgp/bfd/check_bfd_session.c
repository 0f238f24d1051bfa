/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the pure parts of BFD: the packets, the state machine and the texts of its problems. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/err.h"
#include "speaker/bgp/bfd/problem.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

constexpr int START_MS = 100000;
#define TIMERS "000493e0 000186a0 0000c350"

static struct bfd_settings settings;
static struct bfd_session s;
static struct bfd_packet router, sent;
static uint64_t now;

static void setup(void)
{
        settings = (struct bfd_settings){ 300, 300, 50, .detect_multiplier = 3, .minimum_ttl = 254 };
        now = START_MS;
        bfd_session_init(&s, &settings, 1);
        bfd_session_start(&s, now);
        router = (struct bfd_packet){ .detect_mult = 3,
                .my_discr = 7,
                .your_discr = s.local_discr,
                .desired_min_tx_us = 300000,
                .required_min_rx_us = 300000,
                .required_min_echo_rx_us = 50000 };
}

static void hear(enum bfd_state state)
{
        router.state = state;
        ck_assert(bfd_session_receive(&s, &router, now));
        router.poll = router.final = false;
}

static void hear_final(void)
{
        router.final = true;
        hear(BFD_UP);
}

static bool sends(void)
{
        return bfd_session_next_packet(&s, now, &sent);
}

static void bring_up(void)
{
        bfd_session_configure(&s, &settings);
        hear(BFD_INIT);
        ck_assert(sends());
        hear_final();
        ck_assert_int_eq(s.state, BFD_UP);
}

static uint64_t wait_for_packet(void)
{
        const uint64_t start = now;

        while (!sends() && now - start < 100000)
                now++;
        return now - start;
}

static void expect_interval(uint64_t ms)
{
        const uint64_t waited = wait_for_packet();

        ck_assert_uint_ge(waited * 100, ms * 75);
        ck_assert_uint_le(waited * 100, ms * 90);
}

static void expect_detection_time(uint64_t ms)
{
        struct bfd_session copy = s;

        bfd_session_expire(&copy, s.received_ms + ms - 1);
        ck_assert_int_eq(copy.state, s.state);
        bfd_session_expire(&copy, s.received_ms + ms);
        ck_assert_int_eq(copy.state, BFD_DOWN);
}

static void expect_problem(struct bfd_observations o, const char *part)
{
        char text[BFD_PROBLEM_MAX];

        o.opened_ms = START_MS;
        bfd_problem_describe(text, &s, &o, now);
        ck_assert_msg(part ? strstr(text, part) != nullptr : !text[0], "the problem is \"%s\"", text);
        ck_assert_uint_lt(strlen(text), BFD_PROBLEM_MAX - 1);
}

static const struct bfd_observations nothing;

TEST(encodes_every_field)
{
        struct bfd_packet p = { BFD_UP, 3, .poll = true, .demand = true, 5, 1, 2, 300000, 100000, 50000 };
        uint8_t bytes[BFD_PACKET_LEN];

        bfd_packet_build(bytes, &p);
        hex_expect("poll", bytes, sizeof(bytes), "23e20518 00000001 00000002" TIMERS);
        p.poll = p.demand = false;
        p.final = p.control_plane_independent = true;
        bfd_packet_build(bytes, &p);
        hex_expect("final", bytes, sizeof(bytes), "23d80518 00000001 00000002" TIMERS);
}

static const struct {
        const char *hex;
        int result;
} packets[] = {
        { "23e20518 00000001 00000002" TIMERS, 0 },
        { "3f980118 ffffffff 00000002" TIMERS "0000", 0 }, /* padded */
        { "20400318 00000001 00000000" TIMERS, 0 },
        { "20000318 00000001 00000000" TIMERS, 0 },
        { "20800318 00000001 00000000" TIMERS, ERR_MALFORMED }, /* Init without Your Discriminator */
        { "20c00318 00000001 00000000" TIMERS, ERR_MALFORMED },
        { "20c00318 00000000 00000002" TIMERS, ERR_MALFORMED },
        { "00c00318 00000001 00000002" TIMERS, ERR_MALFORMED }, /* version */
        { "20c40318 00000001 00000002" TIMERS, ERR_MALFORMED }, /* authentication */
        { "20c10318 00000001 00000002" TIMERS, ERR_MALFORMED }, /* multipoint */
        { "20c00018 00000001 00000002" TIMERS, ERR_MALFORMED }, /* Detect Mult */
        { "20c00317 00000001 00000002" TIMERS, ERR_MALFORMED }, /* length */
        { "20c00319 00000001 00000002" TIMERS, ERR_MALFORMED },
        { "20c00318 00000001 00000002", ERR_MALFORMED },
};

TEST(parses_only_valid_packets, .rows = ARRAY_LEN(packets))
{
        size_t len;
        uint8_t *bytes = hex_bytes(packets[_i].hex, &len), again[BFD_PACKET_LEN];

        ck_assert_int_eq(bfd_packet_parse(&sent, bytes, len), packets[_i].result);
        if (packets[_i].result == 0) {
                bfd_packet_build(again, &sent);
                ck_assert_mem_eq(again, bytes, sizeof(again));
        }
        free(bytes);
}

static const struct {
        enum bfd_state from, heard, to;
        unsigned failures;
} transitions[] = {
        { BFD_DOWN, BFD_ADMIN_DOWN, BFD_DOWN, 0 },
        { BFD_DOWN, BFD_DOWN, BFD_INIT, 0 },
        { BFD_DOWN, BFD_INIT, BFD_UP, 0 },
        { BFD_DOWN, BFD_UP, BFD_DOWN, 0 },
        { BFD_INIT, BFD_ADMIN_DOWN, BFD_DOWN, 0 },
        { BFD_INIT, BFD_DOWN, BFD_INIT, 0 },
        { BFD_INIT, BFD_INIT, BFD_UP, 0 },
        { BFD_INIT, BFD_UP, BFD_UP, 0 },
        { BFD_UP, BFD_ADMIN_DOWN, BFD_DOWN, 0 },
        { BFD_UP, BFD_DOWN, BFD_DOWN, 1 },
        { BFD_UP, BFD_INIT, BFD_UP, 0 },
        { BFD_UP, BFD_UP, BFD_UP, 0 },
};

TEST(follows_the_state_diagram, .rows = ARRAY_LEN(transitions))
{
        if (transitions[_i].from == BFD_INIT)
                hear(BFD_DOWN);
        if (transitions[_i].from == BFD_UP)
                bring_up();
        hear(transitions[_i].heard);
        ck_assert_int_eq(s.state, transitions[_i].to);
        ck_assert_uint_eq(s.path_failures, transitions[_i].failures);
        ck_assert_uint_eq(s.up_events - s.down_events, s.state == BFD_UP);
}

TEST(listens_first_and_then_sends_slowly)
{
        bfd_session_init(&s, &settings, 1);
        ck_assert_uint_eq(bfd_session_deadline(&s), BFD_NEVER);
        bfd_session_start(&s, now);
        ck_assert_uint_eq(wait_for_packet(), 3300);
        ck_assert_int_eq(sent.state, BFD_DOWN);
        ck_assert_uint_eq(sent.desired_min_tx_us, 1000000);
        expect_interval(1000);
}

TEST(answers_at_once_and_does_not_listen_twice)
{
        router.your_discr = 0;
        hear(BFD_DOWN);
        bfd_session_start(&s, now);
        ck_assert(sends() && sent.state == BFD_INIT && sent.your_discr == 7 && sent.my_discr != 0);
}

TEST(is_silent_in_passive_mode_unless_it_hears_the_router)
{
        settings.passive_mode = true;
        bfd_session_configure(&s, &settings);
        ck_assert_uint_eq(bfd_session_deadline(&s), BFD_NEVER);
        bring_up();
        bfd_session_expire(&s, now + 900);
        ck_assert_uint_eq(bfd_session_deadline(&s), BFD_NEVER);
}

TEST(uses_the_slower_interval_of_both_ends)
{
        bring_up();
        for (int i = 0; i < 50; i++)
                expect_interval(300);
        expect_detection_time(900);
        router.required_min_rx_us = router.desired_min_tx_us = 10000;
        hear(BFD_UP);
        expect_interval(300);
        expect_detection_time(900);
        router.required_min_rx_us = 2000000;
        router.desired_min_tx_us = UINT32_MAX;
        router.detect_mult = 255;
        hear(BFD_UP);
        expect_interval(2000);
        expect_detection_time(255ull * UINT32_MAX / 1000);
}

TEST(forgets_a_silent_router)
{
        bring_up();
        bfd_session_expire(&s, now += 900);
        ck_assert(sends() && sent.diag == BFD_DIAG_DETECTION_TIME_EXPIRED && sent.your_discr == 0);
        ck_assert_uint_eq(s.path_failures, 1);
        expect_interval(1000);
        hear(BFD_DOWN);
        expect_problem(nothing, "packets have stopped");
        expect_detection_time(900);
        bring_up();
        ck_assert_int_eq(sent.diag, BFD_DIAG_NONE);
        expect_problem(nothing, nullptr);
}

TEST(answers_a_poll_without_the_poll_bit)
{
        router.poll = true;
        hear(BFD_INIT);
        ck_assert(sends() && sent.final && !sent.poll);
        ck_assert(sends() && !sent.final && sent.poll);
        ck_assert(!sends());
        router.poll = true;
        hear(BFD_UP);
        ck_assert(sends() && sent.final);
}

TEST(slows_down_only_after_the_final)
{
        bring_up();
        bfd_session_configure(&s, &settings);
        ck_assert(!sends());
        settings.transmit_interval_ms = 5000;
        bfd_session_configure(&s, &settings);
        ck_assert(sends() && sent.poll && sent.desired_min_tx_us == 5000000);
        hear(BFD_UP);
        expect_interval(300);
        ck_assert(sent.poll);
        hear_final();
        expect_interval(5000);
        ck_assert(!sent.poll);
}

TEST(shortens_the_detection_time_only_after_the_final)
{
        router.desired_min_tx_us = 10000;
        bring_up();
        settings.receive_interval_ms = 1000;
        bfd_session_configure(&s, &settings);
        expect_detection_time(3000);
        settings.receive_interval_ms = 10;
        bfd_session_configure(&s, &settings);
        hear_final(); /* This may confirm the first change. */
        expect_detection_time(3000);
        hear_final();
        expect_detection_time(30);
}

TEST(sends_no_periodic_packets_if_the_router_wants_none, .rows = 2)
{
        router.demand = _i;
        router.required_min_rx_us *= (unsigned)_i;
        bring_up();
        ck_assert_uint_eq(bfd_session_deadline(&s), now + 900);
}

TEST(repeats_a_poll_in_demand_mode)
{
        router.demand = true;
        hear(BFD_DOWN);
        hear(BFD_UP);
        ck_assert(sends());
        expect_interval(300);
}

TEST(obeys_demand_mode_only_while_both_ends_are_up, .rows = 2)
{
        router.demand = true;
        hear(_i ? BFD_INIT : BFD_UP);
        ck_assert(sends() && s.state == (_i ? BFD_UP : BFD_DOWN));
        router.final = true;
        hear(router.state);
        expect_interval(_i ? 300 : 1000);
}

TEST(sends_as_fast_as_configured_before_a_handover)
{
        settings.transmit_interval_ms = 10;
        bring_up();
        ck_assert_uint_eq(sent.desired_min_tx_us, 10000);
}

TEST(hands_over_with_a_long_detection_time, .rows = 2)
{
        settings.transmit_interval_ms = _i ? 10 : 400;
        bring_up();
        bfd_session_hand_over(&s);
        ck_assert(sends() && sent.state == BFD_UP && sent.detect_mult == 255);
        ck_assert_uint_eq(sent.desired_min_tx_us, _i ? 300000 : 400000);
        hear(BFD_DOWN);
        ck_assert(sends() && sent.detect_mult == 3);
}

TEST(resumes_from_the_first_packet, .rows = 2)
{
        settings.transmit_interval_ms = _i ? 300 : 2000;
        bfd_session_configure(&s, &settings);
        router.your_discr = 99;
        hear(BFD_UP);
        ck_assert(sends() && sent.state == BFD_UP && sent.poll && sent.detect_mult == 3);
        ck_assert(sent.my_discr == 99 && sent.your_discr == 7);
        expect_detection_time(9000);
        hear_final();
        expect_detection_time(900);
        router.your_discr = 100;
        ck_assert(!bfd_session_receive(&s, &router, now));
}

TEST(does_not_resume_a_session_that_is_down)
{
        router.your_discr = 99;
        hear(BFD_DOWN);
        ck_assert(s.state == BFD_INIT && s.up_events == 0);
}

TEST(leaves_the_previous_session_alone_while_it_listens)
{
        bfd_session_hand_over(&s);
        ck_assert(!sends());
}

TEST(stays_administratively_down)
{
        bring_up();
        bfd_session_admin_down(&s);
        ck_assert(sends() && sent.state == BFD_ADMIN_DOWN && sent.diag == BFD_DIAG_ADMIN_DOWN);
        ck_assert(!bfd_session_receive(&s, &router, now));
        bfd_session_expire(&s, now + 10000);
        ck_assert(s.state == BFD_ADMIN_DOWN && s.path_failures == 0);
}

TEST(advertises_echo_and_the_c_bit, .rows = 2)
{
        s.loops_echo_back = settings.control_plane_independent = _i;
        bring_up();
        ck_assert_uint_eq(sent.required_min_echo_rx_us, _i ? 50000 : 0);
        ck_assert_int_eq(sent.control_plane_independent, _i);
}

TEST(sends_echo_only_if_everything_allows_it, .rows = 5)
{
        settings.echo_mode = _i != 0;
        s.can_send_echo = _i != 1;
        router.required_min_echo_rx_us = _i != 2 ? 200000 : 0;
        bring_up();
        hear(_i != 3 ? BFD_UP : BFD_DOWN);
        ck_assert_int_eq(bfd_session_next_echo(&s, now), _i == 4);
        ck_assert(!bfd_session_next_echo(&s, now + 149));
}

static void lose_echoes(int n, uint64_t pause_ms)
{
        for (int i = 0; i < n; i++) {
                now += pause_ms;
                hear(BFD_UP);
                bfd_session_expire(&s, now);
                ck_assert(bfd_session_next_echo(&s, now));
        }
}

TEST(lost_echoes_fail_only_after_one_has_returned)
{
        s.can_send_echo = settings.echo_mode = true;
        bring_up();
        lose_echoes(19, 50);
        expect_problem(nothing, nullptr);
        lose_echoes(1, 50);
        expect_problem(nothing, "does not return");
        bfd_session_receive_echo(&s);
        lose_echoes(3, 5000); /* A stall is no failure. */
        bfd_session_expire(&s, now + 1);
        ck_assert_int_eq(s.state, BFD_UP);
        bfd_session_expire(&s, now + 50);
        ck_assert(s.state == BFD_DOWN && s.path_failures == 1);
        expect_problem(nothing, "stopped returning");
        bring_up();
        lose_echoes(20, 50);
        s.can_send_echo = false;
        ck_assert(!bfd_session_next_echo(&s, now));
        expect_problem(nothing, nullptr);
}

TEST(merges_settings, .rows = 2)
{
        struct bfd_settings both[] = { { 10, 40, 50, 2, 254, true, true, false },
                { 20, 30, 60, 5, 1, false, false, true } };
        struct bfd_settings *m = &both[_i];

        bfd_settings_merge(m, &both[!_i]);
        ck_assert(m->receive_interval_ms == 10 && m->transmit_interval_ms == 30 && m->echo_interval_ms == 50);
        ck_assert(m->detect_multiplier == 2 && m->minimum_ttl == 1);
        ck_assert(m->echo_mode && !m->passive_mode && m->control_plane_independent);
}

TEST(names_each_problem)
{
        expect_problem(nothing, nullptr);
        expect_problem((struct bfd_observations){ .socket_error = -EADDRINUSE }, "UDP port 3784 is in use");
        expect_problem((struct bfd_observations){ .socket_error = -ENODEV }, "spec.vrf");
        expect_problem((struct bfd_observations){ .refused_ttl = 64 }, "requires 255");
        expect_problem((struct bfd_observations){ .refused_ttl = 64, .multihop = true }, "minimumTtl");
        now += 10300;
        expect_problem(nothing, "enable single-hop BFD");
        s.settings.passive_mode = true;
        expect_problem((struct bfd_observations){ .multihop = true }, "enable active multihop BFD");
        hear(BFD_DOWN);
        expect_problem(nothing, "does not accept");
        bring_up();
        expect_problem((struct bfd_observations){ .echo_error = -EPERM }, "NET_RAW");
        hear(BFD_DOWN);
        expect_problem(nothing, "declared");
        hear(BFD_ADMIN_DOWN);
        expect_problem(nothing, "has shut down");
}

static void exchange(struct bfd_session ends[static 2])
{
        for (int i = 0; i < 4; i++) {
                bfd_session_expire(&ends[i % 2], now);
                while (bfd_session_next_packet(&ends[i % 2], now, &sent))
                        ck_assert(bfd_session_receive(&ends[!(i % 2)], &sent, now));
        }
}

TEST(random_changes_of_settings_never_fail_a_session)
{
        static const uint32_t intervals[] = { 10, 50, 300, 2000, 60000 };
        struct bfd_session ends[2] = { s };
        struct rng rng = { 5 };

        bfd_session_init(&ends[1], &settings, 2);
        for (int i = 0; i < 5000; i++) {
                const uint64_t a = bfd_session_deadline(&ends[0]), b = bfd_session_deadline(&ends[1]);

                now = MAX(now, MIN(a, b));
                exchange(ends);
                settings.receive_interval_ms = intervals[rng_below(&rng, ARRAY_LEN(intervals))];
                settings.transmit_interval_ms = intervals[rng_below(&rng, ARRAY_LEN(intervals))];
                settings.detect_multiplier = 2;
                if (rng_below(&rng, 4) == 0)
                        bfd_session_configure(&ends[rng_below(&rng, 2)], &settings);
        }
        ck_assert(ends[0].state == BFD_UP && ends[0].down_events == 0 && ends[1].down_events == 0);
}

TEST(failure_tells_when_the_router_last_confirmed_up)
{
        bring_up();
        now += 200;
        hear(BFD_DOWN);
        ck_assert_uint_eq(s.failed_up_ms, START_MS);
        hear(BFD_DOWN);
        ck_assert_uint_eq(s.confirmed_up_ms, START_MS);
        hear(BFD_UP);
        ck_assert(s.failed_up_ms == START_MS && s.confirmed_up_ms == now);
}

TEST(knows_the_detection_time_of_the_router)
{
        ck_assert_uint_eq(bfd_session_remote_detection_ms(&s), 0);
        bring_up();
        ck_assert_uint_eq(bfd_session_remote_detection_ms(&s), 900);
        router.required_min_rx_us = 2000000;
        hear(BFD_UP);
        ck_assert_uint_eq(bfd_session_remote_detection_ms(&s), 6000);
}

UNIT_MAIN(.setup = setup, .timeout_s = 30);
