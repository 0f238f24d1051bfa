/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the judgements of the failover rules, one table for each. T is 800 ms, and the time is 100,000. */
#include "speaker/layer2/failover/judge.h"
#include "test/lib/unit.h"

constexpr int NOW = 100000;
#define STEADY { NOW - 400, NOW - 200 }

static struct failover_timing ms;

static void setup(void)
{
        ms = failover_timing_of(FAILOVER_TIME_MS);
}

TEST(gap_starts_a_new_run_of_replies)
{
        struct failover_replies r = {};

        failover_replies_add(&r, &ms, NOW);
        failover_replies_add(&r, &ms, NOW + 400);
        ck_assert_uint_eq(r.first_ms, NOW);
        failover_replies_add(&r, &ms, NOW + 801);
        ck_assert_uint_eq(r.first_ms, NOW + 801);
}

static const struct {
        const char *name;
        struct failover_lan_evidence lan;
        enum failover_witness want;
} witnesses[] = {
        { "nobody has answered", { .any_host = {}, .gateway = { 0, 0 } }, WITNESS_NONE },
        { "a host has only just begun to answer", { .any_host = { NOW - 399, NOW }, .gateway = { 0, 0 } },
                WITNESS_NONE },
        { "a host has stopped answering", { .any_host = { NOW - 900, NOW - 201 }, .gateway = { 0, 0 } },
                WITNESS_NONE },
        { "a host on a LAN without a gateway", { .any_host = STEADY, .gateway = { 0, 0 } }, WITNESS_FINAL },
        { "the gateway", { .any_host = STEADY, .gateway = STEADY }, WITNESS_FINAL },
        { "a host, while the gateway is silent", { .any_host = STEADY, .gateway = { 1, 2 } },
                WITNESS_PROVISIONAL },
        { "a host, and the gateway is just back", { .any_host = STEADY, .gateway = { NOW, NOW } },
                WITNESS_PROVISIONAL },
};

TEST(witness, .rows = ARRAY_LEN(witnesses))
{
        ck_assert_msg(failover_witness(&witnesses[_i].lan, &ms, NOW) == witnesses[_i].want, "%s",
                witnesses[_i].name);
}

static const struct {
        const char *name;
        struct failover_node_evidence e;
        uint64_t silent_ms;
        enum failover_liveness want;
} livenesses[] = {
        { "the speaker answers", { .rounds = 99 }, 0, LIVENESS_ALIVE },
        { "never pinged", { .rounds = 99 }, 1, LIVENESS_UNKNOWN },
        { "the node answers", { .ping_ms = NOW }, NOW - 900, LIVENESS_ALIVE },
        { "a peer hears the speaker", { .ping_ms = 1, .peer_heard_ms = NOW }, NOW - 900, LIVENESS_ALIVE },
        { "too few checks", { .ping_ms = 1, .rounds = 5 }, NOW - 900, LIVENESS_SILENT },
        { "the speaker is not silent for T yet", { .ping_ms = 1, .rounds = 6 }, NOW - 799, LIVENESS_SILENT },
        { "the node is not silent for T yet", { .ping_ms = NOW - 799, .rounds = 6 }, 1, LIVENESS_SILENT },
        { "a peer heard it within T", { .ping_ms = 1, .peer_heard_ms = NOW - 799, .rounds = 6 }, 2,
                LIVENESS_SILENT },
        { "silent for T", { .ping_ms = 1, .rounds = 6 }, NOW - 800, LIVENESS_DOWN },
        { "only ARP replies", { .ping_ms = 1, .claim_ms = NOW, .rounds = 6 }, NOW - 800, LIVENESS_DOWN },
        { "it has won a conflict", { .ping_ms = 1, .contested_ms = NOW - 799, .rounds = 6 }, 2,
                LIVENESS_UNKNOWN },
        { "it has not replied since it fell silent", { .ping_ms = 1, .contested_ms = NOW - 500, .rounds = 6 },
                NOW - 400, LIVENESS_SILENT },
        { "it has not replied for T since", { .ping_ms = 1, .contested_ms = NOW - 800, .rounds = 6 }, 2,
                LIVENESS_DOWN },
};

TEST(owner_liveness, .rows = ARRAY_LEN(livenesses))
{
        ck_assert_msg(failover_owner_liveness(&livenesses[_i].e, livenesses[_i].silent_ms, &ms, NOW) ==
                        livenesses[_i].want,
                "%s", livenesses[_i].name);
}

#define CAN_STAY .eligible = true, .covered = true

static const struct {
        const char *name;
        struct failover_absence_evidence e;
        uint64_t grace_ms, stay_ms;
} restarts[] = {
        { "no proof", { CAN_STAY }, 60000, 5000 },
        { "stopped", { CAN_STAY, .announced = true, .stopped = true }, 60000, 0 },
        { "announced", { CAN_STAY, .announced = true }, 60000, 60000 },
        { "announced, with a short grace", { CAN_STAY, .announced = true }, 100, 800 },
        { "announced, but draining", { CAN_STAY, .announced = true, .draining = true }, 60000, 800 },
        { "announced, but not covered", { .eligible = true, .announced = true }, 60000, 800 },
        { "announced beside MetalLB", { CAN_STAY, .announced = true, .mute_candidate = true }, 60000, 800 },
        { "restarted", { CAN_STAY, .restarted = true }, 60000, 60000 },
        { "restarted, with a short grace", { CAN_STAY, .restarted = true }, 2000, 2000 },
        { "restarted, but draining", { CAN_STAY, .restarted = true, .draining = true }, 60000, 5000 },
        { "ineligible", { .covered = true, .restarted = true }, 60000, 800 },
};

TEST(restart_proof, .rows = ARRAY_LEN(restarts))
{
        const uint64_t stay_ms =
                failover_stay_ms(failover_restart_proof(&restarts[_i].e), restarts[_i].grace_ms, &ms);

        ck_assert_msg(stay_ms == restarts[_i].stay_ms, "%s: %d ms", restarts[_i].name, (int)stay_ms);
}

#define ON_LAN .used_to_ping = true, .answers_pings = true
#define MOST   { 16, 9, true }

static const struct {
        const char *name;
        struct failover_burst_evidence e;
        enum failover_verdict want;
} verdicts[] = {
        { "nothing passes anywhere", { ON_LAN, .comparable = true }, VERDICT_INCONCLUSIVE },
        { "most pass through a third node", { ON_LAN, .comparable = true, .third_node = MOST },
                VERDICT_NO_FORWARDING },
        { "most pass through this node", { ON_LAN, .comparable = true, .this_node = MOST },
                VERDICT_NO_FORWARDING },
        { "none pass through the third node either",
                { ON_LAN, .comparable = true, .third_node = { 3, 0, false }, .this_node = MOST },
                VERDICT_WORSE },
        { "too few were sent through the third node",
                { ON_LAN, .comparable = true, .third_node = { 2, 0, true }, .this_node = MOST },
                VERDICT_NO_FORWARDING },
        { "none pass through this node either",
                { ON_LAN, .comparable = true, .peer_witnessed = true, .third_node = MOST,
                        .this_node = { 17, 0, true } },
                VERDICT_INCONCLUSIVE },
        { "the node may have sent none through this node",
                { ON_LAN, .comparable = true, .third_node = MOST, .this_node = { 17, 0, true } },
                VERDICT_NO_FORWARDING },
        { "only half pass", { ON_LAN, .comparable = true, .third_node = { 16, 8, true } },
                VERDICT_INCONCLUSIVE },
        { "too few were sent", { ON_LAN, .comparable = true, .third_node = { 2, 2, true } },
                VERDICT_INCONCLUSIVE },
        { "the third node is not trusted", { ON_LAN, .comparable = true, .third_node = { 16, 16, false } },
                VERDICT_INCONCLUSIVE },
        { "not comparable, third node", { ON_LAN, .third_node = MOST }, VERDICT_INCONCLUSIVE },
        { "not comparable, this node", { ON_LAN, .this_node = MOST }, VERDICT_WORSE },
        { "no pings, with a witness", { .used_to_ping = true, .witnessed = true }, VERDICT_NO_PINGS },
        { "no pings, without a witness", { .used_to_ping = true, .comparable = true, .third_node = MOST },
                VERDICT_INCONCLUSIVE },
        { "no pings, but the node has a witness too",
                { .used_to_ping = true, .witnessed = true, .peer_witnessed = true }, VERDICT_INCONCLUSIVE },
        { "never pinged, and only this node has a witness", { .witnessed = true, .comparable = true },
                VERDICT_WORSE },
        { "never pinged, and both have a witness",
                { .witnessed = true, .peer_witnessed = true, .comparable = true, .third_node = MOST },
                VERDICT_INCONCLUSIVE },
        { "never pinged, without a witness", { .comparable = true, .third_node = MOST },
                VERDICT_INCONCLUSIVE },
        { "never pinged, with a witness", { .witnessed = true, .comparable = true, .third_node = MOST },
                VERDICT_NO_FORWARDING },
        { "never pinged, but it reaches this node", { .comparable = true, .this_node = MOST },
                VERDICT_NO_FORWARDING },
        { "has failed, and another node passes",
                { ON_LAN, .has_failed = true, .third_node = { 16, 1, false } }, VERDICT_NO_FORWARDING },
        { "local Pods explain the failure",
                { ON_LAN, .comparable = true, .local_percent = 100, .third_node = MOST },
                VERDICT_LOCAL_PODS },
        { "local Pods explain a lasting failure",
                { ON_LAN, .has_failed = true, .local_percent = 100, .third_node = MOST },
                VERDICT_LOCAL_PODS },
        { "local Pods explain that this node is better", { ON_LAN, .local_percent = 100, .this_node = MOST },
                VERDICT_LOCAL_PODS },
        { "local Pods fail through every node", { ON_LAN, .comparable = true, .local_percent = 100 },
                VERDICT_INCONCLUSIVE },
        { "local Pods do not explain lost pings",
                { .used_to_ping = true, .witnessed = true, .local_percent = 100 }, VERDICT_NO_PINGS },
        { "only the node's half of the Pods may work",
                { ON_LAN, .comparable = true, .local_percent = 50, .third_node = { 16, 14, true } },
                VERDICT_INCONCLUSIVE },
        { "only the report of the last SYN is missing",
                { ON_LAN, .comparable = true, .local_percent = 50, .this_node = { 16, 15, true } },
                VERDICT_NO_FORWARDING },
        { "both halves work through a third node",
                { ON_LAN, .comparable = true, .local_percent = 50, .third_node = { 16, 16, true },
                        .this_node = { 17, 0, true } },
                VERDICT_NO_FORWARDING },
        { "both halves work through this node",
                { ON_LAN, .comparable = true, .local_percent = 50, .third_node = { 16, 1, true },
                        .this_node = { 17, 16, true } },
                VERDICT_NO_FORWARDING },
        { "two thirds pass through both nodes",
                { ON_LAN, .comparable = true, .local_percent = 33, .third_node = { 16, 10, true },
                        .this_node = { 17, 11, true } },
                VERDICT_NO_FORWARDING },
        { "two thirds pass through one node",
                { ON_LAN, .comparable = true, .local_percent = 33, .this_node = { 17, 11, true } },
                VERDICT_WORSE },
        { "a minority passes through this node",
                { ON_LAN, .comparable = true, .local_percent = 33, .this_node = { 16, 3, true } },
                VERDICT_WORSE },
        { "too few pass through this node",
                { ON_LAN, .comparable = true, .local_percent = 33, .this_node = { 16, 2, true } },
                VERDICT_INCONCLUSIVE },
        { "has failed, and no other node passes", { ON_LAN, .has_failed = true }, VERDICT_INCONCLUSIVE },
};

TEST(forwarding_verdict, .rows = ARRAY_LEN(verdicts))
{
        ck_assert_msg(
                failover_forwarding_verdict(&verdicts[_i].e) == verdicts[_i].want, "%s", verdicts[_i].name);
}

UNIT_MAIN(.setup = setup);
