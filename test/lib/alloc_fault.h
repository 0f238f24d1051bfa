/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* alloc_fault - makes the n-th memory allocation of the current thread fail.
 *
 * The linker's --wrap option redirects malloc, calloc, realloc, strdup and strndup in the project's object
 * files to this module. For a shared library, pass alloc_fault_malloc() and the related functions to the
 * library's own hooks (cJSON_InitHooks, uv_replace_allocator).
 *
 *     for (unsigned n = 0;; n++) {
 *             alloc_fault_arm(n);
 *             r = x_new(&x);
 *             if (!alloc_fault_disarm())
 *                     break;
 *             assert(r == -ENOMEM);
 *     } */
#include "common/base/base.h"

void alloc_fault_arm(unsigned n); /* Lets @n allocations succeed and makes the next one fail. */
/* Stops the injection. Returns true if an allocation was made to fail since alloc_fault_arm(). */
bool alloc_fault_disarm(void);
/* Call these two functions around test code that runs while a fault is armed. Allocations in between succeed
 * and are not counted. Pass the result of the first function to the second. */
bool alloc_fault_pause(void);
void alloc_fault_resume(bool was_armed);
void *alloc_fault_malloc(size_t size);
void *alloc_fault_calloc(size_t n, size_t size);
void *alloc_fault_realloc(void *p, size_t size);
