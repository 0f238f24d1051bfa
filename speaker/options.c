/* SPDX-License-Identifier: Apache-2.0 */
/* The speaker's flag table, and validation of the flag values. Pure: no I/O, clock or logging. */
#include "speaker/options.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/progflags.h"
#include "speaker/layer2/net/frame_limit.h"

constexpr int REFRESH_MAX_S = 86400;

static const struct flag_def defs[] = {
        PROGFLAGS(struct speaker_options, " on 127.0.0.1"),
        FLAG_STRING("node-name", struct speaker_options, node_name, "", "METALLB_NODE_NAME",
                "Name of the Node on which this speaker runs. Required."),
        FLAG_STRING("pod-name", struct speaker_options, pod_name, "", "METALLB_POD_NAME",
                "Name of this speaker's Pod, which owns the status objects that the speaker writes."),
        FLAG_STRING("lb-class", struct speaker_options, lb_class, "", nullptr,
                "Announce only Services with this spec.loadBalancerClass. Empty means Services without a "
                "class."),
        FLAG_BOOL("ignore-exclude-lb", struct speaker_options, ignore_exclude_lb, nullptr, nullptr,
                "Also announce from nodes with the label "
                "node.kubernetes.io/exclude-from-external-load-balancers."),
        FLAG_STRING("exclude-file", struct speaker_options, exclude_file, "/etc/metallb/excludel2.yaml",
                nullptr,
                "YAML file whose list announcedInterfacesToExclude has patterns of interfaces to ignore. "
                "If the file is missing, none is ignored. If it is not readable, the default list "
                "applies."),
        FLAG_INT("refresh-interval", struct speaker_options, refresh_s, "30", nullptr, 0, REFRESH_MAX_S,
                "Seconds between periodic gratuitous ARP or neighbor advertisements for each IP. 0 "
                "disables them."),
        FLAG_INT("gratuitous-arp-interval", struct speaker_options, legacy_refresh_s, "0", nullptr, 0,
                INT_MAX,
                "MetalLB's name for --refresh-interval, which it overrides unless it is 0. At most one "
                "day."),
        FLAG_INT("announce-rate", struct speaker_options, announce_rate, "0", nullptr, 0, FRAME_LIMIT_MAX,
                "Maximum number of ARP and NDP frames per second, not counting replies, for switches "
                "that limit ARP. 5 to 1000, or 0 for no limit."),
        FLAG_INT("api-hold-ms", struct speaker_options, api_grace_ms, "1000", nullptr, 0, 60000,
                "Milliseconds for which a deleted Node or L2Advertisement, or a Service's last endpoint, "
                "still applies."),
        FLAG_STRING("announced-file", struct speaker_options, state_file, "/var/lib/metallb/announced",
                nullptr,
                "State file with the announced IPs, for a restart without the API server. Empty disables "
                "it."),
        FLAG_INT("failback-delay", struct speaker_options, failback_s, "30", nullptr, 0, 3600,
                "Seconds that a new or recovered node waits before it takes IPs from other nodes. 0 "
                "disables the delay. With never, the node takes no IP back."),
        FLAG_INT("failover-time-ms", struct speaker_options, failover_ms, "800", nullptr, 50, 30000,
                "Milliseconds that a node must be silent before another node takes over its IPs. 50 to "
                "30000."),
        FLAG_INT("restart-grace", struct speaker_options, restart_grace_s, "60", nullptr, 0, 3600,
                "Seconds for which IPs stay on a node while Kubernetes replaces its speaker. 0 moves them "
                "at once."),
        FLAG_STRING("forwarding-check", struct speaker_options, forwarding_check, "act", nullptr,
                "What to do if a node stops forwarding traffic for an IP: act (move the IP), warn or off."),
        FLAG_BOOL("report-dead-nodes", struct speaker_options, report_dead_nodes, nullptr, nullptr,
                "Probe other nodes and report those that stop answering, for the controller's "
                "--mark-dead-pods."),
        FLAG_BOOL("spread-groups", struct speaker_options, spread_groups, "true", nullptr,
                "Announce the Services of a metallb.io/spread-group from different nodes. If false on any speaker, all speakers ignore the annotation."),
        FLAG_STRING("conflict-policy", struct speaker_options, conflict_policy, "defend", nullptr,
                "What to do if another host claims an IP that the cluster has used: defend (announce it again), "
                "yield (stop announcing) or warn. If another host already has an IP at its first use, only warn "
                "announces it, which takes traffic from that host."),
        FLAG_STRING("conflict-probe", struct speaker_options, conflict_probe, "quick", nullptr,
                "How to probe for an IP address conflict before an IP is first announced: quick, full "
                "(RFC 5227) or off."),
        FLAG_STRING("require-subnet", struct speaker_options, require_subnet, "auto", nullptr,
                "With auto, prefer nodes that have an address in the IP's subnet. With off, ignore "
                "subnets."),
        FLAG_INT("self-test-interval", struct speaker_options, selftest_s, "60", nullptr, 0, 86400,
                "Seconds between probes that check whether only the elected node answers for an IP. 0 "
                "disables them. The speaker then warns about its kernel's ARP replies only for an IP on "
                "kube-ipvs0. Use 0 if the probes fail although clients are served."),
        FLAG_BOOL("bgp", struct speaker_options, bgp, "true", nullptr,
                "Announce Services to BGPPeers. If false, the speaker reads no BGP resource. METALLB_BGP_TYPE "
                "selects the MetalLB mode whose defaults apply: native, frr or frr-k8s."),
        FLAG_BOOL("bgp-graceful-restart", struct speaker_options, bgp_graceful_restart, "true", nullptr,
                "Ask routers to keep this node's routes while its speaker restarts. Applies to "
                "BGPPeers that do not set enableGracefulRestart."),
        FLAG_INT("bgp-restart-time", struct speaker_options, bgp_restart_s, "15", nullptr, 1, 4095,
                "Seconds for which routers keep this node's routes while its speaker restarts. 1 to 4095. A "
                "BGPPeer with enableGracefulRestart gets at least 120."),
        FLAG_BOOL("bgp-protect-rollout", struct speaker_options, bgp_protect_rollout, "true", nullptr,
                "During a rolling update, stay unready while this node lacks BGP routes, so that the other nodes "
                "keep theirs."),
        FLAG_STRING("ml-bindaddr", struct speaker_options, ml_bind_addr, "", "METALLB_ML_BIND_ADDR",
                "IP address on which memberlist listens. With 0.0.0.0, the speaker advertises "
                "METALLB_HOST."),
        FLAG_STRING("ml-bindport", struct speaker_options, ml_bind_port, "", "METALLB_ML_BIND_PORT",
                "UDP and TCP port of memberlist. Empty means 7946."),
        FLAG_STRING("ml-labels", struct speaker_options, ml_labels, "", "METALLB_ML_LABELS",
                "Label selector of the speaker Pods that form the memberlist cluster."),
        FLAG_STRING("ml-secret-key-path", struct speaker_options, ml_secret_key_path, "",
                "METALLB_ML_SECRET_KEY_PATH",
                "Directory with the file secretkey, which encrypts memberlist traffic."),
        FLAG_INT("ml-key-delay", struct speaker_options, ml_key_delay_s, "180", nullptr, 0, 86400,
                "Seconds for which a new memberlist key is accepted but not used for sending, so that "
                "all nodes get it first."),
        FLAG_BOOL("ml-wan-config", struct speaker_options, ml_wan, nullptr, nullptr,
                "Use memberlist's timings for wide-area networks."),
        FLAG_IGNORED("bgp-debounce-timeout", false),
        FLAG_IGNORED("frrk8s-namespace", false),
        FLAG_IGNORED("frrk8s-secret-passthrough", true),
        FLAG_IGNORED("host", false),
        FLAG_IGNORED("enable-l2-service-status", true),
};

const struct flag_set speaker_flags = { .defs = defs, .n_defs = ARRAY_LEN(defs) };

/* Replaces each "never" that is a value of --failback-delay with "0", so that the flag can be parsed as an
 * integer. Returns true if the last value of the flag was "never". */
static bool replace_never(int argc, char **argv)
{
        static char zero[] = "0", flag_with_zero[] = "--failback-delay=0";
        bool never = false;

        for (int i = 1; i < argc; i++) {
                const char *name = argv[i] + strspn(argv[i], "-");

                if (name == argv[i] || name > argv[i] + 2)
                        continue;
                if (strcmp(name, "failback-delay") == 0 && i + 1 < argc) {
                        never = strcmp(argv[++i], "never") == 0;
                        argv[i] = never ? zero : argv[i];
                } else if (strncmp(name, "failback-delay=", strlen("failback-delay=")) == 0) {
                        never = strcmp(name, "failback-delay=never") == 0;
                        argv[i] = never ? flag_with_zero : argv[i];
                }
        }
        return never;
}

int speaker_options_parse(struct speaker_options *ret, struct flags_result *ret_found, int argc,
        char *const *argv, char *(*env)(const char *name), struct err *e)
{
        const struct flag_set set = { .defs = defs, .n_defs = ARRAY_LEN(defs), .env = env };
        struct speaker_options o = {};
        const char *bgp = env ? env("METALLB_BGP_TYPE") : nullptr,
                   *host = env ? env("METALLB_HOST") : nullptr;
        struct flags_result found;
        CLEANUP(freep) char **args = xcalloc((size_t)argc + 1, sizeof(*args));
        bool never;
        int r;

        memcpy(args, argv, (size_t)argc * sizeof(*args));
        never = replace_never(argc, args);
        r = progflags_parse(&found, &o, &set, argc, args, e);
        if (r < 0)
                return r;
        o.no_failback = never && o.failback_s == 0; /* The parser ignores flags after "--". */
        o.bgp_type = bgp ? bgp : "";
        o.host = host ? host : "";
        if (o.legacy_refresh_s > 0)
                o.refresh_s = o.legacy_refresh_s < REFRESH_MAX_S ? o.legacy_refresh_s : REFRESH_MAX_S;
        *ret = o;
        *ret_found = found;
        return 0;
}

uint32_t speaker_options_failback_ms(const struct speaker_options *o)
{
        return o->no_failback ? FAILOVER_NO_FAILBACK : (uint32_t)o->failback_s * 1000;
}

enum failover_forwarding_mode speaker_options_forwarding(const struct speaker_options *o)
{
        if (strcmp(o->forwarding_check, "off") == 0)
                return FAILOVER_FORWARDING_OFF;
        return strcmp(o->forwarding_check, "warn") == 0 ? FAILOVER_FORWARDING_WARN : FAILOVER_FORWARDING_ACT;
}

int speaker_options_memberlist_addrs(
        struct ip *ret_bind, struct ip *ret_advertise, const struct speaker_options *o, struct err *e)
{
        static const uint8_t any[16];
        struct ip bind, advertise;

        if (ip_parse(&bind, o->ml_bind_addr) < 0)
                return err_set(
                        e, -EINVAL, "--ml-bindaddr must be an IP address, not \"%.60s\"", o->ml_bind_addr);
        advertise = bind;
        if (memcmp(bind.b, any, sizeof(any)) == 0) {
                if (ip_parse(&advertise, o->host) < 0)
                        return err_set(e, -EINVAL,
                                "--ml-bindaddr=%s needs the node's address in METALLB_HOST, which is \"%.60s\"",
                                o->ml_bind_addr, o->host);
                bind.family = advertise.family;
        }
        *ret_bind = bind;
        *ret_advertise = advertise;
        return 0;
}

static int check_choice(const char *flag, const char *value, const char *const *choices, struct err *e)
{
        for (size_t i = 0; choices[i]; i++)
                if (strcmp(value, choices[i]) == 0)
                        return 0;
        return err_set(e, -EINVAL, "--%s must be %s%s%s%s%s, not \"%.40s\"", flag, choices[0],
                choices[2] ? ", " : " or ", choices[1], choices[2] ? " or " : "",
                choices[2] ? choices[2] : "", value);
}

static int check_choices(const struct speaker_options *o, struct err *e)
{
        static const char *const policies[] = { "defend", "yield", "warn", nullptr },
                                 *const probes[] = { "quick", "full", "off", nullptr },
                                 *const subnets[] = { "auto", "off", nullptr },
                                 *const checks[] = { "act", "warn", "off", nullptr };
        int r = check_choice("conflict-policy", o->conflict_policy, policies, e);

        if (r == 0)
                r = check_choice("conflict-probe", o->conflict_probe, probes, e);
        if (r == 0)
                r = check_choice("require-subnet", o->require_subnet, subnets, e);
        if (r == 0)
                r = check_choice("forwarding-check", o->forwarding_check, checks, e);
        return r;
}

int speaker_options_check(const struct speaker_options *o, struct err *e)
{
        const char *port = o->ml_bind_port;

        if (o->node_name[0] == '\0')
                return err_set(e, -EINVAL, "--node-name or METALLB_NODE_NAME is required");
        if (strspn(port, "0123456789") != strlen(port) || strlen(port) > 5 ||
                strtol(port, nullptr, 10) > 65535)
                return err_set(e, -EINVAL, "--ml-bindport must be a port number, not \"%.40s\"", port);
        if (o->announce_rate > 0 && o->announce_rate < FRAME_LIMIT_MIN)
                return err_set(e, -EINVAL,
                        "--announce-rate=%d is too low; use at least %d, or 0 for no limit", o->announce_rate,
                        FRAME_LIMIT_MIN);
        return check_choices(o, e);
}
