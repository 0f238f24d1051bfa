/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the HTTP server test fixture. */
#include "test/lib/http_handler.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/http/tlsctx.h"
#include "common/runtime/log.h"

void http_handler_on_closed(void *ctx)
{
        struct http_handler *h = ctx;

        h->n_closed++;
        h->s = nullptr;
}

static void remove_pending(struct http_handler *h, struct http_server_request *r)
{
        for (unsigned i = 0; i < h->n_pending; i++) {
                if (h->pending[i] == r) {
                        h->pending[i] = h->pending[--h->n_pending];
                        return;
                }
        }
        ck_assert(false); /* on_abort was called for a request that was not pending. */
}

void http_handler_on_request(void *ctx, struct http_server_request *r)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct http_handler *h = ctx;
        const char *body;
        size_t len;

        h->n_requests++;
        ck_assert(http_server_user_data(r) == nullptr);
        http_server_set_user_data(r, h);
        if (h->close_in_request)
                http_server_close(h->s, http_handler_on_closed, h);
        if (strcmp(http_server_path(r), "/later") == 0 || strcmp(http_server_path(r), "/never") == 0) {
                ck_assert(h->n_pending < ARRAY_LEN(h->pending));
                h->pending[h->n_pending++] = r;
                return;
        }
        if (strcmp(http_server_path(r), "/big") == 0) {
                http_server_reply(r, 200, "text/plain", h->big, HTTP_HANDLER_BIG_SIZE);
                return;
        }
        if (strcmp(http_server_path(r), "/taken") == 0) {
                buf_add(&text, h->big, HTTP_HANDLER_BIG_SIZE);
                http_server_reply_take(r, 200, "text/plain", &text);
                ck_assert(text.len == 0);
                return;
        }
        body = http_server_body(r, &len);
        buf_addf(&text, "%s %s?%s [%s] ", http_server_method(r), http_server_path(r), http_server_query(r),
                http_server_bearer(r) ? http_server_bearer(r) : "-");
        buf_add(&text, body, len);
        http_server_reply(r, 200, "text/plain", text.p, text.len);
}

static void on_abort(void *ctx, struct http_server_request *r)
{
        struct http_handler *h = ctx;

        ck_assert(http_server_user_data(r) == h);
        h->n_aborted++;
        remove_pending(h, r);
        if (h->close_in_abort)
                http_server_close(h->s, http_handler_on_closed, h);
}

void http_handler_reply_all(struct http_handler *h)
{
        while (h->n_pending > 0) {
                struct http_server_request *r = h->pending[--h->n_pending];

                http_server_reply(r, 200, "text/plain", "at last", 7);
        }
}

void http_handler_start(struct http_handler *h, struct http_server_conf conf)
{
        struct err e = {};

        memset(h, 0, sizeof(*h));
        log_set_fd(2);
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&h->loop), 0);
        h->reg = metrics_new();
        h->big = malloc(HTTP_HANDLER_BIG_SIZE);
        ck_assert_ptr_nonnull(h->big);
        for (size_t i = 0; i < HTTP_HANDLER_BIG_SIZE; i++)
                h->big[i] = (char)('a' + i % 26);
        if (!conf.address)
                conf.address = "127.0.0.1";
        conf.on_request = http_handler_on_request;
        conf.on_abort = on_abort;
        conf.ctx = h;
        conf.reg = h->reg;
        ck_assert_msg(http_server_new(&h->s, &h->loop, &conf, &e) == 0, "%s", e.text);
        ck_assert_uint_gt(http_server_port(h->s), 0);
}

void http_handler_stop(struct http_handler *h)
{
        if (h->s)
                http_server_close(h->s, http_handler_on_closed, h);
        ck_assert_uint_eq(h->n_closed, 0);
        (void)uv_run(&h->loop, UV_RUN_DEFAULT);
        ck_assert_uint_eq(h->n_closed, 1);
        ck_assert_uint_eq(h->n_pending, 0);
        ck_assert_int_eq(uv_loop_close(&h->loop), 0);
        metrics_free(h->reg);
        free(h->big);
}

double http_handler_counter(struct http_handler *h, const char *family, const char *label, const char *value)
{
        const char *labels[] = { label, nullptr };
        struct metrics_family *f =
                metrics_family(h->reg, METRIC_COUNTER, family, "", label ? labels : nullptr, nullptr, 0);

        return series_value(metrics_series(f, label ? (const char *const[]){ value, nullptr } : nullptr));
}

double http_handler_dropped(struct http_handler *h, const char *reason)
{
        return http_handler_counter(h, "metallb_http_dropped_total", "reason", reason);
}

struct http_handler_keypair http_handler_keypair_new(void)
{
        struct http_handler_keypair p;

        ck_assert_int_eq(tlsctx_self_signed(&p.cert, &p.key), 0);
        return p;
}

void http_handler_keypair_free(struct http_handler_keypair *p)
{
        free(p->cert);
        free(p->key);
}

void http_handler_start_tls(struct http_handler *h, struct http_server_conf conf, struct http_server_tls tls)
{
        struct http_handler_keypair p = http_handler_keypair_new();

        tls.cert_pem = p.cert;
        tls.key_pem = p.key;
        conf.tls = &tls;
        http_handler_start(h, conf);
        http_handler_keypair_free(&p);
}

void http_handler_read_big(
        struct http_handler *h, struct tcp_client *c, const char *request, size_t iterations)
{
        CLEANUP(freep) char *got = nullptr;
        int size = 65536;

        (void)setsockopt(c->fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
        tcp_client_send_text(c, request);
        for (size_t i = 0; i < iterations; i++)
                (void)uv_run(&h->loop, UV_RUN_NOWAIT);
        got = tcp_client_read_response(c, false);
        ck_assert_ptr_nonnull(got);
        ck_assert_uint_eq(strlen(strstr(got, "\r\n\r\n") + 4), HTTP_HANDLER_BIG_SIZE);
        ck_assert(memcmp(strstr(got, "\r\n\r\n") + 4, h->big, HTTP_HANDLER_BIG_SIZE) == 0);
}

bool http_handler_one_pending(void *ctx)
{
        return ((struct http_handler *)ctx)->n_pending == 1;
}

bool http_handler_one_aborted(void *ctx)
{
        return ((struct http_handler *)ctx)->n_aborted == 1;
}
