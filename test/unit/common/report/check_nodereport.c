/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the encoding and decoding of node reports, including the size limits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/report/nodereport.h"
#include "test/lib/unit.h"

/* A report with every key of format 1, without its opening "v". */
static const char format1_keys[] =
        "\"ver\":\"1.2.3\",\"ring\":{\"joined\":true,\"withhold\":1700000000,\"alive\":2,\"dead\":1,"
        "\"members\":[{\"n\":\"n1\",\"s\":\"alive\",\"ip\":\"10.0.0.1\",\"ours\":true},"
        "{\"n\":\"n2\",\"s\":\"alive\",\"ip\":\"fd00::2\"},{\"n\":\"n3\",\"s\":\"dead\"}]},"
        "\"held\":[{\"ip\":\"192.0.2.9\",\"s\":\"conflict\",\"mac\":\"02:00:00:00:00:09\",\"if\":\"eth0\","
        "\"since\":1700000001},{\"ip\":\"2001:db8::9\",\"s\":\"hold\",\"mac\":\"02:00:00:00:00:08\","
        "\"node\":\"n3\"}],"
        "\"wrong\":[{\"ip\":\"192.0.2.10\",\"s\":\"silent\",\"node\":\"n2\",\"since\":1700000002},"
        "{\"ip\":\"192.0.2.11\",\"s\":\"kernel\",\"if\":\"kube-ipvs0\"}],"
        "\"links\":[{\"n\":\"eth0\",\"mac\":\"02:00:00:00:00:01\",\"up\":true,"
        "\"nets\":[\"192.0.2.0/24\",\"2001:db8::/64\"]},{\"n\":\"eth1\",\"mac\":\"02:00:00:00:00:02\"}]}";

static const char format2_report[] =
        "{\"v\":2,\"anysubnet\":true,\"fwdcheck\":\"warn\",\"ring\":{\"joined\":true,\"nofailback\":true,\"left\":1,"
        "\"members\":[{\"n\":\"n1\",\"s\":\"left\",\"ours\":true,\"awaited\":true}]},"
        "\"watched\":[{\"n\":\"n1\",\"silent\":true},{\"n\":\"n2\"}],"
        "\"unfit\":[{\"ip\":\"192.0.2.1\",\"s\":\"noLink\"},{\"ip\":\"192.0.2.2\",\"s\":\"cutOff\"}],"
        "\"unchecked\":[\"192.0.2.3\",\"2001:db8::3\"],"
        "\"moves\":[{\"ip\":\"192.0.2.5\",\"from\":\"n1\",\"cause\":\"nodeDown\",\"at\":1700000009},"
        "{\"ip\":\"192.0.2.4\",\"cause\":\"preferred\",\"at\":1700000001}]}";

static const char *full_report(struct arena *a, int format)
{
        return arena_printf(a, "{\"v\":%d,%s", format, format1_keys);
}

static struct ip ip(const char *text)
{
        struct ip a;

        ck_assert_int_eq(ip_parse(&a, text), 0);
        return a;
}

static struct ip_prefix prefix(const char *text)
{
        struct ip_prefix p;

        ck_assert_int_eq(ip_prefix_parse(&p, text, nullptr), 0);
        return p;
}

/* The input lists are unsorted, so this test also checks that the encoder sorts them. */
TEST(encodes_all_fields)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct ip_prefix nets[] = { prefix("2001:db8::/64"), prefix("192.0.2.0/24") };
        struct nodereport_link links[] = { { "eth1", { 2, 0, 0, 0, 0, 2 }, false, nullptr, 0 },
                { "eth0", { 2, 0, 0, 0, 0, 1 }, true, nets, 2 } };
        struct nodereport_member members[] = { { "n3", NODEREPORT_DEAD, { .family = IP_NONE }, false, false },
                { "n2", NODEREPORT_ALIVE, ip("fd00::2"), false, false },
                { "n1", NODEREPORT_ALIVE, ip("10.0.0.1"), true, false } };
        struct nodereport_address blocked[] = {
                { ip("2001:db8::9"), NODEREPORT_BLOCKED_BY_PEER, { 2, 0, 0, 0, 0, 8 }, "", "n3", 0, false },
                { ip("192.0.2.9"), NODEREPORT_CONFLICT, { 2, 0, 0, 0, 0, 9 }, "eth0", "", 1700000001, false }
        };
        struct nodereport_address anomalies[] = { { ip("192.0.2.11"), NODEREPORT_KERNEL, {}, "kube-ipvs0", "",
                                                          0, false },
                { ip("192.0.2.10"), NODEREPORT_NO_REPLY, {}, "", "n2", 1700000002, false } };
        struct nodereport r = { .version = "1.2.3",
                .has_memberlist = true,
                .joined = true,
                .failback_until_s = 1700000000,
                .members = members,
                .n_members = 3,
                .blocked = blocked,
                .n_blocked = 2,
                .anomalies = anomalies,
                .n_anomalies = 2,
                .links = links,
                .n_links = 2 };

        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b), full_report(a, 7));
}

/* A report in format 1 decodes without loss. */
TEST(decode_and_encode_round_trip)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport r;

        ck_assert_int_eq(nodereport_decode(&r, a, full_report(a, 1)), 0);
        ck_assert(r.format == 1 && !r.any_subnet && !r.no_failback &&
                r.n_unfit + r.n_unchecked + r.n_moves == 0);
        ck_assert_str_eq(r.version, "1.2.3");
        ck_assert(r.has_memberlist && r.joined && !r.leaving && !r.truncated);
        ck_assert_uint_eq(r.state_counts[NODEREPORT_ALIVE], 2);
        ck_assert_uint_eq(r.state_counts[NODEREPORT_DEAD], 1);
        ck_assert_uint_eq(r.n_members, 3);
        ck_assert_str_eq(r.members[1].name, "n2");
        ck_assert(r.members[0].is_native && !r.members[1].is_native);
        ck_assert_int_eq(r.members[2].state, NODEREPORT_DEAD);
        ck_assert_str_eq(r.blocked[0].iface, "eth0");
        ck_assert_int_eq(r.blocked[1].reason, NODEREPORT_BLOCKED_BY_PEER);
        ck_assert_str_eq(r.anomalies[0].node, "n2");
        ck_assert(r.links[0].up && r.links[0].n_subnets == 2 && !r.links[1].up);
        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b), full_report(a, 7));
}

TEST(format2_keys_round_trip)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport_unfit unfit[] = { { ip("192.0.2.2"), "cutOff" }, { ip("192.0.2.1"), "noLink" } };
        struct ip unchecked[] = { ip("2001:db8::3"), ip("192.0.2.3") };
        struct nodereport r;

        ck_assert_int_eq(nodereport_decode(&r, a, format2_report), 0);
        ck_assert(r.format == 2 && r.any_subnet && r.no_failback && r.members[0].is_awaited);
        ck_assert_int_eq(r.forwarding, NODEREPORT_FORWARDING_WARN);
        ck_assert(r.n_unfit == 2 && r.n_unchecked == 2 && r.n_moves == 2);
        ck_assert(nodereport_find_watched(&r, "n1")->is_silent &&
                !nodereport_find_watched(&r, "n2")->is_silent);
        ck_assert_ptr_null(nodereport_find_watched(&r, "n3"));
        ck_assert_str_eq(r.unfit[1].fitness, "cutOff");
        ck_assert(ip_equal(&r.unchecked[1], &unchecked[0]));
        ck_assert_str_eq(r.moves[1].from, "");
        r.unfit = unfit; /* The same entries in another order must give the same text. */
        r.unchecked = unchecked;
        nodereport_encode(&b, &r);
        ck_assert_str_eq(strchr(buf_str(&b), ','), strchr(format2_report, ',')); /* All but the version. */
}

TEST(format3_keys_round_trip)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport r;

        ck_assert_int_eq(
                nodereport_decode(&r, a, "{\"v\":3,\"speakernodes\":true,\"absent\":[\"n2\",7,\"n1\"]}"), 0);
        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b), "{\"v\":7,\"speakernodes\":true,\"absent\":[\"n1\",\"n2\"]}");
}

TEST(format6_keys_round_trip)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport r;

        ck_assert_int_eq(
                nodereport_decode(&r, a,
                        "{\"v\":6,\"ring\":{\"unbound\":\"fd00::1\"},\"unproven\":[\"10.0.0.2\",7,\"x\",\"10.0.0.1\"]}"),
                0);
        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b),
                "{\"v\":7,\"ring\":{\"joined\":false,\"unbound\":\"fd00::1\"},\"unproven\":[\"10.0.0.1\",\"10.0.0.2\"]}");
}

TEST(format7_keys_round_trip)
{
        static const char text[] = "{\"v\":7,\"ring\":{\"joined\":true,\"slowsince\":10,\"slowuntil\":20}}";
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport r;

        ck_assert_int_eq(nodereport_decode(&r, a, text), 0);
        ck_assert(r.slow_since_s == 10 && r.slow_until_s == 20);
        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b), text);
}

static const struct {
        const char *name, *text;
        int want;
} unusual_cases[] = {
        { "nothing known", "{\"v\":1}", 0 },
        { "a later version",
                "{\"v\":2,\"more\":[1,2],\"links\":[{\"n\":\"e\",\"mac\":\"02:00:00:00:00:01\",\"x\":{}}]}",
                0 },
        { "not JSON", "eth0 up", ERR_MALFORMED },
        { "no version", "{\"ver\":\"1\"}", ERR_MALFORMED },
        { "empty", "", ERR_MALFORMED },
        { "a list", "[]", ERR_MALFORMED },
        { "wrong types", "{\"v\":1,\"ring\":[],\"held\":{},\"wrong\":7,\"links\":\"x\",\"cut\":\"yes\"}", 0 },
        { "invalid values for the keys of format 2",
                "{\"v\":2,\"fwdcheck\":\"x\",\"unfit\":[{\"s\":\"noLink\"},7],\"unchecked\":[\"x\",{},null],\"moves\":[{\"ip\":1},[]]}",
                0 },
        { "entries that make no sense",
                "{\"v\":1,\"held\":[{\"ip\":\"x\",\"s\":\"hold\"},{\"ip\":\"192.0.2.1\",\"s\":\"silent\"},7],"
                "\"wrong\":[{\"ip\":\"192.0.2.1\",\"s\":\"hold\"}],\"links\":[{\"n\":\"\"},{\"n\":\"e\",\"mac\":\"2:3\"}],"
                "\"ring\":{\"members\":[{\"n\":\"a\",\"s\":\"odd\"},{\"s\":\"alive\"},null]}}",
                0 },
};

TEST(handles_unusual_input, .rows = ARRAY_LEN(unusual_cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        struct nodereport r;

        ck_assert_int_eq(nodereport_decode(&r, a, unusual_cases[_i].text), unusual_cases[_i].want);
        if (unusual_cases[_i].want < 0)
                return;
        ck_assert(r.n_blocked == 0 && r.n_anomalies == 0 && r.n_members == 0 && !r.truncated && r.version);
        ck_assert(r.n_unfit + r.n_unchecked + r.n_moves == 0 && r.forwarding == NODEREPORT_FORWARDING_ACT);
        ck_assert_uint_eq(r.n_links, strstr(unusual_cases[_i].text, "more") ? 1 : 0);
}

static struct nodereport_member *members_new(size_t n, size_t n_dead)
{
        struct nodereport_member *m = calloc(n, sizeof(*m));

        ck_assert_ptr_nonnull(m);
        for (size_t i = 0; i < n; i++) {
                char name[200];

                (void)snprintf(name, sizeof(name), "node-%0150zu", i);
                m[i] = (struct nodereport_member){ strdup(name),
                        i < n_dead ? NODEREPORT_DEAD : NODEREPORT_ALIVE, { IP_V4, { 10, 0, 0, (uint8_t)i } },
                        true, false };
        }
        return m;
}

static void members_free(struct nodereport_member *m, size_t n)
{
        for (size_t i = 0; i < n; i++)
                free((void *)(uintptr_t)m[i].name);
        free(m);
}

static const struct {
        size_t n, n_dead, listed;
        bool truncated;
} size_cases[] = {
        { 64, 3, 64, false },
        { 65, 3, 3, false },
        { 1000, 2, 2, false },
        { 1000, 1000, 0, true }, /* As many members as fit are listed. */
};

TEST(large_cluster_is_summarized, .rows = ARRAY_LEN(size_cases))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport_link link = { "eth0", { 2, 0, 0, 0, 0, 1 }, true, nullptr, 0 };
        struct nodereport r = { .version = "1", .has_memberlist = true, .links = &link, .n_links = 1 }, got;

        r.n_members = size_cases[_i].n;
        r.members = members_new(size_cases[_i].n, size_cases[_i].n_dead);
        nodereport_encode(&b, &r);
        ck_assert_uint_le(b.len, NODEREPORT_MAX);
        ck_assert_int_eq(nodereport_decode(&got, a, buf_str(&b)), 0);
        ck_assert(got.truncated == size_cases[_i].truncated);
        ck_assert_uint_eq(got.state_counts[NODEREPORT_DEAD], size_cases[_i].n_dead);
        ck_assert_uint_eq(got.state_counts[NODEREPORT_ALIVE], size_cases[_i].n - size_cases[_i].n_dead);
        if (size_cases[_i].truncated)
                ck_assert_uint_gt(got.n_members, 100);
        else
                ck_assert_uint_eq(got.n_members, size_cases[_i].listed);
        members_free(r.members, r.n_members);
}

TEST(oversized_report_is_rejected)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        char *text = malloc(NODEREPORT_MAX + 2);
        struct nodereport r;

        ck_assert_ptr_nonnull(text);
        memset(text, ' ', NODEREPORT_MAX + 1);
        memcpy(text, "{\"v\":1}", 7);
        text[NODEREPORT_MAX + 1] = '\0';
        ck_assert_int_eq(nodereport_decode(&r, a, text), ERR_TOO_BIG);
        text[NODEREPORT_MAX] = '\0';
        ck_assert_int_eq(nodereport_decode(&r, a, text), 0);
        free(text);
}

UNIT_MAIN();
