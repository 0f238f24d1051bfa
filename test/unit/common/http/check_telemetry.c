/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the health and metrics endpoints over loopback sockets, with a fake API server for the authorization
 * reviews. */
#include "common/http/telemetry.h"

#include <errno.h>
#include <math.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/http/tlsctx.h"
#include "common/runtime/log.h"
#include "common/runtime/procstat.h"
#include "test/lib/clock.h"
#include "test/lib/files.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/tcp_client.h"
#include "test/lib/unit.h"

#define GET(path)         "GET " path " HTTP/1.1\r\nHost: x\r\n\r\n"
#define SCRAPE(token)     "GET /metrics HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " token "\r\n\r\n"
#define TOKEN_VALID       "{\"status\":{\"authenticated\":true,\"user\":{\"username\":\"prom\"}}}"
#define TOKEN_INVALID     "{\"status\":{}}"
#define ACCESS_ALLOWED    "{\"status\":{\"allowed\":true}}"
#define ACCESS_DENIED     "{\"status\":{\"allowed\":false}}"
#define VERBOSE_OK(name)  "[+]" name " ok\n" name " check passed\n"
#define VERBOSE_BAD(name) "[-]" name " failed: lists are not there\n" name " check failed\n"

struct fixture {
        uv_loop_t loop;
        struct metrics *reg;
        struct telemetry *t;
        struct tlsopt tls;
        bool alive, ready, no_reason;
        unsigned n_scrapes, n_closed, n_sent;
        struct { /* Reviews that are waiting for a response. */
                void (*on_done)(void *ctx, const struct kube_response *res);
                void *ctx;
        } open[8];
        unsigned n_open;
};

static bool is_alive(void *ctx, struct buf *reason)
{
        struct fixture *fx = ctx;

        if (!fx->alive)
                buf_adds(reason, "stuck");
        return fx->alive;
}

static bool is_ready(void *ctx, struct buf *reason)
{
        struct fixture *fx = ctx;

        if (!fx->ready && !fx->no_reason)
                buf_adds(reason, "lists are not there");
        return fx->ready;
}

static void on_scrape(void *ctx)
{
        ((struct fixture *)ctx)->n_scrapes++;
}

static int fake_send(void *ctx, struct kube_request **, const struct kube_call *call)
{
        struct fixture *fx = ctx;

        fx->open[fx->n_open].on_done = call->on_done;
        fx->open[fx->n_open++].ctx = call->ctx;
        fx->n_sent++;
        return 0;
}

/* Completes the oldest pending review with @code and @body. */
static void complete_review(struct fixture *fx, int code, const char *body)
{
        const struct kube_response res = {
                .code = code, .status = code ? 0 : 201, .body = body, .len = strlen(body), .error = ""
        };
        void *ctx = fx->open[0].ctx;
        void (*on_done)(void *, const struct kube_response *) = fx->open[0].on_done;

        ck_assert_uint_gt(fx->n_open, 0);
        memmove(fx->open, fx->open + 1, --fx->n_open * sizeof(fx->open[0]));
        on_done(ctx, &res);
}

static void on_closed(void *ctx)
{
        struct fixture *fx = ctx;

        fx->n_closed++;
        fx->t = nullptr;
}

static struct telemetry_conf default_conf(struct fixture *fx)
{
        return (struct telemetry_conf){ .health_address = "127.0.0.1",
                .health_port = TELEMETRY_ANY_PORT,
                .metrics_port = TELEMETRY_ANY_PORT,
                .tls = &fx->tls,
                .is_alive = is_alive,
                .is_ready = is_ready,
                .on_scrape = on_scrape,
                .ctx = fx,
                .send = fake_send,
                .send_ctx = fx,
                .reg = fx->reg };
}

static void prepare(struct fixture *fx)
{
        memset(fx, 0, sizeof(*fx));
        fx->alive = fx->ready = true;
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&fx->loop), 0);
        fx->reg = metrics_new();
        ck_assert_int_eq(tlsopt_parse(&fx->tls, "", "", "", nullptr), 0);
}

static void start(struct fixture *fx, bool plain)
{
        struct telemetry_conf conf;
        struct err e = {};

        prepare(fx);
        conf = default_conf(fx);
        conf.metrics_plain = plain;
        ck_assert_msg(telemetry_new(&fx->t, &fx->loop, &conf, &e) == 0, "%s", e.text);
}

static void finish(struct fixture *fx)
{
        (void)uv_run(&fx->loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&fx->loop), 0);
        metrics_free(fx->reg);
        tlsopt_fini(&fx->tls);
}

static void stop(struct fixture *fx)
{
        telemetry_close(fx->t, on_closed, fx);
        telemetry_close(fx->t, on_closed, fx);
        ck_assert_uint_eq(fx->n_closed, 0);
        (void)uv_run(&fx->loop, UV_RUN_DEFAULT);
        ck_assert_uint_eq(fx->n_closed, 1);
        /* The real API client closes after telemetry and then cancels its outstanding requests. Do the same
         * here. */
        while (fx->n_open > 0)
                complete_review(fx, -ECANCELED, "");
        finish(fx);
}

/* ---- Health probes ---- */

static const struct {
        const char *text;
        bool alive, ready;
        int status;
        const char *body;
} probes[] = {
        { GET("/healthz"), true, false, 200, "ok" },
        { GET("/readyz"), false, true, 200, "ok" },
        { GET("/healthz/healthz"), true, true, 200, "ok" },
        { GET("/readyz/readyz"), true, true, 200, "ok" },
        { GET("/healthz"), false, true, 503, "stuck" },
        { GET("/readyz"), true, false, 503, "lists are not there" },
        { GET("/healthz?verbose"), true, true, 200, VERBOSE_OK("healthz") },
        { GET("/readyz?a=b&verbose=true"), true, true, 200, VERBOSE_OK("readyz") },
        { GET("/readyz/readyz?verbose"), true, false, 503, VERBOSE_BAD("readyz") },
        { GET("/readyz?verbosely&xverbose&"), true, true, 200, "ok" },
        { "HEAD /healthz HTTP/1.1\r\nHost: x\r\n\r\n", true, true, 200, "" },
        { "POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", true, true, 405,
                "method not allowed: use GET\n" },
        { GET("/"), true, true, 404, "404 page not found\n" },
        { GET("/healthz/"), true, true, 404, nullptr },
        { GET("/metrics"), true, true, 404, nullptr },
};

TEST(answers_probes, .rows = ARRAY_LEN(probes))
{
        struct tcp_client c;
        struct fixture fx;

        start(&fx, true);
        fx.alive = probes[_i].alive;
        fx.ready = probes[_i].ready;
        tcp_client_open(&c, &fx.loop, telemetry_health_port(fx.t));
        tcp_client_expect(&c, probes[_i].text, probes[_i].status, probes[_i].body);
        tcp_client_close(&c);
        stop(&fx);
}

TEST(checks_and_reasons_are_optional)
{
        struct telemetry_conf conf;
        struct tcp_client c;
        struct fixture fx;

        start(&fx, true);
        fx.ready = false;
        fx.no_reason = true;
        tcp_client_open(&c, &fx.loop, telemetry_health_port(fx.t));
        tcp_client_expect(&c, GET("/readyz"), 503, "not yet");
        tcp_client_close(&c);
        stop(&fx);
        prepare(&fx);
        conf = default_conf(&fx);
        conf.is_alive = conf.is_ready = nullptr;
        conf.metrics_port = 0;
        ck_assert_int_eq(telemetry_new(&fx.t, &fx.loop, &conf, nullptr), 0);
        ck_assert_uint_eq(telemetry_metrics_port(fx.t), 0);
        tcp_client_open(&c, &fx.loop, telemetry_health_port(fx.t));
        tcp_client_expect(&c, GET("/healthz"), 200, "ok");
        tcp_client_expect(&c, GET("/readyz"), 200, "ok");
        tcp_client_close(&c);
        stop(&fx);
}

/* ---- Metrics ---- */

TEST(dropped_series_are_counted)
{
        CLEANUP(metrics_freep) struct metrics *reg = metrics_new();
        struct metrics_family *full = metrics_family(
                reg, METRIC_GAUGE, "full", "", (const char *const[]){ "n", nullptr }, nullptr, 0);
        struct telemetry *t;
        uv_loop_t loop;
        struct err e = {};
        char n[16];

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(telemetry_new(&t, &loop, &(struct telemetry_conf){ .reg = reg }, &e), 0);
        for (int i = 0; i < METRIC_SERIES_MAX + 3; i++) {
                (void)snprintf(n, sizeof(n), "%06d", i);
                ck_assert_int_eq(metrics_with(full, n) != nullptr, i < METRIC_SERIES_MAX);
        }
        ck_assert_double_eq(series_value(metrics_series(
                                    metrics_family(reg, METRIC_COUNTER,
                                            "metallb_metrics_series_dropped_total", "", nullptr, nullptr, 0),
                                    nullptr)),
                3);
        telemetry_close(t, nullptr, nullptr);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

TEST(plain_metrics_need_no_token)
{
        CLEANUP(freep) char *got = nullptr;
        struct tcp_client c;
        struct fixture fx;

        start(&fx, true);
        series_set(
                metrics_series(metrics_family(fx.reg, METRIC_GAUGE, "metallb_x", "X.", nullptr, nullptr, 0),
                        nullptr),
                7);
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        tcp_client_send_text(&c, GET("/metrics"));
        got = tcp_client_read_response(&c, false);
        ck_assert_ptr_nonnull(strstr(got, "\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n"));
        ck_assert_ptr_nonnull(strstr(got, "\n# HELP metallb_x X.\n# TYPE metallb_x gauge\nmetallb_x 7\n"));
        ck_assert_ptr_nonnull(strstr(got, "\nprocess_resident_memory_bytes "));
        ck_assert_uint_eq(fx.n_scrapes, 1);
        ck_assert_uint_eq(fx.n_sent, 0);
        tcp_client_expect(&c, "HEAD /metrics HTTP/1.1\r\nHost: x\r\n\r\n", 200, "");
        tcp_client_expect(&c, "POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", 405, nullptr);
        tcp_client_expect(&c, GET("/healthz"), 404, nullptr);
        tcp_client_close(&c);
        stop(&fx);
}

static bool one_review_pending(void *ctx)
{
        return ((struct fixture *)ctx)->n_open == 1;
}

static const struct {
        const char *name, *text, *token, *access;
        int status;
} scrapes[] = {
        { "no token", GET("/metrics"), nullptr, nullptr, 401 },
        { "basic", "GET /metrics HTTP/1.1\r\nHost: x\r\nAuthorization: Basic eDp5\r\n\r\n", nullptr, nullptr,
                401 },
        { "other path", "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t\r\n\r\n", nullptr, nullptr,
                404 },
        { "other method", "PUT /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", nullptr, nullptr,
                405 },
        { "wrong token", SCRAPE("t"), TOKEN_INVALID, nullptr, 401 },
        { "no right", SCRAPE("t"), TOKEN_VALID, ACCESS_DENIED, 403 },
        { "no answer", SCRAPE("t"), "", nullptr, 500 },
        { "allowed", SCRAPE("t"), TOKEN_VALID, ACCESS_ALLOWED, 200 },
};

TEST(authorizes_scrapes, .rows = ARRAY_LEN(scrapes))
{
        struct tcp_client c;
        struct fixture fx;

        start(&fx, false);
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        ck_assert(tcp_client_handshake(&c, nullptr));
        tcp_client_send_text(&c, scrapes[_i].text);
        if (scrapes[_i].token) {
                tcp_client_run_until(&fx.loop, one_review_pending, &fx);
                complete_review(&fx, 0, scrapes[_i].token);
        }
        if (scrapes[_i].access) {
                tcp_client_run_until(&fx.loop, one_review_pending, &fx);
                complete_review(&fx, 0, scrapes[_i].access);
        }
        tcp_client_expect(&c, "", scrapes[_i].status, nullptr);
        if (scrapes[_i].status == 200) { /* The second scrape uses the cached authorization. */
                tcp_client_expect(&c, SCRAPE("t"), 200, nullptr);
                ck_assert_uint_eq(fx.n_sent, 2);
        }
        ck_assert_uint_eq(fx.n_scrapes, scrapes[_i].status == 200 ? 2 : 0);
        tcp_client_close(&c);
        stop(&fx);
}

TEST(disconnect_cancels_authorization)
{
        struct tcp_client c;
        struct fixture fx;

        start(&fx, false);
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        ck_assert(tcp_client_handshake(&c, nullptr));
        tcp_client_send_text(&c, SCRAPE("t"));
        tcp_client_run_until(&fx.loop, one_review_pending, &fx);
        tcp_client_close(&c);
        for (int i = 0; i < 100; i++)
                tcp_client_poll(&c);
        complete_review(&fx, 0, TOKEN_VALID);
        /* No SubjectAccessReview is sent for a scraper that has disconnected. */
        ck_assert_uint_eq(fx.n_open, 0);
        ck_assert_uint_eq(fx.n_scrapes, 0);
        stop(&fx);
}

TEST(requires_tls_1_3_by_default)
{
        struct tcp_client_tls old = { .max_version = TLS1_2_VERSION };
        struct tcp_client c;
        struct fixture fx;

        start(&fx, false);
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        ck_assert(!tcp_client_handshake(&c, &old));
        tcp_client_close(&c);
        stop(&fx);
}

TEST(uses_a_certificate_directory)
{
        char dir[] = "/tmp/check-telemetry-XXXXXX", path[64], *cert, *key;
        struct telemetry_conf conf;
        struct tcp_client c;
        struct fixture fx;
        X509 *peer, *want;
        BIO *bio;

        ck_assert_int_eq(tlsctx_self_signed(&cert, &key), 0);
        ck_assert_ptr_nonnull(mkdtemp(dir));
        files_write_in(dir, "tls.crt", cert);
        files_write_in(dir, "tls.key", key);
        prepare(&fx);
        conf = default_conf(&fx);
        conf.cert_dir = dir;
        ck_assert_int_eq(telemetry_new(&fx.t, &fx.loop, &conf, nullptr), 0);
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        ck_assert(tcp_client_handshake(&c, nullptr));
        bio = BIO_new_mem_buf(cert, -1);
        want = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr);
        peer = SSL_get1_peer_certificate(c.ssl);
        ck_assert_int_eq(X509_cmp(want, peer), 0);
        X509_free(want);
        X509_free(peer);
        BIO_free(bio);
        tcp_client_expect(&c, GET("/metrics"), 401, nullptr);
        tcp_client_close(&c);
        stop(&fx);
        for (int i = 0; i < 2; i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", dir, i ? "tls.key" : "tls.crt");
                (void)unlink(path);
        }
        ck_assert_int_eq(rmdir(dir), 0);
        free(cert);
        free(key);
}

/* Creates a key and a matching certificate that expired an hour ago. */
static void make_expired(char **ret_cert, char **ret_key)
{
        BIO *in, *out = BIO_new(BIO_s_mem());
        EVP_PKEY *key;
        char *text;
        X509 *x;
        long n;

        ck_assert_int_eq(tlsctx_self_signed(&text, ret_key), 0);
        in = BIO_new_mem_buf(*ret_key, -1);
        key = PEM_read_bio_PrivateKey(in, nullptr, nullptr, nullptr);
        BIO_free(in);
        in = BIO_new_mem_buf(text, -1);
        x = PEM_read_bio_X509(in, nullptr, nullptr, nullptr);
        BIO_free(in);
        free(text);
        ck_assert_ptr_nonnull(X509_gmtime_adj(X509_getm_notBefore(x), -7200));
        ck_assert_ptr_nonnull(X509_gmtime_adj(X509_getm_notAfter(x), -3600));
        ck_assert_int_gt(X509_sign(x, key, EVP_sha256()), 0);
        ck_assert_int_eq(PEM_write_bio_X509(out, x), 1);
        n = BIO_get_mem_data(out, &text);
        *ret_cert = strndup(text, (size_t)n);
        BIO_free(out);
        X509_free(x);
        EVP_PKEY_free(key);
}

static double gauge(struct fixture *fx, const char *name)
{
        static const char *const listener[] = { "listener", nullptr };

        return series_value(metrics_with(
                metrics_family(fx->reg, METRIC_GAUGE, name, "", listener, nullptr, 0), "metrics"));
}

struct probe {
        struct fixture *fx;
        int status;
        const char *body; /* Expected prefix of the response body. "ok" must match the whole body. */
};

static bool probe_matches(void *ctx)
{
        const struct probe *p = ctx;
        CLEANUP(freep) char *got = nullptr;
        const char *body;
        struct tcp_client c;
        char start[32];

        tcp_client_open(&c, &p->fx->loop, telemetry_health_port(p->fx->t));
        tcp_client_send_text(&c, GET("/readyz"));
        got = tcp_client_read_response(&c, false);
        tcp_client_close(&c);
        ck_assert_ptr_nonnull(got);
        (void)snprintf(start, sizeof(start), "HTTP/1.1 %d ", p->status);
        body = strstr(got, "\r\n\r\n") + 4;
        return strncmp(got, start, strlen(start)) == 0 && strncmp(body, p->body, strlen(p->body)) == 0 &&
                (body[strlen(p->body)] == '\0' || strcmp(p->body, "ok") != 0);
}

static void expect_probe(struct fixture *fx, int status, const char *body_prefix)
{
        struct probe p = { fx, status, body_prefix };

        tcp_client_run_until(&fx->loop, probe_matches, &p);
}

static time_t started_s;

/* Other tests let minutes of virtual time pass, so the clock is read before any of them. */
static void __attribute__((constructor)) note_start(void)
{
        started_s = time(nullptr);
}

TEST(process_metrics_are_sane)
{
        struct metrics *reg = metrics_new();
        struct procstat p;
        volatile double burn = 1;

        procstat_init(&p, reg);
        for (int i = 0; i < 20000000; i++)
                burn = burn + 1;
        procstat_update(&p);
        ck_assert(series_value(p.resident) > 1e6);
        ck_assert(series_value(p.virtual) >= series_value(p.resident));
        ck_assert(series_value(p.open_fds) >= 3 && series_value(p.open_fds) < 200);
        ck_assert(series_value(p.max_fds) >= series_value(p.open_fds));
        ck_assert(series_value(p.cpu) > 0 && series_value(p.cpu) < 120);
        ck_assert(fabs(series_value(p.start) - (double)started_s) < 300);
        ck_assert(series_value(metrics_with(p.build_info, VERSION)) == 1);
        metrics_free(reg);
}

/* Returns the certificate that a client with TLS 1.2 gets, and checks the TLS settings of the test below. */
static X509 *served_certificate(struct fixture *fx)
{
        struct tcp_client c;
        X509 *x;

        tcp_client_open(&c, &fx->loop, telemetry_metrics_port(fx->t));
        ck_assert(tcp_client_handshake(&c, &(struct tcp_client_tls){ .max_version = TLS1_2_VERSION }));
        ck_assert_str_eq(SSL_get_cipher_name(c.ssl), "ECDHE-ECDSA-AES128-GCM-SHA256");
        ck_assert_int_eq(SSL_get_negotiated_group(c.ssl), NID_X9_62_prime256v1);
        x = SSL_get1_peer_certificate(c.ssl);
        tcp_client_close(&c);
        return x;
}

static const struct {
        int64_t start_s; /* The clock at startup, relative to the real time. INT64_MIN is the year 1970. */
        bool is_replaced;
} wrong_clocks[] = { { INT64_MIN, true }, { 3 * 3600LL, true }, { -86400, false } };

TEST(self_signed_certificate_is_valid_after_the_clock_is_corrected, .rows = ARRAY_LEN(wrong_clocks))
{
        const int64_t error_ms = MAX(wrong_clocks[_i].start_s, -(int64_t)time(nullptr)) * 1000;
        struct telemetry_conf conf;
        X509 *first, *second, *third;
        struct fixture fx;

        prepare(&fx);
        tlsopt_fini(&fx.tls);
        ck_assert_int_eq(tlsopt_parse(&fx.tls, "VersionTLS12", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
                                 "23", nullptr),
                0);
        conf = default_conf(&fx);
        clock_simulate_step(error_ms);
        ck_assert_int_eq(telemetry_new(&fx.t, &fx.loop, &conf, nullptr), 0);
        tlsopt_fini(&fx.tls);
        first = served_certificate(&fx);
        fake_run_for(&fx.loop, 100000);
        clock_simulate_step(-error_ms);
        fake_run_for(&fx.loop, 60000);
        second = served_certificate(&fx);
        ck_assert_int_eq(X509_cmp(first, second) != 0, wrong_clocks[_i].is_replaced);
        ck_assert(gauge(&fx, "metallb_tls_certificate_expiry_seconds") > (double)time(nullptr) + 300000000.0);
        ck_assert(gauge(&fx, "metallb_tls_certificate_ok_bool") == 1);
        expect_probe(&fx, 200, "ok");
        fake_run_for(&fx.loop, 100000);
        third = served_certificate(&fx);
        ck_assert_int_eq(X509_cmp(second, third), 0);
        X509_free(first);
        X509_free(second);
        X509_free(third);
        stop(&fx);
}

TEST(new_self_signed_certificate_still_requires_tls_1_3)
{
        const int64_t error_ms = 3 * 3600000LL;
        struct tcp_client c;
        struct fixture fx;

        clock_simulate_step(error_ms);
        start(&fx, false);
        clock_simulate_step(-error_ms);
        fake_run_for(&fx.loop, 60000);
        expect_probe(&fx, 200, "ok");
        tcp_client_open(&c, &fx.loop, telemetry_metrics_port(fx.t));
        ck_assert(!tcp_client_handshake(&c, &(struct tcp_client_tls){ .max_version = TLS1_2_VERSION }));
        tcp_client_close(&c);
        stop(&fx);
}

TEST(reports_certificate_state)
{
        char dir[] = "/tmp/check-telemetry-XXXXXX", path[64], *cert, *key, *old_cert, *old_key;
        struct telemetry_conf conf;
        struct fixture fx;

        ck_assert_int_eq(tlsctx_self_signed(&cert, &key), 0);
        make_expired(&old_cert, &old_key);
        ck_assert_ptr_nonnull(mkdtemp(dir));
        files_write_in(dir, "tls.crt", cert);
        files_write_in(dir, "tls.key", old_key);
        prepare(&fx);
        conf = default_conf(&fx);
        conf.cert_dir = dir;
        ck_assert_int_eq(telemetry_new(&fx.t, &fx.loop, &conf, nullptr), 0);
        expect_probe(&fx, 503, "metrics certificate: private key: ");
        ck_assert(gauge(&fx, "metallb_tls_certificate_expiry_seconds") == 0);
        files_write_in(dir, "tls.key", key);
        expect_probe(&fx, 200, "ok");
        ck_assert(gauge(&fx, "metallb_tls_certificate_expiry_seconds") > (double)time(nullptr) + 300000000.0);
        ck_assert(gauge(&fx, "metallb_tls_certificate_ok_bool") == 1);
        files_write_in(dir, "tls.crt", old_cert);
        expect_probe(&fx, 200,
                "ok, but metrics certificate: the files contain a new certificate that cannot be used: ");
        ck_assert(gauge(&fx, "metallb_tls_certificate_ok_bool") == 0);
        files_write_in(dir, "tls.key", old_key);
        expect_probe(&fx, 200, "ok, but metrics certificate: it has expired");
        fake_run_for(&fx.loop, 60000); /* No self-signed certificate replaces the user's. */
        ck_assert(gauge(&fx, "metallb_tls_certificate_expiry_seconds") < (double)time(nullptr));
        (void)snprintf(path, sizeof(path), "%s/tls.crt", dir);
        ck_assert_int_eq(unlink(path), 0);
        files_write_in(dir, "tls.key", key);
        files_write_in(dir, "tls.crt", cert);
        expect_probe(&fx, 200, "ok");
        stop(&fx);
        ck_assert_int_eq(unlink(path), 0);
        (void)snprintf(path, sizeof(path), "%s/tls.key", dir);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(rmdir(dir), 0);
        free(cert);
        free(key);
        free(old_cert);
        free(old_key);
}

/* ---- Startup and shutdown ---- */

TEST(closes_at_any_step, .rows = 20, .timeout_s = 120)
{
        struct tcp_client probe, scraper;
        struct fixture fx;

        start(&fx, _i % 2);
        tcp_client_open(&probe, &fx.loop, telemetry_health_port(fx.t));
        tcp_client_send_text(&probe, GET("/readyz") GET("/healthz"));
        tcp_client_open(&scraper, &fx.loop, telemetry_metrics_port(fx.t));
        if (_i % 2 == 0 && _i > 6)
                ck_assert(tcp_client_handshake(&scraper, nullptr));
        tcp_client_send_text(&scraper, SCRAPE("t"));
        for (int i = 0; i < _i; i++)
                (void)uv_run(&fx.loop, UV_RUN_NOWAIT);
        stop(&fx);
        tcp_client_close(&probe);
        tcp_client_close(&scraper);
}

TEST(closes_without_servers, .timeout_s = 120)
{
        struct telemetry_conf conf;
        struct fixture fx;

        prepare(&fx);
        conf = default_conf(&fx);
        conf.health_port = conf.metrics_port = 0;
        ck_assert_int_eq(telemetry_new(&fx.t, &fx.loop, &conf, nullptr), 0);
        stop(&fx);
}

TEST(error_names_the_failed_listener, .timeout_s = 120)
{
        struct telemetry_conf conf;
        struct telemetry *second;
        struct err e = {};
        struct fixture fx;
        char want[100];

        start(&fx, true);
        conf = default_conf(&fx);
        conf.metrics_plain = true;
        conf.metrics_port = telemetry_metrics_port(fx.t);
        ck_assert_int_eq(telemetry_new(&second, &fx.loop, &conf, &e), -EADDRINUSE);
        (void)snprintf(want, sizeof(want),
                "metrics: listen on all addresses, port %d: Address already in use", conf.metrics_port);
        ck_assert_str_eq(e.text, want);
        conf.metrics_port = TELEMETRY_ANY_PORT;
        conf.health_port = telemetry_health_port(fx.t);
        ck_assert_int_eq(telemetry_new(&second, &fx.loop, &conf, &e), -EADDRINUSE);
        ck_assert_int_eq(strncmp(e.text, "health probes: listen on 127.0.0.1 port ", 40), 0);
        stop(&fx);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
