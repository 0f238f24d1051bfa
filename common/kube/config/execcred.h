/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* execcred - the protocol of exec credential plugins (client.authentication.k8s.io/v1; `exec` of a kubeconfig
 * user), which cloud providers and OIDC logins use. Builds the plugin's input and parses its output. Pure:
 * execrun.h runs the plugin. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/config/conf.h"

/* Whether the plugin may prompt the user on stdin. */
enum execcred_interactive_mode { EXECCRED_IF_AVAILABLE, EXECCRED_NEVER, EXECCRED_ALWAYS };

struct execcred {
        const char *version; /* apiVersion of the request and the response. */
        const char *command; /* A path if it contains a slash; otherwise a name to look up in $PATH. */
        const char *const *args; /* Null-terminated argument list that starts with @command. */
        /* Null-terminated list of "NAME=VALUE" entries to add to this process's environment. */
        const char *const *env;
        const char *install_hint; /* "" if not configured. */
        enum execcred_interactive_mode interactive_mode;
        bool provide_cluster_info; /* Pass the cluster's connection details to the plugin. */
};

/* Parses the exec configuration that kubeconfig_resolve() stored in @conf. All results are allocated in @a.
 * Returns 0, or -EINVAL or -ENOTSUP with a message in @e. */
int execcred_parse_config(
        struct execcred *ret, struct arena *a, const struct kube_conf *conf, struct err *e) MUST_CHECK;

/* Appends the value of $KUBERNETES_EXEC_INFO to @out. @ca is the API server's CA bundle in PEM format, or
 * nullptr. @a provides scratch memory. */
void execcred_format_request(struct buf *out, struct arena *a, const struct execcred *x,
        const struct kube_conf *conf, const char *ca, bool is_interactive);

/* Parses the plugin's @response and replaces the token, client certificate and key in @conf. *ret_expiry_s
 * receives the expiry as Unix time, or INT64_MAX if the response has none. Returns 0, or -EINVAL with a
 * message in @e. On failure, @conf is unchanged. */
int execcred_apply_response(struct kube_conf *conf, int64_t *ret_expiry_s, const struct execcred *x,
        const char *response, size_t len, struct err *e) MUST_CHECK;
