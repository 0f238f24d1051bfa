/* SPDX-License-Identifier: Apache-2.0 */
/* Computes and applies partial desired sets for tests; see desired_sets.h. */
#include "test/lib/speaker/desired_sets.h"

#include "test/lib/unit.h"

static bool is_same(const struct desired_vip *a, const struct desired_vip *b)
{
        bool same = a && a->candidates == b->candidates && a->probe_first == b->probe_first &&
                a->probe_only == b->probe_only && a->comparable == b->comparable &&
                a->was_used == b->was_used && a->endpoints_digest == b->endpoints_digest &&
                a->tcp_port == b->tcp_port && desired_local_pods_cmp(&a->local_pods, &b->local_pods) == 0 &&
                a->n_interfaces == b->n_interfaces;

        for (size_t i = 0; same && i < b->n_interfaces; i++)
                same = desired_vip_allows(a, b->interfaces[i]);
        return same;
}

struct desired *desired_sets_diff(const struct desired *old, const struct desired *now)
{
        struct desired *d = desired_new(0);

        for (size_t i = 0; i < old->n; i++) {
                if (desired_find(now, &old->vips[i].ip))
                        continue;
                desired_add(d, &old->vips[i].ip, nullptr, 0);
                d->vips[d->n - 1].removed = true;
        }
        for (size_t i = 0; i < now->n; i++)
                if (!is_same(desired_find(old, &now->vips[i].ip), &now->vips[i]))
                        desired_put(d, &now->vips[i]);
        d->is_partial = true;
        desired_seal(d);
        return d;
}

static void apply_vip(
        struct desired *current, const struct desired_vip *v, struct failover *failover, uint64_t now_ms)
{
        const struct desired_vip *old = desired_find(current, &v->ip);

        if (!v->removed) {
                size_t at = desired_put(current, v);

                if (failover)
                        failover_put_vip(failover, at, !old, now_ms);
        } else if (old) {
                if (failover)
                        failover_drop_vip(failover, (size_t)(old - current->vips), now_ms);
                desired_drop(current, (size_t)(old - current->vips));
        }
}

void desired_sets_apply(
        struct desired **current, struct desired *d, struct failover *failover, uint64_t now_ms)
{
        if (d->is_partial) {
                if (failover)
                        failover_begin_partial(failover, d);
                for (size_t i = 0; i < d->n; i++)
                        apply_vip(*current, &d->vips[i], failover, now_ms);
                (*current)->node_ineligible = d->node_ineligible;
                (*current)->incomplete = d->incomplete;
                if (failover)
                        failover_finish_partial(failover);
                (void)desired_free(d);
        } else {
                if (failover)
                        failover_set_desired(failover, d, now_ms);
                (void)desired_free(*current);
                *current = d;
        }
}
