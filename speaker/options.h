/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - the speaker's command-line flags and environment variables: the options of MetalLB 0.14 to 0.16,
 * plus a few that only metallb-c has. Pure: no I/O, clock or logging. */
#include "common/base/flags.h"
#include "common/base/ip.h"
#include "speaker/layer2/failover/failover.h"

struct speaker_options { /* The strings point into argv and the environment, and are never nullptr. */
        /* Options shared with MetalLB. */
        int port; /* Metrics port; 0 disables metrics. */
        int health_port; /* Health endpoint port on 127.0.0.1; 0 disables the endpoint. */
        const char *ns; /* Namespace; "" means the namespace of the service account or the kubeconfig. */
        const char *node_name, *pod_name;
        const char *log_level;
        const char *lb_class;
        bool ignore_exclude_lb;
        const char *ml_bind_addr, *ml_bind_port, *ml_labels, *ml_secret_key_path;
        bool ml_wan;
        const char *tls_min_version, *tls_cipher_suites, *tls_curves;
        const char *metrics_cert_dir;
        const char *kubeconfig;
        const char *bgp_type; /* METALLB_BGP_TYPE; "" means native. */
        const char *host; /* METALLB_HOST: the node's IP address. */
        /* Options that only metallb-c has. */
        bool metrics_plain; /* --metrics-plain-http */
        const char *exclude_file;
        int refresh_s; /* Seconds between periodic announcements; 0 means announce only on changes. */
        /* --gratuitous-arp-interval, MetalLB's name for refresh_s. Overrides refresh_s unless 0. */
        int legacy_refresh_s;
        int announce_rate; /* Limit on announcements and probes per second; 0 means no limit. */
        int api_grace_ms; /* Grace period for deleted objects; see l2view_conf.grace_ms. */
        /* Path of the warm start file (layer2/control/warm_start.h); "" disables the file. */
        const char *state_file;
        int ml_key_delay_s; /* Seconds between receiving a new memberlist key and encrypting with that key. */
        int selftest_s; /* Self-test interval in seconds; 0 disables the self-test. */
        /* Failback delay in seconds (see failover_conf); 0 fails back at once, as MetalLB does. */
        int failback_s;
        bool spread_groups;
        bool bgp, bgp_graceful_restart, bgp_protect_rollout;
        int bgp_restart_s;
        bool no_failback; /* --failback-delay=never; failback_s is then 0. */
        int failover_ms; /* --failover-time-ms */
        int restart_grace_s; /* --restart-grace; 0 hands VIPs over when the speaker stops. */
        bool report_dead_nodes;
        const char *forwarding_check; /* "act", "warn" or "off" */
        const char *conflict_policy; /* "defend", "yield" or "warn" */
        const char *conflict_probe; /* "quick", "full" or "off" */
        const char *require_subnet; /* "auto" or "off" */
};

extern const struct flag_set speaker_flags;

/* Parses flags and environment variables. Returns 0, or -EINVAL with a message in @e; the caller then prints
 * the message and the usage text, and exits with status 2. */
int speaker_options_parse(struct speaker_options *ret, struct flags_result *ret_found, int argc,
        char *const *argv, char *(*env)(const char *name), struct err *e) MUST_CHECK;
/* True if memberlist is enabled. As in MetalLB, that requires both a bind address and Pod labels. */
static inline bool speaker_options_use_memberlist(const struct speaker_options *o)
{
        return o->ml_bind_addr[0] != '\0' && o->ml_labels[0] != '\0';
}
/* Returns the configured failback delay in milliseconds, or FAILOVER_NO_FAILBACK. */
uint32_t speaker_options_failback_ms(const struct speaker_options *o);
/* Returns the value of --forwarding-check. Requires that speaker_options_check() has succeeded. */
enum failover_forwarding_mode speaker_options_forwarding(const struct speaker_options *o);
/* Returns the address that memberlist listens on and the address that memberlist advertises to other members.
 * With a wildcard bind address, the node's address (METALLB_HOST) is advertised. Returns 0, or -EINVAL with a
 * message in @e. */
int speaker_options_memberlist_addrs(struct ip *ret_bind, struct ip *ret_advertise,
        const struct speaker_options *o, struct err *e) MUST_CHECK;
/* Rejects values that the flag parser accepts but the speaker cannot use. Returns 0, or -EINVAL with a
 * message in @e; the caller then logs the message and exits with status 1. */
int speaker_options_check(const struct speaker_options *o, struct err *e) MUST_CHECK;
