/* SPDX-License-Identifier: Apache-2.0 */
/* Implements server.h. Most admission requests get their response immediately. A request that needs an
 * uncached kind first lists it (common/kube/list_once.h). A request that depends on pools may first wait
 * until the cache contains the pool changes that were just admitted. */
#include "controller/webhook/server.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/community.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/alloc.h"
#include "common/http/server.h"
#include "common/kube/list_once.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "controller/webhook/cert_rotator.h"
#include "controller/webhook/convert.h"

constexpr int CONNECTIONS_MAX = 64;
constexpr size_t BODIES_MAX = 6 << 20; /* Total size of all requests being read and responses being sent. */
/* Maximum number of waiting requests. Further requests are validated against the cached data only. */
constexpr int WAITING_MAX = 16;
/* A larger request never waits, because it would tie up too much memory. */
constexpr size_t WAITING_BODY_MAX = 128 << 10;
constexpr int WAITING_VALUES_MAX = 2000;
/* Each list of all Services, Nodes or Namespaces takes as much memory as their cache. */
constexpr int CLUSTER_LISTS_MAX = 2;
constexpr int LIST_TIMEOUT_MS = 4000; /* The API server's timeout for a webhook call is 10 s. */
/* Longest wait for the watch to deliver an admitted change. It usually takes a few milliseconds. */
constexpr int CACHE_WAIT_MS = 300;
constexpr int EXPECTATIONS_MAX = 32;
constexpr int LISTEN_RETRY_MS = 2000; /* Wait before trying again to listen. */
constexpr int LOG_INTERVAL_MS = 60000;
#define JSON "application/json"
/* The kinds without which the server is not ready. */
constexpr unsigned ESSENTIAL_KINDS = WEBHOOK_BIT(WEBHOOK_POOLS) | WEBHOOK_BIT(WEBHOOK_L2ADVS);

/* One admission request, from its arrival until its response. */
struct webhook_request {
        TAILQ_ENTRY(webhook_request) next; /* Link in waiting_for_cache or waiting_for_list. */
        struct webhook_server *w;
        struct http_server_request *http;
        struct webhook_review *review;
        struct list_once *list; /* The one-shot list in progress; nullptr if none. */
        enum webhook_kind listed_kinds[LIST_ONCE_MAX];
        size_t n_listed;
        uint64_t started_ns;
};
TAILQ_HEAD(webhook_request_list, webhook_request);

struct webhook_expectation { /* A pool change that was admitted but has not been observed in the cache yet. */
        char name[254];
        uint64_t until_ms;
};

struct webhook_server {
        struct webhook_server_conf conf;
        uv_loop_t *loop;
        uv_timer_t timer; /* Fires for the next attempt to listen and for requests that wait for the cache. */
        struct http_server *http;
        struct cert_rotator *rotator;
        struct informer *informers[WEBHOOK_N_KINDS]; /* nullptr for a kind that the server does not watch. */
        bool use_files; /* The certificate is read from cert_dir, until the rotator delivers one. */
        char *crt, *key; /* PEM from the rotator; nullptr until it delivers a certificate. */
        char crt_file[256], key_file[256];
        uint64_t listen_ms; /* When to try to listen; UINT64_MAX if not scheduled. */
        struct webhook_request_list waiting_for_cache, waiting_for_list;
        unsigned n_waiting; /* Total length of waiting_for_cache and waiting_for_list. */
        struct webhook_expectation expectations[EXPECTATIONS_MAX];
        size_t n_expectations;
        struct log_limit log_limit;
        struct metrics_family *m_requests, *m_latency;
        struct closer closer;
};

static const struct {
        const struct resource_type *type;
        bool own_namespace;
        object_decode_fn decode;
} kinds[WEBHOOK_N_KINDS] = {
        [WEBHOOK_POOLS] = { &resource_pools, true, pool_decode },
        [WEBHOOK_L2ADVS] = { &resource_l2advs, true, l2adv_decode },
        [WEBHOOK_NODES] = { &resource_nodes, false, node_decode },
        [WEBHOOK_SERVICES] = { &resource_services, false, service_decode_brief },
        [WEBHOOK_NAMESPACES] = { &resource_namespaces, false, metadata_decode },
        [WEBHOOK_BGP_PEERS] = { &resource_bgp_peers, true, bgppeer_decode_with_password },
        [WEBHOOK_CONFSTATES] = { &resource_confstates, true, metadata_decode },
        [WEBHOOK_BGP_ADVS] = { &resource_bgp_advs, true, bgpadv_decode },
        [WEBHOOK_COMMUNITIES] = { &resource_communities, true, community_decode },
        [WEBHOOK_BFD_PROFILES] = { &resource_bfd_profiles, true, bfdprofile_decode },
};

static void on_timer(uv_timer_t *t);

static void arm_timer(struct webhook_server *w, uint64_t at_ms)
{
        uint64_t now = uv_now(w->loop), in_ms = at_ms > now ? at_ms - now : 0;

        if (w->closer.closing || at_ms == UINT64_MAX)
                return;
        if (!uv_is_active((uv_handle_t *)&w->timer) || uv_timer_get_due_in(&w->timer) > in_ms)
                uv_timer_start(&w->timer, on_timer, in_ms, 0);
}

/* ---- reading the caches ---- */

static const struct informer *synced_informer(const struct webhook_server *w, enum webhook_kind kind)
{
        const struct informer *own = w->informers[kind];

        if (own)
                return informer_is_synced(own) ? own : nullptr;
        return w->conf.shared_informer && !w->closer.closing ? w->conf.shared_informer(w->conf.ctx, kind)
                                                             : nullptr;
}

static const struct informer *informer_for_request(const struct webhook_request *req, enum webhook_kind kind)
{
        for (size_t i = 0; i < req->n_listed; i++)
                if (req->list && req->listed_kinds[i] == kind)
                        return list_once_informer(req->list, i);
        return synced_informer(req->w, kind);
}

/* ---- responses ---- */

static void request_free(struct webhook_request *req)
{
        if (req->list)
                list_once_close(TAKE(req->list), nullptr, nullptr);
        webhook_review_free(req->review);
        free(req);
}

static void observe_request(struct webhook_server *w, const char *path, int status, uint64_t started_ns)
{
        char code[16];

        (void)snprintf(code, sizeof(code), "%d", status);
        series_add(metrics_with(w->m_requests, path, code), 1);
        series_observe(metrics_with(w->m_latency, path), (double)(uv_hrtime() - started_ns) / 1e9);
}

static int http_status_of(int code)
{
        switch (code) {
        case ERR_MISSING: return 404;
        case ERR_TOO_BIG: return 413;
        default: return 400;
        }
}

static void reply_error(struct webhook_server *w, struct http_server_request *r, const char *path, int code,
        const char *message, uint64_t started_ns)
{
        int status = http_status_of(code);
        CLEANUP(buf_fini) struct buf text = {};

        if (log_limit_ok(&w->log_limit, uv_now(w->loop), LOG_INTERVAL_MS, nullptr))
                log_warn("cannot process a webhook request", F_STR("webhook", path), F_STR("error", message));
        buf_addf(&text, "%s\n", message);
        observe_request(w, path, status, started_ns);
        http_server_reply(r, status, "text/plain; charset=utf-8", buf_str(&text), text.len);
}

static void expect_pool_change(struct webhook_server *w, const char *name)
{
        struct webhook_expectation *expectation = &w->expectations[w->n_expectations];

        if (w->n_expectations == EXPECTATIONS_MAX || strlen(name) >= sizeof(expectation->name))
                return;
        (void)snprintf(expectation->name, sizeof(expectation->name), "%s", name);
        expectation->until_ms = uv_now(w->loop) + CACHE_WAIT_MS;
        w->n_expectations++;
}

static void log_result(const struct webhook_review *review)
{
        if (webhook_review_denial(review))
                log_info("denied", F_STR("webhook", webhook_review_path(review)),
                        F_STR("action", webhook_review_operation(review)),
                        F_STR("kind", webhook_review_kind(review)),
                        F_STR("name", webhook_review_name(review)),
                        F_STR("reason", webhook_review_denial(review)));
        else
                log_debug("admitted", F_STR("webhook", webhook_review_path(review)),
                        F_STR("action", webhook_review_operation(review)),
                        F_STR("kind", webhook_review_kind(review)),
                        F_STR("name", webhook_review_name(review)));
}

/* Validates the request, sends the response and frees @req, which must not be in a waiting list. */
static void respond(struct webhook_request *req)
{
        const struct object **owned[WEBHOOK_N_KINDS] = {};
        struct webhook_server *w = req->w;
        struct webhook_snapshot snapshot = { .ns = w->conf.ns,
                .lb_class = w->conf.lb_class,
                .speakers_disabled = w->conf.speakers_disabled,
                .bgp_disabled = w->conf.bgp_disabled,
                .now_s = (int64_t)time(nullptr) };
        CLEANUP(buf_fini) struct buf out = {};
        unsigned wanted =
                webhook_review_required_kinds(req->review) | WEBHOOK_OPTIONAL_KINDS | WEBHOOK_CACHED_KINDS;

        for (unsigned k = 0; k < WEBHOOK_N_KINDS; k++) {
                const struct informer *inf =
                        wanted & WEBHOOK_BIT(k) ? informer_for_request(req, (enum webhook_kind)k) : nullptr;

                if (!inf)
                        continue;
                snapshot.lists[k].v = owned[k] = informer_list(inf, &snapshot.lists[k].n);
                snapshot.lists[k].known = true;
        }
        webhook_review_respond(req->review, &snapshot, &out);
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                free(owned[k]);
        http_server_set_user_data(req->http, nullptr);
        log_result(req->review);
        if (webhook_review_changes_pools(req->review))
                expect_pool_change(w, webhook_review_name(req->review));
        observe_request(w, webhook_review_path(req->review), 200, req->started_ns);
        http_server_reply(req->http, 200, JSON, buf_str(&out), out.len);
        request_free(req);
}

static void on_listed(void *ctx, bool ok)
{
        struct webhook_request *req = ctx;
        struct webhook_server *w = req->w;

        if (!ok)
                log_warn(
                        "cannot list all objects that a webhook request depends on; validating it without them",
                        F_STR("webhook", webhook_review_path(req->review)),
                        F_STR("name", webhook_review_name(req->review)));
        assert(req->list && w->n_waiting > 0);
        TAILQ_REMOVE(&w->waiting_for_list, req, next);
        w->n_waiting--;
        respond(req);
}

/* A denial never rests on the cache of an optional kind, which may lack what the same kubectl command has just
 * written. */
static bool must_list(const struct webhook_server *w, enum webhook_kind kind)
{
        return (WEBHOOK_OPTIONAL_KINDS & WEBHOOK_BIT(kind)) || !synced_informer(w, kind);
}

static bool lists_whole_cluster(const struct webhook_request *req)
{
        for (size_t i = 0; i < req->n_listed; i++)
                if (!kinds[req->listed_kinds[i]].own_namespace)
                        return true;
        return false;
}

static bool may_list(const struct webhook_server *w, enum webhook_kind kind)
{
        const struct webhook_request *req;
        unsigned n = 0;

        TAILQ_FOREACH (req, &w->waiting_for_list, next) {
                n += lists_whole_cluster(req);
        }
        return kinds[kind].own_namespace || n < CLUSTER_LISTS_MAX;
}

/* Starts listing the required kinds that are not cached. Returns true if the request now waits for that
 * list. */
static bool start_list(struct webhook_request *req)
{
        struct webhook_server *w = req->w;
        struct list_once_spec targets[LIST_ONCE_MAX];
        /* The node reports only add a warning, so no request waits for them. */
        unsigned required = webhook_review_required_kinds(req->review) & ~WEBHOOK_BIT(WEBHOOK_CONFSTATES);
        size_t n = 0;

        assert(!req->list);
        for (unsigned k = 0; k < WEBHOOK_N_KINDS && n < LIST_ONCE_MAX; k++) {
                if (!(required & WEBHOOK_BIT(k)))
                        continue;
                if (!must_list(w, (enum webhook_kind)k))
                        continue;
                if (!may_list(w, (enum webhook_kind)k))
                        continue;
                targets[n] = (struct list_once_spec){ .type = kinds[k].type,
                        .ns = kinds[k].own_namespace ? w->conf.ns : nullptr,
                        .decode = kinds[k].decode };
                req->listed_kinds[n++] = (enum webhook_kind)k;
        }
        if (n == 0 || w->n_waiting >= WAITING_MAX ||
                list_once_new(&req->list, w->conf.kube, targets, n, LIST_TIMEOUT_MS, on_listed, req) < 0)
                return false;
        req->n_listed = n;
        TAILQ_INSERT_TAIL(&w->waiting_for_list, req, next);
        w->n_waiting++;
        return true;
}

static void drop_expired_expectations(struct webhook_server *w)
{
        size_t kept = 0;

        for (size_t i = 0; i < w->n_expectations; i++)
                if (w->expectations[i].until_ms > uv_now(w->loop))
                        w->expectations[kept++] = w->expectations[i];
        w->n_expectations = kept;
}

/* Resumes the requests that wait for the cache, in order. If one of them admits another pool change, the
 * remaining requests keep waiting. */
static void resume_waiting(struct webhook_server *w)
{
        struct webhook_request *req;

        drop_expired_expectations(w);
        while (w->n_expectations == 0 && (req = TAILQ_FIRST(&w->waiting_for_cache)) && !w->closer.closing) {
                /* on_request_aborted() tells the two waiting lists apart by req->list. */
                assert(!req->list && w->n_waiting > 0);
                TAILQ_REMOVE(&w->waiting_for_cache, req, next);
                w->n_waiting--;
                if (!start_list(req))
                        respond(req);
        }
        if (!TAILQ_EMPTY(&w->waiting_for_cache) && w->n_expectations > 0)
                /* Element 0 is the oldest pool change that is still awaited. */
                arm_timer(w, w->expectations[0].until_ms);
}

static void dispatch(struct webhook_request *req, bool may_wait)
{
        struct webhook_server *w = req->w;

        drop_expired_expectations(w);
        if (may_wait && w->n_expectations > 0 &&
                (webhook_review_required_kinds(req->review) & WEBHOOK_BIT(WEBHOOK_POOLS)) &&
                w->n_waiting < WAITING_MAX) {
                TAILQ_INSERT_TAIL(&w->waiting_for_cache, req, next);
                w->n_waiting++;
                arm_timer(w, w->expectations[0].until_ms);
                return;
        }
        if (!may_wait || !start_list(req))
                respond(req);
}

/* ---- HTTP requests ---- */

static void handle_conversion(struct webhook_server *w, struct http_server_request *r, const char *body,
        size_t len, uint64_t started_ns)
{
        CLEANUP(buf_fini) struct buf out = { .max = BODIES_MAX };
        struct err e = {};
        int code = convert_review(&out, body, len, &e);

        if (code < 0) {
                reply_error(w, r, CONVERT_PATH, code, e.text, started_ns);
                return;
        }
        observe_request(w, CONVERT_PATH, 200, started_ns);
        http_server_reply_take(r, 200, JSON, &out);
}

static void on_request(void *ctx, struct http_server_request *r)
{
        struct webhook_server *w = ctx;
        uint64_t started_ns = uv_hrtime();
        struct webhook_request *req = nullptr;
        struct err e = {};
        size_t len;
        const char *body = http_server_body(r, &len);
        int code;

        if (strcmp(http_server_method(r), "POST") != 0) {
                static const char text[] = "method not allowed: use POST\n";

                http_server_reply(r, 405, "text/plain; charset=utf-8", text, strlen(text));
                return;
        }
        if (strcmp(http_server_path(r), CONVERT_PATH) == 0) {
                handle_conversion(w, r, body, len, started_ns);
                return;
        }
        req = xcalloc(1, sizeof(*req));
        code = webhook_review_new(&req->review, http_server_path(r), body, len, &e);
        if (code < 0) {
                /* Do not use an unknown path as a metric label, because any client could then create
                 * unlimited series. */
                reply_error(w, r, code == ERR_MISSING ? "unknown" : http_server_path(r), code,
                        e.text[0] != '\0' ? e.text : err_name(code), started_ns);
                free(req);
                return;
        }
        req->w = w;
        req->http = r;
        req->started_ns = started_ns;
        http_server_set_user_data(r, req);
        dispatch(req, len <= WAITING_BODY_MAX && json_count_values(body, len) <= WAITING_VALUES_MAX);
}

static void on_request_aborted(void *ctx, struct http_server_request *r)
{
        struct webhook_server *w = ctx;
        struct webhook_request *req = http_server_user_data(r);

        if (!req)
                return;
        /* A request that has no response yet is in waiting_for_cache or waiting_for_list. */
        assert(w->n_waiting > 0);
        if (req->list)
                TAILQ_REMOVE(&w->waiting_for_list, req, next);
        else
                TAILQ_REMOVE(&w->waiting_for_cache, req, next);
        w->n_waiting--;
        request_free(req);
}

/* ---- listener and certificates ---- */

static void fill_tls(const struct webhook_server *w, struct http_server_tls *tls)
{
        *tls = (struct http_server_tls){ .min_version = w->conf.tls->min_version,
                .ciphers = w->conf.tls->ciphers,
                .groups = w->conf.tls->groups };
        if (w->crt) {
                tls->cert_pem = w->crt;
                tls->key_pem = w->key;
        } else {
                tls->cert_file = w->crt_file;
                tls->key_file = w->key_file;
        }
}

static void start_listening(struct webhook_server *w)
{
        struct http_server_tls tls;
        struct http_server_conf conf = { .port = (uint16_t)w->conf.port,
                .tls = &tls,
                .name = "webhook",
                .max_connections = CONNECTIONS_MAX,
                .max_body = WEBHOOK_BODY_MAX,
                .max_total_body = BODIES_MAX,
                .on_request = on_request,
                .on_abort = on_request_aborted,
                .ctx = w,
                .reg = kube_metrics(w->conf.kube) };
        struct err e = {};
        int r;

        w->listen_ms = UINT64_MAX;
        if (w->http || w->closer.closing || (!w->use_files && !w->crt))
                return;
        fill_tls(w, &tls);
        r = http_server_new(&w->http, w->loop, &conf, &e);
        if (r == 0) {
                log_info("serving webhooks", F_UINT("port", http_server_port(w->http)));
                return;
        }
        if (log_limit_ok(&w->log_limit, uv_now(w->loop), LOG_INTERVAL_MS, nullptr))
                log_error("cannot serve webhooks, retrying", F_STR("error", e.text));
        w->listen_ms = uv_now(w->loop) + LISTEN_RETRY_MS;
        arm_timer(w, w->listen_ms);
}

static void wipe(char **text)
{
        if (*text)
                OPENSSL_cleanse(*text, strlen(*text));
        free(*text);
        *text = nullptr;
}

static void on_cert(void *ctx, const char *crt, const char *key)
{
        struct webhook_server *w = ctx;
        struct http_server_tls tls;
        struct err e = {};

        wipe(&w->crt);
        wipe(&w->key);
        w->crt = xstrdup(crt);
        w->key = xstrdup(key);
        w->use_files = false;
        fill_tls(w, &tls);
        if (!w->http)
                arm_timer(w, w->listen_ms = uv_now(w->loop));
        else if (http_server_set_tls(w->http, &tls, &e) < 0)
                log_error("the new webhook certificate is invalid; keeping the old one",
                        F_STR("error", e.text));
        else
                log_info("serving webhooks with a new certificate");
}

/* Falls back to the certificate files when the Secret cannot be read. Existing files are used even before the
 * denial is confirmed, because they are normally mounted from that same Secret. */
static void on_denied(void *ctx, bool is_confirmed)
{
        struct webhook_server *w = ctx;

        if (!is_confirmed && access(w->crt_file, R_OK) < 0)
                return;
        w->use_files = true;
        arm_timer(w, w->listen_ms = uv_now(w->loop));
}

static void on_timer(uv_timer_t *t)
{
        struct webhook_server *w = container_of(t, struct webhook_server, timer);

        if (w->closer.closing)
                return;
        if (w->listen_ms <= uv_now(w->loop))
                start_listening(w);
        resume_waiting(w);
        arm_timer(w, w->listen_ms);
}

/* ---- informers ---- */

static void on_pool_change(void *ctx, const struct object *old, const struct object *o)
{
        struct webhook_server *w = ctx;
        const char *name = (o ? o : old)->name;
        size_t kept = 0;

        /* An update that leaves the generation unchanged, such as a status write, is not the admitted
         * change. */
        if (old && o && old->generation == o->generation && o->generation != 0 &&
                strcmp(old->uid, o->uid) == 0)
                return;
        for (size_t i = 0; i < w->n_expectations; i++)
                if (strcmp(w->expectations[i].name, name) != 0)
                        w->expectations[kept++] = w->expectations[i];
        w->n_expectations = kept;
        if (kept == 0 && !TAILQ_EMPTY(&w->waiting_for_cache))
                arm_timer(w, uv_now(w->loop));
}

static int open_informer(struct webhook_server *w, enum webhook_kind kind)
{
        const struct informer_conf conf = { .type = kinds[kind].type,
                .ns = w->conf.ns,
                .decode = kinds[kind].decode,
                .on_change = kind == WEBHOOK_POOLS ? on_pool_change : nullptr,
                .retry_cap_ms = ESSENTIAL_KINDS & WEBHOOK_BIT(kind) ? 0 : INFORMER_OPTIONAL_RETRY_MS,
                .ctx = w };

        return informer_new(&w->informers[kind], w->conf.kube, &conf);
}

static int open_informers(struct webhook_server *w)
{
        unsigned watched = ESSENTIAL_KINDS | WEBHOOK_BIT(WEBHOOK_CONFSTATES);

        if (!w->conf.bgp_disabled)
                watched |= WEBHOOK_OPTIONAL_KINDS;
        for (enum webhook_kind kind = 0; kind < WEBHOOK_N_KINDS; kind++) {
                int r = watched & WEBHOOK_BIT(kind) ? open_informer(w, kind) : 0;

                if (r < 0)
                        return r;
        }
        return 0;
}

/* ---- lifecycle ---- */

static void destroy(void *object)
{
        struct webhook_server *w = object;

        assert(w->n_waiting == 0);
        wipe(&w->crt);
        wipe(&w->key);
        free(w);
}

void webhook_server_close(struct webhook_server *w, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&w->closer, closed, ctx))
                return;
        if (w->rotator)
                cert_rotator_close(TAKE(w->rotator), closer_unref, closer_ref(&w->closer));
        if (w->http)
                /* on_request_aborted() frees the waiting requests later, as their connections close. */
                http_server_close(TAKE(w->http), closer_unref, closer_ref(&w->closer));
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                if (w->informers[k])
                        informer_close(TAKE(w->informers[k]), closer_unref, closer_ref(&w->closer));
        closer_close_last(&w->closer, &w->timer);
}

static int start_rotator(struct webhook_server *w)
{
        const struct cert_rotator_conf conf = { .kube = w->conf.kube,
                .ns = w->conf.ns,
                .secret = w->conf.secret,
                .dns = w->conf.dns,
                .lifetime_s = w->conf.cert_lifetime_s,
                .on_cert = on_cert,
                .on_denied = on_denied,
                .ctx = w };

        return cert_rotator_new(&w->rotator, &conf);
}

static void register_metrics(struct webhook_server *w, struct metrics *reg)
{
        static const double bounds[] = { 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
                2.5, 5, 10 };
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "controller_runtime_webhook_requests_total",
                        "Total number of admission requests by HTTP status code.",
                        .labels = { "webhook", "code" }, .family = &w->m_requests },
                { METRIC_HISTOGRAM, "controller_runtime_webhook_latency_seconds",
                        "Histogram of the latency of processing admission requests.", .labels = { "webhook" },
                        METRIC_BOUNDS(bounds), .family = &w->m_latency },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

int webhook_server_new(struct webhook_server **ret, const struct webhook_server_conf *conf)
{
        struct webhook_server *w = xcalloc(1, sizeof(*w));
        int r;

        w->conf = *conf;
        w->loop = kube_loop(conf->kube);
        w->use_files = !conf->rotate;
        w->listen_ms = w->use_files ? uv_now(w->loop) : UINT64_MAX;
        TAILQ_INIT(&w->waiting_for_cache);
        TAILQ_INIT(&w->waiting_for_list);
        (void)snprintf(w->crt_file, sizeof(w->crt_file), "%s/tls.crt", conf->cert_dir);
        (void)snprintf(w->key_file, sizeof(w->key_file), "%s/tls.key", conf->cert_dir);
        (void)uv_timer_init(w->loop, &w->timer); /* Cannot fail. */
        closer_init(&w->closer, destroy, w);
        register_metrics(w, kube_metrics(conf->kube));
        r = open_informers(w);
        if (r == 0 && conf->rotate)
                r = start_rotator(w);
        if (r < 0) {
                webhook_server_close(w, nullptr, nullptr); /* Frees the object asynchronously. */
                return r;
        }
        arm_timer(w, w->listen_ms);
        *ret = w;
        return 0;
}

/* True if the installation has no webhooks. The manifests of metallb-c's first release are such a case: they
 * grant no webhook permissions and mount no certificate directory. */
static bool is_not_installed(const struct webhook_server *w)
{
        return w->rotator && cert_rotator_has_no_access(w->rotator) && access(w->conf.cert_dir, F_OK) < 0;
}

bool webhook_server_is_ready(const struct webhook_server *w, struct buf *reason)
{
        if (is_not_installed(w))
                return true;
        if (w->rotator && !w->use_files && !cert_rotator_is_ready(w->rotator, reason))
                return false;
        if (!w->http) {
                buf_adds(reason, "webhooks are not served yet");
                return false;
        }
        switch (http_server_cert_state(w->http, reason)) {
        case HTTP_SERVER_CERT_NONE:
        case HTTP_SERVER_CERT_EXPIRED: return false; /* The API server would reject the certificate. */
        case HTTP_SERVER_CERT_STALE: buf_reset(reason); break;
        case HTTP_SERVER_CERT_GOOD: break;
        }
        if (!informer_is_synced(w->informers[WEBHOOK_POOLS]) ||
                !informer_is_synced(w->informers[WEBHOOK_L2ADVS])) {
                buf_adds(reason, "webhooks: pools and advertisements are not listed yet");
                return false;
        }
        return true;
}

uint16_t webhook_server_port(const struct webhook_server *w)
{
        return w->http ? http_server_port(w->http) : 0;
}
