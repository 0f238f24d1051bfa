/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* redact - removes everything that could hold a secret from an object, for a bug report. Pure: no I/O, clock or
 * logging.
 *
 * Free-form parts (annotations, environment variables, arguments, ConfigMap data) are filtered by allowlists,
 * so a setting that this file does not know loses its value. */
#include "common/diagnose/snapshot.h"

#define REDACTED "REDACTED"

/* Redacts the object @json of @kind in place. */
void redact_object(cJSON *json, enum snapshot_kind kind);
