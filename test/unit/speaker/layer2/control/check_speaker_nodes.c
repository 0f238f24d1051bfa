/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which nodes count as having a speaker (speaker/layer2/control/speaker_nodes.h). Nodes are called a to d. */
#include <ctype.h>
#include <string.h>

#include "speaker/layer2/control/speaker_nodes.h"
#include "test/lib/unit.h"

static const char *const names[] = { "a", "b", "c", "d" };
static struct speaker_nodes s;
static uint64_t now_ms;

static void stop(void)
{
        speaker_nodes_fini(&s);
        now_ms = 0;
}

/* @states has one letter for each node: n is a live speaker, w is awaited, x is dead, and - is unknown. */
static void set_members(const char *states)
{
        struct dataplane_member members[ARRAY_LEN(names)];
        size_t n = 0;

        for (size_t i = 0; states[i]; i++)
                if (states[i] != '-')
                        members[n++] = (struct dataplane_member){
                                .name = names[i], .alive = states[i] == 'n', .awaited = states[i] == 'w'
                        };
        speaker_nodes_set_members(&s, members, n, now_ms);
}

/* "+a" adds a Pod on a, "-a" deletes one and "=a" updates one. "mSTATES" sets the members. "half" waits for half
 * of the delay. */
static void apply(const char *step)
{
        if (step[0] == 'h')
                now_ms += SPEAKER_NODES_FORGET_MS / 2;
        else if (step[0] == 'm')
                set_members(step + 1);
        else
                speaker_nodes_update_pod(
                        &s, step[0] == '+' ? "" : step + 1, step[0] == '-' ? "" : step + 1, now_ms);
}

/* Lists the nodes that count, the absent ones in upper case. */
static void describe(char out[static 5])
{
        const char *absent[ARRAY_LEN(names)];
        size_t n_absent = speaker_nodes_absent(&s, absent, ARRAY_LEN(absent));

        memset(out, 0, 5);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (speaker_nodes_has(&s, names[i]))
                        out[strlen(out)] = names[i][0];
        for (size_t i = 0; i < n_absent; i++)
                *strchr(out, absent[i][0]) = (char)toupper(absent[i][0]);
}

static const struct {
        const char *name, *steps[8], *nodes;
} cases[] = {
        { "a Pod counts without a running speaker", { "+a", "half", "half" }, "a" },
        { "a member counts without a Pod", { "mnw", "half", "half" }, "ab" },
        { "a dead member alone does not count", { "mnx" }, "a" },
        { "an unscheduled Pod", { "+", "=", "-" }, "" },
        { "a deleted Pod counts for the delay", { "+a", "-a", "half" }, "A" },
        { "and no longer", { "+a", "-a", "half", "half" }, "" },
        { "a replaced Pod", { "+a", "-a", "half", "+a", "half", "half" }, "a" },
        { "the new Pod comes first", { "+a", "+a", "-a", "half", "half" }, "a" },
        { "an update is no second Pod", { "+a", "=a", "-a" }, "A" },
        { "a lost node keeps its Pod", { "+a", "mn", "mx", "half", "half" }, "a" },
        { "the delay starts when both are gone", { "+a", "mn", "-a", "half", "m-", "half" }, "A" },
        { "other changes do not extend the delay", { "mn", "m-", "half", "m-n", "half" }, "b" },
};

/* The speaker runs only at the deadline, and elects again only if speaker_nodes_run() reports a change. */
TEST(counts_the_nodes, .rows = ARRAY_LEN(cases))
{
        char before[5] = "", after[5] = "";

        for (const char *const *step = cases[_i].steps; *step; step++) {
                bool changed = false;

                apply(*step);
                if (speaker_nodes_deadline(&s) <= now_ms)
                        changed = speaker_nodes_run(&s, now_ms);
                ck_assert_uint_gt(speaker_nodes_deadline(&s), now_ms);
                describe(after);
                ck_assert_msg(changed == (strcmp(before, after) != 0), "%s: %s", cases[_i].name, *step);
                memcpy(before, after, sizeof(before));
        }
        ck_assert_msg(strcmp(after, cases[_i].nodes) == 0, "%s: %s", cases[_i].name, after);
}

TEST(limits_the_absent_nodes)
{
        const char *absent[2];

        apply("mnnnn");
        apply("m");
        ck_assert_uint_eq(speaker_nodes_absent(&s, absent, ARRAY_LEN(absent)), 2);
}

UNIT_MAIN(.teardown = stop);
