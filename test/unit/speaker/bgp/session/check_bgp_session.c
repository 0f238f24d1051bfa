/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the state machine of a BGP session. The test plays the router, the connection and the clock. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/bgp/session/session.h"
#include "test/lib/hex.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

#define KEEPALIVE          BGP_MARKER "0013 04"
#define UPDATE             BGP_MARKER "0017 02 00000000"
#define NOTIFICATION(code) BGP_MARKER "0015 03" code
#define REFRESH(afi)       BGP_MARKER "0017 05" afi "0001"

static struct bgp_settings settings;
static struct bgp_link node;
static struct bgp_open router;
static struct bgp_session *s;
static struct bgp_trace trace;
static uint64_t now;

static void setup(void)
{
        settings = bgp_test_settings();
        router = bgp_test_router_open();
        node = (struct bgp_link){ .local = literal_ip("192.0.2.9"),
                .other_family = literal_ip("fd00::9"),
                .default_router_id = 9 };
        trace = (struct bgp_trace){};
        now = 1000000;
}

static void teardown(void)
{
        s = bgp_session_free(s);
        buf_fini(&trace.text);
}

static const struct bgp_session_status *status(void)
{
        static struct bgp_session_status result;

        bgp_session_get_status(s, &result);
        return &result;
}

static const char *sent(void)
{
        CLEANUP(buf_fini) struct buf out = {};

        bgp_session_output(s, &out, now);
        buf_reset(&trace.text);
        bgp_trace_add(&trace, buf_str(&out), out.len);
        return buf_str(&trace.text);
}

static void receive(const char *hex)
{
        size_t n;
        CLEANUP(freep) uint8_t *data = hex_bytes(hex, &n);

        bgp_session_receive(s, data, n, now);
}

/* Runs the next timer, and returns the time until then. */
static uint64_t tick(void)
{
        uint64_t start = now, deadline = bgp_session_deadline(s);

        ck_assert(deadline != BGP_SESSION_NEVER);
        now = MAX(now, deadline);
        bgp_session_tick(s, now);
        return now - start;
}

static void receive_open(void)
{
        CLEANUP(buf_fini) struct buf data = {};

        bgp_open_encode(&data, &router);
        bgp_session_receive(s, (const uint8_t *)data.p, data.len, now);
}

static void reach(enum bgp_fsm_state goal)
{
        if (!s)
                s = bgp_session_new(&settings, 1);
        for (enum bgp_fsm_state state = status()->state; state < goal; state++) {
                if (state == BGP_FSM_IDLE) {
                        (void)tick();
                } else if (state == BGP_FSM_CONNECT) {
                        bgp_session_connected(s, &node, now);
                        ck_assert_str_eq(sent(), "OPEN");
                } else if (state == BGP_FSM_OPEN_SENT) {
                        receive_open();
                        ck_assert_str_eq(sent(), "KEEPALIVE");
                } else {
                        receive(KEEPALIVE);
                }
                ck_assert_int_eq(status()->state, state + 1);
        }
}

static void announce(struct ip_prefix prefix)
{
        bgp_session_set_route(s, &prefix, &(struct bgp_attributes){});
}

static void establish_with_both_families(void)
{
        reach(BGP_FSM_ESTABLISHED);
        announce(bgp_test_prefix("10.0.0.0/8"));
        announce(bgp_test_prefix("fd01::/16"));
}

static void expect_failure(const char *output, enum bgp_failure_kind kind, const char *text)
{
        ck_assert_int_eq(status()->state, BGP_FSM_IDLE);
        ck_assert_str_eq(sent(), output);
        ck_assert_int_eq(status()->last_failure.kind, kind);
        ck_assert_msg(strstr(status()->last_failure.text, text), "%s", status()->last_failure.text);
}

static void close_in(enum bgp_fsm_state state)
{
        reach(state);
        bgp_session_disconnected(s, state == BGP_FSM_CONNECT ? -ECONNREFUSED : 0, now);
}

/* ---- routes ---- */

TEST(reports_an_established_session)
{
        establish_with_both_families();
        ck_assert_str_eq(sent(), "+10.0.0.0/8");
        ck_assert(ip_equal(&status()->local, &node.local));
        ck_assert(status()->remote_asn == 64501 && status()->hold_time_s == 90 &&
                status()->restart_time_s == 15);
        ck_assert(status()->prefixes_sent == 1 && status()->prefixes_wanted == 1);
        ck_assert(status()->families == BGP_AFI_IPV4 && status()->unsent.kind == BGP_FAILURE_NONE);
        ck_assert(status()->sent.opens == 1 && status()->sent.updates == 1 && status()->sent.total == 3);
        ck_assert(status()->received.keepalives == 1 && status()->received.total == 2);
}

TEST(sends_end_of_rib_only_when_the_routes_are_complete)
{
        settings.dual_stack = true;
        establish_with_both_families();
        ck_assert_str_eq(sent(), "+10.0.0.0/8 +fd01::/16");
        announce(bgp_test_host_route(1));
        bgp_session_set_complete(s);
        ck_assert_str_eq(sent(), "+10.0.0.1/32 EOR4 EOR6");
        ck_assert(!status()->end_of_rib_sent);
        ck_assert_str_eq(sent(), "");
        ck_assert(status()->end_of_rib_sent);
}

TEST(sends_everything_again_on_a_new_connection)
{
        establish_with_both_families();
        bgp_session_set_complete(s);
        (void)sent();
        ck_assert(trace.open.capabilities.restart_state);
        receive("ffff");
        close_in(BGP_FSM_ESTABLISHED);
        expect_failure("", BGP_FAILURE_CONNECTION_LOST, "closed by the router");
        ck_assert(status()->hold_time_s == 0 && status()->failures == 1);
        reach(BGP_FSM_ESTABLISHED);
        ck_assert(!trace.open.capabilities.restart_state);
        ck_assert(
                status()->prefixes_sent == 0 && status()->failures == 0 && status()->times_established == 2);
        ck_assert_str_eq(sent(), "+10.0.0.0/8 EOR4");
}

TEST(sends_many_routes_in_batches_behind_a_keepalive, .timeout_s = 60)
{
        reach(BGP_FSM_ESTABLISHED);
        for (unsigned i = 0; i < 10000; i++)
                announce(bgp_test_host_route(i));
        bgp_session_set_complete(s);
        ck_assert(!strstr(sent(), "EOR"));
        ck_assert_uint_lt(trace.announced, 8000);
        (void)tick();
        ck_assert(strncmp(sent(), "KEEPALIVE +", 11) == 0);
        ck_assert_uint_eq(trace.announced, 10000);
}

TEST(answers_refresh_requests_once_and_only_for_its_families)
{
        establish_with_both_families();
        (void)sent();
        receive(REFRESH("0001") REFRESH("0002") REFRESH("0001") UPDATE);
        ck_assert_str_eq(sent(), "+10.0.0.0/8");
        ck_assert_str_eq(sent(), "");
        ck_assert_uint_eq(status()->received.route_refreshes, 3);
}

TEST(names_a_family_that_the_router_lacks)
{
        settings.dual_stack = true;
        router.capabilities = (struct bgp_capabilities){};
        reach(BGP_FSM_ESTABLISHED);
        ck_assert(status()->unsent.kind == BGP_FAILURE_NONE && status()->restart_time_s == 0);
        establish_with_both_families();
        bgp_session_set_complete(s);
        ck_assert_str_eq(sent(), "+10.0.0.0/8 EOR4");
        ck_assert_int_eq(status()->unsent.kind, BGP_FAILURE_FAMILY_REFUSED);
}

static const char *change_address(struct ip *address, const char *text)
{
        *address = text ? literal_ip(text) : (struct ip){};
        bgp_session_set_link(s, &node);
        return sent();
}

TEST(follows_the_next_hop_of_the_second_family)
{
        settings.dual_stack = true;
        node.other_family = (struct ip){};
        establish_with_both_families();
        bgp_session_set_complete(s);
        ck_assert_str_eq(sent(), "+10.0.0.0/8 EOR4 EOR6");
        ck_assert_int_eq(status()->unsent.kind, BGP_FAILURE_NO_NEXT_HOP);
        ck_assert_str_eq(change_address(&node.other_family, "fd00::1"), "+fd01::/16");
        ck_assert_str_eq(change_address(&node.other_family, "fd00::1"), "");
        ck_assert_str_eq(change_address(&node.other_family, nullptr), "-fd01::/16");
        ck_assert_str_eq(change_address(&node.other_family, "fd00::2"), "+fd01::/16");
        ck_assert_str_eq(change_address(&node.link_local, "fe80::2"), "+fd01::/16");
}

/* ---- the router's messages ---- */

static const struct {
        enum bgp_remote_as rule;
        uint32_t accepted, refused;
        const char *text;
} as_rules[] = {
        { BGP_REMOTE_AS_FIXED, 64501, 70000, "has AS 70000, but peerASN is 64501" },
        { BGP_REMOTE_AS_INTERNAL, 64500, 64501, "dynamicASN is internal" },
        { BGP_REMOTE_AS_EXTERNAL, 70000, 64500, "dynamicASN is external" },
};

TEST(checks_the_as_and_keeps_that_cause_while_the_router_closes, .rows = ARRAY_LEN(as_rules))
{
        settings.remote_as = as_rules[_i].rule;
        router.asn = as_rules[_i].refused;
        reach(BGP_FSM_OPEN_SENT);
        receive_open();
        expect_failure("NOTIFICATION(2/2)", BGP_FAILURE_WRONG_AS, as_rules[_i].text);
        close_in(BGP_FSM_OPEN_SENT);
        expect_failure("", BGP_FAILURE_WRONG_AS, as_rules[_i].text);
        router.asn = as_rules[_i].accepted;
        reach(BGP_FSM_ESTABLISHED);
}

TEST(refuses_its_own_identifier_only_over_ibgp)
{
        router.identifier = node.default_router_id;
        close_in(BGP_FSM_ESTABLISHED);
        router.asn = settings.peer_asn = settings.my_asn;
        bgp_session_configure(s, &settings, now);
        reach(BGP_FSM_OPEN_SENT);
        receive_open();
        expect_failure("NOTIFICATION(2/3)", BGP_FAILURE_PROTOCOL, "routerID");
}

TEST(refuses_a_router_without_a_common_family)
{
        router.capabilities.families = BGP_AFI_IPV6;
        reach(BGP_FSM_OPEN_SENT);
        receive_open();
        expect_failure("NOTIFICATION(2/7)", BGP_FAILURE_NO_COMMON_FAMILY, "IPv4 unicast");
        hex_expect("data", trace.notification.data, trace.notification.data_len, "0104 00010001");
}

static const struct {
        enum bgp_fsm_state state;
        const char *hex, *answer;
} invalid[] = {
        { BGP_FSM_OPEN_SENT, KEEPALIVE KEEPALIVE, "NOTIFICATION(5/1)" },
        { BGP_FSM_OPEN_SENT, BGP_MARKER "001d 01 03 0007 0003 01020304 00", "NOTIFICATION(2/1)" },
        { BGP_FSM_OPEN_CONFIRM, UPDATE, "NOTIFICATION(5/2)" },
        { BGP_FSM_ESTABLISHED, BGP_MARKER "001d 01 04 0007 0003 01020304 00", "NOTIFICATION(5/3)" },
        { BGP_FSM_ESTABLISHED, BGP_MARKER "0017 02 0000 0001", "NOTIFICATION(3/1)" },
        { BGP_FSM_ESTABLISHED, "00" KEEPALIVE, "NOTIFICATION(1/1)" },
};

TEST(answers_an_invalid_message_and_recovers, .rows = ARRAY_LEN(invalid))
{
        reach(invalid[_i].state);
        receive(invalid[_i].hex);
        expect_failure(invalid[_i].answer, BGP_FAILURE_PROTOCOL, "invalid message");
        reach(BGP_FSM_ESTABLISHED);
}

static unsigned offer_after(const char *notification)
{
        reach(BGP_FSM_OPEN_SENT);
        receive(notification);
        reach(BGP_FSM_OPEN_SENT);
        return trace.open.hold_time_s;
}

TEST(offers_the_hold_time_of_the_mode_even_after_a_refusal, .rows = 2)
{
        settings.frr_defaults = _i;
        ck_assert_uint_eq(offer_after(NOTIFICATION("0206")), _i ? 180 : 90);
}

TEST(never_changes_the_hold_time_of_the_user)
{
        settings.has_hold_time = true;
        settings.hold_time_s = 6;
        ck_assert_uint_eq(offer_after(NOTIFICATION("0206")), 6);
}

TEST(omits_capabilities_once_after_a_refusal)
{
        (void)offer_after(NOTIFICATION("0204"));
        ck_assert(!trace.open.capabilities.multiprotocol);
        close_in(BGP_FSM_ESTABLISHED);
        reach(BGP_FSM_OPEN_SENT);
        ck_assert(trace.open.capabilities.multiprotocol);
}

TEST(blames_another_daemon_only_with_recent_evidence)
{
        close_in(BGP_FSM_OPEN_SENT);
        expect_failure("", BGP_FAILURE_CLOSED_AT_ONCE, "192.0.2.9");
        ck_assert(bgp_session_suspects_other_daemon(s));
        reach(BGP_FSM_CONNECT);
        ck_assert(!bgp_session_suspects_other_daemon(s));
        bgp_session_set_other_daemon(s, true, now);
        ck_assert_int_eq(status()->last_failure.kind, BGP_FAILURE_CLOSED_AT_ONCE);
        close_in(BGP_FSM_CONNECT);
        expect_failure("", BGP_FAILURE_REFUSED, "refused");
        ck_assert(!bgp_session_suspects_other_daemon(s));
        reach(BGP_FSM_OPEN_SENT);
        receive(NOTIFICATION("0605"));
        expect_failure("", BGP_FAILURE_OTHER_DAEMON, "Calico");
        now += 30000;
        close_in(BGP_FSM_OPEN_CONFIRM);
        expect_failure("", BGP_FAILURE_CLOSED_AT_ONCE, "neighbor");
}

TEST(suspects_another_daemon_only_after_a_rejection, .rows = 3)
{
        static const char *const notifications[] = { NOTIFICATION("0604"), NOTIFICATION("0605"),
                NOTIFICATION("0607") };

        reach(BGP_FSM_OPEN_SENT);
        bgp_session_set_other_daemon(s, true, now);
        bgp_session_set_other_daemon(s, false, now);
        receive(notifications[_i]);
        ck_assert_int_eq(bgp_session_suspects_other_daemon(s), _i > 0);
        ck_assert_int_eq(status()->last_failure.kind, BGP_FAILURE_NOTIFICATION);
}

TEST(forgets_the_cause_when_the_settings_change, .rows = 2)
{
        reach(BGP_FSM_OPEN_SENT);
        receive(NOTIFICATION("0202"));
        if (_i)
                settings.remote_as = BGP_REMOTE_AS_EXTERNAL;
        else
                settings.peer_asn++;
        bgp_session_configure(s, &settings, now);
        ck_assert_uint_eq(status()->failures, 0);
        close_in(BGP_FSM_CONNECT);
        expect_failure("", BGP_FAILURE_REFUSED, "refused");
}

TEST(backs_off_while_another_daemon_has_the_session)
{
        uint64_t pause;

        close_in(BGP_FSM_ESTABLISHED);
        bgp_session_set_other_daemon(s, true, now);
        expect_failure("", BGP_FAILURE_OTHER_DAEMON, "Calico");
        now += 29000;
        bgp_session_set_other_daemon(s, true, now);
        ck_assert_uint_eq(tick(), 1000);
        close_in(BGP_FSM_OPEN_SENT);
        ck_assert_uint_eq(bgp_session_deadline(s), now + 30000);
        bgp_session_set_other_daemon(s, false, now);
        pause = tick();
        ck_assert(pause > 0 && pause <= 500);
}

/* ---- timers ---- */

static const struct {
        bool frr;
        uint16_t hold_s, keepalive_s, router_hold_s;
        uint64_t shortest_ms, longest_ms, expiry_ms;
} timers[] = {
        { false, 0, 0, 180, 22500, 30000, 90000 },
        { false, 0, 0, 3, 1000, 1000, 90000 },
        { false, 9, 0, 180, 1000, 1000, 90000 },
        { false, 9, 3, 180, 2250, 3000, 90000 },
        { false, 12, 0, 180, 2000, 2667, 90000 },
        { false, 18, 0, 180, 4500, 6000, 90000 },
        { false, 120, 0, 180, 30000, 40000, 120000 },
        { true, 0, 0, 240, 45000, 60000, 180000 },
        { true, 30, 0, 180, 7500, 10000, 30000 },
        { true, 30, 2, 180, 1500, 2000, 30000 },
        { true, 30, 20, 12, 3000, 4000, 12000 },
};

TEST(sends_keepalives_until_the_hold_timer_expires, .rows = ARRAY_LEN(timers))
{
        uint64_t heard_at;

        settings.frr_defaults = timers[_i].frr;
        settings.has_hold_time = timers[_i].hold_s > 0;
        settings.hold_time_s = timers[_i].hold_s;
        settings.keepalive_time_s = timers[_i].keepalive_s;
        router.hold_time_s = timers[_i].router_hold_s;
        reach(BGP_FSM_ESTABLISHED);
        (void)tick();
        receive(UPDATE);
        heard_at = now;
        for (uint64_t gap = tick(); status()->state == BGP_FSM_ESTABLISHED; gap = tick()) {
                ck_assert_str_eq(sent(), "KEEPALIVE");
                ck_assert(gap >= timers[_i].shortest_ms && gap <= timers[_i].longest_ms);
        }
        ck_assert_uint_eq(now - heard_at, timers[_i].expiry_ms);
        expect_failure("NOTIFICATION(4/0)", BGP_FAILURE_HOLD_TIMER, "sent nothing");
}

TEST(has_no_timer_with_a_hold_time_of_zero)
{
        router.hold_time_s = 0;
        reach(BGP_FSM_ESTABLISHED);
        bgp_session_path_outage(s, 1000000, now);
        ck_assert(bgp_session_deadline(s) == BGP_SESSION_NEVER);
}

TEST(reconnects_after_an_outage_longer_than_the_negotiated_hold_time)
{
        reach(BGP_FSM_ESTABLISHED);
        bgp_session_path_outage(s, 90000, now);
        ck_assert_int_eq(status()->state, BGP_FSM_ESTABLISHED);
        bgp_session_path_outage(s, 90001, now);
        expect_failure("", BGP_FAILURE_CONNECTION_LOST, "hold time of 90 s");
}

TEST(waits_the_hold_time_in_open_confirm)
{
        const uint64_t start = now;

        reach(BGP_FSM_OPEN_CONFIRM);
        while (status()->state == BGP_FSM_OPEN_CONFIRM)
                (void)tick();
        ck_assert_uint_eq(now - start, 90000);
}

TEST(sends_nothing_early)
{
        reach(BGP_FSM_OPEN_SENT);
        settings.keepalive_time_s = 1;
        bgp_session_configure(s, &settings, now);
        bgp_session_tick(s, now);
        ck_assert_str_eq(sent(), "");
}

TEST(runs_the_send_hold_timer_only_while_output_waits)
{
        reach(BGP_FSM_ESTABLISHED);
        ck_assert_str_eq(sent(), "");
        for (unsigned i = 0; i < 10; i++) {
                receive(KEEPALIVE);
                (void)tick();
        }
        ck_assert_int_eq(status()->state, BGP_FSM_ESTABLISHED);
}

TEST(gives_up_a_stalled_handshake)
{
        router.hold_time_s = 0;
        reach(BGP_FSM_CONNECT);
        ck_assert_uint_eq(tick(), 5000);
        expect_failure("", BGP_FAILURE_TIMEOUT, "timed out");
        for (enum bgp_fsm_state state = BGP_FSM_OPEN_SENT; state <= BGP_FSM_OPEN_CONFIRM; state++) {
                reach(state);
                ck_assert_uint_eq(tick(), 10000);
                expect_failure("NOTIFICATION(4/0)", BGP_FAILURE_HOLD_TIMER, "did not answer");
        }
}

TEST(ends_the_session_if_output_does_not_leave)
{
        uint64_t start = now;

        reach(BGP_FSM_ESTABLISHED);
        while (status()->state == BGP_FSM_ESTABLISHED) {
                receive(KEEPALIVE);
                (void)tick();
        }
        ck_assert_uint_eq(now - start, 180000);
        expect_failure("NOTIFICATION(8/0)", BGP_FAILURE_SEND_HOLD_TIMER, "stopped reading");
}

TEST(retries_within_seconds_for_ever)
{
        for (unsigned i = 0; i < 1000; i++) {
                close_in(BGP_FSM_CONNECT);
                ck_assert_uint_le(tick(), 3000);
        }
        close_in(BGP_FSM_ESTABLISHED);
        ck_assert_uint_ge(tick(), 1500);
        reach(BGP_FSM_ESTABLISHED);
        now += 10000;
        close_in(BGP_FSM_ESTABLISHED);
        ck_assert_uint_le(tick(), 250);
}

static uint64_t longest_pause(void)
{
        uint64_t longest = 0;

        for (unsigned i = 0; i < 30; i++) {
                uint64_t pause;

                close_in(BGP_FSM_CONNECT);
                pause = tick();
                longest = MAX(longest, pause);
        }
        return longest;
}

TEST(backs_off_further_after_an_administrative_shutdown, .rows = 2)
{
        uint64_t longest;

        reach(BGP_FSM_ESTABLISHED);
        receive(NOTIFICATION("0602"));
        ck_assert_uint_le(tick(), 250);
        longest = longest_pause();
        ck_assert(longest > 25000 && longest <= 30000);
        if (_i == 0) {
                reach(BGP_FSM_ESTABLISHED);
                receive(NOTIFICATION("0604"));
        } else {
                settings.port++;
                bgp_session_configure(s, &settings, now);
        }
        ck_assert_uint_le(longest_pause(), 3000);
}

TEST(pauses_for_connect_time_unless_something_has_changed)
{
        settings.connect_time_s = 60;
        close_in(BGP_FSM_CONNECT);
        bgp_session_configure(s, &settings, now);
        ck_assert_uint_eq(tick(), 60000);
        close_in(BGP_FSM_CONNECT);
        settings.connect_time_s = 50;
        bgp_session_configure(s, &settings, now);
        ck_assert_uint_eq(tick(), 3000);
        bgp_session_postpone(s, now);
        ck_assert_uint_eq(tick(), 250);
        ck_assert_uint_eq(status()->failures, 0);
}

/* ---- administrative events ---- */

TEST(frees_nothing)
{
        ck_assert_ptr_null(bgp_session_free(nullptr));
}

TEST(applies_harmless_settings_without_a_reset)
{
        reach(BGP_FSM_ESTABLISHED);
        settings.remote_as = BGP_REMOTE_AS_EXTERNAL;
        settings.connect_time_s = 7;
        bgp_session_configure(s, &settings, now);
        ck_assert_str_eq(sent(), "");
        settings.keepalive_time_s = 1;
        bgp_session_configure(s, &settings, now);
        ck_assert_uint_eq(tick(), 1000);
        ck_assert_int_eq(status()->state, BGP_FSM_ESTABLISHED);
}

TEST(resets_with_a_cease_and_keeps_its_routes, .rows = 2)
{
        establish_with_both_families();
        if (_i == 0)
                settings.my_asn = 7;
        else
                router.asn = settings.peer_asn = 7;
        bgp_session_configure(s, &settings, now);
        expect_failure("NOTIFICATION(6/6)", BGP_FAILURE_NONE, "");
        reach(BGP_FSM_ESTABLISHED);
        ck_assert_str_eq(sent(), "+10.0.0.0/8");
}

static const struct {
        enum bgp_fsm_state state;
        bool router_helps;
        enum bgp_restart restart;
        const char *output;
} edits[] = {
        { BGP_FSM_ESTABLISHED, true, BGP_RESTART_DEFAULT, "" },
        { BGP_FSM_OPEN_SENT, true, BGP_RESTART_DEFAULT, "" },
        { BGP_FSM_ESTABLISHED, false, BGP_RESTART_DEFAULT, "NOTIFICATION(6/6)" },
        { BGP_FSM_ESTABLISHED, true, BGP_RESTART_OFF, "NOTIFICATION(6/6)" },
};

TEST(restarts_gracefully_for_a_new_hold_time, .rows = ARRAY_LEN(edits))
{
        router.capabilities.graceful_restart = edits[_i].router_helps;
        reach(edits[_i].state);
        announce(bgp_test_prefix("10.0.0.0/8"));
        bgp_session_set_complete(s);
        settings.has_hold_time = true;
        settings.hold_time_s = 12;
        settings.restart = edits[_i].restart;
        bgp_session_configure(s, &settings, now);
        expect_failure(edits[_i].output, BGP_FAILURE_NONE, "");
        reach(BGP_FSM_ESTABLISHED);
        ck_assert_str_eq(sent(), "+10.0.0.0/8 EOR4");
        ck_assert_uint_eq(status()->hold_time_s, 12);
}

TEST(bfd_ends_only_a_session_during_which_it_was_up)
{
        reach(BGP_FSM_OPEN_SENT);
        bgp_session_bfd_down(s, now, now);
        reach(BGP_FSM_ESTABLISHED);
        bgp_session_bfd_down(s, now, now + 900);
        ck_assert_int_eq(status()->state, BGP_FSM_ESTABLISHED);
        bgp_session_bfd_down(s, now + 1, now + 900);
        expect_failure("NOTIFICATION(6/10)", BGP_FAILURE_BFD_DOWN, "BFD");
}

static const struct {
        enum bgp_restart restart;
        bool router_helps;
        enum bgp_fsm_state state;
        enum bgp_stop why;
        const char *output;
} stops[] = {
        { BGP_RESTART_DEFAULT, true, BGP_FSM_ESTABLISHED, BGP_STOP_REPLACED, "" },
        { BGP_RESTART_DEFAULT, true, BGP_FSM_ESTABLISHED, BGP_STOP_ABORTED, "" },
        { BGP_RESTART_DEFAULT, true, BGP_FSM_ESTABLISHED, BGP_STOP_SHUTDOWN, "NOTIFICATION(6/2)" },
        { BGP_RESTART_DEFAULT, false, BGP_FSM_ESTABLISHED, BGP_STOP_REPLACED, "NOTIFICATION(6/2)" },
        { BGP_RESTART_DEFAULT, true, BGP_FSM_OPEN_SENT, BGP_STOP_REPLACED, "" },
        { BGP_RESTART_DEFAULT, true, BGP_FSM_CONNECT, BGP_STOP_REMOVED, "" },
        { BGP_RESTART_ALWAYS, true, BGP_FSM_ESTABLISHED, BGP_STOP_SHUTDOWN, "" },
        { BGP_RESTART_ALWAYS, true, BGP_FSM_ESTABLISHED, BGP_STOP_REMOVED, "NOTIFICATION(6/3)" },
        { BGP_RESTART_OFF, true, BGP_FSM_ESTABLISHED, BGP_STOP_REPLACED, "NOTIFICATION(6/2)" },
        { BGP_RESTART_OFF, true, BGP_FSM_OPEN_SENT, BGP_STOP_REPLACED, "NOTIFICATION(6/2)" },
};

TEST(stops_with_a_cease_unless_the_routes_stay, .rows = ARRAY_LEN(stops))
{
        settings.restart = stops[_i].restart;
        router.capabilities.graceful_restart = stops[_i].router_helps;
        reach(stops[_i].state);
        bgp_session_stop(s, stops[_i].why);
        ck_assert_str_eq(sent(), stops[_i].output);
        ck_assert_int_eq(trace.notification.data_len > 0, trace.notification.code == BGP_CEASE_SHUTDOWN);
}

/* A router without multihop accepts the connection, but its OPEN expires on the way. */
TEST(unanswered_open_names_multihop)
{
        reach(BGP_FSM_OPEN_SENT);
        (void)tick();
        ck_assert_ptr_nonnull(strstr(status()->last_failure.text, "peerPort"));
        ck_assert_ptr_nonnull(
                strstr(status()->last_failure.text, "set ebgpMultiHop, and enable multihop on the router"));
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
