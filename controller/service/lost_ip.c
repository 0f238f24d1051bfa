/* SPDX-License-Identifier: Apache-2.0 */
/* Implements lost_ip.h. Pure: no I/O, clock or logging. */
#include "controller/service/lost_ip.h"

struct lost_ip lost_ip_of(const struct plan *p, int64_t wall_s)
{
        const bool has_lost_ip = p->former_ips && p->state != PLAN_UNMANAGED;
        /* When the Service last lost an IP through the configuration, and for any other cause. */
        int64_t taken_s = 0, other_loss_s = 0;

        if (!has_lost_ip)
                return (struct lost_ip){};
        const struct former_ips l = former_ips_parse(p->former_ips);

        for (const struct former_ip *x = l.v; x < l.v + l.n; x++) {
                int64_t *last_s = x->cause == FORMER_CONFIGURATION ? &taken_s : &other_loss_s;

                *last_s = MAX(*last_s, x->lost_s);
        }
        return (struct lost_ip){ .remaining_s = MAX(taken_s + LOST_IP_REPORTED_S - wall_s, INT64_C(0)),
                .is_unreplaced = p->state == PLAN_PENDING && taken_s > 0 && taken_s >= other_loss_s };
}
