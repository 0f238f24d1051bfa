/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* field_mask - the fields that the decoders read, for the kinds that tenants write. A large object of such a kind is reduced
 * to them while it arrives (common/kube/stream.h), so it is never too large to be read. Pure: no I/O, clock or logging. */
#include "common/api/resource.h"
#include "common/base/json_prune.h"

/* Returns NULL if objects of @type are only read whole. */
const struct json_mask *field_mask_of(const struct resource_type *type);
