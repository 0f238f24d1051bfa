/* SPDX-License-Identifier: Apache-2.0 */
/* Implements execrun.h with posix_spawnp() and a pipe for the plugin's stdout. */
#include "common/kube/config/execrun.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/kube/config/execcred.h"
#include "common/kube/config/file.h"

#define INFO_ENV "KUBERNETES_EXEC_INFO"
constexpr unsigned OUTPUT_MAX = 1 << 20;
constexpr int EXIT_POLL_MS = 5;

static void wipe(struct buf *b)
{
        if (b->p)
                OPENSSL_cleanse(b->p, b->len);
        buf_fini(b);
}

static size_t name_len(const char *entry)
{
        return strcspn(entry, "=") + 1;
}

/* Builds the plugin's environment in @a: $KUBERNETES_EXEC_INFO and the configured variables, followed by the
 * variables of this process that those do not override. */
static char **build_env(struct arena *a, const struct execcred *x, const char *info)
{
        size_t n_inherited = 0, n_configured = 0, n = 0;
        const char **env;

        while (environ[n_inherited])
                n_inherited++;
        while (x->env[n_configured])
                n_configured++;
        env = arena_calloc(a, n_inherited + n_configured + 2, sizeof(*env));
        env[n++] = arena_printf(a, "%s=%s", INFO_ENV, info);
        for (size_t i = 0; i < n_configured; i++)
                env[n++] = x->env[i];
        for (size_t i = 0, n_overrides = n; i < n_inherited; i++) {
                bool is_set = false;

                for (size_t k = 0; k < n_overrides; k++)
                        is_set |= strncmp(environ[i], env[k], name_len(env[k])) == 0;
                if (!is_set)
                        env[n++] = environ[i];
        }
        /* Dropping const is safe, because posix_spawnp() does not modify the array. */
        return (char **)(uintptr_t)env;
}

static int spawn_plugin(pid_t *ret, const struct execcred *x, char **env, int out, bool is_interactive)
{
        posix_spawn_file_actions_t files;
        posix_spawnattr_t attr;
        sigset_t defaults;
        int r = posix_spawn_file_actions_init(&files);

        if (r != 0)
                return -r;
        r = posix_spawnattr_init(&attr);
        if (r == 0) {
                sigemptyset(&defaults);
                /* This process ignores SIGPIPE, and the plugin must not inherit that. */
                sigaddset(&defaults, SIGPIPE);
                /* This call and the next cannot fail with glibc. */
                (void)posix_spawnattr_setsigdefault(&attr, &defaults);
                (void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGDEF);
                r = posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
                if (r == 0 && !is_interactive)
                        r = posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
                if (r == 0)
                        r = posix_spawnp(ret, x->command, &files, &attr, (char **)(uintptr_t)x->args, env);
                (void)posix_spawnattr_destroy(&attr);
        }
        (void)posix_spawn_file_actions_destroy(&files);
        return -r;
}

static int64_t clock_ms(void)
{
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* Cannot fail. */
        return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Reads the plugin's output until end of file. A @deadline_ms of INT64_MAX means no timeout. */
static int read_output(struct buf *ret, int in, int64_t deadline_ms)
{
        for (;;) {
                int64_t left = deadline_ms == INT64_MAX ? -1 : deadline_ms - clock_ms();
                struct pollfd p = { .fd = in, .events = POLLIN };
                char part[4096];
                ssize_t n;

                if (deadline_ms != INT64_MAX && left <= 0)
                        return -ETIMEDOUT;
                if (poll(&p, 1, (int)MIN(left, (int64_t)60000)) <= 0)
                        continue;
                n = read(in, part, sizeof(part));
                if (n < 0 && errno == EINTR)
                        continue;
                if (n < 0)
                        return -errno;
                if (n == 0)
                        return 0;
                buf_add(ret, part, (size_t)n);
                OPENSSL_cleanse(part, sizeof(part));
                if (ret->len > OUTPUT_MAX)
                        return ERR_TOO_BIG;
        }
}

/* Waits until the plugin has exited, without reaping it. A plugin can close its stdout and keep running. */
static int wait_for_exit(pid_t pid, int64_t deadline_ms)
{
        for (;;) {
                siginfo_t info = {};

                if (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0)
                        return 0; /* SIGCHLD is ignored, so the kernel has reaped the plugin. */
                if (info.si_pid != 0)
                        return 0;
                if (clock_ms() >= deadline_ms)
                        return -ETIMEDOUT;
                (void)poll(nullptr, 0, EXIT_POLL_MS);
        }
}

static int run_and_capture(struct buf *ret, const struct kube_conf *conf, const struct execcred *x,
        char **env, bool is_interactive, unsigned timeout_s, struct err *e)
{
        int64_t deadline_ms = is_interactive ? INT64_MAX : clock_ms() + (int64_t)timeout_s * 1000;
        int pipes[2], status = 0, r;
        pid_t pid = 0;

        if (pipe2(pipes, O_CLOEXEC) < 0)
                return -errno;
        r = spawn_plugin(&pid, x, env, pipes[1], is_interactive);
        (void)close(pipes[1]);
        if (r < 0) {
                (void)close(pipes[0]);
                return err_set(e, r, "%s: exec: %s cannot be run: %s%s%s", conf->exec_kubeconfig, x->command,
                        err_name(r), x->install_hint[0] ? "; " : "", x->install_hint);
        }
        r = read_output(ret, pipes[0], deadline_ms);
        (void)close(pipes[0]);
        if (r == 0)
                r = wait_for_exit(pid, deadline_ms);
        if (r < 0)
                /* The plugin may have exited already, but it has not been reaped, so the pid cannot belong to
                 * another process. */
                (void)kill(pid, SIGKILL);
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
                ;
        if (r == -ETIMEDOUT)
                return err_set(e, r, "%s: exec: %s did not exit within %u s", conf->exec_kubeconfig,
                        x->command, timeout_s);
        if (r < 0)
                return err_set(e, r, "%s: exec: %s: %s", conf->exec_kubeconfig, x->command, err_name(r));
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
                return 0;
        return err_set(e, -EINVAL, "%s: exec: %s failed (%s %d)", conf->exec_kubeconfig, x->command,
                WIFSIGNALED(status) ? "signal" : "exit code",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

static int fetch_credentials(struct kube_conf *conf, int64_t *ret_expiry_s, const struct execcred *x,
        struct arena *a, unsigned timeout_s, struct err *e)
{
        bool is_interactive = x->interactive_mode != EXECCRED_NEVER && isatty(STDIN_FILENO);
        CLEANUP(freep) char *ca = nullptr;
        struct buf info = {}, response = {};
        struct file_stamp stamp;
        char **env;
        int r = 0;

        if (x->interactive_mode == EXECCRED_ALWAYS && !is_interactive)
                return err_set(e, -EINVAL,
                        "%s: exec: %s requires interactive input, but stdin is not a terminal",
                        conf->exec_kubeconfig, x->command);
        if (x->provide_cluster_info && !conf->ca_data && conf->ca_file)
                r = file_read(&ca, conf->ca_file, &stamp, e);
        if (r < 0)
                return r;
        execcred_format_request(&info, a, x, conf, ca ? ca : conf->ca_data, is_interactive);
        env = build_env(a, x, buf_str(&info));
        r = run_and_capture(&response, conf, x, env, is_interactive, timeout_s, e);
        if (r == 0)
                r = execcred_apply_response(conf, ret_expiry_s, x, buf_str(&response), response.len, e);
        buf_fini(&info);
        wipe(&response);
        return r;
}

int execrun(struct kube_conf *conf, int64_t *ret_expiry_s, unsigned timeout_s, struct err *e)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct execcred x;
        int r = execcred_parse_config(&x, a, conf, e);

        return r < 0 ? r : fetch_credentials(conf, ret_expiry_s, &x, a, timeout_s, e);
}
