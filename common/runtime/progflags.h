/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* progflags - the command-line flags that the controller and the speaker share: listener settings and API
 * server access. Pure: no I/O, clock or logging. */
#include "common/base/flags.h"

/* Expands to the shared rows of a flag table. The struct @T must have the fields named here. @where is help
 * text that describes the address of the health listener. */
#define PROGFLAGS(T, where) \
        FLAG_INT("port", T, port, "9120", nullptr, 0, 65535, \
                "TCP port of the Prometheus metrics endpoint (HTTPS). 0 disables the endpoint."), \
                FLAG_BOOL("metrics-plain-http", T, metrics_plain, nullptr, nullptr, \
                        "Serve metrics over plain HTTP, without authentication. Changes the default of --port to " \
                        "7472. Defaults to true with --port=7472."), \
                FLAG_INT("health-probe-port", T, health_port, "17472", nullptr, 0, 65535, \
                        "TCP port" where " for /healthz and /readyz. 0 disables both endpoints."), \
                FLAG_STRING("tls-min-version", T, tls_min_version, "", nullptr, \
                        "Minimum TLS version of the HTTPS listeners: VersionTLS12 or VersionTLS13. Empty means VersionTLS13."), \
                FLAG_STRING("tls-cipher-suites", T, tls_cipher_suites, "", nullptr, \
                        "Comma-separated IANA names of the allowed TLS 1.2 cipher suites. Ignored without " \
                        "--tls-min-version=VersionTLS12. Empty uses the default suites."), \
                FLAG_STRING("tls-curve-preferences", T, tls_curves, "", nullptr, \
                        "Comma-separated IANA numbers of the allowed TLS key exchange groups, such as 29 for X25519. " \
                        "Empty uses the default groups."), \
                FLAG_STRING("metrics-cert-dir", T, metrics_cert_dir, "", nullptr, \
                        "Directory that contains tls.crt and tls.key for the metrics endpoint. Empty generates a self-signed certificate."), \
                FLAG_STRING("namespace", T, ns, "", "METALLB_NAMESPACE", \
                        "Namespace of this installation, which contains the IPAddressPools and L2Advertisements. " \
                        "Empty uses the namespace of the service account or of the kubeconfig context."), \
                FLAG_STRING("kubeconfig", T, kubeconfig, "", nullptr, \
                        "Path of a kubeconfig file. Empty tries $KUBECONFIG, the Pod's service account and ~/.kube/config, in that order."), \
                FLAG_STRING("log-level", T, log_level, "info", nullptr, \
                        "Lowest severity that is logged: all, debug, info, warn, error or none."), \
                FLAG_IGNORED("enable-pprof", true), FLAG_IGNORED("pprof-bind-address", false)

/* Calls flags_parse() and then applies two defaults, each only if the flag was not given explicitly:
 * - With --metrics-plain-http, --port defaults to 7472, the metrics port of MetalLB up to 0.15.
 * - With --port=7472, --metrics-plain-http defaults to true. The manifests of those versions set only the
 *   port, and their probes use plain HTTP. */
int progflags_parse(struct flags_result *ret, void *options, const struct flag_set *set, int argc,
        char *const *argv, struct err *e) MUST_CHECK;
