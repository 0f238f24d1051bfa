/* SPDX-License-Identifier: Apache-2.0 */
/* speaker - the speaker's entry point: starts the components, connects their callbacks and shuts them down.
 *
 * The dataplane thread starts first, so that an invalid interface exclusion file aborts the startup. The API
 * client, the telemetry server and the control loop follow.
 *
 * On SIGTERM, if memberlist is enabled, the speaker first reads its own Pod. If the Pod is being deleted, the
 * dataplane thread asks other nodes to answer for its VIPs (the IP addresses that this node announces) until the
 * next speaker runs. Otherwise it hands the VIPs over. Next, pending Kubernetes events are written. Then all
 * components close concurrently, and the API client closes last. No libuv handle may remain open after that. A
 * second signal exits the process immediately. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/http/telemetry.h"
#include "common/runtime/log.h"
#include "common/runtime/memtrim.h"
#include "common/runtime/signals.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/key_rotation.h"
#include "speaker/layer2/memberlist/config_files.h"
#include "speaker/layer2/net/packet_socket.h"
#include "speaker/layer2/restart_count.h"
#include "speaker/options.h"

#define MAX_OPEN_FILES       65536
#define MMAP_THRESHOLD_BYTES (128 << 10)
#define LEAVE_TIMEOUT_MS     4000 /* Longest wait for the dataplane thread to finish the handover at shutdown. */
/* Longest wait for pending Kubernetes events to be written, counted from the signal. */
#define EVENT_FLUSH_TIMEOUT_MS 4000
#define DRAIN_POLL_MS          10
#define NO_NET_RAW_MESSAGE \
        "no packet socket can be opened without the capability NET_RAW, so nothing is announced; " PACKET_SOCKET_NET_RAW_FIX

struct speaker {
        struct speaker_options opt;
        struct kube_conf kube_conf;
        struct tlsopt tls;
        /* Stays empty, which means that every Node counts as alive. Used when memberlist is disabled. */
        struct members members;
        bool use_memberlist;
        struct memberlist_conf memberlist;
        struct key_rotation key_rotation;
        uv_timer_t leave_timer;
        struct memtrim trim;
        bool leaving; /* The first signal has arrived. */
        bool left; /* The handover has finished or timed out, or was not needed. */
        uint64_t leaving_ms; /* When the first signal arrived. */
        uv_loop_t loop;
        struct signals signals;
        struct metrics *metrics;
        struct dataplane *dataplane;
        struct kube *kube;
        struct telemetry *telemetry;
        struct control *control;
        unsigned n_open; /* Number of components that are still closing. */
        bool closing;
        /* Packet sockets are not permitted. Checked at startup, because the problem would otherwise only show
         * with the first VIP. */
        bool lacks_net_raw;
};

/* ---- shutdown ---- */

static void on_kube_closed(void *ctx)
{
        struct speaker *s = ctx;

        s->kube = NULL;
        signals_close(&s->signals);
        uv_close((uv_handle_t *)&s->leave_timer, NULL);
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
        key_rotation_close(&s->key_rotation);
        s->n_open = 1u + (s->dataplane ? 1 : 0) + (s->telemetry ? 1 : 0) + (s->control ? 1 : 0);
        if (s->control)
                control_close(TAKE(s->control), on_child_closed, s);
        if (s->dataplane)
                dataplane_close(TAKE(s->dataplane), on_child_closed, s);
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

static void on_left(struct speaker *s)
{
        log_info("this speaker has stopped answering ARP and NDP requests", F_STR("op", "shutdown"));
        drain_events(s);
}

static void on_own_pod(void *ctx, bool deleted)
{
        struct speaker *s = ctx;

        log_info("notifying the other speakers of the shutdown", F_STR("op", "shutdown"),
                F_BOOL("podDeleted", deleted));
        dataplane_leave(s->dataplane, deleted);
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
        assert(s->control && s->dataplane); /* After a failed startup, `closing` is set. */
        if (!s->use_memberlist) {
                control_flush_events(s->control);
                drain_events(s);
                return;
        }
        /* Starting the timer fails only for a closing handle. */
        (void)uv_timer_start(&s->leave_timer, on_leave_timer, LEAVE_TIMEOUT_MS, 0);
        kube_set_read_batching(s->kube, false); /* Batching would delay the response. */
        if (s->opt.restart_grace_s > 0)
                control_read_own_pod(s->control);
        else
                on_own_pod(s, false); /* The VIPs are handed over in any case. */
        control_flush_events(
                s->control); /* This comes last, so that the read does not queue behind events. */
}

/* ---- callbacks that connect the components ---- */

static void on_dataplane_event(void *ctx, const struct dataplane_event *ev)
{
        struct speaker *s = ctx;

        if (ev->type == DATAPLANE_LEFT && s->leaving)
                on_left(s);
        else if (s->control)
                control_on_dataplane_event(s->control, ev);
}

static void on_synced(void *ctx)
{
        struct speaker *s = ctx;

        if (s->dataplane)
                dataplane_join(s->dataplane);
}

static void on_peers(void *ctx, const struct ip *ips, size_t n, size_t n_starting)
{
        struct speaker *s = ctx;

        if (s->dataplane && dataplane_set_peers(s->dataplane, ips, n, n_starting) < 0)
                log_error("out of memory for the addresses of other speakers");
}

static int on_nodes(void *ctx, const struct node_macs_address *v, size_t n)
{
        struct speaker *s = ctx;

        return s->dataplane ? dataplane_set_nodes(s->dataplane, v, n) : 0;
}

static void on_api_checked(void *ctx, bool reachable)
{
        struct speaker *s = ctx;

        if (s->dataplane)
                dataplane_report_api(s->dataplane, reachable);
}

static void on_pod(void *ctx, const char *node, const struct failover_pod *pod)
{
        struct speaker *s = ctx;

        if (s->dataplane)
                dataplane_report_pod(s->dataplane, node, pod);
}

static void publish_desired(void *ctx, struct desired *d)
{
        struct speaker *s = ctx;

        if (s->dataplane)
                dataplane_publish(s->dataplane, d);
        else
                desired_free(d);
}

static bool is_alive(void *ctx, struct buf *why)
{
        const struct speaker *s = ctx;

        if (!s->dataplane || dataplane_is_alive(s->dataplane))
                return true;
        buf_adds(why, "the thread that answers ARP and NDP requests has stalled");
        return false;
}

static bool is_ready(void *ctx, struct buf *why)
{
        struct speaker *s = ctx;

        if (s->closing || !s->control) {
                buf_adds(why, s->closing ? "ending" : "starting");
                return false;
        }
        if (s->lacks_net_raw) {
                buf_adds(why, NO_NET_RAW_MESSAGE);
                return false;
        }
        return control_is_ready(s->control, why);
}

/* ---- startup ---- */

/* Records this start and returns the failback delay that applies to it: the time for which this node leaves
 * its VIPs with other nodes. The delay grows when the speaker restarts repeatedly. */
static uint32_t initial_failback_ms(const struct speaker *s)
{
        uint32_t configured_ms = speaker_options_failback_ms(&s->opt), ms;
        unsigned starts;

        if (!s->use_memberlist || configured_ms == 0 || configured_ms == FAILOVER_NO_FAILBACK)
                return configured_ms;
        starts = restart_count_record(s->opt.state_file, (uint64_t)time(NULL));
        ms = restart_count_delay(starts, configured_ms);
        if (ms > configured_ms)
                log_warn(
                        "the speaker restarted repeatedly, so this node waits longer before it takes its IPs back",
                        F_STR("event", "failbackDelayed"), F_UINT("starts", starts),
                        F_UINT("seconds", ms / 1000));
        return ms;
}

static int open_dataplane(struct speaker *s, struct err *e)
{
        const bool full = strcmp(s->opt.conflict_probe, "full") == 0;
        const struct dataplane_conf conf = { .exclude_file = s->opt.exclude_file,
                .refresh_ms = s->opt.refresh_s > 0 ? (uint32_t)s->opt.refresh_s * 1000 : UINT32_MAX,
                .announce_rate = (uint32_t)s->opt.announce_rate,
                .reg = s->metrics,
                .node = s->opt.node_name,
                .gossip = s->use_memberlist ? &s->memberlist : NULL,
                .require_subnet = strcmp(s->opt.require_subnet, "off") != 0,
                .spread_groups = s->opt.spread_groups,
                .policy = strcmp(s->opt.conflict_policy, "yield") == 0 ? FAILOVER_POLICY_YIELD
                        : strcmp(s->opt.conflict_policy, "warn") == 0  ? FAILOVER_POLICY_WARN
                                                                       : FAILOVER_POLICY_DEFEND,
                .probes = strcmp(s->opt.conflict_probe, "off") == 0 ? 0 : FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = full ? FAILOVER_RFC5227_GAP_MS : FAILOVER_PROBE_GAP_MS,
                .failback_ms = speaker_options_failback_ms(&s->opt),
                .initial_failback_ms = initial_failback_ms(s),
                .failover_ms = (uint32_t)s->opt.failover_ms,
                .restart_grace_ms = (uint32_t)s->opt.restart_grace_s * 1000,
                .forwarding = speaker_options_forwarding(&s->opt),
                .selftest_ms = (uint32_t)s->opt.selftest_s * 1000,
                .on_event = on_dataplane_event,
                .ctx = s };

        s->memberlist.reg = s->metrics;
        return dataplane_new(&s->dataplane, &s->loop, &conf, e);
}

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
                .send = s->opt.metrics_plain ? NULL : telemetry_kube_send,
                .send_ctx = s->kube,
                .reg = s->metrics };

        return telemetry_new(&s->telemetry, &s->loop, &conf, e);
}

static int open_control(struct speaker *s)
{
        const struct control_conf conf = { .kube = s->kube,
                .reg = s->metrics,
                .ns = s->opt.ns,
                .node = s->opt.node_name,
                .pod = s->opt.pod_name,
                .lb_class = s->opt.lb_class,
                .ignore_exclude = s->opt.ignore_exclude_lb,
                .probes = strcmp(s->opt.conflict_probe, "off") != 0,
                .any_subnet = strcmp(s->opt.require_subnet, "off") == 0,
                .forwarding = speaker_options_forwarding(&s->opt),
                .report_dead_nodes = s->opt.report_dead_nodes,
                .failover_ms = (uint32_t)s->opt.failover_ms,
                .memberlist_port = s->memberlist.port,
                .grace_ms = (uint32_t)s->opt.api_grace_ms,
                .state_file_path = s->opt.state_file,
                .members = &s->members,
                .use_memberlist = s->use_memberlist,
                .ml_labels = s->opt.ml_labels,
                .memberlist_family = s->memberlist.bind.family,
                .on_peers = on_peers,
                .on_nodes = on_nodes,
                .on_synced = on_synced,
                .on_api_checked = on_api_checked,
                .on_pod = on_pod,
                .on_own_pod = on_own_pod,
                .publish = publish_desired,
                .ctx = s };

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
                r = open_dataplane(s, e);
        if (r == 0)
                r = kube_new(&s->kube, &s->loop, &s->kube_conf, NULL, s->metrics, e);
        if (r == 0) {
                kube_set_read_batching(s->kube, true);
                r = open_telemetry(s, e);
        }
        if (r == 0)
                r = open_control(s);
        if (r == 0 && s->memberlist.keys.n > 0)
                r = key_rotation_start(&s->key_rotation, &s->loop,
                        &(struct key_rotation_conf){ .dir = s->opt.ml_secret_key_path,
                                .keys = &s->memberlist.keys,
                                .dataplane = s->dataplane,
                                .delay_ms = (uint64_t)s->opt.ml_key_delay_s * 1000 });
        return r;
}

/* Configures memberlist. As in MetalLB, memberlist is enabled only if both a bind address and Pod labels are
 * given. Otherwise this function logs, in MetalLB's words, that memberlist is disabled. */
static int configure_memberlist(struct speaker *s, struct err *e)
{
        int r;

        s->use_memberlist = speaker_options_use_memberlist(&s->opt);
        if (!s->use_memberlist) {
                log_info(
                        "not starting fast dead node detection (memberlist), need ml-bindaddr / ml-labels config",
                        F_STR("op", "startup"));
                log_info("when memberlist is disabled, the speaker pods must run on all nodes",
                        F_STR("op", "startup"));
                return 0;
        }
        s->memberlist = (struct memberlist_conf){ .name = s->opt.node_name,
                .port = (uint16_t)strtol(s->opt.ml_bind_port, NULL, 10) };
        r = speaker_options_memberlist_addrs(&s->memberlist.bind, &s->memberlist.advertise, &s->opt, e);
        if (r == 0)
                r = config_files_load_tuning(
                        &s->memberlist.tuning, s->opt.ml_wan, CONFIG_FILES_TUNING_PATH, e);
        if (r > 0)
                log_info("loading memberlist config from file", F_STR("op", "startup"),
                        F_STR("path", CONFIG_FILES_TUNING_PATH));
        if (r >= 0)
                r = config_files_load_key(&s->memberlist.keys, s->opt.ml_secret_key_path, e);
        if (r == 0 && s->memberlist.keys.n == 0)
                log_warn("no ml-secret-key set, memberlist traffic will not be encrypted",
                        F_STR("op", "startup"));
        return r;
}

static int run(struct speaker *s)
{
        struct err e = { "" };
        int r = metrics_new(&s->metrics), closed;

        if (r == 0)
                r = uv_loop_init(&s->loop);
        if (r < 0) {
                log_error("cannot start", F_ERR(r));
                return 1;
        }
        s->lacks_net_raw = packet_socket_is_forbidden();
        if (s->lacks_net_raw)
                log_error(NO_NET_RAW_MESSAGE, F_STR("op", "startup"));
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
        struct err e = { "" };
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
                r = kube_conf_load(&s->kube_conf, s->opt.kubeconfig, NULL, &e);
        if (r == 0 && s->opt.ns[0] == '\0' && s->kube_conf.ns)
                s->opt.ns = s->kube_conf.ns;
        if (r == 0 && s->opt.ns[0] == '\0')
                r = err_set(&e, -EINVAL,
                        "cannot determine the namespace outside a Pod; set --namespace or METALLB_NAMESPACE");
        if (r == 0)
                r = configure_memberlist(s, &e);
        if (r < 0)
                log_error("cannot start", F_STR("error", e.text));
        return r;
}

static void log_ignored_settings(const struct speaker *s, const struct flags_result *found)
{
        if (s->tls.skipped)
                log_warn("ignoring TLS settings that this OpenSSL version does not support",
                        F_STR("skipped", s->tls.skipped));
        if (found->ignored[0] != '\0' || s->opt.bgp_type[0] != '\0')
                log_warn("ignoring settings that have no effect in metallb-c", F_STR("flags", found->ignored),
                        F_STR("METALLB_BGP_TYPE", s->opt.bgp_type));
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
        CLEANUP(buf_fini) struct buf text = BUF_INIT;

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
        struct err e = { "" };
        int status;

        alloc_init(log_fatal);
        if (speaker_options_parse(&s.opt, &found, argc, argv, getenv, &e) < 0)
                return usage(e.text);
        if (found.help)
                return usage(NULL);
        (void)signal(SIGPIPE, SIG_IGN);
        raise_open_file_limit();
        (void)mallopt(M_ARENA_MAX, 2); /* One malloc arena for each of the two busy threads. */
        /* Desired sets and tables for thousands of VIPs are allocated and freed often. Serve each from its
         * own mapping, so that freeing returns the memory to the kernel. */
        (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
        if (configure(&s) < 0)
                return 1;
        log_ignored_settings(&s, &found);
        status = run(&s);
        (void)metrics_free(s.metrics);
        keyring_wipe(&s.memberlist.keys);
        tlsopt_fini(&s.tls);
        kube_conf_fini(&s.kube_conf);
        log_info("done", F_INT("code", status));
        return status;
}
