/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes a Node. Addresses and Pod CIDRs that do not parse are skipped. */
#include "common/api/node.h"

#include <string.h>

static bool is_true(const cJSON *condition)
{
        return strcmp(json_str_at(condition, "status", ""), "True") == 0;
}

static void fill_addresses(struct node *n, const cJSON *list)
{
        const cJSON *item;

        if (!cJSON_IsArray(list))
                return;
        n->addresses = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*n->addresses));
        cJSON_ArrayForEach (item, list) {
                const char *type = json_str_at(item, "type", "");

                if ((strcmp(type, "InternalIP") == 0 || strcmp(type, "ExternalIP") == 0) &&
                        ip_parse(&n->addresses[n->n_addresses], json_str_at(item, "address", "")) == 0)
                        n->n_addresses++;
        }
}

static void fill_pod_cidrs(struct node *n, const cJSON *list)
{
        const cJSON *item;

        if (!cJSON_IsArray(list))
                return;
        n->pod_cidrs = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*n->pod_cidrs));
        cJSON_ArrayForEach (item, list) {
                if (cJSON_IsString(item) &&
                        ip_prefix_parse(&n->pod_cidrs[n->n_pod_cidrs], item->valuestring, NULL) == 0)
                        n->n_pod_cidrs++;
        }
}

static void fill_taints(struct node *n, const cJSON *list)
{
        static const char *removal_keys[] = { "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted",
                "karpenter.sh/disruption", "node.kubernetes.io/out-of-service",
                "node.cloudprovider.kubernetes.io/shutdown" };
        const struct str_list removal = { removal_keys, ARRAY_LEN(removal_keys) };
        struct str_list *evicting = &n->evicting_taints;
        const cJSON *item;

        if (!cJSON_IsArray(list))
                return;
        evicting->v = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*evicting->v));
        cJSON_ArrayForEach (item, list) {
                n->is_being_removed |= str_list_has(&removal, json_str_at(item, "key", ""));
                if (strcmp(json_str_at(item, "effect", ""), "NoExecute") == 0)
                        evicting->v[evicting->n++] = object_text(n->meta.arena, item, "key");
        }
}

static void fill_node(struct object *o, const cJSON *json)
{
        struct node *n = (struct node *)o;
        const cJSON *item, *conditions = json_at(json, "status.conditions");

        if (cJSON_IsArray(conditions)) {
                cJSON_ArrayForEach (item, conditions) {
                        const char *type = json_str_at(item, "type", "");

                        if (strcmp(type, "NetworkUnavailable") == 0)
                                n->network_unavailable = is_true(item);
                        else if (strcmp(type, "Ready") == 0)
                                n->unready = !(n->ready = is_true(item));
                }
        }
        n->unschedulable = cJSON_IsTrue(json_at(json, "spec.unschedulable"));
        n->excluded = kv_get(&o->labels, NODE_EXCLUDE_LABEL) != NULL;
        n->is_being_removed = o->deleting;
        fill_taints(n, json_at(json, "spec.taints"));
        fill_addresses(n, json_at(json, "status.addresses"));
        fill_pod_cidrs(n, json_at(json, "spec.podCIDRs"));
}

int node_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct node), .fill = fill_node };

        return object_build(ret, &kind, json);
}
