/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that arrays grow by doubling and are unchanged by a failure. */
#include "common/base/array.h"

#include <errno.h>

#include "test/lib/alloc_fault.h"
#include "test/lib/unit.h"

TEST(grows_and_keeps_the_content)
{
        CLEANUP(freep) size_t *v = NULL;
        size_t cap = 0;

        for (size_t n = 0; n < 33; n++) {
                ck_assert_int_eq(ARRAY_RESERVE(v, cap, n + 1), 0);
                ck_assert_uint_eq(cap, n < 16 ? 16 : n < 32 ? 32 : 64);
                v[n] = n;
        }
        ck_assert_int_eq(ARRAY_RESERVE(v, cap, 1000), 0);
        ck_assert_int_eq(ARRAY_RESERVE(v, cap, SIZE_MAX / sizeof(*v) + 2), -ENOMEM);
        alloc_fault_arm(0);
        ck_assert_int_eq(ARRAY_RESERVE(v, cap, 2000), -ENOMEM);
        ck_assert(alloc_fault_disarm());
        ck_assert_uint_eq(cap, 1024);
        for (size_t n = 0; n < 33; n++)
                ck_assert_uint_eq(v[n], n);
}

UNIT_MAIN();
