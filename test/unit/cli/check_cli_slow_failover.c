/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what `kubectl metallb speakers` and `why` say about a node that has paused. */
#include "test/unit/cli/output.h"

#define SLOW_UNTIL(n, until) \
        REPORT_WITH(n, "\"ring\":{\"joined\":true,\"slowsince\":1799990000,\"slowuntil\":" until "},")
#define SLOW(n) SLOW_UNTIL(n, "1800600000")
#define NOTE(n) \
        "n" n \
        " paused at 2027-01-15T05:13:20Z, as for a snapshot, and since then its IPs fail over only after 5 s. " \
        "That ends at 2027-01-22T06:40:00Z unless it pauses again, or when you restart its speaker"
#define ANY_NOTE "paused at"

/* n1 is elected, and is the owner unless a row names another. */
static const struct output_case why_cases[] = {
        { OUTPUT_WHY, SLOW("1"), NOTE("1"), nullptr, .argument = "web" },
        { OUTPUT_WHY, SLOW("1") L2STATUS("n2"), NOTE("1"), nullptr, .argument = "web" },
        { OUTPUT_WHY, SLOW("2") L2STATUS("n2"), NOTE("2"), nullptr, .argument = "web" },
        { OUTPUT_WHY, SLOW("2"), "is announced by n1", ANY_NOTE, .argument = "web" },
        { OUTPUT_WHY, SLOW_UNTIL("1", "1800000000"), "is announced by n1", ANY_NOTE, .argument = "web" },
};

TEST(why_names_an_owner_or_elected_node_that_has_paused, .rows = ARRAY_LEN(why_cases))
{
        output_expect(&why_cases[_i]);
}

static const struct {
        const char *objects, *text;
        enum cli_format format;
        bool is_shown;
} speakers_cases[] = {
        { SLOW("2"), "\n" NOTE("2") "\n", .is_shown = true },
        { SLOW("2"),
                "slowFailover:\n    since: \"2027-01-15T05:13:20Z\"\n    until: \"2027-01-22T06:40:00Z\"\n",
                CLI_FORMAT_YAML, true },
        { "", "slowFailover", CLI_FORMAT_YAML, false },
        { SLOW_UNTIL("2", "1800000000"), ANY_NOTE, .is_shown = false },
        { ALL_PODS("True", "") SPEAKER("n2", ""), ANY_NOTE, .is_shown = false },
        { SLOW("2") ALL_PODS("True", "") COMPONENT_POD("s2", "speaker", "n2", "False", "") REPORT_WITH(
                  "1", "\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n2\",\"s\":\"dead\"}]},"),
                ANY_NOTE, .is_shown = false },
};

TEST(speakers_names_each_running_node_that_has_paused, .rows = ARRAY_LEN(speakers_cases))
{
        CLEANUP(buf_fini) struct buf text = {};
        struct cli_output out = { .buf = &text, .format = speakers_cases[_i].format };
        struct snapshot s;
        struct model m;

        fixture_build(&s, speakers_cases[_i].objects);
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_eq(cli_cmd_speakers(&out, &m, nullptr), 0);
        ck_assert_msg(
                (strstr(buf_str(&text), speakers_cases[_i].text) != nullptr) == speakers_cases[_i].is_shown,
                "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
