/* SPDX-License-Identifier: Apache-2.0 */
/* Entry point of the controller: creates its components, connects them and shuts them down.
 *
 * A term is the period in which this process is the leader. The manager and the ConfigurationState exist only
 * during a term.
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
#include "common/http/telemetry.h"
#include "common/kube/ownpod.h"
#include "common/runtime/log.h"
#include "common/runtime/memtrim.h"
#include "common/runtime/signals.h"
#include "controller/leader/elector.h"
#include "controller/leader/lock.h"
#include "controller/manager.h"
#include "controller/options.h"
#include "controller/tasks/bgp_unsupported.h"
#include "controller/tasks/memberlist_secret.h"
#include "controller/tasks/other_controllers.h"
#include "controller/webhook/server.h"

#define DRAIN_MS   2000 /* Shutdown: time allowed for writes in flight. */
#define RELEASE_MS 1600 /* Shutdown: time allowed for releasing the Lease, after the writes. */
#define EVENTS_MS  5000 /* Shutdown: time allowed for flushing events, counted from the first signal. */
#define DRAIN_STEP 10
/* Delay before checking for unsupported BGP objects and other controllers, so that the main work starts
 * first. */
#define INERT_MS 5000
#define IN_POD   "/var/run/secrets/kubernetes.io/serviceaccount"

struct controller {
        struct options opt;
        struct kube_conf kube_conf;
        struct tlsopt tls;
        char identity[256];
        uv_loop_t loop;
        struct signals stop;
        struct memtrim trim;
        uv_timer_t timer; /* Polls during shutdown, and retries a term that failed to start. */
        uint64_t ending_ms, release_until_ms;
        struct metrics *metrics;
        struct kube *kube;
        struct events *events;
        struct telemetry *telemetry;
        struct secret *secret;
        struct ownpod *ownpod;
        struct leader *leader;
        struct confstate *confstate;
        struct reconcile *reconcile;
        struct inert *inert;
        struct beside *beside;
        struct webhook *webhook;
        char dns[512]; /* DNS name of the webhook Service. */
        char uid[64]; /* UID of the controller's Pod; "" while unknown. */
        unsigned term_open; /* Number of components of the term that are still closing. */
        unsigned n_open; /* Number of other components that are still closing at shutdown. */
        bool ending, releasing, released, closing;
};

static void term_begin(struct controller *c);
static void close_all(struct controller *c);

/* ---- leader terms ---- */

static void on_term_closed(void *ctx)
{
        struct controller *c = ctx;

        if (--c->term_open > 0)
                return;
        /* The caches of the term were most of the heap, so return that memory to the system. */
        (void)malloc_trim(0);
        if (c->closing)
                close_all(c);
        else if (c->leader && leader_is_leading(c->leader))
                term_begin(c);
}

static void term_end(struct controller *c)
{
        c->term_open += c->reconcile ? 1 : 0;
        c->term_open += c->confstate ? 1 : 0;
        c->term_open += c->inert ? 1 : 0;
        c->term_open += c->beside ? 1 : 0;
        if (c->reconcile)
                reconcile_close(TAKE(c->reconcile), on_term_closed, c);
        if (c->confstate)
                confstate_close(TAKE(c->confstate), on_term_closed, c);
        if (c->inert)
                inert_close(TAKE(c->inert), on_term_closed, c);
        if (c->beside)
                beside_close(TAKE(c->beside), on_term_closed, c);
}

static bool may_write(void *ctx, unsigned for_ms)
{
        const struct controller *c = ctx;

        return leader_may_write(c->leader, for_ms);
}

static void on_timer(uv_timer_t *t);

static int confstate_begin(struct controller *c)
{
        const struct confstate_conf conf = {
                .kube = c->kube, .ns = c->opt.ns, .skips_validation = c->opt.webhook_mode == WEBHOOK_ONLY
        };
        int r = confstate_new(&c->confstate, &c->loop, &conf);

        if (r == 0 && c->uid[0] != '\0')
                confstate_set_owner(c->confstate, c->opt.pod_name, c->uid);
        /* Record in the ConfigurationState that the Lease decides leadership, for replicas that lack the
         * permission to use Leases. */
        if (r == 0 && c->leader && leader_has_lease(c->leader))
                confstate_annotate(c->confstate, LOCKS_ANNOTATION, LOCKS_BY_LEASE);
        return r;
}

static int beside_begin(struct controller *c)
{
        const struct beside_conf conf = { .kube = c->kube,
                .events = c->events,
                .reg = c->metrics,
                .ns = c->opt.ns,
                .pod = c->identity, /* In a Pod, the identity is the Pod's name. */
                .uid = c->uid,
                .first_ms = INERT_MS };

        return beside_new(&c->beside, &conf);
}

static void term_begin(struct controller *c)
{
        struct reconcile_conf conf = { .kube = c->kube,
                .events = c->events,
                .ns = c->opt.ns,
                .lb_class = c->opt.lb_class,
                .reuse_delay_ms = c->opt.reuse_delay_ms,
                .may_write = may_write,
                .ctx = c };
        int r;

        if (c->ending || c->reconcile || c->term_open > 0)
                return;
        r = uv_random(NULL, NULL, &conf.seed, sizeof(conf.seed), 0, NULL);
        if (r == 0)
                r = confstate_begin(c);
        conf.confstate = c->confstate;
        if (r == 0)
                r = reconcile_new(&c->reconcile, &conf);
        if (r == 0)
                r = inert_new(&c->inert, c->kube, c->events, c->opt.ns, INERT_MS);
        if (r == 0)
                r = beside_begin(c);
        if (r == 0)
                return;
        log_error("cannot begin to work, retrying", F_ERR(r));
        term_end(c);
        uv_timer_start(&c->timer, on_timer, 1000, 0);
}

static void on_lead(void *ctx, bool leading)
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
                return; /* The lookup keeps retrying. */
        (void)snprintf(c->uid, sizeof(c->uid), "%s", uid);
        if (c->confstate)
                confstate_set_owner(c->confstate, c->opt.pod_name, c->uid);
}

/* ---- readiness ---- */

static bool is_ready(void *ctx, struct buf *why)
{
        struct controller *c = ctx;

        if (c->ending) {
                buf_adds(why, "ending");
                return false;
        }
        if (c->webhook && !webhook_is_ready(c->webhook, why))
                return false;
        if (c->opt.webhook_mode == WEBHOOK_ONLY)
                return true;
        if (!leader_is_well(c->leader)) {
                buf_adds(why, "the API server does not answer");
                return false;
        }
        if (!leader_is_leading(c->leader)) {
                buf_adds(why, leader_words(c->leader));
                return strncmp(leader_words(c->leader), "standby", strlen("standby")) == 0;
        }
        if (!c->reconcile) {
                buf_adds(why, "beginning to lead");
                return false;
        }
        return reconcile_is_ready(c->reconcile, why);
}

/* ---- shutdown ---- */

static void on_kube_closed(void *ctx)
{
        struct controller *c = ctx;

        c->kube = NULL;
        uv_close((uv_handle_t *)&c->timer, NULL);
        memtrim_close(&c->trim);
        signals_close(&c->stop);
}

static void on_part_closed(void *ctx)
{
        struct controller *c = ctx;

        if (--c->n_open == 0)
                kube_close(c->kube, on_kube_closed, c);
}

/* Closes the remaining components, after the term has been closed. */
static void close_all(struct controller *c)
{
        c->n_open = 1;
        c->n_open += (c->telemetry ? 1 : 0) + (c->secret ? 1 : 0) + (c->ownpod ? 1 : 0) +
                (c->leader ? 1 : 0) + (c->events ? 1 : 0) + (c->webhook ? 1 : 0);
        if (c->telemetry)
                telemetry_close(TAKE(c->telemetry), on_part_closed, c);
        if (c->webhook)
                webhook_close(TAKE(c->webhook), on_part_closed, c);
        if (c->secret)
                secret_close(TAKE(c->secret), on_part_closed, c);
        if (c->ownpod)
                ownpod_close(TAKE(c->ownpod), on_part_closed, c);
        if (c->leader)
                leader_close(TAKE(c->leader), on_part_closed, c);
        if (c->events)
                events_close(TAKE(c->events), on_part_closed, c);
        on_part_closed(c);
}

static void close_begin(struct controller *c)
{
        if (c->closing)
                return;
        c->closing = true;
        uv_timer_stop(&c->timer);
        c->term_open++; /* Take an extra reference, so that shutdown also continues if no term is running. */
        term_end(c);
        on_term_closed(c);
}

static void drain(struct controller *c);

static void on_released(void *ctx)
{
        struct controller *c = ctx;

        c->released = true;
        if (!c->closing)
                drain(c);
}

/* Advances the shutdown. Returns true while it is worth waiting for writes in flight, the release of the
 * Lease, or queued events. */
static bool is_draining(struct controller *c)
{
        uint64_t now_ms = uv_now(&c->loop);

        if (c->reconcile && !reconcile_is_idle(c->reconcile) && now_ms < c->ending_ms + DRAIN_MS)
                return true;
        if (c->leader && !c->releasing) {
                c->releasing = true;
                c->release_until_ms = now_ms + RELEASE_MS;
                leader_release(c->leader, on_released, c);
        }
        if (c->leader && !c->released && now_ms < c->release_until_ms)
                return true;
        return c->events && !events_is_idle(c->events) && now_ms < c->ending_ms + EVENTS_MS;
}

static void drain(struct controller *c)
{
        if (is_draining(c))
                uv_timer_start(&c->timer, on_timer, DRAIN_STEP, 0);
        else
                close_begin(c);
}

static void on_timer(uv_timer_t *t)
{
        struct controller *c = container_of(t, struct controller, timer);

        if (c->ending)
                drain(c);
        else if (c->leader && leader_is_leading(c->leader))
                term_begin(c);
}

static void on_stop(void *ctx, int number)
{
        struct controller *c = ctx;

        if (c->ending) {
                log_error("second signal, ending at once", F_INT("signal", number));
                _exit(1);
        }
        log_info("ending: the writes that are on their way are waited for", F_INT("signal", number));
        c->ending = true;
        c->ending_ms = uv_now(&c->loop);
        if (c->reconcile)
                reconcile_stop(c->reconcile);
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
        memtrim_start(&c->trim, &c->loop, on_trim, c);
        return signals_start(&c->stop, &c->loop, on_stop, c);
}

/* Sets the identity for leader election. In a Pod it is the Pod's name, so that a restarted container resumes
 * leadership at once. Outside a Pod two processes may share a host, so the identity gets a unique suffix. */
static void make_identity(struct controller *c)
{
        char host[HOST_NAME_MAX + 1] = "controller";
        bool in_pod =
                c->kube_conf.token_file && strncmp(c->kube_conf.token_file, IN_POD, strlen(IN_POD)) == 0;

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
                .send = c->opt.metrics_plain ? NULL : telemetry_kube_send,
                .send_ctx = c->kube,
                .reg = c->metrics };

        return telemetry_new(&c->telemetry, &c->loop, &conf, e);
}

/* Gives the webhook access to the leader's informer caches. Returns NULL on a standby replica, whose webhook
 * lists objects on demand. */
static const struct informer *cache(void *ctx, enum admit_kind kind)
{
        const struct controller *c = ctx;
        const char *resource = kind == ADMIT_SERVICES ? "services"
                : kind == ADMIT_NAMESPACES            ? "namespaces"
                : kind == ADMIT_NODES                 ? "nodes"
                                                      : NULL;

        return c->reconcile && resource ? reconcile_cache(c->reconcile, resource) : NULL;
}

static int open_webhook(struct controller *c)
{
        const struct webhook_conf conf = { .kube = c->kube,
                .ns = c->opt.ns,
                .lb_class = c->opt.lb_class,
                .port = c->opt.webhook_port,
                .tls = &c->tls,
                .rotate = !c->opt.disable_cert_rotation,
                .cert_dir = c->opt.cert_dir,
                .secret = c->opt.webhook_secret,
                .dns = c->dns,
                .cert_life_s = (int64_t)(c->opt.cert_life_ms / 1000),
                .cache = cache,
                .ctx = c };

        (void)snprintf(c->dns, sizeof(c->dns), "%s.%s.svc", c->opt.cert_service_name, c->opt.ns);
        return webhook_new(&c->webhook, &conf);
}

static int open_parts(struct controller *c, struct err *e)
{
        /* The status writer alone has up to 16 requests in flight, and a Lease renewal must never queue
         * behind them. */
        const struct kube_limits limits = { .max_in_flight = 32 };
        struct leader_conf lead = {
                .ns = c->opt.ns, .identity = c->identity, .on_change = on_lead, .ctx = c
        };
        struct ownpod_conf own = { .ns = c->opt.ns, .pod = c->opt.pod_name, .on_uid = on_own_pod, .ctx = c };
        int r = kube_new(&c->kube, &c->loop, &c->kube_conf, &limits, c->metrics, e);

        if (r < 0)
                return r;
        lead.kube = own.kube = c->kube;
        r = open_telemetry(c, e);
        if (r == 0)
                r = events_new(&c->events, c->kube, "metallb-controller", c->identity, c->metrics);
        if (r == 0 && c->opt.ml_secret[0] != '\0') {
                const struct secret_conf conf = { .kube = c->kube,
                        .ns = c->opt.ns,
                        .name = c->opt.ml_secret,
                        .deployment = c->opt.deployment };

                r = secret_new(&c->secret, &conf);
        }
        if (r == 0 && c->opt.pod_name[0] != '\0')
                r = ownpod_new(&c->ownpod, &own);
        if (r == 0 && c->opt.webhook_mode != WEBHOOK_DISABLED)
                r = open_webhook(c);
        if (r == 0 && c->opt.webhook_mode == WEBHOOK_ONLY)
                r = confstate_begin(c);
        else if (r == 0)
                r = leader_new(&c->leader, &lead);
        return r;
}

static int run(struct controller *c)
{
        struct err e = { "" };
        int r = metrics_new(&c->metrics), closed;

        if (r == 0)
                r = uv_loop_init(&c->loop);
        if (r < 0) {
                log_error("cannot start", F_ERR(r));
                return 1;
        }
        r = signals_open(c);
        if (r == 0)
                r = open_parts(c, &e);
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
        struct err e = { "" };
        int r = log_set_level(c->opt.log_level);

        if (r < 0) {
                log_error("--log-level is all, debug, info, warn, error or none",
                        F_STR("log-level", c->opt.log_level));
                return r;
        }
        log_info("MetalLB controller starting version " VERSION, F_STR("version", VERSION),
                F_STR("implementation", "metallb-c"));
        r = options_check(&c->opt, &e);
        if (r == 0)
                r = tlsopt_parse(
                        &c->tls, c->opt.tls_min_version, c->opt.tls_cipher_suites, c->opt.tls_curves, &e);
        if (r == 0)
                r = kube_conf_load(&c->kube_conf, c->opt.kubeconfig, NULL, &e);
        if (r == 0 && c->opt.ns[0] == '\0' && c->kube_conf.ns)
                c->opt.ns = c->kube_conf.ns;
        if (r == 0 && c->opt.ns[0] == '\0')
                r = err_set(&e, -EINVAL,
                        "no namespace: not in a pod, and neither --namespace nor METALLB_NAMESPACE given");
        if (r < 0) {
                log_error("cannot start", F_STR("error", e.text));
                return r;
        }
        if (c->tls.skipped)
                log_warn("TLS settings unknown to this OpenSSL are left out",
                        F_STR("skipped", c->tls.skipped));
        make_identity(c);
        return 0;
}

static int usage(const char *words)
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;

        if (words)
                (void)fprintf(stderr, "%s\n", words);
        flags_usage(&text, &options_flags, "controller");
        (void)fputs(buf_str(&text), stderr);
        return words ? 2 : 0;
}

int main(int argc, char **argv)
{
        static struct controller c;
        struct flags_result found;
        struct err e = { "" };
        int status;

        if (argc > 1 && strcmp(argv[1], "explain") == 0)
                return cli_main("controller explain", argc - 1, argv + 1);
        if (options_parse(&c.opt, &found, argc, argv, getenv, &e) < 0)
                return usage(e.text);
        if (found.help)
                return usage(NULL);
        (void)signal(SIGPIPE, SIG_IGN);
        /* Only one thread is busy, so more malloc arenas would only retain memory. */
        (void)mallopt(M_ARENA_MAX, 1);
        if (configure(&c) < 0)
                return 1;
        if (found.ignored[0] != '\0' || getenv("METALLB_BGP_TYPE"))
                log_warn("settings that do nothing in this program", F_STR("flags", found.ignored),
                        F_STR("METALLB_BGP_TYPE", getenv("METALLB_BGP_TYPE")));
        status = run(&c);
        (void)metrics_free(c.metrics);
        tlsopt_fini(&c.tls);
        kube_conf_fini(&c.kube_conf);
        log_info("ended", F_INT("code", status));
        return status;
}
