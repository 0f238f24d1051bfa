/* SPDX-License-Identifier: Apache-2.0 */
/* Implements alloc.h. A size of 0 is raised to 1, because the C library may return nullptr for it. */
#include "common/base/alloc.h"

#include <cjson/cJSON.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MESSAGE "out of memory; exiting. Raise the memory limit of this process."

static void (*report_failure)(const char *message);
static void (*allocation_guard)(size_t size);

void alloc_init(void (*report)(const char *message))
{
        cJSON_Hooks hooks = { .malloc_fn = xmalloc, .free_fn = free };

        report_failure = report;
        cJSON_InitHooks(&hooks);
}

void alloc_set_guard(void (*guard)(size_t size))
{
        allocation_guard = guard;
}

[[noreturn]] void alloc_failed(void)
{
        if (report_failure)
                report_failure(MESSAGE);
        else
                (void)fputs("error: " MESSAGE "\n", stderr);
        _exit(1); /* Exit handlers could allocate, or free what another thread still uses. */
}

/* Returns the number of bytes to request. */
static size_t guarded(size_t n, size_t size)
{
        size_t bytes;

        if (ckd_mul(&bytes, n, size))
                alloc_failed();
        if (allocation_guard)
                allocation_guard(bytes);
        return MAX(bytes, 1);
}

static void *checked(void *p)
{
        if (!p)
                alloc_failed();
        return p;
}

void *xmalloc(size_t size)
{
        return checked(malloc(guarded(1, size)));
}

void *xcalloc(size_t n, size_t size)
{
        return checked(calloc(1, guarded(n, size)));
}

void *xrealloc(void *p, size_t size)
{
        return checked(realloc(p, guarded(1, size)));
}

void *xreallocarray(void *p, size_t n, size_t size)
{
        return checked(realloc(p, guarded(n, size)));
}

char *xstrdup(const char *text)
{
        return checked(strdup(text));
}

char *xstrndup(const char *text, size_t max_len)
{
        return checked(strndup(text, max_len));
}
