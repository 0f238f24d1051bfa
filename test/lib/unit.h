/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* unit - the main() of every test/unit/check_X.c: return unit_main(suite); or, where a loop waits for timers and for
 * nobody outside of it, return unit_main_virtual(suite); see clock.h. */
#include <check.h>
#include <stdio.h>

#include "common/base/base.h"

int unit_main(Suite *s);
int unit_main_virtual(Suite *s);

unsigned unit_logged(FILE *log, const char *words); /* its lines that hold @words */
/* Processor time so far, for bounds on work. They are set for ASan; under TSan or qemu, where the same work takes six times as
 * long, a quarter is counted. */
double unit_cpu_s(void);
