/* SPDX-License-Identifier: Apache-2.0 */
/* Implements placement.h. A node selector is no label selector: it also has the operators Gt and Lt, and its empty term
 * matches nothing. Pure: no I/O, clock or logging. */
#include "speaker/control/placement.h"

#include <stdlib.h>
#include <string.h>

/* The DaemonSet controller adds tolerations for these taints, or they end with the node's condition. */
#define CONDITION_TAINT_PREFIX "node.kubernetes.io/"

bool placement_has_labels(const struct node *node, const struct kv_list *node_selector)
{
        for (size_t i = 0; i < node_selector->n; i++) {
                const char *value = kv_get(&node->meta.labels, node_selector->v[i].key);
                const bool matches = value && strcmp(value, node_selector->v[i].value) == 0;

                if (!matches)
                        return false;
        }
        return true;
}

/* ---- node affinity ---- */

/* Returns the sign of the difference, or 0 unless @value and the only entry of @limits are numbers. */
static int compare_number(const char *value, const struct str_list *limits)
{
        char *end;
        const long long number = strtoll(value, &end, 10);
        const bool is_comparable = end != value && *end == '\0' && limits->n == 1;
        long long limit;

        if (!is_comparable)
                return 0;
        limit = strtoll(limits->v[0], nullptr, 10);
        return (number > limit) - (number < limit);
}

/* @value is nullptr if the node lacks the key. */
static bool meets(const cJSON *requirement, const char *value)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const struct str_list values = str_list_from(a, json_at(requirement, "values"));
        const char *op = json_str_at(requirement, "operator", "");

        if (!value)
                return strcmp(op, "NotIn") == 0 || strcmp(op, "DoesNotExist") == 0;
        if (strcmp(op, "In") == 0)
                return str_list_has(&values, value);
        if (strcmp(op, "NotIn") == 0)
                return !str_list_has(&values, value);
        if (strcmp(op, "Gt") == 0)
                return compare_number(value, &values) > 0;
        if (strcmp(op, "Lt") == 0)
                return compare_number(value, &values) < 0;
        return strcmp(op, "Exists") == 0;
}

static bool matches_term(const cJSON *term, const struct node *node)
{
        const cJSON *labels = json_at(term, "matchExpressions"), *fields = json_at(term, "matchFields"),
                    *item;

        cJSON_ArrayForEach (item, labels)
                if (!meets(item, kv_get(&node->meta.labels, json_str_at(item, "key", ""))))
                        return false;
        cJSON_ArrayForEach (item, fields) /* The only field is metadata.name. */
                if (!meets(item, node->meta.name))
                        return false;
        return cJSON_GetArraySize(labels) + cJSON_GetArraySize(fields) > 0;
}

static bool has_affinity(const cJSON *spec, const struct node *node)
{
        const cJSON *affinity = json_at(spec, "affinity.nodeAffinity"), *term;
        const cJSON *required = json_at(affinity, "requiredDuringSchedulingIgnoredDuringExecution");
        const cJSON *terms = json_at(required, "nodeSelectorTerms");

        cJSON_ArrayForEach (term, terms)
                if (matches_term(term, node))
                        return true;
        return !terms;
}

/* ---- taints ---- */

static bool is_any_or(const char *text, const char *wanted)
{
        return text[0] == '\0' || strcmp(text, wanted) == 0;
}

static bool tolerates(const cJSON *spec, const char *key, const char *effect)
{
        const cJSON *tolerations = json_at(spec, "tolerations"), *item;

        cJSON_ArrayForEach (item, tolerations) {
                const bool covers = is_any_or(json_str_at(item, "key", ""), key) &&
                        is_any_or(json_str_at(item, "effect", ""), effect);

                if (covers)
                        return true;
        }
        return strncmp(key, CONDITION_TAINT_PREFIX, strlen(CONDITION_TAINT_PREFIX)) == 0;
}

static bool tolerates_all(const cJSON *spec, const struct str_list *keys, const char *effect)
{
        for (size_t i = 0; i < keys->n; i++)
                if (!tolerates(spec, keys->v[i], effect))
                        return false;
        return true;
}

bool placement_allows(const cJSON *spec, const struct node *node)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const struct kv_list node_selector = kv_list_from(a, json_at(spec, "nodeSelector"));

        return placement_has_labels(node, &node_selector) && has_affinity(spec, node) &&
                tolerates_all(spec, &node->blocking_taints, "NoSchedule") &&
                tolerates_all(spec, &node->evicting_taints, "NoExecute");
}
