/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* client_fixture - an API client connected to a fake HTTP server, for the tests of common/kube/kube.h. */
#include "common/kube/kube.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"
#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr int REQUESTS_MAX = 64;

struct request_result { /* Records what the callbacks of one request received. */
        unsigned n_done, n_opened;
        int code, status;
        unsigned retry_after_s;
        struct buf body, error, data; /* `data` holds the bytes received through on_data. */
        struct kube_request *req;
        int stop_with; /* Value that on_data returns for the first body bytes. */
        bool cancel_in_data;
        bool inside_send; /* True during kube_send(), which must not run any callback. */
};

struct client_fixture {
        uv_loop_t loop;
        struct fake_http *f;
        struct kube *k;
        struct request_result results[REQUESTS_MAX];
        unsigned n_closed;
        /* Connections whose requests the handler has not answered yet. */
        struct fake_conn *pending[REQUESTS_MAX];
        unsigned n_pending, max_pending;
        struct buf log; /* One "GET /path\n" line per request. */
        struct buf last_headers, last_body;
        char want_token[32];
        int status; /* HTTP status with which the handler responds. */
        const char *headers, *body;
};

static inline void handler_defer(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct client_fixture *w = ctx;

        buf_addf(&w->log, "%s %s\n", req->method, req->target);
        w->pending[w->n_pending++] = c;
        w->max_pending = MAX(w->max_pending, w->n_pending);
}

static inline void handler_reply(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct client_fixture *w = ctx;

        buf_addf(&w->log, "%s %s\n", req->method, req->target);
        buf_reset(&w->last_headers);
        buf_adds(&w->last_headers, req->headers);
        buf_reset(&w->last_body);
        buf_add(&w->last_body, req->body, req->body_len);
        fake_reply(c, w->status, w->headers, w->body);
}

static inline void on_done(void *ctx, const struct kube_response *res)
{
        struct request_result *s = ctx;

        ck_assert(!s->inside_send);
        s->req = nullptr;
        s->n_done++;
        s->code = res->code;
        s->status = res->status;
        s->retry_after_s = res->retry_after_s;
        ck_assert_uint_eq(strlen(res->body), res->len);
        buf_adds(&s->body, res->body);
        buf_adds(&s->error, res->error);
}

static inline int on_data(void *ctx, const char *bytes, size_t len)
{
        struct request_result *s = ctx;

        ck_assert_uint_eq(s->n_done, 0);
        if (len == 0) {
                s->n_opened++;
                return 0;
        }
        ck_assert_uint_eq(s->n_opened, 1);
        buf_add(&s->data, bytes, len);
        if (s->cancel_in_data)
                kube_cancel(s->req);
        return s->stop_with;
}

static inline void on_closed(void *ctx)
{
        ++*(unsigned *)ctx;
}

/* ---- fixture setup and request helpers ---- */

static inline void client_fixture_open_conf(struct client_fixture *w, fake_handler handler,
        const struct kube_limits *limits, const struct kube_conf *more)
{
        struct kube_conf conf = *more;
        struct err e = {};
        int r;

        ck_assert_int_eq(uv_loop_init(&w->loop), 0);
        w->f = fake_http_new(&w->loop, handler, w);
        w->status = 200;
        w->headers = w->body = "";
        conf.server = strdup(fake_http_url(w->f));
        r = kube_new(&w->k, &w->loop, &conf, limits, nullptr, &e);
        ck_assert_msg(r == 0, "%d %s", r, e.text);
        free(conf.server);
}

static inline void client_fixture_open(
        struct client_fixture *w, fake_handler handler, const struct kube_limits *limits)
{
        client_fixture_open_conf(w, handler, limits, &(struct kube_conf){});
}

static inline void client_fixture_close(struct client_fixture *w)
{
        if (w->n_closed == 0) {
                kube_close(w->k, on_closed, &w->n_closed);
                kube_close(w->k, on_closed, &w->n_closed); /* Closing twice must be harmless. */
        }
        fake_http_close(w->f);
        fake_finish_loop(&w->loop);
        ck_assert_uint_eq(w->n_closed, 1);
        for (unsigned i = 0; i < REQUESTS_MAX; i++) {
                buf_fini(&w->results[i].body);
                buf_fini(&w->results[i].error);
                buf_fini(&w->results[i].data);
        }
        buf_fini(&w->log);
        buf_fini(&w->last_headers);
        buf_fini(&w->last_body);
}

static inline int send_call(struct client_fixture *w, unsigned i, struct kube_call call)
{
        struct request_result *s = &w->results[i];
        int r;

        call.on_done = on_done;
        call.on_data = on_data;
        call.ctx = s;
        s->inside_send = true;
        r = kube_send(w->k, &s->req, &call);
        s->inside_send = false;
        return r;
}

static inline void get(struct client_fixture *w, unsigned i, const char *path)
{
        ck_assert_int_eq(send_call(w, i, (struct kube_call){ .method = "GET", .path = path }), 0);
}

static inline void watch(struct client_fixture *w, unsigned i, const char *path)
{
        ck_assert_int_eq(
                send_call(w, i, (struct kube_call){ .method = "GET", .path = path, .stream = true }), 0);
}

static inline bool is_done(void *ctx)
{
        return ((struct request_result *)ctx)->n_done > 0;
}

static inline void wait_done(struct client_fixture *w, unsigned i)
{
        ck_assert(fake_run_until(&w->loop, is_done, &w->results[i]));
        ck_assert_uint_eq(w->results[i].n_done, 1);
}

static inline bool has_pending(void *ctx)
{
        return ((struct client_fixture *)ctx)->n_pending > 0;
}

static inline bool has_opened(void *ctx)
{
        return ((struct request_result *)ctx)->n_opened > 0;
}
