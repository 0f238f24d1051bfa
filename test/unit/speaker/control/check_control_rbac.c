/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what the speaker logs when RBAC denies one resource, before or after an API server outage. The other
 * control loop tests are in check_control.c and check_l2control.c. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/control/l2control.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

static void on_publish(void *, struct desired *d)
{
        desired_free(d);
}

static void on_closed(void *ctx)
{
        ++*(unsigned *)ctx;
}

struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct control_conf conf;
        struct control *control;
        struct l2control *l2;
        struct control_announcer announcer;
        FILE *log;
        unsigned n_closed;
};

static void fixture_open(struct fixture *w)
{
        *w = (struct fixture){ .log = tmpfile(),
                .conf = { .ns = "lb",
                        .node = "n1",
                        .pod = "",
                        .lb_class = "",
                        .pod_labels = "",
                        .announcers = &w->announcer,
                        .n_announcers = 1 } };
        w->l2 = l2control_new(&(struct l2control_conf){ .state_file_path = "", .publish = on_publish });
        w->announcer = l2control_announcer(w->l2);
        log_set_fd(fileno(w->log));
        ck_assert_int_eq(uv_loop_init(&w->loop), 0);
        w->conf.reg = metrics_new();
        w->api = fake_kube_new(&w->loop);
        w->conf.kube = connect_kube(&w->loop, fake_kube_url(w->api), nullptr, w->conf.reg);
        ck_assert_int_eq(control_new(&w->control, &w->conf), 0);
        fake_run_for(&w->loop, 1000);
}

static void fixture_close(struct fixture *w)
{
        control_close(w->control, on_closed, &w->n_closed);
        fake_run_for(&w->loop, 100);
        kube_close(w->conf.kube, on_closed, &w->n_closed);
        fake_kube_close(w->api);
        fake_finish_loop(&w->loop);
        ck_assert_uint_eq(w->n_closed, 2);
        l2control_free(w->l2);
        metrics_free(w->conf.reg);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(w->log), 0);
}

/* Case 0: the denial is temporary, as from an API server that has just started. Case 1: the denial is
 * permanent. */
TEST(lost_permission_is_logged_once, .rows = 2)
{
        struct fixture w;

        fixture_open(&w);
        fake_kube_fail(w.api, "GET", "endpointslices", 500, 100000);
        fake_kube_close_watches(w.api);
        fake_run_for(&w.loop, 1000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is unavailable; retrying"), 1);
        fake_kube_fail(w.api, "GET", "endpointslices", 403, _i == 0 ? 10 : 100000);
        fake_run_for(&w.loop, 15 * 60000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "lacks an RBAC permission"), (unsigned)_i);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is available again"), _i == 0);
        /* The other resources can still be read. */
        ck_assert_uint_eq(unit_count_log_lines(w.log, "keeping the current announcements"), 0);
        ck_assert((unit_count_log_lines(w.log, "\"resource\":\"endpointslices\",\"seconds\"") > 0) ==
                (_i == 1));
        fake_kube_fail(w.api, "GET", "", 0, 0);
        fake_run_for(&w.loop, 10000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is available again"), 1);
        fixture_close(&w);
}

TEST(outage_is_logged_despite_missing_permission)
{
        struct fixture w;
        unsigned logged;

        fixture_open(&w);
        fake_kube_fail(w.api, "GET", "endpointslices", 403, 100000);
        fake_kube_close_watches(w.api);
        fake_run_for(&w.loop, 15 * 60000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "lacks an RBAC permission"), 1);
        logged = unit_count_log_lines(w.log, "is unavailable; retrying");
        fake_kube_fail(w.api, "GET", "", 500, 100000);
        fake_kube_close_watches(w.api);
        fake_run_for(&w.loop, 5000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is unavailable; retrying"), logged + 1);
        fixture_close(&w);
}

/* An API server that has restarted with another key for service accounts rejects the token. */
TEST(new_cause_of_an_outage_is_logged_once)
{
        struct fixture w;

        fixture_open(&w);
        fake_kube_fail(w.api, "GET", "", 500, 100000);
        fake_kube_close_watches(w.api);
        fake_run_for(&w.loop, 5000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is unavailable; retrying"), 1);
        fake_kube_fail(w.api, "GET", "", 401, 100000);
        fake_run_for(&w.loop, 120000);
        ck_assert_uint_eq(unit_count_log_lines(w.log, "is unavailable; retrying"), 2);
        ck_assert_uint_ge(unit_count_log_lines(w.log, "rejects the service account token"), 1);
        fixture_close(&w);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
