/* SPDX-License-Identifier: Apache-2.0 */
/* Tests watch events that arrive together: the order in which they take effect, and the latency that batching
 * adds. */
#include <stdio.h>
#include <string.h>

#include "test/lib/kube/controller_fixture.h"
#include "test/lib/unit.h"

struct write_stats { /* Writes to Service statuses, as seen by the API server. */
        uv_loop_t *loop;
        unsigned n, n_batches;
        /* Time of the last write, and the longest interval between two writes. */
        uint64_t last_ms, longest_ms;
};

static int count_status_write(void *ctx, const struct fake_cluster_request *q)
{
        struct write_stats *w = ctx;

        if (strcmp(q->resource, "services") == 0 && strcmp(q->sub, "status") == 0) {
                uint64_t pause_ms = w->n++ > 0 ? uv_now(w->loop) - w->last_ms : 0;

                w->n_batches += pause_ms > 3;
                w->longest_ms = MAX(w->longest_ms, pause_ms);
                w->last_ms = uv_now(w->loop);
        }
        return FAKE_CLUSTER_NONE;
}

static void open_counted(struct controller_fixture *s, struct write_stats *w)
{
        controller_fixture_init(s);
        *w = (struct write_stats){ .loop = &s->loop };
        fake_cluster_set_fault(s->api, count_status_write, w);
        controller_fixture_put_pool(s, "p", "10.1.0.0/16");
        controller_fixture_start(s);
        controller_fixture_wait_idle(s);
        fake_run_for(&s->loop, 500);
}

/* Creates the Service number @i and returns its name, which is valid until the next call. */
static const char *put_numbered(struct controller_fixture *s, unsigned i)
{
        static char name[16];

        (void)snprintf(name, sizeof(name), "s%u", i);
        controller_fixture_put_service(s, name, "LoadBalancer", "{}");
        return name;
}

/* The Service is read first. The same read also has a pool that takes precedence (case 0), or a node that has
 * the pool's first address (case 1). */
TEST(pools_and_nodes_are_applied_before_services, .rows = 2)
{
        struct write_stats w;
        struct controller_fixture s;

        open_counted(&s, &w);
        controller_fixture_put_service(&s, "web", "LoadBalancer", "{}");
        if (_i == 0)
                controller_fixture_put_pool(&s, "a", "10.2.0.0/24");
        else
                fake_cluster_put(s.api, "nodes",
                        "{\"metadata\":{\"name\":\"n2\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"10.1.0.0\"}]}}");
        fake_run_for(&s.loop, 500);
        ck_assert_str_eq(service_ip(&s, "web"), _i == 0 ? "10.2.0.0" : "10.1.0.1");
        ck_assert_uint_eq(w.n, 1);
        controller_fixture_fini(&s);
}

TEST(high_event_rate_is_batched)
{
        struct write_stats w;
        struct controller_fixture s;

        open_counted(&s, &w);
        for (unsigned i = 0; i < 300; i++) {
                put_numbered(&s, i);
                fake_run_for(&s.loop, 8);
        }
        fake_run_for(&s.loop, 100);
        ck_assert_uint_eq(w.n, 300);
        ck_assert_uint_le(w.n_batches, 150);
        fake_run_for(&s.loop, 10000);
        for (unsigned i = 300; i < 320; i++) {
                /* Create Services one at a time, like a script that waits for each. */
                const char *name = put_numbered(&s, i);

                fake_run_for(&s.loop, 20);
                ck_assert_str_ne(service_ip(&s, name), "");
                fake_run_for(&s.loop, 20);
        }
        controller_fixture_fini(&s);
}

TEST(backlog_is_processed_without_pauses)
{
        struct write_stats w;
        struct controller_fixture s;

        open_counted(&s, &w);
        for (unsigned i = 0; i < 800; i++)
                put_numbered(&s, i);
        /* The total time depends on the machine, so it is not checked. */
        for (unsigned i = 0; i < 50 && w.n < 800; i++)
                fake_run_for(&s.loop, 100);
        ck_assert_uint_eq(w.n, 800);
        ck_assert_uint_lt(w.longest_ms, 30);
        controller_fixture_fini(&s);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
