/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the guards of --mark-dead-pods, and the bookkeeping of the speakers' reports. */
#include <stdio.h>
#include <string.h>

#include "controller/deadnode/verdict.h"
#include "test/lib/unit.h"

constexpr int NOW_MS = 1000000;

/* Each case differs from a dead node in a cluster of three, whose Lease has the revision 10. */
static const struct {
        const char *name;
        /* One letter per report: c is current, o is older than the Lease, u comes from an unreachable node. */
        const char *reports;
        enum dead_verdict want;
        size_t n_nodes, n_silent;
        uint64_t hold_until_ms;
        bool not_ready, answers, no_lease;
} cases[] = {
        { "two reports", "cc", .want = DEAD_PROCEED },
        { "no report", "", .want = DEAD_TOO_FEW_REPORTS },
        { "one report", "c", .want = DEAD_TOO_FEW_REPORTS },
        { "one report in a cluster of two", "c", DEAD_PROCEED, .n_nodes = 2 },
        { "two nodes report each other", "c", DEAD_TOO_MANY_SILENT, .n_nodes = 2, .n_silent = 2 },
        { "two of five are silent", "cc", DEAD_TOO_MANY_SILENT, .n_nodes = 5, .n_silent = 2 },
        { "two of six are silent", "cc", DEAD_PROCEED, .n_nodes = 6, .n_silent = 2 },
        { "34 of 100 are silent", "cc", DEAD_TOO_MANY_SILENT, .n_nodes = 100, .n_silent = 34 },
        { "Kubernetes was faster", "cc", DEAD_NOT_READY, .not_ready = true },
        { "marked recently", "cc", DEAD_MARKED_RECENTLY, .hold_until_ms = NOW_MS + 1 },
        { "marked long ago", "cc", DEAD_PROCEED, .hold_until_ms = NOW_MS },
        { "false reports", "cccc", DEAD_NOT_SILENT, .answers = true },
        { "the controller reaches no node", "uu", .want = DEAD_REPORTERS_UNREACHABLE },
        { "the controller reaches one reporter", "cu", .want = DEAD_REPORTERS_UNREACHABLE },
        { "the only reporter is unreachable", "u", DEAD_REPORTERS_UNREACHABLE, .n_nodes = 2 },
        { "renewed after both reports", "oo", .want = DEAD_LEASE_RENEWED },
        { "renewed between the reports", "oc", .want = DEAD_LEASE_RENEWED },
        { "an unreachable reporter does not replace an old report", "ocu", .want = DEAD_LEASE_RENEWED },
        { "two current reports among others", "ocuc", .want = DEAD_PROCEED },
        { "no Lease", "cc", DEAD_NO_LEASE, .no_lease = true },
};

TEST(guards_decide, .rows = ARRAY_LEN(cases))
{
        struct dead_node node = { .hold_until_ms = cases[_i].hold_until_ms };
        struct dead_evidence e = { .stage = DEAD_HAS_LEASE,
                .now_ms = NOW_MS,
                .is_ready = !cases[_i].not_ready,
                .n_nodes = cases[_i].n_nodes ? cases[_i].n_nodes : 3,
                .n_silent = MAX(cases[_i].n_silent, (size_t)1),
                .is_silent = !cases[_i].answers,
                .lease_revision = cases[_i].no_lease ? 0 : 10 };
        enum dead_verdict want = cases[_i].want;

        for (const char *r = cases[_i].reports; *r; r++)
                node.reports[node.n_reports++] =
                        (struct dead_report){ .revision = *r == 'o' ? 9 : 11, .is_reachable = *r != 'u' };
        ck_assert_msg(dead_decide(node.n_reports ? &node : nullptr, &e) == want, "%s", cases[_i].name);
        ck_assert((dead_verdict_text(want) != nullptr) == (want >= DEAD_TOO_MANY_SILENT));
        /* A guard objects only once its evidence is there. The hold does not stop the marking that began it. */
        e.stage = DEAD_HAS_REPORTS;
        ck_assert_int_eq(dead_decide(&node, &e), want >= DEAD_NOT_SILENT ? DEAD_PROCEED : want);
        e.stage = DEAD_HAS_PROBES;
        ck_assert_int_eq(dead_decide(&node, &e), want >= DEAD_NO_LEASE ? DEAD_PROCEED : want);
        e.stage = DEAD_IS_MARKING;
        ck_assert_int_eq(dead_decide(&node, &e), want == DEAD_MARKED_RECENTLY ? DEAD_PROCEED : want);
}

static void report(
        struct dead_node **table, const char *by, const char *node, bool is_silent, uint64_t revision)
{
        struct nodereport_watched watched = { node, is_silent };

        dead_nodes_update(
                table, by, &(struct nodereport){ .watched = &watched, .n_watched = 1 }, revision, NOW_MS);
}

TEST(a_rewritten_report_is_not_new)
{
        struct dead_node *table = nullptr, *node;

        report(&table, "a", "x", true, 5);
        report(&table, "b", "x", true, 6);
        node = dead_nodes_find(table, "x");
        ck_assert(node->is_pending && node->n_reports == 2);
        node->is_pending = false;
        report(&table, "a", "x", true, 20);
        ck_assert(!node->is_pending && node->n_reports == 2 && node->reports[0].revision == 5);
        report(&table, "a", "x", false, 21);
        ck_assert(node->n_reports == 1 && strcmp(node->reports[0].reporter, "b") == 0);
        report(&table, "a", "x", true, 22);
        ck_assert(node->is_pending && node->reports[1].revision == 22);
        dead_nodes_free(&table);
}

TEST(the_hold_outlives_the_reports)
{
        struct dead_node *table = nullptr;

        report(&table, "a", "x", true, 5);
        table->hold_until_ms = NOW_MS + DEAD_HOLD_MS;
        dead_nodes_update(&table, "a", nullptr, 0, NOW_MS + DEAD_HOLD_MS - 1);
        ck_assert(table && table->n_reports == 0);
        dead_nodes_update(&table, "b", nullptr, 0, NOW_MS + DEAD_HOLD_MS);
        ck_assert_ptr_null(table);
}

TEST(reports_are_limited)
{
        struct dead_node *table = nullptr;
        char name[DEAD_NAME_MAX + 1] = "";

        memset(name, 'n', DEAD_NAME_MAX);
        report(&table, name, "x", true, 5);
        report(&table, "a", name, true, 5);
        report(&table, "x", "x", true, 5);
        ck_assert_ptr_null(table);
        for (size_t i = 0; i <= DEAD_REPORTS_MAX; i++)
                report(&table, name + 1 + i, "x", true, 5);
        ck_assert_uint_eq(table->n_reports, DEAD_REPORTS_MAX);
        dead_nodes_free(&table);
}

UNIT_MAIN();
