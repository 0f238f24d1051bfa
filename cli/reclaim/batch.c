/* SPDX-License-Identifier: Apache-2.0 */
/* Implements batch.h. */
#include "cli/reclaim/batch.h"

constexpr int LANES = 16; /* The requests that are in flight at once. */

struct batch_lane {
        struct batch_state *state;
        size_t i;
};

struct batch_state {
        const struct batch *b;
        struct kube *kube;
        struct err *e;
        struct batch_lane lanes[LANES];
        size_t n_sent, n_in_flight;
        int result;
};

static void on_done(void *ctx, const struct kube_response *res);

static void send_next(struct batch_lane *lane)
{
        CLEANUP(buf_fini) struct buf path = {}, body = {};
        struct batch_state *s = lane->state;
        const struct batch *b = s->b;
        const bool has_more = s->n_sent < b->n && s->result == 0;

        if (!has_more)
                return;
        lane->i = s->n_sent++;
        b->build(b->ctx, lane->i, &path, &body);
        s->result = kube_send(s->kube, nullptr,
                &(struct kube_call){ .method = b->method,
                        .path = buf_str(&path),
                        .content_type = b->content_type,
                        .body = buf_str(&body),
                        .body_len = body.len,
                        .timeout_ms = b->timeout_s * 1000,
                        .head_bytes = 65536,
                        .on_done = on_done,
                        .ctx = lane });
        s->n_in_flight += s->result == 0;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct batch_lane *lane = ctx;
        struct batch_state *s = lane->state;

        s->n_in_flight--;
        if (res->status == 0)
                s->result = err_set(s->e, res->code, "cannot reach the API server at %s: %s",
                        kube_server(s->kube), res->error[0] ? res->error : err_name(res->code));
        else
                s->b->on_response(s->b->ctx, lane->i, res);
        send_next(lane);
}

static void on_closed(void *)
{
        /* The event loop exits once the client is closed. */
}

static void run(struct batch_state *s, uv_loop_t *loop)
{
        for (size_t i = 0; i < LANES; i++) {
                s->lanes[i].state = s;
                send_next(&s->lanes[i]);
        }
        while (s->n_in_flight > 0)
                (void)uv_run(loop, UV_RUN_ONCE);
        kube_close(s->kube, on_closed, nullptr);
}

int batch_run(const struct batch *b, struct err *e)
{
        struct batch_state s = { .b = b, .e = e };
        uv_loop_t loop;
        int r = uv_loop_init(&loop);

        if (r < 0)
                return r;
        s.result = kube_new(
                &s.kube, &loop, b->kube, &(struct kube_limits){ .max_in_flight = LANES }, nullptr, e);
        if (s.result == 0)
                run(&s, &loop);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        r = uv_loop_close(&loop);
        assert(r == 0);
        return s.result;
}
