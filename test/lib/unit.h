/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* unit - the test runner. The main() of every unit test program ends with "return unit_main(suite);". A test
 * whose loop waits only for timers, and never for anything outside the loop, uses unit_main_virtual()
 * instead; see clock.h. */
#include <check.h>
#include <stdio.h>

#include "common/base/base.h"

int unit_main(Suite *s);
int unit_main_virtual(Suite *s);

unsigned unit_count_log_lines(FILE *log, const char *text); /* Counts the lines of @log that contain @text. */
/* Returns the CPU time used so far in seconds, for tests that limit the amount of work. The limits are
 * calibrated for ASan. Under TSan or qemu the same work takes six times as long, so only a quarter of the
 * time is counted. */
double unit_cpu_s(void);
