/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2status - the kind ServiceL2Status, for speaker/status/service_status.h. Its list holds the interfaces on which
 * the node announces the Service, and is empty for all interfaces. */
#include "speaker/status/status_object.h"

extern const struct status_object_kind l2status_kind;

void l2status_warn(const char *reason, int code); /* For service_status_conf.warn. */
