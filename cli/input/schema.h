/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* schema - finds what the API server would reject in a file that is to be applied: unknown kinds, versions
 * and fields, and values of the wrong type. Pure: no I/O, clock or logging.
 *
 * Unknown fields are errors because kubectl requests strict validation; for other clients the server drops
 * them silently. The schema mirrors the CRDs, and a unit test compares the two. The meaning of the values in
 * spec is validated by the decoders, not here. A label without a value is an error too, because kubectl apply
 * drops it silently. */
#include "common/base/buf.h"
#include "common/base/json.h"

/* Validates one object, a List or an array, as parsed from a file. Objects of other API groups are ignored.
 * Returns 0, or -EINVAL after appending to @message why the first invalid object would be rejected. */
int schema_check(const cJSON *tree, struct buf *message) MUST_CHECK;
