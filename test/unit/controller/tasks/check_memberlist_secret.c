/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for closing the memberlist Secret task while one of its requests is in flight. */
#include <stdlib.h>
#include <string.h>

#include "common/runtime/log.h"
#include "controller/tasks/memberlist_secret.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

constexpr int N_REQUESTS = 3; /* List the Secret, get the Deployment, create the Secret. */

struct fixture {
        uv_loop_t loop;
        struct fake_http *api;
        struct kube *k;
        struct memberlist_secret *task;
        unsigned close_at; /* Number of the request during which the task is closed, starting at 1. */
        unsigned n_closed;
};

static void on_task_closed(void *ctx)
{
        ((struct fixture *)ctx)->n_closed++;
}

static bool is_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed > 0;
}

/* This handler runs in the loop's poll phase. A close that starts here finishes closing the task's timer
 * before the canceled request completes, so the request's callback is the one that frees the task. */
static void on_request(void *ctx, struct fake_conn *c, const struct fake_request *)
{
        struct fixture *f = ctx;

        if (fake_http_requests(f->api) == f->close_at)
                memberlist_secret_close(TAKE(f->task), on_task_closed, f);
        else
                fake_reply(c, 200, "", "{\"metadata\":{\"uid\":\"u\"},\"items\":[]}");
}

static void on_kube_closed(void *ctx)
{
        fake_http_close(((struct fixture *)ctx)->api);
}

TEST(closes_with_request_in_flight, .first_row = 1, .rows = N_REQUESTS + 1)
{
        struct fixture f = { .close_at = (unsigned)_i };
        struct memberlist_secret_conf conf = { .ns = "lb", .name = "memberlist", .deployment = "controller" };

        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        f.api = fake_http_new(&f.loop, on_request, &f);
        f.k = connect_kube(&f.loop, fake_http_url(f.api), nullptr, nullptr);
        conf.kube = f.k;
        f.task = memberlist_secret_new(&conf);

        ck_assert(fake_run_until(&f.loop, is_closed, &f));
        ck_assert_uint_eq(fake_http_requests(f.api), f.close_at);
        kube_close(f.k, on_kube_closed, &f);
        fake_finish_loop(&f.loop);
        ck_assert_uint_eq(f.n_closed, 1);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
