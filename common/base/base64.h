/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* base64 - decodes text from base64 (RFC 4648 section 4). Pure: no I/O, clock or logging. */
#include "common/base/err.h"

/* Decodes @text into a NUL-terminated string, which the caller frees. Skips whitespace and line breaks. Returns 0, or
 * ERR_MALFORMED if @text is not base64 or encodes a NUL byte. */
int base64_decode_text(char **ret, const char *text) MUST_CHECK;
