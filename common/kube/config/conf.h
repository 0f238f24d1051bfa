/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* conf - the address of the API server and the credentials for it, from a kubeconfig or the in-cluster
 * environment. */
#include "common/base/base.h"
#include "common/base/err.h"

#define KUBE_CONF_POD_DIR "/var/run/secrets/kubernetes.io/serviceaccount"
constexpr int KUBE_CONF_FILES_MAX = 1000; /* Maximum number of existing files in $KUBECONFIG. */

struct kube_conf { /* The struct owns all its strings. A setting that is not configured is nullptr. */
        char *server; /* URL such as "https://10.96.0.1:443", without a trailing slash. */
        char *ns; /* Namespace of the service account or of the kubeconfig context; may be nullptr. */
        char *ca_file, *ca_data; /* CA certificates in PEM format. */
        /* Bearer token. The file takes precedence and is read again when it changes. */
        char *token, *token_file;
        char *cert_file, *key_file; /* Client certificate and key in PEM format. */
        char *cert_data, *key_data;
        /* Name for SNI and certificate verification; nullptr means the host in `server`. */
        char *tls_server_name;
        /* The user's exec credential plugin configuration as JSON, and the path of the kubeconfig that
         * contains it. See execrun.h. */
        char *exec, *exec_kubeconfig;
        char *exec_cluster_config; /* The cluster's extension for that plugin, as JSON. */
        char *impersonate_headers; /* Impersonate-* request headers, one per line. */
        char *proxy_url; /* nullptr means that HTTPS_PROXY, HTTP_PROXY and NO_PROXY apply, as in client-go. */
        bool is_service; /* True if `server` is the cluster IP of the Service default/kubernetes. */
        bool insecure; /* Skips verification of the server certificate. Only a kubeconfig can set this. */
};

/* Loads the configuration from the first source that applies, in the same order as controller-runtime:
 * - the file @path (--kubeconfig), unless nullptr or ""
 * - the files in $KUBECONFIG
 * - the in-cluster service account files and $KUBERNETES_SERVICE_HOST
 * - ~/.kube/config
 *
 * @context selects the kubeconfig context; nullptr means the current context. Returns 0, or a negative code
 * with a message in @e. Reads files synchronously, so call this before the event loop runs. */
int kube_conf_load(struct kube_conf *ret, const char *path, const char *context, struct err *e) MUST_CHECK;
/* Like kube_conf_load(), but in kubectl's order, so that both reach the same cluster. The kubeconfig (@path,
 * $KUBECONFIG or ~/.kube/config) comes first. The service account in @pod_dir is used only if neither @context
 * nor a current-context selects a context. In a Pod, the namespace defaults to $POD_NAMESPACE and then to the
 * service account's. @pod_dir is KUBE_CONF_POD_DIR, except in tests. */
int kube_conf_load_as_kubectl(struct kube_conf *ret, const char *path, const char *context,
        const char *pod_dir, struct err *e) MUST_CHECK;
void kube_conf_copy(struct kube_conf *ret, const struct kube_conf *from);
void kube_conf_fini(struct kube_conf *c); /* Wipes and frees all strings. Idempotent. */
/* Loads only the in-cluster configuration: the files that the kubelet mounts in @dir, and the server at
 * @host:@port. An IPv6 @host is enclosed in brackets automatically. */
int kube_conf_in_cluster(
        struct kube_conf *ret, const char *dir, const char *host, const char *port, struct err *e) MUST_CHECK;
