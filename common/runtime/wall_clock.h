/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* wall_clock - converts monotonic times to Unix time. Keep a time as a monotonic one, and convert it for each use,
 * because NTP steps the wall clock, above all on a machine without a real-time clock. */
#include "common/base/base.h"

/* Returns the Unix time of @monotonic_ms by the wall clock as it is set now, or 0 for 0. The result changes only if the
 * clock is stepped, so an unchanged report keeps its text. Call it only from the main thread. */
int64_t wall_clock_unix_s(uint64_t monotonic_ms);
