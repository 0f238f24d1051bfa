/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* require - checks a property in a fuzz target. The fuzzer reports the abort as a finding. */
#include <stdlib.h>

static inline void require(bool condition)
{
        if (!condition)
                abort();
}
