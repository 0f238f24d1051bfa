/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sets - whole and partial sets of addresses (speaker/failover/desired.h), for tests that play one of the speaker's two loops. */
#include "speaker/failover/failover.h"

struct desired *sets_between(const struct desired *was, const struct desired *is); /* a partial one */
/* Takes @d into *have, as the wire thread does; @duty, unless NULL, is told. */
void sets_adopt(struct desired **have, struct desired *d, struct duty *duty, uint64_t now_ms);
