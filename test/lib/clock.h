/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* clock - time for tests of one loop, so that a wait costs nothing and a busy machine changes nothing.
 *
 * From clock_virtual() on, every clock of this process and of its libraries goes CLOCK_SLOWER times slower than the
 * machine's, and jumps: where a loop would sleep until a timer is due, and nothing comes in for a moment, and no other
 * thread has work, it is that time at once. So half an hour of waiting passes in milliseconds (libcheck ends a test
 * that takes 36 minutes), and a second of starving for a processor is a few hundredths.
 *
 * Not for tests that wait for another loop, for a process or for the kernel's own timers. */
#include "common/base/base.h"

enum { CLOCK_SLOWER = 32 };

void clock_virtual(void); /* forked children inherit it */
bool clock_is_virtual(void);
/* As if the machine had been suspended for so long: CLOCK_BOOTTIME alone has gone on. */
void clock_slept(int64_t ms);
