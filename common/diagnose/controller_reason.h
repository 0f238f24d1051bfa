/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* controller_reason - finds the reason that the controller itself gives for a Service that lacks an IP. Pure: no I/O,
 * clock or logging.
 *
 * The controller knows more than the model's allocator: cool-downs, grace periods, restores, swaps and refused writes.
 * So its reason takes precedence where the two differ, unless no controller is ready to keep that reason up to date. */
#include "common/diagnose/model.h"

/* Returns the message of the Service's condition or event if the controller does not do what
 * model_simulate_allocation() has predicted, and otherwise nullptr. */
const char *controller_reason_find(const struct model *m, const struct model_service *s);
