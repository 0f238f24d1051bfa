/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* allocation - explains a Service's IPs, or their absence, by what the allocator would do now
 * (model_simulate_allocation()). Pure: no I/O, clock or logging. */
#include "common/diagnose/result.h"

/* Returns why the Service has no IP, and sets the advice in ctx->fix. */
const char *allocation_describe_pending(struct diagnose_context *ctx);
/* Compares the IPs that the Service has with what the allocator would do now. */
void allocation_diagnose(struct diagnose_context *ctx);
/* Adds a note if a dual-stack Service has an IP of only one family. */
void allocation_note_missing_family(struct diagnose_context *ctx);
