/* SPDX-License-Identifier: Apache-2.0 */
/* Implements server.h. Most admission requests get their response immediately. A request that needs an
 * uncached kind first lists it (common/kube/list_once.h). A request that depends on pools may first wait
 * until the cache contains the pool changes that were just admitted. */
#include "controller/webhook/server.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/http/server.h"
#include "common/kube/list_once.h"
#include "common/runtime/log.h"
#include "controller/webhook/cert_rotator.h"
#include "controller/webhook/convert.h"

#define CONNECTIONS 128
#define BODIES_MAX  ((size_t)16 << 20) /* Total size of all request bodies being read. */
/* Maximum number of waiting requests. Further requests are validated against the cached data only. */
#define WAITING_MAX 16
/* A larger request never waits, because it would tie up too much memory. */
#define WAIT_BODY ((size_t)256 * 1024)
#define LOOK_MS   4000 /* The API server's timeout for a webhook call is 10 s. */
/* Longest wait for the watch to deliver an admitted change. It usually takes a few milliseconds. */
#define SEEN_MS     300
#define AWAITED_MAX 32
#define LISTEN_MS   2000 /* Wait before trying again to listen. */
#define SAY_MS      60000
#define JSON        "application/json"

/* One admission request, from its arrival until its response. */
struct question {
        TAILQ_ENTRY(question) next; /* Link in waiting_for_cache or waiting_for_list. */
        struct webhook *w;
        struct http_server_request *r;
        struct admit *a;
        struct list_once *look; /* The one-shot list in progress; NULL if none. */
        enum admit_kind looked[LIST_ONCE_MAX];
        size_t n_looked;
        uint64_t since_ns;
};
TAILQ_HEAD(questions, question);

struct awaited { /* A pool change that was admitted but has not been observed in the cache yet. */
        char name[254];
        uint64_t until_ms;
};

struct webhook {
        struct webhook_conf conf;
        uv_loop_t *loop;
        uv_timer_t timer; /* Fires for the next attempt to listen and for requests that wait for the cache. */
        struct http_server *serve;
        struct certstore *certs;
        struct informer *pools, *ads;
        bool files; /* The certificate is read from cert_dir, until the rotator delivers one. */
        char *crt, *key; /* PEM from the rotator; NULL until it delivers a certificate. */
        char crt_file[256], key_file[256];
        uint64_t listen_ms; /* When to try to listen; UINT64_MAX if not scheduled. */
        struct questions parked, looking;
        unsigned n_waiting;
        struct awaited awaited[AWAITED_MAX];
        size_t n_awaited;
        struct log_limit say;
        struct metrics_family *m_requests, *m_latency;
        bool closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct {
        const char *group, *version, *resource;
        bool own_namespace;
        object_decode_fn decode;
} kinds[N_ADMIT_KINDS] = {
        [ADMIT_POOLS] = { "metallb.io", "v1beta1", "ipaddresspools", true, pool_decode },
        [ADMIT_ADS] = { "metallb.io", "v1beta1", "l2advertisements", true, l2adv_decode },
        [ADMIT_NODES] = { "", "v1", "nodes", false, node_decode },
        [ADMIT_SERVICES] = { "", "v1", "services", false, service_decode_brief },
        [ADMIT_NAMESPACES] = { "", "v1", "namespaces", false, metadata_decode },
        [ADMIT_PEERS] = { "metallb.io", "v1beta2", "bgppeers", true, bgppeer_decode },
};

static void on_timer(uv_timer_t *t);

static void arm(struct webhook *w, uint64_t at_ms)
{
        uint64_t now = uv_now(w->loop), in_ms = at_ms > now ? at_ms - now : 0;

        if (w->closing || at_ms == UINT64_MAX)
                return;
        if (!uv_is_active((uv_handle_t *)&w->timer) || uv_timer_get_due_in(&w->timer) > in_ms)
                uv_timer_start(&w->timer, on_timer, in_ms, 0);
}

/* ---- reading the caches ---- */

static const struct informer *cache_of(const struct webhook *w, enum admit_kind kind)
{
        const struct informer *own = kind == ADMIT_POOLS ? w->pools : kind == ADMIT_ADS ? w->ads : NULL;

        if (own)
                return informer_is_synced(own) ? own : NULL;
        return w->conf.cache && !w->closing ? w->conf.cache(w->conf.ctx, kind) : NULL;
}

struct gathered {
        const struct object **v;
        size_t n;
};

static int gather_one(void *ctx, const struct object *o)
{
        struct gathered *g = ctx;

        g->v[g->n++] = o;
        return 0;
}

static int gather(struct admit_view *ret, const struct object ***owner, const struct informer *inf)
{
        struct gathered g = { .v = calloc(informer_count(inf) + 1, sizeof(const struct object *)) };

        if (!g.v)
                return -ENOMEM;
        (void)informer_each(inf, gather_one, &g); /* collect_one() never fails. */
        *ret = (struct admit_view){ .v = g.v, .n = g.n, .known = true };
        *owner = g.v;
        return 0;
}

static const struct informer *source_of(const struct question *q, enum admit_kind kind)
{
        for (size_t i = 0; i < q->n_looked; i++)
                if (q->look && q->looked[i] == kind)
                        return list_once_informer(q->look, i);
        return cache_of(q->w, kind);
}

/* ---- responses ---- */

static void question_free(struct question *q)
{
        if (q->look)
                list_once_close(TAKE(q->look), NULL, NULL);
        admit_free(q->a);
        free(q);
}

static void count(struct webhook *w, const char *path, int status, uint64_t since_ns)
{
        char code[16];

        (void)snprintf(code, sizeof(code), "%d", status);
        series_add(metrics_with(w->m_requests, path, code), 1);
        series_observe(metrics_with(w->m_latency, path), (double)(uv_hrtime() - since_ns) / 1e9);
}

static void reply_error(struct webhook *w, struct http_server_request *r, const char *path, int code,
        const char *words, uint64_t since_ns)
{
        int status = code == ERR_MISSING ? 404 : code == ERR_TOO_BIG ? 413 : code == -ENOMEM ? 503 : 400;
        CLEANUP(buf_fini) struct buf text = BUF_INIT;

        if (log_limit_ok(&w->say, uv_now(w->loop), SAY_MS, NULL))
                log_warn("a webhook request cannot be answered", F_STR("webhook", path),
                        F_STR("error", words));
        buf_addf(&text, "%s\n", words);
        count(w, path, status, since_ns);
        http_server_reply(r, status, "text/plain; charset=utf-8", buf_str(&text), text.len);
}

static void await_pool(struct webhook *w, const char *name)
{
        struct awaited *a = &w->awaited[w->n_awaited];

        if (w->n_awaited == AWAITED_MAX || strlen(name) >= sizeof(a->name))
                return;
        (void)snprintf(a->name, sizeof(a->name), "%s", name);
        a->until_ms = uv_now(w->loop) + SEEN_MS;
        w->n_awaited++;
}

static void log_verdict(const struct admit *a)
{
        if (admit_denial(a))
                log_info("denied", F_STR("webhook", admit_path(a)), F_STR("action", admit_operation(a)),
                        F_STR("kind", admit_what(a)), F_STR("name", admit_name(a)),
                        F_STR("reason", admit_denial(a)));
        else
                log_debug("admitted", F_STR("webhook", admit_path(a)), F_STR("action", admit_operation(a)),
                        F_STR("kind", admit_what(a)), F_STR("name", admit_name(a)));
}

/* Validates the request, sends the response and frees @req, which must not be in a waiting list. */
static void settle(struct question *q)
{
        const struct object **owned[N_ADMIT_KINDS] = { NULL };
        struct webhook *w = q->w;
        struct admit_world world = { .ns = w->conf.ns, .lb_class = w->conf.lb_class };
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        unsigned needs = admit_needs(q->a);
        int r = 0;

        for (unsigned k = 0; k < N_ADMIT_KINDS && r == 0; k++) {
                const struct informer *inf = needs & 1u << k ? source_of(q, (enum admit_kind)k) : NULL;

                if (inf)
                        r = gather(&world.view[k], &owned[k], inf);
        }
        if (r == 0)
                r = admit_answer(q->a, &world, &out);
        for (size_t k = 0; k < N_ADMIT_KINDS; k++)
                free(owned[k]);
        http_server_set_user_data(q->r, NULL);
        if (r < 0) {
                reply_error(w, q->r, admit_path(q->a), r, "no memory", q->since_ns);
        } else {
                log_verdict(q->a);
                if (admit_changes_pools(q->a))
                        await_pool(w, admit_name(q->a));
                count(w, admit_path(q->a), 200, q->since_ns);
                http_server_reply(q->r, 200, JSON, buf_str(&out), out.len);
        }
        question_free(q);
}

static void on_looked(void *ctx, bool ok)
{
        struct question *q = ctx;
        struct webhook *w = q->w;

        if (!ok)
                log_warn(
                        "not all that a question needs could be looked up; it is answered with what is known",
                        F_STR("webhook", admit_path(q->a)), F_STR("name", admit_name(q->a)));
        TAILQ_REMOVE(&w->looking, q, next);
        w->n_waiting--;
        settle(q);
}

/* Starts listing the required kinds that are not cached. Returns true if the request now waits for that
 * list. */
static bool begin_look(struct question *q)
{
        struct webhook *w = q->w;
        struct list_once_spec at[LIST_ONCE_MAX];
        unsigned needs = admit_needs(q->a);
        size_t n = 0;

        for (unsigned k = 0; k < N_ADMIT_KINDS && n < LIST_ONCE_MAX; k++) {
                if (!(needs & 1u << k) || cache_of(w, (enum admit_kind)k))
                        continue;
                at[n] = (struct list_once_spec){ .group = kinds[k].group,
                        .version = kinds[k].version,
                        .ns = kinds[k].own_namespace ? w->conf.ns : NULL,
                        .resource = kinds[k].resource,
                        .decode = kinds[k].decode };
                q->looked[n++] = (enum admit_kind)k;
        }
        if (n == 0 || w->n_waiting >= WAITING_MAX ||
                list_once_new(&q->look, w->conf.kube, at, n, LOOK_MS, on_looked, q) < 0)
                return false;
        q->n_looked = n;
        TAILQ_INSERT_TAIL(&w->looking, q, next);
        w->n_waiting++;
        return true;
}

static void drop_late(struct webhook *w)
{
        size_t kept = 0;

        for (size_t i = 0; i < w->n_awaited; i++)
                if (w->awaited[i].until_ms > uv_now(w->loop))
                        w->awaited[kept++] = w->awaited[i];
        w->n_awaited = kept;
}

/* Resumes the requests that wait for the cache, in order. If one of them admits another pool change, the
 * remaining requests keep waiting. */
static void unpark(struct webhook *w)
{
        struct question *q;

        drop_late(w);
        while (w->n_awaited == 0 && (q = TAILQ_FIRST(&w->parked)) && !w->closing) {
                TAILQ_REMOVE(&w->parked, q, next);
                w->n_waiting--;
                if (!begin_look(q))
                        settle(q);
        }
        if (!TAILQ_EMPTY(&w->parked) && w->n_awaited > 0)
                arm(w, w->awaited[0].until_ms); /* The first expectation is the oldest. */
}

static void ask(struct question *q, bool may_wait)
{
        struct webhook *w = q->w;

        drop_late(w);
        if (may_wait && w->n_awaited > 0 && (admit_needs(q->a) & 1u << ADMIT_POOLS) &&
                w->n_waiting < WAITING_MAX) {
                TAILQ_INSERT_TAIL(&w->parked, q, next);
                w->n_waiting++;
                arm(w, w->awaited[0].until_ms);
                return;
        }
        if (!may_wait || !begin_look(q))
                settle(q);
}

/* ---- HTTP requests ---- */

static void answer_conversion(
        struct webhook *w, struct http_server_request *r, const char *body, size_t len, uint64_t since_ns)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct err e = { "" };
        int code = convert_review(&out, body, len, &e);

        if (code < 0) {
                reply_error(w, r, CONVERT_PATH, code, e.text, since_ns);
                return;
        }
        count(w, CONVERT_PATH, 200, since_ns);
        http_server_reply(r, 200, JSON, buf_str(&out), out.len);
}

static void on_request(void *ctx, struct http_server_request *r)
{
        struct webhook *w = ctx;
        uint64_t since_ns = uv_hrtime();
        struct question *q = NULL;
        struct err e = { "" };
        size_t len;
        const char *body = http_server_body(r, &len);
        int code = -ENOMEM;

        if (strcmp(http_server_method(r), "POST") != 0) {
                http_server_reply(r, 405, "text/plain; charset=utf-8", "only POST\n", 10);
                return;
        }
        if (strcmp(http_server_path(r), CONVERT_PATH) == 0) {
                answer_conversion(w, r, body, len, since_ns);
                return;
        }
        q = calloc(1, sizeof(*q));
        if (q)
                code = admit_new(&q->a, http_server_path(r), body, len, &e);
        if (code < 0) {
                /* Do not use an unknown path as a metric label, because any client could then create
                 * unlimited series. */
                reply_error(w, r, code == ERR_MISSING ? "unknown" : http_server_path(r), code,
                        e.text[0] != '\0' ? e.text : err_name(code), since_ns);
                free(q);
                return;
        }
        q->w = w;
        q->r = r;
        q->since_ns = since_ns;
        http_server_set_user_data(r, q);
        ask(q, len <= WAIT_BODY);
}

static void on_gone(void *ctx, struct http_server_request *r)
{
        struct webhook *w = ctx;
        struct question *q = http_server_user_data(r);

        if (!q)
                return;
        if (q->look)
                TAILQ_REMOVE(&w->looking, q, next);
        else
                TAILQ_REMOVE(&w->parked, q, next);
        w->n_waiting--;
        question_free(q);
}

/* ---- listener and certificates ---- */

static void fill_tls(const struct webhook *w, struct http_server_tls *tls)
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

static void listen_now(struct webhook *w)
{
        struct http_server_tls tls;
        struct http_server_conf conf = { .port = (uint16_t)w->conf.port,
                .tls = &tls,
                .name = "webhook",
                .max_connections = CONNECTIONS,
                .max_body = ADMIT_BODY_MAX,
                .max_total_body = BODIES_MAX,
                .on_request = on_request,
                .on_abort = on_gone,
                .ctx = w,
                .reg = kube_metrics(w->conf.kube) };
        struct err e = { "" };
        int r;

        w->listen_ms = UINT64_MAX;
        if (w->serve || w->closing || (!w->files && !w->crt))
                return;
        fill_tls(w, &tls);
        r = http_server_new(&w->serve, w->loop, &conf, &e);
        if (r == 0) {
                w->n_open++;
                log_info("webhooks are served", F_UINT("port", http_server_port(w->serve)));
                return;
        }
        if (log_limit_ok(&w->say, uv_now(w->loop), SAY_MS, NULL))
                log_error("webhooks cannot be served, retrying", F_STR("error", e.text));
        w->listen_ms = uv_now(w->loop) + LISTEN_MS;
        arm(w, w->listen_ms);
}

static void wipe(char **text)
{
        if (*text)
                OPENSSL_cleanse(*text, strlen(*text));
        free(*text);
        *text = NULL;
}

static void on_cert(void *ctx, const char *crt, const char *key)
{
        struct webhook *w = ctx;
        struct http_server_tls tls;
        struct err e = { "" };

        wipe(&w->crt);
        wipe(&w->key);
        w->crt = strdup(crt);
        w->key = strdup(key);
        if (!w->crt || !w->key) {
                wipe(&w->crt);
                wipe(&w->key);
                log_error("no memory for a certificate, the old one stays");
                return;
        }
        w->files = false;
        fill_tls(w, &tls);
        if (!w->serve)
                arm(w, w->listen_ms = uv_now(w->loop));
        else if (http_server_set_tls(w->serve, &tls, &e) < 0)
                log_error("the new webhook certificate cannot be used, the old one stays",
                        F_STR("error", e.text));
        else
                log_info("webhooks are served with another certificate");
}

/* Falls back to the certificate files when the Secret cannot be read. Existing files are used even before the
 * denial is confirmed, because they are normally mounted from that same Secret. */
static void on_denied(void *ctx, bool is_certain)
{
        struct webhook *w = ctx;

        if (!is_certain && access(w->crt_file, R_OK) < 0)
                return;
        w->files = true;
        arm(w, w->listen_ms = uv_now(w->loop));
}

static void on_timer(uv_timer_t *t)
{
        struct webhook *w = container_of(t, struct webhook, timer);

        if (w->closing)
                return;
        if (w->listen_ms <= uv_now(w->loop))
                listen_now(w);
        unpark(w);
        arm(w, w->listen_ms);
}

/* ---- informers ---- */

static void on_pool(void *ctx, const struct object *old, const struct object *o)
{
        struct webhook *w = ctx;
        const char *name = (o ? o : old)->name;
        size_t kept = 0;

        /* An update that leaves the generation unchanged, such as a status write, is not the admitted
         * change. */
        if (old && o && old->generation == o->generation && o->generation != 0 &&
                strcmp(old->uid, o->uid) == 0)
                return;
        for (size_t i = 0; i < w->n_awaited; i++)
                if (strcmp(w->awaited[i].name, name) != 0)
                        w->awaited[kept++] = w->awaited[i];
        w->n_awaited = kept;
        if (kept == 0 && !TAILQ_EMPTY(&w->parked))
                arm(w, uv_now(w->loop));
}

static int open_cache(struct webhook *w, struct informer **ret, enum admit_kind kind)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct informer_conf conf = { .resource = kinds[kind].resource,
                .decode = kinds[kind].decode,
                .on_change = kind == ADMIT_POOLS ? on_pool : NULL,
                .ctx = w };
        int r;

        kube_path(
                &path, kinds[kind].group, kinds[kind].version, w->conf.ns, kinds[kind].resource, NULL, NULL);
        if (!buf_ok(&path))
                return -ENOMEM;
        conf.path = buf_str(&path);
        r = informer_new(ret, w->conf.kube, &conf);
        w->n_open += r == 0;
        return r;
}

/* ---- lifecycle ---- */

static void released(void *ctx)
{
        struct webhook *w = ctx;
        void (*closed)(void *ctx) = w->closed;
        void *closed_ctx = w->closed_ctx;

        if (--w->n_open > 0)
                return;
        wipe(&w->crt);
        wipe(&w->key);
        free(w);
        if (closed)
                closed(closed_ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        released(container_of(h, struct webhook, timer));
}

void webhook_close(struct webhook *w, void (*closed)(void *ctx), void *ctx)
{
        if (w->closing)
                return;
        w->closing = true;
        w->closed = closed;
        w->closed_ctx = ctx;
        if (w->certs)
                certstore_close(TAKE(w->certs), released, w);
        if (w->serve)
                /* Frees every waiting request through on_request_aborted(). */
                http_server_close(TAKE(w->serve), released, w);
        if (w->pools)
                informer_close(TAKE(w->pools), released, w);
        if (w->ads)
                informer_close(TAKE(w->ads), released, w);
        uv_close((uv_handle_t *)&w->timer, on_timer_closed);
}

static int open_certs(struct webhook *w)
{
        const struct certstore_conf conf = { .kube = w->conf.kube,
                .ns = w->conf.ns,
                .secret = w->conf.secret,
                .dns = w->conf.dns,
                .life_s = w->conf.cert_life_s,
                .on_cert = on_cert,
                .on_denied = on_denied,
                .ctx = w };
        int r = certstore_new(&w->certs, &conf);

        w->n_open += r == 0;
        return r;
}

static void register_metrics(struct webhook *w, struct metrics *reg)
{
        static const char *const by_path[] = { "webhook", NULL },
                                 *const by_code[] = { "webhook", "code", NULL };
        static const double bounds[] = { 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
                2.5, 5, 10 };

        if (!reg)
                return;
        w->m_requests = metrics_family(reg, METRIC_COUNTER, "controller_runtime_webhook_requests_total",
                "Total number of admission requests by HTTP status code.", by_code, NULL, 0);
        w->m_latency = metrics_family(reg, METRIC_HISTOGRAM, "controller_runtime_webhook_latency_seconds",
                "Histogram of the latency of processing admission requests.", by_path, bounds,
                ARRAY_LEN(bounds));
}

int webhook_new(struct webhook **ret, const struct webhook_conf *conf)
{
        struct webhook *w = calloc(1, sizeof(*w));
        int r;

        if (!w)
                return -ENOMEM;
        w->conf = *conf;
        w->loop = kube_loop(conf->kube);
        w->files = !conf->rotate;
        w->listen_ms = w->files ? uv_now(w->loop) : UINT64_MAX;
        TAILQ_INIT(&w->parked);
        TAILQ_INIT(&w->looking);
        (void)snprintf(w->crt_file, sizeof(w->crt_file), "%s/tls.crt", conf->cert_dir);
        (void)snprintf(w->key_file, sizeof(w->key_file), "%s/tls.key", conf->cert_dir);
        r = uv_timer_init(w->loop, &w->timer);
        if (r < 0) {
                free(w);
                return r;
        }
        w->n_open = 1;
        register_metrics(w, kube_metrics(conf->kube));
        r = open_cache(w, &w->pools, ADMIT_POOLS);
        if (r == 0)
                r = open_cache(w, &w->ads, ADMIT_ADS);
        if (r == 0 && conf->rotate)
                r = open_certs(w);
        if (r < 0) {
                webhook_close(w, NULL, NULL); /* Frees the object asynchronously. */
                return r;
        }
        arm(w, w->listen_ms);
        *ret = w;
        return 0;
}

/* True if the installation has no webhooks. The manifests of metallb-c's first release are such a case: they
 * grant no webhook permissions and mount no certificate directory. */
static bool is_not_installed(const struct webhook *w)
{
        return w->certs && certstore_is_shut_out(w->certs) && access(w->conf.cert_dir, F_OK) < 0;
}

bool webhook_is_ready(const struct webhook *w, struct buf *why)
{
        if (is_not_installed(w))
                return true;
        if (w->certs && !w->files && !certstore_is_ready(w->certs, why))
                return false;
        if (!w->serve) {
                buf_adds(why, "webhooks are not served yet");
                return false;
        }
        switch (http_server_cert_state(w->serve, why)) {
        case HTTP_SERVER_CERT_NONE:
        case HTTP_SERVER_CERT_EXPIRED: return false; /* The API server would reject the certificate. */
        case HTTP_SERVER_CERT_STALE: buf_reset(why); break;
        case HTTP_SERVER_CERT_GOOD: break;
        }
        if (!informer_is_synced(w->pools) || !informer_is_synced(w->ads)) {
                buf_adds(why, "webhooks: pools and advertisements are not listed yet");
                return false;
        }
        return true;
}

uint16_t webhook_port(const struct webhook *w)
{
        return w->serve ? http_server_port(w->serve) : 0;
}
