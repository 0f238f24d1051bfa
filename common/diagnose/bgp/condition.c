/* SPDX-License-Identifier: Apache-2.0 */
/* The announced_bgp_*() functions of common/diagnose/condition.h. They need no model of the cluster, so the controller
 * can run them at every change. Pure: no I/O, clock or logging. */
#include "common/diagnose/condition.h"

#include "common/api/bgpadv.h"

unsigned announced_bgp_families(const struct announced_speakers *speakers, const struct bgpstatus *status)
{
        const struct announced_node *node = announced_find_node(speakers, status->node);
        unsigned families = 0;

        for (size_t i = 0; node && i < status->peers.n; i++) {
                const struct nodereport_session *session =
                        nodereport_find_session(&node->bgp, status->peers.v[i]);

                if (nodereport_session_carries(session, IP_V4))
                        families |= ANNOUNCED_FAMILY(IP_V4);
                if (nodereport_session_carries(session, IP_V6))
                        families |= ANNOUNCED_FAMILY(IP_V6);
        }
        return families;
}

bool announced_bgp_may_cover(const struct announced_lists *l, const struct object *pool)
{
        for (size_t i = 0; i < l->bgp[BGPCONF_ADVS].n; i++) {
                const struct bgpadv *adv = bgpadv_of(l->bgp[BGPCONF_ADVS].v[i]);
                bool may_cover = adv->error || bgpadv_selects_pool(adv, pool);

                if (may_cover)
                        return true;
        }
        return false;
}

unsigned announced_bgp_covered_families(const struct announced_lists *l, const struct service *s)
{
        unsigned families = 0;
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress; i++) {
                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                for (size_t k = 0; k < l->pools.n; k++) {
                        const struct object *pool = l->pools.v[k];
                        bool is_covered =
                                announced_pool_has(pool_of(pool), &ip) && announced_bgp_may_cover(l, pool);

                        if (is_covered)
                                families |= ANNOUNCED_FAMILY(ip.family);
                }
        }
        return families;
}
