/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the HTTP server's listener, its connection limits, startup and shutdown, and the timer that
 * enforces deadlines and checks the certificate files for changes. */
#include "common/http/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/http/internal.h"
#include "common/runtime/log.h"

/* A single timer enforces connection deadlines, resumes a listener that ran out of file descriptors, and
 * starts a certificate check every CERT_CHECK_INTERVAL_MS. The check runs on a worker thread, which loads the
 * files into a new TLS context if they have changed. If loading fails, the old context stays in use and the
 * next check retries. The timer is stopped while there are no connections and no certificate files. */

constexpr int BACKLOG = 128;
constexpr int ACCEPT_BATCH = 16; /* Maximum connections accepted per loop iteration. */
constexpr int TICK_MS = 1000;
constexpr int CERT_CHECK_INTERVAL_MS = 2000;

struct http_server_cert_check { /* One check of the certificate files, run on a worker thread. */
        uv_work_t work;
        struct http_server *s;
        struct tlsctx_config *config;
        struct tlsctx_stamp stamp;
        bool changed;
        SSL_CTX *tls;
        int r;
        struct buf error; /* The message if r is negative. */
};

/* ---- Listening socket ---- */

static int open_socket(int family, const struct sockaddr *addr, socklen_t len)
{
        int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1, off = 0, r;

        if (fd < 0)
                return -errno;
        if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
                (family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) < 0) ||
                bind(fd, addr, len) < 0 || listen(fd, BACKLOG) < 0) {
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

static uint16_t local_port(int fd)
{
        struct sockaddr_in6 addr = {}; /* The port has the same offset in sockaddr_in and sockaddr_in6. */
        socklen_t len = sizeof(addr);

        if (getsockname(fd, (struct sockaddr *)&addr, &len) < 0)
                return 0;
        return ntohs(addr.sin6_port);
}

/* ---- Timer and connection limits ---- */

static void on_tick(uv_timer_t *t);

/* Schedules the next run ("tick") of the server's timer. A running timer is never postponed, because a steady
 * stream of new connections would then keep the timer from ever firing. */
static void arm_timer(struct http_server *s)
{
        uint64_t now = uv_now(s->loop), due = UINT64_MAX;

        if (s->n_conns > 0 || s->paused)
                due = now + TICK_MS;
        if (s->tls_config && tlsctx_config_has_files(s->tls_config) && !s->checking)
                due = MIN(due, MAX(s->next_check_ms, now));
        if (s->closer.closing || due == UINT64_MAX) {
                (void)uv_timer_stop(&s->tick);
                return;
        }
        if (!uv_is_active((uv_handle_t *)&s->tick) || uv_timer_get_due_in(&s->tick) > due - now)
                /* Fails only if the handle is closing. */
                (void)uv_timer_start(&s->tick, on_tick, due - now, 0);
}

static bool is_idle(const struct http_server_request *c)
{
        return c->state != HTTP_CONN_HANDLING && c->state != HTTP_CONN_WRITING;
}

/* Closes the connection that has been idle longest, where idle means that no request is being handled and no
 * response is being sent. If no connection is idle, closes the connection that has been sending its response
 * longest. Returns false if no connection can be evicted. */
static bool evict_connection(struct http_server *s)
{
        struct http_server_request *c, *victim = nullptr;

        for (c = TAILQ_FIRST(&s->conns); c; c = TAILQ_NEXT(c, link)) {
                if (is_idle(c)) {
                        victim = c;
                        break;
                }
                if (!victim && c->state == HTTP_CONN_WRITING)
                        victim = c;
        }
        if (victim)
                http_server_conn_close(victim, HTTP_DROP_EVICTED);
        return victim != nullptr;
}

static void accept_connection(struct http_server *s, int fd)
{
        if ((s->tls_config && !s->tls) || (s->n_conns >= s->max_connections && !evict_connection(s))) {
                series_add(s->m_drops[HTTP_DROP_REFUSED], 1);
                (void)close(fd);
                return;
        }
        if (http_server_conn_new(s, fd) < 0)
                series_add(s->m_drops[HTTP_DROP_REFUSED], 1);
}

static void on_connection(uv_poll_t *h, int status, int)
{
        struct http_server *s = h->data;

        for (int i = 0; i < ACCEPT_BATCH && status == 0 && !s->closer.closing; i++) {
                int fd = accept4(s->fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);

                if (fd >= 0) {
                        accept_connection(s, fd);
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
        arm_timer(s);
}

static void start_cert_check(struct http_server *s);

static void on_tick(uv_timer_t *t)
{
        struct http_server *s = t->data;
        struct http_server_request *c, *next;
        uint64_t now = uv_now(s->loop);

        if (s->closer.closing)
                return;
        if (s->paused)
                s->paused = uv_poll_start(&s->listener, UV_READABLE, on_connection) < 0;
        for (c = TAILQ_FIRST(&s->conns); c && !s->closer.closing; c = next) {
                /* Saving the next pointer is safe. http_server_conn_expire() may unlink other connections, but
                 * they are freed only later, and it ignores them. */
                next = TAILQ_NEXT(c, link);
                if (c->deadline_ms <= now)
                        http_server_conn_expire(c);
        }
        if (!s->closer.closing && s->tls_config && tlsctx_config_has_files(s->tls_config) && !s->checking &&
                s->next_check_ms <= now)
                start_cert_check(s);
        arm_timer(s);
}

/* ---- Certificate reloading ---- */

static void check_cert_files(uv_work_t *w)
{
        struct http_server_cert_check *check = container_of(w, struct http_server_cert_check, work);
        struct tlsctx_stamp stamp;

        tlsctx_config_stamp(check->config, &stamp);
        if (memcmp(&stamp, &check->stamp, sizeof(stamp)) == 0)
                return;
        check->stamp = stamp;
        check->changed = true;
        check->r = tlsctx_new(&check->tls, check->config, &(struct err){ .whole = &check->error });
}

/* Installs the certificate that @check has loaded, or reports why the files cannot be used. */
static void apply_cert_check(struct http_server *s, struct http_server_cert_check *check)
{
        const char *listener = s->name ? s->name : "";

        if (!check->changed) {
                buf_reset(&s->tls_error); /* The files match the certificate in use again. */
                return;
        }
        if (check->r == 0) {
                http_server_install_tls(s, TAKE(check->tls), &check->stamp);
                log_info("certificate loaded", F_STR("listener", listener));
                return;
        }
        buf_reset(&s->tls_error);
        buf_adds(&s->tls_error, buf_str(&check->error));
        if (!s->tls && check->r == -ENOENT)
                return; /* Files that do not exist yet were already logged at startup. */
        series_add(s->m_read_errors, 1);
        if (log_limit_ok(&s->read_errors, uv_now(s->loop), 60000, nullptr))
                log_warn("cannot load the certificate, retrying", F_STR("listener", listener),
                        F_STR("error", buf_str(&check->error)));
}

static void on_cert_checked(uv_work_t *w, int status)
{
        struct http_server_cert_check *check = container_of(w, struct http_server_cert_check, work);
        struct http_server *s = check->s;
        /* http_server_set_tls() may have replaced the settings during the check. */
        bool is_current = !s->closer.closing && check->config == s->tls_config;

        assert(s->checking);
        s->checking = false;
        if (is_current && status == 0)
                apply_cert_check(s, check);
        if (is_current)
                http_server_report_cert_state(s);
        if (!s->closer.closing)
                arm_timer(s);
        SSL_CTX_free(check->tls);
        buf_fini(&check->error);
        tlsctx_config_unref(check->config);
        free(check);
        closer_unref(&s->closer);
}

static void start_cert_check(struct http_server *s)
{
        struct http_server_cert_check *check = xcalloc(1, sizeof(*check));

        assert(!s->checking && !s->closer.closing);
        s->next_check_ms = uv_now(s->loop) + CERT_CHECK_INTERVAL_MS;
        check->s = s;
        check->config = tlsctx_config_ref(s->tls_config);
        check->stamp = s->stamp;
        if (uv_queue_work(s->loop, &check->work, check_cert_files, on_cert_checked) < 0) {
                tlsctx_config_unref(check->config);
                free(check);
                return;
        }
        s->checking = true;
        closer_ref(&s->closer);
}

int http_server_set_tls(struct http_server *s, const struct http_server_tls *tls, struct err *e)
{
        struct tlsctx_config *config;
        struct tlsctx_stamp stamp;
        SSL_CTX *ctx;
        int r;

        if (!s->tls_config)
                return err_set(e, -EINVAL, "a plain HTTP server cannot use a certificate");
        config = tlsctx_config_new(tls);
        tlsctx_config_stamp(config, &stamp);
        r = tlsctx_new(&ctx, config, e);
        if (r < 0) {
                tlsctx_config_unref(config);
                return r;
        }
        tlsctx_config_unref(s->tls_config);
        s->tls_config = config;
        http_server_install_tls(s, ctx, &stamp);
        arm_timer(s);
        return 0;
}

/* ---- Creation and shutdown ---- */

static struct http_server *http_server_free(struct http_server *s)
{
        if (!s)
                return nullptr;
        assert(!s->checking && s->n_conns == 0 && s->total_body == 0);
        if (s->fd >= 0)
                (void)close(s->fd);
        SSL_CTX_free(s->tls);
        tlsctx_config_unref(s->tls_config);
        buf_fini(&s->tls_error);
        free(s);
        return nullptr;
}
DEFINE_CLEANUP(struct http_server, http_server_free);

static void destroy(void *object)
{
        (void)http_server_free(object);
}

void http_server_close(struct http_server *s, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&s->closer, closed, ctx))
                return;
        while (!TAILQ_EMPTY(&s->conns))
                http_server_conn_close(TAILQ_FIRST(&s->conns), -1);
        closer_close_handle(&s->closer, &s->listener);
        closer_close_last(&s->closer, &s->tick);
}

static void register_metrics(struct http_server *s, struct metrics *reg, bool with_tls)
{
        static const char *const drops[HTTP_N_DROPS] = { [HTTP_DROP_EVICTED] = "evicted",
                [HTTP_DROP_REFUSED] = "refused",
                [HTTP_DROP_TIMEOUT] = "timeout",
                [HTTP_DROP_TLS] = "tls",
                [HTTP_DROP_MALFORMED] = "malformed" };
        struct metrics_family *f = nullptr;
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_http_responses_total",
                        "HTTP responses sent by this process, by status code.", .labels = { "code" },
                        .family = &s->m_responses },
                { METRIC_COUNTER, "metallb_http_dropped_total",
                        "Connections that were closed early, by reason.", .labels = { "reason" },
                        .family = &f },
        };
        const struct metric_def tls_defs[] = {
                { METRIC_COUNTER, "certwatcher_read_certificate_total",
                        "Certificates that were loaded successfully.", .series = &s->m_reads },
                { METRIC_COUNTER, "certwatcher_read_certificate_errors_total",
                        "Certificates that could not be used.", .series = &s->m_read_errors },
        };
        const struct metric_def named_tls_defs[] = {
                { METRIC_GAUGE, "metallb_tls_certificate_expiry_seconds",
                        "Unix time at which the certificate in use expires; 0 if there is none.",
                        .labels = { "listener" }, .values = { s->name }, .series = &s->m_expiry },
                { METRIC_GAUGE, "metallb_tls_certificate_ok_bool",
                        "1 while a valid certificate is in use and its files are readable and match.",
                        .labels = { "listener" }, .values = { s->name }, .series = &s->m_good },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
        for (int i = 0; i < HTTP_N_DROPS; i++)
                s->m_drops[i] = metrics_with(f, drops[i]);
        if (with_tls)
                metrics_register(reg, tls_defs, ARRAY_LEN(tls_defs));
        if (with_tls && s->name)
                metrics_register(reg, named_tls_defs, ARRAY_LEN(named_tls_defs));
}

int http_server_new(
        struct http_server **ret, uv_loop_t *loop, const struct http_server_conf *conf, struct err *e)
{
        CLEANUP(http_server_freep) struct http_server *s = xcalloc(1, sizeof(*s));
        int r;

        *s = (struct http_server){ .loop = loop,
                .fd = -1,
                .on_request = conf->on_request,
                .on_abort = conf->on_abort,
                .ctx = conf->ctx,
                .name = conf->name };
        s->max_connections = conf->max_connections ? conf->max_connections : 256;
        s->max_body = conf->max_body ? conf->max_body : (size_t)64 * 1024;
        s->max_total_body = conf->max_total_body;
        s->request_timeout_ms = conf->request_timeout_ms ? conf->request_timeout_ms : 10000;
        TAILQ_INIT(&s->conns);
        register_metrics(s, conf->reg, conf->tls != nullptr);
        if (conf->tls) {
                r = http_server_load_tls(s, conf->tls, e);
                if (r < 0)
                        return r;
        }
        /* OpenSSL writes to sockets with write(2), so a disconnected client would otherwise kill the process
         * with SIGPIPE. */
        (void)signal(SIGPIPE, SIG_IGN);
        s->fd = listen_on(conf->address, conf->port, e);
        if (s->fd < 0)
                return s->fd;
        s->port = local_port(s->fd);
        r = uv_poll_init(loop, &s->listener, s->fd);
        if (r < 0)
                return err_set(e, r, "listen: %s", uv_strerror(r));
        (void)uv_timer_init(loop, &s->tick); /* Cannot fail. */
        s->listener.data = s->tick.data = s;
        closer_init(&s->closer, destroy, s);
        s->next_check_ms = uv_now(loop) + CERT_CHECK_INTERVAL_MS;
        /* If polling cannot start, the next tick retries. */
        s->paused = uv_poll_start(&s->listener, UV_READABLE, on_connection) < 0;
        arm_timer(s);
        *ret = TAKE(s);
        return 0;
}

uint16_t http_server_port(const struct http_server *s)
{
        return s->port;
}
