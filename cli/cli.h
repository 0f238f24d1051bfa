/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cli - entry point of the diagnostic tool, which runs as `kubectl metallb ...` and, inside the controller
 * image, as `controller explain ...`. */
#include "common/base/base.h"

/* Maximum number of objects of one kind. It limits the arrays that common/diagnose/bounded.h does not
 * check. */
constexpr int CLI_OBJECTS_MAX = 200000;

/* Runs the tool: parses the command line (skipping argv[0]), reads the cluster, prints the result and returns
 * the exit code. @program is the command name to show in help texts and errors. */
int cli_main(const char *program, int argc, char *const *argv);
/* Like cli_main(), for `controller explain`. The install namespace defaults to that of the Pod. */
int cli_main_in_controller(int argc, char *const *argv);
