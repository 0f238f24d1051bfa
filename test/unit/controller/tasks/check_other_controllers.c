/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for other_controllers: detecting a second controller, and backing off when RBAC denies listing
 * Pods. */
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/runtime/log.h"
#include "controller/tasks/other_controllers.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        struct metrics *m;
        struct events *events;
        struct other_controllers *task;
        unsigned denials;
};

static int deny_pods(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *r = ctx;

        if (r->denials == 0 || strcmp(q->resource, "pods") != 0)
                return FAKE_CLUSTER_NONE;
        r->denials--;
        return 403;
}

static void setup(struct fixture *r, unsigned denials)
{
        struct other_controllers_conf task_conf = {
                .ns = "lb", .pod = "ours", .uid = "", .initial_delay_ms = 10
        };

        *r = (struct fixture){ .denials = denials };
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->api = fake_cluster_new(&r->loop);
        fake_cluster_set_fault(r->api, deny_pods, r);
        fake_cluster_put(r->api, "pods",
                "{\"metadata\":{\"namespace\":\"theirs\",\"name\":\"c\",\"labels\":{\"app.kubernetes.io/name\":\"metallb\","
                "\"app.kubernetes.io/component\":\"controller\"}},\"status\":{\"phase\":\"Running\"}}");
        r->m = metrics_new();
        r->k = connect_kube(&r->loop, fake_cluster_url(r->api), nullptr, r->m);
        r->events = events_new(r->k, "metallb-controller", "h", r->m);
        task_conf.kube = r->k;
        task_conf.events = r->events;
        task_conf.reg = r->m;
        r->task = other_controllers_new(&task_conf);
}

static void on_kube_closed(void *ctx)
{
        fake_cluster_close(((struct fixture *)ctx)->api);
}

static void on_events_closed(void *ctx)
{
        struct fixture *r = ctx;

        kube_close(r->k, on_kube_closed, r);
}

static void on_closed(void *ctx)
{
        struct fixture *r = ctx;

        events_close(r->events, on_events_closed, r);
}

static void teardown(struct fixture *r)
{
        other_controllers_close(r->task, on_closed, r);
        fake_finish_loop(&r->loop);
        metrics_free(r->m);
}

static bool reports_other_controller(const struct fixture *r)
{
        CLEANUP(buf_fini) struct buf text = {};

        metrics_print(r->m, &text);
        return !strstr(buf_str(&text), "\nmetallb_controller_rivals 0\n");
}

static const unsigned transient_denials[] = { 0, 2 };

TEST(other_controller_is_detected, .rows = ARRAY_LEN(transient_denials))
{
        struct fixture r;

        setup(&r, transient_denials[_i]);
        fake_run_for(&r.loop, transient_denials[_i] ? 130000 : 5000);
        ck_assert(reports_other_controller(&r));
        teardown(&r);
}

TEST(denied_pod_list_is_retried_rarely)
{
        struct fixture r;

        setup(&r, 1000000);
        fake_run_for(&r.loop, 30 * 60 * 1000);
        ck_assert_uint_le(fake_cluster_requests(r.api, "GET", "pods"), 6);
        teardown(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
