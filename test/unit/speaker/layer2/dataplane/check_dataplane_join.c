/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how long a starting speaker waits for the other speakers: the rule, and the dataplane on a real LAN. Also tests
 * with which key it joins them. */
#include "speaker/layer2/dataplane/join_wait.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/memberlist/config_files.h"
#include "test/lib/files.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

static const struct {
        struct join_wait_facts facts;
        bool over;
} rules[] = {
        { { .age_ms = JOIN_WAIT_MAX_MS - 1 }, false },
        { { .age_ms = JOIN_WAIT_MAX_MS }, true },
        { { .all_tried = true }, true },
        { { .dialed_ms = JOIN_WAIT_CONNECT_MS - 1 }, false },
        { { .dialed_ms = JOIN_WAIT_CONNECT_MS }, true },
        { { .dialed_ms = JOIN_WAIT_CONNECT_MS, .any_starts = true }, false },
        { { .age_ms = JOIN_WAIT_COLD_START_MS, .dialed_ms = JOIN_WAIT_CONNECT_MS, .any_listens = true },
                false },
        { { .all_tried = true, .any_listens = true }, false },
        { { .all_tried = true, .any_starts = true, .age_ms = JOIN_WAIT_COLD_START_MS - 1 }, false },
        { { .all_tried = true, .any_starts = true, .age_ms = JOIN_WAIT_COLD_START_MS }, true },
        { { .all_tried = true, .any_starts = true, .any_listens = true, .any_announces = true }, true },
};

TEST(waits_only_on_proof, .rows = ARRAY_LEN(rules))
{
        ck_assert_int_eq(join_wait_is_over(&rules[_i].facts), rules[_i].over);
}

enum peer_state { NO_PROCESS, PAUSED, JOINED };

static const struct {
        const char *name, *ip;
        enum peer_state state;
        bool starting;
        uint64_t min_ms, max_ms;
} peers[] = {
        { "its speaker is stopped", "127.0.0.2", NO_PROCESS, false, 0, 1500 },
        { "its node is down", "198.51.100.9", NO_PROCESS, false, JOIN_WAIT_CONNECT_MS, 1500 },
        { "its container is being created", "127.0.0.2", NO_PROCESS, true, JOIN_WAIT_COLD_START_MS,
                JOIN_WAIT_MAX_MS },
        { "its speaker is still listing", "127.0.0.2", PAUSED, false, JOIN_WAIT_COLD_START_MS,
                JOIN_WAIT_MAX_MS },
        { "it has joined and does not announce yet", "127.0.0.2", JOINED, true, 0, 1500 },
};

static bool has_members(struct dataplane_fixture *b, const void *)
{
        return b->n_members > 0;
}

TEST(members_are_reported_when_the_wait_is_over, .rows = ARRAY_LEN(peers))
{
        const struct ip peer = literal_ip(peers[_i].ip);
        struct memberlist_conf gossip = {
                .name = "n1", .bind = literal_ip("127.0.0.1"), .tuning = tuning_lan
        };
        struct memberlist *other = nullptr;
        struct dataplane_fixture b;
        uint8_t meta[NODE_META_MAX];
        uint64_t start_ns, ms;

        ck_assert_int_eq(log_set_level("error"), 0);
        (void)lan_new_with_link();
        lan_ip("link set lo up");
        lan_ip("addr add 198.51.100.1/24 dev a0");
        if (peer.b[0] != 127)
                gossip.bind = literal_ip("198.51.100.1");
        dataplane_fixture_start(&b, &(struct dataplane_conf){ .node = "n1", .gossip = &gossip });
        gossip.name = "n2";
        gossip.bind = peer;
        gossip.paused = peers[_i].state == PAUSED;
        if (peers[_i].state != NO_PROCESS) {
                ck_assert_int_eq(memberlist_new(&other, &b.loop, &gossip, nullptr), 0);
                ck_assert_int_eq(memberlist_set_meta(other, meta,
                                         node_meta_encode(meta,
                                                 &(struct node_meta){ .native = true, .leaving = true })),
                        0);
        }
        while (b.n_link_events == 0)
                dataplane_fixture_step(&b);
        start_ns = uv_hrtime();
        dataplane_set_peers(b.dataplane, &peer, 1, peers[_i].starting);
        dataplane_join(b.dataplane);
        while (uv_hrtime() - start_ns < 100000000)
                dataplane_fixture_step(&b);
        dataplane_set_peers(b.dataplane, &peer, 1, 0); /* The Pod changes again. */
        dataplane_fixture_until(&b, has_members, nullptr, peers[_i].name);
        ms = (uv_hrtime() - start_ns) / 1000000;
        ck_assert_msg(ms + 10 >= peers[_i].min_ms, "%s: only %u ms", peers[_i].name, (unsigned)ms);
        if (unit_judges_speed())
                ck_assert_msg(ms < peers[_i].max_ms, "%s: %u ms", peers[_i].name, (unsigned)ms);
        if (other)
                memberlist_close(other, nullptr, nullptr);
        dataplane_fixture_stop(&b);
}

static bool has_two_members(struct dataplane_fixture *b, const void *)
{
        return b->n_members == 2;
}

/* The key is copied several times on its way to the dataplane's sockets, and the Makefile's option for uninitialized
 * variables can damage such a copy. The other member gets its key directly, so only an identical key lets them join. */
TEST(dataplane_uses_the_key_that_was_read)
{
        char dir[] = "/tmp/check_dataplane_join.XXXXXX", path[64];
        const struct ip peer = literal_ip("127.0.0.2");
        struct memberlist_conf gossip = {
                .name = "n1", .bind = literal_ip("127.0.0.1"), .tuning = tuning_lan
        };
        struct dataplane_fixture b;
        struct memberlist *other;

        ck_assert_int_eq(log_set_level("error"), 0);
        (void)lan_new_with_link();
        lan_ip("link set lo up");
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/secretkey", dir);
        files_write(path, "0123456789abcdefghijklmnopqrstuv");
        ck_assert_int_eq(config_files_load_key(&gossip.keys, dir, nullptr), 0);
        ck_assert(unlink(path) == 0 && rmdir(dir) == 0);
        dataplane_fixture_start(&b, &(struct dataplane_conf){ .node = "n1", .gossip = &gossip });
        gossip.name = "n2";
        gossip.bind = peer;
        ck_assert_int_eq(memberlist_new(&other, &b.loop, &gossip, nullptr), 0);
        memberlist_set_keys(other, &gossip.keys);
        dataplane_set_peers(b.dataplane, &peer, 1, 0);
        dataplane_join(b.dataplane);
        dataplane_fixture_until(&b, has_two_members, nullptr, "a member with the same key joins");
        memberlist_close(other, nullptr, nullptr);
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
