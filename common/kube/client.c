/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the request queue, timeouts and liveness detection of kube.h.
 *
 * A request moves through the states waiting -> running -> ended, and each state has its own list. A request
 * can return to waiting once after a 401 (by way of the awaiting_token list), and once after the Service
 * refused the connection (see kube_set_fallback_servers()).
 *
 * kube_send() and kube_cancel() only move a request between lists and start the dispatch timer. All other
 * work happens later, in on_dispatch(), which is also the only caller of on_done. Callers may therefore send,
 * cancel and close from any callback. That includes on_data, which runs inside curl, where curl must not be
 * re-entered.
 *
 * Liveness: every byte from the server updates last_activity_ms. If a request is running and nothing has
 * arrived for 5 s, a GET /livez is sent on the same connection. If no byte arrives in another 5 s, the server
 * is frozen or the network path is dead, even though TCP may look healthy. All running requests then fail
 * with -ETIMEDOUT and all connections are closed. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/kube/curl_uv.h"
#include "common/kube/request.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"

#define SILENCE_MS 5000
/* Extra time for the loop to read once more before the server is declared dead, because this process may have
 * been stalled instead of the server. */
#define GRACE_MS   100
#define STREAM_MS  60000 /* Default timeout for the response headers of a stream. */
#define KICK_BATCH 256 /* Maximum number of on_done calls per loop iteration. */
/* This exact path bypasses the queues in which an overloaded API server holds all other requests. */
#define PROBE_PATH   "/livez"
#define GATHER_MS    40
#define N_DEFAULT    16
#define QUEUE_MAX    20000
#define REQUEST_MS   10000
#define CONNECT_MS   5000
#define RESPONSE_MAX ((size_t)1 << 20)

struct kube {
        uv_loop_t *loop;
        struct kube_conf conf;
        struct kube_limits limits;
        struct exchange_server server;
        struct curl_uv *cu;
        struct creds *creds;
        struct metrics *reg;
        struct family *requests, *rest_requests;
        struct series *probe_failures, *connections;
        uint64_t connections_told;

        struct exchange_list waiting, waiting_streams, running, parked, ended;
        unsigned n_waiting; /* Length of the list `waiting`. */
        unsigned n_in_flight; /* Number of running requests, not counting streams and the liveness probe. */
        uint64_t token_gen;

        uv_timer_t kick, clock;
        uint64_t heard_ms; /* Time of the last byte received, or of the first request after an idle period. */
        uint64_t probe_ms; /* Time at which the last liveness probe was sent. */
        uint64_t grace_ms; /* Start of the most recent LIVENESS_GRACE_MS period. */
        /* The liveness probe, from its start until its on_done call; otherwise NULL. */
        struct kube_request *probe;
        bool reachable;
        TAILQ_HEAD(, kube_wait) waits; /* Callers that are waiting for `reachable` to become true. */

        struct ip behind[KUBE_BEHIND_MAX];
        size_t n_behind, turn;
        uint16_t behind_port;
        bool direct_said;

        bool closing, shut;
        unsigned n_open; /* Number of handles and child modules that have not finished closing. */
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void on_kick(uv_timer_t *t);
static void on_clock(uv_timer_t *t);

static void kick(struct kube *k)
{
        /* A zero timeout is safe, because on_dispatch() defers any work it leaves to the next loop
         * iteration. */
        if (!k->shut)
                (void)uv_timer_start(&k->kick, on_kick, 0, 0);
}

void client_heard(struct kube *k, bool http)
{
        k->heard_ms = uv_now(k->loop);
        if (http && !k->reachable && !TAILQ_EMPTY(&k->waits))
                kick(k);
        k->reachable |= http;
        if (!http || k->server.direct[0] == '\0' || k->direct_said)
                return;
        k->direct_said = true;
        log_info("the Service of the API server refuses connections, so the server is asked directly",
                F_STR("server", k->conf.server), F_STR("address", k->server.direct));
}

static void tell_waits(struct kube *k)
{
        struct kube_wait *w;

        while (k->reachable && !k->closing && (w = TAILQ_FIRST(&k->waits))) {
                kube_unwait(k, w);
                /* The callback cannot make this loop endless: registering has no effect while the server is
                 * reachable. */
                w->on_reachable(w->ctx);
        }
}

/* ---- metrics ---- */

static void count_request(const struct kube_request *r)
{
        char code[16] = "error";

        if (r->code == 0)
                (void)snprintf(code, sizeof(code), "%d", r->status);
        else if (r->code == -ECANCELED)
                return;
        series_add(metrics_with(r->k->requests, r->call.verb ? r->call.verb : "",
                           r->call.resource ? r->call.resource : "", code),
                1);
        series_add(metrics_with(r->k->rest_requests, r->code == 0 ? code : "<error>", r->k->server.host,
                           r->call.method),
                1);
}

static void count_connections(struct kube *k)
{
        uint64_t n = curl_uv_connections(k->cu);

        series_add(k->connections, (double)(n - k->connections_told));
        k->connections_told = n;
}

static int metrics_init(struct kube *k)
{
        static const char *const labels[] = { "verb", "resource", "code", NULL };
        static const char *const rest_labels[] = { "code", "host", "method", NULL };

        if (!k->reg)
                return 0;
        k->requests = metrics_family(k->reg, METRIC_COUNTER, "metallb_k8s_api_requests_total",
                "Requests to the Kubernetes API by outcome; code \"error\": no answer.", labels, NULL, 0);
        k->rest_requests = metrics_family(k->reg, METRIC_COUNTER, "rest_client_requests_total",
                "Requests to the Kubernetes API, with the labels of client-go.", rest_labels, NULL, 0);
        k->probe_failures =
                metrics_series(metrics_family(k->reg, METRIC_COUNTER, "metallb_k8s_api_probe_failures_total",
                                       "Times the Kubernetes API was given up because nothing came any more.",
                                       NULL, NULL, 0),
                        (const char *const[]){ NULL });
        k->connections =
                metrics_series(metrics_family(k->reg, METRIC_COUNTER, "metallb_k8s_api_connections_total",
                                       "Connections to the Kubernetes API tried.", NULL, NULL, 0),
                        (const char *const[]){ NULL });
        return k->requests && k->rest_requests && k->probe_failures && k->connections ? 0 : -ENOMEM;
}

/* ---- request state transitions ---- */

static bool is_counted(const struct kube_request *r)
{
        return !r->call.stream && !r->probe;
}

static struct exchange_list *list_of(struct kube *k, const struct kube_request *r, enum exchange_state state)
{
        switch (state) {
        case EXCHANGE_WAITING: return is_counted(r) ? &k->waiting : &k->waiting_streams;
        case EXCHANGE_RUNNING: return &k->running;
        case EXCHANGE_PARKED: return &k->parked;
        case EXCHANGE_ENDED: break;
        }
        return &k->ended;
}

static void enter(struct kube_request *r, enum exchange_state state)
{
        struct kube *k = r->k;

        r->state = state;
        TAILQ_INSERT_TAIL(list_of(k, r, state), r, link);
        if (is_counted(r)) {
                k->n_waiting += state == EXCHANGE_WAITING;
                k->n_in_flight += state == EXCHANGE_RUNNING;
        }
        kick(k);
}

static void leave(struct kube_request *r)
{
        struct kube *k = r->k;

        TAILQ_REMOVE(list_of(k, r, r->state), r, link);
        if (is_counted(r)) {
                k->n_waiting -= r->state == EXCHANGE_WAITING;
                k->n_in_flight -= r->state == EXCHANGE_RUNNING;
        }
}

static void move(struct kube_request *r, enum exchange_state to)
{
        leave(r);
        enter(r, to);
}

static void end_with(struct kube_request *r, int code, const char *words)
{
        if (r->easy)
                curl_uv_remove(r->k->cu, r->easy);
        exchange_fail(r, code, words);
        move(r, EXCHANGE_ENDED);
}

/* Hands a request to curl. A failure to start is reported through on_done like any other failure. */
static void start(struct kube_request *r)
{
        struct kube *k = r->k;
        uint64_t now = uv_now(k->loop), allowed = r->call.timeout_ms;
        int code = exchange_build(r, &k->server);

        if (code == 0 && !curl_uv_prepare(k->cu, r->easy))
                code = -ENOMEM;
        if (code == 0)
                code = curl_uv_add(k->cu, r->easy);
        if (code < 0) {
                exchange_fail(r, code, err_name(code));
                move(r, EXCHANGE_ENDED);
                return;
        }
        if (allowed == 0)
                allowed = r->call.stream ? STREAM_MS : k->limits.request_ms;
        r->deadline_ms = now + allowed;
        r->token_gen = k->token_gen;
        if (TAILQ_EMPTY(&k->running))
                k->heard_ms = now; /* The client was idle, so measure silence from now. */
        move(r, EXCHANGE_RUNNING);
}

static void start_waiting(struct kube *k)
{
        struct kube_request *r;

        while ((r = TAILQ_FIRST(&k->waiting_streams)))
                start(r);
        while (k->n_in_flight < k->limits.max_in_flight && (r = TAILQ_FIRST(&k->waiting)))
                start(r);
}

/* ---- fallback to direct API server addresses ---- */

static void go_direct(struct kube *k)
{
        const struct ip *ip = &k->behind[k->turn++ % k->n_behind];
        char text[IP_TEXT_MAX];

        (void)snprintf(k->server.direct, sizeof(k->server.direct), ip->family == IP_V6 ? "[%s]:%u" : "%s:%u",
                ip_format(ip, text), (unsigned)k->behind_port);
        k->direct_said = false;
}

static void go_by_service(struct kube *k)
{
        k->server.direct[0] = '\0';
}

/* Called when a transfer has ended. Returns true if the request should be resent to a fallback address: the
 * connection to the Service failed, so nothing was sent, and a fallback address is known. If a transfer to a
 * fallback address failed, switches back to the Service. */
static bool divert(struct kube_request *r, CURLcode code)
{
        struct kube *k = r->k;

        /* CURLE_WRITE_ERROR means that this client aborted the transfer, so the server is not at fault. */
        if (r->direct && code != CURLE_OK && code != CURLE_WRITE_ERROR)
                go_by_service(k);
        if (r->direct || code != CURLE_COULDNT_CONNECT || k->n_behind == 0 || r->diverted || r->cancelled)
                return false;
        if (k->server.direct[0] == '\0')
                go_direct(k);
        r->diverted = true;
        return true;
}

void kube_behind(struct kube *k, const struct ip *ips, size_t n, uint16_t port)
{
        if (!k->conf.is_service || n == 0)
                return;
        k->n_behind = MIN(n, ARRAY_LEN(k->behind));
        memcpy(k->behind, ips, k->n_behind * sizeof(*ips));
        k->behind_port = port;
}

/* ---- liveness and timeouts ---- */

/* Returns the time of the next liveness check, which either sends a probe or finds that the probe got no
 * response. */
static uint64_t liveness_due(const struct kube *k)
{
        uint64_t since = MAX(k->heard_ms, k->probe_ms);

        if (k->probe && k->grace_ms > since)
                return k->grace_ms + GRACE_MS;
        return since + k->limits.silence_ms;
}

static void clock_arm(struct kube *k)
{
        struct kube_request *r;
        uint64_t due;

        if (k->shut || TAILQ_EMPTY(&k->running)) {
                (void)uv_timer_stop(&k->clock); /* Cannot fail. */
                return;
        }
        due = liveness_due(k);
        TAILQ_FOREACH(r, &k->running, link)
        due = MIN(due, r->deadline_ms);
        timer_at(&k->clock, on_clock, due);
}

static void on_probe_done(void *ctx, const struct kube_response *res UNUSED)
{
        struct kube *k = ctx;

        /* The result is ignored. Any byte of the response already counted as activity, and a failure of the
         * probe alone does not prove that the server is dead. */
        k->probe = NULL;
}

static void probe_start(struct kube *k)
{
        const struct kube_call call = { .method = "GET",
                .path = PROBE_PATH,
                .on_done = on_probe_done,
                .ctx = k,
                .verb = "get",
                .resource = "livez" };
        struct kube_request *r = exchange_new(k, &call);

        k->probe_ms = uv_now(k->loop);
        if (!r)
                return; /* Try again after the next period of silence. */
        r->probe = true;
        k->probe = r;
        enter(r, EXCHANGE_WAITING);
        start(r);
}

/* Fails all running requests and closes all connections. Used when the connections are no longer usable. */
static void drop_connections(struct kube *k, int code, const char *words)
{
        struct kube_request *r;

        while ((r = TAILQ_FIRST(&k->running)))
                end_with(r, code, words);
        curl_uv_reset(k->cu);
        go_by_service(k);
        k->reachable = false;
}

static void liveness(struct kube *k, uint64_t now)
{
        if (TAILQ_EMPTY(&k->running) || now < liveness_due(k))
                return;
        if (!k->probe) {
                probe_start(k);
        } else if (k->grace_ms <= MAX(k->heard_ms, k->probe_ms)) {
                k->grace_ms = now;
        } else {
                series_add(k->probe_failures, 1);
                drop_connections(k, -ETIMEDOUT, "the server sends nothing any more");
        }
}

static void on_clock(uv_timer_t *t)
{
        struct kube *k = t->data;
        uint64_t now = uv_now(k->loop);
        struct kube_request *r, *next;

        if (k->closing)
                return;
        if (curl_uv_broken(k->cu))
                drop_connections(k, -ENOMEM, err_name(-ENOMEM));
        liveness(k, now);
        for (r = TAILQ_FIRST(&k->running); r; r = next) {
                next = TAILQ_NEXT(r, link);
                if (now >= r->deadline_ms)
                        end_with(r, -ETIMEDOUT, "no answer in time");
        }
        clock_arm(k);
}

/* ---- request completion and shutdown ---- */

static void on_transfer_done(void *ctx, CURL *easy, CURLcode code)
{
        struct kube *k = ctx;
        struct kube_request *r = NULL;

        if (curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&r) != CURLE_OK || !r)
                return;
        exchange_finish(r, code);
        if (divert(r, code)) {
                move(r, EXCHANGE_WAITING);
                return;
        }
        if (r->code < 0 && r->code != -ECANCELED && !r->opened && !r->cancelled)
                k->reachable = false;
        if (r->code == 0 && r->status == 401 && !r->retried && creds_has_files(k->creds)) {
                r->retried = true; /* The token file may have been replaced since the request was sent. */
                move(r, EXCHANGE_PARKED);
                if (r->token_gen == k->token_gen)
                        creds_poke(k->creds, uv_now(k->loop), true);
                else
                        move(r, EXCHANGE_WAITING);
                return;
        }
        move(r, EXCHANGE_ENDED);
}

static void on_creds_checked(void *ctx, bool changed)
{
        struct kube *k = ctx;
        struct kube_request *r;

        k->token_gen += changed;
        if (changed)
                exchange_server_renew(&k->server);
        while ((r = TAILQ_FIRST(&k->parked)))
                move(r, r->token_gen != k->token_gen && !k->closing ? EXCHANGE_WAITING : EXCHANGE_ENDED);
}

static void tell(struct kube_request *r)
{
        struct kube_response res;

        leave(r);
        if (r->cancelled)
                exchange_fail(r, -ECANCELED, "cancelled");
        count_request(r);
        res = exchange_response(r);
        r->call.on_done(r->call.ctx, &res);
        (void)exchange_free(r);
}

static void cancel_all(struct exchange_list *list)
{
        struct kube_request *r;

        while ((r = TAILQ_FIRST(list)))
                end_with(r, -ECANCELED, "cancelled");
}

static void on_part_closed(void *ctx)
{
        struct kube *k = ctx;
        void (*closed)(void *) = k->closed;
        void *closed_ctx = k->closed_ctx;

        if (--k->n_open > 0)
                return;
        exchange_server_fini(&k->server);
        kube_conf_fini(&k->conf);
        free(k);
        closed(closed_ctx);
}

static void on_handle_closed(uv_handle_t *h)
{
        on_part_closed(h->data);
}

static void shut(struct kube *k)
{
        k->shut = true;
        k->n_open = 4;
        uv_close((uv_handle_t *)&k->kick, on_handle_closed);
        uv_close((uv_handle_t *)&k->clock, on_handle_closed);
        curl_uv_close(k->cu, on_part_closed, k);
        creds_close(k->creds, on_part_closed, k);
}

static void on_kick(uv_timer_t *t)
{
        struct kube *k = t->data;
        struct kube_request *r, *next;
        /* Read the flag once. An on_done callback below may close the client; in that case the next dispatch
         * cancels the remaining requests. */
        bool closing = k->closing;

        if (closing) {
                cancel_all(&k->waiting);
                cancel_all(&k->waiting_streams);
                cancel_all(&k->parked);
                cancel_all(&k->running);
        }
        if (curl_uv_broken(k->cu))
                drop_connections(k, -ENOMEM, err_name(-ENOMEM));
        for (r = TAILQ_FIRST(&k->running); r; r = next) {
                next = TAILQ_NEXT(r, link);
                if (r->cancelled)
                        end_with(r, -ECANCELED, "cancelled");
        }
        for (unsigned i = 0; i < KICK_BATCH && (r = TAILQ_FIRST(&k->ended)); i++)
                tell(r);
        if (!TAILQ_EMPTY(&k->ended)) {
                timer_soon(&k->kick, on_kick);
        } else if (closing) {
                shut(k);
                return;
        }
        if (!k->closing) {
                tell_waits(k);
                creds_poke(k->creds, uv_now(k->loop), false);
                start_waiting(k);
        }
        count_connections(k);
        clock_arm(k);
}

/* ---- public functions ---- */

static void limits_default(struct kube_limits *l)
{
        if (l->max_in_flight == 0)
                l->max_in_flight = N_DEFAULT;
        if (l->max_queued == 0)
                l->max_queued = QUEUE_MAX;
        if (l->request_ms == 0)
                l->request_ms = REQUEST_MS;
        if (l->connect_ms == 0)
                l->connect_ms = CONNECT_MS;
        if (l->silence_ms == 0)
                l->silence_ms = SILENCE_MS;
        if (l->max_response == 0)
                l->max_response = RESPONSE_MAX;
}

/* Frees a client whose handles have not been added to the loop yet. */
static struct kube *kube_discard(struct kube *k)
{
        if (!k)
                return NULL;
        (void)curl_uv_free(k->cu);
        (void)creds_free(k->creds);
        exchange_server_fini(&k->server);
        kube_conf_fini(&k->conf);
        free(k);
        return NULL;
}
DEFINE_CLEANUP(struct kube, kube_discard);

static void global_init(void)
{
        /* A failure here is detected later, when curl_multi_init() fails. */
        (void)curl_global_init(CURL_GLOBAL_DEFAULT);
}

int kube_new(struct kube **ret, uv_loop_t *loop, const struct kube_conf *conf,
        const struct kube_limits *limits, struct metrics *reg, struct err *e)
{
        static uv_once_t once = UV_ONCE_INIT;
        CLEANUP(kube_discardp) struct kube *k = calloc(1, sizeof(*k));
        int r;

        uv_once(&once, global_init);
        if (!k)
                return -ENOMEM;
        TAILQ_INIT(&k->waiting);
        TAILQ_INIT(&k->waiting_streams);
        TAILQ_INIT(&k->running);
        TAILQ_INIT(&k->parked);
        TAILQ_INIT(&k->ended);
        TAILQ_INIT(&k->waits);
        k->loop = loop;
        k->reg = reg;
        if (limits)
                k->limits = *limits;
        limits_default(&k->limits);
        if (conf->exec && !conf->token && !conf->cert_data)
                return err_set(e, -ENOTSUP,
                        "%s: the credentials are had from a program (exec), which is only supported by kubectl metallb: "
                        "use a token, a token file or a client certificate",
                        conf->exec_path);
        r = kube_conf_copy(&k->conf, conf);
        if (r == 0)
                r = metrics_init(k);
        if (r == 0)
                r = creds_new(&k->creds, loop, &k->conf, on_creds_checked, k, e);
        if (r == 0)
                r = exchange_server_init(&k->server, &k->conf, k->creds, &k->limits, e);
        if (r == 0)
                r = curl_uv_new(&k->cu, loop, on_transfer_done, k);
        if (r < 0)
                return r;
        curl_uv_start(k->cu);
        creds_start(k->creds);
        (void)uv_timer_init(loop, &k->kick); /* Cannot fail. */
        (void)uv_timer_init(loop, &k->clock);
        k->kick.data = k->clock.data = k;
        *ret = TAKE(k);
        return 0;
}

void kube_close(struct kube *k, void (*closed)(void *ctx), void *ctx)
{
        if (k->closing)
                return;
        k->closing = true;
        k->closed = closed;
        k->closed_ctx = ctx;
        kick(k);
}

void kube_rest(struct kube *k)
{
        exchange_server_rest(&k->server);
}

void kube_gather(struct kube *k, bool yes)
{
        curl_uv_gather(k->cu, yes ? GATHER_MS : 0);
}

const char *kube_server(const struct kube *k)
{
        return k->conf.server;
}

bool kube_reachable(const struct kube *k)
{
        return k->reachable;
}

bool kube_grants(const struct kube *k)
{
        const struct kube_request *r;

        TAILQ_FOREACH(r, &k->running, link)
        if (r->deadline_ms == UINT64_MAX) /* Only a stream with a 2xx response has no deadline. */
                return true;
        return false;
}

void kube_wait(struct kube *k, struct kube_wait *w)
{
        if (k->reachable || w->is_waiting || k->closing)
                return;
        w->is_waiting = true;
        TAILQ_INSERT_TAIL(&k->waits, w, link);
}

void kube_unwait(struct kube *k, struct kube_wait *w)
{
        if (w->is_waiting)
                TAILQ_REMOVE(&k->waits, w, link);
        w->is_waiting = false;
}

uv_loop_t *kube_loop(const struct kube *k)
{
        return k->loop;
}

struct metrics *kube_metrics(const struct kube *k)
{
        return k->reg;
}

int kube_send(struct kube *k, struct kube_request **ret, const struct kube_call *call)
{
        struct kube_request *r;

        if (k->closing)
                return -ECANCELED;
        if (!call->stream && k->n_waiting >= k->limits.max_queued)
                return -ENOBUFS;
        r = exchange_new(k, call);
        if (!r)
                return -ENOMEM;
        enter(r, EXCHANGE_WAITING);
        if (ret)
                *ret = r;
        return 0;
}

void kube_cancel(struct kube_request *r)
{
        r->cancelled = true;
        if (r->state == EXCHANGE_WAITING || r->state == EXCHANGE_PARKED)
                move(r, EXCHANGE_ENDED);
        else
                /* The caller may be inside a curl callback, so leave the removal from curl to
                 * on_dispatch(). */
                kick(r->k);
}
