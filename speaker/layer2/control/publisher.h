/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* publisher - decides when the next desired set goes to the dataplane thread. Each set wakes that thread and may
 * make the kernel install a new packet filter, so publishing is rate limited. Pure: no I/O, clock or logging. */
#include "speaker/layer2/view/l2view.h"

struct publisher { /* Zero-initialize before use. */
        bool is_needed; /* Set by the caller when the desired set may have changed. */
        uint64_t next_ms; /* Earliest time at which the next set may be published. */
        uint64_t gap_ms; /* Current minimum interval between sets; 0 before the first set. */
        uint64_t digest; /* Digest of the last set; 0 if there was none, or if that set was partial. */
};

uint64_t publisher_deadline(const struct publisher *p); /* UINT64_MAX if no set is needed. */
/* Returns the set to publish now, or nullptr. @incomplete is desired.incomplete. */
struct desired *publisher_next(struct publisher *p, struct l2view *view, bool incomplete, size_t n_services,
        uint64_t now_ms) MUST_CHECK;
