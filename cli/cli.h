/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* explain - the command that answers "why?": `kubectl metallb ...`, and `controller explain ...` inside the image. */
#include "common/base/base.h"

/* The whole program: reads the command line (argv[0] is skipped), asks, prints, returns the exit code. @program: how
 * it was called, for help texts. */
int explain_main(const char *program, int argc, char *const *argv);
