/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* join_wait - decides how long a starting speaker waits for the other speakers before it elects nodes. Pure: no
 * I/O, clock or logging.
 *
 * If all speakers start together, the first one would take all VIPs and reset the connections on them. But while
 * a speaker waits, its VIPs may be unanswered. So it waits only on proof that another speaker is about to join. */
#include "common/base/base.h"

constexpr int JOIN_WAIT_MAX_MS = 5000; /* Nothing delays the elections for longer. */
constexpr int JOIN_WAIT_COLD_START_MS = 3000; /* The longest wait for speakers that are starting. */
/* A running speaker's kernel accepts a connection within this time. A node that is down never responds. */
constexpr int JOIN_WAIT_CONNECT_MS = 300;

struct join_wait_facts {
        uint64_t age_ms; /* The time since the join started. */
        uint64_t dialed_ms; /* For how long the peers have been dialed; 0 if their addresses are unknown. */
        bool all_tried; /* See memberlist_initial_join_done(). */
        bool any_announces; /* A live member knows its VIPs and is not shutting down. */
        /* A peer that is not a live member has its port open, or its Pod has shown that it is starting. */
        bool any_listens, any_starts;
};

bool join_wait_is_over(const struct join_wait_facts *f);
