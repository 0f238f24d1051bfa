/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* request - the address request of one Service, parsed once from its spec, labels and annotations.
 * Pure: no I/O, clock or logging. This module makes no decisions about pools. An invalid request is stored as
 * an error code, with a message for the owner of the Service. */
#include "common/api/annotation.h"
#include "common/api/service.h"
#include "common/ipam/conditions/former_ips.h"

enum request_error {
        REQUEST_OK,
        REQUEST_NO_CLUSTER_IPS, /* The Service has no cluster IP (yet). It loses its addresses. */
        /* The Service has RequireDualStack but only one cluster IP. It loses its addresses. */
        REQUEST_NOT_ENOUGH_CLUSTER_IPS,
        /* The families of the cluster IPs cannot be determined. The Service keeps its addresses. */
        REQUEST_BAD_CLUSTER_IPS,
        REQUEST_BAD_IPS, /* The requested addresses cannot be parsed. The Service keeps its addresses. */
        /* The requested addresses do not match the Service's families. The Service keeps its addresses. */
        REQUEST_BAD_FAMILY,
        /* Likewise, because two addresses are requested with the policy SingleStack. */
        REQUEST_NEEDS_DUAL_STACK,
};

/* Records the last IPs of a Service, separated by a comma, so that a backup without the status has them. This is a
 * stored format. */
#define REQUEST_RECORD_ANNOTATION "metallb.io/" ASSIGNED_IPS_SUFFIX

/* Ends the ports of a Service whose ports or backends were read only in part. It may conflict with any port. */
constexpr uint32_t REQUEST_PORT_UNREAD = UINT32_MAX;

struct request {
        const char *key; /* "namespace/name" */
        const char *ns, *name;
        int64_t created_s;
        const struct kv_list *labels; /* Labels of the Service. */
        /* Labels of the Service's namespace. nullptr if they are unknown; no namespace selector matches
         * then. */
        const struct kv_list *ns_labels;
        bool want4, want6; /* The families of the cluster IPs. */
        /* Family of the first cluster IP. It comes first in the status and takes precedence over the other
         * family. */
        enum ip_family primary;
        enum service_ip_policy policy;
        struct ip ips[2]; /* Requested addresses, in the requested order. */
        size_t n_ips;
        bool is_reclaim; /* @ips are from plan_reclaim_apply(). */
        int64_t reclaim_s; /* If @is_reclaim is set: the Unix time of the request. */
        const char *pool; /* Requested pool, or "". */
        const char *share_key; /* Sharing key, or "" if the Service does not share its address. */
        /* Identifies the backends for address sharing: the selector with externalTrafficPolicy Local,
         * otherwise "". */
        const char *backend_key;
        const uint32_t *ports; /* Ports encoded by request_port(), ascending and unique. */
        size_t n_ports;
        /* Addresses in the status: the first valid address of each family, in status order. */
        struct ip current[2];
        size_t n_current;
        /* The status also has an entry that is not an IP address, or two addresses of one family. */
        bool current_is_malformed;
        /* Value of the ip-allocated-from-pool annotation (with either prefix), or "" if it is absent. */
        const char *current_pool;
        /* The addresses in REQUEST_RECORD_ANNOTATION, in their order, as far as the Service has their families. */
        struct ip recorded[2];
        size_t n_recorded;
        bool record_is_malformed;
        /* The messages of the conditions FORMER_IPS_TYPE and CONDITION_IPS_TYPE, or "". */
        const char *former_message, *allocated_message;
        /* The status lacks the second of those. Either it is new, or another client has replaced it as a whole. */
        bool lacks_conditions;
        /* By family: the cause to record if the Service loses an address through this request. */
        enum former_cause loss_causes[2];
        /* Other evidence shows that this controller assigned the addresses in the status. The annotation
         * alone is not enough, because it can be lost when the object is replaced. */
        bool current_is_confirmed;
        /* Version 1.0.0 refused the request for a node's address. The refusal lasts until the request changes, so
         * that an upgrade neither moves a Service nor makes another node answer for that address. */
        bool node_ip_is_refused;
        enum request_error error;
        const char *error_message; /* At most 256 bytes, without a final period; "" for REQUEST_OK. */
};

/* Encodes a protocol and a port as one number. All unknown protocols have the same code. */
uint32_t request_port(const char *protocol, uint16_t port);

bool request_has_ip(const struct request *q, const struct ip *ip); /* True if @ip is requested. */

/* Returns the address of @family among the @n in @v, or nullptr. */
const struct ip *request_find_family(const struct ip *v, size_t n, enum ip_family family);
/* Returns the recorded address of @family, or nullptr. */
const struct ip *request_recorded_ip(const struct request *q, enum ip_family family);

/* Parses the request of @s into @ret. Strings are borrowed from @s and @ns_labels or allocated in @a, so all
 * three must outlive @ret. */
void request_init(
        struct request *ret, struct arena *a, const struct service *s, const struct kv_list *ns_labels);
