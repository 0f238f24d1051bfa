/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the join schedule and the loading of the memberlist configuration files. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "speaker/layer2/memberlist/config_files.h"
#include "speaker/layer2/memberlist/join.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

static struct swim_addr peer_addr(unsigned i)
{
        return (struct swim_addr){ { IP_V4, { 10, 0, (uint8_t)(i >> 8), (uint8_t)i } }, 7946 };
}

static bool in_set(void *ctx, const struct swim_addr *a)
{
        const char *members = ctx; /* the last octet of each member's address */

        return strchr(members, a->ip.b[3]) != nullptr;
}

static void set_peers(struct join_list *j, const char *peers, uint64_t now)
{
        struct swim_addr list[64];
        size_t n = strlen(peers);

        for (size_t i = 0; i < n; i++)
                list[i] = peer_addr((unsigned char)peers[i]);
        join_set_peers(j, list, n, now);
}

/* Checks that exactly the peers in @want are dialed at @now, given the live @members. Each peer is one
 * letter. Peers in @ok succeed; the others connect but fail the exchange. */
static void expect_dials(
        struct join_list *j, uint64_t now, const char *members, const char *ok, const char *want)
{
        char got[64] = "", set_of[64];
        struct swim_addr to;
        size_t n = 0;

        (void)snprintf(set_of, sizeof(set_of), "%s", members);
        while (join_next(j, in_set, set_of, now, &to))
                got[n++] = (char)to.ip.b[3];
        ck_assert_msg(strcmp(got, want) == 0, "at %d: \"%s\", expected \"%s\"", (int)now, got, want);
        for (size_t i = 0; i < n; i++) {
                to = peer_addr((unsigned char)got[i]);
                join_done(j, &to, strchr(ok, got[i]) ? JOIN_OK : JOIN_EXCHANGE_FAILED, now);
        }
}

/* In case 0 the peer joins this node, and in case 1 an attempt succeeds. */
TEST(peer_is_overdue_after_a_minute_of_failures, .rows = 2)
{
        const struct swim_addr a = peer_addr('a'), unlisted = peer_addr('z');
        struct join_list j;

        join_list_init(&j, 1);
        set_peers(&j, "a", 1000);
        ck_assert(!join_is_overdue(&j, &a, 100000));
        expect_dials(&j, 1000, "", "", "a");
        expect_dials(&j, 30000, "", "", "a");
        ck_assert(!join_is_overdue(&j, &a, 999 + JOIN_PATIENCE_MS));
        ck_assert(join_is_overdue(&j, &a, 1000 + JOIN_PATIENCE_MS));
        ck_assert(!join_is_overdue(&j, &unlisted, 1000 + JOIN_PATIENCE_MS));
        expect_dials(&j, 70000, _i ? "" : "a", "a", _i ? "a" : "");
        expect_dials(&j, 90000, "", "", "a");
        ck_assert(!join_is_overdue(&j, &a, 90000));
        join_list_fini(&j);
}

TEST(dials_peers_that_are_not_members)
{
        struct join_list j;

        join_list_init(&j, 1);
        ck_assert(join_deadline(&j) == UINT64_MAX && !join_first_pass_done(&j));
        set_peers(&j, "dbcab", 1000);
        ck_assert(join_deadline(&j) == 1000 && !join_first_pass_done(&j));
        expect_dials(&j, 1000, "b", "", "acd");
        ck_assert(join_first_pass_done(&j) && join_count_missing(&j) == 3);
        expect_dials(&j, 1000, "b", "", "");
        ck_assert_uint_eq(join_deadline(&j), 2000);
        expect_dials(&j, 1999, "b", "", "");
        expect_dials(&j, 3000, "b", "d", "acd"); /* the first backoff is about one second */
        ck_assert_uint_eq(join_count_missing(&j), 2);
        expect_dials(&j, 4100, "bd", "", ""); /* the second backoff is about two seconds */
        expect_dials(&j, 5600, "bd", "", "ac");
        expect_dials(&j, 6700, "d", "", "b"); /* b is no longer a member and is dialed at once */
        join_list_fini(&j);
}

static const struct {
        const char *name;
        unsigned peers;
        enum join_result end;
        unsigned min, max; /* bounds on the dials per peer in ten minutes */
} retry_cases[] = {
        { "has another key", 3, JOIN_EXCHANGE_FAILED, 50, 80 },
        { "is gone", 3, JOIN_UNREACHABLE, 250, 620 },
        { "is gone, of many", 100, JOIN_UNREACHABLE, 90, 130 },
        { "is gone, of very many", 1000, JOIN_UNREACHABLE, 50, 70 },
        { "says yes, and stays out", 3, JOIN_OK, 50, 80 },
};

TEST(retries_forever_at_expected_rate, .rows = ARRAY_LEN(retry_cases))
{
        struct swim_addr list[1000], to;
        unsigned n = 0, peers = retry_cases[_i].peers;
        struct join_list j;

        join_list_init(&j, 2);
        for (unsigned i = 0; i < peers; i++)
                list[i] = peer_addr(i + 1);
        join_set_peers(&j, list, peers, 0);
        for (uint64_t now = 0; now < 600000; now += 100)
                while (join_next(&j, in_set, (char[]){ "" }, now, &to)) {
                        join_done(&j, &to, retry_cases[_i].end, now);
                        n++;
                }
        n /= peers;
        ck_assert_msg(n >= retry_cases[_i].min && n <= retry_cases[_i].max, "%s: %u in ten minutes",
                retry_cases[_i].name, n);
        join_list_fini(&j);
}

TEST(peer_list_change_keeps_backoff)
{
        struct join_list j;
        struct swim_addr to;

        join_list_init(&j, 3);
        set_peers(&j, "ab", 0);
        expect_dials(&j, 0, "", "", "ab");
        set_peers(&j, "bc", 10); /* b has just failed and keeps its backoff */
        expect_dials(&j, 10, "", "", "c");
        set_peers(&j, "", 20);
        ck_assert(join_deadline(&j) == UINT64_MAX);
        expect_dials(&j, 2000, "", "", "");
        set_peers(&j, "x", 3000);
        ck_assert(join_next(&j, in_set, (char[]){ "" }, 3000, &to));
        set_peers(&j, "x", 3000); /* x is being dialed and is not dialed twice */
        expect_dials(&j, 3000, "", "", "");
        set_peers(&j, "y", 3000);
        join_done(&j, &to, JOIN_OK, 3001); /* x is no longer listed, but its success still counts */
        ck_assert(join_first_pass_done(&j) && j.n_dialing == 0);
        join_list_fini(&j);
}

TEST(empty_list_completes_first_pass)
{
        struct join_list j;

        join_list_init(&j, 4);
        set_peers(&j, "", 0);
        ck_assert(join_first_pass_done(&j));
        join_list_fini(&j);
}

/* ---- Configuration files ---- */

static char dir[] = "/tmp/ringfilesXXXXXX";

static void make_dir(void)
{
        memcpy(dir + strlen(dir) - 6, "XXXXXX", 6);
        ck_assert_ptr_nonnull(mkdtemp(dir));
}

static const char *path_of(const char *name)
{
        static char path[100];

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        return path;
}

static void write_file(const char *name, const char *bytes, size_t n)
{
        int fd = open(path_of(name), O_WRONLY | O_CREAT | O_TRUNC, 0600);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, bytes, n), (ssize_t)n);
        (void)close(fd);
}

static void remove_dir(void)
{
        (void)unlink(path_of("secretkey"));
        (void)unlink(path_of("config.json"));
        (void)rmdir(dir);
}

TEST(loads_secret_file)
{
        struct keyring k = {};
        struct err e = {};
        static char large[70000];

        make_dir();
        ck_assert_int_eq(config_files_load_key(&k, "", &e), 0);
        ck_assert_uint_eq(k.n, 0);
        ck_assert_int_eq(config_files_load_key(&k, dir, &e), -ENOENT);
        ck_assert_msg(strstr(e.text, "/secretkey: No such file"), "%s", e.text);
        write_file("secretkey", "", 0);
        ck_assert_int_eq(config_files_load_key(&k, dir, &e), 0);
        ck_assert_uint_eq(k.n, 0);
        write_file("secretkey", "abc\n", 4);
        ck_assert_int_eq(config_files_load_key(&k, dir, &e), 0);
        hex_expect("abc", k.keys[0].bytes, 32,
                "6162630ae3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b");
        write_file("secretkey", "xyz", 3); /* after a change, the old key is still accepted */
        ck_assert_int_eq(config_files_load_key(&k, dir, &e), 0);
        ck_assert(k.n == 2 && k.keys[0].bytes[0] == 'x' && k.keys[1].bytes[0] == 'a');
        write_file("secretkey", large, sizeof(large));
        ck_assert_int_eq(config_files_load_key(&k, dir, &e), -E2BIG);
        remove_dir();
}

TEST(loads_tuning_file)
{
        struct tuning t;
        struct err e = {};

        make_dir();
        ck_assert_int_eq(config_files_load_tuning(&t, false, path_of("config.json"), &e), 0);
        ck_assert_uint_eq(t.probe_interval, 1000);
        ck_assert_int_eq(config_files_load_tuning(&t, true, path_of("config.json"), &e), 0);
        ck_assert_uint_eq(t.probe_interval, 5000);
        write_file("config.json", "{\"GossipNodes\":5}", 17);
        ck_assert_int_eq(config_files_load_tuning(&t, true, path_of("config.json"), &e), 1);
        ck_assert(t.probe_interval == 1000 && t.gossip_nodes == 5);
        write_file("config.json", "{\"GossipNodes\":0}", 17);
        ck_assert_int_eq(config_files_load_tuning(&t, false, path_of("config.json"), &e), -EINVAL);
        ck_assert_msg(strstr(e.text, "config.json: GossipNodes"), "%s", e.text);
        ck_assert_int_eq(config_files_load_tuning(&t, false, dir, &e), -EISDIR);
        remove_dir();
}

TEST(peer_listens_until_a_connection_fails)
{
        const struct swim_addr a = peer_addr('a'), unlisted = peer_addr('z');
        char no_members[] = "";
        struct swim_addr to;
        struct join_list j;

        join_list_init(&j, 1);
        set_peers(&j, "a", 0);
        ck_assert(join_next(&j, in_set, no_members, 0, &to));
        ck_assert(!join_is_listening(&j, &a));
        join_connected(&j, &a);
        join_connected(&j, &unlisted);
        ck_assert(join_is_listening(&j, &a));
        ck_assert(!join_is_listening(&j, &unlisted));
        join_done(&j, &a, JOIN_EXCHANGE_FAILED, 0);
        ck_assert(join_is_listening(&j, &a));
        set_peers(&j, "a", 5000);
        ck_assert(join_next(&j, in_set, no_members, 5000, &to));
        join_done(&j, &a, JOIN_UNREACHABLE, 5000);
        ck_assert(!join_is_listening(&j, &a));
        join_list_fini(&j);
}

UNIT_MAIN();
