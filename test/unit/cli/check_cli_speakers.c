/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the output of `kubectl metallb speakers`. */
#include "cli/commands/commands.h"
#include "common/diagnose/pods.h"
#include "test/unit/cli/fixture.h"

#define MEMBERSHIP_REPORT(joined, alive, members) \
        "{\"v\":1,\"ring\":{\"joined\":" joined ",\"alive\":" alive ",\"dead\":0,\"members\":[" members "]}}"
#define DEAD(name) "{\"n\":\"" name "\",\"s\":\"dead\"}"

static const struct {
        const char *name, *objects, *expected;
} cases[] = {
        { "found by others, without a right to look for them",
                SPEAKER("n1", MEMBERSHIP_REPORT("false", "2", "")), "alive     -         2 alive   " },
        { "alone, and looking", SPEAKER("n1", MEMBERSHIP_REPORT("false", "1", "")), "1 alive, not joined" },
        { "a few that do not hear each other",
                SPEAKER("n1",
                        MEMBERSHIP_REPORT("true", "1",
                                DEAD("a") "," DEAD("b") "," DEAD("c") "," DEAD("d") "," DEAD("e"))),
                "\nn1 reports d as dead\nn1 reports e as dead\n" },
        { "many",
                SPEAKER("n1",
                        MEMBERSHIP_REPORT("true", "1", DEAD("a") "," DEAD("b") "," DEAD("c") "," DEAD("d")))
                        SPEAKER("n2", MEMBERSHIP_REPORT("true", "1", DEAD("a") "," DEAD("b") "," DEAD("c"))),
                "\nn1 reports d as dead\nn2 reports a as dead\n... and 2 more\n" },
        { "a blocked IP and a failed self-test",
                REPORT_WITH("2",
                        "\"held\":[{\"ip\":\"192.168.1.241\",\"s\":\"hold\",\"mac\":\"02:00:00:00:00:01\"}],"
                        "\"wrong\":[{\"ip\":\"192.168.1.240\",\"s\":\"silent\"}],"),
                "\nn2 does not announce 192.168.1.241: another node (MAC 02:00:00:00:00:01) still announces it\n"
                "n2 reports a failed self-test for 192.168.1.240: ARP/NDP probes from n2 get no reply" },
};

TEST(speakers_table_shows_membership, .rows = ARRAY_LEN(cases))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out };
        struct snapshot s;
        struct model m;

        fixture_build(&s, cases[_i].objects);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_speakers(&p, &m, nullptr), 0);
        ck_assert_msg(strstr(buf_str(&out), cases[_i].expected), "%s:\n%s", cases[_i].name, buf_str(&out));
        model_fini(&m);
        snapshot_fini(&s);
}

#define POD_WITH(args) COMPONENT_POD("s1", "speaker", "n1", "True", args)
static const struct {
        const char *pod;
        bool value;
} flag_cases[] = {
        { POD_WITH(""), false },
        { POD_WITH("--ignore-exclude-lb"), true },
        { POD_WITH("-ignore-exclude-lb=T"), true },
        { POD_WITH("--ignore-exclude-lb=0"), false },
        { POD_WITH("--ignore-exclude-lb=f"), false },
        { POD_WITH("--ignore-exclude-lb=False"), false },
        { POD_WITH("--ignore-exclude-lb, --ignore-exclude-lb=false"), false },
        /* A boolean flag never takes the next argument as its value. */
        { POD_WITH("--ignore-exclude-lb, 'false'"), true },
};

TEST(boolean_flag_is_read_as_the_speaker_reads_it, .rows = ARRAY_LEN(flag_cases))
{
        struct snapshot s;

        fixture_build(&s, flag_cases[_i].pod);
        ck_assert_int_eq(pods_ignores_exclude_label(pod_of(s.lists[SNAP_POD].v[0])), flag_cases[_i].value);
        snapshot_fini(&s);
}

/* With --watch, the same snapshot is filled again for each refresh. */
TEST(refresh_does_not_count_skipped_objects_again)
{
        struct snapshot s = SNAPSHOT_INIT;

        for (int i = 0; i < 2; i++) {
                fixture_add_yaml(&s, "{apiVersion: v1, kind: Service}\n---\n{apiVersion: v1, kind: Secret}");
                ck_assert_uint_eq(s.n_undecodable, 1);
                ck_assert_uint_eq(s.n_other_kinds, 1);
                snapshot_fini(&s);
        }
}

UNIT_MAIN();
