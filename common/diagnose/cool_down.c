/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cool_down.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/cool_down.h"

#include <inttypes.h>
#include <string.h>

/* Returns the ready controller's --reuse-delay, "0" if there is no such controller or flag, or nullptr if the
 * Pods are unknown. */
static const char *configured_delay(const struct snapshot *s)
{
        const struct pod *controller = pods_find_ready_controller(s);
        const char *delay = controller ? pods_flag_value(controller, "reuse-delay") : nullptr;

        if (!snapshot_knows(s, SNAP_POD))
                return nullptr;
        return delay ? delay : "0";
}

static bool is_turned_off(const struct snapshot *s)
{
        const char *delay = configured_delay(s);

        return delay && !strpbrk(delay, "123456789");
}

static int64_t count_family(int64_t withheld, const struct ipam_counts *c, size_t f)
{
        return withheld > c->reserved[f] ? MIN(withheld - c->reserved[f], c->available[f]) : 0;
}

struct cool_down cool_down_subtract(const struct model *m, struct ipam_pool_info *info)
{
        const struct object *o = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info->name);
        /* The other Services may reserve IPs too. */
        const bool can_compare = o && !m->snap->lists[SNAP_SERVICE].single_service;
        struct cool_down c = { { 0, 0 } };

        if (!can_compare)
                return c;
        c.n[0] = count_family(pool_of(o)->reserved4, &info->counts, 0);
        c.n[1] = count_family(pool_of(o)->reserved6, &info->counts, 1);
        const bool applies = c.n[0] + c.n[1] > 0 && !is_turned_off(m->snap);

        if (!applies)
                return (struct cool_down){ { 0, 0 } };
        for (size_t f = 0; f < 2; f++) {
                info->counts.available[f] -= c.n[f];
                info->counts.reserved[f] += c.n[f];
        }
        return c;
}

const char *cool_down_describe(struct model *m, const struct cool_down *c)
{
        const int64_t n = c->n[0] + c->n[1];
        const char *delay;

        if (n == 0)
                return nullptr;
        delay = configured_delay(m->snap);
        if (!delay)
                return bounded_printf(m->arena,
                        "the controller withholds %" PRId64
                        " more IP%s, probably for a cool-down (--reuse-delay)",
                        n, n > 1 ? "s" : "");
        return bounded_printf(m->arena, "%" PRId64 " released %s cool-down (--reuse-delay=%s)", n,
                n > 1 ? "IPs are in their" : "IP is in its", delay);
}

const char *cool_down_describe_shortage(struct model *m, const char *name, const struct request *q)
{
        const bool wants[2] = { q->want4, q->want6 };
        struct ipam_pool_info info;
        struct cool_down c;

        if (!ipam_pool_get(m->ipam, name, &info))
                return nullptr;
        c = cool_down_subtract(m, &info);
        for (size_t f = 0; f < 2; f++) {
                const bool is_short = wants[f] && info.counts.available[f] == 0;

                if (!is_short)
                        c.n[f] = 0;
        }
        return cool_down_describe(m, &c);
}
