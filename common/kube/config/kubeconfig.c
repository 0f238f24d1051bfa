/* SPDX-License-Identifier: Apache-2.0 */
/* Implements kubeconfig.h, and kube_conf_copy() and kube_conf_fini() of conf.h. Pure: no I/O, clock or
 * logging. */
#include "common/kube/config/kubeconfig.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/buf.h"

struct kubeconfig_entry { /* A context, cluster or user entry, and the path of the file that defines it. */
        const cJSON *node;
        const char *path;
};

constexpr int N_STRING_FIELDS = 16;

/* Fills @ret with pointers to all string fields of @c. */
static void string_fields(struct kube_conf *c, char **ret[static N_STRING_FIELDS])
{
        char **all[N_STRING_FIELDS] = { &c->server, &c->ns, &c->ca_file, &c->ca_data, &c->token,
                &c->token_file, &c->cert_file, &c->key_file, &c->cert_data, &c->key_data, &c->tls_server_name,
                &c->proxy_url, &c->exec, &c->exec_kubeconfig, &c->exec_cluster_config,
                &c->impersonate_headers };

        memcpy(ret, all, sizeof(all));
}

void kube_conf_fini(struct kube_conf *c)
{
        char **all[N_STRING_FIELDS];

        string_fields(c, all);
        for (size_t i = 0; i < N_STRING_FIELDS; i++) {
                if (*all[i])
                        OPENSSL_cleanse(*all[i], strlen(*all[i]));
                free(*all[i]);
        }
        *c = (struct kube_conf){};
}

void kube_conf_copy(struct kube_conf *ret, const struct kube_conf *from)
{
        struct kube_conf copy = *from, original = *from;
        char **dst[N_STRING_FIELDS], **src[N_STRING_FIELDS];

        string_fields(&copy, dst);
        string_fields(&original, src);
        for (size_t i = 0; i < N_STRING_FIELDS; i++)
                *dst[i] = *src[i] ? xstrdup(*src[i]) : nullptr;
        *ret = copy;
}

static const char *text_at(const cJSON *obj, const char *key)
{
        const char *text = nullptr;

        return json_str(obj, key, &text) == 0 && text[0] != '\0' ? text : nullptr;
}

/* Finds the first entry called @name in the top-level array @list of any file, and returns the JSON object in
 * that entry's field @member. */
static struct kubeconfig_entry find_entry(
        const struct kubeconfig_file *files, size_t n, const char *list, const char *name, const char *member)
{
        for (size_t i = 0; i < n; i++) {
                const cJSON *arr, *item, *node;

                if (json_arr(files[i].tree, list, &arr) < 0)
                        continue;
                cJSON_ArrayForEach (item, arr) {
                        const char *has = text_at(item, "name");

                        if (has && strcmp(has, name) == 0 && json_obj(item, member, &node) == 0)
                                return (struct kubeconfig_entry){ node, files[i].path };
                }
        }
        return (struct kubeconfig_entry){ nullptr, nullptr };
}

static char *copy_text(const struct kubeconfig_entry *at, const char *key)
{
        const char *text = text_at(at->node, key);

        return text ? xstrdup(text) : nullptr;
}

/* Copies the file name in the field @key. A relative name is resolved against the directory of the kubeconfig
 * that contains it. */
static char *copy_path(const struct kubeconfig_entry *at, const char *key)
{
        const char *text = text_at(at->node, key), *slash = strrchr(at->path, '/');
        struct buf b = {};

        if (!text)
                return nullptr;
        if (text[0] != '/' && slash)
                buf_add(&b, at->path, (size_t)(slash - at->path) + 1);
        buf_adds(&b, text);
        return buf_take(&b);
}

static int copy_data(char **ret, const struct kubeconfig_entry *at, const char *key, struct err *e)
{
        const char *text = text_at(at->node, key);
        int r = text ? base64_decode_text(ret, text) : 0;

        return r == ERR_MALFORMED ? err_set(e, -EINVAL, "%s: %s is not base64", at->path, key) : r;
}

static int load_cluster(struct kube_conf *c, const struct kubeconfig_entry *at, struct err *e)
{
        const char *server = text_at(at->node, "server");
        int r;

        if (!server)
                return err_set(e, -EINVAL, "%s: the cluster has no server", at->path);
        if (strncmp(server, "https://", 8) != 0 && strncmp(server, "http://", 7) != 0)
                return err_set(
                        e, -EINVAL, "%s: server \"%s\" is neither https:// nor http://", at->path, server);
        c->server = xstrdup(server);
        for (size_t len = strlen(c->server); len > 0 && c->server[len - 1] == '/'; len--)
                c->server[len - 1] = '\0';
        /* c->insecure stays false if the field is absent. */
        (void)json_bool(at->node, "insecure-skip-tls-verify", &c->insecure);
        c->tls_server_name = copy_text(at, "tls-server-name");
        c->proxy_url = copy_text(at, "proxy-url");
        r = copy_data(&c->ca_data, at, "certificate-authority-data", e);
        if (r == 0 && !c->ca_data) /* Inline data takes precedence over the file, as in client-go. */
                c->ca_file = copy_path(at, "certificate-authority");
        return r;
}

static void copy_exec(struct kube_conf *c, const struct kubeconfig_entry *at)
{
        const cJSON *program;

        if (json_obj(at->node, "exec", &program) < 0)
                return;
        c->exec = cJSON_PrintUnformatted(program);
        c->exec_kubeconfig = xstrdup(at->path);
}

/* Copies the cluster's settings for the exec credential plugin, such as an audience or a cluster name. */
static void copy_exec_extension(struct kube_conf *c, const struct kubeconfig_entry *cluster)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, json_at(cluster->node, "extensions")) {
                const cJSON *value = json_at(item, "extension");

                if (!value || strcmp(json_str_at(item, "name", ""), "client.authentication.k8s.io/exec") != 0)
                        continue;
                c->exec_cluster_config = cJSON_PrintUnformatted(value);
                return;
        }
}

/* Appends a header line, unless @value is absent or empty. Returns false if @value contains a line break,
 * which would end the header early. */
static bool add_header(struct buf *b, const char *name, const cJSON *value)
{
        const char *text = cJSON_GetStringValue(value);

        if (text && strpbrk(text, "\r\n"))
                return false;
        if (text && *text)
                buf_addf(b, "%s%s: %s", b->len > 0 ? "\n" : "", name, text);
        return true;
}

/* Builds the Impersonate-* headers. As in client-go, the other as-* fields are ignored unless `as` is set. */
static int copy_impersonation(
        struct kube_conf *c, const struct kubeconfig_entry *at, const char *name, struct err *e)
{
        CLEANUP(buf_fini) struct buf b = {};
        const cJSON *extra, *v;
        bool ok;

        if (!text_at(at->node, "as"))
                return 0;
        ok = add_header(&b, "Impersonate-User", json_at(at->node, "as"));
        ok &= add_header(&b, "Impersonate-Uid", json_at(at->node, "as-uid"));
        cJSON_ArrayForEach (v, json_at(at->node, "as-groups"))
                ok &= add_header(&b, "Impersonate-Group", v);
        cJSON_ArrayForEach (extra, json_at(at->node, "as-user-extra")) {
                CLEANUP(buf_fini) struct buf header = {};

                buf_adds(&header, "Impersonate-Extra-");
                buf_add_url(&header, extra->string ? extra->string : "");
                cJSON_ArrayForEach (v, extra)
                        ok &= add_header(&b, buf_str(&header), v);
        }
        if (!ok)
                return err_set(e, -EINVAL,
                        "%s: user \"%s\": an impersonation field contains a line break; remove it", at->path,
                        name);
        c->impersonate_headers = buf_take(&b);
        return 0;
}

/* Copies the client certificate and its key. Inline data takes precedence over a file, as in client-go. */
static int load_client_certificate(
        struct kube_conf *c, const struct kubeconfig_entry *at, const char *name, struct err *e)
{
        int r = copy_data(&c->cert_data, at, "client-certificate-data", e);
        bool has_cert, has_key;

        if (r < 0)
                return r;
        r = copy_data(&c->key_data, at, "client-key-data", e);
        if (r < 0)
                return r;
        if (!c->cert_data)
                c->cert_file = copy_path(at, "client-certificate");
        if (!c->key_data)
                c->key_file = copy_path(at, "client-key");
        has_cert = c->cert_data || c->cert_file;
        has_key = c->key_data || c->key_file;
        if (has_cert != has_key)
                return err_set(e, -EINVAL, "%s: user \"%s\" has a client certificate or a key, but not both",
                        at->path, name);
        return 0;
}

static int load_user(struct kube_conf *c, const struct kubeconfig_entry *at, const char *name, struct err *e)
{
        const cJSON *plugin;
        bool has_credentials;
        int r;

        if (json_obj(at->node, "auth-provider", &plugin) == 0)
                return err_set(e, -ENOTSUP,
                        "%s: user \"%s\" uses auth-provider %s, which is not supported: use a token, a token file "
                        "or a client certificate",
                        at->path, name, json_str_at(plugin, "name", "?"));
        if (text_at(at->node, "username"))
                return err_set(e, -ENOTSUP,
                        "%s: user \"%s\" has a password, which Kubernetes has not accepted since 1.19: use a token or a client certificate",
                        at->path, name);
        c->token = copy_text(at, "token");
        c->token_file = copy_path(at, "tokenFile");
        r = load_client_certificate(c, at, name, e);
        if (r < 0)
                return r;
        has_credentials = c->token || c->token_file || c->cert_data || c->cert_file;
        if (!has_credentials)
                copy_exec(c, at);
        return copy_impersonation(c, at, name, e);
}

const char *kubeconfig_current_context(const struct kubeconfig_file *files, size_t n)
{
        const char *current = nullptr;

        for (size_t i = 0; i < n && !current; i++)
                current = text_at(files[i].tree, "current-context");
        return current;
}

int kubeconfig_resolve(struct kube_conf *ret, const struct kubeconfig_file *files, size_t n,
        const char *context, struct err *e)
{
        CLEANUP(kube_conf_fini) struct kube_conf c = {};
        const char *current = context ? context : kubeconfig_current_context(files, n), *cluster_name,
                   *user_name;
        const char *first_path = n > 0 ? files[0].path : "the kubeconfig";
        struct kubeconfig_entry at, cluster, user;
        int r;

        if (!current)
                return err_set(e, -ENOENT,
                        "%s has no current-context; set one with kubectl config use-context", first_path);
        at = find_entry(files, n, "contexts", current, "context");
        if (!at.node)
                return err_set(e, -ENOENT,
                        "%s: context \"%s\" does not exist; see kubectl config get-contexts", files[0].path,
                        current);
        cluster_name = json_str_at(at.node, "cluster", "");
        user_name = json_str_at(at.node, "user", "");
        cluster = find_entry(files, n, "clusters", cluster_name, "cluster");
        if (!cluster.node)
                return err_set(e, -ENOENT,
                        "%s: cluster \"%s\" does not exist; see kubectl config get-clusters", at.path,
                        cluster_name);
        user = find_entry(files, n, "users", user_name, "user");
        if (!user.node && user_name[0] != '\0')
                return err_set(e, -ENOENT, "%s: user \"%s\" does not exist; see kubectl config get-users",
                        at.path, user_name);

        c.ns = copy_text(&at, "namespace");
        r = load_cluster(&c, &cluster, e);
        if (r == 0 && user.node)
                r = load_user(&c, &user, user_name, e);
        if (r < 0)
                return r;
        if (c.exec)
                copy_exec_extension(&c, &cluster);
        *ret = c;
        c = (struct kube_conf){};
        return 0;
}
