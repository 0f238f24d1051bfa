/* SPDX-License-Identifier: Apache-2.0 */
/* Implements field_mask.h. A list keeps one item more than its decoder's limit, so that the decoder notices the excess. Pure:
 * no I/O, clock or logging. */
#include "common/api/field_mask.h"

#include <limits.h>

#include "common/api/service.h"

#define MEMBERS(...) \
        .members = (const struct json_mask[]) \
        { \
                __VA_ARGS__, \
                { \
                        .key = NULL \
                } \
        }
#define FIELD(name) \
        { \
                .key = (name) \
        }
#define BASIC_METADATA \
        FIELD("name"), FIELD("namespace"), FIELD("uid"), FIELD("resourceVersion"), FIELD("generation"), \
                FIELD("creationTimestamp"), FIELD("deletionTimestamp")

#define ENDPOINTS_MAX        1000 /* The API server's limit for an EndpointSlice. */
#define NAMESPACE_LABELS_MAX 10000
#define CONDITIONS_MAX       64
#define MESSAGE_MAX          32768 /* The API server's limit for a condition's message. */

static const struct json_mask all_members[] = { FIELD("*"), FIELD(NULL) };

static const struct json_mask service_annotations[] = {
        { "metallb.io/*", .max_text = SERVICE_TEXT_MAX },
        { "metallb.universe.tf/*", .max_text = SERVICE_TEXT_MAX },
        /* These are for comparable.c. */
        FIELD("service.beta.kubernetes.io/load-balancer-source-ranges"),
        FIELD("service.kubernetes.io/topology-mode"),
        FIELD("service.kubernetes.io/topology-aware-hints"),
        FIELD("service.cilium.io/node"),
        FIELD("service.cilium.io/node-selector"),
        FIELD(NULL),
};

static const struct json_mask service_metadata[] = {
        BASIC_METADATA,
        { "labels", all_members, .max_members = SERVICE_LABELS_MAX + 1 },
        { "annotations", service_annotations, .max_members = 2 * SERVICE_ANNOTATIONS_MAX },
        FIELD(NULL),
};

static const struct json_mask service_spec[] = {
        FIELD("type"),
        FIELD("clusterIP"),
        FIELD("clusterIPs"),
        FIELD("ipFamilies"),
        FIELD("ipFamilyPolicy"),
        FIELD("loadBalancerIP"),
        FIELD("loadBalancerSourceRanges"),
        FIELD("externalTrafficPolicy"),
        FIELD("internalTrafficPolicy"),
        FIELD("sessionAffinity"),
        FIELD("trafficDistribution"),
        FIELD("publishNotReadyAddresses"),
        { "loadBalancerClass", .max_text = SERVICE_TEXT_MAX },
        { "externalIPs", .max_items = SERVICE_EXTERNAL_IPS_MAX + 1 },
        { "selector", all_members, .max_members = SERVICE_LABELS_MAX + 1 },
        { "ports", MEMBERS(FIELD("port"), FIELD("protocol")), .max_items = SERVICE_PORTS_MAX + 1 },
        FIELD(NULL),
};

static const struct json_mask condition_fields[] = { FIELD("type"), FIELD("status"), FIELD("reason"),
        FIELD("observedGeneration"), FIELD("lastTransitionTime"), { "message", .max_text = MESSAGE_MAX },
        FIELD(NULL) };

/* No IP of a status is dropped, because it would then look free. */
static const struct json_mask load_balancer_status[] = {
        { "ingress", MEMBERS(FIELD("ip"), FIELD("hostname"), FIELD("ipMode")), .max_items = UINT_MAX },
        FIELD(NULL),
};

static const struct json_mask service_status[] = {
        { "loadBalancer", .members = load_balancer_status },
        { "conditions", condition_fields, .max_items = CONDITIONS_MAX },
        FIELD(NULL),
};

static const struct json_mask service_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        { "metadata", .members = service_metadata },
        { "spec", .members = service_spec },
        { "status", .members = service_status },
        FIELD(NULL),
};

static const struct json_mask endpoint_fields[] = {
        FIELD("nodeName"),
        { "addresses", .max_items = 1 },
        { "conditions", MEMBERS(FIELD("ready"), FIELD("serving")) },
        { "targetRef", MEMBERS(FIELD("kind"), FIELD("namespace"), FIELD("name"), FIELD("uid")) },
        { "hints", all_members, .max_members = 1 },
        FIELD(NULL),
};

static const struct json_mask endpointslice_metadata[] = {
        BASIC_METADATA,
        { "labels", MEMBERS(FIELD("kubernetes.io/service-name")) },
        FIELD(NULL),
};

static const struct json_mask endpointslice_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        FIELD("addressType"),
        { "metadata", .members = endpointslice_metadata },
        { "endpoints", endpoint_fields, .max_items = ENDPOINTS_MAX },
        { "ports", MEMBERS(FIELD("name"), FIELD("port")), .max_items = SERVICE_PORTS_MAX },
        FIELD(NULL),
};

static const struct json_mask namespace_metadata[] = {
        BASIC_METADATA,
        { "labels", all_members, .max_members = NAMESPACE_LABELS_MAX },
        FIELD(NULL),
};

static const struct json_mask namespace_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        { "metadata", .members = namespace_metadata },
        FIELD(NULL),
};

const struct json_mask *field_mask_of(const struct resource_type *type)
{
        static const struct {
                const struct resource_type *type;
                struct json_mask mask;
        } masks[] = {
                { &resource_services, { .members = service_fields } },
                { &resource_endpoint_slices, { .members = endpointslice_fields } },
                { &resource_namespaces, { .members = namespace_fields } },
        };

        for (size_t i = 0; i < ARRAY_LEN(masks); i++)
                if (masks[i].type == type)
                        return &masks[i].mask;
        return NULL;
}
