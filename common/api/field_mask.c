/* SPDX-License-Identifier: Apache-2.0 */
/* Implements field_mask.h. A list keeps one item more than its decoder's limit, so that the decoder notices the excess. Pure:
 * no I/O, clock or logging. */
#include "common/api/field_mask.h"

#include <limits.h>

#include "common/api/annotation.h"
#include "common/api/service.h"

#define MEMBERS(...) \
        .members = (const struct json_mask[]) \
        { \
                __VA_ARGS__, \
                { \
                        .key = nullptr \
                } \
        }
#define FIELD(name) { .key = (name) }
#define BASIC_METADATA \
        FIELD("name"), FIELD("namespace"), FIELD("uid"), FIELD("resourceVersion"), FIELD("generation"), \
                FIELD("creationTimestamp"), FIELD("deletionTimestamp")

constexpr int ENDPOINTS_MAX = 1000; /* The API server's limit for an EndpointSlice. */
/* The API server allows 256 KiB of annotations, and JSON takes up to six bytes for one. */
constexpr int ANNOTATION_MAX = 6 << 18;
#define WHOLE_ANNOTATION(name) { .key = (name), .max_text = ANNOTATION_MAX }
constexpr int MANAGERS_MAX = 64;
constexpr int MESSAGE_MAX = 32768; /* The API server's limit for a condition's message. */

static const struct json_mask all_members[] = { FIELD("*"), FIELD(nullptr) };

static const struct json_mask service_annotations[] = {
        SERVICE_ANNOTATION_KEYS(WHOLE_ANNOTATION),
        FIELD("metallb.io/*"),
        FIELD("metallb.universe.tf/*"),
        /* These are for comparable.c. */
        FIELD("service.beta.kubernetes.io/load-balancer-source-ranges"),
        FIELD("service.kubernetes.io/topology-mode"),
        FIELD("service.kubernetes.io/topology-aware-hints"),
        FIELD("service.cilium.io/node"),
        FIELD("service.cilium.io/node-selector"),
        FIELD(nullptr),
};

static const struct json_mask service_labels[] = {
        FIELD("service.kubernetes.io/service-proxy-name"), /* For comparable.c. */
        FIELD("*"),
        FIELD(nullptr),
};

static const struct json_mask managed_status[] = {
        { "f:status", MEMBERS({ "f:loadBalancer", MEMBERS(FIELD("f:ingress")) }) },
        FIELD(nullptr),
};

static const struct json_mask service_metadata[] = {
        BASIC_METADATA,
        { "labels", service_labels, .max_members = SERVICE_LABELS_MAX + 1 },
        { "annotations", service_annotations, .max_members = SERVICE_ANNOTATIONS_MAX + 1 },
        { "managedFields", MEMBERS(FIELD("manager"), { "fieldsV1", .members = managed_status }),
                .max_items = MANAGERS_MAX },
        FIELD(nullptr),
};

static const struct json_mask port_fields[] = { FIELD("port"), FIELD("protocol"), FIELD("name"),
        FIELD("targetPort"), FIELD("appProtocol"), FIELD(nullptr) };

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
        { "selector", all_members, .max_members = SERVICE_SELECTOR_MAX + 1 },
        { "ports", port_fields, .max_items = SERVICE_PORTS_MAX + 1 },
        FIELD(nullptr),
};

static const struct json_mask condition_fields[] = { FIELD("type"), FIELD("status"), FIELD("reason"),
        FIELD("observedGeneration"), FIELD("lastTransitionTime"), { "message", .max_text = MESSAGE_MAX },
        FIELD(nullptr) };

static const struct json_mask port_status[] = { FIELD("port"), FIELD("protocol"),
        { "error", .max_text = SERVICE_TEXT_MAX }, FIELD(nullptr) };

/* No IP of a status is dropped, because it would then look free. */
static const struct json_mask load_balancer_status[] = {
        { "ingress",
                MEMBERS(FIELD("ip"), FIELD("hostname"), FIELD("ipMode"),
                        { "ports", port_status, .max_items = SERVICE_PORTS_MAX }),
                .max_items = UINT_MAX },
        FIELD(nullptr),
};

static const struct json_mask service_status[] = {
        { "loadBalancer", .members = load_balancer_status },
        /* A condition that is dropped would be written again and again. */
        { "conditions", condition_fields, .max_items = UINT_MAX },
        FIELD(nullptr),
};

static const struct json_mask service_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        { "metadata", .members = service_metadata },
        { "spec", .members = service_spec },
        { "status", .members = service_status },
        FIELD(nullptr),
};

static const struct json_mask endpoint_fields[] = {
        FIELD("nodeName"),
        { "addresses", .max_items = 1 },
        { "conditions", MEMBERS(FIELD("ready"), FIELD("serving"), FIELD("terminating")) },
        { "targetRef", MEMBERS(FIELD("kind"), FIELD("namespace"), FIELD("name"), FIELD("uid")) },
        { "hints", all_members, .max_members = 1 },
        FIELD(nullptr),
};

static const struct json_mask endpointslice_metadata[] = {
        BASIC_METADATA,
        { "labels", MEMBERS(FIELD("kubernetes.io/service-name")) },
        FIELD(nullptr),
};

static const struct json_mask endpointslice_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        FIELD("addressType"),
        { "metadata", .members = endpointslice_metadata },
        { "endpoints", endpoint_fields, .max_items = ENDPOINTS_MAX },
        { "ports", MEMBERS(FIELD("name"), FIELD("port")), .max_items = SERVICE_PORTS_MAX },
        FIELD(nullptr),
};

static const struct json_mask namespace_metadata[] = {
        BASIC_METADATA,
        { "labels", all_members, .max_members = OBJECT_LABELS_MAX + 1 },
        FIELD("annotations"), /* Its members are dropped, because nothing uses those of a Namespace. */
        FIELD(nullptr),
};

static const struct json_mask namespace_fields[] = {
        FIELD("apiVersion"),
        FIELD("kind"),
        { "metadata", .members = namespace_metadata },
        FIELD(nullptr),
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
        return nullptr;
}
