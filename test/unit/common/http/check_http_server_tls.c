/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the HTTP server's TLS, certificate reloading, shutdown and interoperability with curl. The server and
 * the test clients run in one thread on real loopback sockets. */
#include "common/http/server.h"

#include <curl/curl.h>
#include <errno.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/files.h"
#include "test/lib/http_handler.h"
#include "test/lib/tcp_client.h"
#include "test/lib/unit.h"

/* ---- TLS ---- */

TEST(serves_tls)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start_tls(&h, (struct http_server_conf){}, (struct http_server_tls){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        ck_assert(tcp_client_handshake(&c, nullptr));
        tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        tcp_client_expect(&c, "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello", 200,
                "POST /v? [-] hello");
        http_handler_read_big(&h, &c, GET("/big"), 50);
        tcp_client_expect(&c, "GET /a HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 200, nullptr);
        tcp_client_wait_closed(&c);
        ck_assert_int_eq(SSL_get_shutdown(c.ssl) & SSL_RECEIVED_SHUTDOWN, SSL_RECEIVED_SHUTDOWN);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

static const struct {
        const char *name;
        struct http_server_tls server;
        struct tcp_client_tls client;
        bool works;
} handshakes[] = {
        { "1.3 only, 1.3", { .min_version = TLS1_3_VERSION }, {}, true },
        { "1.3 only, 1.2", { .min_version = TLS1_3_VERSION }, { .max_version = TLS1_2_VERSION }, false },
        { "1.2, 1.2", { .min_version = TLS1_2_VERSION }, { .max_version = TLS1_2_VERSION }, true },
        { "suite", { .min_version = TLS1_2_VERSION, .ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256" },
                { .max_version = TLS1_2_VERSION, .ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256" }, true },
        { "other suite", { .min_version = TLS1_2_VERSION, .ciphers = "ECDHE-ECDSA-AES256-GCM-SHA384" },
                { .max_version = TLS1_2_VERSION, .ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256" }, false },
        { "group", { .groups = "P-384" }, {}, true },
        { "alpn http/1.1", {}, { .alpn = "http/1.1" }, true },
        { "alpn h2", {}, { .alpn = "h2" }, false },
};

TEST(negotiates_tls_settings, .rows = ARRAY_LEN(handshakes))
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start_tls(&h, (struct http_server_conf){}, handshakes[_i].server);
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        ck_assert_msg(tcp_client_handshake(&c, &handshakes[_i].client) == handshakes[_i].works, "%s",
                handshakes[_i].name);
        if (handshakes[_i].works)
                tcp_client_expect(&c, GET("/a"), 200, nullptr);
        else
                ck_assert(http_handler_dropped(&h, "tls") == 1);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

static const struct {
        struct http_server_tls tls;
        int want;
} bad_settings[] = {
        { { .ciphers = "NO-SUCH" }, -EINVAL },
        { { .groups = "NO-SUCH" }, -EINVAL },
        { { .min_version = 7 }, -EINVAL },
        { { .cert_pem = "x" }, ERR_MALFORMED },
        { { .cert_pem = "" }, ERR_MALFORMED },
        { { .key_pem = "x" }, ERR_MALFORMED },
        { { .key_pem = "other" }, ERR_CONFLICT },
};

TEST(rejects_invalid_tls_settings, .rows = ARRAY_LEN(bad_settings))
{
        struct http_handler_keypair p = http_handler_keypair_new(), other = http_handler_keypair_new();
        struct http_server_tls tls = bad_settings[_i].tls;
        struct http_server_conf conf = {
                .address = "127.0.0.1", .tls = &tls, .on_request = http_handler_on_request
        };
        struct err e = {};
        struct http_server *s;
        uv_loop_t loop;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        tls.cert_pem = tls.cert_pem ? tls.cert_pem : p.cert;
        tls.key_pem = tls.key_pem ? strcmp(tls.key_pem, "other") == 0 ? other.key : tls.key_pem : p.key;
        ck_assert_int_eq(http_server_new(&s, &loop, &conf, &e), bad_settings[_i].want);
        ck_assert_str_ne(e.text, "");
        ck_assert_int_eq(uv_loop_close(&loop), 0);
        http_handler_keypair_free(&p);
        http_handler_keypair_free(&other);
}

TEST(drops_plain_http_on_tls_port)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start_tls(
                &h, (struct http_server_conf){ .request_timeout_ms = 1000 }, (struct http_server_tls){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, GET("/a"));
        tcp_client_wait_closed(&c);
        ck_assert_uint_eq(h.n_requests, 0);
        tcp_client_close(&c);
        tcp_client_open(&c, &h.loop, http_server_port(h.s)); /* A client that sends nothing is closed too. */
        tcp_client_wait_closed(&c);
        tcp_client_close(&c);
        ck_assert(http_handler_dropped(&h, "tls") == 1);
        ck_assert(http_handler_dropped(&h, "timeout") == 1);
        http_handler_stop(&h);
}

/* True if the server presents @cert to a new connection. */
static bool presents_certificate(struct http_handler *h, const char *cert)
{
        struct tcp_client c;
        bool same = false;

        tcp_client_open(&c, &h->loop, http_server_port(h->s));
        if (tcp_client_handshake(&c, nullptr)) {
                X509 *peer = SSL_get1_peer_certificate(c.ssl);
                BIO *bio = BIO_new(BIO_s_mem());
                char *text;
                long n;

                ck_assert_int_eq(PEM_write_bio_X509(bio, peer), 1);
                n = BIO_get_mem_data(bio, &text);
                same = (size_t)n == strlen(cert) && memcmp(text, cert, (size_t)n) == 0;
                BIO_free(bio);
                X509_free(peer);
        }
        tcp_client_close(&c);
        return same;
}

static bool reload_was_attempted(void *ctx)
{
        struct http_handler *h = ctx;

        return http_handler_counter(h, "certwatcher_read_certificate_total", nullptr, nullptr) +
                http_handler_counter(h, "certwatcher_read_certificate_errors_total", nullptr, nullptr) >
                h->n_aborted;
}

TEST(reloads_certificates)
{
        struct http_handler_keypair first = http_handler_keypair_new(), second = http_handler_keypair_new();
        char dir[] = "/tmp/check-serve-XXXXXX", cert[64], key[64];
        struct http_server_tls tls = { .cert_file = cert, .key_file = key };
        struct tcp_client old;
        struct http_handler h;

        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(cert, sizeof(cert), "%s/tls.crt", dir);
        (void)snprintf(key, sizeof(key), "%s/tls.key", dir);
        http_handler_start(&h, (struct http_server_conf){ .tls = &tls });
        /* The files do not exist yet, so the connection is refused. */
        ck_assert(!presents_certificate(&h, first.cert));
        ck_assert(http_handler_dropped(&h, "refused") == 1);
        files_replace_in(dir, "tls.key", first.key);
        files_replace_in(dir, "tls.crt", first.cert);
        h.n_aborted = 0; /* Reused as the baseline that reload_was_attempted() compares with. */
        tcp_client_run_until(&h.loop, reload_was_attempted, &h);
        ck_assert(presents_certificate(&h, first.cert));
        tcp_client_open(&old, &h.loop, http_server_port(h.s));
        ck_assert(tcp_client_handshake(&old, nullptr));
        tcp_client_expect(&old, GET("/a"), 200, nullptr);

        /* Only the certificate has changed, so loading fails and the old pair stays in use. */
        files_replace_in(dir, "tls.crt", second.cert);
        h.n_aborted = 1;
        tcp_client_run_until(&h.loop, reload_was_attempted, &h);
        ck_assert(
                http_handler_counter(&h, "certwatcher_read_certificate_errors_total", nullptr, nullptr) == 1);
        ck_assert(presents_certificate(&h, first.cert));
        files_replace_in(dir, "tls.key", second.key);
        h.n_aborted = 2;
        tcp_client_run_until(&h.loop, reload_was_attempted, &h);
        ck_assert(presents_certificate(&h, second.cert));
        tcp_client_expect(&old, GET("/a"), 200, nullptr); /* The reload did not drop this connection. */
        h.n_aborted = 0;

        tcp_client_close(&old);
        http_handler_stop(&h);
        (void)unlink(cert);
        (void)unlink(key);
        ck_assert_int_eq(rmdir(dir), 0);
        http_handler_keypair_free(&first);
        http_handler_keypair_free(&second);
}

struct expected_cert_error {
        struct http_server *s;
        const char *want;
};

static bool cert_error_matches(void *ctx)
{
        CLEANUP(buf_fini) struct buf reason = {};
        const struct expected_cert_error *w = ctx;

        ck_assert_int_eq(http_server_cert_state(w->s, &reason), HTTP_SERVER_CERT_NONE);
        ck_assert_str_ne(buf_str(&reason), "TLS certificate: ");
        return strstr(buf_str(&reason), w->want) != nullptr;
}

/* The error message must describe the current state of the files, after any number of checks and any earlier
 * error. */
TEST(reports_why_certificate_is_missing, .rows = 2)
{
        char dir[] = "/tmp/check-serve-XXXXXX", cert[2 * ERR_TEXT_MAX], key[2 * ERR_TEXT_MAX],
             slashes[ERR_TEXT_MAX] = "/";
        struct http_server_tls tls = { .cert_file = cert, .key_file = key };
        struct expected_cert_error expected = { .want = "No such file" };
        struct http_handler h;

        ck_assert_ptr_nonnull(mkdtemp(dir));
        /* The reason follows the path, however long that is. */
        memset(slashes, '/', (size_t)_i * (sizeof(slashes) - 1));
        (void)snprintf(cert, sizeof(cert), "%s%stls.crt", dir, slashes);
        (void)snprintf(key, sizeof(key), "%s%stls.key", dir, slashes);
        http_handler_start(&h, (struct http_server_conf){ .tls = &tls });
        expected.s = h.s;
        ck_assert(cert_error_matches(&expected));
        files_replace_in(dir, "tls.key", "nonsense");
        files_replace_in(dir, "tls.crt", "nonsense");
        expected.want = "no start line";
        tcp_client_run_until(&h.loop, cert_error_matches, &expected);
        (void)unlink(cert);
        (void)unlink(key);
        expected.want = "No such file";
        tcp_client_run_until(&h.loop, cert_error_matches, &expected);
        http_handler_stop(&h);
        ck_assert_int_eq(rmdir(dir), 0);
}

TEST(set_tls_replaces_certificate)
{
        struct http_handler_keypair second = http_handler_keypair_new();
        struct http_server_tls tls = { .cert_pem = second.cert, .key_pem = "nonsense" };
        struct err e = {};
        struct http_handler h;

        http_handler_start_tls(&h, (struct http_server_conf){}, (struct http_server_tls){});
        ck_assert_int_eq(http_server_set_tls(h.s, &tls, &e), ERR_MALFORMED);
        ck_assert(!presents_certificate(&h, second.cert));
        tls.key_pem = second.key;
        ck_assert_int_eq(http_server_set_tls(h.s, &tls, &e), 0);
        ck_assert(presents_certificate(&h, second.cert));
        http_handler_stop(&h);
        http_handler_keypair_free(&second);
}

/* ---- Startup and shutdown ---- */

/* Opens clients in every connection state, then closes the server after @step loop iterations. */
static void close_at_step(unsigned step, bool tls)
{
        static const char *const requests[] = { "", "GET / HT", GET("/a"), GET("/big"), GET("/never"),
                "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhe",
                "GET /a HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "\r\rnonsense\r\n\r\n" };
        struct tcp_client c[ARRAY_LEN(requests)];
        struct http_handler h;

        if (tls)
                http_handler_start_tls(&h, (struct http_server_conf){}, (struct http_server_tls){});
        else
                http_handler_start(&h, (struct http_server_conf){});
        for (size_t i = 0; i < ARRAY_LEN(c); i++) {
                tcp_client_open(&c[i], &h.loop, http_server_port(h.s));
                if (tls && step > 8)
                        ck_assert(tcp_client_handshake(&c[i], nullptr));
                tcp_client_send_text(&c[i], requests[i]);
        }
        for (unsigned i = 0; i < step; i++)
                (void)uv_run(&h.loop, UV_RUN_NOWAIT);
        http_handler_stop(&h);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_close(&c[i]);
}

TEST(closes_at_any_step, .rows = 20)
{
        close_at_step((unsigned)_i, false);
        close_at_step((unsigned)_i, true);
}

TEST(closes_inside_a_request, .rows = 4)
{
        static const char *const paths[] = { GET("/a"), GET("/big"), GET("/never"), GET("/a") GET("/a") };
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        h.close_in_request = true;
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, paths[_i]);
        tcp_client_wait_closed(&c);
        (void)uv_run(&h.loop, UV_RUN_DEFAULT);
        ck_assert_uint_eq(h.n_closed, 1);
        ck_assert_uint_eq(h.n_requests, 1);
        ck_assert_uint_eq(h.n_aborted, _i == 2);
        ck_assert_int_eq(uv_loop_close(&h.loop), 0);
        metrics_free(h.reg);
        free(h.big);
        tcp_client_close(&c);
}

TEST(reply_after_close_is_safe)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, GET("/later"));
        tcp_client_run_until(&h.loop, http_handler_one_pending, &h);
        http_server_close(h.s, http_handler_on_closed, &h);
        http_server_close(h.s, http_handler_on_closed, &h); /* A second close does nothing. */
        http_handler_reply_all(&h); /* Reply before on_abort has been called. */
        (void)uv_run(&h.loop, UV_RUN_DEFAULT);
        ck_assert_uint_eq(h.n_aborted, 0);
        ck_assert_uint_eq(h.n_closed, 1);
        ck_assert_int_eq(uv_loop_close(&h.loop), 0);
        metrics_free(h.reg);
        free(h.big);
        tcp_client_close(&c);
}

/* ---- Interoperability with libcurl ---- */

struct curl_run {
        uint16_t port;
        bool tls, done;
        uv_async_t wake;
        long status[3];
        char text[3][64];
};

static size_t on_curl_write(char *p, size_t size, size_t n, void *ctx)
{
        char *text = ctx;

        (void)snprintf(text + strlen(text), 64 - strlen(text), "%.*s", (int)(size * n), p);
        return size * n;
}

static size_t on_curl_read(char *p, size_t, size_t, void *ctx)
{
        unsigned *sent = ctx;

        memcpy(p, "abc", 3);
        return (*sent)++ < 3 ? 3 : 0;
}

static void *curl_thread(void *ctx)
{
        struct curl_slist *headers = curl_slist_append(nullptr, "Transfer-Encoding: chunked");
        struct curl_run *run = ctx;
        CURL *curl = curl_easy_init();
        unsigned sent = 0;
        char url[64];

        headers = curl_slist_append(headers, "Expect: 100-continue");
        (void)snprintf(url, sizeof(url), "%s://127.0.0.1:%u/c", run->tls ? "https" : "http", run->port);
        curl_easy_setopt(curl, CURLOPT_URL, url);
        curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(curl, CURLOPT_TIMEOUT, 20L);
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
        /* Over plain HTTP, this option makes curl request an h2c upgrade. */
        curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2_0);
        curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_curl_write);
        for (int i = 0; i < 3; i++) {
                if (i == 1)
                        curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, "tok");
                if (i == 1)
                        curl_easy_setopt(curl, CURLOPT_HTTPAUTH, (long)CURLAUTH_BEARER);
                if (i == 2) {
                        curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
                        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
                        curl_easy_setopt(curl, CURLOPT_READFUNCTION, on_curl_read);
                        curl_easy_setopt(curl, CURLOPT_READDATA, (void *)&sent);
                }
                curl_easy_setopt(curl, CURLOPT_WRITEDATA, (void *)run->text[i]);
                if (curl_easy_perform(curl) == CURLE_OK)
                        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &run->status[i]);
        }
        curl_slist_free_all(headers);
        curl_easy_cleanup(curl);
        (void)uv_async_send(&run->wake);
        return nullptr;
}

static void on_wake(uv_async_t *a)
{
        struct curl_run *run = container_of(a, struct curl_run, wake);

        run->done = true;
        uv_close((uv_handle_t *)a, nullptr);
}

static bool curl_done(void *ctx)
{
        return ((struct curl_run *)ctx)->done;
}

TEST(interoperates_with_curl, .rows = 2)
{
        struct curl_run run = { .tls = _i == 1 };
        pthread_t thread;
        struct http_handler h;

        if (run.tls)
                http_handler_start_tls(&h, (struct http_server_conf){},
                        (struct http_server_tls){ .min_version = TLS1_3_VERSION });
        else
                http_handler_start(&h, (struct http_server_conf){});
        run.port = http_server_port(h.s);
        ck_assert_int_eq(curl_global_init(CURL_GLOBAL_DEFAULT), 0);
        ck_assert_int_eq(uv_async_init(&h.loop, &run.wake, on_wake), 0);
        ck_assert_int_eq(pthread_create(&thread, nullptr, curl_thread, &run), 0);
        tcp_client_run_until(&h.loop, curl_done, &run);
        ck_assert_int_eq(pthread_join(thread, nullptr), 0);
        for (int i = 0; i < 3; i++)
                ck_assert_int_eq(run.status[i], 200);
        ck_assert_str_eq(run.text[0], "GET /c? [-] ");
        ck_assert_str_eq(run.text[1], "GET /c? [tok] ");
        ck_assert_str_eq(run.text[2], "PUT /c? [tok] abcabcabc");
        http_handler_stop(&h);
        curl_global_cleanup();
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 120);
