/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - parses the command line: a command, its argument and its flags, in any order. Help and shell
 * completion are generated from the same tables. Pure: no I/O, clock or logging. */
#include "cli/commands.h"
#include "common/base/buf.h"
#include "common/base/err.h"

enum command {
        COMMAND_NONE,
        COMMAND_STATUS,
        COMMAND_WHY,
        COMMAND_WHO,
        COMMAND_POOLS,
        COMMAND_SPEAKERS,
        COMMAND_PLAN,
        COMMAND_CHECK,
        COMMAND_COMPLETION,
        COMMAND_COMPLETE, /* The hidden command "__complete", which completion scripts call. */
        COMMAND_VERSION,
        COMMAND_HELP,
        COMMANDS
};

#define OPTIONS_FILES 64

struct options { /* The parsed command line. Strings are borrowed from argv. */
        enum command command;
        const char *word; /* The command's positional argument, or NULL. */
        bool help;
        const char *ns; /* -n, --namespace */
        const char *installation; /* --metallb-namespace */
        const char *kubeconfig, *context, *lb_class;
        enum format format;
        const char *files[OPTIONS_FILES], *from[OPTIONS_FILES];
        size_t n_files, n_from;
        bool watch, no_color, prune, ignore_exclude;
        unsigned timeout_s;
        char *const *rest; /* For CLI_CMD_COMPLETE: the arguments typed so far. */
        size_t n_rest;
};

/* Parses the command line, skipping argv[0]. Returns 0, or -EINVAL with a message. */
int options_read(struct options *ret, int argc, char *const *argv, struct err *e) MUST_CHECK;
enum command options_command(const char *name); /* Returns the command called @name, or CLI_CMD_NONE. */
/* Returns true if the first @n bytes of @arg are one of kubectl's names for the Service type, such as "svc",
 * "services" or "service.v1.". */
bool options_is_type(const char *word, size_t n);
/* Writes the help for command @c, or the general help for CLI_CMD_NONE. @program is the command name to show,
 * such as "kubectl metallb". */
void options_help(struct buf *out, enum command c, const char *program);
/* Writes the completion script for bash, zsh or fish. Returns 0, or -EINVAL with a message. */
int options_completion(struct buf *out, const char *shell, const char *program, struct err *e) MUST_CHECK;
/* Writes the completion candidates for the last of @args, one per line. The format is that of cobra's
 * __complete, which kubectl expects from plugins. */
void options_complete(struct buf *out, char *const *words, size_t n);
