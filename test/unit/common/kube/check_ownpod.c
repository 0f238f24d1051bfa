/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of common/kube/ownpod.h: the callbacks and log messages while the process's own Pod cannot be
 * read. */
#include "common/kube/ownpod.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        int denials_left; /* Number of further requests for the Pod that get a 403. */
        unsigned n_null_uids, n_uids, n_closed;
};

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *w = ctx;

        if (strcmp(q->resource, "pods") != 0 || w->denials_left == 0)
                return FAKE_CLUSTER_NONE;
        w->denials_left--;
        return 403;
}

static void on_uid(void *ctx, const char *uid)
{
        struct fixture *w = ctx;

        w->n_uids += uid != nullptr;
        w->n_null_uids += uid == nullptr;
}

static int ignore_data(void *, const char *, size_t)
{
        return 0;
}

static void ignore_response(void *, const struct kube_response *)
{
}

static void on_closed(void *ctx)
{
        struct fixture *w = ctx;

        if (++w->n_closed == 1)
                kube_close(w->k, on_closed, w);
        else
                fake_cluster_close(w->api);
}

/* The read is denied for a few seconds, as by a newly started API server (case 0), or permanently (case 1).
 * In both cases, on_uid(nullptr) lets the caller continue immediately. */
TEST(only_missing_permission_is_logged, .rows = 2)
{
        struct fixture w = { .denials_left = _i == 0 ? 3 : 100000 };
        struct ownpod_conf conf = { .ns = "lb", .pod = "speaker-a", .on_uid = on_uid, .ctx = &w };
        const struct kube_call granted = { .method = "GET",
                .path = "/api/v1/services?watch=1",
                .stream = true,
                .on_data = ignore_data,
                .on_done = ignore_response };
        FILE *log = tmpfile();
        struct ownpod *pod;

        ck_assert_ptr_nonnull(log);
        log_set_fd(fileno(log));
        ck_assert_int_eq(log_set_level("warn"), 0);
        ck_assert_int_eq(uv_loop_init(&w.loop), 0);
        w.api = fake_cluster_new(&w.loop);
        fake_cluster_set_fault(w.api, inject_fault, &w);
        fake_cluster_put(w.api, "pods", "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"speaker-a\"}}");
        w.k = connect_kube(&w.loop, fake_cluster_url(w.api), nullptr, nullptr);
        ck_assert_int_eq(kube_send(w.k, nullptr, &granted), 0);
        conf.kube = w.k;
        pod = ownpod_new(&conf);
        fake_run_for(&w.loop, 500);
        ck_assert_uint_eq(w.n_null_uids, 1);
        fake_run_for(&w.loop, 20000);
        ck_assert_uint_eq(unit_count_log_lines(log, "cannot read this Pod"), 0);
        fake_run_for(&w.loop, 20 * 60000);
        ck_assert_uint_eq(unit_count_log_lines(log, "cannot read this Pod"), (unsigned)_i);
        ck_assert_uint_eq(w.n_uids, _i == 0);
        ck_assert_uint_eq(w.n_null_uids, 1);
        ownpod_close(pod, on_closed, &w);
        fake_finish_loop(&w.loop);
        ck_assert_uint_eq(w.n_closed, 2);
        ck_assert_int_eq(log_set_level("none"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
