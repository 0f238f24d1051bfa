/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* convert - answers ConversionReviews for BGPPeer, v1beta1 <-> v1beta2. Pure.
 *
 * The two share names and types of most fields. What only v1beta2 has travels in CONVERT_ANNOTATION when an object is shown
 * as v1beta1 (API servers let a conversion change annotations, and no other metadata), and comes back from there:
 * writing with either version loses nothing. */
#include "common/base/buf.h"
#include "common/base/err.h"

#define CONVERT_ANNOTATION "metallb.io/bgppeer-v1beta2"
#define CONVERT_PATH       "/convert"

/* @body: a ConversionReview of apiextensions.k8s.io v1 or v1beta1; the answer is of the same version. 0 also when the
 * answer is a failure (an object that is no BGPPeer, an unknown version); ERR_MALFORMED: no review that could be answered;
 * ERR_TOO_BIG, -ENOMEM; with words. */
int convert_review(struct buf *out, const char *body, size_t len, struct err *e) MUST_CHECK;
