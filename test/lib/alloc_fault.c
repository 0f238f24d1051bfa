/* SPDX-License-Identifier: Apache-2.0 */
/* Implements allocation failure injection with the linker's __wrap_ functions and thread-local state. */
#include "test/lib/alloc_fault.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

void *__real_malloc(size_t size);
void *__real_calloc(size_t n, size_t size);
void *__real_realloc(void *p, size_t size);
char *__real_strdup(const char *s);
char *__real_strndup(const char *s, size_t n);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t n, size_t size);
void *__wrap_realloc(void *p, size_t size);
char *__wrap_strdup(const char *s);
char *__wrap_strndup(const char *s, size_t n);

static _Thread_local bool armed, triggered;
static _Thread_local unsigned remaining;

void alloc_fault_arm(unsigned n)
{
        armed = true;
        triggered = false;
        remaining = n;
}

bool alloc_fault_disarm(void)
{
        armed = false;
        return triggered;
}

bool alloc_fault_pause(void)
{
        bool was = armed;

        armed = false;
        return was;
}

void alloc_fault_resume(bool was_armed)
{
        armed = was_armed;
}

static bool should_fail(void)
{
        if (!armed || triggered || remaining-- > 0)
                return false;
        triggered = true;
        errno = ENOMEM;
        return true;
}

void *alloc_fault_malloc(size_t size)
{
        return should_fail() ? NULL : __real_malloc(size);
}

void *alloc_fault_calloc(size_t n, size_t size)
{
        return should_fail() ? NULL : __real_calloc(n, size);
}

void *alloc_fault_realloc(void *p, size_t size)
{
        return should_fail() ? NULL : __real_realloc(p, size);
}

void *__wrap_malloc(size_t size)
{
        return alloc_fault_malloc(size);
}

void *__wrap_calloc(size_t n, size_t size)
{
        return alloc_fault_calloc(n, size);
}

void *__wrap_realloc(void *p, size_t size)
{
        return alloc_fault_realloc(p, size);
}

char *__wrap_strdup(const char *s)
{
        return should_fail() ? NULL : __real_strdup(s);
}

char *__wrap_strndup(const char *s, size_t n)
{
        return should_fail() ? NULL : __real_strndup(s, n);
}
