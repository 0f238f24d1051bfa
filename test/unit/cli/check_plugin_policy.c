/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of kuberc's credentialPluginPolicy: the policies, how commands are compared, and which file is read.
 * No plugin is run. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/input/plugin_policy.h"
#include "test/lib/files.h"
#include "test/lib/unit.h"

#define HEAD      "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\n"
#define POLICY(x) HEAD "credentialPluginPolicy: " x "\n"
#define ALLOW(x)  POLICY("Allowlist") "credentialPluginAllowlist: [" x "]\n"

static char dir[64]; /* The working directory and $HOME. */
static int old_dir;

static void write_file(const char *path, const char *text)
{
        files_write(path, text);
        ck_assert_int_eq(chmod(path, 0700), 0);
}

static void setup(void)
{
        (void)snprintf(dir, sizeof(dir), "/tmp/check_plugin_policy.XXXXXX");
        old_dir = open(".", O_RDONLY | O_CLOEXEC);
        ck_assert(old_dir >= 0 && mkdtemp(dir) && chdir(dir) == 0);
        ck_assert(mkdir(".kube", 0700) == 0 && mkdir("bin", 0700) == 0);
        write_file("bin/login", "");
        write_file(".kube/login", "");
        ck_assert_int_eq(symlink("login", "bin/link"), 0);
        ck_assert(setenv("HOME", dir, 1) == 0 && setenv("PATH", "missing:bin", 1) == 0);
        ck_assert(unsetenv("KUBERC") == 0 && unsetenv("KUBECTL_KUBERC") == 0);
}

static void teardown(void)
{
        static const char *const names[] = { "bin/login", "bin/link", "bin", ".kube/login", ".kube/kuberc",
                ".kube", "other" };

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                (void)remove(names[i]);
        ck_assert(fchdir(old_dir) == 0 && close(old_dir) == 0 && rmdir(dir) == 0);
}

static int check_command(const char *command, struct err *e)
{
        char exec[256];
        const struct kube_conf conf = { .exec = exec, .exec_kubeconfig = (char[]){ ".kube/config" } };

        (void)snprintf(exec, sizeof(exec),
                "{\"apiVersion\":\"client.authentication.k8s.io/v1\",\"command\":\"%s\"}", command);
        return plugin_policy_check(&conf, e);
}

static const struct {
        const char *kuberc, *command;
        int code;
        const char *message;
} policies[] = {
        { "", "login", 0, "" },
        { HEAD "aliases: []", "login", 0, "" },
        { POLICY("AllowAll"), "login", 0, "" },
        { POLICY("DenyAll"), "login", -EPERM,
                "kuberc: credentialPluginPolicy forbids the credential plugin login" },
        { "kind: Other\n---\n" POLICY("DenyAll") "---\n" POLICY("AllowAll"), "login", -EPERM, "forbids" },
        { ALLOW("{command: x}, {command: login}"), "login", 0, "" },
        { ALLOW("{name: login}"), "login", 0, "" },
        { ALLOW("{command: bin/login}"), "login", 0, "" },
        { ALLOW("{command: login}"), "../bin/login", 0, "" },
        { ALLOW("{command: not-installed}"), "not-installed", 0, "" },
        { ALLOW("{command: x}"), "not-installed", -EPERM, "forbids" },
        { ALLOW("{command: login}"), "./login", -EPERM, "forbids" }, /* The same name in another directory. */
        { ALLOW("{command: login}"), "link", -EPERM, "forbids" },
        { ALLOW(""), "login", -EINVAL, "is empty" },
        { POLICY("Allowlist"), "login", -EINVAL, "is empty" },
        { ALLOW("{command: login}, x"), "login", -EINVAL, "entry 2" },
        { ALLOW("{command: login, name: x}"), "login", -EINVAL, "entry 1" },
        { POLICY("Allowlist") "credentialPluginAllowlist: login", "login", -EINVAL, "must be a list" },
        { HEAD "credentialPluginAllowlist: []", "login", -EINVAL, "requires" },
        { POLICY("denyall"), "login", -EINVAL, "must be AllowAll" },
        { POLICY("no"), "login", -EINVAL, "must be AllowAll" },
        { "credentialPluginPolicy: DenyAll", "login", -EINVAL, "kind: Preference" },
        { "a: [", "login", ERR_MALFORMED, "kuberc: " },
};

TEST(policy_is_applied, .rows = ARRAY_LEN(policies))
{
        struct err e = {};

        write_file(".kube/kuberc", policies[_i].kuberc);
        ck_assert_int_eq(check_command(policies[_i].command, &e), policies[_i].code);
        ck_assert_msg(strstr(e.text, policies[_i].message), "%s", e.text);
}

TEST(environment_selects_the_file)
{
        struct err e = {};

        ck_assert_int_eq(check_command("login", &e), 0);
        write_file(".kube/kuberc", POLICY("DenyAll"));
        ck_assert_int_eq(setenv("KUBERC", "off", 1), 0);
        ck_assert_int_eq(check_command("login", &e), 0);
        ck_assert_int_eq(setenv("KUBERC", "other", 1), 0);
        ck_assert_int_eq(check_command("login", &e), -ENOENT);
        write_file("other", POLICY("AllowAll"));
        ck_assert_int_eq(check_command("login", &e), 0);
        ck_assert_int_eq(setenv("KUBERC", "", 1), 0);
        ck_assert_int_eq(check_command("login", &e), -EPERM);
        ck_assert_int_eq(setenv("KUBECTL_KUBERC", "false", 1), 0);
        ck_assert_int_eq(check_command("login", &e), 0);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
