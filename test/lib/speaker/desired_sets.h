/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* desired_sets - helpers for full and partial desired sets (speaker/layer2/shared/desired.h), for tests that stand
 * in for the control loop or the dataplane thread. */
#include "speaker/layer2/failover/failover.h"

/* Returns the partial set that turns @old into @now. */
struct desired *desired_sets_diff(const struct desired *old, const struct desired *now);
/* Applies @d to *current as the dataplane thread does, and takes ownership of @d. Also updates @failover,
 * unless that is nullptr. */
void desired_sets_apply(
        struct desired **current, struct desired *d, struct failover *failover, uint64_t now_ms);
