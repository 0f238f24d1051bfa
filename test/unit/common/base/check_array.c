/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that arrays grow by doubling and keep their content. */
#include "common/base/array.h"

#include "test/lib/unit.h"

TEST(grows_and_keeps_the_content)
{
        CLEANUP(freep) size_t *v = nullptr;
        size_t cap = 0;

        for (size_t n = 0; n < 33; n++) {
                ARRAY_RESERVE(v, cap, n + 1);
                ck_assert_uint_eq(cap, n < 16 ? 16 : n < 32 ? 32 : 64);
                v[n] = n;
        }
        ARRAY_RESERVE(v, cap, 1000);
        ck_assert_uint_eq(cap, 1024);
        for (size_t n = 0; n < 33; n++)
                ck_assert_uint_eq(v[n], n);
}

UNIT_MAIN();
