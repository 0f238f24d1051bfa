/* SPDX-License-Identifier: Apache-2.0 */
/* Computes and applies partial desired sets for tests; see desired_sets.h. */
#include "test/lib/speaker/desired_sets.h"

#include "test/lib/alloc_fault.h"
#include "test/lib/unit.h"

static bool is_same(const struct desired_vip *a, const struct desired_vip *b)
{
        bool same = a && a->candidates == b->candidates && a->probe_first == b->probe_first && a->n_interfaces == b->n_interfaces;

        for (size_t i = 0; same && i < b->n_interfaces; i++)
                same = desired_vip_allows(a, b->interfaces[i]);
        return same;
}

struct desired *sets_between(const struct desired *was, const struct desired *is)
{
        struct desired *d = NULL;

        ck_assert_int_eq(desired_new(&d, 0), 0);
        for (size_t i = 0; i < was->n; i++) {
                if (desired_find(is, &was->vips[i].ip))
                        continue;
                ck_assert_int_eq(desired_add(d, &was->vips[i].ip, NULL, 0), 0);
                d->vips[d->n - 1].removed = true;
        }
        for (size_t i = 0; i < is->n; i++)
                if (!is_same(desired_find(was, &is->vips[i].ip), &is->vips[i]))
                        ck_assert_int_ge(desired_put(d, &is->vips[i]), 0);
        d->is_partial = true;
        desired_seal(d);
        return d;
}

static void adopt_one(struct desired *have, const struct desired_vip *v, struct failover *duty, uint64_t now_ms)
{
        const struct desired_vip *was = desired_find(have, &v->ip);

        if (!v->removed) {
                int at = desired_put(have, v);

                ck_assert_int_ge(at, 0);
                if (duty)
                        failover_put_vip(duty, (size_t)at, !was, now_ms);
        } else if (was) {
                if (duty)
                        failover_drop_vip(duty, (size_t)(was - have->vips), now_ms);
                desired_drop(have, (size_t)(was - have->vips));
        }
}

void sets_adopt(struct desired **have, struct desired *d, struct failover *duty, uint64_t now_ms)
{
        bool paused = alloc_fault_pause();

        if (d->is_partial) {
                ck_assert(!duty || failover_begin_partial(duty, d) == 0);
                for (size_t i = 0; i < d->n; i++)
                        adopt_one(*have, &d->vips[i], duty, now_ms);
                if (duty)
                        failover_finish_partial(duty);
                (void)desired_free(d);
        } else {
                ck_assert(!duty || failover_set_desired(duty, d, now_ms) == 0);
                (void)desired_free(*have);
                *have = d;
        }
        alloc_fault_resume(paused);
}
