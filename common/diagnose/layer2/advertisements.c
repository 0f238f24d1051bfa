/* SPDX-License-Identifier: Apache-2.0 */
/* Describes why no L2Advertisement applies to a Service. Pure: no I/O, clock or logging. */

#include "common/diagnose/completeness.h"
#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/spare_pool.h"
#include "common/diagnose/namespace.h"

const char *l2_describe_invalid_l2adv(struct model *m, const struct cluster_pool *pool)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV) {
                const struct l2adv *l = l2adv_of(o);

                if ((l->error || l->has_invalid_selector) &&
                        (l->pool_selectors.n > 0 || l2adv_selects_pool(l, *pool->object)))
                        return bounded_printf(m->arena, "; L2Advertisement %s is invalid: %s", o->name,
                                l2adv_config_error(l));
        }
        return "";
}

const char *l2_explain_no_l2adv(struct diagnose_context *ctx, const struct cluster_pool *pool)
{
        struct diagnose_name_list other = { .model = ctx->model };
        const struct snapshot_list *lists = ctx->model->snap->lists;
        const struct spare_pool_config config = { lists[SNAP_POOL].v, lists[SNAP_POOL].n, lists[SNAP_L2ADV].v,
                lists[SNAP_L2ADV].n };
        const char *name = (*pool->object)->name;
        const char *kinds = diagnose_advertisement_kinds(snapshot_uses_bgp(ctx->model->snap));
        bool is_unsaved =
                completeness_files_lack(ctx->model->snap, SNAP_L2ADV) && !snapshot_uses_bgp(ctx->model->snap);

        if (is_unsaved)
                return "the files contain no L2Advertisement";
        for (size_t i = 0; i < pool->n_l2advs; i++)
                diagnose_add_name(&other, (*pool->l2advs[i]->object)->name);
        if (other.n > 0)
                ctx->fix = "Label the Service to match, or change the serviceSelectors";
        else if (!namespace_only_misplaced(ctx->model->snap, SNAP_L2ADV))
                ctx->fix = bounded_printf(ctx->model->arena, DIAGNOSE_CREATE_L2ADV_FORMAT, kinds,
                        ctx->model->snap->ns,
                        spare_pool_advice(ctx->service, pool_of(*pool->object), &config));
        if (other.n > 0)
                return bounded_printf(ctx->model->arena,
                        "no L2Advertisement for pool \"%s\" selects this Service: serviceSelectors of %s do not match%s",
                        name, diagnose_names_text(&other), l2_describe_invalid_l2adv(ctx->model, pool));
        return bounded_printf(ctx->model->arena, "no %s covers pool \"%s\"%s%s", kinds, name,
                diagnose_describe_misplaced(ctx->model, SNAP_L2ADV),
                l2_describe_invalid_l2adv(ctx->model, pool));
}
