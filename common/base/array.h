/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* array - grows an array that is kept as a pointer and a capacity. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

/* Makes room for at least @n elements of @size bytes. @array_ptr is the address of the pointer to the array,
 * which may move. The capacity starts at 16 and doubles. */
void array_reserve(void *array_ptr, size_t *cap, size_t n, size_t size);
#define ARRAY_RESERVE(array, cap, n) array_reserve(&(array), &(cap), (n), sizeof(typeof(*(array))))
