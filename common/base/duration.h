/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* duration - parses the durations of Kubernetes objects and flags. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

/* Parses the syntax of Go's time.ParseDuration(), such as "90s", "1m30s", "1.5h" or "0", into seconds. On failure,
 * *@ret_s is 0. */
bool duration_parse(double *ret_s, const char *p) MUST_CHECK;
