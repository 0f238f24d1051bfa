/* SPDX-License-Identifier: Apache-2.0 */
/* Implements freep(), the only function of base.h. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

#include <stdlib.h>

void freep(void *p)
{
        void **owner = p;

        free(*owner);
        *owner = nullptr;
}
