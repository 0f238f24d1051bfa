/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* label - converts an object name to a label value. A name may have 253 bytes, but a label value only 63.
 * Pure: no I/O, clock or logging. */
#include "common/base/base.h"

constexpr int LABEL_VALUE_MAX = 64; /* Buffer size, including the terminating NUL. */

/* Copies @name to @out if the name has at most 63 bytes. Otherwise writes the first 40 bytes of the name, "-"
 * and 22 hex digits of the name's SHA-256 hash; the hash keeps long names distinct. Returns @out. */
const char *label_value(char out[static LABEL_VALUE_MAX], const char *name);
