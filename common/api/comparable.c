/* SPDX-License-Identifier: Apache-2.0 */
/* Implements comparable.h. Pure: no I/O, clock or logging. */
#include "common/api/comparable.h"

#include <strings.h>

static const struct {
        const char *parent, *key;
        const char *neutral; /* The value that means the same as an absent key; nullptr if there is none. */
} settings[] = {
        { "spec", "externalTrafficPolicy", "Cluster" },
        /* A node's own SYNs are internal traffic for some proxies. */
        { "spec", "internalTrafficPolicy", "Cluster" },
        { "spec", "sessionAffinity", "None" },
        { "spec", "trafficDistribution", nullptr },
        { "metadata.annotations", "service.beta.kubernetes.io/load-balancer-source-ranges", nullptr },
        { "metadata.annotations", "service.kubernetes.io/topology-mode", "Disabled" },
        { "metadata.annotations", "service.kubernetes.io/topology-aware-hints", "Disabled" },
        /* With these three, only some nodes may proxy the Service. */
        { "metadata.annotations", "service.cilium.io/node", nullptr },
        { "metadata.annotations", "service.cilium.io/node-selector", nullptr },
        { "metadata.labels", "service.kubernetes.io/service-proxy-name", nullptr },
};

static bool is_neutral(const char *value, const char *neutral)
{
        if (value[0] == '\0')
                return true;
        return neutral && strcasecmp(value, neutral) == 0;
}

bool comparable_is_node_dependent(const cJSON *json)
{
        for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
                const char *value = "";

                (void)json_str(json_at(json, settings[i].parent), settings[i].key, &value);
                if (!is_neutral(value, settings[i].neutral))
                        return true;
        }
        return cJSON_GetArraySize(json_at(json, "spec.loadBalancerSourceRanges")) > 0;
}

bool comparable_service(const struct service *s, bool has_hints)
{
        return s->tcp_port != 0 && !s->node_dependent && !has_hints;
}
