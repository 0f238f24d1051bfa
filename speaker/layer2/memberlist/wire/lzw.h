/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lzw - memberlist's message compression, compatible with Go's compress/lzw. Pure: no I/O, clock or logging.
 *
 * The format has least-significant-bit-first order, 8-bit literals, codes of 9 to 12 bits, clear code 256 and
 * end code 257. */
#include "common/base/base.h"
#include "common/base/buf.h"

/* Compresses @bytes and appends the result, which is identical to the output of Go's encoder. */
void lzw_encode(struct buf *out, const uint8_t *bytes, size_t n);
/* Decompresses @bytes and appends at most @max bytes to @out. Input after the end code is ignored. Returns 0,
 * -EBADMSG for a missing end code or an undefined code, or -E2BIG if the output exceeds @max. On failure @out
 * contains partial output. */
int lzw_decode(struct buf *out, const uint8_t *bytes, size_t n, size_t max) MUST_CHECK;
