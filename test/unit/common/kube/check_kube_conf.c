/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the client configuration: base64, kubeconfig resolution, the order of configuration sources, file
 * reading and API paths. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base64.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "common/kube/config/conf.h"
#include "common/kube/config/file.h"
#include "common/kube/config/kubeconfig.h"
#include "common/kube/path.h"
#include "test/lib/files.h"
#include "test/lib/unit.h"

/* ---- base64: test vectors of RFC 4648 section 10, and input found in real files ---- */

static const struct {
        const char *text, *want; /* A `want` of nullptr means that ERR_MALFORMED is expected. */
} base64[] = {
        { "", "" },
        { "Zg==", "f" },
        { "Zm8=", "fo" },
        { "Zm9v", "foo" },
        { "Zm9vYg==", "foob" },
        { "Zm9vYmE=", "fooba" },
        { "Zm9vYmFy", "foobar" },
        { " Zm9v\r\n\tYmFy\n", "foobar" },
        { "+/+/", "\xfb\xff\xbf" },
        { "Zg", nullptr },
        { "Zg=", nullptr },
        { "Zg===", nullptr },
        { "Z===", nullptr },
        { "====", nullptr },
        { "Zg==Zg==", nullptr },
        { "Z=g=", nullptr },
        { "Zm9*", nullptr },
        { "-_-_", nullptr },
        { "Zm8AYmFy", nullptr }, /* Decodes to a string with an embedded NUL. */
};

TEST(base64_is_decoded, .rows = ARRAY_LEN(base64))
{
        char *out = nullptr;
        int r = base64_decode_text(&out, base64[_i].text);

        ck_assert_msg(r == (base64[_i].want ? 0 : ERR_MALFORMED), "%s: %d", base64[_i].text, r);
        ck_assert_pstr_eq(out, base64[_i].want);
        free(out);
}

/* ---- kubeconfig ---- */

#define CONTEXTS \
        "apiVersion: v1\nkind: Config\ncurrent-context: a\n" \
        "contexts: [{name: b, context: {cluster: no, user: no}}, {name: a, context: {cluster: c, user: u, namespace: " \
        "shop}}]\n"
#define CLUSTERS \
        "clusters: [{name: x, cluster: {}}, {name: c, cluster: {server: 'https://10.0.0.1:6443/'}}]\n"
#define CLUSTER(x) "clusters: [{name: c, cluster: {server: 'https://h', " x "}}]\n"
#define USER(x)    "users: [{name: u, user: {" x "}}]\n"
#define OK         CONTEXTS CLUSTERS USER("token: t")

static const struct {
        const char *name, *text;
        int want;
        const char *message; /* Expected substring of the error message. */
        struct kube_conf conf;
} configs[] = {
        { "token", OK, 0, "",
                { .server = (char[]){ "https://10.0.0.1:6443" },
                        .ns = (char[]){ "shop" },
                        .token = (char[]){ "t" } } },
        { "JSON is YAML",
                "{\"current-context\":\"a\",\"contexts\":[{\"name\":\"a\",\"context\":{\"cluster\":\"c\",\"user\":\"\"}}],"
                "\"clusters\":[{\"name\":\"c\",\"cluster\":{\"server\":\"http://h:1\"}}]}",
                0, "", { .server = (char[]){ "http://h:1" } } },
        { "files beside it",
                CONTEXTS CLUSTER("certificate-authority: ca.crt") USER("tokenFile: ../t, client-certificate: "
                                                                       "/abs/c, client-key: k"),
                0, "",
                { .server = (char[]){ "https://h" },
                        .ns = (char[]){ "shop" },
                        .ca_file = (char[]){ "/etc/k/ca.crt" },
                        .token_file = (char[]){ "/etc/k/../t" },
                        .cert_file = (char[]){ "/abs/c" },
                        .key_file = (char[]){ "/etc/k/k" } } },
        { "data inside wins",
                CONTEXTS CLUSTER("certificate-authority: ca.crt, certificate-authority-data: Q0E=") USER(
                        "client-certificate: c, client-certificate-data: Q0VSVA==, client-key-data: S0VZ"),
                0, "",
                { .server = (char[]){ "https://h" },
                        .ns = (char[]){ "shop" },
                        .ca_data = (char[]){ "CA" },
                        .cert_data = (char[]){ "CERT" },
                        .key_data = (char[]){ "KEY" } } },
        { "TLS settings",
                CONTEXTS CLUSTER(
                        "insecure-skip-tls-verify: true, tls-server-name: kube, proxy-url: 'http://p:1'")
                        USER(""),
                0, "",
                { .server = (char[]){ "https://h" },
                        .ns = (char[]){ "shop" },
                        .tls_server_name = (char[]){ "kube" },
                        .proxy_url = (char[]){ "http://p:1" },
                        .insecure = true } },
        { "empty", "", -ENOENT, "no current-context", {} },
        { "a list", "[]", -ENOENT, "no current-context", {} },
        { "no context", "current-context: z\n", -ENOENT, "context \"z\" does not exist", {} },
        { "no cluster", CONTEXTS, -ENOENT, "cluster \"c\" does not exist", {} },
        { "no user", CONTEXTS CLUSTERS, -ENOENT, "user \"u\" does not exist", {} },
        { "no server", CONTEXTS "clusters: [{name: c, cluster: {}}]\n" USER(""), -EINVAL, "has no server",
                {} },
        { "odd server", CONTEXTS "clusters: [{name: c, cluster: {server: 'ftp://h'}}]\n" USER(""), -EINVAL,
                "neither https:// nor http://", {} },
        { "a program", CONTEXTS CLUSTERS USER("exec: {command: aws, apiVersion: x}"), 0, "",
                { .server = (char[]){ "https://10.0.0.1:6443" },
                        .ns = (char[]){ "shop" },
                        .exec = (char[]){ "{\"command\":\"aws\",\"apiVersion\":\"x\"}" },
                        .exec_kubeconfig = (char[]){ "/etc/k/config" } } },
        { "a program beside a token", CONTEXTS CLUSTERS USER("token: t, exec: {command: aws}"), 0, "",
                { .server = (char[]){ "https://10.0.0.1:6443" },
                        .ns = (char[]){ "shop" },
                        .token = (char[]){ "t" } } },
        { "as somebody else",
                CONTEXTS CLUSTERS USER("token: t, as: me@x, as-uid: '7', as-groups: [a, 'b c', ''], "
                                       "as-user-extra: {example.org/Re%: [v, w], none: []}"),
                0, "",
                { .server = (char[]){ "https://10.0.0.1:6443" },
                        .ns = (char[]){ "shop" },
                        .token = (char[]){ "t" },
                        .impersonate_headers =
                                (char[]){ "Impersonate-User: me@x\nImpersonate-Uid: 7\nImpersonate-Group: a\n"
                                          "Impersonate-Group: b c\nImpersonate-Extra-example.org%2FRe%25: v\n"
                                          "Impersonate-Extra-example.org%2FRe%25: w" } } },
        { "as nobody else", CONTEXTS CLUSTERS USER("token: t, as: '', as-groups: [a]"), 0, "",
                { .server = (char[]){ "https://10.0.0.1:6443" },
                        .ns = (char[]){ "shop" },
                        .token = (char[]){ "t" } } },
        { "a line end in a group", CONTEXTS CLUSTERS USER("as: x, as-groups: [\"a\\r\\nHost: y\"]"), -EINVAL,
                "user \"u\": an impersonation field contains a line break", {} },
        { "auth-provider", CONTEXTS CLUSTERS USER("auth-provider: {name: gcp}"), -ENOTSUP,
                "auth-provider gcp", {} },
        { "password", CONTEXTS CLUSTERS USER("username: me, password: x"), -ENOTSUP, "password", {} },
        { "certificate without key", CONTEXTS CLUSTERS USER("client-certificate: c"), -EINVAL, "but not both",
                {} },
        { "key without certificate", CONTEXTS CLUSTERS USER("client-key-data: S0VZ"), -EINVAL, "but not both",
                {} },
        { "bad base64", CONTEXTS CLUSTER("certificate-authority-data: '***'") USER(""), -EINVAL,
                "certificate-authority-data is not base64", {} },
        { "odd types", "current-context: 5\ncontexts: {a: b}\nclusters: x\nusers: [1, null, [], {name: 3}]\n",
                -ENOENT, "no current-context", {} },
};

static void conf_equal(const struct kube_conf *got, const struct kube_conf *want)
{
        ck_assert_pstr_eq(got->server, want->server);
        ck_assert_pstr_eq(got->ns, want->ns);
        ck_assert_pstr_eq(got->ca_file, want->ca_file);
        ck_assert_pstr_eq(got->ca_data, want->ca_data);
        ck_assert_pstr_eq(got->token, want->token);
        ck_assert_pstr_eq(got->token_file, want->token_file);
        ck_assert_pstr_eq(got->cert_file, want->cert_file);
        ck_assert_pstr_eq(got->key_file, want->key_file);
        ck_assert_pstr_eq(got->cert_data, want->cert_data);
        ck_assert_pstr_eq(got->key_data, want->key_data);
        ck_assert_pstr_eq(got->tls_server_name, want->tls_server_name);
        ck_assert_pstr_eq(got->proxy_url, want->proxy_url);
        ck_assert_pstr_eq(got->impersonate_headers, want->impersonate_headers);
        ck_assert_pstr_eq(got->exec, want->exec);
        ck_assert_pstr_eq(got->exec_kubeconfig, want->exec_kubeconfig);
        ck_assert_int_eq(got->insecure, want->insecure);
}

static int resolve(struct kube_conf *ret, const char *text, struct err *e)
{
        struct kubeconfig_file file = { .path = "/etc/k/config" };
        int r = yaml_parse(&file.tree, text, strlen(text), e);

        if (r == 0)
                r = kubeconfig_resolve(ret, &file, 1, nullptr, e);
        cJSON_Delete(file.tree);
        return r;
}

TEST(context_is_resolved, .rows = ARRAY_LEN(configs))
{
        struct kube_conf conf = {}, again = {};
        struct err e = {};
        int r = resolve(&conf, configs[_i].text, &e);

        ck_assert_msg(r == configs[_i].want, "%s: %d %s", configs[_i].name, r, e.text);
        ck_assert_msg(strstr(e.text, configs[_i].message), "%s: %s", configs[_i].name, e.text);
        conf_equal(&conf, &configs[_i].conf);
        kube_conf_copy(&again, &conf);
        conf_equal(&again, &configs[_i].conf);
        kube_conf_fini(&again);
        kube_conf_fini(&conf);
        kube_conf_fini(&conf); /* Calling this twice must be harmless. */
}

/* ---- files and environment ---- */

static char dir[64];

static void setup(void)
{
        (void)snprintf(dir, sizeof(dir), "/tmp/check_kube_conf.XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)unsetenv("KUBECONFIG");
        (void)unsetenv("KUBERNETES_SERVICE_HOST");
        (void)unsetenv("KUBERNETES_SERVICE_PORT");
        (void)unsetenv("KUBERNETES_PORT_443_TCP_ADDR");
        ck_assert_int_eq(setenv("HOME", dir, 1), 0);
}

static void teardown(void)
{
        static const char *const names[] = { "config", "one", "two", ".kube/config", "token", "ca.crt",
                "namespace" };
        char path[128];

        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
                (void)unlink(path);
        }
        (void)snprintf(path, sizeof(path), "%s/.kube", dir);
        (void)rmdir(path);
        ck_assert_int_eq(rmdir(dir), 0);
}

static const char *path_in_dir(const char *name)
{
        static char path[2][128];
        static unsigned n;

        (void)snprintf(path[++n % 2], sizeof(path[0]), "%s/%s", dir, name);
        return path[n % 2];
}

TEST(explicit_path_is_read)
{
        struct kube_conf conf = {};
        struct err e = {};

        files_write_in(dir, "config", OK);
        ck_assert_int_eq(kube_conf_load(&conf, path_in_dir("config"), nullptr, &e), 0);
        ck_assert_str_eq(conf.server, "https://10.0.0.1:6443");
        kube_conf_fini(&conf);
        ck_assert_int_eq(kube_conf_load(&conf, path_in_dir("missing"), nullptr, &e), -ENOENT);
        ck_assert_ptr_nonnull(strstr(e.text, "missing"));
        ck_assert_int_eq(kube_conf_load(&conf, path_in_dir("config"), "b", &e), -ENOENT);
        /* Context "b" refers to an unknown cluster. */
        ck_assert_ptr_nonnull(strstr(e.text, "does not exist"));
        files_write_in(dir, "config", "a: [");
        ck_assert_int_eq(kube_conf_load(&conf, path_in_dir("config"), nullptr, &e), ERR_MALFORMED);
        ck_assert_ptr_nonnull(strstr(e.text, "config"));
}

TEST(kubeconfig_env_files_are_merged)
{
        struct kube_conf conf = {};
        struct err e = {};
        char list[512];

        files_write_in(dir, "one",
                "current-context: a\nclusters: [{name: c, cluster: {server: 'https://first'}}]\n");
        files_write_in(dir, "two", OK);
        (void)snprintf(list, sizeof(list), "%s/none::%s/one:%s/two", dir, dir, dir);
        ck_assert_int_eq(setenv("KUBECONFIG", list, 1), 0);
        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), 0);
        ck_assert_str_eq(conf.server, "https://first"); /* The first file that defines a name wins. */
        ck_assert_str_eq(conf.token, "t");
        kube_conf_fini(&conf);
        ck_assert_int_eq(setenv("KUBECONFIG", path_in_dir("none"), 1), 0);
        ck_assert_int_eq(kube_conf_load(&conf, "", nullptr, &e), -ENOENT);
        ck_assert_ptr_nonnull(strstr(e.text, "none"));
}

TEST(home_kubeconfig_is_last_fallback)
{
        struct kube_conf conf = {};
        struct err e = {};

        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), -ENOENT);
        ck_assert_ptr_nonnull(strstr(e.text, "no Kubernetes API server is configured"));
        ck_assert_int_eq(mkdir(path_in_dir(".kube"), 0700), 0);
        files_write_in(dir, ".kube/config", OK);
        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), 0);
        ck_assert_str_eq(conf.token, "t");
        kube_conf_fini(&conf);
        /* The specific error must not be replaced by the generic message. */
        files_write_in(dir, ".kube/config", CONTEXTS CLUSTERS USER("auth-provider: {name: gcp}"));
        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), -ENOTSUP);
        ck_assert_ptr_nonnull(strstr(e.text, "auth-provider gcp"));
}

TEST(kubeconfig_env_has_a_file_limit)
{
        CLEANUP(kube_conf_fini) struct kube_conf conf = {};
        CLEANUP(buf_fini) struct buf list = {};
        struct err e = {};

        files_write_in(dir, "one", "");
        files_write_in(dir, "two", OK);
        for (int i = 1; i < KUBE_CONF_FILES_MAX; i++)
                buf_addf(&list, "%s:%s:", path_in_dir("one"), path_in_dir("missing"));
        buf_adds(&list, path_in_dir("two"));
        ck_assert_int_eq(setenv("KUBECONFIG", buf_str(&list), 1), 0);
        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), 0);
        ck_assert_str_eq(conf.token, "t");
        buf_addf(&list, ":%s", path_in_dir("one"));
        ck_assert_int_eq(setenv("KUBECONFIG", buf_str(&list), 1), 0);
        ck_assert_int_eq(kube_conf_load(&conf, nullptr, nullptr, &e), ERR_TOO_BIG);
        ck_assert_ptr_nonnull(strstr(e.text, "more than 1000 files"));
}

#define POD_SERVER   "https://10.96.0.1:443"
#define NO_NAMESPACE "current-context: a\ncontexts: [{name: a, context: {cluster: c}}]\n" CLUSTER("")

static const struct {
        const char *home_config, *env_file, *context, *pod_ns; /* Each may be nullptr. */
        const char *server, *ns; /* `server` is nullptr if loading must fail. */
} in_pod[] = {
        { nullptr, nullptr, nullptr, nullptr, POD_SERVER, "tools" },
        { nullptr, nullptr, nullptr, "env", POD_SERVER, "env" },
        { nullptr, nullptr, "a", nullptr, nullptr, nullptr },
        { CLUSTERS, nullptr, nullptr, nullptr, POD_SERVER, "tools" },
        { OK, nullptr, nullptr, "env", "https://10.0.0.1:6443", "shop" },
        { OK, nullptr, "b", nullptr, nullptr, nullptr },
        { OK, "missing", nullptr, nullptr, POD_SERVER, "tools" },
        { NO_NAMESPACE, nullptr, nullptr, nullptr, "https://h", "tools" },
        { NO_NAMESPACE, nullptr, "a", "env", "https://h", "env" },
        /* A broken kubeconfig must not select another cluster. */
        { CONTEXTS, nullptr, nullptr, nullptr, nullptr, nullptr },
};

TEST(kubectl_order_applies_in_a_pod, .rows = ARRAY_LEN(in_pod))
{
        CLEANUP(kube_conf_fini) struct kube_conf conf = {};
        struct err e = {};

        files_write_in(dir, "token", "secret");
        files_write_in(dir, "namespace", "tools");
        ck_assert_int_eq(mkdir(path_in_dir(".kube"), 0700), 0);
        if (in_pod[_i].home_config)
                files_write_in(dir, ".kube/config", in_pod[_i].home_config);
        ck_assert_int_eq(
                setenv("KUBECONFIG", in_pod[_i].env_file ? path_in_dir(in_pod[_i].env_file) : "", 1), 0);
        ck_assert_int_eq(setenv("POD_NAMESPACE", in_pod[_i].pod_ns ? in_pod[_i].pod_ns : "", 1), 0);
        ck_assert_int_eq(setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1", 1), 0);
        ck_assert_int_eq(setenv("KUBERNETES_SERVICE_PORT", "443", 1), 0);
        ck_assert_int_eq(kube_conf_load_as_kubectl(&conf, nullptr, in_pod[_i].context, dir, &e),
                in_pod[_i].server ? 0 : -ENOENT);
        ck_assert_pstr_eq(conf.server, in_pod[_i].server);
        ck_assert_pstr_eq(conf.ns, in_pod[_i].ns);
}

TEST(in_cluster_config_is_loaded)
{
        struct kube_conf conf = {};
        struct err e = {};

        ck_assert_int_eq(kube_conf_in_cluster(&conf, dir, "10.96.0.1", "443", &e), -ENOENT);
        ck_assert_ptr_nonnull(strstr(e.text, "service account token"));
        files_write_in(dir, "token", "secret\n");
        ck_assert_int_eq(kube_conf_in_cluster(&conf, dir, "10.96.0.1", "443", &e), 0);
        ck_assert_str_eq(conf.server, "https://10.96.0.1:443");
        ck_assert_str_eq(conf.token_file, path_in_dir("token"));
        ck_assert_str_eq(conf.ca_file, path_in_dir("ca.crt"));
        ck_assert_ptr_null(conf.ns);
        ck_assert_ptr_null(conf.token); /* The token rotates, so only its file name is stored. */
        kube_conf_fini(&conf);
        files_write_in(dir, "namespace", "metallb-system");
        ck_assert_int_eq(kube_conf_in_cluster(&conf, dir, "fd96::1", "6443", &e), 0);
        ck_assert_str_eq(conf.server, "https://[fd96::1]:6443");
        ck_assert_str_eq(conf.ns, "metallb-system");
        ck_assert(!conf.is_service);
        kube_conf_fini(&conf);
        ck_assert_int_eq(setenv("KUBERNETES_PORT_443_TCP_ADDR", "10.96.0.1", 1), 0);
        ck_assert_int_eq(kube_conf_in_cluster(&conf, dir, "10.96.0.1", "443", &e), 0);
        ck_assert(conf.is_service);
        kube_conf_fini(&conf);
        ck_assert_int_eq(kube_conf_in_cluster(&conf, dir, "localhost", "7445", &e), 0);
        ck_assert(!conf.is_service);
        kube_conf_fini(&conf);
}

TEST(file_read_accepts_only_bounded_text)
{
        CLEANUP(freep) char *text = nullptr;
        struct file_stamp one, two;
        struct err e = {};
        FILE *f;

        ck_assert_int_eq(file_read(&text, path_in_dir("one"), &one, &e), -ENOENT);
        ck_assert_int_eq(file_read(&text, dir, &one, &e), -EISDIR);
        files_write_in(dir, "one", "text\r\n\n");
        ck_assert_int_eq(file_read(&text, path_in_dir("one"), &one, &e), 0);
        ck_assert_str_eq(text, "text");
        ck_assert_int_eq(file_stat(&two, path_in_dir("one")), 0);
        ck_assert(file_stamp_equal(&one, &two));
        files_write_in(dir, "two", "text");
        ck_assert_int_eq(rename(path_in_dir("two"), path_in_dir("one")), 0);
        ck_assert_int_eq(file_stat(&two, path_in_dir("one")), 0);
        ck_assert(!file_stamp_equal(&one, &two));
        free(TAKE(text));
        files_write_in(dir, "one", "");
        ck_assert_int_eq(file_read(&text, path_in_dir("one"), &one, &e), 0);
        ck_assert_str_eq(text, "");
        free(TAKE(text));
        f = fopen(path_in_dir("one"), "w");
        ck_assert_ptr_nonnull(f);
        ck_assert_uint_eq(fwrite("a\0b", 1, 3, f), 3);
        ck_assert_int_eq(fclose(f), 0);
        ck_assert_int_eq(file_read(&text, path_in_dir("one"), &one, &e), ERR_MALFORMED);
        ck_assert_int_eq(truncate(path_in_dir("one"), FILE_TEXT_MAX + 1), 0);
        ck_assert_int_eq(file_read(&text, path_in_dir("one"), &one, &e), ERR_TOO_BIG);
        /* This file reports size 0 but never ends. */
        ck_assert_int_eq(file_read(&text, "/dev/zero", &one, &e), ERR_TOO_BIG);
        ck_assert_ptr_null(text);
}

/* ---- API paths ---- */

static const struct {
        const char *group, *version, *ns, *resource, *name, *sub, *want;
} paths[] = {
        { "", "v1", "", "services", "", "", "/api/v1/services" },
        { nullptr, "v1", nullptr, "nodes", "n1", nullptr, "/api/v1/nodes/n1" },
        { "", "v1", "shop", "services", "web", "status", "/api/v1/namespaces/shop/services/web/status" },
        { "metallb.io", "v1beta1", "metallb-system", "ipaddresspools", nullptr, nullptr,
                "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools" },
        { "", "v1", "a/../b", "services", "x?y=%z", "",
                "/api/v1/namespaces/a%2F..%2Fb/services/x%3Fy%3D%25z" },
};

TEST(paths_are_escaped, .rows = ARRAY_LEN(paths))
{
        CLEANUP(buf_fini) struct buf b = {};

        kube_path(&b, paths[_i].group, paths[_i].version, paths[_i].ns, paths[_i].resource, paths[_i].name,
                paths[_i].sub);
        ck_assert_str_eq(buf_str(&b), paths[_i].want);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
