/* SPDX-License-Identifier: Apache-2.0 */
/* Implements api_check.h. The check has its own timer, because the API client's timeout does not include the
 * time that a request waits in the client's queue. */
#include "speaker/layer2/control/api_check.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"

/* An overloaded API server does not queue requests for /livez. Excluding etcd keeps a slow etcd from delaying
 * the response. */
#define CHECK_PATH "/livez?exclude=etcd"
/* The last part of the timeout runs as a second timer period. If this process was stalled, the loop then reads
 * a response that has already arrived before the check fails. */
constexpr int LAST_READ_MS = 100;

struct api_check {
        struct kube *kube;
        void (*on_result)(void *ctx, bool reachable);
        void *ctx;
        struct kube_request *request; /* nullptr if no check is running. */
        uv_timer_t timer;
        struct closer closer;
};

static void on_done(void *ctx, const struct kube_response *res)
{
        struct api_check *a = ctx;

        a->request = nullptr;
        if (!closer_finish_job(&a->closer))
                return;
        (void)uv_timer_stop(&a->timer);
        a->on_result(a->ctx, res->code == 0);
}

static void on_timeout(uv_timer_t *t)
{
        kube_cancel(container_of(t, struct api_check, timer)->request); /* on_done() reports the result. */
}

static void on_last_read(uv_timer_t *t)
{
        (void)uv_timer_start(t, on_timeout, LAST_READ_MS, 0);
}

void api_check_start(struct api_check *a)
{
        const struct kube_call call = { .method = "GET",
                .path = CHECK_PATH,
                .on_done = on_done,
                .ctx = a,
                .verb = "get",
                .resource = "livez" };

        if (a->request || a->closer.closing)
                return;
        if (kube_send(a->kube, &a->request, &call) < 0) {
                a->on_result(a->ctx, kube_reachable(a->kube));
                return;
        }
        closer_ref(&a->closer);
        (void)uv_timer_start(&a->timer, on_last_read, API_CHECK_TIMEOUT_MS - LAST_READ_MS, 0);
}

struct api_check *api_check_new(struct kube *kube, void (*on_result)(void *ctx, bool reachable), void *ctx)
{
        struct api_check *a = xcalloc(1, sizeof(*a));

        *a = (struct api_check){ .kube = kube, .on_result = on_result, .ctx = ctx };
        (void)uv_timer_init(kube_loop(kube), &a->timer); /* Never fails. */
        closer_init(&a->closer, free, a);
        return a;
}

void api_check_close(struct api_check *a, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&a->closer, closed, ctx))
                return;
        if (a->request)
                kube_cancel(a->request);
        closer_close_last(&a->closer, &a->timer);
}
