/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - the controller's command-line flags and environment variables: those of MetalLB 0.14 to 0.16,
 * plus a few additions. Pure: no I/O, clock or logging. */
#include "common/base/flags.h"

enum controller_webhook_mode {
        CONTROLLER_WEBHOOK_ENABLED,
        CONTROLLER_WEBHOOK_DISABLED,
        CONTROLLER_WEBHOOK_ONLY
};

struct controller_options { /* Strings are borrowed from argv and the environment, and are never nullptr. */
        /* Options that MetalLB also has. */
        int port; /* Metrics port; 0 disables metrics. */
        int health_port;
        const char *ns; /* Namespace; if "", it is taken from the service account or the kubeconfig. */
        const char *ml_secret; /* Name of the memberlist Secret to create; "": create none. */
        const char *deployment; /* Name of the Deployment that owns the memberlist Secret. */
        const char *pod_name;
        const char *log_level;
        const char *lb_class;
        const char *webhook_mode_text;
        bool disable_cert_rotation;
        const char *cert_dir, *cert_service_name, *webhook_secret;
        bool webhook_http2;
        const char *tls_min_version, *tls_cipher_suites, *tls_curves;
        const char *metrics_cert_dir;
        const char *kubeconfig;
        /* Options that only metallb-c has. */
        bool metrics_plain; /* Set by --metrics-plain-http. */
        const char *reuse_delay_text;
        const char *on_conflict_text;
        bool mark_dead_pods;
        bool speakers; /* If false, something else announces the IPs. */
        bool bgp; /* If false, the speakers do not speak BGP. */
        int webhook_port;
        const char *cert_life_text;

        /* Parsed from the _text fields by controller_options_check(). */
        enum controller_webhook_mode webhook_mode;
        uint64_t reuse_delay_ms, cert_life_ms;
        bool keep_on_conflict;
        bool record_ips;
};

extern const struct flag_set controller_options_flags;

/* Parses the flags and the environment. Returns 0, or -EINVAL with a message in @e; the caller then prints
 * the usage text and exits with status 2. */
int controller_options_parse(struct controller_options *ret, struct flags_result *ret_found, int argc,
        char *const *argv, char *(*env)(const char *name), struct err *e) MUST_CHECK;
/* Validates values that Go's flag package would accept but the controller rejects. Returns 0, or -EINVAL with
 * a message in @e; the caller then logs it and exits with status 1. */
int controller_options_check(struct controller_options *o, struct err *e) MUST_CHECK;

/* Parses a duration such as "30", "30s", "5m", "1h30m" or "250ms". A number without a unit means seconds.
 * Returns 0, or -EINVAL with a message in @e. */
int controller_options_parse_duration(uint64_t *ret_ms, const char *text, struct err *e) MUST_CHECK;
