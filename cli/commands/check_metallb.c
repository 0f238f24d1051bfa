/* SPDX-License-Identifier: Apache-2.0 */
/* Implements check_metallb.h. Pure: no I/O, clock or logging. */
#include "cli/commands/check_metallb.h"

#include "cli/commands/check_migration_source.h"
#include "common/api/annotation.h"
#include "common/api/l2adv.h"

#define MIGRATION_ROLES "manifests/migration/rbac.yaml"

void check_metallb_permissions(struct check_report *c, const struct cli_check_probes *probes)
{
        const bool is_known = probes && probes->permissions[CHECK_RBAC_METALLB_PROBE].known;
        const struct migration_source from = migration_source_of(c->model);
        /* On the way back, the DaemonSet is MetalLB's before any Pod is. */
        const bool expects_metallb = from.speakers && !from.speakers->is_metallb_c;
        bool is_allowed;

        if (!is_known || !snapshot_knows(c->model->snap, SNAP_POD))
                return;
        is_allowed = probes->permissions[CHECK_RBAC_METALLB_PROBE].allowed;
        if (from.is_metallb == is_allowed)
                return;
        if (from.is_metallb)
                check_add_row(c, CHECK_WARN, "migration",
                        "MetalLB's speakers have lost their permissions, so one that restarts cannot work. Set the chart value rbac.keepMetalLB=true, or apply " MIGRATION_ROLES);
        else if (!expects_metallb)
                check_add_row(c, CHECK_NOTE, "migration",
                        "no speaker of MetalLB is left, so its permissions can be removed. If your values have rbac.keepMetalLB, remove it and any key that is then empty, and apply them. Otherwise repeat `helm upgrade`, or with Flux run `flux reconcile helmrelease NAME -n NAMESPACE --force`. Without the chart, delete the objects of " MIGRATION_ROLES);
}

static bool l2adv_avoids_taints(const struct object *o)
{
        return l2adv_of(o)->avoided_taints.n > 0;
}

static bool bgpadv_avoids_taints(const struct object *o)
{
        return bgpadv_of(o)->avoided_taints.n > 0;
}

static bool prepends(const struct object *o)
{
        return bgpadv_of(o)->prepends > 0;
}

static bool has_link_bandwidth(const struct object *o)
{
        return bgpadv_of(o)->link_bandwidth;
}

static bool depends_on_node(const struct object *o)
{
        return bgppeer_depends_on_node(bgppeer_of(o));
}

static const struct {
        enum snapshot_kind kind;
        bool (*is_used)(const struct object *o);
        const char *loss;
} extensions[] = {
        { SNAP_L2ADV, l2adv_avoids_taints,
                "ignores " ADV_TAINTS_ANNOTATION ", so tainted nodes would announce" },
        { SNAP_BGPADV, bgpadv_avoids_taints,
                "ignores " ADV_TAINTS_ANNOTATION ", so tainted nodes would announce" },
        { SNAP_BGPADV, prepends,
                "may ignore asPathPrepend, so the routes would get traffic like all others" },
        { SNAP_BGPADV, has_link_bandwidth,
                "ignores " BGPADV_BANDWIDTH_ANNOTATION ", so all nodes would weigh the same" },
        { SNAP_BGPPEER, depends_on_node,
                "takes no setting from a node, so it needs one BGPPeer for each router and AS number" },
};

void check_metallb_return(struct check_report *c)
{
        for (size_t i = 0; i < ARRAY_LEN(extensions); i++) {
                struct diagnose_name_list names = { .model = c->model };

                SNAPSHOT_FOREACH (o, c->model->snap, extensions[i].kind)
                        if (extensions[i].is_used(o))
                                diagnose_add_name(&names, o->name);
                if (names.n > 0)
                        check_add_row(c, CHECK_NOTE, "going back", "%s %s: MetalLB %s",
                                snapshot_types[extensions[i].kind].api->kind, diagnose_names_text(&names),
                                extensions[i].loss);
        }
}
