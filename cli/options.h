/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - what a person typed: a command, its words and its flags, in any order; help and completion come from the same
 * tables. Pure. */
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
        COMMAND_COMPLETE, /* what shells ask: not for people */
        COMMAND_VERSION,
        COMMAND_HELP,
        COMMANDS
};

#define OPTIONS_FILES 64

struct options { /* texts are borrowed from argv */
        enum command command;
        const char *word; /* its argument; NULL: none */
        bool help;
        const char *ns; /* -n */
        const char *installation; /* --metallb-namespace */
        const char *kubeconfig, *context, *lb_class;
        enum format format;
        const char *files[OPTIONS_FILES], *from[OPTIONS_FILES];
        size_t n_files, n_from;
        bool watch, no_color, prune, ignore_exclude;
        unsigned timeout_s;
        char *const *rest; /* COMMAND_COMPLETE: the words so far */
        size_t n_rest;
};

/* 0, or -EINVAL with words. argv[0] is skipped. */
int options_read(struct options *ret, int argc, char *const *argv, struct err *e) MUST_CHECK;
enum command options_command(const char *name); /* COMMAND_NONE: unknown */
bool options_is_type(
        const char *word, size_t n); /* it is what kubectl calls Services: svc, services, service.v1. */
/* The help of a command, or of all. @program: how it is called: "kubectl metallb". */
void options_help(struct buf *out, enum command c, const char *program);
/* A script for bash, zsh or fish. 0 or -EINVAL with words. */
int options_completion(struct buf *out, const char *shell, const char *program, struct err *e) MUST_CHECK;
/* Candidates for the last of @words, one a line, as cobra's __complete prints them (kubectl asks plugins so). */
void options_complete(struct buf *out, char *const *words, size_t n);
