/* SPDX-License-Identifier: Apache-2.0 */
/* Entry point of the controller: creates its components, connects them and shuts them down.
 *
 * A term is the period in which this process is the leader. The manager (manager.h) and the writer of the
 * controller's ConfigurationState exist only during a term.
 *
 * On SIGTERM the controller starts no new work, waits up to 2 s for writes in flight, releases the Lease,
 * flushes queued events (until 5 s after the signal) and closes all components. The event loop must then be
 * empty. A second signal exits immediately. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "common/base/alloc.h"
#include "common/http/telemetry.h"
#include "common/kube/ownpod.h"
#include "common/runtime/log.h"
#include "common/runtime/memtrim.h"
#include "common/runtime/signals.h"
#include "controller/deadnode/marker.h"
#include "controller/leader/elector.h"
#include "controller/manager.h"
#include "controller/options.h"
#include "controller/tasks/memberlist_secret.h"
#include "controller/tasks/other_controllers.h"
#include "controller/webhook/server.h"

constexpr int DRAIN_MS = 2000; /* Shutdown: time allowed for writes in flight. */
constexpr int LEASE_RELEASE_MS = 1600; /* Shutdown: time allowed for releasing the Lease, after the writes. */
/* Shutdown: time allowed for flushing events, counted from the first signal. */
constexpr int EVENT_FLUSH_MS = 5000;
constexpr int DRAIN_POLL_MS = 10;
/* Delay before checking for other controllers, so that the manager starts first. */
constexpr int BACKGROUND_CHECK_DELAY_MS = 5000;
#define SERVICE_ACCOUNT_DIR "/var/run/secrets/kubernetes.io/serviceaccount"

struct controller {
        struct controller_options opt;
        struct kube_conf kube_conf;
        struct tlsopt tls;
        char identity[256];
        uv_loop_t loop;
        struct signals signals;
        struct memtrim memtrim;
        uv_timer_t timer; /* Polls the progress of the shutdown, and retries a term that failed to start. */
        uint64_t shutdown_start_ms, release_until_ms;
        struct metrics *metrics;
        struct kube *kube;
        struct events *events;
        struct telemetry *telemetry;
        struct memberlist_secret *memberlist_secret;
        struct ownpod *ownpod;
        struct elector *elector;
        struct confstate *confstate;
        struct manager *manager;
        struct other_controllers *other_controllers;
        struct dead_marker *dead_marker;
        struct series *pods_marked;
        struct webhook_server *webhook;
        char webhook_dns_name[512]; /* DNS name of the webhook Service. */
        char pod_uid[64]; /* UID of the controller's Pod; "" while unknown. */
        unsigned n_term_closing; /* Number of components of the term that are still closing. */
        unsigned n_open; /* Number of components outside the term that are still closing at shutdown. */
        bool shutting_down, releasing_lease, lease_released, closing;
};

static void term_begin(struct controller *c);
static void close_all(struct controller *c);

/* ---- leader terms ---- */

static void on_term_closed(void *ctx)
{
        struct controller *c = ctx;

        assert(c->n_term_closing > 0);
        if (--c->n_term_closing > 0)
                return;
        /* The caches of the term were most of the heap, so return that memory to the system. */
        (void)malloc_trim(0);
        if (c->closing)
                close_all(c);
        else if (c->elector && elector_is_leading(c->elector))
                term_begin(c);
}

static void term_end(struct controller *c)
{
        c->n_term_closing += c->manager ? 1 : 0;
        c->n_term_closing += c->confstate ? 1 : 0;
        c->n_term_closing += c->other_controllers ? 1 : 0;
        c->n_term_closing += c->dead_marker ? 1 : 0;
        if (c->dead_marker)
                dead_marker_close(TAKE(c->dead_marker), on_term_closed, c);
        if (c->manager)
                manager_close(TAKE(c->manager), on_term_closed, c);
        if (c->confstate)
                confstate_close(TAKE(c->confstate), on_term_closed, c);
        if (c->other_controllers)
                other_controllers_close(TAKE(c->other_controllers), on_term_closed, c);
}

static bool may_write(void *ctx, unsigned for_ms)
{
        const struct controller *c = ctx;

        return elector_may_write(c->elector, for_ms);
}

/* Ends the term but keeps the Lease. on_term_closed() starts the next term, which claims the IPs in the
 * restored statuses before it assigns any. */
static void on_restore(void *ctx)
{
        term_end(ctx);
}

static void on_timer(uv_timer_t *t);

static int confstate_begin(struct controller *c)
{
        const struct confstate_conf conf = { .kube = c->kube,
                .ns = c->opt.ns,
                .skips_validation = c->opt.webhook_mode == CONTROLLER_WEBHOOK_ONLY };
        int r = confstate_new(&c->confstate, &c->loop, &conf);

        if (r == 0 && c->pod_uid[0] != '\0')
                confstate_set_owner(c->confstate, c->opt.pod_name, c->pod_uid);
        return r;
}

static void other_controllers_begin(struct controller *c)
{
        const struct other_controllers_conf conf = { .kube = c->kube,
                .events = c->events,
                .reg = c->metrics,
                .ns = c->opt.ns,
                .pod = c->identity, /* In a Pod, the identity is the Pod's name. */
                .uid = c->pod_uid,
                .initial_delay_ms = BACKGROUND_CHECK_DELAY_MS };

        c->other_controllers = other_controllers_new(&conf);
}

static const struct informer *get_manager_cache(void *ctx, const char *resource)
{
        const struct controller *c = ctx;

        return c->manager ? manager_cache(c->manager, resource) : nullptr;
}

static int dead_marker_begin(struct controller *c)
{
        const struct dead_marker_conf conf = { .kube = c->kube,
                .events = c->events,
                .marked = c->pods_marked,
                .ns = c->opt.ns,
                .lb_class = c->opt.lb_class,
                .cache = get_manager_cache,
                .may_write = may_write,
                .ctx = c };

        return dead_marker_new(&c->dead_marker, &conf);
}

static void term_begin(struct controller *c)
{
        struct manager_conf conf = { .kube = c->kube,
                .events = c->events,
                .ns = c->opt.ns,
                .lb_class = c->opt.lb_class,
                .reuse_delay_ms = c->opt.reuse_delay_ms,
                .skip_conflicts = !c->opt.keep_on_conflict,
                .omits_records = !c->opt.record_ips,
                .bgp_disabled = !c->opt.bgp,
                .speakers_disabled = !c->opt.speakers,
                .may_write = may_write,
                .on_restore = on_restore,
                .ctx = c };
        int r;

        if (c->shutting_down || c->manager || c->n_term_closing > 0)
                return;
        r = uv_random(nullptr, nullptr, &conf.seed, sizeof(conf.seed), 0, nullptr);
        if (r == 0)
                r = confstate_begin(c);
        conf.confstate = c->confstate;
        if (r == 0)
                r = manager_new(&c->manager, &conf);
        if (r == 0)
                other_controllers_begin(c);
        if (r == 0 && c->opt.mark_dead_pods)
                r = dead_marker_begin(c);
        if (r == 0)
                return;
        log_error("cannot start as the leader, retrying", F_ERR(r));
        term_end(c);
        uv_timer_start(&c->timer, on_timer, 1000, 0);
}

static void on_leadership_change(void *ctx, bool leading)
{
        struct controller *c = ctx;

        if (leading)
                term_begin(c);
        else
                term_end(c);
}

static void on_own_pod(void *ctx, const char *uid)
{
        struct controller *c = ctx;

        if (!uid)
                return; /* The lookup of this Pod's UID keeps retrying. */
        (void)snprintf(c->pod_uid, sizeof(c->pod_uid), "%s", uid);
        if (c->confstate)
                confstate_set_owner(c->confstate, c->opt.pod_name, c->pod_uid);
}

/* ---- readiness ---- */

static bool is_ready(void *ctx, struct buf *reason)
{
        struct controller *c = ctx;

        if (c->shutting_down) {
                buf_adds(reason, "shutting down");
                return false;
        }
        if (c->webhook && !webhook_server_is_ready(c->webhook, reason))
                return false;
        if (c->opt.webhook_mode == CONTROLLER_WEBHOOK_ONLY)
                return true;
        if (!elector_is_healthy(c->elector)) {
                buf_adds(reason, "the API server does not respond");
                return false;
        }
        if (!elector_is_leading(c->elector)) {
                buf_adds(reason, elector_status_text(c->elector));
                return elector_is_standby(c->elector);
        }
        if (!c->manager) {
                buf_adds(reason, "starting as the leader");
                return false;
        }
        return manager_is_ready(c->manager, reason);
}

/* ---- shutdown ---- */

static void on_kube_closed(void *ctx)
{
        struct controller *c = ctx;

        c->kube = nullptr;
        uv_close((uv_handle_t *)&c->timer, nullptr);
        memtrim_close(&c->memtrim);
        signals_close(&c->signals);
}

static void on_child_closed(void *ctx)
{
        struct controller *c = ctx;

        assert(c->n_open > 0);
        if (--c->n_open == 0)
                kube_close(c->kube, on_kube_closed, c);
}

/* Closes the remaining components, after the term has been closed. */
static void close_all(struct controller *c)
{
        assert(c->n_term_closing == 0 && !c->manager && c->n_open == 0);
        c->n_open = 1;
        c->n_open += (c->telemetry ? 1 : 0) + (c->memberlist_secret ? 1 : 0) + (c->ownpod ? 1 : 0) +
                (c->elector ? 1 : 0) + (c->events ? 1 : 0) + (c->webhook ? 1 : 0);
        if (c->telemetry)
                telemetry_close(TAKE(c->telemetry), on_child_closed, c);
        if (c->webhook)
                webhook_server_close(TAKE(c->webhook), on_child_closed, c);
        if (c->memberlist_secret)
                memberlist_secret_close(TAKE(c->memberlist_secret), on_child_closed, c);
        if (c->ownpod)
                ownpod_close(TAKE(c->ownpod), on_child_closed, c);
        if (c->elector)
                elector_close(TAKE(c->elector), on_child_closed, c);
        if (c->events)
                events_close(TAKE(c->events), on_child_closed, c);
        on_child_closed(c);
}

static void close_begin(struct controller *c)
{
        if (c->closing)
                return;
        c->closing = true;
        uv_timer_stop(&c->timer);
        /* Count one extra closing component, so that shutdown also continues if no term is running. */
        c->n_term_closing++;
        term_end(c);
        on_term_closed(c);
}

static void drain(struct controller *c);

static void on_lease_released(void *ctx)
{
        struct controller *c = ctx;

        c->lease_released = true;
        if (!c->closing)
                drain(c);
}

/* Advances the shutdown. Returns true while it is worth waiting for writes in flight, the release of the
 * Lease, or queued events. */
static bool is_draining(struct controller *c)
{
        uint64_t now_ms = uv_now(&c->loop);

        if (c->manager && !manager_is_idle(c->manager) && now_ms < c->shutdown_start_ms + DRAIN_MS)
                return true;
        if (c->elector && !c->releasing_lease) {
                c->releasing_lease = true;
                c->release_until_ms = now_ms + LEASE_RELEASE_MS;
                elector_release(c->elector, on_lease_released, c);
        }
        if (c->elector && !c->lease_released && now_ms < c->release_until_ms)
                return true;
        return c->events && !events_is_idle(c->events) && now_ms < c->shutdown_start_ms + EVENT_FLUSH_MS;
}

static void drain(struct controller *c)
{
        if (is_draining(c))
                uv_timer_start(&c->timer, on_timer, DRAIN_POLL_MS, 0);
        else
                close_begin(c);
}

static void on_timer(uv_timer_t *t)
{
        struct controller *c = container_of(t, struct controller, timer);

        if (c->shutting_down)
                drain(c);
        else if (c->elector && elector_is_leading(c->elector))
                term_begin(c);
}

static void on_signal(void *ctx, int number)
{
        struct controller *c = ctx;

        if (c->shutting_down) {
                log_error("received a second signal, exiting immediately", F_INT("signal", number));
                _exit(1);
        }
        log_info("shutting down: waiting for writes in progress", F_INT("signal", number));
        c->shutting_down = true;
        c->shutdown_start_ms = uv_now(&c->loop);
        if (c->manager)
                manager_stop(c->manager);
        if (c->events)
                events_flush(c->events);
        drain(c);
}

/* ---- startup ---- */

static void on_trim(void *ctx)
{
        struct controller *c = ctx;

        if (c->kube)
                kube_trim_idle_handles(c->kube);
}

static int signals_open(struct controller *c)
{
        (void)uv_timer_init(&c->loop, &c->timer); /* Cannot fail. */
        memtrim_start(&c->memtrim, &c->loop, on_trim, c);
        return signals_start(&c->signals, &c->loop, on_signal, c);
}

/* Sets the identity for leader election. In a Pod it is the Pod's name, so that a restarted container resumes
 * leadership at once. Outside a Pod two processes may share a host, so the identity gets a unique suffix. */
static void make_identity(struct controller *c)
{
        char host[HOST_NAME_MAX + 1] = "controller";
        bool in_pod = c->kube_conf.token_file &&
                strncmp(c->kube_conf.token_file, SERVICE_ACCOUNT_DIR, strlen(SERVICE_ACCOUNT_DIR)) == 0;

        (void)gethostname(host, sizeof(host) - 1); /* On failure the default name is kept. */
        if (c->opt.pod_name[0] != '\0')
                (void)snprintf(c->identity, sizeof(c->identity), "%s", c->opt.pod_name);
        else if (in_pod)
                (void)snprintf(c->identity, sizeof(c->identity), "%s", host);
        else
                (void)snprintf(c->identity, sizeof(c->identity), "%s_%ld_%08x", host, (long)getpid(),
                        (unsigned)uv_hrtime());
}

static int open_telemetry(struct controller *c, struct err *e)
{
        const struct telemetry_conf conf = { .health_port = c->opt.health_port,
                .metrics_port = c->opt.port,
                .metrics_plain = c->opt.metrics_plain,
                .cert_dir = c->opt.metrics_cert_dir,
                .tls = &c->tls,
                .is_ready = is_ready,
                .ctx = c,
                .send = c->opt.metrics_plain ? nullptr : telemetry_kube_send,
                .send_ctx = c->kube,
                .reg = c->metrics };

        return telemetry_new(&c->telemetry, &c->loop, &conf, e);
}

/* Gives the webhook access to the leader's informer caches. Returns nullptr on a standby replica, whose
 * webhook lists objects on demand. */
static const struct informer *get_cache(void *ctx, enum webhook_kind kind)
{
        const struct controller *c = ctx;

        if (!c->manager)
                return nullptr;
        switch (kind) {
        case WEBHOOK_SERVICES: return manager_cache(c->manager, "services");
        case WEBHOOK_NAMESPACES: return manager_cache(c->manager, "namespaces");
        case WEBHOOK_NODES: return manager_cache(c->manager, "nodes");
        default: return nullptr;
        }
}

static int open_webhook(struct controller *c)
{
        const struct webhook_server_conf conf = { .kube = c->kube,
                .ns = c->opt.ns,
                .lb_class = c->opt.lb_class,
                .speakers_disabled = !c->opt.speakers,
                .bgp_disabled = !c->opt.bgp,
                .port = c->opt.webhook_port,
                .tls = &c->tls,
                .rotate = !c->opt.disable_cert_rotation,
                .cert_dir = c->opt.cert_dir,
                .secret = c->opt.webhook_secret,
                .dns = c->webhook_dns_name,
                .cert_lifetime_s = (int64_t)(c->opt.cert_life_ms / 1000),
                .shared_informer = get_cache,
                .ctx = c };

        (void)snprintf(c->webhook_dns_name, sizeof(c->webhook_dns_name), "%s.%s.svc",
                c->opt.cert_service_name, c->opt.ns);
        return webhook_server_new(&c->webhook, &conf);
}

static int open_components(struct controller *c, struct err *e)
{
        /* The status writer (controller/status/writer.h) alone has up to 16 requests in flight. */
        const struct kube_limits limits = { .max_in_flight = 32 };
        struct elector_conf elector_conf = {
                .ns = c->opt.ns, .identity = c->identity, .on_change = on_leadership_change, .ctx = c
        };
        struct ownpod_conf ownpod_conf = {
                .ns = c->opt.ns, .pod = c->opt.pod_name, .on_uid = on_own_pod, .ctx = c
        };
        int r = kube_new(&c->kube, &c->loop, &c->kube_conf, &limits, c->metrics, e);

        if (r < 0)
                return r;
        elector_conf.kube = ownpod_conf.kube = c->kube;
        c->pods_marked = dead_marker_counter(c->metrics);
        r = open_telemetry(c, e);
        if (r < 0)
                return r;
        c->events = events_new(c->kube, "metallb-controller", c->identity, c->metrics);
        if (c->opt.ml_secret[0] != '\0') {
                const struct memberlist_secret_conf conf = { .kube = c->kube,
                        .ns = c->opt.ns,
                        .name = c->opt.ml_secret,
                        .deployment = c->opt.deployment };

                c->memberlist_secret = memberlist_secret_new(&conf);
        }
        if (c->opt.pod_name[0] != '\0')
                c->ownpod = ownpod_new(&ownpod_conf);
        if (c->opt.webhook_mode != CONTROLLER_WEBHOOK_DISABLED)
                r = open_webhook(c);
        if (r == 0 && c->opt.webhook_mode == CONTROLLER_WEBHOOK_ONLY)
                r = confstate_begin(c);
        else if (r == 0)
                r = elector_new(&c->elector, &elector_conf);
        return r;
}

static int run(struct controller *c)
{
        struct err e = {};
        int r = uv_loop_init(&c->loop), closed;

        c->metrics = metrics_new();
        if (r < 0) {
                log_error("cannot start", F_ERR(r));
                return 1;
        }
        r = signals_open(c);
        if (r == 0)
                r = open_components(c, &e);
        if (r < 0)
                log_error("cannot start", F_STR("error", e.text[0] != '\0' ? e.text : err_name(r)));
        if (r < 0 && c->kube)
                close_begin(c);
        else if (r < 0)
                on_kube_closed(c);
        (void)uv_run(&c->loop, UV_RUN_DEFAULT); /* Runs until all handles are closed. */
        closed = uv_loop_close(&c->loop);
        assert(closed == 0);
        return r < 0 ? 1 : 0;
}

static int configure(struct controller *c)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct err e = { .whole = &message };
        int r = log_set_level(c->opt.log_level);

        if (r < 0) {
                log_error("--log-level must be all, debug, info, warn, error or none",
                        F_STR("log-level", c->opt.log_level));
                return r;
        }
        log_info("MetalLB controller starting version " VERSION, F_STR("version", VERSION),
                F_STR("implementation", "metallb-c"));
        r = controller_options_check(&c->opt, &e);
        if (r == 0)
                r = tlsopt_parse(
                        &c->tls, c->opt.tls_min_version, c->opt.tls_cipher_suites, c->opt.tls_curves, &e);
        if (r == 0)
                r = kube_conf_load(&c->kube_conf, c->opt.kubeconfig, nullptr, &e);
        if (r == 0 && c->opt.ns[0] == '\0' && c->kube_conf.ns)
                c->opt.ns = c->kube_conf.ns;
        if (r == 0 && c->opt.ns[0] == '\0')
                r = err_set(&e, -EINVAL, "no namespace is configured: set --namespace or METALLB_NAMESPACE");
        if (r < 0) {
                log_error("cannot start", F_STR("error", err_message(&e)));
                return r;
        }
        if (c->tls.skipped)
                log_warn("ignoring TLS settings that this OpenSSL version does not support",
                        F_STR("skipped", c->tls.skipped));
        make_identity(c);
        return 0;
}

static int usage(const char *message)
{
        CLEANUP(buf_fini) struct buf text = {};

        if (message)
                (void)fprintf(stderr, "%s\n", message);
        flags_usage(&text, &controller_options_flags, "controller");
        (void)fputs(buf_str(&text), stderr);
        return message ? 2 : 0;
}

int main(int argc, char **argv)
{
        static struct controller c;
        struct flags_result found;
        struct err e = {};
        int status;

        alloc_init(log_fatal);
        if (argc > 1 && strcmp(argv[1], "explain") == 0)
                return cli_main_in_controller(argc - 1, argv + 1);
        if (controller_options_parse(&c.opt, &found, argc, argv, getenv, &e) < 0)
                return usage(e.text);
        if (found.help)
                return usage(nullptr);
        (void)signal(SIGPIPE, SIG_IGN);
        /* Only one thread is busy, so more malloc arenas would only retain memory. */
        (void)mallopt(M_ARENA_MAX, 1);
        if (configure(&c) < 0)
                return 1;
        if (found.ignored[0] != '\0')
                log_warn("ignoring settings that have no effect in metallb-c", F_STR("flags", found.ignored));
        status = run(&c);
        (void)metrics_free(c.metrics);
        tlsopt_fini(&c.tls);
        kube_conf_fini(&c.kube_conf);
        log_info("exited", F_INT("code", status));
        return status;
}
