/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the HTTP server's requests, responses, limits and listen addresses. The server and its clients run in
 * one thread on real loopback sockets. */
#include "common/http/server.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "test/lib/http_handler.h"
#include "test/lib/tcp_client.h"
#include "test/lib/unit.h"

/* ---- Requests and responses ---- */

static const struct {
        const char *name, *text;
        int status;
        const char *body;
        bool closes;
} exchanges[] = {
        { "get", GET("/a?b=c"), 200, "GET /a?b=c [-] ", false },
        { "bearer", "GET /m HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer tok\r\n\r\n", 200, "GET /m? [tok] ",
                false },
        { "close", "GET /a HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 200, "GET /a? [-] ", true },
        { "1.0", "GET /a HTTP/1.0\r\n\r\n", 200, "GET /a? [-] ", true },
        { "head", "HEAD /a HTTP/1.1\r\nHost: x\r\n\r\n", 200, "", false },
        { "post", "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello", 200, "POST /v? [-] hello",
                false },
        { "empty post", "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", 200, "POST /v? [-] ",
                false },
        { "chunked",
                "POST /v HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhel\r\n2\r\nlo\r\n0\r\n\r\n",
                200, "POST /v? [-] hello", false },
        { "body at the limit", "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 8\r\n\r\n12345678", 200,
                "POST /v? [-] 12345678", false },
        { "body too big", "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n", 413,
                "413 Content Too Large\n", true },
        { "chunks too big", "POST /v HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n", 413,
                nullptr, true },
        { "bad chunk", "POST /v HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n", 400, nullptr,
                true },
        { "no http", "\x16\x03\x01 hello\r\n\r\n", 400, "400 Bad Request\n", true },
        { "h2 preface", "PRI * HTTP/2.0\r\n\r\n", 501, nullptr, true },
        { "upgrade ignored", "GET /a HTTP/1.1\r\nHost: x\r\nUpgrade: h2c\r\nConnection: Upgrade\r\n\r\n", 200,
                "GET /a? [-] ", false },
};

TEST(responds_to_requests, .rows = ARRAY_LEN(exchanges))
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_body = 8 });
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_expect(&c, exchanges[_i].text, exchanges[_i].status, exchanges[_i].body);
        if (exchanges[_i].closes)
                tcp_client_wait_closed(&c);
        else
                tcp_client_expect(&c, GET("/again"), 200, "GET /again? [-] ");
        tcp_client_close(&c);
        http_handler_stop(&h);
}

TEST(accepts_one_byte_at_a_time, .rows = ARRAY_LEN(exchanges))
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_body = 8 });
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        for (const char *p = exchanges[_i].text; *p && !c.eof; p++) {
                tcp_client_send(&c, p, 1);
                tcp_client_poll(&c);
        }
        tcp_client_expect(&c, strncmp(exchanges[_i].text, "HEAD", 4) == 0 ? nullptr : "",
                exchanges[_i].status, exchanges[_i].body);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

TEST(handles_pipelined_requests)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        for (int i = 0; i < 500; i++) /* The requests together exceed one input buffer. */
                buf_addf(&text, "POST /%d HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n%03d", i, i);
        tcp_client_send(&c, text.p, text.len);
        for (int i = 0; i < 500; i++) {
                char want[64];

                (void)snprintf(want, sizeof(want), "POST /%d? [-] %03d", i, i);
                tcp_client_expect(&c, "", 200, want);
        }
        tcp_client_close(&c);
        http_handler_stop(&h);
}

TEST(sends_100_continue)
{
        CLEANUP(freep) char *interim = nullptr;
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(
                &c, "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n");
        interim = tcp_client_read_response(&c, true);
        ck_assert_pstr_eq(interim, "HTTP/1.1 100 Continue\r\n\r\n");
        tcp_client_expect(&c, "hello", 200, "POST /v? [-] hello");
        tcp_client_close(&c);
        http_handler_stop(&h);
}

static const struct {
        size_t len; /* Size of the whole request head in bytes. */
        int status;
} head_sizes[] = { { 8192, 200 }, { 8193, 431 }, { 20000, 431 } };

TEST(limits_head_size, .rows = ARRAY_LEN(head_sizes))
{
        static const char first[] = "GET /a HTTP/1.1\r\nHost: x\r\nX: ";
        CLEANUP(buf_fini) struct buf text = {};
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        buf_adds(&text, first);
        while (text.len < head_sizes[_i].len - 4)
                buf_addc(&text, 'a');
        buf_adds(&text, "\r\n\r\n");
        tcp_client_expect(&c, text.p, head_sizes[_i].status, nullptr);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

TEST(sends_large_responses)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        http_handler_read_big(&h, &c, GET("/big"), 50);
        http_handler_read_big(&h, &c, GET("/taken"), 50);
        tcp_client_expect(&c, "HEAD /taken HTTP/1.1\r\nHost: x\r\n\r\n", 200, "");
        tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        http_handler_read_big(&h, &c, GET("/big"), 0);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

/* ---- Deferred replies ---- */

TEST(supports_deferred_replies)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, GET("/later") GET("/next"));
        tcp_client_run_until(&h.loop, http_handler_one_pending, &h);
        for (int i = 0; i < 20; i++)
                tcp_client_poll(&c);
        /* Responses must stay in order, so the pipelined request waits. */
        ck_assert_uint_eq(h.n_requests, 1);
        http_handler_reply_all(&h);
        ck_assert_uint_eq(h.n_requests, 1); /* Replying does not call the handler recursively. */
        tcp_client_expect(&c, "", 200, "at last");
        tcp_client_expect(&c, "", 200, "GET /next? [-] ");
        tcp_client_close(&c);
        ck_assert_uint_eq(h.n_aborted, 0);
        http_handler_stop(&h);
}

TEST(aborts_request_when_client_disconnects, .rows = 2)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, GET("/never"));
        tcp_client_run_until(&h.loop, http_handler_one_pending, &h);
        if (_i == 1) { /* Close with a TCP reset instead of a FIN. */
                struct linger now = { .l_onoff = 1 };

                (void)setsockopt(c.fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
        }
        tcp_client_close(&c);
        tcp_client_run_until(&h.loop, http_handler_one_aborted, &h);
        http_handler_stop(&h);
        ck_assert_uint_eq(h.n_aborted, 1);
}

TEST(times_out_slow_handler, .rows = 2)
{
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .request_timeout_ms = 100 });
        h.close_in_abort = _i == 1;
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_send_text(&c, GET("/never"));
        if (_i == 0) {
                tcp_client_expect(&c, "", 503, "the request timed out\n");
                ck_assert(http_handler_dropped(&h, "timeout") == 1);
        }
        tcp_client_wait_closed(&c);
        ck_assert_uint_eq(h.n_aborted, 1);
        tcp_client_close(&c);
        if (_i == 1) {
                (void)uv_run(&h.loop, UV_RUN_DEFAULT);
                ck_assert_uint_eq(h.n_closed, 1);
                ck_assert_int_eq(uv_loop_close(&h.loop), 0);
                metrics_free(h.reg);
                free(h.big);
                return;
        }
        http_handler_stop(&h);
}

/* ---- Limits ---- */

TEST(evicts_oldest_idle_connections)
{
        static struct tcp_client idle[1000];
        struct tcp_client c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_connections = 50 });
        for (size_t i = 0; i < ARRAY_LEN(idle); i++) {
                tcp_client_open(&idle[i], &h.loop, http_server_port(h.s));
                if (i % 2)
                        tcp_client_send_text(&idle[i], "GET / HT");
                tcp_client_poll(&idle[i]);
        }
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        ck_assert(http_handler_dropped(&h, "evicted") >= 1001 - 50);
        ck_assert(http_handler_dropped(&h, "refused") == 0);
        /* The oldest connections were evicted, and the newest are still open. */
        tcp_client_wait_closed(&idle[0]);
        tcp_client_expect(&idle[998], GET("/a"), 200, "GET /a? [-] ");
        tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        for (size_t i = 0; i < ARRAY_LEN(idle); i++)
                tcp_client_close(&idle[i]);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

TEST(recently_used_connections_are_not_evicted)
{
        struct tcp_client used, idle[10];
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_connections = 4 });
        tcp_client_open(&used, &h.loop, http_server_port(h.s));
        for (size_t i = 0; i < ARRAY_LEN(idle); i++) {
                tcp_client_expect(&used, GET("/a"), 200, nullptr);
                tcp_client_open(&idle[i], &h.loop, http_server_port(h.s));
                tcp_client_poll(&idle[i]);
        }
        tcp_client_expect(&used, GET("/a"), 200, nullptr);
        tcp_client_wait_closed(&idle[0]);
        for (size_t i = 0; i < ARRAY_LEN(idle); i++)
                tcp_client_close(&idle[i]);
        tcp_client_close(&used);
        http_handler_stop(&h);
}

static bool four_pending(void *ctx)
{
        return ((struct http_handler *)ctx)->n_pending == 4;
}

TEST(busy_connections_are_not_evicted)
{
        struct tcp_client busy[4], c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_connections = 4 });
        for (size_t i = 0; i < ARRAY_LEN(busy); i++) {
                tcp_client_open(&busy[i], &h.loop, http_server_port(h.s));
                tcp_client_send_text(&busy[i], GET("/later"));
        }
        tcp_client_run_until(&h.loop, four_pending, &h);
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_wait_closed(&c);
        ck_assert(http_handler_dropped(&h, "refused") == 1);
        tcp_client_close(&c);
        http_handler_reply_all(&h);
        for (size_t i = 0; i < ARRAY_LEN(busy); i++)
                tcp_client_expect(&busy[i], "", 200, "at last");
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_expect(&c, GET("/a"), 200, nullptr);
        tcp_client_close(&c);
        for (size_t i = 0; i < ARRAY_LEN(busy); i++)
                tcp_client_close(&busy[i]);
        http_handler_stop(&h);
}

/* One client sends its head slowly, one sends nothing and one never reads. All three time out while a fourth
 * client is served. */
TEST(slow_clients_time_out)
{
        struct tcp_client slow[3], c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .request_timeout_ms = 1000 });
        for (size_t i = 0; i < ARRAY_LEN(slow); i++)
                tcp_client_open(&slow[i], &h.loop, http_server_port(h.s));
        tcp_client_send_text(&slow[2],
                GET("/big") GET("/big") GET("/big") GET("/big") GET("/big") GET("/big") GET("/big"));
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        while (!slow[0].eof || !slow[1].eof) {
                tcp_client_send_text(&slow[0], "G");
                tcp_client_poll(&slow[0]);
                tcp_client_poll(&slow[1]);
                tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        }
        while (http_handler_dropped(&h, "timeout") < 3)
                tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        for (size_t i = 0; i < ARRAY_LEN(slow); i++)
                tcp_client_close(&slow[i]);
        tcp_client_close(&c);
        http_handler_stop(&h);
}

/* Clients that never read fill all connection slots. A new connection evicts the oldest of those clients. */
TEST(stalled_readers_are_evicted)
{
        struct tcp_client slow[3], c;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_connections = 3 });
        for (size_t i = 0; i < ARRAY_LEN(slow); i++) {
                int size = 4096;

                tcp_client_open(&slow[i], &h.loop, http_server_port(h.s));
                (void)setsockopt(slow[i].fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
                tcp_client_send_text(
                        &slow[i], GET("/big") GET("/big") GET("/big") GET("/big") GET("/big") GET("/big"));
        }
        for (int i = 0; i < 200; i++)
                (void)uv_run(&h.loop, UV_RUN_NOWAIT);
        tcp_client_open(&c, &h.loop, http_server_port(h.s));
        tcp_client_expect(&c, GET("/a"), 200, "GET /a? [-] ");
        ck_assert(http_handler_dropped(&h, "evicted") == 1);
        tcp_client_close(&c);
        for (size_t i = 0; i < ARRAY_LEN(slow); i++)
                tcp_client_close(&slow[i]);
        http_handler_stop(&h);
}

TEST(unread_responses_are_limited)
{
        struct tcp_client slow[3];
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){ .max_total_body = HTTP_HANDLER_BIG_SIZE * 3 / 2 });
        for (size_t i = 0; i < ARRAY_LEN(slow); i++) {
                int size = 4096;

                tcp_client_open(&slow[i], &h.loop, http_server_port(h.s));
                (void)setsockopt(slow[i].fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
                tcp_client_send_text(
                        &slow[i], GET("/big") GET("/big") GET("/big") GET("/big") GET("/big") GET("/big"));
        }
        for (int i = 0; i < 200; i++)
                (void)uv_run(&h.loop, UV_RUN_NOWAIT);
        ck_assert(http_handler_dropped(&h, "evicted") == 2);
        for (size_t i = 0; i < ARRAY_LEN(slow); i++)
                tcp_client_close(&slow[i]);
        http_handler_stop(&h);
}

static unsigned n_iterations;

static void count_iteration(uv_prepare_t *)
{
        n_iterations++;
}

TEST(survives_without_file_descriptors)
{
        struct rlimit old, tight;
        struct tcp_client c[8];
        uv_prepare_t counter;
        struct http_handler h;

        http_handler_start(&h, (struct http_server_conf){});
        (void)uv_prepare_init(&h.loop, &counter);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_open(&c[i], &h.loop, http_server_port(h.s));
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &old), 0);
        tight = old;
        tight.rlim_cur = (rlim_t)c[7].fd + 3; /* Leaves descriptors for two more connections. */
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &tight), 0);
        tcp_client_expect(&c[0], GET("/a"), 200, nullptr);
        tcp_client_expect(&c[1], GET("/a"), 200, nullptr);
        (void)uv_prepare_start(&counter, count_iteration);
        for (uint64_t end = uv_hrtime() + 300000000; uv_hrtime() < end;)
                tcp_client_poll(&c[0]);
        /* The loop must not spin. The test client alone causes one iteration per millisecond. */
        ck_assert_uint_lt(n_iterations, 10000);
        n_iterations = 0;
        (void)uv_run(&h.loop, UV_RUN_ONCE);
        ck_assert_uint_le(n_iterations, 1);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &old), 0);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_expect(&c[i], GET("/a"), 200, nullptr);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_close(&c[i]);
        uv_close((uv_handle_t *)&counter, nullptr);
        http_handler_stop(&h);
}

/* ---- Listen addresses ---- */

static const struct {
        const char *address;
        int want;
        const char *message;
} addresses[] = {
        { "", 0, nullptr },
        { "127.0.0.1", 0, nullptr },
        { "0.0.0.0", 0, nullptr },
        { "::1", 0, nullptr },
        { "localhost", -EINVAL, "listen on \"localhost\": not an IP address" },
        { "192.0.2.1", -EADDRNOTAVAIL, "listen on 192.0.2.1 port 0: Cannot assign requested address" },
};

TEST(listens_on_addresses, .rows = ARRAY_LEN(addresses))
{
        struct http_server_conf conf = { .address = addresses[_i].address,
                .on_request = http_handler_on_request };
        struct http_server *s = nullptr;
        struct err e = {};
        struct http_handler h = {};

        ck_assert_int_eq(uv_loop_init(&h.loop), 0);
        ck_assert_int_eq(http_server_new(&s, &h.loop, &conf, &e), addresses[_i].want);
        if (s)
                http_server_close(s, http_handler_on_closed, &h);
        else
                ck_assert_str_eq(e.text, addresses[_i].message);
        (void)uv_run(&h.loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&h.loop), 0);
}

TEST(reports_port_in_use)
{
        struct http_server_conf conf = { .address = "127.0.0.1", .on_request = http_handler_on_request };
        struct err e = {};
        struct http_server *s = nullptr;
        struct http_handler h;
        char want[80];

        http_handler_start(&h, (struct http_server_conf){});
        conf.port = http_server_port(h.s);
        ck_assert_int_eq(http_server_new(&s, &h.loop, &conf, &e), -EADDRINUSE);
        (void)snprintf(want, sizeof(want), "listen on 127.0.0.1 port %u: Address already in use", conf.port);
        ck_assert_str_eq(e.text, want);
        http_handler_stop(&h);
}

/* Several clients have sent incomplete bodies. The request that exceeds the total limit gets a 503, while
 * small requests are still served. */
TEST(limits_total_body_size)
{
        static char part[200 * 1024];
        struct tcp_client c[3];
        struct http_handler h;

        memset(part, 'x', sizeof(part));
        http_handler_start(
                &h, (struct http_server_conf){ .max_body = 1 << 20, .max_total_body = 300 * 1024 });
        for (size_t i = 0; i < ARRAY_LEN(c); i++) {
                tcp_client_open(&c[i], &h.loop, http_server_port(h.s));
                tcp_client_send_text(&c[i], "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 300000\r\n\r\n");
        }
        tcp_client_send(&c[0], part, sizeof(part));
        tcp_client_send(&c[1], part, sizeof(part));
        tcp_client_expect(&c[1], "", 503, nullptr);
        tcp_client_wait_closed(&c[1]);
        /* A small partial body is accepted while the large body is still buffered. */
        tcp_client_send(&c[2], part, 4 * 1024);
        tcp_client_close(&c[1]);
        tcp_client_open(&c[1], &h.loop, http_server_port(h.s));
        tcp_client_expect(
                &c[1], "POST /v HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello", 200, nullptr);
        /* The first body alone stays within the limit. */
        tcp_client_send(&c[0], part, 300000 - sizeof(part));
        tcp_client_expect(&c[0], "", 200, nullptr);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_close(&c[i]);
        http_handler_stop(&h);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 120);
