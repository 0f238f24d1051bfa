/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the HTTP server's listener, the connection list with its limits, and certificate reloading.
 * server_conn.c handles the individual connections. */
#include "common/http/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/http/server_conn.h"
#include "common/runtime/log.h"

/* A single timer enforces connection deadlines, resumes a listener that ran out of file descriptors, and
 * starts a certificate check every CERT_CHECK_INTERVAL_MS. The check runs on a worker thread, which loads the
 * files into a new TLS context if they have changed. If loading fails, the old context stays in use and the
 * next check retries. The timer is stopped while there are no connections and no certificate files. */

#define BACKLOG      128
#define ACCEPT_BATCH 16 /* Maximum connections accepted per loop iteration. */
#define TICK_MS      1000
#define CHECK_MS     2000

struct check { /* One check of the certificate files, run on a worker thread. */
        uv_work_t work;
        struct serve *s;
        struct tlsctx_source *source;
        struct tlsctx_stamp stamp;
        bool changed;
        SSL_CTX *tls;
        int r;
        struct err err;
};

/* ---- Listening socket ---- */

static int open_socket(int family, const struct sockaddr *at, socklen_t len)
{
        int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1, off = 0, r;

        if (fd < 0)
                return -errno;
        if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
                (family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) < 0) ||
                bind(fd, at, len) < 0 || listen(fd, BACKLOG) < 0) {
                r = -errno;
                (void)close(fd);
                return r;
        }
        return fd;
}

static int listen_on(const char *address, uint16_t port, struct err *e)
{
        struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
        struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_port = htons(port) };
        bool all = !address || !*address, is_v6 = all || inet_pton(AF_INET6, address, &v6.sin6_addr) == 1;
        int fd = -EAFNOSUPPORT;

        if (!is_v6 && inet_pton(AF_INET, address, &v4.sin_addr) != 1)
                return err_set(e, -EINVAL, "listen on \"%s\": not an IP address", address);
        if (is_v6)
                fd = open_socket(AF_INET6, (struct sockaddr *)&v6, sizeof(v6));
        /* A kernel without IPv6 has no dual-stack wildcard address, so fall back to IPv4 only. */
        if (!is_v6 || (all && (fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL)))
                fd = open_socket(AF_INET, (struct sockaddr *)&v4, sizeof(v4));
        if (fd < 0)
                return err_set(e, fd, "listen on %s port %u: %s", all ? "all addresses," : address, port,
                        strerror(-fd));
        return fd;
}

static uint16_t port_of(int fd)
{
        struct sockaddr_in6 at = { 0 }; /* The port has the same offset in sockaddr_in and sockaddr_in6. */
        socklen_t len = sizeof(at);

        if (getsockname(fd, (struct sockaddr *)&at, &len) < 0)
                return 0;
        return ntohs(at.sin6_port);
}

/* ---- Timer and connection limits ---- */

static void on_tick(uv_timer_t *t);

/* Schedules the next tick. A running timer is never postponed, because a steady stream of new connections
 * would then keep the timer from ever firing. */
static void arm(struct serve *s)
{
        uint64_t now = uv_now(s->loop), due = UINT64_MAX;

        if (s->n_conns > 0 || s->paused)
                due = now + TICK_MS;
        if (s->source && tlsctx_source_has_files(s->source) && !s->checking)
                due = MIN(due, MAX(s->check_ms, now));
        if (s->closing || due == UINT64_MAX) {
                (void)uv_timer_stop(&s->tick);
                return;
        }
        if (!uv_is_active((uv_handle_t *)&s->tick) || uv_timer_get_due_in(&s->tick) > due - now)
                /* Fails only if the handle is closing. */
                (void)uv_timer_start(&s->tick, on_tick, due - now, 0);
}

static bool is_idle(const struct serve_request *c)
{
        return c->state != CONN_HANDLING && c->state != CONN_WRITING;
}

/* Closes the connection that has been idle longest. If no connection is idle, closes the connection that has
 * been sending its response longest. Returns false if no connection can be evicted. */
static bool evict(struct serve *s)
{
        struct serve_request *c, *victim = NULL;

        for (c = TAILQ_FIRST(&s->conns); c; c = TAILQ_NEXT(c, link)) {
                if (is_idle(c)) {
                        victim = c;
                        break;
                }
                if (!victim && c->state == CONN_WRITING)
                        victim = c;
        }
        if (victim)
                conn_close(victim, DROP_EVICTED);
        return victim != NULL;
}

static void take_connection(struct serve *s, int fd)
{
        if ((s->source && !s->tls) || (s->n_conns >= s->max_connections && !evict(s))) {
                series_add(s->m_drops[DROP_REFUSED], 1);
                (void)close(fd);
                return;
        }
        if (conn_new(s, fd) < 0)
                series_add(s->m_drops[DROP_REFUSED], 1);
}

static void on_connection(uv_poll_t *h, int status, int events UNUSED)
{
        struct serve *s = h->data;

        for (int i = 0; i < ACCEPT_BATCH && status == 0 && !s->closing; i++) {
                int fd = accept4(s->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

                if (fd >= 0) {
                        take_connection(s, fd);
                        continue;
                }
                if (errno == EAGAIN)
                        break;
                if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
                        /* The listening socket stays readable, so pause polling to avoid a busy loop. */
                        (void)uv_poll_stop(h);
                        s->paused = true;
                        break;
                }
        }
        arm(s);
}

static void start_check(struct serve *s);

static void on_tick(uv_timer_t *t)
{
        struct serve *s = t->data;
        struct serve_request *c, *next;
        uint64_t now = uv_now(s->loop);

        if (s->closing)
                return;
        if (s->paused)
                s->paused = uv_poll_start(&s->listener, UV_READABLE, on_connection) < 0;
        for (c = TAILQ_FIRST(&s->conns); c && !s->closing; c = next) {
                /* Saving the next pointer is safe. http_server_conn_expire() unlinks only @c, unless a
                 * callback closes the whole server, which ends this loop. */
                next = TAILQ_NEXT(c, link);
                if (c->deadline_ms <= now)
                        conn_expire(c);
        }
        if (!s->closing && s->source && tlsctx_source_has_files(s->source) && !s->checking &&
                s->check_ms <= now)
                start_check(s);
        arm(s);
}

/* ---- Certificates ---- */

static void check_files(uv_work_t *w)
{
        struct check *k = container_of(w, struct check, work);
        struct tlsctx_stamp stamp;

        tlsctx_source_stamp(k->source, &stamp);
        if (memcmp(&stamp, &k->stamp, sizeof(stamp)) == 0)
                return;
        k->stamp = stamp;
        k->changed = true;
        k->r = tlsctx_new(&k->tls, k->source, &k->err);
}

enum serve_cert serve_cert(const struct serve *s, struct buf *why)
{
        const char *name = s->name ? s->name : "TLS";
        int64_t now = (int64_t)time(NULL);

        if (!s->source)
                return SERVE_CERT_GOOD;
        if (!s->tls) {
                buf_addf(why, "%s certificate: %s", name, s->tls_error.text);
                return SERVE_CERT_NONE;
        }
        if (now > s->not_after || now < s->not_before) {
                buf_addf(why, "%s certificate: %s", name,
                        now > s->not_after ? "it has expired" : "it is not valid yet; is the clock right?");
                return SERVE_CERT_EXPIRED;
        }
        if (s->tls_error.text[0]) {
                buf_addf(why, "%s certificate: the files hold another one, which cannot be used: %s", name,
                        s->tls_error.text);
                return SERVE_CERT_OLD;
        }
        return SERVE_CERT_GOOD;
}

/* Updates the certificate metrics, and logs one warning when the certificate is outside its validity
 * period. */
static void tell_cert(struct serve *s)
{
        CLEANUP(buf_fini) struct buf why = BUF_INIT;
        enum serve_cert state = serve_cert(s, &why);

        series_set(s->m_expiry, s->tls ? (double)s->not_after : 0);
        series_set(s->m_good, state == SERVE_CERT_GOOD);
        if (state == SERVE_CERT_EXPIRED && !s->told_expired)
                log_warn("the certificate in use is not valid", F_STR("error", buf_str(&why)));
        s->told_expired = state == SERVE_CERT_EXPIRED;
}

static void adopt(struct serve *s, SSL_CTX *tls, const struct tlsctx_stamp *stamp)
{
        SSL_CTX_free(s->tls);
        s->tls = tls;
        s->stamp = *stamp;
        s->tls_error.text[0] = '\0';
        s->told_expired = false;
        tlsctx_validity(tls, &s->not_before, &s->not_after);
        series_add(s->m_reads, 1);
        tell_cert(s);
}

static void on_checked(uv_work_t *w, int status)
{
        struct check *k = container_of(w, struct check, work);
        struct serve *s = k->s;

        s->checking = false;
        if (status == 0 && k->changed && !s->closing && k->source == s->source) {
                if (k->r == 0) {
                        adopt(s, TAKE(k->tls), &k->stamp);
                        log_info("certificate loaded", F_STR("listener", s->name ? s->name : ""));
                } else {
                        s->tls_error = k->err;
                        if (s->tls || k->r != -ENOENT) {
                                /* Files that do not exist yet were already logged at startup. */
                                series_add(s->m_read_errors, 1);
                                if (log_limit_ok(&s->read_errors, uv_now(s->loop), 60000, NULL))
                                        log_warn("certificate not loaded, trying again",
                                                F_STR("listener", s->name ? s->name : ""),
                                                F_STR("error", k->err.text));
                        }
                }
        } else if (status == 0 && !k->changed && k->source == s->source) {
                s->tls_error.text[0] = '\0'; /* The files match the certificate in use again. */
        }
        if (!s->closing && k->source == s->source)
                tell_cert(s);
        if (!s->closing)
                arm(s);
        SSL_CTX_free(k->tls);
        tlsctx_source_unref(k->source);
        free(k);
        serve_released(s);
}

static void start_check(struct serve *s)
{
        struct check *k = calloc(1, sizeof(*k));

        s->check_ms = uv_now(s->loop) + CHECK_MS;
        if (!k)
                return; /* The next check retries. */
        k->s = s;
        k->source = tlsctx_source_ref(s->source);
        k->stamp = s->stamp;
        if (uv_queue_work(s->loop, &k->work, check_files, on_checked) < 0) {
                tlsctx_source_unref(k->source);
                free(k);
                return;
        }
        s->checking = true;
        s->n_open++;
}

int serve_set_tls(struct serve *s, const struct serve_tls *tls, struct err *e)
{
        struct tlsctx_source *source;
        struct tlsctx_stamp stamp;
        SSL_CTX *ctx;
        int r;

        if (!s->source)
                return err_set(e, -EINVAL, "a plain server has no certificate");
        r = tlsctx_source_new(&source, tls);
        if (r < 0)
                return err_set(e, r, "no memory");
        tlsctx_source_stamp(source, &stamp);
        r = tlsctx_new(&ctx, source, e);
        if (r < 0) {
                tlsctx_source_unref(source);
                return r;
        }
        tlsctx_source_unref(s->source);
        s->source = source;
        adopt(s, ctx, &stamp);
        arm(s);
        return 0;
}

/* ---- Creation and shutdown ---- */

static struct serve *serve_free(struct serve *s)
{
        if (!s)
                return NULL;
        if (s->fd >= 0)
                (void)close(s->fd);
        SSL_CTX_free(s->tls);
        tlsctx_source_unref(s->source);
        free(s);
        return NULL;
}
DEFINE_CLEANUP(struct serve, serve_free);

void serve_released(struct serve *s)
{
        void (*closed)(void *ctx) = s->closed;
        void *ctx = s->closed_ctx;

        if (--s->n_open > 0)
                return;
        serve_free(s);
        if (closed)
                closed(ctx);
}

static void on_handle_closed(uv_handle_t *h)
{
        serve_released(h->data);
}

void serve_close(struct serve *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closing)
                return;
        s->closing = true;
        s->closed = closed;
        s->closed_ctx = ctx;
        while (!TAILQ_EMPTY(&s->conns))
                conn_close(TAILQ_FIRST(&s->conns), -1);
        uv_close((uv_handle_t *)&s->listener, on_handle_closed);
        uv_close((uv_handle_t *)&s->tick, on_handle_closed);
}

static int load_tls(struct serve *s, const struct serve_tls *tls, struct err *e)
{
        struct err *why = &s->tls_error;
        SSL_CTX *ctx;
        int r = tlsctx_source_new(&s->source, tls);

        if (r < 0)
                return err_set(e, r, "no memory");
        tlsctx_source_stamp(s->source, &s->stamp);
        r = tlsctx_new(&ctx, s->source, why);
        if (r == 0) {
                adopt(s, ctx, &s->stamp);
                return 0;
        }
        if (!tlsctx_source_has_files(s->source) || r == -EINVAL || r == -ENOMEM)
                return err_set(e, r, "%s", why->text);
        /* Missing or invalid files are not fatal. The files may appear or be fixed later, and a speaker must
         * be able to announce in the meantime. */
        if (r == -ENOENT)
                log_warn("certificate is not there yet, refusing connections until it is",
                        F_STR("listener", s->name ? s->name : ""), F_STR("error", why->text));
        else
                log_warn("certificate cannot be used, refusing connections until it can",
                        F_STR("listener", s->name ? s->name : ""), F_STR("error", why->text));
        if (r != -ENOENT)
                series_add(s->m_read_errors, 1);
        /* This stamp matches neither existing nor missing files, so every check tries to load the files and
         * updates the error message. */
        memset(&s->stamp, 0xff, sizeof(s->stamp));
        tell_cert(s);
        return 0;
}

static void register_metrics(struct serve *s, struct metrics *reg, bool with_tls)
{
        static const char *const codes[] = { "code", NULL }, *const reasons[] = { "reason", NULL };
        static const char *const listeners[] = { "listener", NULL };
        static const char *const drops[N_DROPS] = { [DROP_EVICTED] = "evicted",
                [DROP_REFUSED] = "refused",
                [DROP_TIMEOUT] = "timeout",
                [DROP_TLS] = "tls",
                [DROP_MALFORMED] = "malformed" };
        struct family *f;

        if (!reg)
                return;
        s->m_responses = metrics_family(reg, METRIC_COUNTER, "metallb_http_responses_total",
                "Answers of the HTTP servers of this process, by status.", codes, NULL, 0);
        f = metrics_family(reg, METRIC_COUNTER, "metallb_http_dropped_total",
                "Connections that were closed early, by reason.", reasons, NULL, 0);
        for (int i = 0; i < N_DROPS; i++)
                s->m_drops[i] = metrics_with(f, drops[i]);
        if (!with_tls)
                return;
        f = metrics_family(reg, METRIC_COUNTER, "certwatcher_read_certificate_total",
                "Certificates that were read and taken into use.", NULL, NULL, 0);
        s->m_reads = f ? metrics_series(f, NULL) : NULL;
        f = metrics_family(reg, METRIC_COUNTER, "certwatcher_read_certificate_errors_total",
                "Certificates that could not be used.", NULL, NULL, 0);
        s->m_read_errors = f ? metrics_series(f, NULL) : NULL;
        if (!s->name)
                return;
        s->m_expiry = metrics_with(
                metrics_family(reg, METRIC_GAUGE, "metallb_tls_certificate_expiry_seconds",
                        "End of the certificate in use, in seconds since 1970; 0: there is none.", listeners,
                        NULL, 0),
                s->name);
        s->m_good = metrics_with(
                metrics_family(reg, METRIC_GAUGE, "metallb_tls_certificate_ok_bool",
                        "1 while a valid certificate is in use and its files are readable and match.",
                        listeners, NULL, 0),
                s->name);
}

int serve_new(struct serve **ret, uv_loop_t *loop, const struct serve_conf *conf, struct err *e)
{
        CLEANUP(serve_freep) struct serve *s = calloc(1, sizeof(*s));
        int r;

        if (!s)
                return err_set(e, -ENOMEM, "no memory");
        *s = (struct serve){ .loop = loop,
                .fd = -1,
                .on_request = conf->on_request,
                .on_gone = conf->on_gone,
                .ctx = conf->ctx,
                .name = conf->name };
        s->max_connections = conf->max_connections ? conf->max_connections : 256;
        s->max_body = conf->max_body ? conf->max_body : (size_t)64 * 1024;
        s->max_bodies = conf->max_bodies;
        s->request_ms = conf->request_ms ? conf->request_ms : 10000;
        TAILQ_INIT(&s->conns);
        register_metrics(s, conf->reg, conf->tls != NULL);
        if (conf->tls) {
                r = load_tls(s, conf->tls, e);
                if (r < 0)
                        return r;
        }
        /* OpenSSL writes to sockets with write(2), so a disconnected client would otherwise kill the process
         * with SIGPIPE. */
        (void)signal(SIGPIPE, SIG_IGN);
        s->fd = listen_on(conf->address, conf->port, e);
        if (s->fd < 0)
                return s->fd;
        s->port = port_of(s->fd);
        r = uv_poll_init(loop, &s->listener, s->fd);
        if (r < 0)
                return err_set(e, r, "listen: %s", uv_strerror(r));
        (void)uv_timer_init(loop, &s->tick); /* Cannot fail. */
        s->listener.data = s->tick.data = s;
        s->n_open = 2;
        s->check_ms = uv_now(loop) + CHECK_MS;
        /* If polling cannot start, the next tick retries. */
        s->paused = uv_poll_start(&s->listener, UV_READABLE, on_connection) < 0;
        arm(s);
        *ret = TAKE(s);
        return 0;
}

uint16_t serve_port(const struct serve *s)
{
        return s->port;
}
