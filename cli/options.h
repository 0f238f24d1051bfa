/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - parses the command line: a command, its argument and its flags, in any order. Help and shell
 * completion are generated from the same tables. Pure: no I/O, clock or logging. */
#include "cli/commands/commands.h"
#include "common/base/buf.h"
#include "common/base/err.h"

/* The order matters: CLI_CMD_COMPLETION and the commands after it run without a cluster. */
enum cli_command {
        CLI_CMD_NONE,
        CLI_CMD_STATUS,
        CLI_CMD_WHY,
        CLI_CMD_WHO,
        CLI_CMD_POOLS,
        CLI_CMD_SPEAKERS,
        CLI_CMD_BGP,
        CLI_CMD_PLAN,
        CLI_CMD_RECLAIM,
        CLI_CMD_CHECK,
        CLI_CMD_BUG_REPORT,
        CLI_CMD_COMPLETION,
        CLI_CMD_COMPLETE, /* The hidden command "__complete", which completion scripts call. */
        CLI_CMD_VERSION,
        CLI_CMD_HELP,
        CLI_N_COMMANDS
};

constexpr int CLI_OPTIONS_FILES_MAX = 64;
constexpr int CLI_OPTIONS_GROUPS_MAX = 64;
constexpr int CLI_OPTIONS_SERVICES_MAX = 1024;

struct cli_options { /* The parsed command line. Strings are borrowed from argv. */
        enum cli_command command;
        const char *arg; /* The command's positional argument, or nullptr. */
        const char *services[CLI_OPTIONS_SERVICES_MAX]; /* Instead of @arg for CLI_CMD_RECLAIM. */
        size_t n_services;
        int64_t since_s; /* --since, as a duration; 0 if it is not given. */
        int64_t at_s; /* --at, as Unix time; 0 if it is not given. */
        bool dry_run, yes;
        bool help, version;
        bool all_namespaces; /* -A, which overrides -n as in kubectl. */
        const char *ns; /* -n, --namespace */
        const char *install_ns; /* --metallb-namespace */
        const char *kubeconfig, *context, *lb_class;
        const char *as, *as_uid, *as_groups[CLI_OPTIONS_GROUPS_MAX];
        size_t n_as_groups;
        enum cli_format format;
        const char *files[CLI_OPTIONS_FILES_MAX], *from[CLI_OPTIONS_FILES_MAX];
        size_t n_files, n_from;
        bool watch, no_color, prune, ignore_exclude;
        unsigned timeout_s;
        char *const *complete_args; /* For CLI_CMD_COMPLETE: the arguments typed so far. */
        size_t n_complete_args;
};

/* Parses the command line, skipping argv[0]. Returns 0, or -EINVAL with a message. */
int cli_options_parse(struct cli_options *ret, int argc, char *const *argv, struct err *e) MUST_CHECK;
/* Returns the command called @name, or CLI_CMD_NONE. */
enum cli_command cli_options_find_command(const char *name);
/* Returns true if the first @n bytes of @arg are one of kubectl's names for the Service type, such as "svc",
 * "services" or "service.v1.". */
bool cli_options_is_service_type(const char *arg, size_t n);
/* Writes the help for command @c, or the general help for CLI_CMD_NONE. @program is the command name to show,
 * such as "kubectl metallb". */
void cli_options_help(struct buf *out, enum cli_command c, const char *program);
/* Writes the completion script for bash, zsh or fish. Returns 0, or -EINVAL with a message. */
int cli_options_completion_script(
        struct buf *out, const char *shell, const char *program, struct err *e) MUST_CHECK;
/* Writes the Impersonate-* headers for --as, --as-uid and --as-group in the format of struct kube_conf. */
void cli_options_impersonation(struct buf *out, const struct cli_options *o);

/* The candidates for a word that only the cluster can provide. */
enum cli_completion { CLI_COMPLETE_DONE, CLI_COMPLETE_SERVICES, CLI_COMPLETE_IPS, CLI_COMPLETE_NAMESPACES };

/* Writes the completion candidates for the last of @args, one per line, in the format of cobra's __complete,
 * which kubectl expects from plugins. Unless the result is CLI_COMPLETE_DONE, nothing is written: the caller
 * reads the cluster with the options in @ret_typed and calls cli_options_complete_objects(). */
enum cli_completion cli_options_complete(
        struct buf *out, char *const *args, size_t n, struct cli_options *ret_typed);
/* Writes the candidates in @s that start with @word. Service names are taken from @ns, or from all namespaces
 * if it is nullptr. If @word contains a slash, they keep the part before it. */
void cli_options_complete_objects(struct buf *out, enum cli_completion what, const struct snapshot *s,
        const char *ns, const char *word);
