/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the health and metrics endpoints on two HTTP servers. */
#include "common/http/telemetry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/http/authz.h"
#include "common/http/server.h"
#include "common/http/tlsctx.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/procstat.h"

/* A request for /metrics either gets an immediate reply or waits for authorization, with the pending token
 * check (authz.h) in the request's user data. The server's on_abort callback cancels the check, so an
 * authorization result never arrives for a request that no longer exists. */

#define DEFAULT_CERT_DIR "/tmp/k8s-metrics-server/serving-certs" /* controller-runtime's default. */
constexpr size_t METRICS_BODY_MAX = 32 * 1024 * 1024;
/* Beyond this, a scrape ends the older ones that are still unread. */
constexpr size_t RESPONSES_MAX = 16 << 20;
constexpr int MAX_CONNECTIONS = 64; /* Generous, because there are only a few scrapers and probes. */
constexpr int CERT_CHECK_MS = 30000; /* Interval between checks of the self-signed certificate. */
#define CONTENT_TYPE_TEXT       "text/plain; charset=utf-8"
#define CONTENT_TYPE_PROMETHEUS "text/plain; version=0.0.4; charset=utf-8"

struct telemetry {
        uv_loop_t *loop;
        struct http_server *health, *metrics;
        struct authz *authz;
        struct procstat proc;
        bool (*is_alive)(void *ctx, struct buf *reason);
        bool (*is_ready)(void *ctx, struct buf *reason);
        void (*on_scrape)(void *ctx);
        void *ctx;
        int (*send)(void *send_ctx, struct kube_request **ret, const struct kube_call *call);
        void *send_ctx;
        struct metrics *reg;
        struct tlsopt tls; /* The settings for the next self-signed certificate. */
        /* Runs only with a self-signed certificate. Closing this handle provides the asynchronous close callback even
         * if there are no servers. */
        uv_timer_t cert_timer;
        struct closer closer;
};

static void reply_text(struct http_server_request *r, int status, const char *text)
{
        http_server_reply(r, status, CONTENT_TYPE_TEXT, text, strlen(text));
}

static bool is_get(const struct http_server_request *r)
{
        return strcmp(http_server_method(r), "GET") == 0 || strcmp(http_server_method(r), "HEAD") == 0;
}

/* ---- Health probes ---- */

static bool has_verbose_param(const char *query)
{
        while (query) {
                size_t n = strcspn(query, "&=");

                if (n == 7 && memcmp(query, "verbose", 7) == 0)
                        return true;
                query = strchr(query, '&');
                if (query)
                        query++;
        }
        return false;
}

/* Replies to a health probe. @detail is the reason for the failure or, if @ok is true, an optional
 * warning. */
static void reply_check(struct http_server_request *r, const char *name, bool ok, const struct buf *detail)
{
        const char *reason = buf_str(detail);
        CLEANUP(buf_fini) struct buf text = {};

        if (!ok && detail->len == 0)
                reason = "not yet";
        if (!has_verbose_param(http_server_query(r)))
                buf_addf(&text, "%s%s%s", ok ? "ok" : "", ok && *reason ? ", but " : "", reason);
        else if (ok)
                buf_addf(&text, "[+]%s ok%s%s\n%s check passed\n", name, *reason ? ", but " : "", reason,
                        name);
        else
                buf_addf(&text, "[-]%s failed: %s\n%s check failed\n", name, reason, name);
        http_server_reply(r, ok ? 200 : 503, CONTENT_TYPE_TEXT, buf_str(&text), text.len);
}

/* Readiness fails if no metrics certificate was ever loaded, so a rollout with an unusable certificate stops
 * at its first Pod. Later certificate problems are only reported, because an unready Pod would also stop
 * serving its webhooks. */
static bool check_ready(struct telemetry *t, struct buf *reason)
{
        if (t->is_ready && !t->is_ready(t->ctx, reason))
                return false;
        buf_reset(reason);
        return !t->metrics || http_server_cert_state(t->metrics, reason) != HTTP_SERVER_CERT_NONE;
}

static void on_health(void *ctx, struct http_server_request *r)
{
        CLEANUP(buf_fini) struct buf reason = {};
        const char *path = http_server_path(r);
        struct telemetry *t = ctx;

        if (!is_get(r))
                reply_text(r, 405, "method not allowed: use GET\n");
        else if (strcmp(path, "/healthz") == 0 || strcmp(path, "/healthz/healthz") == 0)
                reply_check(r, "healthz", !t->is_alive || t->is_alive(t->ctx, &reason), &reason);
        else if (strcmp(path, "/readyz") == 0 || strcmp(path, "/readyz/readyz") == 0)
                reply_check(r, "readyz", check_ready(t, &reason), &reason);
        else
                reply_text(r, 404, "404 page not found\n");
}

/* ---- Metrics ---- */

static struct series *dropped_series_counter(struct metrics *reg)
{
        struct series *counter = nullptr;
        const struct metric_def def = { METRIC_COUNTER, "metallb_metrics_series_dropped_total",
                "Updates that were dropped because their metric has too many series.", .series = &counter };

        metrics_register(reg, &def, 1);
        return counter;
}

static void on_metric_full(struct metrics *reg, const char *name, bool is_first)
{
        series_add(dropped_series_counter(reg), 1);
        if (is_first)
                log_warn(
                        "a metric has too many series, so further ones are not exported; announcing is not affected",
                        F_STR("metric", name), F_UINT("limit", METRIC_SERIES_MAX));
}

static void reply_metrics(struct telemetry *t, struct http_server_request *r)
{
        CLEANUP(buf_fini) struct buf body = { .max = METRICS_BODY_MAX };

        procstat_update(&t->proc);
        if (t->on_scrape)
                t->on_scrape(t->ctx);
        metrics_print(t->reg, &body);
        if (buf_ok(&body))
                http_server_reply_take(r, 200, CONTENT_TYPE_PROMETHEUS, &body);
        else
                reply_text(r, 500, "the metrics exceed the limit of 32 MiB\n");
}

static void reply_authz_result(struct telemetry *t, struct http_server_request *r, enum authz_result result)
{
        switch (result) {
        case AUTHZ_PENDING: return;
        case AUTHZ_ALLOWED: reply_metrics(t, r); return;
        case AUTHZ_UNAUTHENTICATED: reply_text(r, 401, "Unauthorized\n"); return;
        case AUTHZ_DENIED:
                reply_text(r, 403,
                        "Forbidden: grant the RBAC permission get on the non-resource URL /metrics\n");
                return;
        case AUTHZ_FAILED:
                reply_text(r, 500, "authentication failed: the API server did not review the token\n");
                return;
        case AUTHZ_BUSY:
                reply_text(r, 503, "too many authorization checks in progress; retry later\n");
                return;
        }
}

struct telemetry_scrape { /* A /metrics request that is waiting for its authorization result. */
        struct telemetry *t;
        struct http_server_request *r;
        struct authz_request *authz_request;
};

static void on_authz_result(void *ctx, enum authz_result result)
{
        struct telemetry_scrape *scrape = ctx;

        reply_authz_result(scrape->t, scrape->r, result);
        free(scrape);
}

static void on_metrics_abort(void *, struct http_server_request *r)
{
        struct telemetry_scrape *scrape = http_server_user_data(r);

        /* Only a request that waits for authorization can be aborted; on_metrics() replies to all others. */
        assert(scrape);
        authz_cancel(scrape->authz_request);
        free(scrape);
}

static void authorize_scrape(struct telemetry *t, struct http_server_request *r)
{
        struct telemetry_scrape *scrape = xcalloc(1, sizeof(*scrape));
        enum authz_result result;

        *scrape = (struct telemetry_scrape){ .t = t, .r = r };
        result = authz_check(t->authz, &scrape->authz_request, http_server_bearer(r),
                http_server_method(r)[0] == 'G' ? "get" : "head", http_server_path(r), on_authz_result,
                scrape);
        if (result == AUTHZ_PENDING) {
                http_server_set_user_data(r, scrape);
                return;
        }
        free(scrape);
        reply_authz_result(t, r, result);
}

static void on_metrics(void *ctx, struct http_server_request *r)
{
        struct telemetry *t = ctx;

        if (strcmp(http_server_path(r), "/metrics") != 0)
                reply_text(r, 404, "404 page not found\n");
        else if (!is_get(r))
                reply_text(r, 405, "method not allowed: use GET\n");
        else if (!t->authz)
                reply_metrics(t, r);
        else if (!http_server_bearer(r))
                reply_text(r, 401, "Unauthorized\n");
        else
                authorize_scrape(t, r);
}

static uint64_t loop_now(void *ctx)
{
        return uv_now(((struct telemetry *)ctx)->loop);
}

static int send_review(void *ctx, struct kube_request **ret, const struct kube_call *call)
{
        struct telemetry *t = ctx;

        return t->send ? t->send(t->send_ctx, ret, call) : -ENOTCONN;
}

/* ---- Creation and shutdown ---- */

static struct telemetry *telemetry_free(struct telemetry *t)
{
        if (!t)
                return nullptr;
        authz_free(t->authz);
        tlsopt_fini(&t->tls);
        free(t);
        return nullptr;
}

static void destroy(void *object)
{
        (void)telemetry_free(object);
}

void telemetry_close(struct telemetry *t, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&t->closer, closed, ctx))
                return;
        if (t->health)
                http_server_close(t->health, closer_unref, closer_ref(&t->closer));
        if (t->metrics)
                http_server_close(t->metrics, closer_unref, closer_ref(&t->closer));
        closer_close_last(&t->closer, &t->cert_timer);
}

static int start_health(struct telemetry *t, const struct telemetry_conf *conf, struct err *e)
{
        const struct http_server_conf sc = { .address = conf->health_address,
                .port = (uint16_t)MAX(conf->health_port, 0),
                .max_connections = MAX_CONNECTIONS,
                .on_request = on_health,
                .ctx = t,
                .reg = conf->reg };
        int r = http_server_new(&t->health, t->loop, &sc, e);

        return r < 0 ? err_wrap(e, r, "health probes") : 0;
}

static int start_metrics_server(struct telemetry *t, const struct telemetry_conf *conf,
        const struct http_server_tls *tls, struct err *e)
{
        const struct http_server_conf sc = { .port = (uint16_t)MAX(conf->metrics_port, 0),
                .tls = tls,
                .name = "metrics",
                .max_total_body = RESPONSES_MAX,
                .max_connections = MAX_CONNECTIONS,
                .on_request = on_metrics,
                .on_abort = on_metrics_abort,
                .ctx = t,
                .reg = conf->reg };
        int r = http_server_new(&t->metrics, t->loop, &sc, e);

        return r < 0 ? err_wrap(e, r, "metrics") : 0;
}

static int start_metrics_on_files(struct telemetry *t, const struct telemetry_conf *conf,
        struct http_server_tls *tls, const char *dir, struct err *e)
{
        CLEANUP(buf_fini) struct buf cert = {}, key = {};

        buf_addf(&cert, "%s/tls.crt", dir);
        buf_addf(&key, "%s/tls.key", dir);
        tls->cert_file = cert.p;
        tls->key_file = key.p;
        return start_metrics_server(t, conf, tls, e);
}

static int renew_self_signed(struct telemetry *t, struct err *e)
{
        CLEANUP(freep) char *cert = nullptr, *key = nullptr;
        int r = tlsctx_self_signed(&cert, &key);

        if (r < 0)
                return err_set(e, r, "cannot generate a self-signed certificate");
        r = http_server_set_tls(t->metrics,
                &(struct http_server_tls){ .cert_pem = cert,
                        .key_pem = key,
                        .min_version = t->tls.min_version,
                        .ciphers = t->tls.ciphers,
                        .groups = t->tls.groups },
                e);
        OPENSSL_cleanse(key, strlen(key));
        return r;
}

/* A node without a real-time clock starts in 1970, so its first certificate has expired once the clock is set. */
static void on_cert_timer(uv_timer_t *timer)
{
        struct telemetry *t = container_of(timer, struct telemetry, cert_timer);
        CLEANUP(buf_fini) struct buf reason = {};
        struct err e = {};

        if (http_server_cert_state(t->metrics, &reason) != HTTP_SERVER_CERT_EXPIRED)
                return;
        if (renew_self_signed(t, &e) < 0)
                log_warn("cannot replace the metrics certificate, retrying", F_STR("error", e.text));
        else
                log_info("self-signed metrics certificate replaced", F_STR("reason", buf_str(&reason)));
}

static void start_cert_timer(struct telemetry *t, const struct tlsopt *tls)
{
        t->tls = (struct tlsopt){ .min_version = tls->min_version,
                .ciphers = tls->ciphers ? xstrdup(tls->ciphers) : nullptr,
                .groups = tls->groups ? xstrdup(tls->groups) : nullptr };
        (void)uv_timer_start(&t->cert_timer, on_cert_timer, CERT_CHECK_MS, CERT_CHECK_MS); /* Cannot fail. */
}

static int start_metrics_self_signed(
        struct telemetry *t, const struct telemetry_conf *conf, struct http_server_tls *tls, struct err *e)
{
        CLEANUP(freep) char *cert = nullptr, *key = nullptr;
        int r = tlsctx_self_signed(&cert, &key);

        if (r < 0)
                return err_set(
                        e, r, "metrics: cannot generate a self-signed certificate; set --metrics-cert-dir");
        tls->cert_pem = cert;
        tls->key_pem = key;
        r = start_metrics_server(t, conf, tls, e);
        OPENSSL_cleanse(key, strlen(key));
        return r;
}

static int start_metrics(struct telemetry *t, const struct telemetry_conf *conf, struct err *e)
{
        const struct authz_conf ac = { .send = send_review, .now_ms = loop_now, .ctx = t };
        struct http_server_tls tls = { .min_version = conf->tls->min_version,
                .ciphers = conf->tls->ciphers,
                .groups = conf->tls->groups };

        if (conf->metrics_plain)
                return start_metrics_server(t, conf, nullptr, e);
        t->authz = authz_new(&ac);
        if (conf->cert_dir && *conf->cert_dir)
                return start_metrics_on_files(t, conf, &tls, conf->cert_dir, e);
        if (access(DEFAULT_CERT_DIR "/tls.crt", R_OK) == 0 && access(DEFAULT_CERT_DIR "/tls.key", R_OK) == 0)
                return start_metrics_on_files(t, conf, &tls, DEFAULT_CERT_DIR, e);
        start_cert_timer(t, conf->tls);
        return start_metrics_self_signed(t, conf, &tls, e);
}

int telemetry_new(struct telemetry **ret, uv_loop_t *loop, const struct telemetry_conf *conf, struct err *e)
{
        struct telemetry *t = xcalloc(1, sizeof(*t));
        int r = 0;

        *t = (struct telemetry){ .loop = loop,
                .is_alive = conf->is_alive,
                .is_ready = conf->is_ready,
                .on_scrape = conf->on_scrape,
                .ctx = conf->ctx,
                .send = conf->send,
                .send_ctx = conf->send_ctx,
                .reg = conf->reg };
        (void)uv_timer_init(loop, &t->cert_timer); /* Cannot fail. */
        closer_init(&t->closer, destroy, t);
        procstat_init(&t->proc, conf->reg);
        if (dropped_series_counter(conf->reg))
                metrics_on_full(conf->reg, on_metric_full);
        if (conf->health_port != 0)
                r = start_health(t, conf, e);
        if (r == 0 && conf->metrics_port != 0)
                r = start_metrics(t, conf, e);
        if (r < 0) {
                telemetry_close(t, nullptr, nullptr);
                return r;
        }
        *ret = t;
        return 0;
}

uint16_t telemetry_health_port(const struct telemetry *t)
{
        return t->health ? http_server_port(t->health) : 0;
}

uint16_t telemetry_metrics_port(const struct telemetry *t)
{
        return t->metrics ? http_server_port(t->metrics) : 0;
}

int telemetry_kube_send(void *kube, struct kube_request **ret, const struct kube_call *call)
{
        return kube_send(kube, ret, call);
}
