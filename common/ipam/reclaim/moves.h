/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* moves - finds the Services that `kubectl metallb reclaim` moves, and those that it cannot. Pure: no I/O, clock or logging.
 *
 * - Each Service has the target of target.h.
 * - A Service that shares an IP moves along if it has had that target too, or was created after the loss. If one of them is
 *   selected, all move. If one cannot move, none does.
 * - Of two Services that cannot share their target, the one that lost it first gets it.
 * - A move is blocked if the Service would no longer be announced.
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
        RECLAIM_NOT_REVERTED, /* Only for RECLAIM_AT. Otherwise such a loss is no target. */
        RECLAIM_NOT_ADVERTISED, /* The present IP is advertised, and the target would not be. */
        RECLAIM_NOT_ALLOWED, /* The Service would move along with the other, but may not have the target. */
        /* The Service is pending, and would get only one of the two IPs that it requires. */
        RECLAIM_NEEDS_OTHER_FAMILY,
};

struct reclaim_move { /* One IP family of one Service. */
        const struct service *service;
        const char *key;
        struct ip from, to; /* The family of @from is IP_NONE if the Service has no such IP. */
        const char *from_pool, *to_pool; /* "" if there is none. They are valid until the pools change. */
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

struct reclaim_query {
        /* It must have claimed the IPs of all Services in @v; see plan_claim_all(). */
        const struct ipam *ipam;
        const struct reclaim_input *v;
        size_t n;
        struct reclaim_period period;
        /* True if an advertisement selects @s and the pool called @pool. */
        bool (*is_advertised)(const void *ctx, const struct service *s, const char *pool);
        const void *ctx;
};

static inline struct reclaim_period reclaim_period_of(
        const struct reclaim_query *query, const struct reclaim_input *input)
{
        return (struct reclaim_period){ query->period.scope, query->period.time_s, input->is_named };
}

/* The result is allocated in @a. */
struct reclaim_moves reclaim_find_moves(struct arena *a, const struct reclaim_query *query);
