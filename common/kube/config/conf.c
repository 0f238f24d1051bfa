/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and reads the client configuration once at startup, from environment variables and files. */
#include "common/kube/config/conf.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "common/kube/config/file.h"
#include "common/kube/config/kubeconfig.h"

struct conf_files { /* The kubeconfig files that exist, in order of precedence. */
        struct kubeconfig_file *v;
        size_t n;
        char *paths; /* Storage for the paths in `v`. */
};

static char *join_path(const char *dir, const char *name)
{
        struct buf b = {};

        buf_addf(&b, "%s/%s", dir, name);
        return buf_take(&b);
}

/* Uses the environment and mounted files that the kubelet gives every Pod. @dir is a parameter so that tests
 * can change it. */
int kube_conf_in_cluster(
        struct kube_conf *ret, const char *dir, const char *host, const char *port, struct err *e)
{
        CLEANUP(kube_conf_fini) struct kube_conf c = {};
        CLEANUP(freep) char *ns_file = join_path(dir, "namespace"), *token = nullptr;
        struct buf server = {};
        /* The kubelet also sets KUBERNETES_PORT_443_TCP_ADDR to the cluster IP of the Service
         * default/kubernetes. Users who point KUBERNETES_SERVICE_HOST at their own proxy leave that first
         * variable unchanged, so comparing the two shows whether @host is the Service. */
        const char *service = getenv("KUBERNETES_PORT_443_TCP_ADDR");
        struct file_stamp stamp;
        int r;

        c.is_service = service && strcmp(service, host) == 0;
        buf_addf(&server, strchr(host, ':') ? "https://[%s]:%s" : "https://%s:%s", host, port);
        c.server = buf_take(&server);
        c.token_file = join_path(dir, "token");
        c.ca_file = join_path(dir, "ca.crt");
        r = file_read(&token, c.token_file, &stamp, e);
        if (r < 0)
                return err_wrap(e, r, "service account token");
        OPENSSL_cleanse(token, strlen(token));
        /* The namespace file is optional, because a Pod can be given its namespace in other ways. */
        (void)!file_read(&c.ns, ns_file, &stamp, nullptr);
        *ret = c;
        c = (struct kube_conf){};
        return 0;
}

static int load_file(cJSON **ret, const char *path, struct err *e)
{
        CLEANUP(freep) char *text = nullptr;
        struct file_stamp stamp;
        int r = file_read(&text, path, &stamp, e);

        if (r < 0)
                return r;
        r = yaml_parse(ret, text, strlen(text), e);
        OPENSSL_cleanse(text, strlen(text));
        return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

static void files_fini(struct conf_files *f)
{
        for (size_t i = 0; i < f->n; i++)
                cJSON_Delete(f->v[i].tree);
        free(f->v);
        free(f->paths);
}

static bool is_set(const char *text)
{
        return text && text[0] != '\0';
}

static char *default_kubeconfig(void)
{
        const char *home = getenv("HOME");

        return join_path(home ? home : "", ".kube/config");
}

/* Reads the file @path, which must exist. If @path is not set, reads those files of $KUBECONFIG that exist, or
 * else ~/.kube/config if it exists. */
static int read_files(struct conf_files *f, const char *path, struct err *e)
{
        const char *env = getenv("KUBECONFIG");
        bool is_list = !is_set(path) && is_set(env);
        char *rest;

        if (is_set(path))
                f->paths = xstrdup(path);
        else if (is_list)
                f->paths = xstrdup(env);
        else
                f->paths = default_kubeconfig();
        f->v = xcalloc(is_list ? KUBE_CONF_FILES_MAX : 1, sizeof(*f->v));
        rest = f->paths;
        for (const char *name; (name = strsep(&rest, is_list ? ":" : ""));) {
                int r;

                if (!is_set(path) && access(name, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR))
                        continue;
                if (f->n == KUBE_CONF_FILES_MAX)
                        return err_set(e, ERR_TOO_BIG,
                                "KUBECONFIG lists more than %d files: list fewer, or merge them with `kubectl config view --flatten`",
                                KUBE_CONF_FILES_MAX);
                r = load_file(&f->v[f->n].tree, name, e);
                if (r < 0)
                        return r;
                f->v[f->n++].path = name;
        }
        return 0;
}

static int resolve_files(
        struct kube_conf *ret, const struct conf_files *f, const char *context, struct err *e)
{
        const char *env = getenv("KUBECONFIG");

        if (f->n > 0)
                return kubeconfig_resolve(ret, f->v, f->n, context, e);
        if (is_set(env))
                return err_set(e, -ENOENT, "no kubeconfig at %s", env);
        if (context)
                return err_set(e, -ENOENT,
                        "context \"%s\" needs a kubeconfig, but %s does not exist: use --kubeconfig or KUBECONFIG",
                        context, f->paths);
        return err_set(e, -ENOENT,
                "no Kubernetes API server is configured: this is not a Pod and %s does not exist; set --kubeconfig or KUBECONFIG",
                f->paths);
}

int kube_conf_load(struct kube_conf *ret, const char *path, const char *context, struct err *e)
{
        const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
        CLEANUP(files_fini) struct conf_files f = {};
        int r;

        if (!is_set(path) && !is_set(getenv("KUBECONFIG")) && is_set(host) && is_set(port))
                return kube_conf_in_cluster(ret, KUBE_CONF_POD_DIR, host, port, e);
        r = read_files(&f, path, e);
        return r < 0 ? r : resolve_files(ret, &f, context, e);
}

/* Sets c->ns to $POD_NAMESPACE, or else to the namespace of the service account in @dir, if there is one. */
static void use_pod_namespace(struct kube_conf *c, const char *dir)
{
        const char *env = getenv("POD_NAMESPACE");
        CLEANUP(freep) char *file = join_path(dir, "namespace");
        struct file_stamp stamp;

        free(TAKE(c->ns));
        if (is_set(env))
                c->ns = xstrdup(env);
        else
                (void)!file_read(&c->ns, file, &stamp, nullptr);
}

int kube_conf_load_as_kubectl(
        struct kube_conf *ret, const char *path, const char *context, const char *pod_dir, struct err *e)
{
        const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
        CLEANUP(kube_conf_fini) struct kube_conf c = {};
        CLEANUP(files_fini) struct conf_files f = {};
        CLEANUP(freep) char *token = join_path(pod_dir, "token");
        bool in_pod, use_account;
        int r = read_files(&f, path, e);

        if (r < 0)
                return r;
        in_pod = is_set(host) && is_set(port) && access(token, F_OK) == 0;
        use_account = in_pod && !context && !kubeconfig_current_context(f.v, f.n);
        r = use_account ? kube_conf_in_cluster(&c, pod_dir, host, port, e)
                        : resolve_files(&c, &f, context, e);
        if (r < 0)
                return r;
        if (in_pod && (use_account || !c.ns))
                use_pod_namespace(&c, pod_dir);
        *ret = c;
        c = (struct kube_conf){};
        return 0;
}
