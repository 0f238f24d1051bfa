/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and reads the client configuration once at startup, from environment variables and files. */
#include "common/kube/conf.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "common/kube/file.h"
#include "common/kube/kubeconfig.h"

#define IN_CLUSTER_DIR "/var/run/secrets/kubernetes.io/serviceaccount"
#define FILES_MAX      16 /* Maximum number of files used from $KUBECONFIG. */

static char *join_path(const char *dir, const char *name)
{
        struct buf b = BUF_INIT;
        char *p;

        buf_addf(&b, "%s/%s", dir, name);
        p = buf_take(&b);
        buf_fini(&b);
        return p;
}

/* Uses the environment and mounted files that the kubelet gives every Pod. @dir is a parameter so that tests
 * can change it. */
int kube_conf_in_cluster(
        struct kube_conf *ret, const char *dir, const char *host, const char *port, struct err *e)
{
        CLEANUP(kube_conf_fini) struct kube_conf c = { .server = NULL };
        CLEANUP(freep) char *ns_file = join_path(dir, "namespace"), *token = NULL;
        struct buf server = BUF_INIT;
        /* The kubelet also sets KUBERNETES_PORT_443_TCP_ADDR to the cluster IP of the Service
         * default/kubernetes. Users who point KUBERNETES_SERVICE_HOST at their own proxy leave that first
         * variable unchanged, so comparing the two shows whether @host is the Service. */
        const char *service = getenv("KUBERNETES_PORT_443_TCP_ADDR");
        struct file_stamp stamp;
        int r;

        c.is_service = service && strcmp(service, host) == 0;
        buf_addf(&server, strchr(host, ':') ? "https://[%s]:%s" : "https://%s:%s", host, port);
        c.server = buf_take(&server);
        buf_fini(&server);
        c.token_file = join_path(dir, "token");
        c.ca_file = join_path(dir, "ca.crt");
        if (!c.server || !c.token_file || !c.ca_file || !ns_file)
                return -ENOMEM;
        r = file_read(&token, c.token_file, &stamp, e);
        if (r < 0)
                return err_wrap(e, r, "service account token");
        OPENSSL_cleanse(token, strlen(token));
        r = file_read(&c.ns, ns_file, &stamp, NULL);
        /* A failure to read the namespace file is ignored unless memory ran out, because a Pod can be given
         * its namespace in other ways. */
        if (r == -ENOMEM)
                return r;
        *ret = c;
        c = (struct kube_conf){ .server = NULL };
        return 0;
}

static int load_file(cJSON **ret, const char *path, struct err *e)
{
        CLEANUP(freep) char *text = NULL;
        struct file_stamp stamp;
        int r = file_read(&text, path, &stamp, e);

        if (r < 0)
                return r;
        r = yaml_parse(ret, text, strlen(text), e);
        OPENSSL_cleanse(text, strlen(text));
        return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

/* If @is_required is true, @list is one file name and the file must exist. Otherwise @list is a
 * colon-separated list of files, some of which may be missing. */
static int load_files(
        struct kube_conf *ret, const char *list, bool is_required, const char *context, struct err *e)
{
        CLEANUP(freep) char *copy = strdup(list);
        struct kubeconfig_file files[FILES_MAX];
        size_t n = 0;
        char *rest = copy;
        int r = copy ? 0 : -ENOMEM;

        for (const char *path; r == 0 && n < FILES_MAX && (path = strsep(&rest, is_required ? "" : ":"));) {
                if (path[0] == '\0')
                        continue;
                files[n] = (struct kubeconfig_file){ .tree = NULL, .path = path };
                r = load_file(&files[n].tree, path, e);
                if (r == 0)
                        n++;
                else if (r == -ENOENT && !is_required)
                        r = 0;
        }
        if (r == 0 && n == 0)
                r = err_set(e, -ENOENT, "no kubeconfig at %s", list);
        if (r == 0)
                r = kubeconfig_resolve(ret, files, n, context, e);
        for (size_t i = 0; i < n; i++)
                cJSON_Delete(files[i].tree);
        return r;
}

int kube_conf_load(struct kube_conf *ret, const char *path, const char *context, struct err *e)
{
        const char *env = getenv("KUBECONFIG"), *host = getenv("KUBERNETES_SERVICE_HOST"),
                   *home = getenv("HOME");
        const char *port = getenv("KUBERNETES_SERVICE_PORT");
        CLEANUP(freep) char *fallback = NULL;
        int r;

        if (path && path[0] != '\0')
                return load_files(ret, path, true, context, e);
        if (env && env[0] != '\0')
                return load_files(ret, env, false, context, e);
        if (host && host[0] != '\0' && port && port[0] != '\0')
                return kube_conf_in_cluster(ret, IN_CLUSTER_DIR, host, port, e);
        fallback = join_path(home ? home : "", ".kube/config");
        if (!fallback)
                return -ENOMEM;
        r = load_files(ret, fallback, true, context, e);
        if (r != -ENOENT || access(fallback, F_OK) == 0)
                return r;
        return err_set(e, r,
                "no Kubernetes API server is known: not in a pod, no --kubeconfig, no KUBECONFIG, no %s",
                fallback);
}
