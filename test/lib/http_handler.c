/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the HTTP server test fixture. */
#include "test/lib/http_handler.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/http/tlsctx.h"
#include "common/runtime/log.h"

/* An assertion for use in callbacks. libcheck's assertions allocate memory and would consume injected
 * allocation failures. */
static void require(bool what)
{
        if (!what)
                abort();
}

void owner_on_closed(void *ctx)
{
        struct owner *o = ctx;

        o->n_closed++;
        o->s = NULL;
}

static void forget(struct owner *o, struct http_server_request *r)
{
        for (unsigned i = 0; i < o->n_waiting; i++) {
                if (o->waiting[i] == r) {
                        o->waiting[i] = o->waiting[--o->n_waiting];
                        return;
                }
        }
        require(false); /* on_abort was called for a request that was not pending. */
}

void owner_on_request(void *ctx, struct http_server_request *r)
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        struct owner *o = ctx;
        const char *body;
        size_t len;

        o->n_requests++;
        require(http_server_user_data(r) == NULL);
        http_server_set_user_data(r, o);
        if (o->close_in_request)
                http_server_close(o->s, owner_on_closed, o);
        if (strcmp(http_server_path(r), "/later") == 0 || strcmp(http_server_path(r), "/never") == 0) {
                require(o->n_waiting < ARRAY_LEN(o->waiting));
                o->waiting[o->n_waiting++] = r;
                return;
        }
        if (strcmp(http_server_path(r), "/big") == 0) {
                http_server_reply(r, 200, "text/plain", o->big, OWNER_BIG);
                return;
        }
        if (strcmp(http_server_path(r), "/taken") == 0) {
                buf_add(&text, o->big, OWNER_BIG);
                http_server_reply_take(r, 200, "text/plain", &text);
                require(text.len == 0);
                return;
        }
        body = http_server_body(r, &len);
        buf_addf(&text, "%s %s?%s [%s] ", http_server_method(r), http_server_path(r), http_server_query(r),
                http_server_bearer(r) ? http_server_bearer(r) : "-");
        buf_add(&text, body, len);
        http_server_reply(r, 200, "text/plain", text.p, text.len);
}

static void on_gone(void *ctx, struct http_server_request *r)
{
        struct owner *o = ctx;

        require(http_server_user_data(r) == o);
        o->n_gone++;
        forget(o, r);
        if (o->close_in_gone)
                http_server_close(o->s, owner_on_closed, o);
}

void owner_answer(struct owner *o)
{
        while (o->n_waiting > 0) {
                struct http_server_request *r = o->waiting[--o->n_waiting];

                http_server_reply(r, 200, "text/plain", "at last", 7);
        }
}

void owner_start(struct owner *o, struct http_server_conf conf)
{
        struct err e = { "" };

        memset(o, 0, sizeof(*o));
        log_set_fd(2);
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&o->loop), 0);
        ck_assert_int_eq(metrics_new(&o->reg), 0);
        o->big = malloc(OWNER_BIG);
        ck_assert_ptr_nonnull(o->big);
        for (size_t i = 0; i < OWNER_BIG; i++)
                o->big[i] = (char)('a' + i % 26);
        if (!conf.address)
                conf.address = "127.0.0.1";
        conf.on_request = owner_on_request;
        conf.on_abort = on_gone;
        conf.ctx = o;
        conf.reg = o->reg;
        ck_assert_msg(http_server_new(&o->s, &o->loop, &conf, &e) == 0, "%s", e.text);
        ck_assert_uint_gt(http_server_port(o->s), 0);
}

void owner_stop(struct owner *o)
{
        if (o->s)
                http_server_close(o->s, owner_on_closed, o);
        ck_assert_uint_eq(o->n_closed, 0);
        (void)uv_run(&o->loop, UV_RUN_DEFAULT);
        ck_assert_uint_eq(o->n_closed, 1);
        ck_assert_uint_eq(o->n_waiting, 0);
        ck_assert_int_eq(uv_loop_close(&o->loop), 0);
        metrics_free(o->reg);
        free(o->big);
}

double owner_counted(struct owner *o, const char *family, const char *label, const char *value)
{
        const char *labels[] = { label, NULL };
        struct metrics_family *f = metrics_family(o->reg, METRIC_COUNTER, family, "", label ? labels : NULL, NULL, 0);

        return series_value(metrics_series(f, label ? (const char *const[]){ value, NULL } : NULL));
}

double owner_dropped(struct owner *o, const char *reason)
{
        return owner_counted(o, "metallb_http_dropped_total", "reason", reason);
}

struct pair pair_new(void)
{
        struct pair p;

        ck_assert_int_eq(tlsctx_self_signed(&p.cert, &p.key), 0);
        return p;
}

void pair_free(struct pair *p)
{
        free(p->cert);
        free(p->key);
}

void owner_start_tls(struct owner *o, struct http_server_conf conf, struct http_server_tls tls)
{
        struct pair p = pair_new();

        tls.cert_pem = p.cert;
        tls.key_pem = p.key;
        conf.tls = &tls;
        owner_start(o, conf);
        pair_free(&p);
}

void owner_read_big(struct owner *o, struct client *c, const char *before, size_t turns)
{
        CLEANUP(freep) char *got = NULL;
        int size = 65536;

        (void)setsockopt(c->fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
        client_say(c, before);
        for (size_t i = 0; i < turns; i++)
                (void)uv_run(&o->loop, UV_RUN_NOWAIT);
        got = client_response(c, false);
        ck_assert_ptr_nonnull(got);
        ck_assert_uint_eq(strlen(strstr(got, "\r\n\r\n") + 4), OWNER_BIG);
        ck_assert(memcmp(strstr(got, "\r\n\r\n") + 4, o->big, OWNER_BIG) == 0);
}

bool owner_one_waits(void *ctx)
{
        return ((struct owner *)ctx)->n_waiting == 1;
}

bool owner_one_is_gone(void *ctx)
{
        return ((struct owner *)ctx)->n_gone == 1;
}
