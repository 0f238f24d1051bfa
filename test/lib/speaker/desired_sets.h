/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* desired_sets - helpers for full and partial desired sets (speaker/failover/desired.h), for tests that stand
 * in for the control loop or the dataplane thread. */
#include "speaker/failover/failover.h"

/* Returns the partial set that turns @old into @now. */
struct desired *sets_between(const struct desired *was, const struct desired *is);
/* Applies @d to *current as the dataplane thread does, and takes ownership of @d. Also updates @failover,
 * unless that is NULL. */
void sets_adopt(struct desired **have, struct desired *d, struct failover *duty, uint64_t now_ms);
