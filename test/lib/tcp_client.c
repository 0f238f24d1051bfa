/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the test client with a non-blocking socket that is read between iterations of the server's
 * loop. */
#include "test/lib/tcp_client.h"

#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <openssl/err.h>

#include "test/lib/clock.h"

constexpr int WAIT_MS = 20000;

static uint64_t now_ms(void)
{
        return uv_hrtime() / 1000000;
}

void tcp_client_open(struct tcp_client *c, uv_loop_t *loop, uint16_t port)
{
        struct sockaddr_in addr = { .sin_family = AF_INET, .sin_port = htons(port) };

        *c = (struct tcp_client){ .loop = loop, .fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0) };
        ck_assert_int_ge(c->fd, 0);
        /* Nagle's algorithm would hold a request until a delayed ACK, and virtual time does not wait for that. */
        ck_assert_int_eq(setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)), 0);
        addr.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if (connect(c->fd, (struct sockaddr *)&addr, sizeof(addr)) < 0)
                ck_assert_int_eq(errno, EINPROGRESS);
}

static void read_some(struct tcp_client *c)
{
        char bytes[16384];
        ssize_t n;

        while (!c->eof && c->fd >= 0) {
                if (c->ssl) {
                        ERR_clear_error();
                        n = SSL_read(c->ssl, bytes, sizeof(bytes));
                        if (n <= 0 && SSL_get_error(c->ssl, (int)n) == SSL_ERROR_WANT_READ)
                                return;
                } else {
                        n = recv(c->fd, bytes, sizeof(bytes), 0);
                        if (n < 0 && (errno == EAGAIN || errno == ENOTCONN))
                                return;
                }
                if (n <= 0)
                        c->eof = true;
                else
                        buf_add(&c->in, bytes, (size_t)n);
        }
}

/* Runs one loop iteration, then waits for the server's sockets and timers. The wait is kept short because it
 * does not include the client's socket. */
static void run_loop_once(uv_loop_t *loop)
{
        struct pollfd p = { .fd = uv_backend_fd(loop), .events = POLLIN };
        int max_wait_ms = clock_is_virtual() ? 20 : 1, timer_ms;

        if (uv_run(loop, UV_RUN_NOWAIT) == 0)
                return;
        timer_ms = uv_backend_timeout(loop);
        (void)poll(&p, 1, timer_ms < 0 ? max_wait_ms : MIN(timer_ms, max_wait_ms));
}

void tcp_client_poll(struct tcp_client *c)
{
        run_loop_once(c->loop);
        read_some(c);
}

void tcp_client_run_until(uv_loop_t *loop, bool (*done)(void *ctx), void *ctx)
{
        uint64_t end = now_ms() + WAIT_MS;

        while (!done(ctx)) {
                ck_assert_msg(now_ms() < end, "waited too long");
                run_loop_once(loop);
        }
}

bool tcp_client_handshake(struct tcp_client *c, const struct tcp_client_tls *tls)
{
        SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
        uint64_t end = now_ms() + WAIT_MS;
        unsigned char alpn[32];
        int r = -1;

        ck_assert_ptr_nonnull(ctx);
        if (tls && tls->max_version)
                ck_assert_int_eq(SSL_CTX_set_max_proto_version(ctx, tls->max_version), 1);
        if (tls && tls->ciphers)
                ck_assert_int_eq(SSL_CTX_set_cipher_list(ctx, tls->ciphers), 1);
        c->ssl = SSL_new(ctx);
        SSL_CTX_free(ctx);
        SSL_set_fd(c->ssl, c->fd);
        if (tls && tls->alpn) {
                alpn[0] = (unsigned char)strlen(tls->alpn);
                memcpy(alpn + 1, tls->alpn, alpn[0]);
                ck_assert_int_eq(SSL_set_alpn_protos(c->ssl, alpn, alpn[0] + 1U), 0);
        }
        while (now_ms() < end) {
                ERR_clear_error();
                r = SSL_connect(c->ssl);
                if (r == 1)
                        return true;
                r = SSL_get_error(c->ssl, r);
                if (r != SSL_ERROR_WANT_READ && r != SSL_ERROR_WANT_WRITE &&
                        !(r == SSL_ERROR_SYSCALL && errno == ENOTCONN))
                        return false;
                run_loop_once(c->loop);
        }
        ck_abort_msg("handshake took too long");
}

void tcp_client_send(struct tcp_client *c, const char *bytes, size_t len)
{
        uint64_t end = now_ms() + WAIT_MS;
        size_t pos = 0;

        while (pos < len && !c->eof) {
                ssize_t n = c->ssl ? SSL_write(c->ssl, bytes + pos, (int)(len - pos))
                                   : send(c->fd, bytes + pos, len - pos, MSG_NOSIGNAL);

                if (n > 0)
                        pos += (size_t)n;
                else
                        tcp_client_poll(c);
                ck_assert_msg(now_ms() < end, "sending took too long");
        }
}

void tcp_client_send_text(struct tcp_client *c, const char *text)
{
        tcp_client_send(c, text, strlen(text));
}

/* Returns the length of the first response in c->in, or 0 if that response is incomplete. */
static size_t response_len(const struct tcp_client *c, bool head)
{
        const char *end = c->in.len > 0 ? memmem(c->in.p, c->in.len, "\r\n\r\n", 4) : nullptr, *length;
        size_t n;

        if (!end)
                return 0;
        n = (size_t)(end - c->in.p) + 4;
        length = memmem(c->in.p, n, "Content-Length: ", 16);
        if (length && !head)
                n += strtoul(length + 16, nullptr, 10);
        return c->in.len >= n ? n : 0;
}

char *tcp_client_read_response(struct tcp_client *c, bool head)
{
        uint64_t end = now_ms() + WAIT_MS;
        size_t n;
        char *text;

        while ((n = response_len(c, head)) == 0 && !c->eof) {
                ck_assert_msg(now_ms() < end, "no response; so far: %.300s", buf_str(&c->in));
                tcp_client_poll(c);
        }
        if (n == 0)
                return nullptr;
        text = malloc(n + 1);
        ck_assert_ptr_nonnull(text);
        memcpy(text, c->in.p, n);
        text[n] = '\0';
        memmove(c->in.p, c->in.p + n, c->in.len - n + 1);
        c->in.len -= n;
        return text;
}

void tcp_client_expect(struct tcp_client *c, const char *text, int status, const char *body)
{
        CLEANUP(freep) char *got = nullptr;
        char start[32];

        if (text)
                tcp_client_send_text(c, text);
        got = tcp_client_read_response(c, !text || strncmp(text, "HEAD ", 5) == 0);
        ck_assert_msg(got != nullptr, "closed without a response to: %s", text ? text : "HEAD");
        (void)snprintf(start, sizeof(start), "HTTP/1.1 %d ", status);
        ck_assert_msg(strncmp(got, start, strlen(start)) == 0, "want %d, got: %.300s", status, got);
        if (body)
                ck_assert_str_eq(strstr(got, "\r\n\r\n") + 4, body);
}

void tcp_client_wait_closed(struct tcp_client *c)
{
        uint64_t end = now_ms() + WAIT_MS;

        while (!c->eof) {
                ck_assert_msg(now_ms() < end, "still open");
                tcp_client_poll(c);
        }
}

void tcp_client_close(struct tcp_client *c)
{
        SSL_free(c->ssl);
        c->ssl = nullptr;
        if (c->fd >= 0)
                (void)close(c->fd);
        c->fd = -1;
        buf_fini(&c->in);
}
