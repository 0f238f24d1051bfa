/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* misc - decoders for kinds of which only a few fields are needed: Pod, ServiceL2Status, ConfigMap,
 * and metadata-only kinds such as Namespace. Pure: no I/O, clock or logging. */
#include "common/api/object.h"
#include "common/base/ip_pair.h"

/* The state of a container, as the kubelet reports it. */
enum pod_container_state {
        POD_CONTAINER_UNKNOWN, /* There is no report, or the container cannot be started. */
        POD_CONTAINER_CREATING, /* The kubelet prepares the first start. */
        POD_CONTAINER_RUNNING,
        POD_CONTAINER_ENDED, /* The container has terminated, and has not been started again. */
};

struct pod {
        struct object meta;
        const char *node; /* spec.nodeName; "" if absent. */
        const char *phase; /* status.phase; "" if absent. */
        struct ip *ips; /* The valid addresses in status.podIPs, falling back to status.podIP. */
        size_t n_ips;
        bool ready; /* The Ready condition is "True". */
        bool is_evicted; /* The DisruptionTarget condition is "True". */
        bool lacks_image; /* A container waits for an image that is not on the node and may not be pulled. */
        /* The next two fields describe the container named "speaker", or else the first container. */
        enum pod_container_state state : 8;
        uint32_t restart_count;
        /* Unix times: status.startTime, or else the creation; and metadata.deletionTimestamp, 0 if absent. */
        int64_t started_s, deletion_s;
        const char *service_account; /* spec.serviceAccountName; "" if absent. */
        const char *image; /* Image of the first container; "" if absent. */
        struct str_list args; /* Arguments of the first container. */
        const char *bgp_type; /* METALLB_BGP_TYPE of the first container that sets it; "" if none does. */
        const char *daemon_set; /* The name of the DaemonSet that owns the Pod; "" if none does. */
        /* The keys of the tolerations that cover NoExecute. "" stands for all. */
        struct str_list tolerated_taints;
        struct kv_list node_selector; /* spec.nodeSelector */
};

int pod_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct pod *pod_of(const struct object *o)
{
        return (const struct pod *)o;
}

/* On a ServiceL2Status or ServiceBGPStatus: status_hash_uid() in hexadecimal. It tells the Service from a deleted one of
 * the same name. The UID itself would need more memory for each status. */
#define STATUS_SERVICE_UID_HASH "metallb.io/service-uid-hash"

uint32_t status_hash_uid(const struct object *service); /* Never 0. */
/* Returns the annotation's value in @json, or 0. A status that MetalLB has written lacks it. */
uint32_t status_read_uid_hash(const cJSON *json);
/* True unless a status with @uid_hash belongs to another Service than the one with @service_uid_hash. */
bool status_hash_matches(uint32_t uid_hash, uint32_t service_uid_hash);
bool status_is_for(uint32_t uid_hash, const struct object *service); /* The same, given the Service. */

/* On the same objects: the Service's IPs that the node announces, as ip_pair_format() writes them. */
#define STATUS_ANNOUNCED_IPS "metallb.io/announced-ips"

/* Returns the annotation's IPs in @json. A status that MetalLB has written names none. */
struct ip_pair status_read_ips(const cJSON *json);

/* A metallb.io/v1beta1 ServiceL2Status, which records the node that announces a Service. */
struct l2status {
        struct object meta;
        /* From the status; "" if absent. The Service's name and namespace fall back to the labels of the
         * ServiceL2Status. */
        const char *node, *service_name, *service_ns;
        uint32_t service_uid_hash;
        struct ip_pair ips; /* See status_read_ips(). */
        struct str_list interfaces; /* status.interfaces[].name. An empty list means all interfaces. */
};

int l2status_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* Like l2status_decode(), but without the uid, labels and annotations, which are half of the object. */
int l2status_decode_brief(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct l2status *l2status_of(const struct object *o)
{
        return (const struct l2status *)o;
}

/* A ConfigMap, reduced to one flag: whether data.config contains "address-pools", the configuration format of
 * MetalLB before 0.13. */
struct config_map {
        struct object meta;
        bool is_legacy_config;
};

int config_map_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct config_map *config_map_of(const struct object *o)
{
        return (const struct config_map *)o;
}

/* Decodes only the metadata, into a bare struct object. Used for Namespaces and any other kind whose metadata
 * is sufficient. */
int metadata_decode(struct object **ret, const cJSON *json) MUST_CHECK;
