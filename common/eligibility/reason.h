/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* reason - why an IP or a node is not used for an announcement. All protocols share these values, so that logs,
 * metrics and the plugin have one name for each cause. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

/* Why an IP, or one Service's claim on an IP, is or is not announced. */
enum elect_reason {
        ELECT_ANNOUNCED, /* A node was elected. For a single claim: the claim takes part in the election. */
        ELECT_NOT_OWNER, /* Another node was elected. */
        ELECT_SERVICE_DELETED,
        ELECT_NOT_LOAD_BALANCER, /* spec.type is not LoadBalancer. */
        ELECT_OTHER_CLASS, /* This installation does not handle the spec.loadBalancerClass. */
        ELECT_NO_IP, /* status.loadBalancer.ingress has no IP. */
        ELECT_IP_CHANGED, /* The Service now has a different IP. */
        ELECT_INVALID_IP, /* An ingress entry is not a valid IP. */
        ELECT_IP_NOT_ALLOWED, /* No pool contains the IP, or it is a node's own IP. */
        ELECT_NO_ENDPOINTS, /* The Service has no usable (ready or serving) endpoint. */
        ELECT_NO_ADVERTISEMENT, /* No L2Advertisement selects both this pool and this Service. */
        ELECT_NO_CANDIDATE, /* No node is eligible; each node has its own elect_node_status. */
        ELECT_NOT_COVERED_HERE, /* None of the applicable L2Advertisements selects the local node. */
        /* In the next three cases the local node was elected but cannot reach the network. */
        ELECT_NO_INTERFACE, /* The node has none of the interfaces allowed for the IP. */
        ELECT_NO_CARRIER, /* None of the allowed interfaces has a carrier. */
        ELECT_NO_SOCKET, /* No packet socket can be opened on the allowed interfaces. */
        ELECT_CONFLICT, /* The local node was elected, but a foreign host uses the IP. */
        ELECT_N_REASONS,
};
/* Returns the reason as a metric label value, such as "noEndpoints". The string is static. */
const char *elect_reason_name(enum elect_reason r);
/* Returns the reason that MetalLB logs when it withdraws an announcement, such as "notOwner" or
 * "ipNotAllowed". The string is static. */
const char *elect_reason_metallb(enum elect_reason r);
/* Returns a human-readable clause that describes the reason. The string is static. */
const char *elect_reason_message(enum elect_reason r);

/* The status of one node in the election for one IP. */
enum elect_node_status {
        ELECT_CHOSEN,
        ELECT_ELIGIBLE, /* The node could announce the IP but ranks below the chosen node. */
        ELECT_OTHER_NODES_IP, /* The IP is the InternalIP of another node. */
        ELECT_NO_SPEAKER, /* No live speaker is known on the node. */
        ELECT_NETWORK_UNAVAILABLE, /* The Node condition NetworkUnavailable is True. */
        ELECT_EXCLUDED, /* The node has the label node.kubernetes.io/exclude-from-external-load-balancers. */
        ELECT_NOT_COVERED, /* No L2Advertisement for the IP selects the node. */
        ELECT_NO_LOCAL_ENDPOINT, /* externalTrafficPolicy is Local and the node has no usable endpoint. */
        ELECT_NOT_READY, /* elect_node.last_resort is set and other nodes are eligible. */
        /* Nothing disqualifies the node, but no claim takes part in the election; see elect_result.reason. */
        ELECT_IP_NOT_ANNOUNCED,
        ELECT_N_NODE_STATUSES,
};
const char *elect_node_status_message(enum elect_node_status status);
