/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bounded - keeps the arena of a diagnosis below the size at which the process would end (arena.h). Pure: no
 * I/O, clock or logging.
 *
 * A diagnosis needs memory for each pair of a Service and a node, and for each pair of Services on one IP. No
 * limit on the size of the input can therefore limit its arena. Instead the arena counts as full at
 * BOUNDED_ARENA_MAX, and the diagnosis then ends with ERR_TOO_BIG. These rules keep it within the remaining
 * 256 MiB:
 * - Text is allocated with the functions below.
 * - A loop that allocates anything else for each object checks the arena in each iteration.
 * - An array has one small element per object of a kind, or per item of one object. Others go on the heap.
 * - A result is checked once more before it is used, because its texts are empty if the arena is full. */
#include <stdarg.h>

#include "common/base/arena.h"
#include "common/base/err.h"

constexpr size_t BOUNDED_ARENA_MAX = 768 << 20;
constexpr size_t BOUNDED_TEXT_MAX = 16 << 20; /* A longer text is truncated. */

bool bounded_is_full(const struct arena *a);
/* Returns ERR_TOO_BIG if the arena is full, otherwise 0. */
int bounded_check(const struct arena *a) MUST_CHECK;

/* Like arena_printf() and arena_dup(), but these return "" if the arena is full. */
const char *bounded_printf(struct arena *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
const char *bounded_dup(struct arena *a, const char *text);
/* Returns a text that the caller may change, or nullptr if the arena is full. */
char *bounded_vprintf(struct arena *a, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);
