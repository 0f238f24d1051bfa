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

/* Returns the absolute path of the executable @name in the first @len bytes of @dir, or NULL if there is
 * none. A symbolic link in @name is not followed, because one binary can act as several programs. */
static const char *executable_in(struct arena *a, const char *dir, size_t len, const char *name)
{
        char real[PATH_MAX];
        const char *path;
        struct stat st;

        if (!realpath(len > 0 ? arena_dup_n(a, dir, len) : ".", real))
                return NULL;
        path = arena_printf(a, "%s/%s", real, name);
        return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0 ? path : NULL;
}

/* Returns the file that posix_spawnp() would run for @command, or NULL if there is none. */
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
                const char *listed = find_executable(a, policy->allowlist[i]);

                if (strcmp(command, policy->allowlist[i]) == 0 ||
                        (file && listed && strcmp(file, listed) == 0))
                        return true;
        }
        return policy->allow_all;
}

int plugin_policy_check(const struct kube_conf *conf, struct err *e)
{
        const char *path = getenv("KUBERC"), *gate = getenv("KUBECTL_KUBERC"), *home = getenv("HOME");
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        CLEANUP(freep) char *text = NULL;
        bool is_explicit = path && path[0] != '\0', allowed;
        struct kuberc_policy policy;
        struct file_stamp stamp;
        struct execcred x;
        int r;

        if ((is_explicit && strcmp(path, "off") == 0) || (gate && strcasecmp(gate, "false") == 0))
                return 0;
        r = a ? execcred_parse_config(&x, a, conf, e) : -ENOMEM;
        if (r < 0)
                return r;
        if (!is_explicit)
                path = arena_printf(a, "%s/.kube/kuberc", home ? home : "");
        if (!arena_ok(a))
                return -ENOMEM;
        if (!is_explicit && access(path, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR))
                return 0;
        r = file_read(&text, path, &stamp, e);
        if (r < 0)
                return err_wrap(e, r, "kuberc");
        r = kuberc_parse(&policy, a, text, strlen(text), e);
        if (r < 0)
                return err_wrap(e, r, "%s", path);
        allowed = is_allowed(a, &policy, x.command);
        if (!arena_ok(a))
                return -ENOMEM;
        return allowed
                ? 0
                : err_set(e, -EPERM,
                          "%s: credentialPluginPolicy forbids the credential plugin %s. To permit it, use the policy Allowlist "
                          "and add it to credentialPluginAllowlist",
                          path, x.command);
}
