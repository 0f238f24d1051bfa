/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* typo - measures how far a word is from the one that was probably meant. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

constexpr int TYPO_LEN_MAX = 40; /* Longest name for which a correction is suggested. */
constexpr int TYPO_DISTANCE_MAX = 2; /* Largest distance at which a correction is suggested. */

/* Returns the Levenshtein distance: the number of characters to insert, delete or replace. Returns SIZE_MAX if
 * a word is longer than TYPO_LEN_MAX. */
size_t typo_distance(const char *a, const char *b);
