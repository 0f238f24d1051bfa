/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* alloc - memory allocation that cannot fail. If memory runs out, the process logs one line and exits with
 * the status 1. In a Pod the OOM killer usually comes first, and both programs survive a restart.
 *
 * A size that comes from outside must be checked against its limit before it is allocated, so that no peer
 * or object can end the process. Release the memory with free(). */
#include "common/base/base.h"

#define ALLOCATES __attribute__((returns_nonnull, warn_unused_result))

/* Makes cJSON allocate here too, and sets the function that reports a failure. @report must not allocate. If
 * it is nullptr, the line goes to stderr. Call this before the first thread starts. */
void alloc_init(void (*report)(const char *message));
/* Sets a function that is told the size of each allocation beforehand, and may end the process. */
void alloc_set_guard(void (*guard)(size_t size));
/* Reports the failure and exits. For allocations that a library makes. */
[[noreturn]] void alloc_failed(void);

void *xmalloc(size_t size) ALLOCATES;
void *xcalloc(size_t n, size_t size) ALLOCATES;
void *xrealloc(void *p, size_t size) ALLOCATES;
void *xreallocarray(void *p, size_t n, size_t size) ALLOCATES;
char *xstrdup(const char *text) ALLOCATES;
char *xstrndup(const char *text, size_t max_len) ALLOCATES;
