/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* target - chooses the former IP that `kubectl metallb reclaim` gives back to a Service. Pure: no I/O, clock or logging. */
#include "common/ipam/ipam.h"

struct reclaim_period {
        int64_t since_s; /* The Unix time from which a loss counts. */
        bool includes_undated; /* An IP of format 1 counts too, although its time and cause are unknown. */
};

static inline struct reclaim_period reclaim_default_period(int64_t now_s)
{
        return (struct reclaim_period){ .since_s = now_s - FORMER_IPS_RECENT_S };
}

/* True if the configuration took an IP from @s in @period, whether or not it may have that again. */
bool reclaim_has_loss(const struct service *s, struct reclaim_period period);
/* True if the Service of @q may have @ip, unless another Service is in the way. */
bool reclaim_is_allowed(const struct ipam *m, const struct request *q, const struct ip *ip);
/* Finds the oldest such IP of @family that the configuration took in @period. */
bool reclaim_find_target(struct former_ip *ret, const struct ipam *m, const struct request *q, uint8_t family,
        struct reclaim_period period);
/* True if a Service has the IP in spec.externalIPs or from another load balancer, so that no reclaim frees it. */
static inline bool reclaim_is_foreign_use(enum ipam_reason r)
{
        return r == IPAM_EXTERNAL_IP || r == IPAM_IN_OTHER_STATUS;
}
