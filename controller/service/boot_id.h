/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* boot_id - identifies the monotonic clock of this process. Two processes with the same ID can compare their
 * monotonic times, because they run on the same kernel, since the same boot, in the same time namespace. */
#include <stdint.h>

/* Never returns 0. If the kernel's boot ID cannot be read, the result derives from the random number @seed, so
 * that it matches no other process. */
uint32_t boot_id_get(uint64_t seed);
