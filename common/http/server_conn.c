/* SPDX-License-Identifier: Apache-2.0 */
/* Implements one HTTP connection: the TLS handshake, reading requests, writing responses and closing. */
#include "common/http/internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <openssl/err.h>

#include "common/base/alloc.h"

/* A connection is a small state machine. conn_run() executes steps until a step would block, STEPS_PER_RUN
 * steps (the step budget) have run, or the request is waiting for the handler's reply. A reply given inside
 * on_request is sent in the same run. A later reply is sent in the next loop iteration, so that no call into
 * this file ever calls back into the handler.
 *
 * http_server_conn_close() unlinks the connection at once, but the memory stays valid until the uv_close()
 * callback. A handler that closes the server inside on_request can therefore still read the request. The
 * close callback calls on_abort for a request that never got a reply. */

constexpr int STEPS_PER_RUN = 16; /* Step budget per loop iteration. A step reads or writes at most 16 KiB. */
constexpr int WRITE_MAX = 16384; /* The size of one TLS record. */
constexpr int IDLE_TIMEOUT_MS = 120000; /* Limit between requests. Prometheus scrapes every 15 to 60 s. */
constexpr int LINGER_MS = 2000;
constexpr size_t SMALL_BODY = 64 * 1024; /* Bodies up to this size are exempt from max_total_body. */
constexpr int MIN_BYTES_PER_SECOND = 262144; /* Slowest rate at which a client may read a response. */

constexpr int IN_SIZE = HTTP_HEAD_MAX + HTTP_CONN_BODY_WINDOW;

/* ---- Socket I/O ---- */

static ssize_t ssl_result(struct http_server_request *c, int r)
{
        switch (SSL_get_error(c->ssl, r)) {
        case SSL_ERROR_WANT_READ: c->wanted_events = UV_READABLE; return -EAGAIN;
        case SSL_ERROR_WANT_WRITE: c->wanted_events = UV_WRITABLE; return -EAGAIN;
        case SSL_ERROR_ZERO_RETURN: return 0;
        default: return -ECONNRESET;
        }
}

/* conn_read() and conn_write() return the number of bytes transferred, 0 at end of file (when reading),
 * -EAGAIN with c->wanted_events set, or another negative code. */
static ssize_t conn_read(struct http_server_request *c, char *p, size_t len)
{
        ssize_t n;

        if (c->ssl) {
                ERR_clear_error();
                n = SSL_read(c->ssl, p, (int)len);
                return n > 0 ? n : ssl_result(c, (int)n);
        }
        do
                n = recv(c->fd, p, len, 0);
        while (n < 0 && errno == EINTR);
        c->wanted_events = UV_READABLE;
        return n < 0 ? -errno : n;
}

static ssize_t conn_write(struct http_server_request *c, const char *p, size_t len)
{
        ssize_t n;

        if (c->ssl) {
                ERR_clear_error();
                n = SSL_write(c->ssl, p, (int)len);
                return n > 0 ? n : ssl_result(c, (int)n);
        }
        do
                n = send(c->fd, p, len, MSG_NOSIGNAL);
        while (n < 0 && errno == EINTR);
        c->wanted_events = UV_WRITABLE;
        return n < 0 ? -errno : n;
}

/* ---- Opening and closing ---- */

static void input_free(struct http_server_request *c)
{
        if (c->in)
                OPENSSL_cleanse(c->in, IN_SIZE); /* The input may contain bearer tokens. */
        free(c->in);
        c->in = nullptr;
        c->in_len = c->head_len = c->in_pos = c->scanned = 0;
}

static void set_buffered(struct http_server_request *c, size_t n)
{
        assert(c->s->total_body >= c->n_buffered);
        c->s->total_body = c->s->total_body - c->n_buffered + n;
        c->n_buffered = n;
}

static bool is_over_budget(const struct http_server_request *c)
{
        return c->s->max_total_body > 0 && c->s->total_body > c->s->max_total_body &&
                c->n_buffered > SMALL_BODY;
}

static void body_free(struct http_server_request *c)
{
        set_buffered(c, 0);
        buf_fini(&c->body);
}

static void on_conn_closed(uv_handle_t *h)
{
        struct http_server_request *c = h->data;
        struct http_server *s = c->s;

        if (c->state == HTTP_CONN_HANDLING && s->on_abort)
                s->on_abort(s->ctx, c);
        (void)close(c->fd); /* No buffered data remains whose write could fail. */
        input_free(c);
        body_free(c);
        buf_fini(&c->out);
        buf_fini(&c->out_body);
        free(c);
        closer_unref(&s->closer);
}

void http_server_conn_close(struct http_server_request *c, int drop)
{
        if (c->closing)
                return;
        c->closing = true;
        if (drop >= 0)
                series_add(c->s->m_drops[drop], 1);
        assert(c->s->n_conns > 0);
        TAILQ_REMOVE(&c->s->conns, c, link);
        c->s->n_conns--;
        SSL_free(c->ssl);
        c->ssl = nullptr;
        uv_close((uv_handle_t *)&c->poll, on_conn_closed);
}

static void on_poll(uv_poll_t *h, int status, int events);

static void conn_poll(struct http_server_request *c)
{
        int events = c->state == HTTP_CONN_HANDLING ? UV_DISCONNECT : c->wanted_events;

        if (c->closing || events == c->polled_events)
                return;
        c->polled_events = events;
        if (uv_poll_start(&c->poll, events, on_poll) < 0)
                http_server_conn_close(c, -1);
}

static int conn_open(struct http_server_request *c)
{
        if (c->s->tls_config) {
                ERR_clear_error();
                c->ssl = SSL_new(c->s->tls);
                if (!c->ssl || SSL_set_fd(c->ssl, c->fd) != 1)
                        alloc_failed();
                SSL_set_accept_state(c->ssl);
                c->state = HTTP_CONN_HANDSHAKE;
        }
        return uv_poll_init(c->s->loop, &c->poll, c->fd);
}

int http_server_conn_new(struct http_server *s, int fd)
{
        struct http_server_request *c = xcalloc(1, sizeof(*c));
        int r, on = 1;

        assert(!s->closer.closing && s->n_conns < s->max_connections);
        c->s = s;
        c->fd = fd;
        c->state = HTTP_CONN_HEAD;
        r = conn_open(c);
        if (r < 0) {
                SSL_free(c->ssl);
                free(c);
                (void)close(fd);
                return r;
        }
        /* Disable Nagle's algorithm, so that the end of a response does not wait for the client's delayed
         * ACK. A failure here only adds latency. */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
        c->poll.data = c;
        c->wanted_events = UV_READABLE;
        c->deadline_ms = uv_now(s->loop) + s->request_timeout_ms;
        TAILQ_INSERT_TAIL(&s->conns, c, link);
        s->n_conns++;
        closer_ref(&s->closer);
        conn_poll(c);
        return 0;
}

/* ---- Responses ---- */

/* Otherwise clients that read nothing could keep any number of large responses in memory. */
static void close_unread_responses(struct http_server *s)
{
        struct http_server_request *next;

        for (struct http_server_request *c = TAILQ_FIRST(&s->conns); c; c = next) {
                const bool must_go = c->state == HTTP_CONN_WRITING && is_over_budget(c);

                next = TAILQ_NEXT(c, link);
                if (!must_go)
                        continue;
                set_buffered(c, 0);
                http_server_conn_close(c, HTTP_DROP_EVICTED);
        }
}

static void queue_response(
        struct http_server_request *c, int status, const char *content_type, const void *body, size_t len)
{
        struct http_server *s = c->s;
        char code[16];

        /* A request gets one response, and the previous response has been sent. */
        assert(c->state == HTTP_CONN_HEAD || c->state == HTTP_CONN_BODY || c->state == HTTP_CONN_HANDLING);
        assert(c->out.len == 0);
        (void)snprintf(code, sizeof(code), "%d", status);
        series_add(metrics_with(s->m_responses, code), 1);
        http_response_head(
                &c->out, status, content_type, len + c->out_body.len, c->keep_alive, (int64_t)time(nullptr));
        if (c->is_head_method)
                buf_fini(&c->out_body);
        else
                buf_add(&c->out, body, len);
        body_free(c);
        set_buffered(c, c->out.len + c->out_body.len);
        close_unread_responses(s);
        c->out_pos = 0;
        c->state = HTTP_CONN_WRITING;
        c->wanted_events = UV_WRITABLE;
        c->deadline_ms = uv_now(s->loop) + s->request_timeout_ms +
                (c->out.len + c->out_body.len) * 1000 / MIN_BYTES_PER_SECOND;
        if (!c->running)
                conn_poll(c);
}

/* Sends an error response without calling the handler, and closes the connection afterwards, because the rest
 * of the input stream cannot be trusted. */
static void reject_request(struct http_server_request *c, int status)
{
        char text[64];
        int n = snprintf(text, sizeof(text), "%d %s\n", status, http_reason(status));

        series_add(c->s->m_drops[HTTP_DROP_MALFORMED], 1);
        c->keep_alive = false;
        queue_response(c, status, "text/plain; charset=utf-8", text, (size_t)n);
}

void http_server_reply(
        struct http_server_request *r, int status, const char *content_type, const void *body, size_t len)
{
        assert(r->state == HTTP_CONN_HANDLING);
        if (r->closing) {
                /* Mark the request as replied to, although the response is never sent. */
                r->state = HTTP_CONN_WRITING;
                return;
        }
        queue_response(r, status, content_type, body, len);
}

void http_server_reply_take(
        struct http_server_request *r, int status, const char *content_type, struct buf *body)
{
        assert(buf_ok(body));
        if (body->len > 0) {
                r->out_body = *body;
                *body = (struct buf){};
        }
        http_server_reply(r, status, content_type, "", 0);
}

void http_server_conn_expire(struct http_server_request *c)
{
        static const char text[] = "the request timed out\n";
        struct http_server *s = c->s;

        if (c->closing)
                return;
        if (c->state != HTTP_CONN_HANDLING) {
                http_server_conn_close(c, c->state == HTTP_CONN_LINGER ? -1 : HTTP_DROP_TIMEOUT);
                return;
        }
        series_add(s->m_drops[HTTP_DROP_TIMEOUT], 1);
        if (s->on_abort)
                s->on_abort(s->ctx, c);
        if (c->closing) {
                /* The callback closed the server. Switch out of the state HTTP_CONN_HANDLING, so that
                 * on_abort is not called a second time. */
                c->state = HTTP_CONN_WRITING;
                return;
        }
        c->keep_alive = false;
        queue_response(c, 503, "text/plain; charset=utf-8", text, strlen(text));
}

/* ---- State machine steps: each returns 0 to continue, -EAGAIN to wait, or another error to close ---- */

static int step_handshake(struct http_server_request *c)
{
        int r;

        ERR_clear_error();
        r = SSL_do_handshake(c->ssl);
        if (r == 1) {
                c->state = HTTP_CONN_HEAD;
                return 0;
        }
        r = (int)ssl_result(c, r);
        if (r != -EAGAIN)
                series_add(c->s->m_drops[HTTP_DROP_TLS], 1);
        return r == 0 ? -ECONNRESET : r;
}

static int request_complete(struct http_server_request *c)
{
        c->state = HTTP_CONN_HANDLING;
        c->deadline_ms = uv_now(c->s->loop) + c->s->request_timeout_ms;
        c->s->on_request(c->s->ctx, c);
        return c->state == HTTP_CONN_HANDLING ? -EAGAIN : 0;
}

static int read_more(struct http_server_request *c, size_t limit)
{
        ssize_t n = conn_read(c, c->in + c->in_len, limit - c->in_len);

        if (n <= 0)
                return n == 0 ? -ECONNRESET : (int)n;
        /* The first byte of a request on a reused connection replaces the idle timeout with the request
         * timeout. */
        if (c->in_len == 0)
                c->deadline_ms = MIN(c->deadline_ms, uv_now(c->s->loop) + c->s->request_timeout_ms);
        c->in_len += (size_t)n;
        return 0;
}

static int head_complete(struct http_server_request *c)
{
        static const char continue_line[] = "HTTP/1.1 100 Continue\r\n\r\n";
        int r = http_head_parse(&c->head, c->in, c->head_len);

        if (r < 0) {
                reject_request(c, r == ERR_REJECTED ? 501 : 400);
                return 0;
        }
        c->in_pos = c->head_len;
        c->keep_alive = c->head.keep_alive;
        c->is_head_method = strcmp(c->head.method, "HEAD") == 0;
        c->chunks = (struct http_chunks){};
        c->body.max = c->s->max_body;
        if (c->head.body == HTTP_BODY_NONE || (c->head.body == HTTP_BODY_LENGTH && c->head.length == 0))
                return request_complete(c);
        if (c->head.length > c->s->max_body) {
                reject_request(c, 413);
                return 0;
        }
        c->state = HTTP_CONN_BODY;
        /* No other output is pending, so the "100 Continue" response fits into the socket buffer unless the
         * connection is dead. */
        if (c->head.expect_continue && c->in_len == c->head_len)
                return conn_write(c, continue_line, sizeof(continue_line) - 1) ==
                                (ssize_t)sizeof(continue_line) - 1
                        ? 0
                        : -ECONNRESET;
        return 0;
}

static int step_head(struct http_server_request *c)
{
        int r;

        if (!c->in)
                c->in = xmalloc(IN_SIZE);
        c->head_len = http_head_end(c->in, MIN(c->in_len, (size_t)HTTP_HEAD_MAX), c->scanned);
        if (c->head_len > 0)
                return head_complete(c);
        c->scanned = MIN(c->in_len, (size_t)HTTP_HEAD_MAX);
        if (c->in_len >= HTTP_HEAD_MAX) {
                reject_request(c, 431);
                return 0;
        }
        r = read_more(c, HTTP_HEAD_MAX);
        if (r < 0 && c->in_len == 0)
                input_free(c); /* An idle connection keeps no input buffer. */
        return r;
}

static int step_body(struct http_server_request *c)
{
        size_t n = c->in_len - c->in_pos;
        bool done;
        int r = 0;

        assert(c->head_len <= c->in_pos && c->in_pos <= c->in_len);
        if (c->head.body == HTTP_BODY_LENGTH) {
                n = (size_t)MIN((uint64_t)n, c->head.length - c->body.len);
                buf_add(&c->body, c->in + c->in_pos, n);
                r = (int)n;
                done = c->body.len == c->head.length;
        } else {
                r = http_chunks_read(&c->chunks, &c->body, c->in + c->in_pos, n);
                done = http_chunks_done(&c->chunks);
        }
        set_buffered(c, c->body.len);
        if (r < 0) {
                reject_request(c, r == ERR_TOO_BIG ? 413 : 400);
                return 0;
        }
        if (is_over_budget(c)) {
                reject_request(c, 503);
                return 0;
        }
        c->in_pos += (size_t)r;
        if (done)
                return request_complete(c);
        /* All buffered body bytes are consumed, so reuse the input buffer after the head. */
        c->in_len = c->in_pos = c->head_len;
        return read_more(c, IN_SIZE);
}

static int start_linger(struct http_server_request *c)
{
        if (c->ssl) {
                ERR_clear_error();
                (void)SSL_shutdown(c->ssl); /* Send close_notify, without waiting for the client's reply. */
        }
        (void)shutdown(c->fd, SHUT_WR);
        input_free(c);
        c->state = HTTP_CONN_LINGER;
        c->deadline_ms = uv_now(c->s->loop) + LINGER_MS;
        return 0;
}

/* Prepares for the next request after a response has been sent. A pipelined request may already be in the
 * input buffer. */
static int next_request(struct http_server_request *c)
{
        size_t leftover = c->in_len - c->in_pos;

        assert(c->in_pos <= c->in_len);
        buf_fini(&c->out);
        body_free(c);
        c->user_data = nullptr;
        c->is_head_method = false;
        TAILQ_REMOVE(&c->s->conns, c, link);
        TAILQ_INSERT_TAIL(&c->s->conns, c, link);
        if (!c->keep_alive)
                return start_linger(c);
        c->state = HTTP_CONN_HEAD;
        c->deadline_ms = uv_now(c->s->loop) + (leftover > 0 ? c->s->request_timeout_ms : IDLE_TIMEOUT_MS);
        if (leftover == 0) {
                input_free(c);
                return 0;
        }
        memmove(c->in, c->in + c->in_pos, leftover);
        OPENSSL_cleanse(c->in + leftover, IN_SIZE - leftover);
        c->in_len = leftover;
        c->head_len = c->in_pos = c->scanned = 0;
        return 0;
}

static int step_writing(struct http_server_request *c)
{
        size_t remaining = c->out.len - c->out_pos;
        ssize_t n = conn_write(c, c->out.p + c->out_pos, MIN(remaining, (size_t)WRITE_MAX));

        if (n <= 0)
                return n == 0 ? -ECONNRESET : (int)n;
        c->out_pos += (size_t)n;
        if (c->out_pos < c->out.len)
                return 0;
        if (c->out_body.len == 0)
                return next_request(c);
        buf_fini(&c->out);
        c->out = c->out_body;
        c->out_body = (struct buf){};
        c->out_pos = 0;
        return 0;
}

static int step_linger(struct http_server_request *c)
{
        char discard[4096];
        ssize_t n = recv(c->fd, discard, sizeof(discard), 0);

        c->wanted_events = UV_READABLE;
        if (n > 0)
                return 0;
        return n == 0 ? -ECONNRESET : -errno;
}

static void conn_run(struct http_server_request *c)
{
        static int (*const steps[])(struct http_server_request *) = { [HTTP_CONN_HANDSHAKE] = step_handshake,
                [HTTP_CONN_HEAD] = step_head,
                [HTTP_CONN_BODY] = step_body,
                [HTTP_CONN_WRITING] = step_writing,
                [HTTP_CONN_LINGER] = step_linger };
        int r = 0, budget = STEPS_PER_RUN;

        assert(!c->running);
        /* A connection that is waiting for the handler's reply has no step to run. */
        assert(c->state != HTTP_CONN_HANDLING);
        c->running = true;
        while (r == 0 && budget-- > 0 && !c->closing)
                r = steps[c->state](c);
        c->running = false;
        if (c->closing)
                return;
        if (r < 0 && r != -EAGAIN) {
                http_server_conn_close(c, -1);
                return;
        }
        if (r == 0)
                /* The step budget is used up. Poll for writability: the socket is normally writable, so
                 * conn_run() resumes in the next loop iteration, after the other connections. */
                c->wanted_events = UV_WRITABLE;
        conn_poll(c);
}

static void on_poll(uv_poll_t *h, int status, int events)
{
        struct http_server_request *c = h->data;

        if (c->closing)
                return;
        if (status < 0 || (c->state == HTTP_CONN_HANDLING && (events & UV_DISCONNECT)))
                http_server_conn_close(c, -1);
        else if (c->state != HTTP_CONN_HANDLING)
                conn_run(c);
}

/* ---- Request accessors ---- */

const char *http_server_method(const struct http_server_request *r)
{
        return r->head.method;
}

const char *http_server_path(const struct http_server_request *r)
{
        return r->head.path;
}

const char *http_server_query(const struct http_server_request *r)
{
        return r->head.query;
}

const char *http_server_bearer(const struct http_server_request *r)
{
        return r->head.bearer;
}

const char *http_server_body(const struct http_server_request *r, size_t *ret_len)
{
        *ret_len = r->body.len;
        return buf_str(&r->body);
}

void http_server_set_user_data(struct http_server_request *r, void *user)
{
        r->user_data = user;
}

void *http_server_user_data(const struct http_server_request *r)
{
        return r->user_data;
}
