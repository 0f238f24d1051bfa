/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the request queue, timeouts and liveness detection of kube.h.
 *
 * A request moves through the states waiting -> running -> ended, and is always in the list for its state. A
 * request can return to waiting at most once after a 401 (by way of the awaiting_token list), and at most
 * once after the Service default/kubernetes refused the connection (see kube_set_fallback_servers()).
 *
 * kube_send() and kube_cancel() only move a request between lists and start the dispatch timer. All other
 * work happens later, in on_dispatch(), which is also the only caller of on_done. Callers may therefore send,
 * cancel and close from any callback. That includes on_data, which runs inside curl, where curl must not be
 * re-entered.
 *
 * Liveness: every byte from the server updates last_activity_ms. If a request is running and nothing has
 * arrived for 5 s, a GET /livez is sent on the same connection. If no byte arrives in another 5 s, the server
 * is frozen or the network path is dead, even though TCP may look healthy. All running requests then fail
 * with -ETIMEDOUT and all connections are closed. The separate connection (see kube_call) is not probed, and its bytes do not
 * count. It is closed whenever one of its requests times out.
 *
 * A transfer is never paused, so a server that sends too fast is held back by TCP. With HTTP/2, libcurl would go on reading a
 * paused stream into memory: up to a window of 10 MiB or more, which each resume opens again. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/kube/curl_uv.h"
#include "common/kube/internal.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"

constexpr int SILENCE_MS = 5000;
/* Extra time for the loop to read once more before the server is declared dead, because this process may have
 * been stalled instead of the server. */
constexpr int LIVENESS_GRACE_MS = 100;
constexpr int STREAM_HEADERS_TIMEOUT_MS = 60000; /* Default timeout for the response headers of a stream. */
constexpr int DISPATCH_BATCH = 256; /* Maximum number of on_done calls per loop iteration. */
/* This exact path bypasses the queues in which an overloaded API server holds all other requests. */
#define PROBE_PATH "/livez"
constexpr int READ_BATCH_MS = 40;
constexpr int IN_FLIGHT_DEFAULT = 16;
constexpr int QUEUE_MAX = 20000;
constexpr int REQUEST_MS = 10000;
constexpr int CONNECT_MS = 5000;
constexpr size_t RESPONSE_MAX = 1 << 20;

struct kube {
        uv_loop_t *loop;
        struct kube_conf conf;
        struct kube_limits limits;
        struct kube_transport transport;
        struct curl_uv *cu, *separate_cu; /* Each has its own connections. */
        struct creds *creds;
        struct metrics *reg;
        struct metrics_family *requests, *rest_client_requests;
        struct series *probe_failures, *connections;
        uint64_t connections_reported;

        /* Each request is in the list for its state. Requests that max_in_flight does not limit (streams and
         * urgent ones) wait in waiting_streams. */
        struct kube_request_list waiting, waiting_streams, running, awaiting_token, ended;
        unsigned n_waiting; /* Length of the list `waiting`. */
        unsigned n_in_flight; /* Number of running requests, not counting streams and urgent ones. */
        uint64_t token_gen; /* Incremented whenever a credential file has new content. */

        uv_timer_t dispatch_timer, timeout_timer;
        /* Time of the last byte received, or of the first request after an idle period. */
        uint64_t last_activity_ms;
        uint64_t probe_sent_ms; /* Time at which the last liveness probe was sent. */
        uint64_t grace_start_ms; /* Start of the most recent LIVENESS_GRACE_MS period. */
        /* The liveness probe, from its start until its on_done call; otherwise nullptr. */
        struct kube_request *probe;
        bool reachable;
        TAILQ_HEAD(, kube_waiter) waiters; /* Callers that are waiting for `reachable` to become true. */

        struct ip fallback_ips[KUBE_FALLBACK_MAX];
        size_t n_fallback_ips, next_fallback;
        uint16_t fallback_port;
        bool fallback_logged;

        /* All requests have completed, and the timers, curl_uv and creds are closing. */
        bool handles_closing;
        struct closer closer;
};

static void on_dispatch(uv_timer_t *t);
static void on_timeout_timer(uv_timer_t *t);

static void schedule_dispatch(struct kube *k)
{
        /* A zero timeout is safe, because on_dispatch() defers any work it leaves to the next loop
         * iteration. */
        if (!k->handles_closing)
                (void)uv_timer_start(&k->dispatch_timer, on_dispatch, 0, 0);
}

static struct curl_uv *curl_of(const struct kube_request *r)
{
        return r->call.separate_connection ? r->k->separate_cu : r->k->cu;
}

/* Records that bytes have arrived for @r. @is_http_response is true if the bytes belong to an HTTP response. */
static void kube_note_activity(const struct kube_request *r, bool is_http_response)
{
        struct kube *k = r->k;

        if (!r->call.separate_connection)
                k->last_activity_ms = uv_now(k->loop);
        if (is_http_response && !k->reachable && !TAILQ_EMPTY(&k->waiters))
                schedule_dispatch(k);
        k->reachable |= is_http_response;
        if (!is_http_response || k->transport.fallback_addr[0] == '\0' || k->fallback_logged)
                return;
        k->fallback_logged = true;
        log_info("the kubernetes Service refuses connections; connecting to the API server directly",
                F_STR("server", k->conf.server), F_STR("address", k->transport.fallback_addr));
}

static void notify_waiters(struct kube *k)
{
        struct kube_waiter *w;

        while (k->reachable && !k->closer.closing && (w = TAILQ_FIRST(&k->waiters))) {
                kube_cancel_wait(k, w);
                /* The callback cannot make this loop endless: kube_wait_reachable() has no effect while the
                 * server is reachable. */
                w->on_reachable(w->ctx);
        }
}

/* ---- curl's receive callbacks ---- */

static size_t on_header(char *bytes, size_t size, size_t n, void *ctx)
{
        struct kube_request *r = ctx;

        kube_note_activity(r, kube_http_status(r->easy) > 0);
        return kube_request_receive_header(r, bytes, size * n);
}

static size_t on_body(char *bytes, size_t size, size_t n, void *ctx)
{
        struct kube_request *r = ctx;

        kube_note_activity(r, true);
        return kube_request_receive_body(r, bytes, size * n);
}

static bool set_receive_callbacks(struct kube_request *r)
{
        return curl_easy_setopt(r->easy, CURLOPT_HEADERFUNCTION, on_header) == CURLE_OK &&
                curl_easy_setopt(r->easy, CURLOPT_WRITEFUNCTION, on_body) == CURLE_OK;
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
        series_add(metrics_with(r->k->rest_client_requests, r->code == 0 ? code : "<error>",
                           r->k->transport.host, r->call.method),
                1);
}

static void count_connections(struct kube *k)
{
        uint64_t n = curl_uv_connections(k->cu) + curl_uv_connections(k->separate_cu);

        series_add(k->connections, (double)(n - k->connections_reported));
        k->connections_reported = n;
}

static void metrics_init(struct kube *k)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_k8s_api_requests_total",
                        "Requests to the Kubernetes API by outcome; the code \"error\" means no response.",
                        .labels = { "verb", "resource", "code" }, .family = &k->requests },
                { METRIC_COUNTER, "rest_client_requests_total",
                        "Requests to the Kubernetes API, with the labels of client-go.",
                        .labels = { "code", "host", "method" }, .family = &k->rest_client_requests },
                { METRIC_COUNTER, "metallb_k8s_api_probe_failures_total",
                        "Times the connections to the Kubernetes API were closed because the server stopped responding.",
                        .series = &k->probe_failures },
                { METRIC_COUNTER, "metallb_k8s_api_connections_total",
                        "Connection attempts to the Kubernetes API.", .series = &k->connections },
        };

        metrics_register(k->reg, defs, ARRAY_LEN(defs));
}

/* ---- request state transitions ---- */

static bool is_concurrency_limited(const struct kube_request *r)
{
        return !r->call.stream && !r->call.urgent;
}

static struct kube_request_list *list_for_state(
        struct kube *k, const struct kube_request *r, enum kube_request_state state)
{
        switch (state) {
        case KUBE_REQUEST_WAITING: return is_concurrency_limited(r) ? &k->waiting : &k->waiting_streams;
        case KUBE_REQUEST_RUNNING: return &k->running;
        case KUBE_REQUEST_AWAITING_TOKEN: return &k->awaiting_token;
        case KUBE_REQUEST_ENDED: break;
        }
        return &k->ended;
}

static void enter_state(struct kube_request *r, enum kube_request_state state)
{
        struct kube *k = r->k;

        assert((state == KUBE_REQUEST_RUNNING) == (r->easy != nullptr)); /* fail_request() relies on this. */
        r->state = state;
        TAILQ_INSERT_TAIL(list_for_state(k, r, state), r, link);
        if (is_concurrency_limited(r)) {
                k->n_waiting += state == KUBE_REQUEST_WAITING;
                k->n_in_flight += state == KUBE_REQUEST_RUNNING;
                assert(k->n_in_flight <= k->limits.max_in_flight);
        }
        schedule_dispatch(k);
}

static void leave_state(struct kube_request *r)
{
        struct kube *k = r->k;

        TAILQ_REMOVE(list_for_state(k, r, r->state), r, link);
        if (is_concurrency_limited(r)) {
                assert(r->state != KUBE_REQUEST_WAITING || k->n_waiting > 0);
                assert(r->state != KUBE_REQUEST_RUNNING || k->n_in_flight > 0);
                k->n_waiting -= r->state == KUBE_REQUEST_WAITING;
                k->n_in_flight -= r->state == KUBE_REQUEST_RUNNING;
        }
}

static void set_state(struct kube_request *r, enum kube_request_state to)
{
        assert(r->state != KUBE_REQUEST_ENDED); /* on_done must run exactly once. */
        leave_state(r);
        enter_state(r, to);
}

static void fail_request(struct kube_request *r, int code, const char *message)
{
        if (r->easy)
                curl_uv_remove(curl_of(r), r->easy);
        kube_request_fail(r, code, message);
        set_state(r, KUBE_REQUEST_ENDED);
}

/* Hands a request to curl. A failure to start is reported through on_done like any other failure. */
static void start_request(struct kube_request *r)
{
        struct kube *k = r->k;
        uint64_t now = uv_now(k->loop), timeout_ms = r->call.timeout_ms;
        int code = kube_request_prepare(r, &k->transport);

        if (code == 0 && !(set_receive_callbacks(r) && curl_uv_prepare(curl_of(r), r->easy)))
                code = -EIO;
        if (code == 0)
                code = curl_uv_add(curl_of(r), r->easy);
        if (code < 0) {
                kube_request_fail(r, code, err_name(code));
                set_state(r, KUBE_REQUEST_ENDED);
                return;
        }
        if (timeout_ms == 0)
                timeout_ms = r->call.stream ? STREAM_HEADERS_TIMEOUT_MS : k->limits.request_ms;
        r->deadline_ms = now + timeout_ms;
        r->token_gen = k->token_gen;
        if (TAILQ_EMPTY(&k->running))
                k->last_activity_ms = now; /* The client was idle, so measure silence from now. */
        set_state(r, KUBE_REQUEST_RUNNING);
}

static void start_waiting(struct kube *k)
{
        struct kube_request *r;

        while ((r = TAILQ_FIRST(&k->waiting_streams)))
                start_request(r);
        while (k->n_in_flight < k->limits.max_in_flight && (r = TAILQ_FIRST(&k->waiting)))
                start_request(r);
}

/* ---- fallback to direct API server addresses ---- */

static void use_next_fallback(struct kube *k)
{
        const struct ip *ip = &k->fallback_ips[k->next_fallback++ % k->n_fallback_ips];
        char text[IP_TEXT_MAX];

        (void)snprintf(k->transport.fallback_addr, sizeof(k->transport.fallback_addr),
                ip->family == IP_V6 ? "[%s]:%u" : "%s:%u", ip_format(ip, text), (unsigned)k->fallback_port);
        k->fallback_logged = false;
}

static void use_service_address(struct kube *k)
{
        k->transport.fallback_addr[0] = '\0';
}

/* Called when a transfer has ended. Returns true if the request should be resent to a fallback address: the
 * connection to the Service failed, so nothing was sent, and a fallback address is known. If a transfer to a
 * fallback address failed, switches back to the Service. */
static bool retry_via_fallback(struct kube_request *r, CURLcode code)
{
        struct kube *k = r->k;

        /* CURLE_WRITE_ERROR means that this client aborted the transfer, so the server is not at fault. */
        if (r->used_fallback && code != CURLE_OK && code != CURLE_WRITE_ERROR)
                use_service_address(k);
        if (r->used_fallback || code != CURLE_COULDNT_CONNECT || k->n_fallback_ips == 0 ||
                r->fallback_retried || r->cancelled)
                return false;
        if (k->transport.fallback_addr[0] == '\0')
                use_next_fallback(k);
        r->fallback_retried = true;
        return true;
}

void kube_set_fallback_servers(struct kube *k, const struct ip *ips, size_t n, uint16_t port)
{
        if (!k->conf.is_service || n == 0)
                return;
        k->n_fallback_ips = MIN(n, ARRAY_LEN(k->fallback_ips));
        memcpy(k->fallback_ips, ips, k->n_fallback_ips * sizeof(*ips));
        k->fallback_port = port;
}

/* ---- liveness and timeouts ---- */

/* Returns the time of the next liveness check, which either sends a probe or finds that the probe got no
 * response. */
static uint64_t liveness_due(const struct kube *k)
{
        uint64_t since = MAX(k->last_activity_ms, k->probe_sent_ms);

        if (k->probe && k->grace_start_ms > since)
                return k->grace_start_ms + LIVENESS_GRACE_MS;
        return since + k->limits.silence_ms;
}

static void arm_timeout_timer(struct kube *k)
{
        struct kube_request *r;
        uint64_t due;

        if (k->handles_closing || TAILQ_EMPTY(&k->running)) {
                (void)uv_timer_stop(&k->timeout_timer); /* Cannot fail. */
                return;
        }
        due = liveness_due(k);
        TAILQ_FOREACH (r, &k->running, link)
                due = MIN(due, r->deadline_ms);
        timer_at(&k->timeout_timer, on_timeout_timer, due);
}

static void on_probe_done(void *ctx, const struct kube_response *)
{
        struct kube *k = ctx;

        /* The result is ignored. Any byte of the response already counted as activity, and a failure of the
         * probe alone does not prove that the server is dead. */
        k->probe = nullptr;
}

static void probe_start(struct kube *k)
{
        const struct kube_call call = { .method = "GET",
                .path = PROBE_PATH,
                .on_done = on_probe_done,
                .ctx = k,
                .verb = "get",
                .resource = "livez" };
        struct kube_request *r = kube_request_new(k, &call);

        assert(!k->probe);
        k->probe_sent_ms = uv_now(k->loop);
        r->call.urgent = true;
        k->probe = r;
        enter_state(r, KUBE_REQUEST_WAITING);
        start_request(r);
}

/* Fails the running requests of @cu, and closes its connections. */
static void reset_curl(struct kube *k, struct curl_uv *cu, int code, const char *message)
{
        for (struct kube_request *r = TAILQ_FIRST(&k->running), *next; r; r = next) {
                next = TAILQ_NEXT(r, link);
                if (curl_of(r) == cu)
                        fail_request(r, code, message);
        }
        curl_uv_reset(cu);
}

/* Fails all running requests and closes all connections. Used when the connections are no longer usable. */
static void drop_connections(struct kube *k, int code, const char *message)
{
        reset_curl(k, k->cu, code, message);
        reset_curl(k, k->separate_cu, code, message);
        use_service_address(k);
        k->reachable = false;
}

static void drop_connections_if_broken(struct kube *k)
{
        const bool is_broken = curl_uv_is_broken(k->cu) || curl_uv_is_broken(k->separate_cu);

        if (is_broken)
                drop_connections(k, -EIO, "libcurl cannot use its connections");
}

static void check_liveness(struct kube *k, uint64_t now)
{
        if (TAILQ_EMPTY(&k->running) || now < liveness_due(k))
                return;
        if (!k->probe) {
                probe_start(k);
        } else if (k->grace_start_ms <= MAX(k->last_activity_ms, k->probe_sent_ms)) {
                k->grace_start_ms = now;
        } else {
                series_add(k->probe_failures, 1);
                drop_connections(k, -ETIMEDOUT, "the server stopped responding");
        }
}

static void fail_overdue(struct kube *k, uint64_t now)
{
        static const char message[] = "the request timed out";
        bool is_separate_overdue = false;

        for (struct kube_request *r = TAILQ_FIRST(&k->running), *next; r; r = next) {
                next = TAILQ_NEXT(r, link);
                if (now < r->deadline_ms)
                        continue;
                is_separate_overdue |= r->call.separate_connection;
                fail_request(r, -ETIMEDOUT, message);
        }
        if (is_separate_overdue)
                reset_curl(k, k->separate_cu, -ETIMEDOUT, message);
}

static void on_timeout_timer(uv_timer_t *t)
{
        struct kube *k = t->data;
        uint64_t now = uv_now(k->loop);

        if (k->closer.closing)
                return;
        drop_connections_if_broken(k);
        check_liveness(k, now);
        fail_overdue(k, now);
        arm_timeout_timer(k);
}

/* ---- request completion and shutdown ---- */

static void on_transfer_done(void *ctx, CURL *easy, CURLcode code)
{
        struct kube *k = ctx;
        struct kube_request *r = nullptr;

        if (curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&r) != CURLE_OK || !r)
                return;
        kube_request_finish(r, code);
        if (retry_via_fallback(r, code)) {
                set_state(r, KUBE_REQUEST_WAITING);
                return;
        }
        if (r->code < 0 && r->code != -ECANCELED && !r->headers_received && !r->cancelled)
                k->reachable = false;
        if (r->code == 0 && r->status == 401 && !r->token_retried && creds_has_files(k->creds)) {
                /* The token file may have been replaced since the request was sent. */
                r->token_retried = true;
                set_state(r, KUBE_REQUEST_AWAITING_TOKEN);
                if (r->token_gen == k->token_gen)
                        creds_refresh(k->creds, uv_now(k->loop), true);
                else
                        set_state(r, KUBE_REQUEST_WAITING);
                return;
        }
        set_state(r, KUBE_REQUEST_ENDED);
}

static void on_creds_checked(void *ctx, bool changed)
{
        struct kube *k = ctx;
        struct kube_request *r;

        k->token_gen += changed;
        if (changed)
                kube_transport_invalidate_handles(&k->transport);
        while ((r = TAILQ_FIRST(&k->awaiting_token)))
                set_state(r,
                        r->token_gen != k->token_gen && !k->closer.closing ? KUBE_REQUEST_WAITING
                                                                           : KUBE_REQUEST_ENDED);
}

static void complete_request(struct kube_request *r)
{
        struct kube_response res;

        leave_state(r);
        if (r->cancelled)
                kube_request_fail(r, -ECANCELED, "cancelled");
        count_request(r);
        res = kube_request_response(r);
        r->call.on_done(r->call.ctx, &res);
        (void)kube_request_free(r);
}

static void cancel_all(struct kube_request_list *list)
{
        struct kube_request *r;

        while ((r = TAILQ_FIRST(list)))
                fail_request(r, -ECANCELED, "cancelled");
}

static void destroy(void *object)
{
        struct kube *k = object;

        kube_transport_fini(&k->transport);
        kube_conf_fini(&k->conf);
        free(k);
}

static void close_children(struct kube *k)
{
        /* Every request has completed. */
        assert(TAILQ_EMPTY(&k->running) && k->n_waiting == 0 && k->n_in_flight == 0 && !k->probe);
        k->handles_closing = true;
        closer_close_handle(&k->closer, &k->dispatch_timer);
        closer_close_last(&k->closer, &k->timeout_timer);
        curl_uv_close(k->cu, closer_unref, closer_ref(&k->closer));
        curl_uv_close(k->separate_cu, closer_unref, closer_ref(&k->closer));
        creds_close(k->creds, closer_unref, closer_ref(&k->closer));
}

static void on_dispatch(uv_timer_t *t)
{
        struct kube *k = t->data;
        struct kube_request *r, *next;
        /* Use a copy of k->closer.closing for this whole dispatch. An on_done callback below may close the client;
         * in that case the next dispatch cancels the remaining requests. */
        bool closing = k->closer.closing;

        if (closing) {
                cancel_all(&k->waiting);
                cancel_all(&k->waiting_streams);
                cancel_all(&k->awaiting_token);
                cancel_all(&k->running);
        }
        drop_connections_if_broken(k);
        for (r = TAILQ_FIRST(&k->running); r; r = next) {
                next = TAILQ_NEXT(r, link);
                if (r->cancelled)
                        fail_request(r, -ECANCELED, "cancelled");
        }
        for (unsigned i = 0; i < DISPATCH_BATCH && (r = TAILQ_FIRST(&k->ended)); i++)
                complete_request(r);
        if (!TAILQ_EMPTY(&k->ended)) {
                timer_soon(&k->dispatch_timer, on_dispatch);
        } else if (closing) {
                close_children(k);
                return;
        }
        if (!k->closer.closing) {
                notify_waiters(k);
                creds_refresh(k->creds, uv_now(k->loop), false);
                start_waiting(k);
        }
        count_connections(k);
        arm_timeout_timer(k);
}

/* ---- public functions ---- */

static void apply_default_limits(struct kube_limits *l)
{
        if (l->max_in_flight == 0)
                l->max_in_flight = IN_FLIGHT_DEFAULT;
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
                return nullptr;
        (void)curl_uv_free(k->cu);
        (void)curl_uv_free(k->separate_cu);
        (void)creds_free(k->creds);
        kube_transport_fini(&k->transport);
        kube_conf_fini(&k->conf);
        free(k);
        return nullptr;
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
        CLEANUP(kube_discardp) struct kube *k = xcalloc(1, sizeof(*k));
        int r;

        uv_once(&once, global_init);
        TAILQ_INIT(&k->waiting);
        TAILQ_INIT(&k->waiting_streams);
        TAILQ_INIT(&k->running);
        TAILQ_INIT(&k->awaiting_token);
        TAILQ_INIT(&k->ended);
        TAILQ_INIT(&k->waiters);
        closer_init(&k->closer, destroy, k);
        k->loop = loop;
        k->reg = reg;
        if (limits)
                k->limits = *limits;
        apply_default_limits(&k->limits);
        if (conf->exec && !conf->token && !conf->cert_data)
                return err_set(e, -ENOTSUP,
                        "%s: exec credential plugins are only supported by kubectl metallb: use a token, a token file or a client certificate",
                        conf->exec_kubeconfig);
        kube_conf_copy(&k->conf, conf);
        metrics_init(k);
        r = creds_new(&k->creds, loop, &k->conf, on_creds_checked, k, e);
        if (r == 0)
                r = kube_transport_init(&k->transport, &k->conf, k->creds, &k->limits, e);
        if (r < 0)
                return r;
        r = curl_uv_new(&k->cu, loop, on_transfer_done, k);
        if (r == 0)
                r = curl_uv_new(&k->separate_cu, loop, on_transfer_done, k);
        if (r < 0)
                return err_set(e, r, "cannot initialize libcurl");
        curl_uv_start(k->cu);
        curl_uv_start(k->separate_cu);
        curl_uv_reset(k->separate_cu); /* Frees its memory and descriptors until a request needs them. */
        creds_start(k->creds);
        (void)uv_timer_init(loop, &k->dispatch_timer); /* Cannot fail. */
        (void)uv_timer_init(loop, &k->timeout_timer);
        k->dispatch_timer.data = k->timeout_timer.data = k;
        *ret = TAKE(k);
        return 0;
}

void kube_close(struct kube *k, void (*closed)(void *ctx), void *ctx)
{
        struct kube_request *r;

        if (!closer_begin(&k->closer, closed, ctx))
                return;
        /* The loop may poll before it runs the dispatch timer, so a transfer can still receive data or end. */
        TAILQ_FOREACH (r, &k->running, link)
                r->cancelled = true;
        schedule_dispatch(k);
}

void kube_trim_idle_handles(struct kube *k)
{
        kube_transport_trim_idle(&k->transport);
}

void kube_set_read_batching(struct kube *k, bool enable)
{
        curl_uv_set_read_batching(k->cu, enable ? READ_BATCH_MS : 0);
}

const char *kube_server(const struct kube *k)
{
        return k->conf.server;
}

const char *kube_proxy_note(const struct kube *k)
{
        return k->transport.proxy_note;
}

bool kube_reachable(const struct kube *k)
{
        return k->reachable;
}

bool kube_has_authorized_stream(const struct kube *k)
{
        const struct kube_request *r;

        TAILQ_FOREACH (r, &k->running, link)
                if (r->deadline_ms == UINT64_MAX) /* Only a stream with a 2xx response has no deadline. */
                        return true;
        return false;
}

void kube_wait_reachable(struct kube *k, struct kube_waiter *w)
{
        if (k->reachable || w->is_waiting || k->closer.closing)
                return;
        w->is_waiting = true;
        TAILQ_INSERT_TAIL(&k->waiters, w, link);
}

void kube_cancel_wait(struct kube *k, struct kube_waiter *w)
{
        if (w->is_waiting)
                TAILQ_REMOVE(&k->waiters, w, link);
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

        assert(!call->stream || call->on_data);
        /* Nothing would detect that the stream is dead. */
        assert(!call->stream || !call->separate_connection);
        if (k->closer.closing)
                return -ECANCELED;
        if (!call->stream && k->n_waiting >= k->limits.max_queued)
                return -ENOBUFS;
        r = kube_request_new(k, call);
        enter_state(r, KUBE_REQUEST_WAITING);
        if (ret)
                *ret = r;
        return 0;
}

void kube_cancel(struct kube_request *r)
{
        r->cancelled = true;
        if (r->state == KUBE_REQUEST_WAITING || r->state == KUBE_REQUEST_AWAITING_TOKEN)
                set_state(r, KUBE_REQUEST_ENDED);
        else
                /* The caller may be inside a curl callback, so leave the removal from curl to
                 * on_dispatch(). */
                schedule_dispatch(r->k);
}
