/* SPDX-License-Identifier: Apache-2.0 */
/* Implements completeness.h: detects truncated or incomplete cluster dumps. */
#include "common/diagnose/completeness.h"

#include <errno.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/diagnose/namespace.h"

bool completeness_list_is_intact(const cJSON *tree)
{
        const cJSON *doc, *items = nullptr;

        if (!cJSON_IsArray(tree))
                return true;
        cJSON_ArrayForEach (doc, tree)
                if (json_arr(doc, "items", &items) == 0 && !cJSON_GetObjectItemCaseSensitive(doc, "kind"))
                        return false;
        return true;
}

bool completeness_files_lack(const struct snapshot *s, enum snapshot_kind kind)
{
        bool only_misplaced = (kind == SNAP_POOL || kind == SNAP_L2ADV) && namespace_only_misplaced(s, kind);

        return s->from_files && s->lists[kind].n == 0 && !only_misplaced;
}

static bool lacks(const struct snapshot *s, unsigned kinds, enum snapshot_kind kind)
{
        return (kinds & (1u << kind)) && s->lists[kind].n == 0;
}

int completeness_check_cluster(const struct snapshot *s, unsigned kinds, const char *file, struct err *e)
{
        bool services = lacks(s, kinds, SNAP_SERVICE), nodes = lacks(s, kinds, SNAP_NODE);
        const char *missing = nodes ? "Node" : "Service";

        if (!services && !nodes)
                return 0;
        if (services && nodes)
                missing = "Service and no Node";
        if (!file)
                return err_set(e, -ENODATA, "the files contain no %s", missing);
        return err_set(e, -ENODATA, "%s contains no %s", file, missing);
}

int completeness_check_pools(const struct snapshot *s, struct err *e)
{
        SNAPSHOT_FOREACH (o, s, SNAP_SERVICE) {
                const char *pool = annotation_get(o, "ip-allocated-from-pool");

                if (pool && completeness_files_lack(s, SNAP_POOL))
                        return err_set(e, -ENODATA,
                                "the files contain no IPAddressPool, but %.24s has an IP from \"%.24s\"",
                                o->name, pool);
        }
        return 0;
}

int completeness_check_class(const struct snapshot *s, struct err *e)
{
        if (!s->class_unknown)
                return 0;
        return err_set(e, ERR_MISSING,
                "the loadBalancerClass of this installation is unknown. Pass it with --lb-class, or --lb-class \"\" if it has none");
}

int completeness_check_namespace_labels(const struct snapshot *s, struct err *e)
{
        if (snapshot_knows(s, SNAP_NAMESPACE))
                return 0;
        SNAPSHOT_FOREACH (o, s, SNAP_POOL)
                if (pool_of(o)->ns_selectors.n > 0)
                        return err_set(e, ERR_MISSING,
                                "IPAddressPool %s has namespaceSelectors, but the Namespace labels are unknown: %s",
                                o->name,
                                s->from_files ? "include namespaces when you save the cluster"
                                              : s->lists[SNAP_NAMESPACE].error);
        return 0;
}
