/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* schema - what an API server would not take from a file that is to be applied: kinds, versions and fields that it does not
 * know, and values of another type. Pure. kubectl asks the server to be strict; what is not, drops unknown fields silently.
 * As in the CustomResourceDefinitions: a test compares the two. What values mean the decoders judge. */
#include "common/base/json.h"

/* One object, a List of them, or an array, as read from a file. 0, or -EINVAL with words about the first that would be
 * refused. Objects of other groups are not looked at. */
int schema_check(const cJSON *tree, struct err *e) MUST_CHECK;
