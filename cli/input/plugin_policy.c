/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plugin_policy.h: reads the kuberc file and compares commands by the file that they would run. */
#include "cli/input/plugin_policy.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/input/kuberc.h"
#include "common/kube/config/execcred.h"
#include "common/kube/config/file.h"

/* Returns the absolute path of the executable @name in the first @len bytes of @dir, or nullptr if there is
 * none. A symbolic link in @name is not followed, because one binary can act as several programs. */
static const char *executable_in(struct arena *a, const char *dir, size_t len, const char *name)
{
        char real[PATH_MAX];
        const char *path;
        struct stat st;

        if (!realpath(len > 0 ? arena_dup_n(a, dir, len) : ".", real))
                return nullptr;
        path = arena_printf(a, "%s/%s", real, name);
        return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0 ? path : nullptr;
}

/* Returns the file that posix_spawnp() would run for @command, or nullptr if there is none. */
static const char *find_executable(struct arena *a, const char *command)
{
        const char *slash = strrchr(command, '/'), *dirs = getenv("PATH");

        if (slash)
                return executable_in(a, command, (size_t)(slash - command) + 1, slash + 1);
        for (dirs = dirs ? dirs : "/bin:/usr/bin";; dirs++) {
                size_t len = strcspn(dirs, ":");
                const char *path = executable_in(a, dirs, len, command);

                dirs += len;
                if (path || *dirs == '\0')
                        return path;
        }
}

static bool is_allowed(struct arena *a, const struct kuberc_policy *policy, const char *command)
{
        const char *file = find_executable(a, command);

        for (size_t i = 0; i < policy->n_allowlist; i++) {
                CLEANUP(arena_freep) struct arena *scratch = arena_new(4096);
                const char *listed = find_executable(scratch, policy->allowlist[i]);

                if (strcmp(command, policy->allowlist[i]) == 0 ||
                        (file && listed && strcmp(file, listed) == 0))
                        return true;
        }
        return policy->allow_all;
}

static bool is_kuberc_disabled(void)
{
        const char *path = getenv("KUBERC"), *gate = getenv("KUBECTL_KUBERC");

        if (path && strcmp(path, "off") == 0)
                return true;
        return gate && strcasecmp(gate, "false") == 0;
}

/* Returns the path of the kuberc file, or nullptr if the user has none. A file that $KUBERC names must
 * exist. */
static const char *find_kuberc(struct arena *a)
{
        const char *path = getenv("KUBERC"), *home = getenv("HOME");
        bool is_absent;

        if (path && path[0] != '\0')
                return path;
        path = arena_printf(a, "%s/.kube/kuberc", home ? home : "");
        is_absent = access(path, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR);
        return is_absent ? nullptr : path;
}

int plugin_policy_check(const struct kube_conf *conf, struct err *e)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        CLEANUP(freep) char *text = nullptr;
        struct kuberc_policy policy;
        struct file_stamp stamp;
        struct execcred x;
        const char *path;
        int r;

        if (is_kuberc_disabled())
                return 0;
        r = execcred_parse_config(&x, a, conf, e);
        if (r < 0)
                return r;
        path = find_kuberc(a);
        if (!path)
                return 0;
        r = file_read(&text, path, &stamp, e);
        if (r < 0)
                return err_wrap(e, r, "kuberc");
        r = kuberc_parse(&policy, a, text, strlen(text), e);
        if (r < 0)
                return err_wrap(e, r, "%s", path);
        if (is_allowed(a, &policy, x.command))
                return 0;
        return err_set(e, -EPERM,
                "%s: credentialPluginPolicy forbids the credential plugin %s. To permit it, use the policy Allowlist "
                "and add it to credentialPluginAllowlist",
                path, x.command);
}
