/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reason - why an IP or a node is not used for an announcement. All protocols share these values, so that logs,
 * metrics and the plugin have one name for each cause. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

/* Why an IP, or one Service's claim on an IP, is or is not announced. */
enum announce_reason {
        REASON_ANNOUNCED, /* A node was elected. For a single claim: the claim takes part in the election. */
        REASON_NOT_OWNER, /* Another node was elected. */
        REASON_SERVICE_DELETED,
        REASON_NOT_LOAD_BALANCER, /* spec.type is not LoadBalancer. */
        REASON_OTHER_CLASS, /* This installation does not handle the spec.loadBalancerClass. */
        REASON_NO_IP, /* status.loadBalancer.ingress has no IP. */
        REASON_IP_CHANGED, /* The Service now has a different IP. */
        REASON_INVALID_IP, /* An ingress entry is not a valid IP. */
        REASON_IP_NOT_ALLOWED, /* No pool contains the IP, or it is a node's own IP. */
        REASON_NO_ENDPOINTS, /* The Service has no usable (ready or serving) endpoint. */
        REASON_NO_ADVERTISEMENT, /* No L2Advertisement selects both this pool and this Service. */
        REASON_NO_CANDIDATE, /* No node is eligible; each node has its own eligibility_status. */
        REASON_NOT_COVERED_HERE, /* None of the applicable L2Advertisements selects the local node. */
        /* In the next three cases the local node was elected but cannot reach the network. */
        REASON_NO_INTERFACE, /* The node has none of the interfaces allowed for the IP. */
        REASON_NO_CARRIER, /* None of the allowed interfaces has a carrier. */
        REASON_NO_SOCKET, /* No packet socket can be opened on the allowed interfaces. */
        REASON_CONFLICT, /* The local node was elected, but a foreign host uses the IP. */
        N_REASONS,
};
/* Returns the reason as a metric label value, such as "noEndpoints". The string is static. */
const char *announce_reason_name(enum announce_reason r);
/* Returns the reason that MetalLB logs when it withdraws an announcement, such as "notOwner" or
 * "ipNotAllowed". The string is static. */
const char *announce_reason_metallb(enum announce_reason r);
/* Returns a human-readable clause that describes the reason. The string is static. */
const char *announce_reason_message(enum announce_reason r);

/* The status of one node in the election for one IP. */
enum eligibility_status {
        NODE_CHOSEN,
        NODE_ELIGIBLE, /* The node could announce the IP but ranks below the chosen node. */
        NODE_OTHER_NODES_IP, /* The IP is the InternalIP of another node. */
        NODE_NO_SPEAKER, /* No live speaker is known on the node. */
        NODE_NETWORK_UNAVAILABLE, /* The Node condition NetworkUnavailable is True. */
        NODE_EXCLUDED, /* The node has the label node.kubernetes.io/exclude-from-external-load-balancers. */
        NODE_NOT_COVERED, /* No L2Advertisement for the IP selects the node. */
        NODE_NO_LOCAL_ENDPOINT, /* externalTrafficPolicy is Local and the node has no usable endpoint. */
        NODE_NOT_READY, /* elect_node.last_resort is set and other nodes are eligible. */
        /* Nothing disqualifies the node, but no claim takes part in the election; see elect_result.reason. */
        NODE_IP_NOT_ANNOUNCED,
        N_NODE_STATUSES,
};
const char *eligibility_status_message(enum eligibility_status status);
