/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which SYNs and pings a forwarding check sends, and which replies count. */
#include "test/lib/speaker/failover_script.h"

#define FOLLOWED "n0,n1,n2"
constexpr int BURST_SYNS = 25;
constexpr int REFERENCE_SYNS = 16;
constexpr int LASTING_BURSTS = 4; /* This many take M. */
constexpr int GAP_MS = 35;
constexpr int CHECK_MS = 1300; /* Longer than a burst, and shorter than the period. */
/* The offsets of the tokens in forwarding.c, from that of the first SYN. */
enum { COMPARED = -32, REFERENCE = 32, PING = 64 };

static struct failover_scope *scope(void)
{
        return peer(0)->scopes;
}

/* Runs until the first SYN of the next check of n0 has been sent. Only what follows that check's start is t.seen. */
static void start_check(void)
{
        run(scope()->next_ms - t.now_ms - 1);
        forget();
        run(1);
}

static void run_check(void)
{
        start_check();
        run(CHECK_MS);
}

/* Returns the token of the first SYN. */
static uint32_t start_failing_check(void)
{
        t.hosts[0].no_forwarding = true;
        start_check();
        return t.seen.syn[0].token;
}

/* True if the last burst has proven a failure, which need not have lasted for M. */
static bool is_failing(void)
{
        return scope()->failing_ms != 0 || failover_verdict_fails(scope()->verdict);
}

static void fail_burst(void)
{
        start_failing_check();
        run(CHECK_MS);
        ck_assert(is_failing());
}

/* Only the last burst is t.seen. */
static void fail_check(void)
{
        for (int i = 0; i < LASTING_BURSTS && !failover_verdict_fails(scope()->verdict); i++)
                fail_burst();
        ck_assert(failover_verdict_fails(scope()->verdict));
}

static void reset_from(int i, uint32_t token)
{
        failover_on_check_reply(t.fo, t.hosts[i].mac, token, true, t.now_ms);
}

/* ---- Choosing VIPs and nodes ---- */

TEST(healthy_owner_gets_one_syn_or_one_ping_in_each_period, .rows = 2)
{
        t.vips[0].tcp_port = _i ? 0 : 80;
        start_as_standby(FOLLOWED);
        run_check();
        EXPECT_EQ(t.seen.syns[0], !_i);
        EXPECT_EQ(t.seen.pings[0], _i);
        EXPECT_EQ(scope()->verdict, VERDICT_PASSED);
}

TEST(owner_is_pinged_in_all_ways_until_it_has_passed_and_answered_one, .rows = 2)
{
        t.hosts[0].no_pings = _i;
        t.no_pods[0] = !_i;
        start_as_standby(FOLLOWED);
        start_check();
        EXPECT_EQ(t.seen.pings[0], 3);
}

TEST(checks_stay_with_a_vip_that_answers_and_skip_one_without_a_port)
{
        t.n_vips = 3;
        t.vips[1].tcp_port = 0;
        start_as_standby(FOLLOWED);
        scope()->n_checks = 3;
        for (int turn = 0, last = -1; turn < 3; turn++) {
                start_check();
                run(3 * FAILOVER_CHECK_PERIOD_MS + 10);
                EXPECT_EQ(MAX(t.seen.vip_syns[0], t.seen.vip_syns[2]), 4);
                ck_assert((t.seen.vip_syns[0] > 0) != last);
                last = t.seen.vip_syns[0] > 0;
        }
}

TEST(check_moves_on_from_a_vip_that_has_not_just_passed, .rows = 2)
{
        struct ip first;

        t.n_vips = 2;
        start_as_standby(FOLLOWED);
        first = scope()->burst.first;
        scope()->n_checks = 0;
        if (_i)
                scope()->verdict = VERDICT_INCONCLUSIVE;
        else
                vip()[0].answers = vip()[1].answers = false;
        start_check();
        ck_assert(!ip_equal(&t.seen.syn[0].to.ip, &first));
}

TEST(failed_node_is_tested_with_vips_that_answer_and_is_rarely_compared)
{
        unsigned bursts = 0;

        t.n_vips = 2;
        t.no_pods[1] = true;
        start_as_standby(FOLLOWED);
        fail_check();
        for (int i = 0; i < 4; i++) {
                start_check();
                EXPECT_EQ(t.seen.vip_syns[0], 1);
                run(CHECK_MS);
                bursts += t.seen.syns[2] > 0;
                EXPECT_EQ(t.seen.n_events, 0);
        }

        EXPECT_EQ(bursts, 1);
}

TEST(burst_compares_a_vip_that_can_fail_a_node_and_prefers_one_that_answers, .rows = 4)
{
        const size_t best = _i % 2, other = !best;

        t.n_vips = 2;
        t.vips[other].comparable = _i / 2;
        t.no_pods[other] = _i / 2;
        start_as_standby(FOLLOWED);
        run(2 * M_MS);
        fail_check();
        ck_assert(ip_equal(&t.seen.syn[2].to.ip, &t.vips[best].ip));
        ck_assert(ip_equal(&t.seen.event.ip, &t.vips[best].ip));
}

TEST(event_names_the_compared_vip_and_only_the_scope_is_told)
{
        t.n_vips = 3;
        t.vips[0].comparable = false;
        t.links[2].lan = 2;
        start_as_standby(FOLLOWED);
        t.no_pods[2] = true;
        run(M_MS);
        for (int i = 1; i < LASTING_BURSTS; i++)
                fail_burst();
        scope()->first_cursor = 2;
        scope()->n_checks = 3;
        start_failing_check();
        ck_assert(ip_equal(&t.seen.syn[0].to.ip, &t.vips[0].ip));
        peer(0)->scopes[1].next_ms = NEVER;
        peer(0)->scopes[1].burst.round = 0;
        while (t.seen.n_events == 0)
                run(1);
        ck_assert(ip_equal(&t.seen.event.ip, &t.vips[1].ip));
        EXPECT_EQ(t.seen.message[0].n_entries, 2);
        EXPECT_EQ(t.seen.message[0].entries[0].flags, OWNERSHIP_YOURS | OWNERSHIP_FAILED);
}

TEST(no_burst_follows_for_a_service_that_cannot_fail_a_node, .rows = 3)
{
        t.vips[0].comparable = false;
        t.hosts[0].no_pings = _i == 1;
        start_as_standby(FOLLOWED);
        if (_i == 2)
                scope()->verdict = VERDICT_INCONCLUSIVE;
        start_failing_check();
        run(200);
        EXPECT_EQ(scope()->verdict, _i == 0 ? VERDICT_PASSED : VERDICT_INCONCLUSIVE);
        EXPECT_EQ(scope()->burst.round, 0);
        EXPECT_EQ(t.seen.syns[0], 1);
        EXPECT_EQ(t.seen.pings[0], 3);
}

TEST(burst_has_a_fixed_size_and_also_tries_another_vip, .rows = 3)
{
        t.n_vips = _i == 1 ? 2 : 1;
        t.vips[1].comparable = false;
        t.hosts[2].no_forwarding = _i == 2;
        start_as_standby(FOLLOWED);
        run(M_MS);
        vip()->answers = _i != 2;
        start_failing_check();
        run(1150);
        ck_assert(!is_failing());
        run(100);
        EXPECT_EQ(t.seen.syns[0], BURST_SYNS + (_i == 1 ? 12 : 0));
        EXPECT_EQ(t.seen.syns[2], REFERENCE_SYNS);
        EXPECT_EQ(t.seen.pings[0], 3);
        EXPECT_EQ(scope()->burst.evidence.this_node.sent, REFERENCE_SYNS);
}

TEST(third_node_must_be_able_to_forward, .rows = 6)
{
        if (_i == 1)
                memset(t.hosts[2].says.mac, 0, 6);
        start_as_standby(_i == 5 ? "n0,n1" : FOLLOWED);
        if (_i == 2 || _i == 3)
                set_fitness(2, FITNESS_NO_LINK);
        if (_i == 3)
                slot(2)->known = false;
        if (_i == 4)
                lose(2);
        scope()->n_checks = 3;
        start_failing_check();
        run(CHECK_MS);
        EXPECT_EQ(t.seen.syns[2], _i == 0 || _i == 3 ? REFERENCE_SYNS : 0);
        EXPECT_EQ(t.seen.syns[0], BURST_SYNS);
        EXPECT_EQ(t.seen.syns[SELF], 0);
}

TEST(trusted_third_node_is_preferred_and_no_other_counts, .rows = 8)
{
        const bool has_alternative = _i % 2;

        start_as_standby(has_alternative ? "n0,n1,n2,n3" : FOLLOWED);
        if (_i / 2 == 0)
                t.hosts[2].flags = OWNERSHIP_HAS_FAILED;
        if (_i / 2 == 1)
                peer(2)->burst_failed_ms = t.now_ms;
        if (_i / 2 == 2)
                peer(2)->check_failed_ms = t.now_ms;
        tell(2);
        scope()->n_checks = _i == 7 ? 0 : 1;
        start_failing_check();
        run(CHECK_MS);
        EXPECT_EQ(t.seen.syns[has_alternative && _i != 7 ? 3 : 2], REFERENCE_SYNS);
        EXPECT_EQ(is_failing(), has_alternative || _i == 6);
        if (is_failing())
                fail_check();
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NOT_FORWARDING], has_alternative || _i == 6);
        EXPECT_EQ(failover_peer_has_failed(peer(0), t.now_ms), has_alternative || _i == 6);
}

TEST(owner_that_is_no_candidate_is_still_checked)
{
        start_as_standby(FOLLOWED);
        set_lists("n1,n2");
        forget();
        run(3000);
        ck_assert(t.seen.syns[0] > 0);
}

TEST(former_owner_that_is_no_candidate_is_not_checked)
{
        start_as_standby(FOLLOWED);
        fail_check();
        say(2, OWNERSHIP_OWNER, 5, 0);
        say(0, OWNERSHIP_CLAIMING, 5, 0);
        set_lists("n2,n1");
        run(10);
        forget();
        run(M_MS);
        EXPECT_EQ(t.seen.syns[0], 0);
}

TEST(third_nodes_take_turns_while_no_burst_proves_a_failure)
{
        t.no_pods[0] = true;
        start_as_standby("n0,n1,n2,n3");
        run(5 * M_MS);
        ck_assert(t.seen.syns[2] > 0 && t.seen.syns[3] > 0);
}

TEST(third_node_with_an_unknown_mac_address_never_has_its_turn, .rows = 4)
{
        memset(t.hosts[2].says.mac, 0, 6);
        start_as_standby("n0,n1,n2,n3");
        scope()->n_checks = _i;
        fail_burst();
        EXPECT_EQ(t.seen.syns[3], REFERENCE_SYNS);
}

TEST(node_is_not_compared_if_no_syn_can_be_sent_to_it)
{
        t.no_source[FAILOVER_CHECK_SYN] = true;
        t.hosts[0].says.flags = OWNERSHIP_PASSED;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = true;
        start_check();
        run(300);
        EXPECT_EQ(scope()->burst.evidence.this_node.passed, 0);
        t.hosts[0].no_pings = false;
        run(100);
        EXPECT_EQ(scope()->burst.round, 0);
        EXPECT_EQ(scope()->verdict, VERDICT_PASSED);
}

/* ---- Scopes ---- */

TEST(each_lan_and_family_is_checked_by_itself, .rows = 2)
{
        t.n_vips = 2;
        if (_i)
                t.links[1].lan = 2;
        else
                t.vips[1].ip = (struct ip){ IP_V6, { 0xfd } };
        start_as_standby(FOLLOWED);
        for (int i = 0; i < 5; i++) {
                forget();
                run(FAILOVER_CHECK_PERIOD_MS);
                EXPECT_EQ(t.seen.vip_syns[0], 1);
                EXPECT_EQ(t.seen.vip_syns[1], 1);
        }
}

TEST(last_scope_is_reused_only_if_it_is_not_in_use, .rows = 3)
{
        t.n_vips = SCOPES_MAX;
        for (unsigned v = 0; v <= SCOPES_MAX; v++)
                t.links[v].lan = v + 1;
        start_as_standby(FOLLOWED);
        if (_i == 0)
                t.n_vips++;
        else
                t.links[SCOPES_MAX - 1].lan = SCOPES_MAX + 1;
        if (_i == 1)
                peer(0)->scopes[SCOPES_MAX - 1].verdict = VERDICT_NO_PINGS;
        set_lists(FOLLOWED);
        run(10);
        EXPECT_EQ(peer(0)->scopes[SCOPES_MAX - 1].lan, SCOPES_MAX + (_i == 2));
}

TEST(no_scope_is_made_without_a_socket_or_with_the_check_off, .rows = 2)
{
        t.conf.forwarding = _i ? FAILOVER_FORWARDING_OFF : FAILOVER_FORWARDING_ACT;
        t.links[0].lan = _i ? LAN : 0;
        start_as_standby(FOLLOWED);
        ck_assert(!scope()->wanted);
}

TEST(check_goes_on_for_a_former_owner_only_during_a_burst_or_a_failure, .rows = 3)
{
        start_as_standby(FOLLOWED);
        if (_i == 1)
                start_failing_check();
        if (_i == 2)
                fail_check();
        t.hosts[2].no_forwarding = _i == 1;
        say(3, OWNERSHIP_OWNER, 5, 0);
        failover_on_links(t.fo);
        run(CHECK_MS);
        EXPECT_EQ(scope()->burst.round, 0);
        forget();
        run(2 * M_MS);
        EXPECT_EQ(t.seen.syns[0] > 0, _i == 2);
}

/* ---- Ending a check ---- */

TEST(burst_that_no_node_passes_is_repeated_less_often, .rows = 4)
{
        static const struct {
                bool answered, passes_elsewhere, pings;
                uint64_t period_ms;
        } rows[] = {
                { true, false, true, FAILOVER_CHECK_PERIOD_MS },
                { false, false, true, M_MS },
                { false, true, true, FAILOVER_CHECK_PERIOD_MS },
                { false, false, false, FAILOVER_CHECK_PERIOD_MS },
        };

        start_as_standby(FOLLOWED);
        peer(2)->burst_failed_ms = t.now_ms;
        vip()->answers = rows[_i].answered;
        t.hosts[2].no_forwarding = !rows[_i].passes_elsewhere;
        t.hosts[0].no_pings = !rows[_i].pings;
        start_failing_check();
        run(CHECK_MS);
        EXPECT_EQ(scope()->next_ms - scope()->burst.started_ms, rows[_i].period_ms);
        EXPECT_EQ(vip()->answers, rows[_i].passes_elsewhere);
}

TEST(node_has_left_the_lan_only_if_a_witness_answers_early_and_late, .rows = 5)
{
        const bool has_gateway = _i != 4;

        t.vips[0].tcp_port = 0;
        t.hosts[GATEWAY].no_pings = !has_gateway;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = true;
        t.hosts[GATEWAY].no_pings = _i == 1 || _i >= 3;
        start_check();
        run(660);
        t.hosts[GATEWAY].no_pings = _i >= 2;
        run(CHECK_MS - 660);
        EXPECT_EQ(scope()->verdict, _i == 0 || _i == 4 ? VERDICT_NO_PINGS : VERDICT_INCONCLUSIVE);
        EXPECT_EQ(t.seen.syns[2], 0);
}

TEST(node_that_is_back_on_the_lan_is_compared_at_once, .rows = 3)
{
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = _i != 2;
        fail_check();
        t.hosts[0].no_pings = _i == 1;
        scope()->n_checks = 0;
        run_check();
        EXPECT_EQ(t.seen.syns[2], _i == 0 ? REFERENCE_SYNS : 0);
        EXPECT_EQ(scope()->verdict, _i == 1 ? VERDICT_NO_PINGS : VERDICT_NO_FORWARDING);
}

TEST(burst_ends_early_only_if_the_node_seems_down, .rows = 4)
{
        t.conf.failover_ms = 3 * T_MS; /* The owner is not replaced meanwhile. */
        start_as_standby(FOLLOWED);
        run(M_MS);
        if (_i == 3)
                scope()->verdict = VERDICT_NO_FORWARDING;
        scope()->n_checks = 3;
        scope()->next_ms = t.now_ms + 1100;
        t.hosts[0].no_pings = _i != 1;
        if (_i != 2)
                fall_silent(0);
        t.hosts[0].no_forwarding = true;
        start_check();
        run(T_MS + 100);
        EXPECT_EQ(scope()->burst.round > 0, _i == 1 || _i == 2);
        EXPECT_EQ(t.seen.syns[2], _i == 1 || _i == 2 ? 6 : 4);
        if (_i % 3 == 0)
                EXPECT_EQ(scope()->verdict, _i ? VERDICT_NO_FORWARDING : VERDICT_NONE);
}

TEST(burst_for_a_vip_that_goes_away_proves_nothing, .rows = 5)
{
        const bool has_failed = _i == 1, in_last_wait = _i == 2 || _i == 4;

        t.n_vips = 2;
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        if (has_failed)
                fail_check();
        scope()->n_checks = 3;
        t.hosts[0].no_pings = _i == 4;
        scope()->first_cursor = 0;
        start_failing_check();
        run(in_last_wait ? 1100 : 200);
        t.n_vips = 0;
        if (_i == 3) /* The VIP stays, but n0 can no longer forward it. */
                t.hosts[0].says.fitness = FITNESS_NO_LINK;
        else
                set_lists(FOLLOWED);
        reply(2, t.seen.syn[2].token);
        run(_i == 3 ? 3 * GAP_MS : 150);
        EXPECT_EQ(scope()->burst.round, 0);
        EXPECT_EQ(scope()->verdict,
                has_failed             ? VERDICT_NO_FORWARDING
                        : _i == 4      ? VERDICT_NO_PINGS
                        : in_last_wait ? VERDICT_INCONCLUSIVE
                                       : VERDICT_NONE);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_NOT_FORWARDING], 0);
}

TEST(stall_ends_a_burst)
{
        start_as_standby(FOLLOWED);
        start_failing_check();
        run(1100);
        failover_on_stall(t.fo, t.now_ms);
        run(200);
        ck_assert(!is_failing());
}

TEST(node_has_not_left_the_lan_if_it_states_that_it_has_a_witness_too, .rows = 4)
{
        static const struct {
                bool has_gateway;
                uint16_t stated;
                bool fails;
        } rows[] = {
                { true, OWNERSHIP_HEARS_HOST, true },
                { true, OWNERSHIP_HEARS_HOST | OWNERSHIP_HEARS_GATEWAY, false },
                { false, 0, true },
                { false, OWNERSHIP_HEARS_HOST, false },
        };

        t.hosts[GATEWAY].no_pings = !rows[_i].has_gateway;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = true;
        t.hosts[0].says.flags = rows[_i].stated;
        start_failing_check();
        run(CHECK_MS);
        EXPECT_EQ(
                tell(0).flags, OWNERSHIP_YOURS | (rows[_i].fails ? OWNERSHIP_FAILED | OWNERSHIP_OFF_LAN : 0));
}

TEST(event_about_a_node_that_has_left_the_lan_names_the_vip_that_showed_it_first)
{
        t.n_vips = 2;
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        scope()->first_cursor = 1;
        scope()->n_checks = 3;
        t.hosts[0].no_pings = true;
        fail_check();
        ck_assert(ip_equal(&t.seen.event.ip, &t.vips[0].ip));
}

TEST(node_that_passes_again_causes_no_event)
{
        start_as_standby(FOLLOWED);
        fail_check();
        t.hosts[0].no_forwarding = false;
        run_check();
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS);
        EXPECT_EQ(t.seen.n_events, 0);
}

TEST(new_vip_does_not_end_a_verdict)
{
        start_as_standby(FOLLOWED);
        fail_check();
        t.n_vips = 2;
        set_lists(FOLLOWED);
        run(10);
        EXPECT_EQ(tell(0).flags, OWNERSHIP_YOURS | OWNERSHIP_FAILED);
}

TEST(burst_of_pings_says_nothing_about_the_service)
{
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = t.hosts[GATEWAY].no_pings = true;
        start_failing_check();
        run(CHECK_MS);
        EXPECT_EQ(scope()->verdict, VERDICT_INCONCLUSIVE);
        ck_assert(vip()->answers);
}

TEST(burst_that_another_node_passes_is_repeated_soon_even_if_its_vip_is_gone)
{
        t.n_vips = 2;
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        start_failing_check();
        run(1100);
        t.n_vips = 0;
        set_lists(FOLLOWED);
        forget();
        run(FAILOVER_CHECK_PERIOD_MS - 1100);
        EXPECT_EQ(t.seen.syns[0], 1);
}

/* ---- Replies ---- */

static const struct {
        const char *name;
        int from, offset;
        bool reset, passes;
        unsigned passed_elsewhere;
        bool shows_ping;
} replies[] = {
        { "SYN-ACK", 0, 0, false, true, 0, false },
        { "direct server return", 3, COMPARED + 1, false, true, 0, false },
        { "RST", 0, 0, true, false, 0, true },
        { "RST of another host", 3, 0, true, false, 0, false },
        { "SYN-ACK through the third node", 2, REFERENCE + 1, false, false, 1, false },
        { "RST of the third node", 2, REFERENCE + 1, true, false, 0, false },
        { "third node routes to the owner", 0, REFERENCE + 1, false, false, 0, false },
        { "ping", 0, PING, false, false, 0, true },
        { "unknown token", 0, PING + 32, false, false, 0, false },
};

TEST(reply_counts_by_its_token_and_its_sender, .rows = ARRAY_LEN(replies))
{
        uint32_t token;

        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = t.hosts[2].no_forwarding = true;
        token = start_failing_check();
        run(150);
        failover_on_check_reply(
                t.fo, t.hosts[replies[_i].from].mac, token + replies[_i].offset, replies[_i].reset, t.now_ms);
        ck_assert_msg((scope()->burst.round == 0) == replies[_i].passes, "%s", replies[_i].name);
        EXPECT_EQ(scope()->burst.evidence.third_node.passed, replies[_i].passed_elsewhere);
        EXPECT_EQ(scope()->burst.evidence.answers_pings, replies[_i].shows_ping);
}

TEST(syn_ack_shows_only_that_its_own_vip_answers, .rows = 2)
{
        uint32_t token;

        t.n_vips = 2;
        t.vips[0].comparable = false;
        t.no_pods[0] = t.no_pods[1] = true;
        start_as_standby(FOLLOWED);
        run(M_MS);
        scope()->first_cursor = 1;
        token = start_failing_check();
        run(150);
        reply(0, token + (_i ? COMPARED + 1 : 0));
        EXPECT_EQ(vip()[0].answers, !_i);
        EXPECT_EQ(vip()[1].answers, _i);
}

TEST(late_reply_counts_only_for_what_it_shows, .rows = 3)
{
        t.vips[0].tcp_port = _i == 0 ? 80 : 0;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = true;
        t.hosts[GATEWAY].no_pings = _i == 2;
        start_failing_check();
        run(CHECK_MS);
        reply(0, scope()->burst.token + (_i == 0 ? 1 : PING - COMPARED));
        EXPECT_EQ(scope()->verdict, _i == 2 ? VERDICT_INCONCLUSIVE : VERDICT_PASSED);
}

TEST(no_reply_counts_before_the_first_check)
{
        start_as_owner("n1,n0");
        EXPECT_EQ(failover_forwarding_compare(t.fo, vip(), peer(0), t.now_ms), VERDICT_NONE);
        reply(0, 1);
        EXPECT_EQ(scope()->verdict, VERDICT_NONE);
}

/* ---- Checks for a failback ---- */

static void start_failback_to_n0(const char *lists)
{
        start_as_owner("n1,n2 n2,n1");
        run(M_MS);
        set_lists(lists);
        run(10);
}

TEST(failback_needs_a_node_that_passes_or_that_cannot_be_tested, .rows = 5)
{
        t.hosts[0].no_forwarding = _i > 0;
        t.hosts[0].says.flags = _i == 1 || _i == 2 ? OWNERSHIP_PASSED : 0;
        t.hosts[2].no_forwarding = _i >= 2;
        t.vips[0].comparable = _i != 2;
        t.conf.forwarding = _i == 4 ? FAILOVER_FORWARDING_WARN : FAILOVER_FORWARDING_ACT;
        start_failback_to_n0(FOLLOWED);
        EXPECT_EQ(state() == FAILOVER_YIELDING, _i == 0 || _i == 4);
        run(CHECK_MS);
        EXPECT_EQ(state() == FAILOVER_YIELDING, _i == 0 || _i >= 3);
}

TEST(syn_ack_from_another_host_counts_only_for_the_tested_nodes_vip, .rows = 4)
{
        const bool own_vip = _i == 0, from_peer = _i == 2, peers_vip = _i == 3;

        t.hosts[0].no_forwarding = true;
        start_failback_to_n0(FOLLOWED " n0,n2,n1");
        scope()->burst.round = 0;
        scope()->first_cursor = own_vip;
        scope()->next_ms = t.now_ms;
        vip()[1].owner = peer(peers_vip ? 0 : 2);
        failover_forwarding_tick(t.fo, peer(0), t.now_ms);
        reply(from_peer ? 0 : 3, t.seen.syn[0].token);
        EXPECT_EQ(scope()->verdict == VERDICT_PASSED, from_peer || peers_vip);
}

TEST(verdict_decides_a_failback_only_if_it_is_recent_and_was_made_for_one, .rows = 4)
{
        start_as_standby(FOLLOWED);
        if (_i == 3)
                fail_check();
        else
                run_check();
        if (_i == 1 || _i == 2)
                scope()->verdict_ms = t.now_ms - (_i == 1 ? 10 : M_MS);
        EXPECT_EQ(failover_forwarding_compare(t.fo, vip(), peer(0), t.now_ms),
                _i == 1 ? VERDICT_PASSED
                        : _i == 3 ? VERDICT_NO_FORWARDING
                                  : VERDICT_NONE);
        forget();
        run(1);
        EXPECT_EQ(t.seen.syns[0], _i % 2 == 0);
}

TEST(failback_does_not_hurry_a_running_burst)
{
        start_as_standby(FOLLOWED);
        start_failing_check();
        EXPECT_EQ(failover_forwarding_compare(t.fo, vip(), peer(0), t.now_ms), VERDICT_NONE);
        run(100);
        EXPECT_EQ(t.seen.syns[0], 1);
}

TEST(second_syn_ack_does_not_renew_a_verdict)
{
        uint64_t verdict_ms;

        start_failback_to_n0(FOLLOWED);
        verdict_ms = scope()->verdict_ms;
        run(100);
        reply(0, t.seen.syn[0].token);
        EXPECT_EQ(scope()->verdict_ms, verdict_ms);
}

static enum failover_verdict compare(void)
{
        return failover_forwarding_compare(t.fo, vip(), peer(0), t.now_ms);
}

/* No SYN passes through any node. In the last row n0 seems to be off the LAN at first. */
TEST(failback_does_not_wait_for_the_end_of_a_burst, .rows = 3)
{
        static const struct {
                uint32_t failover_ms;
                uint64_t first_ping_ms, moves_ms;
        } rows[] = {
                { T_MS, 0, 630 },
                { 6 * T_MS, 0, 1600 },
                { T_MS, 800, 875 },
        };

        t.conf.failover_ms = rows[_i].failover_ms;
        t.no_pods[0] = true;
        t.hosts[0].no_pings = rows[_i].first_ping_ms > 0;
        start_failback_to_n0(FOLLOWED);
        run(rows[_i].first_ping_ms);
        t.hosts[0].no_pings = false;
        EXPECT_NEAR(rows[_i].first_ping_ms + run_until(FAILOVER_YIELDING, M_MS), rows[_i].moves_ms, 15);
}

TEST(failback_without_a_tcp_port_needs_a_node_that_is_on_the_lan)
{
        t.vips[0].tcp_port = 0;
        t.hosts[0].no_pings = true;
        start_failback_to_n0(FOLLOWED);
        EXPECT_EQ(run_until(FAILOVER_YIELDING, M_MS), M_MS);
        t.hosts[0].no_pings = false;
        ck_assert(run_until(FAILOVER_YIELDING, M_MS) <= FAILOVER_CHECK_PERIOD_MS);
}

TEST(missed_syn_ends_a_verdict_for_a_failback)
{
        start_as_standby("n1,n0,n2");
        EXPECT_EQ(compare(), VERDICT_PASSED);
        start_failing_check();
        run(200);
        EXPECT_EQ(compare(), VERDICT_NONE);
}

TEST(running_burst_of_syns_also_decides_a_failback)
{
        start_as_standby(FOLLOWED);
        start_failing_check();
        run(700);
        EXPECT_EQ(compare(), VERDICT_NONE);
        run(GAP_MS + 1);
        EXPECT_EQ(compare(), VERDICT_INCONCLUSIVE);
}

TEST(check_that_has_ended_or_only_pings_does_not_decide_a_failback, .rows = 2)
{
        const bool has_ended = _i;
        uint32_t token;

        t.vips[0].comparable = has_ended;
        start_as_standby(FOLLOWED);
        t.hosts[0].no_pings = !has_ended;
        t.no_pods[0] = true;
        token = start_failing_check();
        run(has_ended ? CHECK_MS : 200);
        EXPECT_EQ(compare(), VERDICT_NONE);
        reply(0, token + (has_ended ? 0 : PING));
        EXPECT_EQ(scope()->verdict, VERDICT_PASSED);
        EXPECT_EQ(compare(), VERDICT_NONE);
}

TEST(comparison_for_a_failback_does_not_lift_a_failure)
{
        start_as_standby("n1,n0,n2");
        fail_check();
        for (int ms = 0; ms < 2 * M_MS; ms += 100) {
                run(100);
                EXPECT_EQ(compare(), VERDICT_NO_FORWARDING);
        }
}

TEST(early_verdict_that_repeats_the_last_one_is_acted_on_at_once)
{
        t.no_pods[0] = true;
        start_failback_to_n0(FOLLOWED);
        scope()->verdict = VERDICT_INCONCLUSIVE;
        run(600);
        t.hosts[0].silent = true; /* No reply makes n1 look at the VIP again. */
        ck_assert(run_until(FAILOVER_YIELDING, M_MS) < GAP_MS);
}

static unsigned count_bursts(uint64_t ms)
{
        forget();
        run(ms);
        return (t.seen.syns[2] + REFERENCE_SYNS / 2) / REFERENCE_SYNS;
}

/* On a node that has just returned, kube-proxy or the Pods may still be starting. */
TEST(burst_that_no_node_passes_is_repeated_often_early_in_each_failback)
{
        t.no_pods[0] = true;
        start_as_standby("n0,n2,n1");
        for (int failback = 0; failback < 2; failback++) {
                set_lists("n1,n0,n2");
                EXPECT_EQ(count_bursts(6 * FAILOVER_CHECK_PERIOD_MS), 6);
                run(M_MS);
                EXPECT_EQ(count_bursts(2 * M_MS), 2);
                set_lists("n0,n2,n1");
                run(3 * M_MS);
        }
}

TEST(peers_hear_at_once_that_a_comparison_has_ended_the_failback_delay)
{
        t.conf.failback_ms = 30000;
        start_as_standby("n1,n0,n2");
        t.hosts[0].says.flags = OWNERSHIP_PASSED;
        start_failing_check();
        run(600);
        EXPECT_EQ(tell(2).flags, OWNERSHIP_HELD);
        t.hosts[0].silent = true; /* No reply makes n1 look at the VIP again. */
        forget();
        run(GAP_MS + 5);
        EXPECT_EQ(t.seen.requests[2], 1);
        EXPECT_EQ(t.seen.message[2].entries[0].flags, 0);

        t.hosts[0].silent = false;
        forget();
        run(200);
        ck_assert(t.seen.ticks < 50);
}

/* ---- SYNs that a peer sends through this node, and the reverse ---- */

TEST(peer_is_asked_for_syns_only_early_in_a_burst_and_for_its_vip)
{
        t.n_vips = 2;
        t.vips[1].comparable = false;
        start_as_standby(FOLLOWED);
        start_failing_check();
        run(200);
        EXPECT_EQ(failover_forwarding_flags(t.fo, vip(), peer(0)), OWNERSHIP_TEST_ME);
        EXPECT_EQ(failover_forwarding_flags(t.fo, vip() + 1, peer(0)), 0);
        run(700);
        EXPECT_EQ(failover_forwarding_flags(t.fo, vip(), peer(0)), 0);
        EXPECT_EQ(scope()->burst.evidence.this_node.passed, 0);
        say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_PASSED);
        EXPECT_EQ(scope()->burst.evidence.this_node.passed, 1);
        reply(0, t.seen.syn[0].token);
        EXPECT_EQ(say(0, OWNERSHIP_OWNER, 3, OWNERSHIP_PASSED).flags, OWNERSHIP_YOURS);
        EXPECT_EQ(scope()->burst.evidence.this_node.passed, 1);
}

TEST(each_syn_ack_of_the_asking_peer_is_reported_once, .rows = 4)
{
        start_as_owner("n1,n0,n2");
        t.hosts[0].no_forwarding = true;
        EXPECT_EQ(say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME).flags, 0);
        EXPECT_EQ(t.seen.syns[0], 1);
        if (_i == 1)
                reset_from(0, t.seen.syn[0].token);
        else
                reply(_i == 2 ? 2 : 0, t.seen.syn[0].token + (_i == 3));
        EXPECT_EQ(say(0, OWNERSHIP_STANDBY, 3, 0).flags, _i == 0 ? OWNERSHIP_PASSED : 0);
        EXPECT_EQ(say(0, OWNERSHIP_STANDBY, 3, 0).flags, 0);
        EXPECT_EQ(t.seen.syns[0], 1);
}

TEST(node_that_fails_while_its_peer_passes_says_so, .rows = 5)
{
        t.vips[0].comparable = _i != 1;
        start_as_owner("n1,n0,n2");
        t.hosts[0].no_forwarding = _i == 2;
        for (int i = 0; i < REFERENCE_SYNS - (_i == 3); i++) {
                say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
                run(_i == 4 && i == 8 ? 1000 : GAP_MS);
        }

        EXPECT_EQ(t.fo->self->burst_failed_ms != 0, _i <= 2);
        say(0, OWNERSHIP_STANDBY, 3, 0);
        EXPECT_EQ(t.seen.message[0].flags, _i == 0 ? OWNERSHIP_HAS_FAILED : 0);
}

TEST(tests_for_several_vips_are_kept_apart_and_the_oldest_gives_way)
{
        t.n_vips = SCOPES_MAX + 1;
        start_as_owner("n1,n0,n2");
        t.hosts[0].says.flags = OWNERSHIP_TEST_ME;
        for (size_t i = 0; i <= SCOPES_MAX + 1; i++) {
                struct ownership_message m = request_from(0);

                m.entries[0].ip = t.vips[i < SCOPES_MAX ? i : (i - SCOPES_MAX) * SCOPES_MAX].ip;
                deliver(0, &m, true);
                run(i == SCOPES_MAX - 1 ? 1000 : 2);
        }

        for (size_t v = 0; v <= SCOPES_MAX; v++)
                EXPECT_EQ(failover_forwarding_flags(t.fo, vip() + v, peer(0)) & OWNERSHIP_PASSED,
                        v == 1 ? 0 : OWNERSHIP_PASSED);
}

TEST(later_burst_for_the_same_vip_reuses_its_entry)
{
        start_as_owner("n1,n0,n2");
        t.hosts[0].no_forwarding = true;
        say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
        run(1000);
        say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
        reply(0, t.seen.syn[0].token);
        EXPECT_EQ(say(0, OWNERSHIP_STANDBY, 3, 0).flags, OWNERSHIP_PASSED);
}

TEST(tested_node_states_its_witnesses_only_during_the_burst, .rows = 2)
{
        const bool has_gateway = _i;

        t.hosts[GATEWAY].no_pings = !has_gateway;
        t.hosts[0].no_forwarding = true;
        start_as_owner("n1,n0,n2");
        say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
        run(GAP_MS);
        EXPECT_EQ(say(0, OWNERSHIP_STANDBY, 3, 0).flags,
                OWNERSHIP_HEARS_HOST | (has_gateway ? OWNERSHIP_HEARS_GATEWAY : 0));
        run(200);
        EXPECT_EQ(tell(0).flags, 0);
}

TEST(tested_node_asks_its_witnesses_only_while_no_syn_passes_through_the_peer, .rows = 2)
{
        const bool passes = _i;

        t.hosts[0].no_forwarding = !passes;
        start_as_owner("n1,n0,n2");
        for (int i = 0; i < REFERENCE_SYNS; i++) {
                say(0, OWNERSHIP_STANDBY, 3, OWNERSHIP_TEST_ME);
                run(GAP_MS);
        }

        EXPECT_EQ(t.seen.checks[FAILOVER_CHECK_WITNESSES], passes ? 1 : 4);
}

/* ---- VIPs that cannot be checked ---- */

static size_t count_unchecked(void)
{
        struct ip ips[2];

        return failover_get_unchecked(t.fo, ips, 2);
}

TEST(vip_is_reported_as_unchecked_after_three_unanswered_checks, .rows = 3)
{
        t.no_pods[0] = _i == 0;
        t.vips[0].tcp_port = _i == 2 ? 0 : 80;
        t.vips[0].comparable = false;
        t.hosts[0].says.role = OWNERSHIP_OWNER;
        start(FOLLOWED);
        run(200);
        for (int check = 2; check <= 260; check++) {
                start_check();
                EXPECT_EQ(count_unchecked(), _i == 0 && check >= 3);
                if (_i != 2)
                        EXPECT_EQ(failover_status_changed(t.fo), _i == 0 && check == 3);
                run(200);
                if (_i != 2)
                        ck_assert(!failover_status_changed(t.fo));
                if (_i > 0 && check == 4)
                        break;
        }
}

TEST(unchecked_vip_leaves_the_report, .rows = 3)
{
        t.no_pods[0] = true;
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        t.no_pods[0] = _i != 0;
        set_lists(_i == 0 ? FOLLOWED : _i == 1 ? "" : "n0,n2,n1");
        run(FAILOVER_CHECK_PERIOD_MS);
        EXPECT_EQ(count_unchecked(), 0);
        if (_i < 2)
                ck_assert(failover_status_changed(t.fo));
}

TEST(first_answer_or_removal_of_a_checked_vip_changes_no_report, .rows = 3)
{
        t.hosts[0].says.role = OWNERSHIP_OWNER;
        t.no_pods[0] = _i == 2;
        start(FOLLOWED);
        run(_i == 1 ? M_MS : 100);
        if (_i > 0)
                set_lists("");
        ck_assert(!failover_status_changed(t.fo));
}

TEST(unchecked_vip_leaves_the_report_when_this_node_takes_it_over)
{
        t.no_pods[0] = true;
        t.vips[0].comparable = false;
        start_as_standby(FOLLOWED);
        EXPECT_EQ(count_unchecked(), 1);
        power_off(0);
        run_until(FAILOVER_ACTIVE, 2000);
        EXPECT_EQ(count_unchecked(), 0);
}

/* ---- Peers on another LAN ---- */

TEST(standby_off_the_subnet_does_not_check_an_owner_on_it, .rows = 2)
{
        t.links[0].fitness = FITNESS_OFF_SUBNET;
        t.hosts[0].says.fitness = _i ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        start_as_standby("n0,n1");
        run(M_MS);
        EXPECT_EQ(t.seen.syns[0] > 0, _i);
}

TEST(verdict_ends_when_the_peer_moves_to_another_interface, .rows = 3)
{
        start_as_standby("n0,n1,n2");
        t.hosts[0].no_forwarding = true;
        run(NOT_FORWARDING_MS);
        ck_assert(tell(0).flags & OWNERSHIP_FAILED);
        if (_i == 1)
                t.hosts[0].says.mac[4]++;
        if (_i == 2) /* It has no interface at all. */
                memset(t.hosts[0].says.mac, 0, 6);
        EXPECT_EQ(!(tell(0).flags & OWNERSHIP_FAILED), _i == 1);
        EXPECT_EQ(!peer(0)->scopes[0].pinged, _i == 1);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
