/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* field_mask - the fields that the decoders read from Services, EndpointSlices and Namespaces. Tenants can make these
 * objects very large, so common/kube/stream.h drops the other fields of a large one while it arrives. Pure: no I/O, clock
 * or logging. */
#include "common/api/resource.h"
#include "common/base/json_prune.h"

/* Returns nullptr if objects of @type are only read whole. */
const struct json_mask *field_mask_of(const struct resource_type *type);
