/* SPDX-License-Identifier: Apache-2.0 */
/* Implements reclaim_request.h. Pure: no I/O, clock or logging. */
#include "common/ipam/conditions/reclaim_request.h"

const char *reclaim_request_format(struct arena *a, const struct ip *ips, size_t n)
{
        char list[CONDITION_IPS_TEXT_MAX];

        return arena_printf(
                a, "kubectl metallb reclaim has requested %s", condition_ips_format(ips, n, list));
}

bool reclaim_request_exists(const struct service *s)
{
        return condition_get(&s->conditions, RECLAIM_REQUEST_TYPE) != nullptr;
}

int64_t reclaim_request_time(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, RECLAIM_REQUEST_TYPE);

        assert(c);
        return c->last_transition_s;
}

struct condition_ips reclaim_request_parse(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, RECLAIM_REQUEST_TYPE);

        return condition_ips_parse(c ? c->message : "");
}
