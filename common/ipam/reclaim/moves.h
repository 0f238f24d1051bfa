/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* moves - finds the Services that `kubectl metallb reclaim` moves, and those that it cannot. Pure: no I/O, clock or logging.
 *
 * - Each Service has the target of target.h.
 * - A Service that shares an IP moves along if it has had that target too, or was created after the loss. If one of them is
 *   selected, all move. If one cannot move, none does.
 * - Of two Services that cannot share their target, the one that lost it first gets it.
 * - A move is blocked if a Service that has the target cannot share it, and stays. All other moves succeed together, also
 *   where they form a cycle. */
#include "common/ipam/plan.h"
#include "common/ipam/reclaim/target.h"

struct reclaim_input {
        struct plan_input in;
        bool is_selected;
        bool is_named; /* See reclaim_period.includes_undated. */
};

enum reclaim_obstacle {
        RECLAIM_NONE,
        RECLAIM_HOLDER_STAYS,
        RECLAIM_HOLDER_NOT_SELECTED, /* It has a target of its own. */
        RECLAIM_LOST_LATER, /* The other Service gets the target. */
        RECLAIM_SHARER_STAYS,
        RECLAIM_NOT_ALLOWED, /* The Service would move along with the other, but may not have the target. */
        RECLAIM_NEEDS_OTHER_FAMILY, /* The Service is pending, and would get only one of the two IPs that it requires. */
};

struct reclaim_move { /* One IP family of one Service. */
        const struct service *service;
        const char *key;
        struct ip from, to; /* The family of @from is IP_NONE if the Service has no such IP. */
        struct ip other_family; /* The other IP that the Service has after all moves, or IP_NONE. */
        int64_t lost_s; /* When the Service lost @to; 0 if that is unknown, or if it only moves along. */
        enum reclaim_obstacle obstacle;
        const char *other; /* The key of the Service that @obstacle is about, or "". */
};

struct reclaim_moves {
        struct reclaim_move *v; /* In the order of the input, and IPv4 first. */
        size_t n;
        size_t n_unselected; /* The Services that have a target, but are not selected. */
};

/* @m must have claimed the IPs of all Services in @v; see plan_claim_all(). The result is allocated in @a. */
struct reclaim_moves reclaim_find_moves(
        struct arena *a, const struct ipam *m, const struct reclaim_input *v, size_t n, int64_t since_s);
