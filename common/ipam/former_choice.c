/* SPDX-License-Identifier: Apache-2.0 */
/* Uses former addresses to choose among addresses that have the same rank. Pure: no I/O, clock or logging. */
#include "common/ipam/internal.h"

bool ipam_former_find_in_pool(const struct ipam *m, const struct ipam_svc *s, const struct request *q,
        size_t f, struct ipam_target *to)
{
        IPAM_FOREACH_FORMER (x, s, f) {
                const struct ipam_range *r = ipam_range_at(m, &x->loss.ip);
                const bool is_in_pool = r && r->pool == to->pool;

                if (!is_in_pool)
                        continue;
                if (ipam_check_former(m, q, &x->loss.ip).reason)
                        continue;
                to->ip = x->loss.ip;
                to->is_chosen = true;
                return true;
        }
        return false;
}

bool ipam_former_find_before_reclaim(const struct ipam *m, const struct ipam_svc *s, const struct request *q,
        size_t f, struct ipam_target *to)
{
        const struct ipam_former *last = ipam_former_of_family(s->formers, f);
        const bool was_reclaim = last && last->loss.cause == FORMER_RECLAIM;

        if (!was_reclaim)
                return false;
        if (ipam_check_former(m, q, &last->loss.ip).reason)
                return false;
        *to = (struct ipam_target){
                .ip = last->loss.ip, .pool = ipam_range_at(m, &last->loss.ip)->pool, .is_chosen = true
        };
        return true;
}

unsigned ipam_former_cost(
        const struct ipam *m, const struct ipam_svc *s, const struct ipam_target *to, bool is_shared)
{
        const size_t f = ipam_family_index(to->ip.family);
        const struct ipam_former *last = ipam_former_of_family(s ? s->formers : nullptr, f);
        const bool is_in_last_pool = last && last->pool_hash == ipam_pool_name_hash(to->pool->spec->name);
        const bool spoils_return_of_other = !is_shared && ipam_is_former(m, &to->ip);
        unsigned position = IPAM_COST_OWN;

        IPAM_FOREACH_FORMER (x, s, f) {
                if (ip_equal(&x->loss.ip, &to->ip))
                        return position;
                position++;
        }
        if (spoils_return_of_other)
                return IPAM_COST_FORMER_OF_OTHER;
        return is_in_last_pool ? IPAM_COST_LAST_POOL : IPAM_COST_ANY;
}
