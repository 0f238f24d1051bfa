/* SPDX-License-Identifier: Apache-2.0 */
/* Implements array.h. */
#include "common/base/array.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

void array_reserve(void *array_ptr, size_t *cap, size_t n, size_t size)
{
        size_t next = MAX(*cap, (size_t)16);
        void *array;

        if (n <= *cap)
                return;
        while (next < n)
                if (ckd_mul(&next, next, 2))
                        alloc_failed();
        memcpy(&array, array_ptr, sizeof(array)); /* The pointer's type is not void *, so copy its bytes. */
        array = xreallocarray(array, next, size);
        memcpy(array_ptr, &array, sizeof(array));
        *cap = next;
}
