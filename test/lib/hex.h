/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* hex - helpers for test vectors that are written as hex digits. */
#include "common/base/base.h"

/* Decodes @hex into a heap block of exactly the right size, so that ASan detects a read past the end. The
 * caller frees the block. Spaces between bytes are skipped. Anything else but lower-case hex digits fails the
 * test. */
uint8_t *hex_bytes(const char *hex, size_t *ret_n);
/* Fails the test unless @bytes equals the decoded @hex. @name identifies the test case in the failure
 * message. */
void hex_expect(const char *name, const void *bytes, size_t n, const char *hex);
