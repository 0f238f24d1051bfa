/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* radix - parses an integer as Go and YAML 1.1 write it. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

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

/* Parses an optional sign and prefix, and then digits. The result is rounded if it exceeds 2^53. */
static inline bool radix_parse(double *ret, const char *text)
{
        const char *digits = text + (*text == '-' || *text == '+');
        const unsigned base = radix_take_prefix(&digits);
        /* strtoull() alone would also accept spaces, a second sign and a second prefix. */
        const size_t n = strspn(digits, base == 16 ? "0123456789abcdefABCDEF" : "0123456789");
        const bool has_only_digits = n > 0 && digits[n] == '\0';
        char *end;

        errno = 0;
        *ret = (double)strtoull(digits, &end, (int)base);
        if (*text == '-')
                *ret = 0 - *ret; /* Unlike a negation, this gives no negative zero. */
        return has_only_digits && *end == '\0' && errno == 0;
}
