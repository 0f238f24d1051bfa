/* SPDX-License-Identifier: Apache-2.0 */
/* speaker - the speaker's entry point: starts the components, connects their callbacks and shuts them down.
 *
 * Layer 2 starts first, so that an invalid interface exclusion file aborts the startup. The API client, the
 * telemetry server and the control loop follow. Only this file knows which announcers there are.
 *
 * On SIGTERM the announcers leave. Next, pending Kubernetes events are written. Then all components close
 * concurrently, and the API client closes last. No libuv handle may remain open after that. A second signal exits
 * the process immediately. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/http/telemetry.h"
#include "common/runtime/log.h"
#include "common/runtime/memtrim.h"
#include "common/runtime/signals.h"
#include "speaker/bgp/control/announcer.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/layer2.h"
#include "speaker/options.h"

constexpr int MAX_OPEN_FILES = 65536;
constexpr int MMAP_THRESHOLD_BYTES = 128 << 10;
constexpr int LEAVE_TIMEOUT_MS = 4000; /* Longest wait for the announcers to leave. */
/* Longest wait for pending Kubernetes events to be written, counted from the signal. */
constexpr int EVENT_FLUSH_TIMEOUT_MS = 4000;
constexpr int DRAIN_POLL_MS = 10;

struct speaker {
        struct speaker_options opt;
        struct kube_conf kube_conf;
        struct tlsopt tls;
        struct layer2 *layer2;
        struct bgp_announcer *bgp; /* Stays idle with --bgp=false. */
        uv_timer_t leave_timer;
        struct memtrim trim;
        bool leaving; /* The first signal has arrived. */
        bool left; /* The handover has finished or timed out, or was not needed. */
        uint64_t leaving_ms; /* When the first signal arrived. */
        uv_loop_t loop;
        struct signals signals;
        struct metrics *metrics;
        struct kube *kube;
        struct telemetry *telemetry;
        struct control *control;
        unsigned n_open; /* Number of components that are still closing. */
        bool closing;
};

/* ---- shutdown ---- */

static void on_kube_closed(void *ctx)
{
        struct speaker *s = ctx;

        s->kube = nullptr;
        signals_close(&s->signals);
        uv_close((uv_handle_t *)&s->leave_timer, nullptr);
        memtrim_close(&s->trim);
}

static void on_child_closed(void *ctx)
{
        struct speaker *s = ctx;

        assert(s->closing && s->n_open > 0);
        if (--s->n_open > 0)
                return;
        if (s->kube)
                kube_close(s->kube, on_kube_closed, s);
        else
                on_kube_closed(s);
}

static void close_all(struct speaker *s)
{
        if (s->closing)
                return;
        s->closing = true;
        s->n_open = 2u + (s->telemetry ? 1 : 0) + (s->control ? 1 : 0);
        if (s->control)
                control_close(TAKE(s->control), on_child_closed, s);
        layer2_close(s->layer2, on_child_closed, s);
        if (s->telemetry)
                telemetry_close(TAKE(s->telemetry), on_child_closed, s);
        on_child_closed(s);
}

static void on_leave_timer(uv_timer_t *t);

/* Called at shutdown, after this node has stopped announcing. Waits for pending Kubernetes events to be
 * written, then closes all components. */
static void drain_events(struct speaker *s)
{
        s->left = true;
        if (s->control && !control_events_flushed(s->control) &&
                uv_now(&s->loop) < s->leaving_ms + EVENT_FLUSH_TIMEOUT_MS)
                (void)uv_timer_start(&s->leave_timer, on_leave_timer, DRAIN_POLL_MS, 0);
        else
                close_all(s);
}

static void on_leave_timer(uv_timer_t *t)
{
        struct speaker *s = container_of(t, struct speaker, leave_timer);

        if (!s->left)
                log_warn("the other speakers did not confirm the shutdown in time, exiting anyway");
        drain_events(s);
}

static void on_left(void *ctx)
{
        drain_events(ctx);
}

static void on_stop(void *ctx, int number)
{
        struct speaker *s = ctx;

        if (s->closing || s->leaving) {
                log_error("received a second signal, exiting immediately", F_INT("signal", number));
                _exit(1);
        }
        log_info("starting shutdown", F_INT("signal", number));
        s->leaving = true;
        s->leaving_ms = uv_now(&s->loop);
        assert(s->control); /* After a failed startup, `closing` is set. */
        /* Starting the timer fails only for a closing handle. */
        (void)uv_timer_start(&s->leave_timer, on_leave_timer, LEAVE_TIMEOUT_MS, 0);
        kube_set_read_batching(s->kube, false); /* Batching would delay the response. */
        control_leave(s->control, on_left, s);
}

/* ---- callbacks that connect the components ---- */

static bool is_alive(void *ctx, struct buf *why)
{
        const struct speaker *s = ctx;

        return layer2_is_alive(s->layer2, why) && bgp_announcer_is_alive(s->bgp, why);
}

static bool is_ready(void *ctx, struct buf *why)
{
        struct speaker *s = ctx;

        if (s->closing || !s->control) {
                buf_adds(why, s->closing ? "ending" : "starting");
                return false;
        }
        return control_is_ready(s->control, why);
}

/* ---- startup ---- */

static int open_telemetry(struct speaker *s, struct err *e)
{
        const struct telemetry_conf conf = { .health_address = "127.0.0.1",
                .health_port = s->opt.health_port,
                .metrics_port = s->opt.port,
                .metrics_plain = s->opt.metrics_plain,
                .cert_dir = s->opt.metrics_cert_dir,
                .tls = &s->tls,
                .is_alive = is_alive,
                .is_ready = is_ready,
                .ctx = s,
                .send = s->opt.metrics_plain ? nullptr : telemetry_kube_send,
                .send_ctx = s->kube,
                .reg = s->metrics };

        return telemetry_new(&s->telemetry, &s->loop, &conf, e);
}

static int open_control(struct speaker *s)
{
        struct control_announcer announcers[CONTROL_ANNOUNCERS_MAX];
        struct control_conf conf = { .kube = s->kube,
                .reg = s->metrics,
                .ns = s->opt.ns,
                .node = s->opt.node_name,
                .pod = s->opt.pod_name,
                .lb_class = s->opt.lb_class,
                .ignore_exclude = s->opt.ignore_exclude_lb,
                .pod_labels = s->opt.ml_labels,
                .grace_ms = (uint32_t)s->opt.api_grace_ms,
                .announcers = announcers };

        /* BGP comes first, so that its UPDATEs do not wait for the elections of the same batch. */
        if (s->opt.bgp)
                announcers[conf.n_announcers++] = bgp_announcer_interface(s->bgp);
        announcers[conf.n_announcers++] = layer2_announcer(s->layer2);
        return control_new(&s->control, &conf);
}

static void on_trim(void *ctx)
{
        struct speaker *s = ctx;

        if (s->kube)
                kube_trim_idle_handles(s->kube);
}

static int open_all(struct speaker *s, struct err *e)
{
        int r = signals_start(&s->signals, &s->loop, on_stop, s);

        (void)uv_timer_init(&s->loop, &s->leave_timer); /* Never fails. */
        memtrim_start(&s->trim, &s->loop, on_trim, s);
        if (r == 0)
                r = layer2_start(s->layer2, &s->loop, s->metrics, e);
        if (r == 0)
                r = kube_new(&s->kube, &s->loop, &s->kube_conf, nullptr, s->metrics, e);
        if (r == 0) {
                kube_set_read_batching(s->kube, true);
                r = open_telemetry(s, e);
        }
        if (r == 0)
                r = open_control(s);
        return r;
}

static int run(struct speaker *s)
{
        struct err e = {};
        int r = uv_loop_init(&s->loop), closed;

        if (r < 0) {
                log_error("cannot start", F_ERR(r));
                return 1;
        }
        s->metrics = metrics_new();
        r = open_all(s, &e);
        if (r < 0) {
                log_error("cannot start", F_STR("error", e.text[0] != '\0' ? e.text : err_name(r)));
                close_all(s);
        }
        (void)uv_run(&s->loop, UV_RUN_DEFAULT); /* Returns when every handle is closed. */
        closed = uv_loop_close(&s->loop);
        assert(closed == 0);
        return r < 0 ? 1 : 0;
}

static int configure(struct speaker *s)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct err e = { .whole = &message };
        int r = log_set_level(s->opt.log_level);

        if (r < 0) {
                log_error("--log-level must be all, debug, info, warn, error or none",
                        F_STR("log-level", s->opt.log_level));
                return r;
        }
        log_info("MetalLB speaker starting version " VERSION, F_STR("version", VERSION),
                F_STR("implementation", "metallb-c"), F_STR("node", s->opt.node_name));
        r = speaker_options_check(&s->opt, &e);
        if (r == 0)
                r = tlsopt_parse(
                        &s->tls, s->opt.tls_min_version, s->opt.tls_cipher_suites, s->opt.tls_curves, &e);
        if (r == 0)
                r = kube_conf_load(&s->kube_conf, s->opt.kubeconfig, nullptr, &e);
        if (r == 0 && s->opt.ns[0] == '\0' && s->kube_conf.ns)
                s->opt.ns = s->kube_conf.ns;
        if (r == 0 && s->opt.ns[0] == '\0')
                r = err_set(&e, -EINVAL,
                        "cannot determine the namespace outside a Pod; set --namespace or METALLB_NAMESPACE");
        if (r == 0)
                r = layer2_new(&s->layer2, &s->opt, &e);
        if (r < 0)
                log_error("cannot start", F_STR("error", err_message(&e)));
        return r;
}

static void log_ignored_settings(const struct speaker *s, const struct flags_result *found)
{
        if (s->tls.skipped)
                log_warn("ignoring TLS settings that this OpenSSL version does not support",
                        F_STR("skipped", s->tls.skipped));
        if (found->ignored[0] != '\0')
                log_warn(
                        "ignoring settings that have no effect in metallb-c", F_STR("flags", found->ignored));
}

/* An unknown mode is no reason to stop layer 2. */
static enum bgp_mode configured_bgp_mode(const struct speaker_options *opt)
{
        enum bgp_mode mode = BGP_MODE_NATIVE;

        if (bgp_mode_parse(&mode, opt->bgp_type) < 0)
                log_warn("METALLB_BGP_TYPE must be native, frr or frr-k8s; using native",
                        F_STR("METALLB_BGP_TYPE", opt->bgp_type));
        return mode;
}

/* Raises the limit on open files. Each interface needs two packet sockets with two descriptors each, so the
 * common limit of 1,024 is quickly reached. */
static void raise_open_file_limit(void)
{
        struct rlimit l;

        if (getrlimit(RLIMIT_NOFILE, &l) < 0 || l.rlim_cur >= MAX_OPEN_FILES)
                return;
        l.rlim_cur = MIN(l.rlim_max, (rlim_t)MAX_OPEN_FILES);
        (void)setrlimit(RLIMIT_NOFILE, &l); /* On failure the previous limit stays in effect. */
}

static int usage(const char *error)
{
        CLEANUP(buf_fini) struct buf text = {};

        if (error)
                (void)fprintf(stderr, "%s\n", error);
        flags_usage(&text, &speaker_flags, "speaker");
        (void)fputs(buf_str(&text), stderr);
        return error ? 2 : 0;
}

int main(int argc, char **argv)
{
        static struct speaker s;
        struct flags_result found;
        struct err e = {};
        int status;

        alloc_init(log_fatal);
        if (speaker_options_parse(&s.opt, &found, argc, argv, getenv, &e) < 0)
                return usage(e.text);
        if (found.help)
                return usage(nullptr);
        (void)signal(SIGPIPE, SIG_IGN);
        raise_open_file_limit();
        (void)mallopt(M_ARENA_MAX, 2); /* One malloc arena for each of the two busy threads. */
        /* Desired sets and tables for thousands of VIPs are allocated and freed often. Serve each from its
         * own mapping, so that freeing returns the memory to the kernel. */
        (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
        if (configure(&s) < 0)
                return 1;
        log_ignored_settings(&s, &found);
        s.bgp = bgp_announcer_new(&(struct bgp_options){ .mode = configured_bgp_mode(&s.opt),
                .graceful_restart = s.opt.bgp_graceful_restart,
                .restart_time_s = (uint16_t)s.opt.bgp_restart_s,
                .protects_rollout = s.opt.bgp_protect_rollout });
        status = run(&s);
        (void)bgp_announcer_free(s.bgp);
        (void)metrics_free(s.metrics);
        (void)layer2_free(s.layer2);
        tlsopt_fini(&s.tls);
        kube_conf_fini(&s.kube_conf);
        log_info("done", F_INT("code", status));
        return status;
}
