/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* service - diagnoses one Service and describes its problems to the user, most severe first. Pure: no I/O,
 * clock or logging.
 *
 * The findings are shown by `kubectl metallb why` and in the Service condition metallb.io/Announced
 * (common/diagnose/condition.h). Each finding comes from one observable fact: an election result, a rejected
 * allocation or a speaker's report.
 *
 * This module checks what holds for every protocol: the type and class, the allocation (allocation.h), the
 * pool and the endpoints. It leaves the rest to layer2/layer2.h. */
#include "common/diagnose/result.h"

/* Diagnoses @s. Strings are allocated in m->arena. Calls model_simulate_allocation(), unless the list of
 * Services is partial or the pools are unknown. Returns 0 or ERR_TOO_BIG. */
int diagnose_service(struct diagnose_result *ret, struct model *m, struct model_service *s) MUST_CHECK;
