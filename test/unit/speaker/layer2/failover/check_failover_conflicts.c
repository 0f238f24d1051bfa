/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the failover state machine when a foreign host, or a speaker with an unknown MAC address, uses a
 * VIP. */
#include "speaker/layer2/failover/failover.h"
#include "test/lib/speaker/failover_test.h"
#include "test/lib/unit.h"

#define B "10.0.0.2"

static const struct {
        const char *what;
        enum failover_policy policy;
        bool while_owning;
        int owner; /* the expected owner after ten seconds; -1: none */
} conflict_cases[] = {
        { "defend, first use", FAILOVER_POLICY_DEFEND, false, -1 },
        { "yield, first use", FAILOVER_POLICY_YIELD, false, -1 },
        { "warn, first use", FAILOVER_POLICY_WARN, false, 0 },
        { "defend, owning", FAILOVER_POLICY_DEFEND, true, 0 },
        { "yield, owning", FAILOVER_POLICY_YIELD, true, -1 },
        { "warn, owning", FAILOVER_POLICY_WARN, true, 0 },
};

TEST(foreign_host_is_handled_by_policy, .rows = ARRAY_LEN(conflict_cases))
{
        static const uint8_t mac[6] = { 0xde, 0xad, 0, 0, 0, 1 };
        bool is_blocked = conflict_cases[_i].owner < 0;
        struct failover_blocked_vip blocked;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.policy = conflict_cases[_i].policy;
        if (!conflict_cases[_i].while_owning)
                w.foreign_ip = A;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        w.foreign_ip = A;
        if (conflict_cases[_i].while_owning)
                failover_fixture_claim(&w, 0, mac);
        failover_fixture_run(&w, 10000);
        ck_assert_msg(failover_fixture_owner(&w, A, 1) == conflict_cases[_i].owner, "%s: %d",
                conflict_cases[_i].what, failover_fixture_owner(&w, A, 1));
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert_msg(w.nodes[0].conflicts_while_active == !is_blocked, "%s: what is said of it",
                conflict_cases[_i].what);
        ck_assert_uint_eq(failover_get_blocked(w.nodes[0].failover, &blocked, 1), is_blocked);
        ck_assert(!is_blocked || (blocked.foreign && !blocked.node && w.now_ms - blocked.since_ms > 5000));
        ck_assert(failover_status_changed(w.nodes[0].failover) || !is_blocked);
        w.foreign_ip = nullptr; /* the foreign host releases the address */
        failover_fixture_run(&w, 10000);
        ck_assert(failover_status_changed(w.nodes[0].failover) == is_blocked);
        ck_assert_uint_eq(failover_get_blocked(w.nodes[0].failover, &blocked, 1), 0);
        ck_assert_msg(failover_fixture_owner(&w, A, 1) == 0, "%s: freed", conflict_cases[_i].what);
}

/* Only the first candidate hears the foreign host, and is blocked. The block ends when another node takes
 * the VIP, or when the VIP is withdrawn. */
TEST(blocked_vip_is_reassigned, .rows = 2)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.nodes[0].lan = w.foreign_lan = 2;
        w.foreign_ip = A;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 5000);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert_uint_eq(w.nodes[0].reassigned, 0);
        if (_i == 0) {
                failover_fixture_set_link(&w, 0, false);
                failover_fixture_run(&w, 5000);
                ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        } else {
                failover_fixture_set_candidates(&w, 0, B "=n1");
        }
        ck_assert_uint_eq(w.nodes[0].reassigned, 1);
}

/* The owner stalls briefly. Its standby is down, so it probes, and the foreign host replies. */
static const struct {
        const char *what;
        enum failover_policy policy;
        bool seen_before; /* the foreign host was already seen before the stall */
        int owner;
} stall_cases[] = {
        { "defend, met before", FAILOVER_POLICY_DEFEND, true, 0 },
        { "defend, new", FAILOVER_POLICY_DEFEND, false, -1 }, /* it may be an unknown peer */
        { "yield, new", FAILOVER_POLICY_YIELD, false, -1 },
        { "warn, met before", FAILOVER_POLICY_WARN, true, 0 },
};

TEST(foreign_host_after_a_stall_is_handled_by_policy, .rows = ARRAY_LEN(stall_cases))
{
        static const uint8_t mac[6] = { 0xde, 0xad, 0, 0, 0, 1 };
        const char *what = stall_cases[_i].what;
        bool lost = stall_cases[_i].owner < 0;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.policy = stall_cases[_i].policy;
        failover_fixture_start(&w, 0);
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        w.foreign_ip = A;
        if (stall_cases[_i].seen_before)
                failover_fixture_claim(&w, 0, mac);
        failover_fixture_kill(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_stop(&w, 0, true);
        failover_fixture_run(&w, 20);
        failover_fixture_stop(&w, 0, false);
        failover_fixture_run(&w, 1500);
        ck_assert_msg(failover_fixture_owner(&w, A, 1) == stall_cases[_i].owner, "%s: %d", what,
                failover_fixture_owner(&w, A, 1));
        ck_assert_msg(w.nodes[0].lost[FAILOVER_CAUSE_FOREIGN_HOST] == lost, "%s: what is said of it", what);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
}

/* Without memberlist, no node knows another node's MAC address. n1 learns from the API server that the VIP
 * moves to it, and n0 learns shortly afterwards. Neither node may report a conflict. */
TEST(move_without_memberlist_is_no_conflict, .rows = 18)
{
        struct failover_blocked_vip blocked;

        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.use_memberlist = false;
        w.conf.policy = _i % 2 ? FAILOVER_POLICY_WARN : FAILOVER_POLICY_DEFEND;
        w.candidates = A "=";
        w.nodes[1].gossip_partition = 2;
        failover_fixture_start(&w, 0);
        w.candidates = B "=";
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        failover_fixture_set_candidates(&w, 1, A "= " B "=");
        failover_fixture_run(&w, 20 + 100 * (uint64_t)_i);
        ck_assert(failover_get_blocked(w.nodes[1].failover, &blocked, 1) == 0 || !blocked.foreign);
        failover_fixture_set_candidates(&w, 0, B "=");
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_lt(w.silent_ms[0], 600);
        ck_assert_uint_eq(w.double_ms[0], 0);
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[1].conflicts, 0);
}

/* The same move, but n1 is a legacy speaker, which announces at once without probing. */
TEST(move_to_legacy_without_memberlist_is_no_conflict, .rows = 18)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.use_memberlist = false;
        w.conf.policy = (enum failover_policy)(_i % 3);
        w.candidates = A "=";
        failover_fixture_start(&w, 0);
        w.nodes[1].legacy = true;
        w.nodes[1].gossip_partition = 2;
        w.candidates = "";
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_set_candidates(&w, 1, A "=n1");
        failover_fixture_run(&w, 20 + 100 * (uint64_t)_i);
        ck_assert(failover_fixture_answers(&w, 1, A));
        failover_fixture_set_candidates(&w, 0, "");
        failover_fixture_run(&w, 3000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 1);
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[0].foreign_claims, 0);
}

/* Another node claims the VIP briefly, and the owner never learns of that from the API server. Clients
 * have seen the claim, so the owner must announce again. Runs with and without memberlist. */
TEST(brief_claim_triggers_an_announcement, .rows = 2)
{
        failover_fixture_init(&w, 2, A "=n0,n1");
        w.conf.use_memberlist = _i == 0;
        failover_fixture_start(&w, 0);
        if (w.conf.use_memberlist)
                failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 5000);
        w.nodes[0].reannounced = 0;
        failover_fixture_claim(&w, 0, w.nodes[1].mac);
        failover_fixture_run(&w, w.conf.use_memberlist ? 10 : 2500);
        ck_assert_uint_eq(w.nodes[0].reannounced, 1);
        failover_fixture_run(&w, 20000);
        ck_assert_uint_eq(w.nodes[0].reannounced, 1);
        ck_assert_uint_eq(w.nodes[0].conflicts, 0);
}

TEST(claim_is_reported_late_without_memberlist, .rows = 3)
{
        static const uint8_t mac[6] = { 0xde, 0xad, 0, 0, 0, 1 };

        failover_fixture_init(&w, 1, A "=");
        w.conf.use_memberlist = false;
        w.conf.policy = (enum failover_policy)_i;
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 1000);
        w.foreign_ip = A;
        failover_fixture_claim(&w, 0, mac);
        failover_fixture_run(&w, 1900);
        ck_assert_uint_eq(w.nodes[0].conflicts, 0);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        failover_fixture_run(&w, 250); /* After yielding, the node first pings the host. */
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), _i == FAILOVER_POLICY_YIELD ? -1 : 0);
}

/* The owner stalls in a cluster without memberlist. In one case the VIP moves to n1 during the stall, and
 * the owner learns that from the API server only after it resumes. */
TEST(stall_without_memberlist, .rows = 2)
{
        bool moved = _i == 1;

        failover_fixture_init(&w, 2, A "=");
        w.conf.use_memberlist = false;
        failover_fixture_start(&w, 0);
        w.nodes[1].gossip_partition = 2;
        w.candidates = B "=";
        failover_fixture_start(&w, 1);
        failover_fixture_run(&w, 1000);
        failover_fixture_stop(&w, 0, true);
        if (moved)
                failover_fixture_set_candidates(&w, 1, A "= " B "=");
        failover_fixture_run(&w, 3000);
        failover_fixture_measure(&w);
        failover_fixture_stop(&w, 0, false);
        failover_fixture_run(&w, 1500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), moved);
        ck_assert_uint_eq(w.double_ms[0], 0);
        ck_assert_uint_lt(w.silent_ms[0], 200);
        ck_assert_uint_eq(w.nodes[0].acquired[FAILOVER_CAUSE_RESUMED], !moved);
        ck_assert_uint_eq(w.nodes[0].lost[FAILOVER_CAUSE_PEER_CONFLICT], moved);
        if (moved)
                failover_fixture_set_candidates(&w, 0, B "=");
        failover_fixture_run(&w, 1000);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), moved);
        ck_assert_uint_eq(w.nodes[0].conflicts + w.nodes[1].conflicts, 0);
}

TEST(foreign_host_is_reported_late_without_memberlist, .rows = 2)
{
        bool warn = _i == 1;
        struct failover_blocked_vip blocked;

        failover_fixture_init(&w, 1, A "=");
        w.conf.use_memberlist = false;
        w.conf.policy = warn ? FAILOVER_POLICY_WARN : FAILOVER_POLICY_DEFEND;
        w.foreign_ip = A;
        failover_fixture_start(&w, 0);
        failover_fixture_run(&w, 1000);
        ck_assert_uint_eq(w.nodes[0].conflicts, 0);
        ck_assert(failover_status_changed(w.nodes[0].failover));
        failover_fixture_run(&w, 2000);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
        ck_assert(failover_status_changed(w.nodes[0].failover));
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), warn ? 0 : -1);
        ck_assert(warn || (failover_get_blocked(w.nodes[0].failover, &blocked, 1) == 1 && blocked.foreign));
}

/* A peer has just joined and has not advertised its MAC addresses yet, so the reply may come from that
 * peer. The conflict is reported only after the peer has had time to identify itself. */
TEST(new_peer_delays_a_conflict_report)
{
        const struct node_meta m = { .native = true, .ownership = true };
        uint8_t bytes[NODE_META_MAX];

        failover_fixture_init(&w, 1, A "=n0");
        w.conf.policy = FAILOVER_POLICY_WARN;
        w.foreign_ip = A;
        failover_fixture_start(&w, 0);
        failover_fixture_tell(
                &w, 0, 1, FAILOVER_PEER_ALIVE, node_meta_decode(bytes, node_meta_encode(bytes, &m)));
        failover_fixture_run(&w, 100);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), -1);
        failover_fixture_run(&w, 1500);
        ck_assert_int_eq(failover_fixture_owner(&w, A, 1), 0);
        ck_assert_uint_eq(w.nodes[0].conflicts, 1);
}

UNIT_MAIN(.teardown = teardown);
