/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the API client over its lifetime: a frozen server, token rotation, cancellation and closing. */
#include "common/kube/kube.h"
#include "test/lib/files.h"
#include "test/lib/kube/client_fixture.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- frozen server ---- */

TEST(frozen_server_is_detected_and_recovers)
{
        const struct kube_limits limits = { .silence_ms = 300 };
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, &limits);
        watch(&w, 0, "/s");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        fake_begin(w.pending[0], 200, "");
        ck_assert(fake_run_until(&w.loop, has_opened, &w.results[0]));
        fake_http_freeze(w.f, true);
        get(&w, 1, "/lost");
        wait_done(&w, 0);
        wait_done(&w, 1);
        ck_assert_int_eq(w.results[0].code, -ETIMEDOUT);
        ck_assert_int_eq(w.results[1].code, -ETIMEDOUT);
        ck_assert(!kube_reachable(w.k));
        fake_http_freeze(w.f, false);
        fake_run_for(&w.loop, 50); /* Let the server read the requests from the old connections. */
        w.n_pending = 0;
        buf_reset(&w.log);
        get(&w, 2, "/again");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        ck_assert_str_eq(buf_str(&w.log), "GET /again\n");
        fake_reply(w.pending[0], 200, "", "");
        wait_done(&w, 2);
        ck_assert_int_eq(w.results[2].status, 200);
        ck_assert(kube_reachable(w.k));
        client_fixture_close(&w);
}

/* Simulates an overloaded server, which responds to /livez while all other requests wait in its queues. */
static void answer_probes(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct client_fixture *w = ctx;

        if (strcmp(req->target, "/livez") == 0)
                fake_reply(c, w->status, "", "{}");
        handler_defer(ctx, c, req);
}

TEST(answered_probe_keeps_connection)
{
        const struct kube_limits limits = { .silence_ms = 100 };
        struct client_fixture w = {};

        client_fixture_open(&w, answer_probes, &limits);
        w.status = 403; /* Any response to the probe proves that the server is alive. */
        watch(&w, 0, "/s");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        fake_begin(w.pending[0], 200, "");
        fake_run_for(&w.loop, 1000);
        ck_assert_uint_eq(w.results[0].n_done, 0);
        ck_assert_uint_ge(fake_http_requests(w.f), 3);
        ck_assert_uint_le(fake_http_requests(w.f), 12);
        client_fixture_close(&w);
}

/* Answers only the requests for /answered. */
static void answer_some(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        if (strcmp(req->target, "/answered") == 0)
                fake_reply(c, 200, "", "");
        else
                handler_defer(ctx, c, req);
}

static void get_separately(struct client_fixture *w, unsigned i, const char *path, unsigned timeout_ms)
{
        const struct kube_call call = {
                .method = "GET", .path = path, .timeout_ms = timeout_ms, .separate_connection = true
        };

        ck_assert_int_eq(send_call(w, i, call), 0);
}

static void open_watch(struct client_fixture *w, unsigned i)
{
        watch(w, i, "/s");
        ck_assert(fake_run_until(&w->loop, has_pending, w));
        fake_begin(w->pending[0], 200, "");
        ck_assert(fake_run_until(&w->loop, has_opened, &w->results[i]));
}

TEST(separate_connection_is_kept_and_not_shared)
{
        struct client_fixture w = {};

        client_fixture_open(&w, answer_some, nullptr);
        for (unsigned i = 0; i < 4; i++) {
                if (i % 2 == 0)
                        get_separately(&w, i, "/answered", 0);
                else
                        get(&w, i, "/answered");
                wait_done(&w, i);
                ck_assert_int_eq(w.results[i].status, 200);
                ck_assert(kube_reachable(w.k));
                ck_assert_uint_eq(fake_http_connections(w.f), MIN(i + 1, 2u));
        }
        client_fixture_close(&w);
}

TEST(separate_connection_does_not_hide_a_dead_one)
{
        const struct kube_limits limits = { .silence_ms = 300 };
        struct client_fixture w = {};

        client_fixture_open(&w, answer_some, &limits);
        open_watch(&w, 0);
        get_separately(&w, 1, "/lost", 0);
        for (unsigned i = 2; i < 12; i++) {
                get_separately(&w, i, "/answered", 0);
                fake_run_for(&w.loop, 100);
        }
        ck_assert_int_eq(w.results[2].status, 200);
        ck_assert_str_eq(buf_str(&w.results[0].error), "the server stopped responding");
        ck_assert_str_eq(buf_str(&w.results[1].error), "the server stopped responding");
        client_fixture_close(&w);
}

/* The request that times out is on the separate connection (0), or on the shared one (1). */
TEST(separate_connection_is_closed_after_its_own_timeout, .rows = 2)
{
        const struct kube_call lost = {
                .method = "GET", .path = "/lost", .timeout_ms = 500, .separate_connection = _i == 0
        };
        struct client_fixture w = {};

        client_fixture_open(&w, answer_some, nullptr);
        open_watch(&w, 0);
        get_separately(&w, 1, "/slow", 0);
        ck_assert_int_eq(send_call(&w, 2, lost), 0);
        wait_done(&w, 2);
        fake_run_for(&w.loop, 100);
        ck_assert_int_eq(w.results[2].code, -ETIMEDOUT);
        ck_assert_int_eq(w.results[1].code, _i == 0 ? -ETIMEDOUT : 0);
        ck_assert_uint_eq(w.results[0].n_done, 0);
        ck_assert_uint_eq(fake_http_open_connections(w.f), _i == 0 ? 1 : 2);
        get_separately(&w, 3, "/answered", 0);
        wait_done(&w, 3);
        ck_assert_int_eq(w.results[3].status, 200);
        client_fixture_close(&w);
}

TEST(idle_client_sends_no_probes)
{
        const struct kube_limits limits = { .silence_ms = 50 };
        struct client_fixture w = {};
        unsigned n_requests;

        client_fixture_open(&w, handler_reply, &limits);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        /* On a slow machine, the request may have been open long enough to trigger a probe; let that probe
         * finish. */
        fake_run_for(&w.loop, 100);
        n_requests = fake_http_requests(w.f);
        fake_run_for(&w.loop, 400);
        ck_assert_uint_eq(fake_http_requests(w.f), n_requests);
        client_fixture_close(&w);
}

/* ---- tokens ---- */

static void check_token(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct client_fixture *w = ctx;
        char line[128];

        (void)snprintf(line, sizeof(line), "\r\nAuthorization: Bearer %s\r\n", w->want_token);
        fake_reply(c, strstr(req->headers, line) ? 200 : 401, "", "{\"message\":\"Unauthorized\"}");
}

static void open_with_token_file(struct client_fixture *w, char *path)
{
        const struct kube_conf conf = { .token = (char[]){ "not used" }, .token_file = path };
        int fd = mkstemp(path);

        ck_assert_int_ge(fd, 0);
        (void)close(fd);
        files_replace(path, "one\n");
        (void)snprintf(w->want_token, sizeof(w->want_token), "one");
        client_fixture_open_conf(w, check_token, nullptr, &conf);
        get(w, 0, "/x");
        wait_done(w, 0);
        ck_assert_int_eq(w->results[0].status, 200);
}

TEST(unauthorized_reloads_token)
{
        char path[] = "/tmp/check_kube.XXXXXX";
        struct client_fixture w = {};

        open_with_token_file(&w, path);
        files_replace(path, "two");
        (void)snprintf(w.want_token, sizeof(w.want_token), "two");
        for (unsigned i = 1; i < 20; i++)
                get(&w, i, "/x");
        watch(&w, 20, "/s");
        for (unsigned i = 1; i <= 20; i++)
                wait_done(&w, i);
        for (unsigned i = 1; i <= 20; i++)
                ck_assert_int_eq(w.results[i].status, 200);
        (void)unlink(path);
        client_fixture_close(&w);
}

TEST(unauthorized_with_same_token_is_reported)
{
        char path[] = "/tmp/check_kube.XXXXXX";
        struct client_fixture w = {};
        unsigned before;

        open_with_token_file(&w, path);
        (void)snprintf(w.want_token, sizeof(w.want_token), "unknown");
        before = fake_http_requests(w.f);
        get(&w, 1, "/x");
        wait_done(&w, 1);
        ck_assert_int_eq(w.results[1].status, 401);
        ck_assert_str_eq(buf_str(&w.results[1].error), "Unauthorized");
        ck_assert_uint_eq(fake_http_requests(w.f), before + 1);
        (void)unlink(path); /* If the token file disappears, the client keeps the last token. */
        get(&w, 2, "/x");
        wait_done(&w, 2);
        ck_assert_int_eq(w.results[2].status, 401);
        (void)snprintf(w.want_token, sizeof(w.want_token), "one");
        get(&w, 3, "/x");
        wait_done(&w, 3);
        ck_assert_int_eq(w.results[3].status, 200);
        client_fixture_close(&w);
}

static char *changing_file;

static void handler_rotate_and_reject(void *, struct fake_conn *c, const struct fake_request *)
{
        static unsigned n;
        char text[16];

        (void)snprintf(text, sizeof(text), "token-%u", n++);
        files_replace(changing_file, text);
        fake_reply(c, 401, "", "");
}

TEST(unauthorized_is_retried_only_once)
{
        char path[] = "/tmp/check_kube.XXXXXX";
        const struct kube_conf conf = { .token_file = path };
        struct client_fixture w = {};
        int fd = mkstemp(path);

        ck_assert_int_ge(fd, 0);
        (void)close(fd);
        changing_file = path;
        client_fixture_open_conf(&w, handler_rotate_and_reject, nullptr, &conf);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].status, 401);
        ck_assert_uint_eq(fake_http_requests(w.f), 2);
        (void)unlink(path);
        client_fixture_close(&w);
}

TEST(rotated_token_is_loaded_without_401)
{
        char path[] = "/tmp/check_kube.XXXXXX";
        const struct kube_conf conf = { .token_file = path };
        struct client_fixture w = {};
        int fd = mkstemp(path);

        ck_assert_int_ge(fd, 0);
        (void)close(fd);
        files_replace(path, "one\n");
        client_fixture_open_conf(&w, handler_reply, nullptr, &conf);
        get(&w, 1, "/x");
        wait_done(&w, 1);
        ck_assert_ptr_nonnull(strstr(buf_str(&w.last_headers), "\r\nAuthorization: Bearer one\r\n"));
        files_replace(path, "two");
        for (int i = 0; i < 2; i++) {
                /* The first request after one second triggers a check of the file, and the next request uses
                 * the new token. */
                fake_run_for(&w.loop, 1000);
                w.results[1].n_done = 0;
                get(&w, 1, "/x");
                wait_done(&w, 1);
        }
        ck_assert_ptr_nonnull(strstr(buf_str(&w.last_headers), "\r\nAuthorization: Bearer two\r\n"));
        ck_assert_uint_eq(fake_http_requests(w.f), 3);
        (void)unlink(path);
        client_fixture_close(&w);
}

/* ---- cancellation and closing ---- */

/* Cancels one loop iteration later each time, to cover every state of a request. */
TEST(cancel_at_any_time)
{
        for (unsigned iterations = 0; iterations < 40; iterations++) {
                struct client_fixture w = {};

                client_fixture_open(&w, handler_reply, nullptr);
                w.body = "{}";
                get(&w, 0, "/x");
                watch(&w, 1, "/s");
                for (unsigned i = 0; i < iterations; i++)
                        (void)uv_run(&w.loop, UV_RUN_NOWAIT);
                for (unsigned i = 0; i < 2; i++) {
                        if (!w.results[i].req)
                                continue;
                        kube_cancel(w.results[i].req);
                        kube_cancel(w.results[i].req); /* Cancelling twice must be harmless. */
                        ck_assert_uint_eq(w.results[i].n_done, 0);
                        wait_done(&w, i);
                        ck_assert_int_eq(w.results[i].code, -ECANCELED);
                        ck_assert_int_eq(w.results[i].status, 0);
                }
                get(&w, 2, "/next"); /* The client still works afterwards. */
                wait_done(&w, 2);
                ck_assert_int_eq(w.results[2].status, 200);
                client_fixture_close(&w);
        }
}

TEST(close_at_any_time)
{
        for (unsigned iterations = 0; iterations < 80; iterations++) {
                const struct kube_limits limits = { .max_in_flight = 2, .silence_ms = 1 };
                struct client_fixture w = {};

                client_fixture_open(&w, iterations % 2 ? handler_reply : handler_defer, &limits);
                for (unsigned i = 0; i < 5; i++)
                        get(&w, i, "/x");
                watch(&w, 5, "/s");
                watch(&w, 6, "/s");
                for (unsigned i = 0; i < iterations; i++) {
                        (void)uv_run(&w.loop, UV_RUN_NOWAIT);
                        /* Give the kernel and the probe timer time to make progress too. */
                        (void)usleep(100);
                }
                kube_close(w.k, on_closed, &w.n_closed);
                ck_assert_uint_eq(w.n_closed, 0);
                ck_assert_int_eq(
                        send_call(&w, 7, (struct kube_call){ .method = "GET", .path = "/x" }), -ECANCELED);
                client_fixture_close(&w);
                for (unsigned i = 0; i < 7; i++)
                        ck_assert_uint_eq(w.results[i].n_done, 1);
                ck_assert_uint_eq(w.results[7].n_done, 0);
        }
}

static struct client_fixture *fixture_to_close;

static void on_done_close(void *ctx, const struct kube_response *res)
{
        on_done(ctx, res);
        kube_close(fixture_to_close->k, on_closed, &fixture_to_close->n_closed);
}

static void handler_defer_some(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        (strcmp(req->target, "/held") == 0 ? handler_defer : handler_reply)(ctx, c, req);
}

/* Closing from a callback also completes all other requests before the client is freed. */
TEST(close_from_a_callback)
{
        struct client_fixture w = {};
        const struct kube_call call = {
                .method = "GET", .path = "/x", .on_done = on_done_close, .ctx = &w.results[0]
        };

        fixture_to_close = &w;
        client_fixture_open(&w, handler_defer_some, nullptr);
        get(&w, 1, "/held");
        while (w.n_pending == 0)
                (void)uv_run(&w.loop, UV_RUN_ONCE);
        ck_assert_int_eq(kube_send(w.k, nullptr, &call), 0);
        get(&w, 2, "/x");
        wait_done(&w, 0);
        client_fixture_close(&w);
        ck_assert_uint_eq(w.results[1].n_done, 1);
        ck_assert_uint_eq(w.results[2].n_done, 1);
}

TEST(invalid_tls_server_name_is_reported)
{
        const struct kube_conf conf = { .server = (char[]){ "https://127.0.0.1:1" },
                .tls_server_name = (char[]){ "not a host" } };
        struct kube *k = nullptr;
        struct err e = {};
        uv_loop_t loop;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(kube_new(&k, &loop, &conf, nullptr, nullptr, &e), -EINVAL);
        ck_assert_ptr_null(k);
        ck_assert_ptr_nonnull(strstr(e.text, "tls-server-name"));
        fake_finish_loop(&loop);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
