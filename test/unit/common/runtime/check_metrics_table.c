/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the registration of a table of metrics. */
#include <stdio.h>
#include <string.h>

#include "common/runtime/metrics.h"
#include "test/lib/unit.h"

struct handles {
        struct series *plain, *fixed;
        struct metrics_family *family;
};

/* The table is gone when this function returns, so the registry must have copied the list of labels. */
static void register_table(struct metrics *m, struct handles *h)
{
        static const double bounds[] = { 1, 2 };
        const struct metric_def defs[] = {
                { METRIC_HISTOGRAM, "plain", "P.", METRIC_BOUNDS(bounds), .series = &h->plain },
                { METRIC_GAUGE, "fixed", "F.", .labels = { "a" }, .values = { "x" }, .series = &h->fixed },
                { METRIC_COUNTER, "family", "G.", .labels = { "a", "b", "c", "d" }, .family = &h->family },
        };

        metrics_register(m, defs, ARRAY_LEN(defs));
}

TEST(table_fills_the_handles)
{
        CLEANUP(metrics_freep) struct metrics *m = nullptr;
        CLEANUP(buf_fini) struct buf out = {};
        struct handles h = {};

        register_table(nullptr, &h);
        ck_assert(!h.plain && !h.fixed && !h.family);
        m = metrics_new();
        register_table(m, &h);
        series_observe(h.plain, 2);
        series_set(h.fixed, 7);
        series_add(metrics_with(h.family, "1", "2", "3", "4"), 3);
        metrics_print(m, &out);
        ck_assert_ptr_nonnull(strstr(buf_str(&out), "plain_bucket{le=\"2\"} 1\n"));
        ck_assert_ptr_nonnull(strstr(buf_str(&out), "fixed{a=\"x\"} 7\n"));
        ck_assert_ptr_nonnull(strstr(buf_str(&out), "family{a=\"1\",b=\"2\",c=\"3\",d=\"4\"} 3\n"));
}

static const struct metric_def group_defs[] = {
        { METRIC_COUNTER, "b", "B.", .labels = { "ip" } },
        { METRIC_COUNTER, "a", "A.", .labels = { "ip" } },
        { METRIC_COUNTER, "c", "C.", .labels = { "ip" } },
};

/* 150 series are printed in several batches. */
TEST(counter_group_prints_like_separate_counters)
{
        CLEANUP(metrics_freep) struct metrics *grouped = nullptr, *separate = nullptr;
        CLEANUP(buf_fini) struct buf got = {}, want = {};
        struct metrics_family *group;

        grouped = metrics_new();
        separate = metrics_new();
        group = metrics_counter_group(grouped, group_defs, ARRAY_LEN(group_defs));
        ck_assert_ptr_eq(metrics_counter_group(grouped, group_defs, ARRAY_LEN(group_defs)), group);
        for (size_t row = 0; row < ARRAY_LEN(group_defs); row++) {
                const struct metric_def *d = &group_defs[row];
                struct metrics_family *f =
                        metrics_family(separate, d->type, d->name, d->help, d->labels, nullptr, 0);

                for (size_t i = 0; i < 150; i++) {
                        char ip[32];

                        (void)snprintf(ip, sizeof(ip), "192.0.2.%zu", i);
                        series_add(metrics_with(f, ip), (double)(row + 1 + i % 3));
                        for (size_t k = 0; k < row + 1 + i % 3; k++)
                                series_count(metrics_with(group, ip), row);
                }
                metrics_drop(f, "192.0.2.7");
        }
        metrics_drop(group, "192.0.2.7");
        metrics_print(grouped, &got);
        metrics_print(separate, &want);
        ck_assert(strcmp(buf_str(&got), buf_str(&want)) == 0);
}

TEST(counter_group_is_null_without_a_registry)
{
        ck_assert_ptr_null(metrics_counter_group(nullptr, group_defs, ARRAY_LEN(group_defs)));
        series_count(nullptr, 1);
}

UNIT_MAIN();
