/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* arena - a bump allocator whose memory is freed all at once, for example for one decoded object or one
 * decision. Pure: no I/O, clock or logging.
 *
 * An allocation cannot fail; see alloc.h. An arena of more than 1 GiB counts as running out of memory. */
#include "common/base/base.h"

struct arena;

/* Creates an arena whose first block holds @first_size bytes. The first block shares one allocation with the
 * arena, so an arena that never outgrows that block costs one malloc(). Later blocks get larger as the arena
 * grows. */
struct arena *arena_new(size_t first_size) MUST_CHECK;
struct arena *arena_free(struct arena *a); /* Accepts nullptr. Always returns nullptr. */
DEFINE_CLEANUP(struct arena, arena_free);

size_t arena_size(const struct arena *a); /* Bytes taken from malloc(), for limits and metrics. */
/* Returns the bytes allocated from the arena so far. With this value as @first_size, the
 * same calls would fit into a single block. */
size_t arena_used(const struct arena *a);

/* Allocates a zeroed array of @n elements, aligned for any type of @size bytes. If @n is 0, returns
 * nullptr. */
void *arena_calloc(struct arena *a, size_t n, size_t size);
const char *arena_dup(struct arena *a, const char *text); /* Returns nullptr if @text is nullptr. */
const char *arena_dup_n(struct arena *a, const char *text, size_t len);
const char *arena_printf(struct arena *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Returns a new array in the arena with the @n strings in strcmp() order. Only the pointers are copied. If @n
 * is 0, returns nullptr. */
const char **arena_sort(struct arena *a, const char *const *strings, size_t n);
