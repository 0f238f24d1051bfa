/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* base - macros that every file uses: ownership helpers, compiler attributes and sizes. Pure: nothing here
 * allocates memory or keeps state. */
#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#define CLEANUP(fn)       __attribute__((cleanup(fn)))
#define MUST_CHECK        __attribute__((warn_unused_result))
#define PRINTF_LIKE(f, a) __attribute__((format(printf, f, a)))
#define ARRAY_LEN(a)      (sizeof(a) / sizeof((a)[0]))
#ifndef MIN /* <uv.h> includes <sys/param.h>, which also defines MIN and MAX. */
/* MIN and MAX evaluate one argument twice, so do not pass function calls. */
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#endif

#define container_of(p, T, m) ((T *)(void *)((char *)(p) - offsetof(T, m)))

/* Returns the pointer @p and sets @p to nullptr. This transfers ownership: the CLEANUP handler of @p then
 * does nothing. */
#define TAKE(p) \
        __extension__({ \
                typeof(p) *src_ = &(p), tmp_ = *src_; \
                *src_ = nullptr; \
                tmp_; \
        })

/* Given a destructor "T *fn(T *)", defines "void fnp(T **)" for use as CLEANUP(fnp). */
#define DEFINE_CLEANUP(T, fn) \
        [[maybe_unused]] static inline void fn##p(T **p) \
        { \
                *p = fn(*p); \
        } \
        struct require_semicolon

/* Cleanup handler for a local variable that must be passed to free(): CLEANUP(freep) char *text = nullptr; */
void freep(void *p);
