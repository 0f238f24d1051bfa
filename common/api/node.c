/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes a Node. Addresses and Pod CIDRs that do not parse are skipped. */
#include "common/api/node.h"

#include <string.h>

#include "common/base/alloc.h"

/* Room for any IP address. A longer annotation is kept only for an error message. */
constexpr int VALUE_MAX = 48;

static bool is_true(const cJSON *condition)
{
        return strcmp(json_str_at(condition, "status", ""), "True") == 0;
}

/* Calico's preStop hook sets this reason during every update. Calico also uses it for failing health checks. */
static int64_t calico_down_since(const cJSON *condition)
{
        const bool is_shutdown = is_true(condition) &&
                strcmp(json_str_at(condition, "reason", ""), "CalicoIsDown") == 0 &&
                !strstr(json_str_at(condition, "message", ""), "health checks");
        int64_t since_s = 0;

        if (!is_shutdown)
                return 0;
        return json_time(json_str_at(condition, "lastTransitionTime", ""), &since_s) < 0 ? 0 : since_s;
}

static void add_addresses(struct node *n, const cJSON *list, const char *type)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, list) {
                if (strcmp(json_str_at(item, "type", ""), type) != 0)
                        continue;
                if (ip_parse(&n->addresses[n->n_addresses], json_str_at(item, "address", "")) == 0)
                        n->n_addresses++;
        }
}

static void fill_addresses(struct node *n, const cJSON *list)
{
        if (!cJSON_IsArray(list))
                return;
        n->addresses = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*n->addresses));
        add_addresses(n, list, "InternalIP");
        n->n_internal = n->n_addresses;
        add_addresses(n, list, "ExternalIP");
}

/* Kubernetes' own annotations are many, and hardly hold a mistyped value. */
static bool may_be_setting(const char *key, const char *value)
{
        struct ip ip;

        return !strstr(key, "kubernetes.io/") || value[strspn(value, "0123456789")] == '\0' ||
                ip_parse(&ip, value) == 0;
}

static void fill_values(struct node *n, const cJSON *annotations)
{
        CLEANUP(json_deletep) cJSON *kept = cJSON_CreateObject();
        const cJSON *item;

        if (!cJSON_IsObject(annotations))
                return;
        cJSON_ArrayForEach (item, annotations) {
                CLEANUP(freep) char *value = kv_trim(cJSON_IsString(item) ? item->valuestring : "");

                if (strlen(value) > VALUE_MAX)
                        memcpy(value + VALUE_MAX - 3, "...", sizeof("..."));
                if (may_be_setting(item->string, value))
                        (void)cJSON_AddStringToObject(kept, item->string, value);
        }
        n->values = kv_list_from(n->meta.arena, kept);
}

static void fill_pod_cidrs(struct node *n, const cJSON *list)
{
        const cJSON *item;

        if (!cJSON_IsArray(list))
                return;
        n->pod_cidrs = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*n->pod_cidrs));
        cJSON_ArrayForEach (item, list) {
                if (cJSON_IsString(item) &&
                        ip_prefix_parse(&n->pod_cidrs[n->n_pod_cidrs], item->valuestring, nullptr) == 0)
                        n->n_pod_cidrs++;
        }
}

static void fill_taints(struct node *n, const cJSON *list)
{
        static const char *removal_keys[] = { "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted",
                "karpenter.sh/disruption", "node.kubernetes.io/out-of-service",
                "node.cloudprovider.kubernetes.io/shutdown" };
        const struct str_list removal = { removal_keys, ARRAY_LEN(removal_keys) };
        struct str_list *evicting = &n->evicting_taints, *blocking = &n->blocking_taints;
        const cJSON *item;

        n->taints.v =
                arena_calloc(n->meta.arena, 2 * (size_t)cJSON_GetArraySize(list) + 1, sizeof(*n->taints.v));
        if (n->unschedulable)
                n->taints.v[n->taints.n++] = NODE_CORDON_TAINT;
        if (!cJSON_IsArray(list))
                return;
        evicting->v = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*evicting->v));
        blocking->v = arena_calloc(n->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*blocking->v));
        cJSON_ArrayForEach (item, list) {
                const char *key = object_text(n->meta.arena, item, "key"),
                           *effect = json_str_at(item, "effect", "");

                n->is_being_removed |= str_list_has(&removal, key);
                n->taints.v[n->taints.n++] = key;
                if (*json_str_at(item, "value", ""))
                        n->taints.v[n->taints.n++] =
                                arena_printf(n->meta.arena, "%s=%s", key, json_str_at(item, "value", ""));
                if (strcmp(effect, "NoExecute") == 0)
                        evicting->v[evicting->n++] = key;
                if (strcmp(effect, "NoSchedule") == 0)
                        blocking->v[blocking->n++] = key;
        }
}

static void fill_node(struct object *o, const cJSON *json)
{
        struct node *n = (struct node *)o;
        const cJSON *item, *conditions = json_at(json, "status.conditions");

        if (cJSON_IsArray(conditions)) {
                cJSON_ArrayForEach (item, conditions) {
                        const char *type = json_str_at(item, "type", "");

                        if (strcmp(type, "NetworkUnavailable") == 0) {
                                n->network_unavailable = is_true(item);
                                n->calico_down_s = calico_down_since(item);
                        } else if (strcmp(type, "Ready") == 0) {
                                n->unready = !(n->ready = is_true(item));
                        }
                }
        }
        n->unschedulable = cJSON_IsTrue(json_at(json, "spec.unschedulable"));
        n->excluded = kv_get(&o->labels, NODE_EXCLUDE_LABEL) != nullptr;
        n->is_being_removed = o->deleting;
        fill_taints(n, json_at(json, "spec.taints"));
        fill_addresses(n, json_at(json, "status.addresses"));
        fill_pod_cidrs(n, json_at(json, "spec.podCIDRs"));
        fill_values(n, json_at(json, "metadata.annotations"));
}

int node_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct node), .fill = fill_node };

        return object_build(ret, &kind, json);
}
