/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spare_pool.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/layer2/spare_pool.h"

#include "common/api/annotation.h"
#include "common/api/l2adv.h"

static unsigned families_of(const struct pool *p)
{
        unsigned families = 0;

        for (size_t i = 0; i < p->n_ranges; i++)
                families |= 1u << p->ranges[i].first.family;
        return families;
}

static bool has_alternative(const struct pool *pool, const struct spare_pool_config *config)
{
        const unsigned families = families_of(pool);

        for (size_t i = 0; i < config->n_pools; i++) {
                const struct pool *other = pool_of(config->pools[i]);
                bool is_alternative = other != pool && other->auto_assign && (families_of(other) & families);

                if (is_alternative)
                        return true;
        }
        return false;
}

bool spare_pool_is_likely(const struct pool *pool, const struct spare_pool_config *config)
{
        for (size_t i = 0; i < config->n_l2advs; i++)
                if (l2adv_selects_pool(l2adv_of(config->l2advs[i]), &pool->meta))
                        return false;
        return pool->auto_assign && config->n_l2advs > 0 && has_alternative(pool, config);
}

static bool requests_pool_or_ip(const struct service *s)
{
        return s->lb_ip[0] != '\0' || annotation_get(&s->meta, REQUEST_IPS_SUFFIX) ||
                annotation_get(&s->meta, REQUEST_POOL_SUFFIX);
}

const char *spare_pool_advice(
        const struct service *s, const struct pool *pool, const struct spare_pool_config *config)
{
        if (requests_pool_or_ip(s))
                return "";
        if (!spare_pool_is_likely(pool, config))
                return "";
        return ". If Services should use another pool, set autoAssign: false on this one, and move this Service "
               "with the annotation metallb.io/" REQUEST_POOL_SUFFIX;
}
