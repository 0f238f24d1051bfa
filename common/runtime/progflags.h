/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* progflags - the command-line flags that the controller and the speaker share: listener settings and API
 * server access. Pure: no I/O, clock or logging. */
#include "common/base/flags.h"

/* Expands to the shared rows of a flag table. The struct @T must have the fields named here. @where is help
 * text that describes the address of the health listener. */
#define PROGFLAGS(T, where) \
        FLAG_INT("port", T, port, "9120", NULL, 0, 65535, \
                "port for Prometheus metrics (HTTPS); 0 turns them off"), \
                FLAG_BOOL("metrics-plain-http", T, metrics_plain, NULL, NULL, \
                        "serve metrics by plain HTTP without a check of who asks; the port is then 7472 unless given, " \
                        "and with --port=7472 this is so unless it is given as false"), \
                FLAG_INT("health-probe-port", T, health_port, "17472", NULL, 0, 65535, \
                        "port" where " for /healthz and /readyz; 0 turns them off"), \
                FLAG_STRING("tls-min-version", T, tls_min_version, "", NULL, \
                        "VersionTLS12 or VersionTLS13 (default)"), \
                FLAG_STRING("tls-cipher-suites", T, tls_cipher_suites, "", NULL, \
                        "IANA names of TLS 1.2 suites, separated by commas"), \
                FLAG_STRING("tls-curve-preferences", T, tls_curves, "", NULL, \
                        "numbers of TLS groups, separated by commas"), \
                FLAG_STRING("metrics-cert-dir", T, metrics_cert_dir, "", NULL, \
                        "directory with tls.crt and tls.key for metrics; self-signed when empty"), \
                FLAG_STRING("namespace", T, ns, "", "METALLB_NAMESPACE", \
                        "own namespace, where pools and advertisements are; default: that of the service account"), \
                FLAG_STRING("kubeconfig", T, kubeconfig, "", NULL, \
                        "how to reach the API server; default: $KUBECONFIG, the service account, ~/.kube/config"), \
                FLAG_STRING( \
                        "log-level", T, log_level, "info", NULL, "all, debug, info, warn, error or none"), \
                FLAG_IGNORED("enable-pprof", true), FLAG_IGNORED("pprof-bind-address", false)

/* Calls flags_parse() and then applies two defaults, each only if the flag was not given explicitly:
 * - With --metrics-plain-http, --port defaults to 7472, the metrics port of MetalLB up to 0.15.
 * - With --port=7472, --metrics-plain-http defaults to true. The manifests of those versions set only the
 *   port, and their probes use plain HTTP. */
int progflags_parse(struct flags_result *ret, void *options, const struct flag_set *set, int argc,
        char *const *argv, struct err *e) MUST_CHECK;
