/* SPDX-License-Identifier: Apache-2.0 */
/* Implements typo.h. Pure: no I/O, clock or logging. */
#include "common/base/typo.h"

#include <string.h>

size_t typo_distance(const char *a, const char *b)
{
        size_t row[TYPO_LEN_MAX + 1], n = strlen(b);

        if (n > TYPO_LEN_MAX || strlen(a) > TYPO_LEN_MAX)
                return SIZE_MAX;
        for (size_t j = 0; j <= n; j++)
                row[j] = j;
        for (size_t i = 0; a[i]; i++) {
                size_t before = row[0];

                row[0] = i + 1;
                for (size_t j = 0; j < n; j++) {
                        size_t changed = before + (a[i] != b[j]);

                        before = row[j + 1];
                        row[j + 1] = MIN(changed, MIN(row[j + 1], row[j]) + 1);
                }
        }
        return row[n];
}
