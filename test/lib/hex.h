/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* hex - bytes of test vectors, written as hex digits. */
#include "common/base/base.h"

/* Returns the bytes in a block of exactly their number (ASan sees a byte read behind them); free it. Blanks are skipped;
 * other characters fail the test. */
uint8_t *hex_bytes(const char *hex, size_t *ret_n);
/* Fails the test unless @bytes are those of @hex; @name says which row. */
void hex_expect(const char *name, const void *bytes, size_t n, const char *hex);
