/* SPDX-License-Identifier: Apache-2.0 */
/* Implements completeness.h: detects truncated or incomplete cluster dumps. */
#include "common/diagnose/completeness.h"

#include <string.h>

#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/diagnose/namespace.h"

#define FILE_MAX 48 /* Longest file name that fits into an error message. */

bool whole_list(const cJSON *tree)
{
        const cJSON *doc, *items = NULL;

        if (!cJSON_IsArray(tree))
                return true;
        cJSON_ArrayForEach (doc, tree)
                if (json_arr(doc, "items", &items) == 0 && !cJSON_GetObjectItemCaseSensitive(doc, "kind"))
                        return false;
        return true;
}

bool whole_has_none(const struct snapshot *s, enum snapshot_kind kind)
{
        bool strays = (kind == SNAP_POOL || kind == SNAP_AD) && home_only_stray(s, kind);

        return s->from_files && s->lists[kind].n == 0 && !strays;
}

static bool lacks(const struct snapshot *s, unsigned kinds, enum snapshot_kind kind)
{
        return (kinds & (1u << kind)) && s->lists[kind].n == 0;
}

int whole_cluster(const struct snapshot *s, unsigned kinds, const char *file, struct err *e)
{
        bool services = lacks(s, kinds, SNAP_SERVICE), nodes = lacks(s, kinds, SNAP_NODE);
        const char *what = services && nodes ? "Service and no Node" : nodes ? "Node" : "Service";

        if (!services && !nodes)
                return 0;
        if (!file || strlen(file) > FILE_MAX)
                return err_set(
                        e, ERR_MISSING, "the files hold no %s: save the cluster with `" WHOLE_SAVE "`", what);
        return err_set(e, ERR_MISSING, "%s holds no %s: save the cluster with `" WHOLE_SAVE "`", file, what);
}

int whole_pools(const struct snapshot *s, struct err *e)
{
        SNAPSHOT_FOREACH(o, s, SNAP_SERVICE)
        {
                const char *pool = service_annotation(o, "ip-allocated-from-pool");

                if (pool && whole_has_none(s, SNAP_POOL))
                        return err_set(e, ERR_MISSING,
                                "the files hold no IPAddressPool, but %.24s has its address from \"%.24s\": save the "
                                "cluster with all of `kubectl get -A -o yaml svc,endpointslices,nodes,ns,"
                                "ipaddresspools,l2advertisements`",
                                o->name, pool);
        }
        return 0;
}

int whole_labels(const struct snapshot *s, struct err *e)
{
        if (snapshot_knows(s, SNAP_NAMESPACE))
                return 0;
        SNAPSHOT_FOREACH(o, s, SNAP_POOL)
        if (pool_of(o)->ns_selectors.n > 0)
                return err_set(e, ERR_MISSING,
                        "IPAddressPool %s is for namespaces by their labels, and those are not known: %s",
                        o->name, s->from_files ? "save namespaces, too" : s->lists[SNAP_NAMESPACE].words);
        return 0;
}
