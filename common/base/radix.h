/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* radix - the prefixes that give the base of an integer in Go and in YAML 1.1. Pure: no I/O, clock or
 * logging. */
#include "common/base/base.h"

/* Skips the prefix 0x, 0b, 0o or 0 (octal) in either case, and returns the base of the digits that follow. */
static inline unsigned radix_take_prefix(const char **text)
{
        const char *p = *text;

        if (p[0] != '0' || p[1] == '\0')
                return 10;
        *text = p + 2;
        switch (p[1] | 0x20) {
        case 'x': return 16;
        case 'b': return 2;
        case 'o': return 8;
        default: *text = p + 1; return 8;
        }
}
