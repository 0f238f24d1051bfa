/* SPDX-License-Identifier: Apache-2.0 */
/* Implements fake_http.h with libuv TCP handles and a minimal request parser. */
#include "test/lib/kube/fake_http.h"

#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "test/lib/clock.h"

constexpr int TIMEOUT_MS = 20000;

struct fake_conn {
        uv_tcp_t tcp;
        struct fake_http *f;
        struct fake_conn *next;
        struct buf in;
        bool open; /* The connection is open, so the client can still receive data. */
        bool closing;
        char chunk[4096];
};

struct fake_http {
        uv_tcp_t tcp;
        uv_loop_t *loop;
        fake_handler handler;
        void *ctx;
        struct fake_conn *conns;
        unsigned n_requests, n_connections, n_handles;
        bool frozen, closing;
        char url[64];
};

struct pending_write {
        uv_write_t req;
        char bytes[];
};

static void on_conn_closed(uv_handle_t *h);

static void conn_close(struct fake_conn *c)
{
        c->open = false;
        if (c->closing)
                return;
        c->closing = true;
        uv_close((uv_handle_t *)&c->tcp, on_conn_closed);
}

static void release_ref(struct fake_http *f)
{
        struct fake_conn *next;

        if (--f->n_handles > 0)
                return;
        for (struct fake_conn *c = f->conns; c; c = next) {
                next = c->next;
                buf_fini(&c->in);
                free(c);
        }
        free(f);
}

static void on_conn_closed(uv_handle_t *h)
{
        struct fake_conn *c = container_of(h, struct fake_conn, tcp);

        release_ref(c->f);
}

static void on_server_closed(uv_handle_t *h)
{
        release_ref(h->data);
}

static void on_wrote(uv_write_t *req, int)
{
        free(container_of(req, struct pending_write, req));
}

void fake_raw(struct fake_conn *c, const char *bytes, size_t len)
{
        struct pending_write *o;
        uv_buf_t buf;

        if (!c->open || c->closing)
                return;
        o = malloc(sizeof(*o) + len);
        ck_assert_ptr_nonnull(o);
        memcpy(o->bytes, bytes, len);
        buf = uv_buf_init(o->bytes, (unsigned)len);
        if (uv_write(&o->req, (uv_stream_t *)&c->tcp, &buf, 1, on_wrote) < 0)
                free(o);
}

static void send_headers(struct fake_conn *c, int status, const char *headers, const char *framing)
{
        struct buf b = {};

        buf_addf(&b, "HTTP/1.1 %d Answer\r\nContent-Type: application/json\r\n%s%s\r\n\r\n", status, headers,
                framing);
        fake_raw(c, b.p, b.len);
        buf_fini(&b);
}

void fake_reply(struct fake_conn *c, int status, const char *headers, const char *body)
{
        char framing[64];

        (void)snprintf(framing, sizeof(framing), "Content-Length: %zu", strlen(body));
        send_headers(c, status, headers, framing);
        fake_raw(c, body, strlen(body));
}

void fake_begin(struct fake_conn *c, int status, const char *headers)
{
        send_headers(c, status, headers, "Transfer-Encoding: chunked");
}

void fake_chunk_n(struct fake_conn *c, const char *bytes, size_t len)
{
        struct buf b = {};

        if (len == 0)
                return; /* An empty chunk would end the response. */
        buf_addf(&b, "%zx\r\n", len);
        buf_add(&b, bytes, len);
        buf_adds(&b, "\r\n");
        fake_raw(c, b.p, b.len);
        buf_fini(&b);
}

void fake_chunk(struct fake_conn *c, const char *text)
{
        fake_chunk_n(c, text, strlen(text));
}

void fake_end(struct fake_conn *c)
{
        fake_raw(c, "0\r\n\r\n", 5);
}

void fake_hang_up(struct fake_conn *c)
{
        conn_close(c);
}

void fake_reset(struct fake_conn *c)
{
        if (c->closing)
                return;
        c->closing = true;
        c->open = false;
        /* A reset is not possible while bytes are still being sent, so close normally. */
        if (uv_tcp_close_reset(&c->tcp, on_conn_closed) < 0)
                uv_close((uv_handle_t *)&c->tcp, on_conn_closed);
}

/* ---- request parsing ---- */

static size_t body_length(const char *headers)
{
        const char *at = strcasestr(headers, "\r\ncontent-length:");

        return at ? strtoul(at + 17, nullptr, 10) : 0;
}

/* Handles the first request in the input buffer. Returns false if no complete request has arrived yet. */
static bool take_request(struct fake_conn *c)
{
        char *end = c->in.p ? strstr(c->in.p, "\r\n\r\n") : nullptr, *method, *target, *body, *rest;
        struct fake_request req;
        size_t used, len;

        if (!end)
                return false;
        end[2] = '\0';
        len = body_length(c->in.p);
        end[2] = '\r';
        used = (size_t)(end - c->in.p) + 4 + len;
        if (c->in.len < used)
                return false;
        method = strndup(c->in.p, (size_t)(end - c->in.p) + 2);
        body = strndup(end + 4, len);
        ck_assert(method && body);
        target = strchr(method, ' ');
        ck_assert_ptr_nonnull(target);
        *target++ = '\0';
        rest = strchr(target, ' ');
        ck_assert_ptr_nonnull(rest);
        *rest++ = '\0';
        req = (struct fake_request){
                .method = method, .target = target, .headers = rest, .body = body, .body_len = len
        };
        c->f->n_requests++;
        memmove(c->in.p, c->in.p + used, c->in.len - used + 1);
        c->in.len -= used;
        c->f->handler(c->f->ctx, c, &req);
        free(method);
        free(body);
        return true;
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *buf)
{
        struct fake_conn *c = container_of(h, struct fake_conn, tcp);

        *buf = uv_buf_init(c->chunk, sizeof(c->chunk));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
        struct fake_conn *c = container_of(s, struct fake_conn, tcp);

        if (n < 0) {
                conn_close(c);
                return;
        }
        buf_add(&c->in, buf->base, (size_t)n);
        while (!c->closing && take_request(c))
                ;
}

static void on_connection(uv_stream_t *server, int status)
{
        struct fake_http *f = server->data;
        struct fake_conn *c = calloc(1, sizeof(*c));

        ck_assert_int_eq(status, 0);
        ck_assert_ptr_nonnull(c);
        c->f = f;
        ck_assert_int_eq(uv_tcp_init(f->loop, &c->tcp), 0);
        f->n_handles++;
        ck_assert_int_eq(uv_accept(server, (uv_stream_t *)&c->tcp), 0);
        (void)uv_tcp_nodelay(&c->tcp, 1); /* Only speeds up the tests, so a failure is harmless. */
        c->next = f->conns;
        c->open = true;
        f->conns = c;
        f->n_connections++;
        if (!f->frozen)
                ck_assert_int_eq(uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read), 0);
}

void fake_http_freeze(struct fake_http *f, bool frozen)
{
        f->frozen = frozen;
        for (struct fake_conn *c = f->conns; c; c = c->next) {
                if (c->closing)
                        continue;
                if (frozen)
                        (void)uv_read_stop((uv_stream_t *)&c->tcp); /* Cannot fail. */
                else
                        ck_assert_int_eq(uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read), 0);
        }
}

struct fake_http *fake_http_new(uv_loop_t *loop, fake_handler handler, void *ctx)
{
        struct fake_http *f = calloc(1, sizeof(*f));
        struct sockaddr_in addr;
        int len = sizeof(addr);

        ck_assert_ptr_nonnull(f);
        /* libuv writes without MSG_NOSIGNAL, and clients may disconnect at any time. */
        (void)signal(SIGPIPE, SIG_IGN);
        f->loop = loop;
        f->handler = handler;
        f->ctx = ctx;
        f->tcp.data = f;
        ck_assert_int_eq(uv_tcp_init(loop, &f->tcp), 0);
        f->tcp.data = f;
        f->n_handles = 1;
        ck_assert_int_eq(uv_ip4_addr("127.0.0.1", 0, &addr), 0);
        ck_assert_int_eq(uv_tcp_bind(&f->tcp, (const struct sockaddr *)&addr, 0), 0);
        ck_assert_int_eq(uv_listen((uv_stream_t *)&f->tcp, 64, on_connection), 0);
        ck_assert_int_eq(uv_tcp_getsockname(&f->tcp, (struct sockaddr *)&addr, &len), 0);
        (void)snprintf(f->url, sizeof(f->url), "http://127.0.0.1:%u", ntohs(addr.sin_port));
        return f;
}

void fake_http_close(struct fake_http *f)
{
        if (f->closing)
                return;
        f->closing = true;
        for (struct fake_conn *c = f->conns; c; c = c->next)
                conn_close(c);
        uv_close((uv_handle_t *)&f->tcp, on_server_closed);
}

const char *fake_http_url(const struct fake_http *f)
{
        return f->url;
}

unsigned fake_http_requests(const struct fake_http *f)
{
        return f->n_requests;
}

unsigned fake_http_connections(const struct fake_http *f)
{
        return f->n_connections;
}

unsigned fake_http_open_connections(const struct fake_http *f)
{
        unsigned n = 0;

        for (const struct fake_conn *c = f->conns; c; c = c->next)
                n += c->open;
        return n;
}

/* ---- running the loop ---- */

static void on_tick(uv_timer_t *)
{
        /* The timer only exists to wake up uv_run(). */
}

static void on_closed(uv_handle_t *)
{
}

/* A loop iteration runs the due timers and then sleeps. If time has advanced since the wait condition was
 * checked, a timer may have made the condition true, so skip the sleep and check the condition again. */
static void on_before_sleep(uv_prepare_t *p)
{
        const uint64_t *checked_ms = p->data;

        if (uv_now(p->loop) != *checked_ms)
                uv_stop(p->loop);
}

/* Runs the loop until @cond is true or @end_ms is reached. A timer wakes the loop at @end_ms. */
static bool run_until(uv_loop_t *loop, bool (*cond)(void *ctx), void *ctx, uint64_t end_ms)
{
        /* Events in the loop wake it up, but a condition may also depend on state outside the loop, so poll
         * periodically too. */
        uint64_t now = uv_hrtime() / 1000000, every = clock_is_virtual() ? TIMEOUT_MS : 5, checked_ms;
        uv_prepare_t before_sleep = { .data = &checked_ms };
        uv_timer_t tick;
        bool ok;

        uv_update_time(loop);
        (void)uv_timer_init(loop, &tick);
        (void)uv_timer_start(&tick, on_tick, MIN(every, end_ms > now ? end_ms - now + 1 : 0), every);
        (void)uv_prepare_init(loop, &before_sleep);
        while (!(ok = cond(ctx)) && uv_hrtime() / 1000000 < end_ms) {
                uv_update_time(loop);
                checked_ms = uv_now(loop);
                (void)uv_prepare_start(&before_sleep, on_before_sleep);
                (void)uv_run(loop, uv_backend_timeout(loop) == 0 ? UV_RUN_NOWAIT : UV_RUN_ONCE);
                /* Stop the handle before checking the condition, which may run the loop itself. */
                (void)uv_prepare_stop(&before_sleep);
        }
        uv_close((uv_handle_t *)&tick, on_closed);
        uv_close((uv_handle_t *)&before_sleep, on_closed);
        /* Finish closing both handles now, because they are on this stack frame. */
        (void)uv_run(loop, UV_RUN_NOWAIT);
        return ok;
}

bool fake_run_until(uv_loop_t *loop, bool (*cond)(void *ctx), void *ctx)
{
        return run_until(loop, cond, ctx, uv_hrtime() / 1000000 + TIMEOUT_MS);
}

static bool never(void *)
{
        return false;
}

void fake_run_for(uv_loop_t *loop, unsigned ms)
{
        (void)run_until(loop, never, nullptr, uv_hrtime() / 1000000 + ms);
}

void fake_finish_loop(uv_loop_t *loop)
{
        uint64_t end = uv_hrtime() / 1000000 + TIMEOUT_MS;
        uv_timer_t tick;

        (void)uv_timer_init(loop, &tick);
        (void)uv_timer_start(&tick, on_tick, 1, 5);
        uv_unref((uv_handle_t *)&tick);
        while (uv_run(loop, UV_RUN_ONCE) != 0 && uv_hrtime() / 1000000 < end)
                ;
        uv_close((uv_handle_t *)&tick, on_closed);
        (void)uv_run(loop, UV_RUN_NOWAIT);
        ck_assert_msg(uv_loop_close(loop) == 0, "something is still open in the loop");
}
