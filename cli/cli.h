/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* cli - entry point of the diagnostic tool, which runs as `kubectl metallb ...` and, inside the controller
 * image, as `controller explain ...`. */
#include "common/base/base.h"

/* Runs the tool: parses the command line (skipping argv[0]), reads the cluster, prints the result and returns
 * the exit code. @program is the command name to show in help texts and errors. */
int cli_main(const char *program, int argc, char *const *argv);
