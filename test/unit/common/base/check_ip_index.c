/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of common/base/ip_index.h against a comparison with every range. */
#include "common/base/ip_index.h"
#include "test/lib/unit.h"

constexpr int RANGES_MAX = 40;

static struct ip_range ranges[RANGES_MAX];

/* Returns ranges of both families, of which some are nested, equal or disjoint. */
static struct ip_range make_range(size_t seed)
{
        const enum ip_family family = seed % 5 == 0 ? IP_V6 : IP_V4;
        const uint8_t first = (uint8_t)(seed * 37 % 101);
        const uint8_t length = (uint8_t)(seed % 7 == 0 ? seed % 90 : seed % 3);

        return (struct ip_range){ { family, { first } }, { family, { (uint8_t)(first + length) } } };
}

static void count(void *counts, const void *owner)
{
        ((unsigned *)counts)[(const struct ip_range *)owner - ranges]++;
}

TEST(finds_each_overlap_once, .rows = RANGES_MAX)
{
        CLEANUP(ip_index_fini) struct ip_index index = {};
        const size_t n = (size_t)_i;

        for (size_t i = 0; i < n; i++) {
                ranges[i] = make_range(n + 3 * i);
                ip_index_add(&index, &ranges[i], &ranges[i]);
        }
        ip_index_seal(&index);
        for (size_t seed = 0; seed < 200; seed++) {
                const struct ip_range wanted = make_range(seed);
                unsigned counts[RANGES_MAX] = {};

                ip_index_each_overlap(&index, &wanted, count, counts);
                for (size_t i = 0; i < n; i++)
                        ck_assert_uint_eq(counts[i], ip_range_overlaps(&ranges[i], &wanted));
        }
}

UNIT_MAIN();
