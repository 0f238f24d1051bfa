/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes and compares hex test vectors. */
#include "test/lib/hex.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int digit_value(char c)
{
        const char *digits = "0123456789abcdef";
        const char *at = strchr(digits, c);

        ck_assert_msg(c && at, "not a hex digit: %d", c);
        return (int)(at - digits);
}

uint8_t *hex_bytes(const char *hex, size_t *ret_n)
{
        uint8_t *out = malloc(strlen(hex) / 2 + 1), *exact;
        size_t n = 0;

        ck_assert_ptr_nonnull(out);
        for (const char *p = hex; *p; p++) {
                if (*p == ' ')
                        continue;
                out[n++] = (uint8_t)(digit_value(p[0]) << 4 | digit_value(p[1]));
                p++;
        }
        exact = malloc(n ? n : 1);
        ck_assert_ptr_nonnull(exact);
        memcpy(exact, out, n);
        free(out);
        *ret_n = n;
        return exact;
}

void hex_expect(const char *name, const void *bytes, size_t n, const char *hex)
{
        size_t want_n, at = 0;
        uint8_t *want = hex_bytes(hex, &want_n);
        const uint8_t *got = bytes;

        while (at < n && at < want_n && got[at] == want[at])
                at++;
        ck_assert_msg(n == want_n && at == n, "%s: %zu bytes, expected %zu; they differ at %zu", name, n,
                want_n, at);
        free(want);
}
