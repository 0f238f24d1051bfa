/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* target - chooses the former IP that `kubectl metallb reclaim` gives back to a Service. Pure: no I/O, clock or logging.
 *
 * A loss does not count once the Service has left a later IP of that family by its own request or type, or by a write to
 * its status, because its owner has then chosen the next IP. */
#include "common/ipam/ipam.h"

enum reclaim_scope {
        /* The IPs that were taken away at reclaim_period.time_s or later, except temporary ones. */
        RECLAIM_SINCE,
        RECLAIM_NEW, /* The same, but only those since the Service's last reclaim. */
        RECLAIM_AT, /* The IPs that were taken away, or replaced by a reclaim, at exactly that time. */
};

struct reclaim_period {
        enum reclaim_scope scope;
        int64_t time_s; /* Unix time. */
        bool includes_undated; /* An IP of format 1 counts too, although its time and cause are unknown. */
};

static inline struct reclaim_period reclaim_recent_period(int64_t now_s)
{
        return (struct reclaim_period){ .scope = RECLAIM_SINCE, .time_s = now_s - FORMER_IPS_RECENT_S };
}

/* Returns the losses in @former_message that count in @period, the most recent of each family first. */
struct former_ips reclaim_losses(const char *former_message, struct reclaim_period period);
/* True if @s has such a loss, whether or not it may have the IP again. */
bool reclaim_has_loss(const struct service *s, struct reclaim_period period);
/* True if the Service of @q may have @ip, unless another Service is in the way. */
bool reclaim_is_allowed(const struct ipam *m, const struct request *q, const struct ip *ip);
/* True if what has caused @loss no longer applies. */
bool reclaim_is_reverted(const struct ipam *m, const struct request *q, const struct former_ip *loss);
/* Finds the oldest such loss of @family in @period. */
bool reclaim_find_target(struct former_ip *ret, const struct ipam *m, const struct request *q,
        enum ip_family family, struct reclaim_period period);
/* True if a Service has the IP in spec.externalIPs or from another load balancer, so that no reclaim frees it. */
static inline bool reclaim_is_foreign_use(enum ipam_reason r)
{
        return r == IPAM_EXTERNAL_IP || r == IPAM_IN_OTHER_STATUS;
}
