/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the memberlist tuning profiles and the parser of the tuning file. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "speaker/layer2/memberlist/swim/tuning.h"
#include "test/lib/unit.h"

/* A file with all keys, in the format that MetalLB's documentation shows. */
static const char full[] =
        "{\"TCPTimeout\":\"15s\",\"IndirectChecks\":5,\"RetransmitMult\":6,\"SuspicionMult\":7,"
        "\"SuspicionMaxTimeoutMult\":8,\"PushPullInterval\":\"1m30s\",\"ProbeTimeout\":\"750ms\","
        "\"ProbeInterval\":\"2s\",\"DisableTcpPings\":true,\"AwarenessMaxMultiplier\":9,\"GossipNodes\":10,"
        "\"GossipInterval\":\"0.25s\",\"GossipToTheDeadTime\":\"1h\",\"GossipVerifyIncoming\":false,"
        "\"GossipVerifyOutgoing\":false,\"EnableCompression\":false,\"HandoffQueueDepth\":2048,"
        "\"UDPBufferSize\":1200,\"QueueCheckInterval\":\"30s\"}";

TEST(parses_all_keys)
{
        struct tuning t;
        struct err e = {};

        ck_assert_int_eq(tuning_parse(&t, full, strlen(full), &e), 0);
        ck_assert(t.tcp_timeout == 15000 && t.push_pull_interval == 90000 && t.probe_timeout == 750);
        ck_assert(t.probe_interval == 2000 && t.gossip_interval == 250 && t.gossip_to_dead == 3600000);
        ck_assert(t.indirect_checks == 5 && t.retransmit_mult == 6 && t.suspicion_mult == 7);
        ck_assert(t.suspicion_max_mult == 8 && t.awareness_max == 9 && t.gossip_nodes == 10);
        ck_assert_uint_eq(t.udp_buffer, 1200);
        ck_assert(t.no_tcp_pings && !t.verify_incoming && !t.verify_outgoing && !t.compress);
}

static bool same(const struct tuning *a, const struct tuning *b)
{
        return a->tcp_timeout == b->tcp_timeout && a->push_pull_interval == b->push_pull_interval &&
                a->probe_interval == b->probe_interval && a->probe_timeout == b->probe_timeout &&
                a->gossip_interval == b->gossip_interval && a->gossip_to_dead == b->gossip_to_dead &&
                a->indirect_checks == b->indirect_checks && a->retransmit_mult == b->retransmit_mult &&
                a->suspicion_mult == b->suspicion_mult && a->suspicion_max_mult == b->suspicion_max_mult &&
                a->awareness_max == b->awareness_max && a->gossip_nodes == b->gossip_nodes &&
                a->udp_buffer == b->udp_buffer && a->no_tcp_pings == b->no_tcp_pings &&
                a->verify_incoming == b->verify_incoming && a->verify_outgoing == b->verify_outgoing &&
                a->compress == b->compress;
}

TEST(missing_keys_keep_the_profile)
{
        static const char *const rows[] = { "{}", " { } \n", "{\"Unknown\":[1,{}]}",
                "{\"GossipNodes\":null}" };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                struct tuning t;

                ck_assert_int_eq(tuning_parse(&t, rows[i], strlen(rows[i]), nullptr), 0);
                ck_assert_msg(same(&t, &tuning_lan), "%s", rows[i]);
        }
}

static const struct {
        const char *text;
        int64_t want; /* milliseconds; -1: rejected */
} durations[] = {
        { "1s", 1000 },
        { "500ms", 500 },
        { "1.7s", 1700 },
        { "1m", 60000 },
        { "1h", 3600000 },
        { "24h", 86400000 },
        { "1h2m3s4ms", 3723004 },
        { "1.5s", 1500 },
        { ".5s", 500 },
        { "1.s", 1000 },
        { "+2s", 2000 },
        { "2000us", 2 },
        { "2000\xc2\xb5s", 2 },
        { "2000\xce\xbcs", 2 },
        { "3000000ns", 3 },
        { "1ns", 1 },
        { "1.0001s", 1001 },
        { "24h1ms", -1 },
        { "999999999999999999999999h", -1 },
        { "0", -1 },
        { "0s", -1 },
        { "", -1 },
        { "-1s", -1 },
        { "1", -1 },
        { "s", -1 },
        { ".s", -1 },
        { "1 s", -1 },
        { "1x", -1 },
        { "1s ", -1 },
        { "1s2", -1 },
        { "1.2.3s", -1 },
        { "0x1s", -1 },
        { "+", -1 },
        { "1e3s", -1 },
};

TEST(parses_go_durations, .rows = ARRAY_LEN(durations))
{
        char json[100];
        struct tuning t = { .probe_interval = 7 };
        struct err e = {};
        int r;

        (void)snprintf(json, sizeof(json), "{\"ProbeInterval\":\"%s\"}", durations[_i].text);
        r = tuning_parse(&t, json, strlen(json), &e);
        ck_assert_msg(r == (durations[_i].want < 0 ? -EINVAL : 0), "\"%s\": got %d", durations[_i].text, r);
        ck_assert_uint_eq(t.probe_interval, r < 0 ? 7 : durations[_i].want);
        ck_assert_msg(r == 0 || strstr(e.text, "ProbeInterval"), "%s", e.text);
}

static const struct {
        const char *json, *message; /* message is nullptr if the input is valid */
} values[] = {
        { "{\"PushPullInterval\":\"0\"}", nullptr },
        { "{\"probeinterval\":\"2s\"}", nullptr },
        { "{\"GossipToTheDeadTime\":\"0s\"}", nullptr },
        { "{\"IndirectChecks\":0}", nullptr },
        { "{\"UDPBufferSize\":65507}", nullptr },
        { "{\"UDPBufferSize\":65508}", "UDPBufferSize: 65508 is not between 512 and 65507" },
        { "{\"UDPBufferSize\":0}", "UDPBufferSize: 0 is not between 512 and 65507" },
        { "{\"HandoffQueueDepth\":0}", "HandoffQueueDepth: 0 is not between 1 and 1000000" },
        { "{\"SuspicionMult\":-1}", "SuspicionMult: must be an integer" },
        { "{\"SuspicionMult\":1.5}", "SuspicionMult: must be an integer" },
        { "{\"SuspicionMult\":1e99}", "SuspicionMult: must be an integer" },
        { "{\"SuspicionMult\":\"4\"}", "SuspicionMult: must be an integer" },
        { "{\"EnableCompression\":1}", "EnableCompression: must be true or false" },
        { "{\"TCPTimeout\":10}", "TCPTimeout: must be a duration such as \"500ms\"" },
        { "{\"TCPTimeout\":\"0s\"}", "TCPTimeout: 0 is not between 1 and 86400000 ms" },
        { "{\"TCPTimeout\":\"soon\"}", "TCPTimeout: must be a duration of at most a day, not \"soon\"" },
        { "{\"QueueCheckInterval\":\"x\"}",
                "QueueCheckInterval: must be a duration of at most a day, not \"x\"" },
        { "[]", "must be a JSON object" },
        { "", "line 1: invalid JSON" },
        { "{", "line 1: invalid JSON" },
        { "{\n  \"ProbeInterval\": \"2s\",\n}\n", "line 3: invalid JSON" },
        { "{\r\n  \"ProbeInterval\": \"2s\", // slow\r\n  \"GossipNodes\": 3\r\n}\r\n",
                "line 2: invalid JSON" },
        { "{\n  \"ProbeInterval\": \"2s\"\n}\n}\n", "line 4: invalid JSON" },
};

TEST(error_message_names_the_problem, .rows = ARRAY_LEN(values))
{
        struct tuning t = { .udp_buffer = 7 };
        struct err e = {};
        int r = tuning_parse(&t, values[_i].json, strlen(values[_i].json), &e);

        if (!values[_i].message) {
                ck_assert_msg(r == 0, "%s: %s", values[_i].json, e.text);
                return;
        }
        ck_assert_int_eq(r, -EINVAL);
        ck_assert_str_eq(e.text, values[_i].message);
        ck_assert_uint_eq(t.udp_buffer, 7);
}

TEST(profiles_match_memberlist)
{
        ck_assert(tuning_lan.probe_interval == 1000 && tuning_lan.probe_timeout == 500);
        ck_assert(tuning_lan.suspicion_mult == 4 && tuning_lan.gossip_nodes == 3);
        ck_assert(tuning_wan.probe_interval == 5000 && tuning_wan.probe_timeout == 3000);
        ck_assert(tuning_wan.suspicion_mult == 6 && tuning_wan.gossip_nodes == 4);
        ck_assert(tuning_wan.tcp_timeout == 30000 && tuning_wan.push_pull_interval == 60000);
        ck_assert(tuning_wan.gossip_interval == 500 && tuning_wan.gossip_to_dead == 60000);
}

UNIT_MAIN();
