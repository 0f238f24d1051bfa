/* SPDX-License-Identifier: Apache-2.0 */
/* Implements execcred.h. Pure: no I/O, clock or logging. */
#include "common/kube/config/execcred.h"

#include <errno.h>
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr int LIST_MAX = 256; /* Maximum number of entries in args and in env. */

static int set_invalid(const struct kube_conf *conf, struct err *e, const char *message, const char *detail)
{
        return err_set(e, -EINVAL, "%s: exec: %s%s", conf->exec_kubeconfig, message, detail);
}

static int read_args(
        struct execcred *x, struct arena *a, const cJSON *tree, const struct kube_conf *conf, struct err *e)
{
        const cJSON *list = nullptr, *item;
        const char **args;
        int n = json_arr(tree, "args", &list) == 0 ? cJSON_GetArraySize(list) : 0;
        size_t at = 0;

        if (n > LIST_MAX)
                return set_invalid(conf, e, "too many args", "");
        args = arena_calloc(a, (size_t)n + 2, sizeof(*args));
        args[at++] = x->command;
        cJSON_ArrayForEach (item, list) {
                if (!cJSON_IsString(item))
                        return set_invalid(conf, e, "each entry of args must be a string", "");
                args[at++] = arena_dup(a, item->valuestring);
        }
        x->args = args;
        return 0;
}

static int read_env(
        struct execcred *x, struct arena *a, const cJSON *tree, const struct kube_conf *conf, struct err *e)
{
        const cJSON *list = nullptr, *item;
        const char **env;
        int n = json_arr(tree, "env", &list) == 0 ? cJSON_GetArraySize(list) : 0;
        size_t at = 0;

        if (n > LIST_MAX)
                return set_invalid(conf, e, "env has too many entries", "");
        env = arena_calloc(a, (size_t)n + 1, sizeof(*env));
        cJSON_ArrayForEach (item, list) {
                const char *name = json_str_at(item, "name", "");

                if (name[0] == '\0' || strchr(name, '='))
                        return set_invalid(conf, e, "each entry of env must have a name", "");
                env[at++] = arena_printf(a, "%s=%s", name, json_str_at(item, "value", ""));
        }
        x->env = env;
        return 0;
}

static int read_interactive_mode(
        struct execcred *x, const cJSON *tree, const struct kube_conf *conf, struct err *e)
{
        static const char *const modes[] = { "IfAvailable", "Never", "Always" };
        const char *mode = json_str_at(tree, "interactiveMode", modes[EXECCRED_IF_AVAILABLE]);

        for (size_t i = 0; i < ARRAY_LEN(modes); i++)
                if (strcmp(mode, modes[i]) == 0) {
                        x->interactive_mode = (enum execcred_interactive_mode)i;
                        return 0;
                }
        return set_invalid(conf, e, "unknown interactiveMode ", mode);
}

/* Resolves a relative command that contains a slash against the kubeconfig's directory, as client-go does. */
static const char *resolve_command(struct arena *a, const char *command, const char *kubeconfig)
{
        const char *slash = strrchr(kubeconfig, '/');

        if (command[0] == '/' || !strchr(command, '/') || !slash)
                return arena_dup(a, command);
        return arena_printf(a, "%.*s%s", (int)(slash - kubeconfig) + 1, kubeconfig, command);
}

int execcred_parse_config(struct execcred *ret, struct arena *a, const struct kube_conf *conf, struct err *e)
{
        static const char *const versions[] = { "client.authentication.k8s.io/v1",
                "client.authentication.k8s.io/v1beta1" };
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const char *command, *version;
        struct execcred x = {};
        int r = json_parse(&tree, conf->exec, strlen(conf->exec));

        if (r < 0)
                return set_invalid(conf, e, "the configuration cannot be parsed", "");
        command = json_str_at(tree, "command", "");
        version = json_str_at(tree, "apiVersion", "");
        if (command[0] == '\0')
                return set_invalid(conf, e, "command is missing", "");
        for (size_t i = 0; i < ARRAY_LEN(versions); i++)
                if (strcmp(version, versions[i]) == 0)
                        x.version = versions[i];
        if (!x.version)
                return err_set(e, -ENOTSUP,
                        "%s: exec: %s uses the unsupported apiVersion \"%s\": use %s or v1beta1",
                        conf->exec_kubeconfig, command, version, versions[0]);
        x.command = resolve_command(a, command, conf->exec_kubeconfig);
        x.install_hint = arena_dup(a, json_str_at(tree, "installHint", ""));
        /* provide_cluster_info stays false if the field is absent. */
        (void)json_bool(tree, "provideClusterInfo", &x.provide_cluster_info);
        r = read_args(&x, a, tree, conf, e);
        if (r == 0)
                r = read_env(&x, a, tree, conf, e);
        if (r == 0)
                r = read_interactive_mode(&x, tree, conf, e);
        if (r == 0)
                *ret = x;
        return r;
}

static void add_optional_string(struct buf *out, const char *key, const char *text)
{
        if (!text)
                return;
        buf_addf(out, ",\"%s\":", key);
        buf_add_json(out, text);
}

static void add_ca_data(struct buf *out, struct arena *a, const char *ca)
{
        size_t len = MIN(strlen(ca), (size_t)INT_MAX / 2);
        char *text = arena_calloc(a, len / 3 * 4 + 5, 1);

        /* Returns the encoded length, which is not needed. */
        (void)EVP_EncodeBlock((unsigned char *)text, (const unsigned char *)ca, (int)len);
        add_optional_string(out, "certificate-authority-data", text);
}

void execcred_format_request(struct buf *out, struct arena *a, const struct execcred *x,
        const struct kube_conf *conf, const char *ca, bool is_interactive)
{
        buf_addf(out, "{\"kind\":\"ExecCredential\",\"apiVersion\":\"%s\",\"spec\":{", x->version);
        if (x->provide_cluster_info) {
                buf_adds(out, "\"cluster\":{\"server\":");
                buf_add_json(out, conf->server);
                add_optional_string(out, "tls-server-name", conf->tls_server_name);
                add_optional_string(out, "proxy-url", conf->proxy_url);
                buf_adds(out, conf->insecure ? ",\"insecure-skip-tls-verify\":true" : "");
                if (ca)
                        add_ca_data(out, a, ca);
                if (conf->exec_cluster_config)
                        buf_addf(out, ",\"config\":%s", conf->exec_cluster_config);
                buf_adds(out, "},");
        }
        buf_addf(out, "\"interactive\":%s}}", is_interactive ? "true" : "false");
}

static char *wipe_and_free(char *text)
{
        if (text)
                OPENSSL_cleanse(text, strlen(text));
        free(text);
        return nullptr;
}

/* Returns a copy of the string field @key of the status in the plugin's response, or nullptr if the field is
 * absent or empty. */
static char *dup_status_field(const cJSON *status, const char *key)
{
        const char *text = json_str_at(status, key, "");

        return text[0] != '\0' ? xstrdup(text) : nullptr;
}

int execcred_apply_response(struct kube_conf *conf, int64_t *ret_expiry_s, const struct execcred *x,
        const char *response, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const cJSON *status = nullptr;
        char *token, *cert, *key;
        int64_t expiry_s = INT64_MAX;
        int r = json_parse(&tree, response, len);

        if (r < 0)
                return set_invalid(conf, e, "invalid JSON in the output of ", x->command);
        if (strcmp(json_str_at(tree, "kind", ""), "ExecCredential") != 0 ||
                strcmp(json_str_at(tree, "apiVersion", ""), x->version) != 0)
                return err_set(e, -EINVAL, "%s: exec: %s did not print an ExecCredential of %s",
                        conf->exec_kubeconfig, x->command, x->version);
        if (json_obj(tree, "status", &status) < 0)
                return set_invalid(conf, e, "no status in the output of ", x->command);
        if (json_time(json_str_at(status, "expirationTimestamp", ""), &expiry_s) < 0)
                expiry_s = INT64_MAX;
        token = dup_status_field(status, "token");
        cert = dup_status_field(status, "clientCertificateData");
        key = dup_status_field(status, "clientKeyData");
        if (!cert != !key)
                r = set_invalid(conf, e, "a client certificate or a key, but not both, in the output of ",
                        x->command);
        else if (!token && !cert)
                r = set_invalid(conf, e, "neither a token nor a certificate in the output of ", x->command);
        if (r < 0) {
                (void)wipe_and_free(token), (void)wipe_and_free(cert), (void)wipe_and_free(key);
                return r;
        }
        (void)wipe_and_free(conf->token), (void)wipe_and_free(conf->cert_data),
                (void)wipe_and_free(conf->key_data);
        conf->token = token;
        conf->cert_data = cert;
        conf->key_data = key;
        *ret_expiry_s = expiry_s;
        return 0;
}
