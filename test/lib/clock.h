/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* clock - virtual time for tests with a single event loop. Waiting takes no real time, and machine load does
 * not affect the result.
 *
 * After clock_enable_virtual(), all clocks of the process and its libraries run CLOCK_SLOWDOWN times slower
 * than real time, so a second of CPU starvation counts as a few hundredths. The clocks also jump. If a loop
 * would sleep until a timer is due, no I/O arrives for a moment and no other thread is busy, time advances to
 * the timer at once. Half an hour of waiting then passes in milliseconds. (libcheck aborts a test that takes
 * 36 minutes.)
 *
 * Do not use virtual time in tests that wait for another loop, another process or a kernel timer. */
#include "common/base/base.h"

enum { CLOCK_SLOWDOWN = 32 };

void clock_enable_virtual(void); /* Forked child processes inherit virtual time. */
bool clock_is_virtual(void);
/* Simulates a system suspend of @ms milliseconds: only CLOCK_BOOTTIME advances. */
void clock_simulate_suspend(int64_t ms);
/* Sets the wall clock forward or back, as NTP does. Needs virtual time. */
void clock_simulate_step(int64_t ms);
/* Makes each reading of a thread's CPU time @ms later than the previous one, so that a CPU time budget lasts
 * for the same amount of work on every machine. 0 restores the real clock. */
void clock_simulate_thread_cpu(unsigned ms);
