/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* endpointslice - decodes a discovery.k8s.io/v1 EndpointSlice into the only information that the election
 * needs: which nodes have usable endpoints. Pure: no I/O, clock or logging.
 *
 * To keep 10,000 EndpointSlices small, only per-node counts are stored. Endpoint addresses (except those of
 * the API servers), the uid, labels and annotations are dropped. */
#include "common/api/object.h"

#define ENDPOINTSLICE_SERVICE_LABEL "kubernetes.io/service-name"

struct endpointslice_node {
        const char *node; /* endpoints[].nodeName; "" if absent. */
        /* Number of endpoints that are ready, or that serve while they terminate. An absent ready condition counts as true. */
        uint32_t usable;
        /* These counts saturate. The API server allows 1,000 endpoints in an EndpointSlice. */
        uint16_t ready, not_usable;
};

/* The usable endpoints of the EndpointSlice default/kubernetes, in which the API servers publish their own
 * addresses. */
struct endpointslice_api_servers {
        struct ip *ips;
        size_t n;
        uint16_t port;
};

struct endpointslice_ports {
        uint32_t n;
        uint32_t name_hashes[]; /* See service_hash_port_name(). */
};

struct endpointslice {
        struct object meta;
        const char *service; /* Value of the label kubernetes.io/service-name; "" if absent. */
        struct endpointslice_node *nodes; /* One entry per node, sorted by node name. */
        uint32_t n_nodes;
        /* A sum of hashes of the usable endpoints and their ports. The sum over the EndpointSlices of a Service does
         * not depend on which of them holds an endpoint. */
        uint16_t digest;
        bool has_hints; /* An endpoint has topology hints. */
        bool is_ipv6; /* addressType is IPv6. */
        /* Set only for default/kubernetes, and only if that EndpointSlice has an endpoint and a port.
         * Otherwise nullptr. */
        const struct endpointslice_api_servers *api_servers;
        /* nullptr unless endpointslice_decode_with_ports() has found some. */
        const struct endpointslice_ports *ports;
};

int endpointslice_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* For the plugin's diagnosis. */
int endpointslice_decode_with_ports(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct endpointslice *endpointslice_of(const struct object *o)
{
        return (const struct endpointslice *)o;
}

/* True if an endpoint, ready or not, is on no node. A hand-written EndpointSlice names other machines in that way. */
static inline bool endpointslice_leaves_cluster(const struct endpointslice *s)
{
        return s->n_nodes > 0 && s->nodes[0].node[0] == '\0'; /* The empty name sorts first. */
}

struct endpointslice_pod { /* A ready endpoint. */
        const char *node; /* "" if absent. */
        /* From targetRef. Both are "" unless it names a Pod in the namespace of the EndpointSlice, because a
         * tenant can write any reference. */
        const char *name, *uid;
};

/* A second form of an EndpointSlice, which names the Pods. It is too large for a permanent cache. */
struct endpointslice_pods {
        struct object meta;
        const char *service; /* As in struct endpointslice. */
        const char *address_type; /* "IPv4", "IPv6" or "FQDN". */
        struct endpointslice_pod *ready;
        size_t n_ready;
};

int endpointslice_pods_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct endpointslice_pods *endpointslice_pods_of(const struct object *o)
{
        return (const struct endpointslice_pods *)o;
}
