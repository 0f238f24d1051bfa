/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a VIP moves sooner, or stays longer, than with MetalLB only on proof. */
#include "test/lib/speaker/failover_dual_stack.h"
#include "test/lib/unit.h"

constexpr int M_MS = FAILOVER_METALLB_MS;

static void set_forwarding(size_t i, bool on)
{
        w.nodes[i].no_forwarding[0] = w.nodes[i].no_forwarding[1] = !on;
}

/* The VIPs are still with n0 just before M, and have moved to n1 just after it. */
static void expect_move_at_m(void)
{
        failover_fixture_run(&w, M_MS - 100);
        ck_assert_int_eq(w.moves[0], 0);
        failover_fixture_run(&w, 400);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(w.nodes[1].moved[FAILOVER_MOVE_SPEAKER_DOWN], 2);
}

/* ---- Speaker away ---- */

TEST(sigterm_without_a_deleted_pod_hands_over_at_once)
{
        start_three();
        w.nodes[0].keeps_pod = true;
        failover_fixture_leave(&w, 0);
        failover_fixture_run(&w, 10);
        expect_one_move(1, FAILOVER_MOVE_SHUTDOWN, 0);
}

TEST(silent_speaker_without_proof_is_replaced_after_m, .rows = 4)
{
        start_three();
        w.nodes[0].no_kubelet = _i == 1;
        w.nodes[1].no_api = w.nodes[2].no_api = _i == 2;
        w.nodes[0].draining = _i == 3;
        failover_fixture_set_all(&w, BOTH);
        if (_i == 0)
                failover_fixture_stop(&w, 0, true);
        else
                failover_fixture_crash(&w, 0);
        if (_i == 2)
                failover_fixture_run(&w, FAILOVER_NO_API_WAIT_MS);
        expect_move_at_m();
}

TEST(only_a_higher_restart_count_of_the_same_pod_is_proof, .rows = 2)
{
        const bool same_pod = _i;

        start_three();
        w.nodes[0].pod.restart_count = 7;
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, 2000);
        w.nodes[0].pod.restart_count++;
        w.nodes[0].pod.uid += !same_pod;
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(w.moves[0], !same_pod);
}

TEST(earlier_restart_is_no_proof)
{
        start_three();
        failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, 2000);
        w.nodes[0].pod.restart_count++;
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 3000);
        failover_fixture_stop(&w, 0, true);
        expect_move_at_m();
}

TEST(pod_is_read_only_until_it_proves_a_restart)
{
        start_three();
        failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, 30000);
        ck_assert_int_eq(w.nodes[1].pod_reads, 1);
        ck_assert_int_eq(w.moves[0], 0);
}

TEST(cordon_ends_the_restart_grace)
{
        start_three();
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 10000);
        w.nodes[0].draining = true;
        failover_fixture_set_all(&w, BOTH);
        failover_fixture_run(&w, 10);
        expect_one_move(1, FAILOVER_MOVE_SHUTDOWN, 0);
}

TEST(second_standby_proxies_if_the_first_lacks_the_lan, .rows = 4)
{
        failover_fixture_init(&w, 3, BOTH);
        w.nodes[1].lan = _i % 2 ? 2 : 1;
        start();
        w.nodes[1].lan = 2;
        if (_i / 2)
                failover_fixture_crash(&w, 0);
        else
                failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 30000);
        ck_assert_int_eq(failover_fixture_request(&w, 2, true), 0);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_no_move(_i / 2 ? 999 : 49);
        ck_assert_int_eq(w.nodes[1].announced, 0);
}

static void start_without_pings(void)
{
        failover_fixture_init(&w, 3, BOTH);
        w.udp_only = w.nodes[0].no_pings = true;
        start();
}

TEST(owner_hands_over_if_no_standby_reaches_it)
{
        start_without_pings();
        failover_fixture_terminate(&w, 0);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_SHUTDOWN, 0);
        ck_assert_int_eq(w.silent_ms[0], 0);
}

TEST(node_that_never_answered_pings_is_not_declared_down)
{
        start_without_pings();
        failover_fixture_crash(&w, 0);
        expect_move_at_m();
}

static const struct {
        const char *name;
        bool ambiguous, asked_on_lan, asked_elsewhere, stays;
} coverage[] = {
        { "one interface", false, false, false, true },
        { "clients may be elsewhere", true, false, false, false },
        { "clients are on the VIP's interface", true, true, false, true },
        { "clients are on both interfaces", true, true, true, false },
        { "clients are unexpectedly elsewhere", false, false, true, false },
};

TEST(vip_stays_only_if_a_proxy_covers_its_clients, .rows = 2 * ARRAY_LEN(coverage))
{
        const size_t row = _i / 2;
        const bool crashes = _i % 2;

        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.nodes[0].ambiguous = coverage[row].ambiguous;
        start();
        if (coverage[row].asked_on_lan)
                ck_assert_int_eq(failover_fixture_request(&w, 0, true), 0);
        if (coverage[row].asked_elsewhere)
                ck_assert_int_eq(failover_fixture_request(&w, 0, false), 0);
        failover_fixture_run(&w, 100);
        if (crashes)
                failover_fixture_crash(&w, 0);
        else
                failover_fixture_leave(&w, 0);
        failover_fixture_run(&w, crashes ? M_MS + 300 : 10);
        ck_assert_msg(w.moves[0] == !coverage[row].stays, "%s", coverage[row].name);
}

/* With maxUnavailable: 2, each standby is replaced while the owner's speaker is still away. */
TEST(restarted_standby_learns_the_absent_owner, .rows = 2)
{
        start_three();
        if (_i)
                failover_fixture_crash(&w, 0);
        else
                failover_fixture_terminate(&w, 0);
        failover_fixture_terminate(&w, 1);
        failover_fixture_run(&w, 3000);
        w.nodes[1].no_api = true;
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_terminate(&w, 2);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_request(&w, 1, true), 0);
        w.nodes[1].no_api = false;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 2);
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(999);
}

static const struct {
        uint64_t overlap_ms; /* For this long, the new speaker receives the last messages of the owner's. */
        bool returns; /* The owner's speaker. */
} OVERLAPS[] = { { 0, true }, { 50, true }, { 500, true }, { 500, false } };

/* n1 starts after n0 has left memberlist, so it never learns that n0 was a member. */
TEST(standby_that_starts_while_the_owner_exits_waits_for_the_restart_grace, .rows = ARRAY_LEN(OVERLAPS))
{
        start_three();
        failover_fixture_terminate(&w, 1);
        failover_fixture_run(&w, 2000);
        failover_fixture_leave(&w, 0);
        failover_fixture_run(&w, 20);
        failover_fixture_send_leave(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, OVERLAPS[_i].overlap_ms);
        failover_fixture_crash(&w, 0);
        failover_fixture_run(&w, w.conf.restart_grace_ms - 2000);
        ck_assert_int_eq(w.moves[0], 0);
        ck_assert_int_eq(failover_fixture_request(&w, 1, true), 0);
        if (OVERLAPS[_i].returns)
                failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 4000);
        if (OVERLAPS[_i].returns)
                expect_no_move(999);
        else
                expect_one_move(1, FAILOVER_MOVE_SPEAKER_DOWN, 0);
}

/* ---- Witness ---- */

static void cut_off_standbys(bool cut)
{
        for (size_t i = 1; i < 3; i++) {
                w.nodes[i].lan = w.nodes[i].gossip_partition = cut ? 2 : 1;
                w.nodes[i].no_api = cut;
        }
}

TEST(side_without_the_gateway_loses_and_reports_no_move, .rows = 2)
{
        start_three();
        cut_off_standbys(true);
        failover_fixture_run(&w, _i ? 20000 : 4000);
        ck_assert(failover_fixture_answers(&w, 1, A));
        ck_assert_int_eq(failover_may_announce(w.nodes[1].failover, 0, w.now_ms), _i);
        ck_assert_int_eq(failover_should_reply(w.nodes[1].failover, 0, (const uint8_t[6]){ 4, 4 }), _i);
        cut_off_standbys(false);
        failover_fixture_run(&w, 2 * DELAY_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 0);
        ck_assert_int_eq(w.moves[0], 0);
}

TEST(move_without_the_gateway_is_reported_when_it_returns, .rows = 2)
{
        const bool has_witness = _i;

        failover_fixture_init(&w, has_witness ? 3 : 2, has_witness ? A "=n0,n1,n2" : A "=n0,n1");
        start();
        w.gateway_lan = 0;
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_fixture_move_events(&w, FAILOVER_MOVE_NONE), 0);
        w.nodes[1].reannounced = 0;
        w.gateway_lan = 1;
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_NODE_DOWN, has_witness ? 999 : 6000);
        ck_assert_int_eq(w.nodes[1].reannounced, 1);
}

/* ---- Fitness favors the owner ---- */

TEST(short_loss_of_carrier_or_address_moves_nothing, .rows = 2)
{
        start_three();
        for (int i = 0; i < 3; i++) {
                w.nodes[0].other_subnet = _i;
                failover_fixture_set_link(&w, 0, _i);
                failover_fixture_run(&w, FAILOVER_TIME_MS - 100);
                w.nodes[0].other_subnet = false;
                failover_fixture_set_link(&w, 0, true);
                failover_fixture_run(&w, 1000);
        }
        expect_no_move(3 * FAILOVER_TIME_MS);
}

TEST(ports_that_return_one_by_one_move_nothing, .rows = 2)
{
        failover_fixture_init(&w, 3, BOTH);
        if (_i)
                start();
        else
                failover_fixture_start_all(&w, 10000);
        for (size_t i = 0; i < 3; i++)
                failover_fixture_set_link(&w, i, false);
        failover_fixture_run(&w, 20000);
        for (size_t i = 3; i-- > 0;) {
                failover_fixture_set_link(&w, i, true);
                failover_fixture_run(&w, 2000);
        }
        failover_fixture_run(&w, 2 * DELAY_MS);
        expect_no_move(25000);
}

/* The only Pod of a Service with the policy Local is replaced on n1. The owner's watch lags, or it has no API server. */
TEST(owner_without_the_api_server_yields_to_an_unlisted_node, .rows = 2)
{
        failover_fixture_init(&w, 3, A "=n0");
        start();
        w.nodes[0].no_api = _i;
        failover_fixture_set_candidates(&w, 1, A "=n1");
        failover_fixture_set_candidates(&w, 2, A "=n1");
        failover_fixture_run(&w, 900);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_int_eq(w.nodes[1].moved[FAILOVER_MOVE_CUT_OFF], 1);
        failover_fixture_run(&w, 60000); /* The node with the older list does not take the VIP back. */
        ck_assert_int_eq(w.moves[0], 1);
}

/* ---- Not forwarding, and failback ---- */

TEST(service_that_nodes_treat_differently_fails_no_node)
{
        failover_fixture_init(&w, 3, BOTH);
        w.not_comparable = true;
        start();
        set_forwarding(0, false);
        failover_fixture_run(&w, 60000);
        expect_no_move(0);
        ck_assert_int_eq(w.nodes[1].forwarding_warnings, 0);
}

TEST(changing_endpoints_fail_no_node)
{
        start_three();
        set_forwarding(0, false);
        for (w.endpoints_digest = 1; w.endpoints_digest < 10; w.endpoints_digest++) {
                failover_fixture_set_all(&w, BOTH);
                failover_fixture_run(&w, M_MS - 100);
        }
        expect_no_move(0);
        failover_fixture_run(&w, NOT_FORWARDING_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
}

TEST(rst_does_not_pass_the_check)
{
        start_three();
        w.nodes[0].resets = true;
        set_forwarding(0, false);
        failover_fixture_run(&w, 10000);
        expect_one_move(1, FAILOVER_MOVE_NOT_FORWARDING, NOT_FORWARDING_MS);
}

TEST(node_that_never_forwarded_fails_the_check)
{
        failover_fixture_init(&w, 3, BOTH);
        set_forwarding(1, false);
        start();
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 20000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 2);
        ck_assert_uint_lt(w.outage_ms[0], NOT_FORWARDING_MS);
}

/* Whichever node owns the VIP drops all SYNs, as when its conntrack table is full. */
TEST(fault_that_follows_the_load_moves_the_vip_a_few_times_only, .rows = 3)
{
        static const uint32_t failbacks_ms[] = { 0, DELAY_MS, FAILOVER_NO_FAILBACK };

        failover_fixture_init(&w, 3, A "=n0,n1,n2");
        w.conf.failback_ms = failbacks_ms[_i];
        failover_fixture_start_all(&w, 10000);
        for (int i = 0; i < 3000; i++) {
                for (size_t k = 0; k < 3; k++)
                        set_forwarding(k, !failover_fixture_answers(&w, k, A));
                failover_fixture_run(&w, 100);
        }
        ck_assert_int_le(w.moves[0], 4);
}

TEST(failure_ends_when_no_other_node_passes_either)
{
        struct failover_fitness_entry unfit[2];

        start_three();
        set_forwarding(0, false);
        failover_fixture_run(&w, 60000);
        ck_assert_int_eq(failover_get_unfit(w.nodes[0].failover, unfit, 2), 2);
        w.dead_pods_percent = 100;
        failover_fixture_run(&w, 10000);
        ck_assert_int_eq(failover_get_unfit(w.nodes[0].failover, unfit, 2), 0);
}

/* The Service cannot fail a node, but it can tell which of two nodes serves it. */
TEST(any_service_corrects_the_failback_delay, .rows = 2)
{
        const bool works_on_returned_node = _i;

        failover_fixture_init(&w, 3, BOTH);
        w.not_comparable = true;
        start();
        failover_fixture_kill(&w, 0);
        failover_fixture_run(&w, 10000);
        set_forwarding(works_on_returned_node ? 1 : 0, false);
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, works_on_returned_node ? 3000 : 4 * DELAY_MS);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), !works_on_returned_node);
        ck_assert_int_eq(w.nodes[0].forwarding_warnings + w.nodes[1].forwarding_warnings, 0);
}

/* ---- First use ---- */

TEST(vip_without_endpoints_is_probed_but_not_announced, .rows = 4)
{
        struct failover_blocked_vip blocked;

        failover_fixture_init(&w, 1, A "=");
        w.partial = _i / 2;
        w.probe_only = true;
        w.foreign_ip = _i % 2 ? A : nullptr;
        failover_fixture_start_all(&w, 500);
        ck_assert_int_eq(failover_get_blocked(w.nodes[0].failover, &blocked, 1), _i % 2);
        ck_assert(_i % 2 == 0 || blocked.first_use);
        w.foreign_ip = nullptr;
        failover_fixture_run(&w, 5000);
        w.n_probes = 0;
        failover_fixture_run(&w, 5000);
        ck_assert_int_eq(w.nodes[0].announced + w.n_probes, 0);
        w.probe_only = false;
        failover_fixture_set_all(&w, A "=n0");
        failover_fixture_run(&w, 500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
}

/* The lookup of the MAC address is instant in case 0. */
TEST(node_without_a_speaker_is_no_foreign_host, .rows = 2)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.foreign_ip = A;
        w.foreign_node_ms = w.now_ms + (_i ? FAILOVER_PROBE_GAP_MS : 0);
        failover_fixture_start_all(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_int_eq(w.nodes[0].conflicts, 0);
        ck_assert_int_eq(w.nodes[0].node_warnings, 1);
}

UNIT_MAIN(.timeout_s = 60, .teardown = teardown);
