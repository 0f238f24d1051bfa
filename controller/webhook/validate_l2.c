/* SPDX-License-Identifier: Apache-2.0 */
/* validate_l2 - validates IPAddressPools and L2Advertisements. The decoders have already found the errors
 * within a single object; this file reports them and checks the object against other objects. Pure: no I/O,
 * clock or logging. */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/diagnose/l2adv.h"
#include "common/ipam/overlap.h"
#include "controller/webhook/internal.h"

#define BIT(kind) (1u << (kind))

/* ---- overlapping pools ---- */

static int judge_overlap(struct admit *a, struct pool *p, const struct admit_view *pools)
{
        CLEANUP(overlap_fini) struct overlap o = { 0 };
        int r;

        if (!pools->known)
                return 0;
        if (a->op == ADMIT_CREATE)
                /* A new pool counts as the youngest, whatever its timestamp says. */
                p->meta.created_s = INT64_MAX;
        r = overlap_check(&o, pools->v, pools->n, p);
        if (r < 0 || !o.error)
                return r;
        if (o.invalidated_pool)
                return admit_deny(a, "pool \"%s\" could no longer be used: %s", o.invalidated_pool, o.error);
        if (!o.is_tolerable)
                return admit_deny(a, "%s", o.error);
        admit_warn(a, "IPAddressPool %.60s gives out nothing until %.60s no longer has its addresses",
                p->meta.name, o.overlaps_with);
        return 0;
}

/* ---- IPAddressPool ---- */

static int by_name(const void *a, const void *b)
{
        return strcmp((*(const struct object *const *)a)->name, (*(const struct object *const *)b)->name);
}

const struct object **admit_sorted(const struct admit_view *view)
{
        const struct object **v = calloc(view->n + 1, sizeof(const struct object *));

        for (size_t i = 0; v && i < view->n; i++)
                v[i] = view->v[i];
        if (v && view->n > 1)
                qsort(v, view->n, sizeof(*v), by_name);
        return v;
}

static int warn_uncovered(struct admit *a, const struct pool *p, const struct admit_world *w)
{
        CLEANUP(freep) const struct object **ads = NULL;
        struct diagnose_l2adv_result v;

        if (!w->view[ADMIT_ADS].known)
                return 0;
        ads = admit_sorted(&w->view[ADMIT_ADS]);
        if (!ads)
                return -ENOMEM;
        diagnose_l2adv_pool(&v, &(struct diagnose_l2adv_input){ .l2advs = ads, .n_l2advs = w->view[ADMIT_ADS].n }, p);
        if (!v.ok)
                admit_warn(a, "IPAddressPool %.60s: %.180s", p->meta.name, v.message);
        return 0;
}

unsigned admit_pool_needs(const struct admit *a)
{
        unsigned needs = BIT(ADMIT_POOLS) | BIT(ADMIT_ADS);
        const struct pool *now = a->object ? pool_of(a->object) : NULL,
                          *old = a->old ? pool_of(a->old) : NULL;

        if (!old || a->spec_same || a->op == ADMIT_CREATE || (now && now->error))
                return needs;
        needs |= BIT(ADMIT_SERVICES);
        if ((now && now->ns_selectors.n > 0) || old->ns_selectors.n > 0)
                needs |= BIT(ADMIT_NAMESPACES);
        return needs;
}

int admit_pool(struct admit *a, const struct admit_world *w)
{
        struct pool *p = (struct pool *)a->object;
        const struct pool *old = a->old ? pool_of(a->old) : NULL;
        int r;

        if (a->op == ADMIT_DELETE)
                return old ? admit_lost(a, w, old, NULL) : 0;
        if (a->spec_same && p->error && old->error && strcmp(p->error, old->error) == 0) {
                admit_warn(a, "the pool still cannot be used: %s", p->error);
                return 0;
        }
        if (p->error)
                return admit_deny(a, "%s", p->error);
        if (!a->spec_same) {
                r = judge_overlap(a, p, &w->view[ADMIT_POOLS]);
                if (r < 0 || a->code)
                        return r;
        }
        if (old && !a->spec_same) {
                r = admit_lost(a, w, old, p);
                if (r < 0)
                        return r;
        }
        return warn_uncovered(a, p, w);
}

/* ---- L2Advertisement ---- */

unsigned admit_ad_needs(const struct admit *a)
{
        unsigned needs = BIT(ADMIT_POOLS);

        if (a->op == ADMIT_DELETE)
                return 0;
        if (a->object && l2adv_of(a->object)->node_selectors.n > 0)
                needs |= BIT(ADMIT_NODES);
        return needs;
}

static int warn_in_vain(struct admit *a, const struct l2adv *l, const struct admit_world *w)
{
        const struct admit_view *pools = &w->view[ADMIT_POOLS], *nodes = &w->view[ADMIT_NODES];
        CLEANUP(freep) const struct object **by = NULL, **all = NULL;
        struct diagnose_l2adv_input world = { .n_pools = pools->n, .n_nodes = nodes->n, .nodes_known = nodes->known };
        struct diagnose_l2adv_result v;

        if (!pools->known)
                return 0;
        world.pools = by = admit_sorted(pools);
        world.nodes = all = admit_sorted(nodes);
        if (!by || !all)
                return -ENOMEM;
        diagnose_l2adv(&v, &world, l);
        if (!v.ok)
                admit_warn(
                        a, "L2Advertisement %.60s does not do all it says: %.160s", l->meta.name, v.message);
        return 0;
}

int admit_ad(struct admit *a, const struct admit_world *w)
{
        const struct l2adv *l = a->object ? l2adv_of(a->object) : NULL;
        const char *mistake = l ? l2adv_config_error(l) : NULL;

        if (a->op == ADMIT_DELETE)
                return 0;
        if (mistake && a->spec_same) {
                admit_warn(a, "the advertisement still has an error: %s", mistake);
                return 0;
        }
        if (mistake)
                return admit_deny(a, "%s", mistake);
        return warn_in_vain(a, l, w);
}
