/* SPDX-License-Identifier: Apache-2.0 */
/* Implements api_check.h. The check has its own timer, because the API client's timeout does not include the
 * time that a request waits in the client's queue. */
#include "speaker/control/api_check.h"

#include <errno.h>
#include <stdlib.h>

/* An overloaded API server does not queue requests for /livez. Excluding etcd keeps a slow etcd from delaying
 * the response. */
#define CHECK_PATH "/livez?exclude=etcd"
/* The last part of the timeout runs as a second timer period. If this process was stalled, the loop then reads
 * a response that has already arrived before the check fails. */
#define LAST_READ_MS 100

struct api_check {
        struct kube *kube;
        void (*on_result)(void *ctx, bool reachable);
        void *ctx;
        struct kube_request *request; /* NULL if no check is running. */
        uv_timer_t timer;
        bool closing, timer_closed;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void free_if_closed(struct api_check *a)
{
        void (*closed)(void *ctx) = a->closed;
        void *ctx = a->closed_ctx;

        if (a->request || !a->timer_closed)
                return;
        free(a);
        closed(ctx);
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct api_check *a = ctx;

        a->request = NULL;
        if (a->closing) {
                free_if_closed(a);
                return;
        }
        (void)uv_timer_stop(&a->timer);
        /* A lack of memory says nothing about the server, so the result of earlier requests applies. */
        a->on_result(a->ctx, res->code == -ENOMEM ? kube_reachable(a->kube) : res->code == 0);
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

        if (a->request || a->closing)
                return;
        if (kube_send(a->kube, &a->request, &call) < 0)
                a->on_result(a->ctx, kube_reachable(a->kube));
        else
                (void)uv_timer_start(&a->timer, on_last_read, API_CHECK_TIMEOUT_MS - LAST_READ_MS, 0);
}

int api_check_new(
        struct api_check **ret, struct kube *kube, void (*on_result)(void *ctx, bool reachable), void *ctx)
{
        struct api_check *a = calloc(1, sizeof(*a));

        if (!a)
                return -ENOMEM;
        *a = (struct api_check){ .kube = kube, .on_result = on_result, .ctx = ctx };
        (void)uv_timer_init(kube_loop(kube), &a->timer); /* Never fails. */
        a->timer.data = a;
        *ret = a;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct api_check *a = h->data;

        a->timer_closed = true;
        free_if_closed(a);
}

void api_check_close(struct api_check *a, void (*closed)(void *ctx), void *ctx)
{
        a->closing = true;
        a->closed = closed;
        a->closed_ctx = ctx;
        if (a->request)
                kube_cancel(a->request);
        uv_close((uv_handle_t *)&a->timer, on_timer_closed);
}
