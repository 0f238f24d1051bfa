/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* convert - handles ConversionReviews that convert BGPPeer between v1beta1 and v1beta2. Pure: no I/O, clock
 * or logging.
 *
 * Most fields have the same name and type in both versions. When an object is converted to v1beta1, the
 * fields that exist only in v1beta2 are saved in the annotation CONVERT_ANNOTATION. (The API server lets a
 * conversion change annotations, but not the other metadata.) The reverse conversion restores them, so
 * writing through either version loses no data. */
#include "common/base/buf.h"
#include "common/base/err.h"

#define CONVERT_ANNOTATION "metallb.io/bgppeer-v1beta2"
#define CONVERT_PATH       "/convert"

/* Appends the response to the ConversionReview in @body. The review may be apiextensions.k8s.io v1 or
 * v1beta1, and the response has the same version. Returns 0 even if the response reports a failure, such as
 * an object that is not a BGPPeer or an unknown version. Otherwise returns ERR_MALFORMED (@body is not a
 * usable review) or ERR_TOO_BIG, with a message in @e. */
int convert_review(struct buf *out, const char *body, size_t len, struct err *e) MUST_CHECK;
