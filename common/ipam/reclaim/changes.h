/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* changes - groups the IPs that Services have lost by the time of the loss. A change is the IPs that were lost at one time.
 * Pure: no I/O, clock or logging. */
#include "common/ipam/reclaim/moves.h"

struct reclaim_loss {
        const struct service *service;
        struct former_ip former;
        /* The pools of the lost IP and of the Service's present IP of that family, or "". They are valid until the pools change. */
        const char *pool, *present_pool;
        const char *holder; /* The key of another Service that has the IP now, or nullptr. */
        bool is_reverted; /* See reclaim_is_reverted(). */
};

struct reclaim_change {
        int64_t at_s; /* 0 for the IPs of format 1. */
        const struct reclaim_loss *losses; /* By namespace and name. */
        size_t n_losses, n_services;
};

struct reclaim_changes {
        struct reclaim_change *v; /* The most recent first. */
        size_t n;
};

enum reclaim_filter { RECLAIM_ALL_LOSSES, RECLAIM_REVERTED_LOSSES };

/* Returns the changes that have cost the selected Services of @query an IP. The result is allocated in @a. */
struct reclaim_changes reclaim_find_changes(
        struct arena *a, const struct reclaim_query *query, enum reclaim_filter filter);
