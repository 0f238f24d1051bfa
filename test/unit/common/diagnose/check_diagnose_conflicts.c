/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which conflicts in the node reports allow the controller to replace a new IP. */
#include <string.h>

#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/diagnose/condition.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

/* Parts of a node report, in which ` stands for a double quote. */
#define HELD(state, rest) \
        ",`held`:[{`ip`:`10.0.0.1`,`s`:`" state "`,`mac`:`02:00:00:00:00:09`,`since`:90" rest "}]"
#define FIRST_USE       HELD("conflict", ",`first`:true")
#define LINK(mac)       ",`links`:[{`n`:`eth0`,`mac`:`02:00:00:00:00:" mac "`,`up`:true}]"
#define MEMBERS(n1, n2) ",`ring`:{`joined`:true,`members`:[{`n`:`n1`," n1 "},{`n`:`n2`," n2 "}]}"
#define ALIVE           "`s`:`alive`,`ours`:true"
#define DEAD            "`s`:`dead`,`ours`:true"

static const struct {
        const char *what;
        const char *reports[2]; /* nullptr: the speaker publishes no report. */
        bool n1_is_down;
        size_t n_conflicts;
} rows[] = {
        { "another host", { FIRST_USE MEMBERS(ALIVE, ALIVE), LINK("02") MEMBERS(ALIVE, ALIVE) }, false, 1 },
        { "the IP has had an owner", { HELD("conflict", ""), "" }, false, 0 },
        { "a peer answers", { HELD("hold", ",`first`:true"), "" }, false, 0 },
        { "the MAC address is a node's", { FIRST_USE, LINK("09") }, false, 0 },
        { "the reporting speaker is down", { FIRST_USE, "" }, true, 0 },
        { "a speaker without a report", { FIRST_USE, nullptr }, false, 0 },
        { "MetalLB's speaker is a member", { FIRST_USE MEMBERS(ALIVE, "`s`:`alive`"), "" }, false, 0 },
        { "a partition", { FIRST_USE MEMBERS(ALIVE, DEAD), MEMBERS(DEAD, ALIVE) }, false, 0 },
};

static struct object *make_state(size_t node, const char *report)
{
        CLEANUP(buf_fini) struct buf b = {};

        for (const char *c = report; c && *c; c++)
                if (*c == '`')
                        buf_adds(&b, "\\\"");
                else
                        buf_addc(&b, *c);
        return object_from(metadata_decode,
                "{'metadata':{'namespace':'lb','name':'speaker-n%zu','annotations':{'metallb.io/%s':'{\\\"v\\\":2%s}'}}}",
                node, report ? "node-report" : "other", buf_str(&b));
}

TEST(collects_only_trustworthy_conflicts, .rows = ARRAY_LEN(rows))
{
        struct object *owned[6];
        const struct object *nodes[2], *states[2], *pods[2];
        struct announced_lists l = { .nodes = { nodes, 2, true },
                .states = { states, 2, true },
                .pods = { pods, 2, true },
                .ns = "lb",
                .lb_class = "",
                .now_s = 100 };
        struct announced_speakers summary;

        for (size_t i = 0; i < 2; i++) {
                nodes[i] = owned[i] = object_from(node_decode, "{'metadata':{'name':'n%zu'}}", i + 1);
                states[i] = owned[2 + i] = make_state(i + 1, rows[_i].reports[i]);
                pods[i] = owned[4 + i] = object_from(pod_decode,
                        "{'metadata':{'namespace':'lb','name':'speaker-%zu','labels':{'component':'speaker'}},"
                        "'spec':{'nodeName':'n%zu'},'status':{'conditions':[{'type':'Ready','status':'%s'}]}}",
                        i, i + 1, i == 0 && rows[_i].n1_is_down ? "False" : "True");
        }
        ck_assert_int_eq(announced_collect_speakers(&summary, &l), 0);
        ck_assert_msg(summary.n_conflicts == rows[_i].n_conflicts, "%s: %zu conflicts", rows[_i].what,
                summary.n_conflicts);
        for (size_t i = 0; i < summary.n_conflicts; i++) {
                ck_assert_str_eq(summary.conflicts[i].mac, "02:00:00:00:00:09");
                ck_assert_int_eq(summary.conflicts[i].since_s, 90);
        }
        announced_speakers_fini(&summary);
        for (size_t i = 0; i < ARRAY_LEN(owned); i++)
                (void)object_free(owned[i]);
}

UNIT_MAIN();
