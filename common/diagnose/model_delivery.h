/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* model_delivery - runs the check of delivery.h on the model. Pure: no I/O, clock or logging. */
#include "common/diagnose/result.h"

/* Adds an error if @a is announced, but its traffic reaches no Pod of the Service. */
void model_diagnose_delivery(struct diagnose_context *ctx, const struct diagnose_address_result *a);
