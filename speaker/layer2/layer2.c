/* SPDX-License-Identifier: Apache-2.0 */
/* Implements layer2.h. */
#include "speaker/layer2/layer2.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/runtime/log.h"
#include "speaker/layer2/control/l2control.h"
#include "speaker/layer2/key_rotation.h"
#include "speaker/layer2/memberlist/config_files.h"
#include "speaker/layer2/net/packet_socket.h"
#include "speaker/layer2/restart_count.h"

#define NO_NET_RAW_MESSAGE \
        "no packet socket can be opened without the capability NET_RAW, so nothing is announced; " PACKET_SOCKET_NET_RAW_FIX

struct layer2 {
        const struct speaker_options *opt;
        bool use_memberlist;
        struct memberlist_conf memberlist;
        struct key_rotation key_rotation;
        struct dataplane *dataplane; /* nullptr unless the thread runs. */
        struct l2control *control;
};

/* ---- callbacks that connect the two threads ---- */

static void on_dataplane_event(void *ctx, const struct dataplane_event *ev)
{
        l2control_on_dataplane_event(((struct layer2 *)ctx)->control, ev);
}

static void on_synced(void *ctx)
{
        struct layer2 *s = ctx;

        dataplane_join(s->dataplane);
}

static void on_peers(void *ctx, const struct ip *ips, size_t n, size_t n_starting)
{
        struct layer2 *s = ctx;

        dataplane_set_peers(s->dataplane, ips, n, n_starting);
}

static void on_nodes(void *ctx, const struct node_macs_address *v, size_t n)
{
        struct layer2 *s = ctx;

        dataplane_set_nodes(s->dataplane, v, n);
}

static void on_api_checked(void *ctx, bool reachable)
{
        struct layer2 *s = ctx;

        dataplane_report_api(s->dataplane, reachable);
}

static void on_pod(void *ctx, const char *node, const struct failover_pod *pod)
{
        struct layer2 *s = ctx;

        dataplane_report_pod(s->dataplane, node, pod);
}

static void publish_desired(void *ctx, struct desired *d)
{
        struct layer2 *s = ctx;

        dataplane_publish(s->dataplane, d);
}

static void on_successor(void *ctx, bool is_expected)
{
        dataplane_leave(((struct layer2 *)ctx)->dataplane, is_expected);
}

/* ---- setup and teardown ---- */

/* Configures memberlist. As in MetalLB, memberlist is enabled only if both a bind address and Pod labels are
 * given. Otherwise this function logs, in MetalLB's words, that memberlist is disabled. */
static int configure_memberlist(struct layer2 *s, struct err *e)
{
        int r;

        s->use_memberlist = speaker_options_use_memberlist(s->opt);
        if (!s->use_memberlist) {
                log_info(
                        "not starting fast dead node detection (memberlist), need ml-bindaddr / ml-labels config",
                        F_STR("op", "startup"));
                log_info("when memberlist is disabled, the speaker pods must run on all nodes",
                        F_STR("op", "startup"));
                return 0;
        }
        s->memberlist = (struct memberlist_conf){ .name = s->opt->node_name,
                .port = (uint16_t)strtol(s->opt->ml_bind_port, nullptr, 10) };
        r = speaker_options_memberlist_addrs(&s->memberlist.bind, &s->memberlist.advertise, s->opt, e);
        if (r == 0)
                r = config_files_load_tuning(
                        &s->memberlist.tuning, s->opt->ml_wan, CONFIG_FILES_TUNING_PATH, e);
        if (r > 0)
                log_info("loading memberlist config from file", F_STR("op", "startup"),
                        F_STR("path", CONFIG_FILES_TUNING_PATH));
        if (r >= 0)
                r = config_files_load_key(&s->memberlist.keys, s->opt->ml_secret_key_path, e);
        if (r == 0 && s->memberlist.keys.n == 0)
                log_warn("no ml-secret-key set, memberlist traffic will not be encrypted",
                        F_STR("op", "startup"));
        return r;
}

int layer2_new(struct layer2 **ret, const struct speaker_options *opt, struct err *e)
{
        struct layer2 *s = xcalloc(1, sizeof(*s));
        int r;

        s->opt = opt;
        r = configure_memberlist(s, e);
        if (r < 0) {
                (void)layer2_free(s);
                return r;
        }
        *ret = s;
        return 0;
}

struct layer2 *layer2_free(struct layer2 *s)
{
        if (!s)
                return nullptr;
        (void)l2control_free(s->control);
        keyring_wipe(&s->memberlist.keys);
        free(s);
        return nullptr;
}

/* Records this start and returns the failback delay that applies to it: the time for which this node leaves
 * its VIPs with other nodes. The delay grows when the speaker restarts repeatedly. */
static uint32_t initial_failback_ms(const struct layer2 *s)
{
        uint32_t configured_ms = speaker_options_failback_ms(s->opt), ms;
        unsigned starts;

        if (!s->use_memberlist || configured_ms == 0 || configured_ms == FAILOVER_NO_FAILBACK)
                return configured_ms;
        starts = restart_count_record(s->opt->state_file, (uint64_t)time(nullptr));
        ms = restart_count_delay(starts, configured_ms);
        if (ms > configured_ms)
                log_warn(
                        "the speaker restarted repeatedly, so this node waits longer before it takes its IPs back",
                        F_STR("event", "failbackDelayed"), F_UINT("starts", starts),
                        F_UINT("seconds", ms / 1000));
        return ms;
}

static enum failover_policy conflict_policy(const char *name)
{
        if (strcmp(name, "yield") == 0)
                return FAILOVER_POLICY_YIELD;
        return strcmp(name, "warn") == 0 ? FAILOVER_POLICY_WARN : FAILOVER_POLICY_DEFEND;
}

static int open_dataplane(struct layer2 *s, uv_loop_t *loop, struct metrics *reg, struct err *e)
{
        const bool full = strcmp(s->opt->conflict_probe, "full") == 0;
        const struct dataplane_conf conf = { .exclude_file = s->opt->exclude_file,
                .refresh_ms = s->opt->refresh_s > 0 ? (uint32_t)s->opt->refresh_s * 1000 : UINT32_MAX,
                .announce_rate = (uint32_t)s->opt->announce_rate,
                .reg = reg,
                .node = s->opt->node_name,
                .gossip = s->use_memberlist ? &s->memberlist : nullptr,
                .require_subnet = strcmp(s->opt->require_subnet, "off") != 0,
                .spread_groups = s->opt->spread_groups,
                .policy = conflict_policy(s->opt->conflict_policy),
                .probes = strcmp(s->opt->conflict_probe, "off") == 0 ? 0 : FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = full ? FAILOVER_RFC5227_GAP_MS : FAILOVER_PROBE_GAP_MS,
                .failback_ms = speaker_options_failback_ms(s->opt),
                .initial_failback_ms = initial_failback_ms(s),
                .failover_ms = (uint32_t)s->opt->failover_ms,
                .restart_grace_ms = (uint32_t)s->opt->restart_grace_s * 1000,
                .forwarding = speaker_options_forwarding(s->opt),
                .selftest_ms = (uint32_t)s->opt->selftest_s * 1000,
                .on_event = on_dataplane_event,
                .ctx = s };

        s->memberlist.reg = reg;
        return dataplane_new(&s->dataplane, loop, &conf, e);
}

int layer2_start(struct layer2 *s, uv_loop_t *loop, struct metrics *reg, struct err *e)
{
        /* This is checked at startup, because the problem would otherwise only show with the first VIP. */
        const bool lacks_net_raw = packet_socket_is_forbidden();
        const struct speaker_options *opt = s->opt;
        int r;

        if (lacks_net_raw)
                log_error(NO_NET_RAW_MESSAGE, F_STR("op", "startup"));
        s->control =
                l2control_new(&(struct l2control_conf){ .probes = strcmp(opt->conflict_probe, "off") != 0,
                        .any_subnet = strcmp(opt->require_subnet, "off") == 0,
                        .forwarding = speaker_options_forwarding(opt),
                        .is_selftest_off = opt->selftest_s == 0,
                        .report_dead_nodes = opt->report_dead_nodes,
                        .failover_ms = (uint32_t)opt->failover_ms,
                        .memberlist_port = s->memberlist.port,
                        .state_file_path = opt->state_file,
                        .unusable = lacks_net_raw ? NO_NET_RAW_MESSAGE : nullptr,
                        .use_memberlist = s->use_memberlist,
                        .ml_labels = opt->ml_labels,
                        .memberlist_family = s->memberlist.bind.family,
                        .awaits_successor = opt->restart_grace_s > 0,
                        .publish = publish_desired,
                        .on_synced = on_synced,
                        .on_peers = on_peers,
                        .on_nodes = on_nodes,
                        .on_api_checked = on_api_checked,
                        .on_pod = on_pod,
                        .on_successor = on_successor,
                        .ctx = s });
        r = open_dataplane(s, loop, reg, e);
        if (r < 0 || s->memberlist.keys.n == 0)
                return r;
        return key_rotation_start(&s->key_rotation, loop,
                &(struct key_rotation_conf){ .dir = opt->ml_secret_key_path,
                        .keys = &s->memberlist.keys,
                        .dataplane = s->dataplane,
                        .delay_ms = (uint64_t)opt->ml_key_delay_s * 1000 });
}

struct control_announcer layer2_announcer(const struct layer2 *s)
{
        return l2control_announcer(s->control);
}

bool layer2_is_alive(const struct layer2 *s, struct buf *why)
{
        if (!s->dataplane || dataplane_is_alive(s->dataplane))
                return true;
        buf_adds(why, "the thread that answers ARP and NDP requests has stalled");
        return false;
}

void layer2_close(struct layer2 *s, void (*closed)(void *ctx), void *ctx)
{
        key_rotation_close(&s->key_rotation);
        if (s->dataplane)
                dataplane_close(TAKE(s->dataplane), closed, ctx);
        else
                closed(ctx);
}
