/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* why_endpoints - counts a Service's endpoints by node, for the `why` command. Pure: no I/O, clock or logging. */
#include "common/base/buf.h"
#include "common/diagnose/model.h"

/* Appends a text such as "n1: 2 ready, n2: 0 ready and 1 not ready", or "none". A dual-stack Service has each Pod in
 * two EndpointSlices, so the address families are listed separately only if they differ. */
void why_describe_endpoints(struct buf *text, const struct model_service *s);
