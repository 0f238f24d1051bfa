/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lzw - the compression of a ring, as Go's compress/lzw does it: bits from the least significant on, eight-bit literals, codes
 * of 9 to 12 bits, clear code 256, end code 257. Pure. */
#include "common/base/base.h"
#include "common/base/buf.h"

/* Appends the same bytes that Go's encoder gives. 0 or -ENOMEM. */
int lzw_encode(struct buf *out, const uint8_t *bytes, size_t n) MUST_CHECK;
/* Appends what @bytes unfold to, at most @max bytes; what stands behind the end code is ignored. 0; -EBADMSG: no end code,
 * a code that is not known yet; -E2BIG: more than @max; -ENOMEM. On failure @out has a part of it. */
int lzw_decode(struct buf *out, const uint8_t *bytes, size_t n, size_t max) MUST_CHECK;
