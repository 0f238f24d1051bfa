/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the API client (common/kube/kube.h) against a fake HTTP server: responses, the request queue,
 * transport failures and streams. */
#include "common/kube/kube.h"
#include "test/lib/kube/client_fixture.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"
#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- requests and responses ---- */

#define STATUS_BODY \
        "{\"kind\":\"Status\",\"status\":\"Failure\",\"message\":\"services \\\"x\\\" not found\",\"code\":404}"

static const struct {
        int status;
        const char *headers, *body;
        int code;
        unsigned retry_after_s;
        const char *error;
} responses[] = {
        { 200, "", "{\"kind\":\"Service\"}", 0, 0, "" },
        { 201, "", "", 0, 0, "" },
        { 404, "", STATUS_BODY, ERR_MISSING, 0, "services \"x\" not found" },
        { 409, "", "", ERR_CONFLICT, 0, "HTTP status 409" },
        { 410, "", "{}", ERR_GONE, 0, "HTTP status 410" },
        { 403, "", "not JSON", ERR_DENIED, 0, "HTTP status 403" },
        { 401, "", "{\"message\":5}", ERR_UNAUTHENTICATED, 0, "HTTP status 401" },
        { 429, "Retry-After: 7\r\n", "{\"message\":\"slow\"}", ERR_BUSY, 7, "slow" },
        { 503, "Retry-After: 99999999\r\n", "", ERR_BUSY, 6 * 3600, "HTTP status 503" },
        { 500, "", "<html>", ERR_BUSY, 0, "HTTP status 500" },
        { 422, "", "", ERR_REJECTED, 0, "HTTP status 422" },
        { 400, "", "", ERR_REJECTED, 0, "HTTP status 400" },
        { 302, "Location: http://127.0.0.1:1/\r\n", "", ERR_REJECTED, 0, "HTTP status 302" },
};

TEST(response_maps_to_code_and_message, .rows = ARRAY_LEN(responses))
{
        struct client_fixture w = {};
        struct kube_response res;

        client_fixture_open(&w, handler_reply, nullptr);
        w.status = responses[_i].status;
        w.headers = responses[_i].headers;
        w.body = responses[_i].body;
        get(&w, 0, "/x");
        ck_assert_uint_eq(w.results[0].n_done, 0);
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, 0);
        ck_assert_int_eq(w.results[0].status, responses[_i].status);
        res = (struct kube_response){ .status = w.results[0].status };
        ck_assert_int_eq(kube_response_code(&res), responses[_i].code);
        ck_assert_str_eq(buf_str(&w.results[0].body), responses[_i].body);
        ck_assert_str_eq(buf_str(&w.results[0].error), responses[_i].error);
        ck_assert_uint_eq(w.results[0].retry_after_s, responses[_i].retry_after_s);
        ck_assert(kube_reachable(w.k));
        client_fixture_close(&w);
}

/* A loopback server is reached directly, just as kubectl reaches kind or minikube when HTTPS_PROXY is set. */
TEST(loopback_server_ignores_proxy)
{
        struct client_fixture w = {};

        ck_assert_int_eq(setenv("http_proxy", "http://127.0.0.1:1", 1), 0);
        client_fixture_open(&w, handler_reply, nullptr);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(unsetenv("http_proxy"), 0);
        ck_assert_msg(w.results[0].status == 200, "%s", buf_str(&w.results[0].error));
        client_fixture_close(&w);
}

#define CERTIFICATE \
        "-----BEGIN CERTIFICATE-----\n" \
        "MIHUMIGHAhRWitS0zz1WQVx1+5wY7x+qnwZY8TAFBgMrZXAwDDEKMAgGA1UEAwwB\n" \
        "YTAgFw0yNjEyMjAyMDM5MDJaGA8yMTI2MTEyNjIwMzkwMlowDDEKMAgGA1UEAwwB\n" \
        "YTAqMAUGAytlcAMhAN2wZH+vTnr+N8L2cRTPJ6zOaKFKDBK3l3h3+pGrUH48MAUG\n" \
        "AytlcANBAO9Xlj6p8TyMNeacMOjPFX4yo/R3dHKohihGSXUZyc6ccPKDGCRnewi0\n" \
        "/RJZRowqM8PBYbNKR/zuUvIDDfkTrgA=\n" \
        "-----END CERTIFICATE-----\n"
#define ENCRYPTED_KEY \
        "-----BEGIN EC PRIVATE KEY-----\n" \
        "Proc-Type: 4,ENCRYPTED\n" \
        "DEK-Info: AES-128-CBC,00000000000000000000000000000000\n" \
        "\n" \
        "AAAAAAAAAAAAAAAAAAAAAA==\n" \
        "-----END EC PRIVATE KEY-----\n"

TEST(encrypted_key_is_rejected)
{
        struct kube_conf conf = { .cert_data = (char[]){ CERTIFICATE },
                .key_data = (char[]){ ENCRYPTED_KEY } };
        struct client_fixture w = {};
        struct kube *plain;
        unsigned n_closed = 0;
        char url[64];

        client_fixture_open(&w, handler_reply, nullptr);
        (void)snprintf(url, sizeof(url), "https%s", strchr(fake_http_url(w.f), ':'));
        conf.server = url;
        plain = w.k;
        ck_assert_int_eq(kube_new(&w.k, &w.loop, &conf, nullptr, nullptr, nullptr), 0);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, -EPROTO);
        ck_assert_ptr_nonnull(strstr(buf_str(&w.results[0].error), "unencrypted PEM pair"));
        kube_close(w.k, on_closed, &n_closed);
        w.k = plain;
        client_fixture_close(&w);
        ck_assert_uint_eq(n_closed, 1);
}

static const struct {
        const char *method, *type, *body, *want_type;
} requests[] = {
        { "GET", nullptr, nullptr, nullptr },
        { "DELETE", nullptr, nullptr, nullptr },
        { "DELETE", nullptr, "{\"propagationPolicy\":\"Background\"}", "application/json" },
        { "POST", nullptr, "{\"a\":1}", "application/json" },
        { "PUT", nullptr, "", "application/json" },
        { "PATCH", KUBE_MERGE_PATCH, "{\"b\":\"\xc3\xa4\"}", KUBE_MERGE_PATCH },
        { "PATCH", KUBE_STRATEGIC_PATCH, "{}", KUBE_STRATEGIC_PATCH },
};

TEST(request_is_sent_as_specified, .rows = ARRAY_LEN(requests))
{
        const struct kube_conf conf = { .token = (char[]){ "s3cret" },
                .impersonate_headers = (char[]){ "Impersonate-User: me\nImpersonate-Group: a b" } };
        struct client_fixture w = {};
        char line[128];

        client_fixture_open_conf(&w, handler_reply, nullptr, &conf);
        ck_assert_int_eq(send_call(&w, 0,
                                 (struct kube_call){ .method = requests[_i].method,
                                         .path = "/api/v1/namespaces/a/services?x=%2F..",
                                         .content_type = requests[_i].type,
                                         .body = requests[_i].body,
                                         .body_len = requests[_i].body ? strlen(requests[_i].body) : 0 }),
                0);
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, 0);
        (void)snprintf(
                line, sizeof(line), "%s /api/v1/namespaces/a/services?x=%%2F..\n", requests[_i].method);
        ck_assert_str_eq(buf_str(&w.log), line);
        ck_assert_str_eq(buf_str(&w.last_body), requests[_i].body ? requests[_i].body : "");
        ck_assert_ptr_nonnull(strstr(buf_str(&w.last_headers), "\r\nAuthorization: Bearer s3cret\r\n"));
        ck_assert_ptr_nonnull(
                strstr(buf_str(&w.last_headers), "\r\nImpersonate-User: me\r\nImpersonate-Group: a b\r\n"));
        ck_assert_ptr_nonnull(strstr(buf_str(&w.last_headers), "\r\nAccept: application/json\r\n"));
        ck_assert_ptr_nonnull(strstr(buf_str(&w.last_headers), "\r\nUser-Agent: check_kube/"));
        ck_assert_ptr_null(strstr(buf_str(&w.last_headers), "Accept-Encoding"));
        ck_assert_ptr_null(strstr(buf_str(&w.last_headers), "Expect"));
        (void)snprintf(line, sizeof(line), "\r\nContent-Type: %s\r\n",
                requests[_i].want_type ? requests[_i].want_type : "");
        ck_assert_int_eq(
                strstr(buf_str(&w.last_headers), line) != nullptr, requests[_i].want_type != nullptr);
        client_fixture_close(&w);
}

/* One curl handle serves all response cases in sequence, first forwards and then backwards. No state from an
 * earlier request may remain. */
TEST(reused_handle_keeps_no_state)
{
        struct client_fixture w = {};
        unsigned n = 0;

        client_fixture_open(&w, handler_reply, nullptr);
        for (size_t i = 0; i < 2 * ARRAY_LEN(responses); i++) {
                size_t a = i < ARRAY_LEN(responses) ? i : 2 * ARRAY_LEN(responses) - 1 - i,
                       b = i % ARRAY_LEN(requests);
                struct request_result *s = &w.results[n++];

                w.status = responses[a].status;
                w.headers = responses[a].headers;
                w.body = responses[a].body;
                ck_assert_int_eq(
                        send_call(&w, n - 1,
                                (struct kube_call){ .method = requests[b].method,
                                        .path = "/x",
                                        .content_type = requests[b].type,
                                        .body = requests[b].body,
                                        .body_len = requests[b].body ? strlen(requests[b].body) : 0 }),
                        0);
                wait_done(&w, n - 1);
                ck_assert_int_eq(s->status, responses[a].status);
                ck_assert_uint_eq(s->retry_after_s, responses[a].retry_after_s);
                ck_assert_str_eq(buf_str(&s->body), responses[a].body);
                ck_assert_str_eq(buf_str(&s->error), responses[a].error);
                ck_assert_int_eq(strncmp(strrchr(buf_str(&w.log), '\n') - strlen(requests[b].method) - 3,
                                         requests[b].method, strlen(requests[b].method)),
                        0);
                ck_assert_str_eq(buf_str(&w.last_body), requests[b].body ? requests[b].body : "");
                ck_assert_int_eq(strstr(buf_str(&w.last_headers), "\r\nContent-Type: ") != nullptr,
                        requests[b].want_type != nullptr);
        }
        client_fixture_close(&w);
}

TEST(large_body_is_sent_completely)
{
        struct client_fixture w = {};
        size_t len = 300000;
        char *body = malloc(len);

        ck_assert_ptr_nonnull(body);
        memset(body, 'x', len);
        client_fixture_open(&w, handler_reply, nullptr);
        ck_assert_int_eq(
                send_call(&w, 0,
                        (struct kube_call){ .method = "POST", .path = "/", .body = body, .body_len = len }),
                0);
        memset(body, 'y', len); /* Overwriting the buffer proves that kube_send() copied the body. */
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].status, 200);
        ck_assert_uint_eq(w.last_body.len, len);
        ck_assert(w.last_body.p[0] == 'x' && w.last_body.p[len - 1] == 'x');
        free(body);
        client_fixture_close(&w);
}

/* ---- request queue ---- */

static bool all_done(void *ctx)
{
        struct client_fixture *w = ctx;

        while (w->n_pending > 0)
                fake_reply(w->pending[--w->n_pending], 200, "", "");
        for (unsigned i = 0; i < 40; i++)
                if (w->results[i].n_done == 0)
                        return false;
        return true;
}

TEST(concurrent_requests_are_limited)
{
        const struct kube_limits limits = { .max_in_flight = 4 };
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, &limits);
        for (unsigned i = 0; i < 40; i++)
                get(&w, i, "/x");
        fake_run_for(&w.loop, 300);
        ck_assert_uint_eq(w.n_pending, 4);
        ck_assert(fake_run_until(&w.loop, all_done, &w));
        ck_assert_uint_eq(w.max_pending, 4);
        ck_assert_uint_le(fake_http_connections(w.f), 4); /* Connections are reused. */
        for (unsigned i = 0; i < 40; i++)
                ck_assert(w.results[i].n_done == 1 && w.results[i].code == 0);
        client_fixture_close(&w);
}

TEST(streams_bypass_concurrency_limit)
{
        const struct kube_limits limits = { .max_in_flight = 1 };
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, &limits);
        get(&w, 0, "/held");
        get(&w, 1, "/waits");
        for (unsigned i = 2; i < 6; i++)
                watch(&w, i, "/stream");
        fake_run_for(&w.loop, 300);
        ck_assert_uint_eq(w.n_pending, 5);
        ck_assert_ptr_null(strstr(buf_str(&w.log), "waits"));
        client_fixture_close(&w);
        for (unsigned i = 0; i < 6; i++)
                ck_assert(w.results[i].n_done == 1 && w.results[i].code == -ECANCELED);
}

TEST(the_queue_is_bounded)
{
        const struct kube_limits limits = { .max_in_flight = 1, .max_queued = 3 };
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, &limits);
        for (unsigned i = 0; i < 3; i++)
                get(&w, i, "/x");
        ck_assert_int_eq(send_call(&w, 3, (struct kube_call){ .method = "GET", .path = "/x" }), -ENOBUFS);
        watch(&w, 4, "/stream"); /* Streams do not count towards the queue limit. */
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        get(&w, 5, "/x"); /* One request has left the queue, so there is room again. */
        client_fixture_close(&w);
        ck_assert_uint_eq(w.results[3].n_done, 0);
}

/* ---- failures ---- */

enum failure_mode {
        RESET,
        HANG_UP,
        GARBAGE,
        CUT_BODY,
        CUT_CHUNK,
        RESET_IN_BODY,
        STALL,
        STALL_IN_BODY,
        STALL_IN_ERROR
};

static enum failure_mode current_failure;

static void misbehave(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct client_fixture *w = ctx;

        buf_addf(&w->log, "%s\n", req->target);
        switch (current_failure) {
        case RESET: fake_reset(c); break;
        case HANG_UP: fake_hang_up(c); break;
        case GARBAGE: fake_raw(c, "SSH-2.0-OpenSSH_9.2\r\n\r\n", 23); break;
        case CUT_BODY:
                fake_raw(c, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nabc", 42);
                fake_hang_up(c);
                break;
        case CUT_CHUNK:
                fake_begin(c, 200, "");
                fake_raw(c, "10\r\nabc", 7);
                fake_hang_up(c);
                break;
        case RESET_IN_BODY:
                fake_begin(c, 200, "");
                fake_chunk(c, "abc");
                fake_reset(c);
                break;
        case STALL: break;
        case STALL_IN_ERROR: fake_raw(c, "HTTP/1.1 500 No\r\nContent-Length: 100\r\n\r\nabc", 43); break;
        case STALL_IN_BODY: fake_raw(c, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nabc", 42); break;
        }
}

static const struct {
        enum failure_mode mode;
        int code;
} failures[] = {
        { RESET, -ECONNRESET },
        { HANG_UP, -ECONNRESET },
        { GARBAGE, -EPROTO },
        { CUT_BODY, -ECONNRESET },
        { CUT_CHUNK, -ECONNRESET },
        { RESET_IN_BODY, -ECONNRESET },
        { STALL, -ETIMEDOUT },
        { STALL_IN_BODY, -ETIMEDOUT },
};

TEST(transport_failure_is_reported_once, .rows = ARRAY_LEN(failures))
{
        const struct kube_limits limits = { .request_ms = 500 };
        struct client_fixture w = {};

        current_failure = failures[_i].mode;
        client_fixture_open(&w, misbehave, &limits);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, failures[_i].code);
        ck_assert_int_eq(w.results[0].status, 0);
        ck_assert_str_eq(buf_str(&w.results[0].body), "");
        ck_assert_str_ne(buf_str(&w.results[0].error), "");
        client_fixture_close(&w);
}

TEST(connection_refused_is_reported)
{
        const struct kube_conf conf = { .server = (char[]){ "http://127.0.0.1:1/" } };
        struct client_fixture w = {};
        struct err e = {};

        ck_assert_int_eq(uv_loop_init(&w.loop), 0);
        w.f = fake_http_new(&w.loop, handler_defer, &w);
        ck_assert_int_eq(kube_new(&w.k, &w.loop, &conf, nullptr, nullptr, &e), 0);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, -ECONNREFUSED);
        ck_assert_str_ne(buf_str(&w.results[0].error), "");
        ck_assert(!kube_reachable(w.k));
        client_fixture_close(&w);
}

static void handler_large_body(void *ctx, struct fake_conn *c, const struct fake_request *)
{
        struct client_fixture *w = ctx;
        char body[3001];

        memset(body, 'x', 3000);
        body[3000] = '\0';
        fake_reply(c, w->status, "", body);
}

TEST(response_size_is_bounded)
{
        const struct kube_limits limits = { .max_response = 2999 }, enough = { .max_response = 3000 };
        struct client_fixture w = {}, v = {};

        client_fixture_open(&w, handler_large_body, &limits);
        get(&w, 0, "/x");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, ERR_TOO_BIG);
        w.status = 500; /* An oversized error body is truncated instead of failing the request. */
        get(&w, 1, "/x");
        wait_done(&w, 1);
        ck_assert_int_eq(w.results[1].status, 500);
        ck_assert_uint_eq(w.results[1].body.len, 2999);
        client_fixture_close(&w);
        client_fixture_open(&v, handler_large_body, &enough);
        get(&v, 0, "/x");
        wait_done(&v, 0);
        ck_assert_int_eq(v.results[0].code, 0);
        ck_assert_uint_eq(v.results[0].body.len, 3000);
        client_fixture_close(&v);
}

/* ---- streams ---- */

static bool has_data(void *ctx)
{
        return ((struct request_result *)ctx)->data.len >= 3;
}

TEST(stream_delivers_bytes_as_they_arrive)
{
        const struct kube_limits limits = { .request_ms = 100 };
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, &limits);
        watch(&w, 0, "/s");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        ck_assert_uint_eq(w.results[0].n_opened, 0);
        fake_begin(w.pending[0], 200, "");
        ck_assert(fake_run_until(&w.loop, has_opened, &w.results[0]));
        fake_chunk(w.pending[0], "abc");
        ck_assert(fake_run_until(&w.loop, has_data, &w.results[0]));
        fake_run_for(&w.loop, 300); /* Longer than the request timeout, which does not apply to streams. */
        ck_assert_uint_eq(w.results[0].n_done, 0);
        fake_chunk(w.pending[0], "def");
        fake_end(w.pending[0]);
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, 0);
        ck_assert_int_eq(w.results[0].status, 200);
        ck_assert_str_eq(buf_str(&w.results[0].data), "abcdef");
        ck_assert_str_eq(buf_str(&w.results[0].body), "");
        ck_assert_uint_eq(w.results[0].n_opened, 1);
        client_fixture_close(&w);
}

TEST(stream_with_error_status_delivers_no_data)
{
        struct client_fixture w = {};

        client_fixture_open(&w, handler_reply, nullptr);
        w.status = 410;
        w.body = "{\"message\":\"too old\"}";
        watch(&w, 0, "/s");
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].status, 410);
        ck_assert_str_eq(buf_str(&w.results[0].error), "too old");
        ck_assert_str_eq(buf_str(&w.results[0].body), w.body);
        ck_assert_uint_eq(w.results[0].n_opened, 0);
        client_fixture_close(&w);
}

TEST(on_data_can_end_stream)
{
        struct client_fixture w = {};

        client_fixture_open(&w, handler_defer, nullptr);
        watch(&w, 0, "/s");
        watch(&w, 1, "/s");
        w.results[0].stop_with = -EINTR;
        w.results[1].cancel_in_data = true;
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        fake_run_for(&w.loop, 50);
        for (unsigned i = 0; i < w.n_pending; i++) {
                fake_begin(w.pending[i], 200, "");
                fake_chunk(w.pending[i], "abc");
                fake_chunk(w.pending[i], "def");
        }
        wait_done(&w, 0);
        wait_done(&w, 1);
        ck_assert_int_eq(w.results[0].code, -EINTR);
        ck_assert_int_eq(w.results[1].code, -ECANCELED);
        client_fixture_close(&w);
}

/* Sends @n bytes, one every 2 ms. Returns in how many separate reads the client received data. */
static unsigned trickle(struct client_fixture *w, unsigned n)
{
        unsigned reads = 0;

        for (unsigned i = 0; i < n; i++) {
                size_t had = w->results[0].data.len;

                fake_chunk(w->pending[0], "x");
                fake_run_for(&w->loop, 2);
                reads += w->results[0].data.len != had;
        }
        return reads;
}

TEST(burst_is_read_in_batches, .rows = 2)
{
        struct client_fixture w = {};
        uint64_t started_ms;
        unsigned reads;

        client_fixture_open(&w, handler_defer, nullptr);
        kube_set_read_batching(w.k, _i);
        watch(&w, 0, "/s");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        fake_begin(w.pending[0], 200, "");
        ck_assert(fake_run_until(&w.loop, has_opened, &w.results[0]));
        fake_run_for(&w.loop, 200);
        ck_assert_uint_eq(trickle(&w, 1), 1); /* An isolated event is read immediately. */
        fake_run_for(&w.loop, 200);
        started_ms = uv_now(&w.loop);
        reads = trickle(&w, 200);
        /* The delay doubles up to 40 ms within eight reads. A starved process takes longer for the burst. */
        ck_assert_msg(
                _i ? reads <= 8 + (uv_now(&w.loop) - started_ms) / 40 : reads >= 190, "%u reads", reads);
        fake_run_for(&w.loop, 40);
        ck_assert_uint_eq(w.results[0].data.len, 201);
        fake_end(w.pending[0]);
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, 0);
        client_fixture_close(&w);
}

static bool has_two_pending(void *ctx)
{
        return ((struct client_fixture *)ctx)->n_pending == 2;
}

/* With HTTP/1.1, each stream has its own connection. */
TEST(busy_connection_does_not_starve_others, .rows = 2)
{
        struct client_fixture w = {};
        unsigned quiet = (unsigned)_i;

        client_fixture_open(&w, handler_defer, nullptr);
        kube_set_read_batching(w.k, true);
        watch(&w, 0, "/s");
        ck_assert(fake_run_until(&w.loop, has_pending, &w));
        watch(&w, 1, "/s");
        ck_assert(fake_run_until(&w.loop, has_two_pending, &w));
        for (unsigned i = 0; i < 2; i++) {
                fake_begin(w.pending[i], 200, "");
                ck_assert(fake_run_until(&w.loop, has_opened, &w.results[i]));
        }
        for (unsigned i = 0; i < 300; i++) {
                fake_chunk(w.pending[!quiet], "x");
                if (i % 100 == 0)
                        fake_chunk(w.pending[quiet], "y");
                fake_run_for(&w.loop, 2);
                if (i % 100 == 99)
                        ck_assert_uint_eq(w.results[quiet].data.len, i / 100 + 1);
        }
        for (unsigned i = 0; i < 2; i++) {
                fake_end(w.pending[i]);
                wait_done(&w, i);
        }
        client_fixture_close(&w);
}

static const enum failure_mode stall_modes[] = { STALL, STALL_IN_ERROR };

TEST(stream_without_response_times_out, .rows = ARRAY_LEN(stall_modes))
{
        struct client_fixture w = {};

        current_failure = stall_modes[_i];
        client_fixture_open(&w, misbehave, nullptr);
        ck_assert_int_eq(send_call(&w, 0,
                                 (struct kube_call){
                                         .method = "GET", .path = "/s", .stream = true, .timeout_ms = 200 }),
                0);
        wait_done(&w, 0);
        ck_assert_int_eq(w.results[0].code, -ETIMEDOUT);
        client_fixture_close(&w);
}
UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
