/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the order of objects by name and by age. */
#include "common/api/order.h"

#include "test/lib/unit.h"

static const struct object oldest_first[] = { { .created_s = 1, .ns = "z", .name = "d" },
        { .created_s = 2, .ns = "a", .name = "b" }, { .created_s = 2, .ns = "a", .name = "c" },
        { .created_s = 2, .ns = "a-b", .name = "a" }, { .created_s = INT64_MAX, .ns = "a", .name = "e" } };

TEST(age_then_namespace_then_name)
{
        for (size_t i = 0; i < ARRAY_LEN(oldest_first); i++)
                for (size_t k = 0; k < ARRAY_LEN(oldest_first); k++) {
                        int order = object_compare_age(&oldest_first[i], &oldest_first[k]);

                        ck_assert_msg((order < 0) == (i < k) && (order > 0) == (i > k), "%zu, %zu", i, k);
                }
}

TEST(sorts_by_name)
{
        const struct object *v[ARRAY_LEN(oldest_first)];

        for (size_t i = 0; i < ARRAY_LEN(v); i++)
                v[i] = &oldest_first[i];
        object_sort_by_name(nullptr, 0);
        object_sort_by_name(v, ARRAY_LEN(v));
        for (size_t i = 0; i < ARRAY_LEN(v); i++)
                ck_assert_int_eq(v[i]->name[0], 'a' + (int)i);
}

UNIT_MAIN();
