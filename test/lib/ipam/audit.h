/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* audit - cross-checks all internal data structures of an allocator and fails the test on any inconsistency.
 * It is slow, so use it only with small pools. */
#include <check.h>

#include "common/ipam/ipam.h"

/* Cheap assertions. Every libcheck assertion writes to a file, which is too slow for millions of checks. */
#define MUST(x) \
        do { \
                if (!(x)) \
                        ck_abort_msg("not so: %s", #x); \
        } while (0)
#define MUST_MSG(x, ...) \
        do { \
                if (!(x)) \
                        ck_abort_msg(__VA_ARGS__); \
        } while (0)

void ipam_audit(const struct ipam *m);
/* Returns the number of wait queues that were checked since the last event. */
size_t ipam_audit_n_checked_queues(const struct ipam *m);
