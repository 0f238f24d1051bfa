/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of exec credential plugins: parsing the configuration, the plugin's input and output, and running a
 * real script. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/kube/config/execcred.h"
#include "common/kube/config/execrun.h"
#include "test/lib/unit.h"

#define V1  "client.authentication.k8s.io/v1"
#define API "\"apiVersion\":\"" V1 "\""

static struct kube_conf conf_with(const char *exec)
{
        return (struct kube_conf){ .server = strdup("https://h:6443"),
                .exec = strdup(exec),
                .exec_kubeconfig = strdup("/k/config") };
}

/* ---- exec configuration ---- */

static const struct {
        const char *exec;
        int code;
        /* Part of the error message; on success, the command, arguments and environment entries, each
         * preceded by a space. */
        const char *expected;
} exec_configs[] = {
        { "{\"command\":\"aws\"," API "}", 0, " aws" },
        { "{\"command\":\"aws\"," API
          ",\"args\":[\"eks\",\"a b\"],\"env\":[{\"name\":\"A\",\"value\":\"b\"},{\"name\":\"C\"}]}",
                0, " aws eks a b A=b C=" },
        { "{\"command\":\"/bin/x\"," API ",\"args\":null}", 0, " /bin/x" },
        { "{\"command\":\"./x\"," API "}", 0, " /k/./x" },
        { "{\"command\":\"x\",\"apiVersion\":\"" V1 "beta1\"}", 0, " x" },
        { "{\"command\":\"x\",\"apiVersion\":\"" V1 "alpha1\"}", -ENOTSUP,
                "/k/config: exec: x uses the unsupported apiVersion \"" V1 "alpha1\"" },
        { "{\"command\":\"x\"}", -ENOTSUP, "exec: x uses the unsupported apiVersion \"\"" },
        { "{" API "}", -EINVAL, "/k/config: exec: command is missing" },
        { "{\"command\":\"x\"," API ",\"args\":[1]}", -EINVAL, "each entry of args must be a string" },
        { "{\"command\":\"x\"," API ",\"env\":[{\"value\":\"b\"}]}", -EINVAL, "must have a name" },
        { "{\"command\":\"x\"," API ",\"env\":[{\"name\":\"a=b\"}]}", -EINVAL, "must have a name" },
        { "{\"command\":\"x\"," API ",\"interactiveMode\":\"Perhaps\"}", -EINVAL,
                "unknown interactiveMode Perhaps" },
};

TEST(exec_config_is_parsed, .rows = ARRAY_LEN(exec_configs))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(kube_conf_fini) struct kube_conf conf = conf_with(exec_configs[_i].exec);
        CLEANUP(buf_fini) struct buf b = {};
        struct err e = {};
        struct execcred x;
        int r = execcred_parse_config(&x, a, &conf, &e);

        ck_assert_int_eq(r, exec_configs[_i].code);
        if (r < 0) {
                ck_assert_msg(strstr(e.text, exec_configs[_i].expected), "%s", e.text);
                return;
        }
        ck_assert_str_eq(x.args[0], x.command);
        for (const char *const *t = x.args; *t; t++)
                buf_addf(&b, " %s", *t);
        for (const char *const *t = x.env; *t; t++)
                buf_addf(&b, " %s", *t);
        ck_assert_str_eq(buf_str(&b), exec_configs[_i].expected);
}

TEST(request_includes_cluster_info)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(kube_conf_fini)
        struct kube_conf conf = conf_with("{\"command\":\"x\"," API ",\"provideClusterInfo\":true}");
        CLEANUP(buf_fini) struct buf b = {};
        struct execcred x;

        ck_assert_int_eq(execcred_parse_config(&x, a, &conf, nullptr), 0);
        execcred_format_request(&b, a, &x, &conf, "PEM", true);
        ck_assert_str_eq(buf_str(&b),
                "{\"kind\":\"ExecCredential\"," API
                ",\"spec\":{\"cluster\":{\"server\":\"https://h:6443\",\"certificate-authority-data\":\"UEVN\"},"
                "\"interactive\":true}}");
        buf_reset(&b);
        x.provide_cluster_info = false;
        execcred_format_request(&b, a, &x, &conf, "PEM", false);
        ck_assert_str_eq(
                buf_str(&b), "{\"kind\":\"ExecCredential\"," API ",\"spec\":{\"interactive\":false}}");
}

/* ---- plugin response ---- */

#define RESPONSE(status) "{\"kind\":\"ExecCredential\"," API ",\"status\":" status "}"

static const struct {
        const char *response, *expected; /* `expected` is part of the error message, or nullptr on success. */
        const char *token, *cert;
        int64_t until_s;
} responses[] = {
        { RESPONSE("{\"token\":\"t\"}"), nullptr, "t", nullptr, INT64_MAX },
        { RESPONSE("{\"token\":\"t\",\"expirationTimestamp\":\"1970-01-01T00:01:40Z\"}"), nullptr, "t",
                nullptr, 100 },
        { RESPONSE("{\"token\":\"t\",\"expirationTimestamp\":\"soon\"}"), nullptr, "t", nullptr, INT64_MAX },
        { RESPONSE("{\"clientCertificateData\":\"C\",\"clientKeyData\":\"K\"}"), nullptr, nullptr, "C",
                INT64_MAX },
        { RESPONSE("{\"clientCertificateData\":\"C\",\"token\":\"t\"}"), "but not both", nullptr, nullptr,
                0 },
        { RESPONSE("{}"), "neither a token nor a certificate in the output of x", nullptr, nullptr, 0 },
        { RESPONSE("null"), "no status in the output of x", nullptr, nullptr, 0 },
        { "{\"kind\":\"ExecCredential\",\"apiVersion\":\"" V1 "beta1\",\"status\":{\"token\":\"t\"}}",
                "x did not print an ExecCredential of " V1, nullptr, nullptr, 0 },
        { "{" API "}", "x did not print an ExecCredential", nullptr, nullptr, 0 },
        { "token", "invalid JSON in the output of x", nullptr, nullptr, 0 },
        { "", "invalid JSON in the output of x", nullptr, nullptr, 0 },
};

TEST(response_is_applied, .rows = ARRAY_LEN(responses))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        CLEANUP(kube_conf_fini) struct kube_conf conf = conf_with("{\"command\":\"x\"," API "}");
        struct err e = {};
        struct execcred x;
        int64_t until = 0;
        int r;

        conf.token = strdup("old");
        ck_assert_int_eq(execcred_parse_config(&x, a, &conf, nullptr), 0);
        r = execcred_apply_response(
                &conf, &until, &x, responses[_i].response, strlen(responses[_i].response), &e);
        ck_assert_int_eq(r, responses[_i].expected ? -EINVAL : 0);
        ck_assert_msg(!responses[_i].expected || strstr(e.text, responses[_i].expected), "%s", e.text);
        ck_assert_pstr_eq(conf.token, r < 0 ? "old" : responses[_i].token);
        ck_assert_pstr_eq(conf.cert_data, responses[_i].cert);
        ck_assert(!conf.key_data == !responses[_i].cert);
        ck_assert_int_eq(until, responses[_i].until_s);
}

/* ---- running a real plugin ---- */

static char dir[64];

static void setup(void)
{
        (void)snprintf(dir, sizeof(dir), "/tmp/check_execcred.XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void teardown(void)
{
        char path[128];

        (void)snprintf(path, sizeof(path), "%s/login", dir);
        (void)unlink(path);
        ck_assert_int_eq(rmdir(dir), 0);
}

static void write_plugin(const char *script)
{
        char path[128];
        FILE *f;

        (void)snprintf(path, sizeof(path), "%s/login", dir);
        f = fopen(path, "w");
        ck_assert_ptr_nonnull(f);
        ck_assert_int_ge(fprintf(f, "#!/bin/sh\n%s\n", script), 0);
        ck_assert_int_eq(fclose(f), 0);
        ck_assert_int_eq(chmod(path, 0700), 0);
}

static const struct {
        const char *script;
        int code;
        const char *expected; /* Part of the error message; on success, the token. */
} plugins[] = {
        { "echo \"{\\\"kind\\\":\\\"ExecCredential\\\",\\\"apiVersion\\\":\\\"" V1
          "\\\",\\\"status\\\":{\\\"token\\\":\\\"$1/$WHO/$MINE/$(cat)\\\"}}\"",
                0, "one/us/kept/" },
        { "case $KUBERNETES_EXEC_INFO in *'\"interactive\":false'*) exit 7;; esac", -EINVAL,
                "failed (exit code 7)" },
        { "kill -9 $$", -EINVAL, "failed (signal 9)" },
        { "echo hello", -EINVAL, "invalid JSON in the output of" },
        { "exec sleep 60", -ETIMEDOUT, "did not exit within 1 s" },
        { "exec sleep 20 >&-", -ETIMEDOUT, "did not exit within 1 s" },
        { "exec yes", ERR_TOO_BIG, "login: " },
};

TEST(plugin_is_run, .rows = ARRAY_LEN(plugins), .timeout_s = 60)
{
        CLEANUP(kube_conf_fini) struct kube_conf conf = { .server = strdup("https://h") };
        struct err e = {};
        char path[128];
        int64_t until;
        int r;

        write_plugin(plugins[_i].script);
        (void)snprintf(path, sizeof(path), "%s/config", dir);
        conf.exec_kubeconfig = strdup(path);
        conf.exec = strdup(
                "{\"command\":\"./login\"," API
                ",\"args\":[\"one\"],\"env\":[{\"name\":\"WHO\",\"value\":\"us\"}],\"interactiveMode\":\"Never\"}");
        ck_assert_int_eq(setenv("MINE", "kept", 1), 0);
        ck_assert_int_eq(setenv("WHO", "them", 1), 0);
        ck_assert_int_eq(setenv("KUBERNETES_EXEC_INFO", "old", 1), 0);
        r = execrun(&conf, &until, plugins[_i].code == -ETIMEDOUT ? 1 : 60, &e);
        ck_assert_msg(r == plugins[_i].code, "%d: %s", r, e.text);
        if (r < 0)
                ck_assert_msg(strstr(e.text, plugins[_i].expected), "%s", e.text);
        else
                ck_assert_str_eq(conf.token, plugins[_i].expected);
}

TEST(unrunnable_plugin_is_reported, .timeout_s = 60)
{
        CLEANUP(kube_conf_fini)
        struct kube_conf conf = conf_with("{\"command\":\"no-such-program\"," API
                                          ",\"installHint\":\"get it there\",\"interactiveMode\":\"Never\"}");
        CLEANUP(kube_conf_fini)
        struct kube_conf interactive =
                conf_with("{\"command\":\"true\"," API ",\"interactiveMode\":\"Always\"}");
        struct err e = {};
        int64_t until;

        ck_assert_int_eq(execrun(&conf, &until, 60, &e), -ENOENT);
        ck_assert_msg(strstr(e.text, "no-such-program cannot be run: ") && strstr(e.text, "get it there"),
                "%s", e.text);
        ck_assert_ptr_nonnull(freopen("/dev/null", "r", stdin));
        ck_assert_int_eq(execrun(&interactive, &until, 60, &e), -EINVAL);
        ck_assert_msg(strstr(e.text, "stdin is not a terminal"), "%s", e.text);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
