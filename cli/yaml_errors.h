/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* misread - what is the matter with a text that is neither YAML nor JSON, in words for who wrote it. Pure.
 * A parser says where it gave up, which is often far from what a person must mend. */
#include "common/base/err.h"

/* The parser gave up with the words in @e. Puts better ones in their place where there are any: a byte that is no text, a
 * second object without "---" before it. Lines are counted from 1. ERR_MALFORMED, or -ENODATA: it ends in the middle. */
int misread_explain(struct err *e, const char *text, size_t len);
