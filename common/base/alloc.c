/* SPDX-License-Identifier: Apache-2.0 */
/* Implements alloc.h. A size of 0 is raised to 1, because the C library may return NULL for it. */
#include "common/base/alloc.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MESSAGE "out of memory; exiting. Raise the memory limit of this process."

static void (*report_failure)(const char *message);

void alloc_init(void (*report)(const char *message))
{
        cJSON_Hooks hooks = { .malloc_fn = xmalloc, .free_fn = free };

        report_failure = report;
        cJSON_InitHooks(&hooks);
}

void alloc_failed(void)
{
        if (report_failure)
                report_failure(MESSAGE);
        else
                (void)fputs("error: " MESSAGE "\n", stderr);
        _exit(1); /* Exit handlers could allocate, or free what another thread still uses. */
}

static void *checked(void *p)
{
        if (!p)
                alloc_failed();
        return p;
}

void *xmalloc(size_t size)
{
        return checked(malloc(MAX(size, 1)));
}

void *xcalloc(size_t n, size_t size)
{
        return checked(calloc(MAX(n, 1), MAX(size, 1)));
}

void *xrealloc(void *p, size_t size)
{
        return checked(realloc(p, MAX(size, 1)));
}

void *xreallocarray(void *p, size_t n, size_t size)
{
        return checked(reallocarray(p, MAX(n, 1), MAX(size, 1)));
}

char *xstrdup(const char *text)
{
        return checked(strdup(text));
}

char *xstrndup(const char *text, size_t max_len)
{
        return checked(strndup(text, max_len));
}
